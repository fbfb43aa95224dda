"""Agents for structured means, against slow implementations of their formulas."""

from __future__ import annotations

import math

import numpy as np
import pytest
from scipy.optimize import brentq, nnls
from scipy.special import rel_entr

from bandits import Feedback, Policy, Streams, agent, environment, simulate
from bandits.errors import BanditsError
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.recording.record import Record
from bandits.theory.structured.pieces import list_candidates

MEANS = [0.2, 0.5, 0.7, 0.6, 0.35, 0.3]
SD = np.array([0.5, 0.3, 0.6, 0.4, 0.5, 0.7])
POSITIONS = np.array([0.0, 1.0, 1.5, 3.0, 3.7, 5.0])
TREE = [[0, 1], [1, 2], [2, 3], [3, 4], [3, 5]]
NEIGHBOURS = [[1], [0, 2], [1, 3], [2, 4, 5], [3], [3]]
FACTS = {"positions": POSITIONS, "lipschitz": 0.45, "unimodal": TREE}

NOISY_ARMS = environment("gaussian", means=MEANS, sd=SD)
GAUSSIAN = environment("structured", of=NOISY_ARMS, **FACTS)
BERNOULLI = environment("structured", of=environment("bernoulli", means=MEANS), **FACTS)
ON_GRAPH = environment("structured", of=environment("graph_feedback", of=NOISY_ARMS, graph=[[0, 3], [1, 5]]), **FACTS)
LINEAR = environment("structured", of=NOISY_ARMS, features=np.column_stack([MEANS, POSITIONS, SD]), high=0.9)

both_families = pytest.mark.parametrize("env_spec", [GAUSSIAN, BERNOULLI], ids=["gaussian", "bernoulli"])


def trace_rounds(env_spec, spec, horizon=250):
    """Yield the round, the arm played, and the pulls and means before that play; -inf for an unplayed arm's mean."""
    arms = env_spec.build(Streams(4, 2))
    player = spec.build(arms.problem, Streams(4, 2))
    pulls, totals = np.zeros((2, len(MEANS)))
    for t in range(1, horizon + 1):
        action = player.act(t)
        yield t, action[0], pulls, np.where(pulls > 0, totals / np.maximum(pulls, 1), -np.inf)
        feedback = arms.step(t, action)
        player.update(t, action, feedback)
        pulls[action[0]] += 1
        totals[action[0]] += feedback.reward[0]


def compute_divergences(env_spec, means, q):
    q = np.maximum(means, q)
    if env_spec is GAUSSIAN:
        return (means - q) ** 2 / (2 * SD**2)
    return rel_entr(means, q) + rel_entr(1 - means, 1 - q)


def compute_upper_bound(env_spec, pulls, means, arm, drops, level):
    """The largest q >= means[arm] with sum of pulls * kl+(means, q - drops) <= level."""

    def excess(q):
        return pulls @ compute_divergences(env_spec, means, q - drops) - level

    top = 100.0 if env_spec is GAUSSIAN else 1 - 1e-13
    if excess(means[arm]) >= 0:
        return means[arm]
    return 1.0 if excess(top) <= 0 else brentq(excess, means[arm], top)


def list_leaders(pulls, means):
    is_best = means == means.max()
    return np.flatnonzero(is_best & (pulls == pulls[is_best].min()))


def compute_exploration_level(t, c):
    return math.log(t) + c * math.log(max(math.log(t), 1))


@both_families
def test_imed_ub_plays_least_index_beside_leader(env_spec):
    for t, arm, pulls, means in trace_rounds(env_spec, agent("imed_ub", exploration=0.7, opening=True)):
        if t <= len(MEANS):
            assert pulls[arm] == 0
            continue

        index = pulls * compute_divergences(env_spec, means, means.max()) / 0.7 + np.log(pulls)
        groups = [[leader, *NEIGHBOURS[leader]] for leader in list_leaders(pulls, means)]
        assert any(arm in group and index[arm] <= index[group].min() + 1e-9 for group in groups)


