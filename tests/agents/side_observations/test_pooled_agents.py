"""Pooled agents for side observations, against reference implementations, closed forms and reference regrets."""

from __future__ import annotations

import itertools
import math
from dataclasses import dataclass

import numpy as np
import pytest
from scipy import stats

from bandits import Feedback, Problem, Streams, agent, environment, simulate
from bandits.agents import Greedy, PooledThompson, PooledUCB, UCBMaxN
from bandits.errors import BadParameter
from bandits.experiments import WORKED_INSTANCES as INSTANCES
from bandits.simulation.specs import Spec

INF = math.inf

# --- reference implementations, which recompute every estimate from all observations


@dataclass
class History:
    """The observations of one replication: a list of values and a list of noise levels for each arm."""

    sigma: np.ndarray
    values: list[list[float]]
    levels: list[list[float]]
    priority: np.ndarray  # of the arms, for ties

    @property
    def n_arms(self) -> int:
        return len(self.values)

    def estimate_weighted(self) -> tuple[np.ndarray, np.ndarray]:
        """Maximum-likelihood estimates and their standard deviations."""
        weights = [np.array(levels) ** -2.0 for levels in self.levels]
        means = [np.average(v, weights=w) for v, w in zip(self.values, weights, strict=True)]
        return np.array(means), np.array([w.sum() ** -0.5 for w in weights])

    def estimate_unweighted(self) -> tuple[np.ndarray, np.ndarray]:
        """Plain averages, and the largest noise level of each arm over the root of its count."""
        scale = np.max(self.sigma, where=np.isfinite(self.sigma), initial=0.0, axis=0)
        return np.array([np.mean(v) for v in self.values]), scale / np.sqrt([len(v) for v in self.values])

    def best_observer(self, arm: int) -> int:
        return min(range(self.n_arms), key=lambda i: (self.sigma[i, arm], -self.priority[i]))


def choose_by_ucb(record: History, mean, width, t, *, is_weighted):
    radius = width * math.sqrt(2 * math.log(t))
    chosen = int(np.argmax(mean + radius))
    if record.sigma[chosen, chosen] < INF:
        return chosen

    # The chosen arm has no self-loop: play that arm only once its interval is above the rival's.
    rival = max((k for k in range(record.n_arms) if k != chosen), key=lambda k: mean[k] + radius[k])
    if mean[chosen] - radius[chosen] >= mean[rival] + radius[rival]:
        return chosen

    uncertain = rival if width[rival] > width[chosen] else chosen
    better = rival if mean[rival] > mean[chosen] else chosen
    observer = record.best_observer(uncertain)
    levels = np.array(record.levels[uncertain])
    observer_plays = ((record.sigma[observer, uncertain] / levels) ** 2).sum() if is_weighted else levels.size
    regret_paid = observer_plays * (mean[better] - mean[observer])
    if record.sigma[uncertain, uncertain] == INF and regret_paid > t * radius[uncertain]:
        return better
    return observer


def choose_by_ucb_max_n(record: History, t):
    mean, width = record.estimate_unweighted()
    chosen = int(np.argmax(mean + width * math.sqrt(2 * math.log(t))))
    neighbours = [k for k in range(record.n_arms) if record.sigma[chosen, k] < INF]
    return max(neighbours, key=lambda k: (mean[k], k == chosen, -k)) if neighbours else record.best_observer(chosen)


RULES = {
    "pooled_ucb": lambda record, t: choose_by_ucb(record, *record.estimate_weighted(), t, is_weighted=True),
    "ucb_n": lambda record, t: choose_by_ucb(record, *record.estimate_unweighted(), t, is_weighted=False),
    "ucb_max_n": choose_by_ucb_max_n,
    "greedy": lambda record, t: int(np.argmax(record.estimate_weighted()[0])),
}


PROBLEMS = {name: INSTANCES[name] for name in ("E3", "E5", "E10", "E11", "E7c")}
PROBLEMS["near tie without self-loops"] = environment(
    "gaussian_side_observations", means=[0.3, 1.5, 1.4], sigma=[[0.4, 0.6, 0.8], [INF, INF, 1.7], [INF, INF, INF]]
)