@pytest.mark.parametrize("opening", [False, True])
def test_osub_alternates_leader_and_local_kl_ucb(opening):
    rounds_led = np.zeros(len(MEANS), int)

    for t, arm, pulls, means in trace_rounds(GAUSSIAN, agent("osub", c=2.0, exploration=0.8, opening=opening)):
        if t <= (len(MEANS) if opening else 1):
            assert pulls[arm] == 0
            continue

        leader = means.argmax()
        rounds_led[leader] += 1

        level = 0.8 * compute_exploration_level(rounds_led[leader], 2.0)
        index = np.where(pulls > 0, means + SD * np.sqrt(2 * level / np.maximum(pulls, 1)), np.inf)
        is_leaders_turn = rounds_led[leader] % 4 == 1  # the tree's largest degree is 3
        allowed = [leader] if is_leaders_turn else [leader, *NEIGHBOURS[leader]]
        assert arm in allowed
        assert index[arm] == index[allowed].max()


@pytest.mark.parametrize("name", ["imed_ub", "osub"])
def test_search_without_opening_starts_anywhere_and_stays_beside_the_leader(name):
    player = agent(name, opening=False).build(GAUSSIAN.build(Streams()).problem, Streams(0, 60))
    start = player.act(1).copy()
    plays = [start]

    for t in range(1, 9):
        reward = np.where(plays[-1] == start, -1.0, -2.0)
        player.update(t, plays[-1], Feedback(reward, np.zeros(60)))
        plays.append(player.act(t + 1).copy())

    assert set(start) == set(range(len(MEANS)))
    assert [set(arms) for arms in np.transpose(plays)] == [{arm, *NEIGHBOURS[arm]} for arm in start]


@pytest.mark.parametrize("name", ["imed_ub", "osub"])
def test_opening_is_the_default(name):
    def list_arms(spec):
        return [arm for _, arm, _, _ in trace_rounds(GAUSSIAN, spec, 30)]

    assert sorted(list_arms(agent(name))[: len(MEANS)]) == list(range(len(MEANS)))
    assert list_arms(agent(name, opening=False)) != list_arms(agent(name))


@pytest.mark.slow
def test_unimodal_agents_do_not_stall_in_a_flat_tail():
    prices = np.arange(1, 21)
    revenue = environment(
        "structured", of=environment("gaussian", means=prices / (1 + np.exp(prices - 6.0))), unimodal=True
    )

    osub, imed_ub, imed = simulate(revenue, ["osub", "imed_ub", "imed"], horizon=5000, replications=40).summary().regret

    assert max(osub, imed_ub) < 1.5 * imed


@pytest.mark.parametrize(("t", "arm"), [(1618, 2), (1619, 4)])
def test_ckl_ucb_forces_log_log_t_plays(t, arm):
    """log(log(t)) passes 2 at t = 1618.2."""
    player = agent("ckl_ucb").build(GAUSSIAN.build(Streams()).problem, Streams(0, 2))
    player.pulls.T[:] = [9, 9, 9, 9, 2, 9]
    player.mean[2] = 50.0

    assert player.act(t).tolist() == [arm, arm]


@both_families
def test_ckl_ucb_plays_least_played_arm_above_leader(env_spec):
    drops = 0.45 * np.abs(POSITIONS - POSITIONS[:, None])

    for t, arm, pulls, means in trace_rounds(env_spec, agent("ckl_ucb", c=0.5, exploration=0.6)):
        if pulls.min() < max(1, math.log(math.log(max(t, 2)))):
            assert pulls[arm] == pulls.min()
            continue

        level = 0.6 * compute_exploration_level(t, 0.5)
        index = np.array([compute_upper_bound(env_spec, pulls, means, k, drops[k], level) for k in range(len(MEANS))])
        allowed = []
        for leader in list_leaders(pulls, means):
            above = np.flatnonzero(index > index[leader] + 1e-9)
            allowed += [k for k in above if pulls[k] == pulls[above].min()] or [leader]
        assert arm in allowed


def project(rows, limits, means, weights):
    """Least-distance programming by non-negative least squares."""
    system = np.vstack([-(rows / np.sqrt(weights)).T, rows @ means - limits])
    unit = np.eye(len(system))[-1]
    residual = system @ nnls(system, unit)[0] - unit
    return means - residual[:-1] / residual[-1] / np.sqrt(weights)


def compute_index_terms(closest, distance, leader, weights, counts, precision, c):
    """Return the sum that divides H, and each rival's term in the bonus of each arm."""
    fit = closest[leader]
    overlap = 0.0
    worth = {}
    for j in closest.keys() - {leader}:
        shift = closest[j] - fit
        gap = fit[leader] - fit[j]
        if weights @ shift**2 < 1e-12:  # the limit in which only the rival moves
            shift = np.eye(fit.size)[j]
            gap = 1.0

        separation = weights @ shift**2  # A
        gain = precision @ shift**2  # G
        u = ((weights * shift**2 / separation) ** 2 / np.maximum(counts, 1)).sum()
        evidence = distance[j] - distance[leader]
        z = math.sqrt(max(evidence / (1 + c * u), evidence - 10))
        q = math.exp(-(z**2) / 2) if evidence <= 70 else 0.0

        overlap += q / (4 + 4 * z)
        worth[j] = 0.2 * q * gap / math.sqrt(separation) * gain / (separation + gain)
    return overlap, worth


def compute_insurance(fit, leader, means, weights, counts, precision, c):
    """Return the share d of each arm's bonus without facts, per unit of ``a t``."""
    evidence = weights * np.maximum(fit[leader] - means, 0) ** 2
    q = np.exp(-np.maximum(evidence / (1 + c / np.maximum(counts, 1)), evidence - 10) / 2)
    q[leader] = 0
    return 0.003 * (precision / (weights + precision)) @ (0.2 * q / np.sqrt(weights))


def compute_structured_index(problem, means, counts, t, a, c):
    weights = counts / SD**2
    closest = {j: project(*problem.structure.describe_piece(j), means, weights) for j in range(len(means))}
    distance = {j: weights @ (x - means) ** 2 for j, x in closest.items()}
    leader = min(distance, key=distance.get)

    precision = problem.observation_sd**-2.0
    overlap, worth = compute_index_terms(closest, distance, leader, weights, counts, precision, c)
    insurance = compute_insurance(closest[leader], leader, means, weights, counts, precision, c)
    return closest[leader] + a * t * (sum(worth.values()) / max(1, overlap) + insurance)


def test_structured_index_plays_largest_index():
    """A new agent has no half-spaces, so that all its projections are exact."""
    random = np.random.default_rng(1)
    problem = ON_GRAPH.build(Streams()).problem
    player = agent("structured_index", a=1.3, c=2.5).build(problem, Streams(0, 150))
    player.count[:] = random.integers(1, 25, player.count.shape)
    player.information[:] = player.count / SD[:, None] ** 2
    player.mean[:] = random.normal(np.array(MEANS)[:, None], player.information**-0.5)

    action = player.act(90)

    lanes = [b for b in range(150) if problem.structure.find_violation(player.mean[:, b])]
    indices = [compute_structured_index(problem, player.mean[:, b], player.count[:, b], 90, 1.3, 2.5) for b in lanes]

    np.testing.assert_array_equal(action[lanes], np.argmax(indices, axis=1))
    assert len(set(action[lanes])) == len(MEANS)


class LazyReference:
    """`structured_index` for one replication, with the half-spaces that stand in for projections."""

    def __init__(self, structure, a=0.8, c=4.0):
        self.structure = structure
        self.a = a
        self.c = c
        self.features = np.eye(len(MEANS)) if structure.features is None else structure.features
        self.candidates = list_candidates(structure)
        self.half_spaces = dict.fromkeys(self.candidates, (np.zeros((1, len(MEANS))), np.zeros(1)))

    def decide(self, t, means, weights, counts, precision):
        """Return the arm to play, and each arm's bonus per unit of H."""
        basis = np.linalg.qr(np.sqrt(weights)[:, None] * self.features)[0] / np.sqrt(weights)[:, None]
        coordinates = basis.T @ (weights * means)
        centre = basis @ coordinates  # the least-squares fit of the features
        closest = {}
        distance = {}
        stale = set(self.candidates)

        def measure(j, rows, limits):
            closest[j] = basis @ project(rows @ basis, limits + 1e-12, coordinates, 1.0)
            distance[j] = weights @ (closest[j] - centre) ** 2

        def renew(j):
            measure(j, *self.structure.describe_piece(j))
            normal = (weights * (centre - closest[j]))[None]
            self.half_spaces[j] = normal, normal @ closest[j]
            stale.remove(j)

        for j in self.candidates:
            measure(j, *self.half_spaces[j])
        leader = self.candidates[t % len(self.candidates)]
        while leader in stale:
            renew(leader)
            leader = min([leader, *self.candidates], key=distance.get)
            least, second = sorted(distance.values())[:2]
            assert second == 0 or second - least > 1e-9, "rounding decides this round: choose another problem"

        self.insurance = np.zeros(len(MEANS))
        if self.structure.unimodal:
            self.insurance = compute_insurance(closest[leader], leader, means, weights, counts, precision, self.c)

        while True:
            overlap, worth = compute_index_terms(closest, distance, leader, weights, counts, precision, self.c)
            bonus = sum(worth.values())
            arm = (closest[leader] + self.a * t * (bonus / max(1, overlap) + self.insurance)).argmax()
            stale_worth = {j: worth[j][arm] for j in stale}
            if sum(stale_worth.values()) <= (bonus[arm] + max(1, overlap) * self.insurance[arm]) / 2:
                return arm, bonus
            renew(max(stale_worth, key=stale_worth.get))