@pytest.mark.parametrize("instance", PROBLEMS)
@pytest.mark.parametrize("name", RULES)
def test_actions_and_estimates_match_the_reference(name, instance):
    """Four replications of 120 rounds; while an arm was not seen, each play must show such an arm."""
    env = PROBLEMS[instance].build(Streams(5, 4))
    player = agent(name).build(env.problem, Streams(5, 4))
    sigma = env.problem.observation_sd
    records = [
        History(sigma, [[] for _ in sigma], [[] for _ in sigma], p)
        for p in Streams(5, 4).ties.uniforms(0, len(sigma)).T
    ]

    for t in range(1, 121):
        action = player.act(t).copy()
        feedback = env.step(t, action)
        for lane, record in enumerate(records):
            unseen = [k for k, values in enumerate(record.values) if not values]
            expected = action[lane] if unseen else RULES[name](record, t)
            assert not unseen or (sigma[expected, unseen] < INF).any()
            assert action[lane] == expected, f"round {t}"

            for k in np.flatnonzero(sigma[expected] < INF):
                record.values[k].append(feedback.observations[k, lane])
                record.levels[k].append(sigma[expected, k])
        player.update(t, action, feedback)

    for lane, record in enumerate(records):
        mean, width = record.estimate_unweighted() if name in ("ucb_n", "ucb_max_n") else record.estimate_weighted()
        assert player.mean[:, lane] == pytest.approx(mean, rel=1e-12, abs=1e-12)
        assert player.width[:, lane] == pytest.approx(width, rel=1e-12)


@pytest.mark.parametrize("c", [0.0, 2.5])
def test_pooled_ucb_index_matches_a_worked_example(c):
    """Arm 1 seen as 3 with sd 1 and as 0 with sd 1/2: mean 3/5, information 5."""
    problem = Problem(n_arms=2, observation_sd=np.array([[1.0, 1.0], [INF, 0.5]]))
    player = PooledUCB(problem, Streams(size=2), c=c)
    level = math.log(7) + c * math.log(math.log(7))

    for arm, values in ((0, (1.0, 3.0)), (1, (0.0, 0.0))):
        observations = np.repeat(np.array(values)[:, None], 2, axis=1)
        player.update(1, np.full(2, arm), Feedback(observations[arm], np.zeros(2), observations))
    index = np.empty((2, 2))
    player.index(7, index)

    assert index[:, 0] == pytest.approx([1 + math.sqrt(2 * level), 0.6 + math.sqrt(2 * level / 5)])


def test_ucb_max_n_breaks_ties_for_the_arm_with_the_largest_index():
    """All zeros seen, arm 0 three times and arm 1 once: arm 1 has the larger index, and sees arm 0, too."""
    player = UCBMaxN(Problem(n_arms=2, observation_sd=np.array([[1.0, INF], [1.0, 1.0]])), Streams(size=2))
    for arm in (0, 1, 0):
        player.update(1, np.full(2, arm), Feedback(np.zeros(2), np.zeros(2), np.zeros((2, 2))))

    assert player.act(4).tolist() == [1, 1]


@pytest.mark.parametrize("instance", ["E1", "E2", "E3", "E5"])
def test_ucb_n_is_pooled_ucb_where_there_is_one_noise_level(instance):
    logs = [
        simulate(INSTANCES[instance], agent(name), horizon=300, replications=20).to_pandas()["regret"]
        for name in ("pooled_ucb", "ucb_n")
    ]

    assert logs[0].equals(logs[1])