def estimate_means_and_weights(totals, counts, reward_range):
    """Return the means, the weights w, and the variance of one observation of each arm."""
    is_observed = counts > 0
    means = totals / np.maximum(counts, 1)
    variance = SD**2
    sd = SD.max()
    if reward_range is not None:
        low, high = reward_range
        x = ((means + 2 * means[is_observed].max()) / 3 - low) / (high - low)
        x = (counts * x + 0.5) / (counts + 1)
        variance = (high - low) ** 2 * x * (1 - x)
        sd = (high - low) / 2

    weights = np.where(is_observed, counts / variance, 1e-3 / (np.ptp(means[is_observed]) + sd) ** 2)
    means[~is_observed] = means[is_observed].min() - 0.1 * sd
    return means, weights, variance


@pytest.mark.parametrize(
    ("env_spec", "reward_range", "parameters"),
    [
        (GAUSSIAN, None, {}),
        (GAUSSIAN, (-2.0, 3.0), {"a": 0.7, "c": 9.0}),
        (ON_GRAPH.with_parameters(lipschitz=None, unimodal=False), None, {"a": 2.7, "c": 2.5}),
        (LINEAR.with_parameters(high=None), None, {}),
    ],
    ids=["gaussian", "bounded", "graph", "linear"],
)
def test_structured_index_matches_the_lazy_reference_in_every_round(env_spec, reward_range, parameters):
    env = env_spec.build(Streams(4, 2))
    problem = env.problem.replace(reward_range=reward_range, noise_sd=None) if reward_range else env.problem
    player = agent("structured_index", **parameters).build(problem, Streams(4, 2, used=1))
    reference = LazyReference(problem.structure, **parameters)
    sees = np.isfinite(problem.observation_sd) if problem.has_side_observations else np.eye(len(MEANS))
    pulls, totals = np.zeros((2, len(MEANS)))
    opening = [0, 1, 2, 5]  # avoids the ties of the first rounds, and leaves an arm unobserved
    held_until = 0

    for t in range(1, 121):
        if opening:
            arm = opening.pop()
        elif t <= held_until:
            assert player.act(t)[0] == arm, f"round {t}"
        else:
            means, weights, variance = estimate_means_and_weights(totals, pulls @ sees, reward_range)
            arm, bonus = reference.decide(t, means, weights, pulls @ sees, sees / variance)
            held_until = t + pulls[arm] // 10
            assert player.act(t)[0] == arm, f"round {t}"
            assert player._scratch.bonus == pytest.approx(bonus, rel=1e-5), f"round {t}"
            assert player._scratch.insurance == pytest.approx(reference.a * t * reference.insurance), f"round {t}"

        feedback = env.step(t, np.full(2, arm))
        player.update(t, np.full(2, arm), feedback)
        pulls[arm] += 1
        totals += feedback.observations[:, 0] if problem.has_side_observations else sees[arm] * feedback.reward[0]