@pytest.mark.parametrize("name", ["pooled_ucb", "pooled_thompson", "ucb_n", "ucb_max_n", "greedy"])
def test_gaussian_bandit_equals_a_graph_with_only_self_loops(name):
    """The same actions from rewards alone, with the same noise, as from a diagonal matrix."""
    means = [0.5, 0.3, 0.4]
    sd = [1.0, 0.5, 2.0]
    matrix = np.where(np.eye(3) == 1, sd, INF)
    env = environment("gaussian_side_observations", means=means, sigma=matrix).build(Streams(2, 8))
    on_graph = agent(name).build(env.problem, Streams(2, 8))
    plain = agent(name).build(Problem(n_arms=3, noise_sd=np.array(sd)), Streams(2, 8))

    for t in range(1, 200):
        action = on_graph.act(t).copy()
        assert (plain.act(t) == action).all()
        feedback = env.step(t, action)
        on_graph.update(t, action, feedback)
        plain.update(t, action, Feedback(feedback.reward, feedback.regret))


def test_pooled_thompson_plays_with_the_posterior_probability():
    """Posteriors N(0, 1/2) and N(1, 2): arm 1 is larger with probability Phi(1 / sqrt(2.5)). 200 000 draws."""
    size = 200_000
    problem = Problem(n_arms=2, observation_sd=np.array([[2**-0.5, INF], [INF, 2**0.5]]))
    player = PooledThompson(problem, Streams(3, size))
    for arm in (0, 1):
        observations = np.zeros((2, size))
        observations[arm] = arm
        player.update(arm + 1, np.full(size, arm), Feedback(observations[arm], np.zeros(size), observations))
    p = stats.norm.cdf(1 / math.sqrt(2.5))

    assert abs(player.act(3).mean() - p) < 4 * math.sqrt(p * (1 - p) / size)


@pytest.mark.parametrize(("tie", "shares"), [("first", [0, 1, 0, 0]), ("random", [0, 1 / 3, 1 / 3, 1 / 3])])
@pytest.mark.parametrize(
    "spec", [*map(agent, RULES), agent("epsilon_greedy_lp", d=1.0, c=1e-9)], ids=lambda spec: spec.name
)
def test_tie_rule_chooses_among_equal_arms(spec, tie, shares):
    size = 3000
    player = spec.with_parameters(tie=tie).build(Problem(n_arms=4, noise_sd=np.ones(4)), Streams(0, size))
    for arm, reward in enumerate([0.2, 0.7, 0.7, 0.7]):
        player.update(arm + 1, np.full(size, arm), Feedback(np.full(size, reward), np.zeros(size)))

    assert np.bincount(player.act(5), minlength=4) / size == pytest.approx(shares, rel=0.1)


def compute_ids_distribution(mean, width, sigma):
    """Minimise the information ratio over mixtures of two arms, with expectations from posterior samples."""
    samples = np.random.default_rng(0).normal(mean, width, (400_000, len(mean)))
    best = samples.argmax(axis=1)
    regret = samples.max(axis=1).mean() - samples.mean(axis=0)
    mean_given_best = np.array([samples[best == arm].mean(axis=0) for arm in range(len(mean))])
    spread = mean_given_best[best].var(axis=0)
    gain = sigma**-2.0 @ spread

    pairs = itertools.combinations(np.eye(len(mean)), 2)
    mixtures = np.vstack([np.linspace(one, other, 501) for one, other in pairs])
    return mixtures[((mixtures @ regret) ** 2 / (mixtures @ gain)).argmin()]


@pytest.mark.parametrize(
    ("mean", "width"), [([0.4, 1.2, 0.9], [0.3, 0.2, 0.4]), ([-3.9, -3.4, -3.0], [0.5, 0.3, 0.15])]
)
def test_pooled_ids_plays_the_mixture_with_the_least_information_ratio(mean, width):
    size = 10_000
    sigma = np.array([[1.0, 0.3, 0.2], [INF, 1.5, 2.0], [INF, INF, 1.2]])
    player = agent("pooled_ids").build(Problem(n_arms=3, observation_sd=sigma), Streams(0, size))
    player.mean.T[:] = mean
    player.width.T[:] = width
    expected = compute_ids_distribution(mean, width, sigma)

    shares = np.bincount(player.act(9), minlength=3) / size

    assert shares == pytest.approx(expected, abs=0.012)
    assert np.count_nonzero(expected) == 2


# --- the opening


def plan_reference_opening(precision, priority):
    """Cover the arms greedily, after the arms that are the only observer of some arm."""
    has_one_observer = np.count_nonzero(precision, axis=0) == 1
    plays = np.flatnonzero(precision[:, has_one_observer].any(axis=1)).tolist()
    share = precision / precision.max(axis=0)
    while (is_unseen := ~precision[plays].any(axis=0)).any():
        gain = share @ is_unseen
        plays.append(np.where(gain == gain.max(), priority, -1).argmax())
    return plays


@pytest.mark.parametrize("seed", range(5))
def test_opening_is_a_greedy_cover_weighted_by_precision(seed):
    sigma = np.random.default_rng(seed).choice([0.5, 2.0, INF], (14, 14), p=[0.07, 0.08, 0.85])
    np.fill_diagonal(sigma, 1.0)
    player = Greedy(Problem(n_arms=14, observation_sd=sigma), Streams(seed, 6))
    player.mean[9] = 1.0  # the choice after the opening

    actions = np.array([player.act(t).copy() for t in range(1, 15)])

    for plays, priority in zip(actions.T, Streams(seed, 6).ties.uniforms(0, 14).T, strict=True):
        opening = plan_reference_opening(sigma**-2.0, priority)
        assert plays.tolist() == opening + [9] * (14 - len(opening))


@pytest.mark.parametrize(("edge_probability", "observer"), [(0.3, 0), (0.2, 1)])
def test_arm_that_the_opening_missed_gets_the_observer_of_largest_expected_precision(edge_probability, observer):
    """Arm 1 observes itself with the precision 1, and arm 0 observes arm 1 with the precision 4."""
    sigma = np.array([[1.0, 0.5, 0.5], [INF, 1.0, INF], [INF, INF, 1.0]])
    env_spec = environment("gaussian_side_observations", sigma=sigma, edge_probability=edge_probability)
    player = Greedy(env_spec.build(Streams(0, 2)).problem, Streams(0, 2))
    player.information.T[:] = [[1, 0, 4], [1, 4, 4]]
    player.mean[2] = 1.0

    assert player.act(2).tolist() == [observer, 2]


# --- closed forms and reference numbers


@pytest.mark.parametrize(("gap", "reference"), [(0.5, 2.13962323), (1.0, 1.30802998)])
def test_greedy_regret_under_full_feedback_matches_the_closed_form(gap, reference):
    """With a random first arm, gap / 2 + gap * sum of Phi(-gap sqrt(n / 2)).

    Of that sum a millionth is left after round 200.
    """
    n = np.arange(1, 3000)
    exact = gap / 2 + gap * stats.norm.cdf(-gap * np.sqrt(n / 2)).sum()
    assert exact == pytest.approx(reference, abs=1e-8)

    regrets = []
    for means in ([gap, 0.0], [0.0, gap]):
        env_spec = environment("gaussian_side_observations", means=means, graph="full")
        log = simulate(env_spec, agent("greedy"), horizon=200, replications=10_000, checkpoints=1)
        regrets.append(log.to_pandas()["regret"].to_numpy())

    mean = 0.5 * (regrets[0].mean() + regrets[1].mean())
    error = 0.5 * math.sqrt(sum(r.var(ddof=1) / len(r) for r in regrets))
    assert abs(mean - exact) < 4 * error
    assert error < 0.03 * exact, "vacuous: the standard error must be small beside the regret"


# Mean regret at T = 1e5 and its standard error over 200 replications, on each agent's hardest instances.
REFERENCE = {
    ("E5", "pooled_ucb"): (174.0, 3.5),
    ("E10", "pooled_ucb"): (91.3, 2.3),
    ("E3", "pooled_thompson"): (55.1, 1.3),
    ("E10", "pooled_thompson"): (71.4, 2.5),
    ("E9", "ucb_max_n"): (101.7, 1.7),
    ("E10", "ucb1"): (225.9, 4.0),
}