@pytest.mark.parametrize(
    ("inner", "structure", "max_regret"),
    [
        ("bernoulli(means=[0.0, 0.0, 0.8, 0.0])", {"low": 0.0}, 40),
        ("gaussian(means=[0.0, 0.0, 1.0, 0.0], sd=0.0)", {"unimodal": True}, 3),
        ("gaussian(means=[0.1, 0.2, 0.3])", {"rows": [[1, -1, 0], [0, 1, -1]], "limits": [0, 0]}, 0),
    ],
    ids=["all fits on the limit", "no noise", "known order"],
)
def test_structured_index_finds_best_arm_in_degenerate_problem(inner, structure, max_regret):
    log = simulate(environment("structured", of=inner, **structure), "structured_index", horizon=400, replications=12)

    assert log.to_pandas(at=400)["regret"].max() <= max_regret


@pytest.mark.slow
@pytest.mark.parametrize("family", ["gaussian", "bernoulli"])
def test_unimodality_lowers_regret_of_structured_index(family):
    arms = environment(family, means=0.9 - np.abs(np.linspace(0, 1, 17) - 0.375))
    worlds = [environment("structured", of=arms, unimodal=True), arms]

    logs = [simulate(world, "structured_index", horizon=5000, replications=60) for world in worlds]

    with_facts, without = (log.to_pandas(at=5000)["regret"].mean() for log in logs)

    assert with_facts < 0.7 * without


def test_structured_index_looks_behind_a_neighbour_that_seems_worse():
    """Arm 1 is six standard errors below the leader, which rules out the arms behind it. Arm 4 was played once."""
    problem = environment("structured", of="gaussian(means=[0, 0, 0, 0, 1])", unimodal=True).build(Streams()).problem
    player = agent("structured_index").build(problem, Streams(0, 2))
    player.count.T[:] = player.information.T[:] = [40_000, 10_000, 400, 400, 1]
    player.mean.T[:] = [0.0, -0.07, -0.1, -0.1, -0.2]

    assert player.act(50_000).tolist() == [4, 4]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "env_spec"),
    [
        ("structured_index", BERNOULLI),
        ("structured_index", ON_GRAPH),
        ("structured_index", LINEAR),
        ("structured_index", GAUSSIAN.late(delay=3)),
        ("osub", BERNOULLI),
        ("imed_ub", GAUSSIAN),
        ("ckl_ucb", GAUSSIAN),
    ],
)
def test_compiled_loop_in_other_batches_equals_python_loop(name, env_spec, monkeypatch):
    cell = Cell(env_spec, agent(name), 3, (1, 8, 400), 20, ("pulls",))
    expected = SimulationJob(cell, 7, compiled=False).run(5, 7)
    monkeypatch.delattr(Record, "add")  # only the Python loop calls it

    assert SimulationJob(cell, 3, compiled=True).run(5, 7).equals(expected)


def serve(policy, rewards):
    arms = []
    for row in rewards:
        t, arm = policy.act()
        policy.update(t, row[arm])
        arms.append(arm)
    return arms


@pytest.mark.parametrize("name", ["structured_index", "osub", "imed_ub", "ckl_ucb"])
def test_saved_policy_keeps_structure_and_choices(name, tmp_path):
    rewards = np.random.default_rng(0).normal(MEANS, SD, (60, len(MEANS)))
    policy = Policy(agent(name), GAUSSIAN.with_parameters(high=[np.inf, 1, 1, 1, 1, 0.6]))
    serve(policy, rewards[:20])

    policy.save(tmp_path / "policy.npz")

    assert serve(Policy.load(tmp_path / "policy.npz"), rewards[20:]) == serve(policy, rewards[20:])


@pytest.mark.parametrize("name", ["structured_index", "imed_ub"])
def test_estimates_are_the_sample_means(name):
    policy = Policy(agent(name), GAUSSIAN)

    for arm, reward in [(1, 0.25), (4, -0.5), (1, 1.0)]:
        t, _ = policy.act(arm=arm)
        policy.update(t, reward)

    np.testing.assert_allclose(policy.estimates(), [np.nan, 0.625, np.nan, np.nan, -0.5, np.nan])


def test_structured_index_refuses_too_many_arms():
    with pytest.raises(BanditsError, match="at most 500 arms, got 501"):
        Policy(agent("structured_index"), environment("gaussian", means=np.linspace(0, 1, 501)))