@pytest.mark.slow
@pytest.mark.parametrize(("instance", "name"), REFERENCE, ids=str)
def test_mean_regret_matches_the_reference(instance, name):
    mean, error = REFERENCE[instance, name]
    log = simulate(INSTANCES[instance], agent(name), horizon=100_000, replications=80, checkpoints=1)

    regret = log.to_pandas()["regret"]

    assert abs(regret.mean() - mean) < 4 * math.hypot(error, regret.std() / math.sqrt(80))


@pytest.mark.slow
@pytest.mark.parametrize(("name", "mean", "error"), [("pooled_ucb", 8.1, 0.9), ("pooled_thompson", 13.6, 0.7)])
def test_regret_stops_growing_under_full_feedback(name, mean, error):
    """E2: the reference mean at T = 1e5, and no growth after round 1000."""
    log = simulate(INSTANCES["E2"], agent(name), horizon=5000, replications=400, checkpoints=[1000, 5000]).to_pandas()

    early, late = (log[log.t == t]["regret"].to_numpy() for t in (1000, 5000))
    assert abs(late.mean() - mean) < 4 * math.hypot(error, late.std(ddof=1) / math.sqrt(400))
    assert (late - early).mean() < 0.02 * mean


@pytest.mark.parametrize("name", ["pooled_ucb", "ucb_n"])
def test_best_arm_without_a_self_loop_is_found(name):
    """Two arms that see each other, 0.4 apart: a quarter of what always playing the worse one costs."""
    log = simulate(INSTANCES["E7c"], agent(name), horizon=2000, replications=20, checkpoints=1)

    assert log.to_pandas()["regret"].mean() < 0.25 * 0.4 * 2000


@pytest.mark.slow
@pytest.mark.parametrize("instance", ["E5", "E10"])
def test_ucb_max_n_has_linear_regret_on_asymmetric_matrices(instance):
    """Over a tenth of the replications keep losing the gap in the second half. No replication of `pooled_ucb` does."""
    gap = 0.2
    share = {}

    for name in ("ucb_max_n", "pooled_ucb"):
        log = simulate(
            INSTANCES[instance], agent(name), horizon=10_000, replications=150, checkpoints=[5000, 10_000]
        ).to_pandas()
        growth = log[log.t == 10_000]["regret"].to_numpy() - log[log.t == 5000]["regret"].to_numpy()
        share[name] = (growth >= 0.95 * gap * 5000).mean()

    assert share["ucb_max_n"] > 0.1
    assert share["pooled_ucb"] == 0.0


# --- degenerate instances


AGENTS = [
    agent(name)
    for name in (
        "pooled_ucb",
        "pooled_thompson",
        "ucb_n",
        "ucb_max_n",
        "greedy",
        "ucb_lp",
        "lp_tracking",
        "lp_thompson",
        "ossb",
        "wgs",
        "information_index",
        "horizon_index",
    )
] + [agent("epsilon_greedy_lp", d=0.1)]
all_agents = pytest.mark.parametrize("player", AGENTS, ids=lambda spec: spec.name)


def simulate_finite_regrets(env_spec: Spec, player: Spec, horizon: int = 200) -> np.ndarray:
    regret = simulate(env_spec, player, horizon=horizon, replications=8, seed=3).to_pandas()["regret"].to_numpy()
    assert np.isfinite(regret).all()
    return regret


@all_agents
def test_equal_arms_cost_nothing(player):
    equal_arms = environment("gaussian_side_observations", means=[0.3] * 4, graph="cycle")

    assert not simulate_finite_regrets(equal_arms, player).any()


@all_agents
def test_tied_best_arms_give_finite_regret(player):
    simulate_finite_regrets(environment("gaussian_side_observations", means=[0.9, 0.9, 0.1], graph="star"), player)


@all_agents
def test_arms_that_observe_only_each_other_give_finite_regret(player):
    """E7c: what an arm is worth is learned by playing the other one."""
    simulate_finite_regrets(INSTANCES["E7c"], player)


@pytest.mark.slow
@all_agents
@pytest.mark.parametrize("scale", [1e-300, 1e-6, 1e6, 1e200])
def test_noise_of_any_size_gives_no_nan(player, scale):
    sigma = [[scale, 1e-6, INF], [1e6, scale, 1.0], [scale, INF, 1.0]]
    simulate_finite_regrets(environment("gaussian_side_observations", means=[0.5, 0.2, 0.1], sigma=sigma), player)


@all_agents
def test_noiseless_full_feedback_has_no_regret_after_round_1(player):
    """Full feedback with sigma 0: greedy agents never err after the first round."""
    env_spec = environment("gaussian_side_observations", means=[0.1, 0.4, 0.9], sigma=0.0, graph="full")

    if player.name in ("epsilon_greedy_lp", "ucb_lp"):
        simulate_finite_regrets(env_spec, player)  # they go on exploring
    else:
        assert (np.diff(simulate_finite_regrets(env_spec, player).reshape(8, -1), axis=1) == 0).all()


def test_noiseless_observation_overrides_all_others():
    """sigma 0 is information 1e150: the value is kept whatever is seen with noise before or after."""
    problem = Problem(n_arms=2, observation_sd=np.array([[1.0, 0.0], [INF, 1.0]]))
    player = Greedy(problem, Streams(size=2))

    for arm, value in ((1, 7.0), (0, 0.25), (1, -9.0), (1, 1e6), (0, 0.25)):
        observations = np.full((2, 2), value)
        player.update(1, np.full(2, arm), Feedback(observations[arm], np.zeros(2), observations))
        if value == 0.25:
            assert player.mean[1] == pytest.approx([0.25, 0.25], rel=1e-12)

    assert np.isfinite([player.mean, player.width, player.information]).all()


def test_horizon_may_be_shorter_than_the_number_of_arms():
    env_spec = environment("gaussian_side_observations", means=[0.1 * k for k in range(9)], graph="standard")

    for player in AGENTS:
        assert (simulate_finite_regrets(env_spec, player, horizon=4)[-1:] > 0).all()


@pytest.mark.parametrize("c", [-1.0, INF])
def test_pooled_ucb_rejects_a_negative_or_infinite_c(c):
    with pytest.raises(BadParameter, match="c must be"):
        agent("pooled_ucb", c=c).build(Problem(n_arms=1, noise_sd=np.ones(1)), Streams(size=2))


UNEQUAL_NOISE = np.array([[1.0, 0.5, INF], [2.0, 0.25, INF], [INF, 1.0, 1.0]])


class InverseSdWeights(PooledUCB):
    def weigh(self):
        return super().weigh() * np.where(self.side.sees, self.side.sigma, 0.0)


@pytest.mark.parametrize(
    ("learner", "power"),
    [("pooled_ucb", -2), pytest.param("information_index", -2, marks=pytest.mark.slow), (InverseSdWeights, -1)],
)
def test_estimates_are_weighted_means_and_nan_for_an_unseen_arm(learner, power):
    player = agent(learner).build(Problem(n_arms=3, observation_sd=UNEQUAL_NOISE), Streams(0, 1))
    observations = np.array([[3.0, -1.0, 0.0], [8.0, 4.0, 0.0]])

    for arm, row in enumerate(observations):
        player.update(arm + 1, np.array([arm]), Feedback(row[[arm]], np.zeros(1), row[:, None].copy()))

    expected = np.average(observations[:, :2], weights=UNEQUAL_NOISE[:2, :2] ** power, axis=0)
    np.testing.assert_allclose(player.estimate_rewards()[:, 0], [*expected, np.nan])


def test_feedback_without_observations_updates_only_the_played_arm():
    player = PooledUCB(Problem(n_arms=3, observation_sd=UNEQUAL_NOISE), Streams(0, 1))

    player.update(1, np.array([1]), Feedback(np.array([2.5]), np.zeros(1)))

    assert player.information[:, 0].tolist() == [0, 16, 0]
    assert player.mean[1, 0] == 2.5
