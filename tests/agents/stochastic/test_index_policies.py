"""Index policies against textbook formulas: index values, actions and regret."""

import math

import numpy as np
import pytest
from scipy import special, stats

from bandits import Experiment, Feedback, Problem, Streams, agent, environment
from bandits.errors import UnsupportedProblem
from bandits.registry import lookup
from bandits.simulation.job import SimulationJob

HORIZON = 1000
N_ARMS = 5


def kl(p, q):
    first = p * math.log(p / q) if p > 0 else 0.0
    second = (1 - p) * math.log((1 - p) / (1 - q)) if p < 1 else 0.0
    return first + second


def bisect_kl_upper_bound(p, bound):
    """Largest q in [p, 1] with kl(p, q) <= bound, by bisection."""
    low = p
    high = 1.0
    for _ in range(45):
        q = (low + high) / 2
        low, high = (q, high) if q < 1 and kl(p, q) <= bound else (low, q)
    return low


def log_plus(x):
    return math.log(x) if x > 1 else 0.0


class ArmHistory:
    """The rewards of one arm. ``sd`` is the noise level, None for rewards in [0, 1]."""

    def __init__(self, rewards, t, n_arms, horizon, best, sd):
        self.rewards = rewards
        self.n = len(rewards)
        self.mean = sum(rewards) / len(rewards)
        self.t = t
        self.n_arms = n_arms
        self.horizon = horizon
        self.best = best
        self.sd = sd

    @property
    def variance(self):
        return sum((reward - self.mean) ** 2 for reward in self.rewards) / self.n

    @property
    def rate(self):
        return math.log(self.t) / self.n

    def optimistic(self, budget):
        budget = max(budget, 0.0)
        if self.sd is not None:
            return self.mean + self.sd * math.sqrt(2 * budget / self.n)
        return bisect_kl_upper_bound(self.mean, budget / self.n)

    def divergence(self):
        if self.sd is not None:
            return (self.best - self.mean) ** 2 / (2 * self.sd**2)
        if self.best < 1:
            return kl(self.mean, self.best)
        return 0.0 if self.mean == 1 else 1e6  # stands for infinity

    def posterior_quantile(self):
        if self.sd is not None:
            return self.mean + self.sd / math.sqrt(self.n) * stats.norm.isf(1 / self.t)
        s = self.mean * self.n
        return float(special.betainccinv(1 + s, 1 + self.n - s, 1 / self.t))


def make_ucb_index(factor):
    return lambda arm: arm.mean + (1 if arm.sd is None else arm.sd) * math.sqrt(factor * arm.rate)


def ucb_tuned_index(arm):
    return arm.mean + math.sqrt(arm.rate * min(0.25, arm.variance + math.sqrt(2 * arm.rate)))


def moss_index(arm):
    scale = 1 if arm.sd is None else 2 * arm.sd
    return arm.mean + scale * math.sqrt(log_plus(arm.horizon / (arm.n_arms * arm.n)) / arm.n)


def anytime_moss_index(arm):
    scale = 1 if arm.sd is None else 2 * arm.sd
    return arm.mean + scale * math.sqrt((1 + 1.35) / 2 * log_plus(arm.t / (arm.n_arms * arm.n)) / arm.n)


def kl_ucb_plus_plus_index(arm):
    y = arm.horizon / (arm.n_arms * arm.n)
    return arm.optimistic(log_plus(y * (1 + log_plus(y) ** 2)))


# agent, parameters, reference index (the largest is played), plays Gaussian rewards
POLICIES = [
    ("ucb_alpha", {"alpha": 0.7}, make_ucb_index(0.7), True),
    ("ucb_tuned", {}, ucb_tuned_index, False),
    ("ucb_v", {}, lambda r: r.mean + math.sqrt(2 * r.variance * r.rate) + 3 * r.rate, False),
    ("moss", {}, moss_index, True),
    ("moss", {"anytime": True}, anytime_moss_index, True),
    ("kl_ucb", {}, lambda r: r.optimistic(math.log(r.t)), True),
    ("kl_ucb", {"c": 3.0}, lambda r: r.optimistic(math.log(r.t) + 3 * math.log(math.log(r.t))), True),
    ("kl_ucb_plus", {}, lambda r: r.optimistic(math.log(r.t / r.n)), True),
    ("kl_ucb_plus_plus", {}, kl_ucb_plus_plus_index, True),
    ("imed", {}, lambda r: -(r.n * r.divergence() + math.log(r.n)), True),
    ("bayes_ucb", {}, ArmHistory.posterior_quantile, True),
]
NAMES = [name + "".join(f"-{k}" for k in parameters) for name, parameters, _, _ in POLICIES]

RATE = math.log(100) / 10  # log(t) / pulls
KNOWN_INDICES = [
    ("ucb_alpha", {"alpha": 2.0}, 1.25970518),
    ("ucb_tuned", {}, 0.63930702),
    ("ucb_v", {}, 2.12134322),
    ("moss", {}, 0.84733283),
    ("kl_ucb", {}, 0.75602274),
    ("kl_ucb", {"c": 3.0}, 0.88126740),
    ("kl_ucb_plus", {}, 0.63457287),
    ("kl_ucb_plus_plus", {}, 0.78213701),
    ("imed", {}, -4.14045407),
    ("bayes_ucb", {}, 0.66041676),
    ("bayes_ucb", {"c": 1.5}, stats.beta(1 + 3, 1 + 7).isf(1 / (100 * math.log(1000) ** 1.5))),
    ("ucb1", {"c": 0.7, "scale": 1.6}, 0.3 + 1.6 * math.sqrt(0.7 * RATE)),
    ("ucb_alpha", {"alpha": 0.7, "scale": 1.6}, 0.3 + 1.6 * math.sqrt(0.7 * RATE)),
    ("ucb_chernoff", {}, 0.3 + math.sqrt(0.3 * RATE) + RATE),
    ("ucb_v", {"zeta": 1.3, "c": 0.4}, 0.3 + math.sqrt(2 * 0.21 * 1.3 * RATE) + 3 * 0.4 * 1.3 * RATE),
    ("moss", {"scale": 1.6}, 0.3 + 1.6 * math.sqrt(math.log(1000 / 50) / 10)),
    ("moss", {"anytime": True, "alpha": 0.4}, 0.3 + math.sqrt((1 + 0.4) / 2 * math.log(100 / 50) / 10)),
]


def build(name, parameters, problem, size=2):
    return lookup("agent", name).target(problem, Streams(0, size), **parameters)


def feed_rewards(policy, arm, rewards, size=2):
    for reward in rewards:
        policy.update(1, np.full(size, arm), Feedback(np.full(size, float(reward)), np.zeros(size)))


@pytest.mark.parametrize(("name", "parameters", "value"), KNOWN_INDICES)
def test_index_matches_the_known_value(name, parameters, value):
    """Mean .3 of 10 pulls, t = 100, K = 5, T = 1000, best mean .6."""
    policy = build(name, parameters, Problem(n_arms=N_ARMS, reward_range=(0.0, 1.0), horizon=HORIZON))
    feed_rewards(policy, 0, [1, 1, 1] + [0] * 7)
    feed_rewards(policy, 1, [1, 1, 1, 0, 0])
    index = np.empty((N_ARMS, 2))
    policy.index(100, index)

    assert index[0] == pytest.approx(value, abs=6e-9)


@pytest.mark.parametrize(
    ("name", "formula"),
    [
        ("ucb_tuned", lambda mean, variance, rate: mean + math.sqrt(rate * (variance + math.sqrt(2 * rate)))),
        # UCB-V subtracts the lower end of the interval, but keeps the unit of the rewards.
        ("ucb_v", lambda mean, variance, rate: 5 * (mean + math.sqrt(2 * variance * rate) + 3 * rate)),
    ],
)
def test_variance_aware_index_adapts_to_the_reward_interval(name, formula):
    """On [0, 1], the rewards are 0.2 and 0.6. After 400 pulls, the variance bound of UCB-Tuned is below 1/4."""
    policy = build(name, {}, Problem(n_arms=N_ARMS, reward_range=(-2.0, 3.0)))
    feed_rewards(policy, 0, [-1, 1] * 200)
    index = np.empty((N_ARMS, 2))

    policy.index(500, index)

    assert index[0] == pytest.approx(formula(0.4, 0.04, math.log(500) / 400))


def test_gaussian_bayes_ucb_index_matches_the_known_value():
    policy = build("bayes_ucb", {}, Problem(n_arms=N_ARMS, noise_sd=np.ones(N_ARMS), horizon=HORIZON))
    feed_rewards(policy, 0, [0.3] * 10)
    index = np.empty((N_ARMS, 2))
    policy.index(100, index)

    assert index[0] == pytest.approx(1.03565579, abs=6e-9)


def draw_rewards(family, rng, action):
    means = np.array([0.5, 0.3, 0.6, 0.55])[action]
    if family == "gaussian":
        return means + np.array([1.0, 0.5, 1.0, 0.2])[action] * rng.standard_normal(action.size)
    return (rng.random(action.size) < means).astype(float) if family == "binary" else rng.beta(2 * means, 2 - 2 * means)


@pytest.mark.parametrize("family", ["binary", "fractional", "gaussian"])
@pytest.mark.parametrize(("name", "parameters", "formula", "gaussian"), POLICIES, ids=NAMES)
def test_every_action_maximises_the_reference_index(name, parameters, formula, gaussian, family):
    n_arms = 4
    size = 6
    rounds = 130
    sd = np.array([1.0, 0.5, 1.0, 0.2]) if family == "gaussian" else None
    problem = Problem(
        n_arms=n_arms, noise_sd=sd, reward_range=None if family == "gaussian" else (0.0, 1.0), horizon=rounds
    )

    if family == "gaussian" and not gaussian:
        with pytest.raises(UnsupportedProblem, match="needs bounded rewards, got Gaussian rewards"):
            build(name, parameters, problem)
        return

    policy = build(name, parameters, problem, size)
    rng = np.random.default_rng(3)
    seen = [[[] for _ in range(n_arms)] for _ in range(size)]
    for t in range(1, rounds + 1):
        action = policy.act(t).copy()
        for lane, arms in enumerate(seen):
            chosen = action[lane]
            if t <= n_arms:
                assert chosen == t - 1, "an arm that was never played comes first, in arm order"
                continue
            best = max(sum(r) / len(r) for r in arms)
            index = [
                formula(ArmHistory(r, t, n_arms, rounds, best, None if sd is None else sd[k]))
                for k, r in enumerate(arms)
            ]
            assert index[chosen] >= max(index) - 1e-9
            for k in range(chosen):
                same = len(arms[k]) == len(arms[chosen]) and sum(arms[k]) == sum(arms[chosen])
                assert family != "binary" or not same, "the lowest of equal arms is played"

        reward = draw_rewards(family, rng, action)
        for lane, arms in enumerate(seen):
            arms[action[lane]].append(float(reward[lane]))
        policy.update(t, action, Feedback(reward, np.zeros(size)))


@pytest.mark.slow
@pytest.mark.parametrize("means", [[0.6, 0.525, 0.45, 0.375, 0.3], [0.999, 0.8, 0.7, 0.6, 0.5]])
@pytest.mark.parametrize("name", ["kl_ucb", "kl_ucb_plus", "kl_ucb_plus_plus", "bayes_ucb"])
def test_lazily_kept_leader_has_the_largest_index(name, means):
    """Thousands of records, also where another arm was played than the agent's, or a reward is a fraction."""
    n_arms = 5
    size = 60
    rounds = 2500
    means = np.array(means)
    rng = np.random.default_rng(4)
    policy = build(name, {}, Problem(n_arms=n_arms, reward_range=(0.0, 1.0), horizon=rounds), size)
    index = np.empty((n_arms, size))
    kept = 0
    last = np.zeros(size)

    for t in range(1, rounds + 1):
        action = policy.act(t).copy()
        if t > 2 * n_arms:
            policy.index(t, index)
            assert (np.take_along_axis(index, action[None], 0)[0] >= index.max(axis=0) - 1e-12).all()
            assert (action <= index.argmax(axis=0)).all(), "the lowest of equals"
        kept = kept + (action == last).sum()
        last = action.copy()

        means = means[::-1] if t == rounds // 2 and means[0] > 0.9 else means  # the best arm becomes the worst
        action[:10] = np.where(rng.random(10) < 0.1, rng.integers(0, n_arms, 10), action[:10])
        reward = (rng.random(size) < means[action]).astype(float)
        reward[-10:] = np.where(rng.random(10) < 0.1, 0.25, reward[-10:])
        policy.update(t, action, Feedback(reward, np.zeros(size)))

    assert kept > 0.5 * size * rounds


def simulate_regrets(name, parameters, env, horizon, replications, seed=5):
    experiment = Experiment(
        name="test",
        environments=[env],
        agents=[agent(name, **parameters)],
        horizon=horizon,
        replications=replications,
        seed=seed,
        checkpoints=1,
    )
    (cell,) = experiment.cells()
    return SimulationJob(cell).run(0, replications)["regret"].to_numpy()


def simulate_reference_regrets(formula, env, horizon, replications, seed=5):
    """Replications as a textbook would write them, with the noise of the environment."""
    env = env.build(Streams(seed, replications))
    regret = np.zeros(replications)
    n_arms = env.problem.n_arms
    seen = [[[] for _ in range(n_arms)] for _ in range(replications)]
    for t in range(1, horizon + 1):
        chosen = np.full(replications, t - 1)
        for lane, arms in enumerate(seen) if t > n_arms else ():
            best = max(sum(r) / len(r) for r in arms)
            chosen[lane] = np.argmax([formula(ArmHistory(r, t, n_arms, horizon, best, None)) for r in arms])
        feedback = env.step(t, chosen)
        for arms, arm, reward in zip(seen, chosen, feedback.reward, strict=True):
            arms[arm].append(float(reward))
        regret += feedback.regret
    return regret


@pytest.mark.slow
@pytest.mark.parametrize(("name", "parameters", "formula", "gaussian"), POLICIES, ids=NAMES)
def test_regret_matches_the_reference(name, parameters, formula, gaussian):
    """Common random numbers allow a comparison in each replication.

    One replication may differ, where rounding decides between equal indices.
    """
    env = environment("bernoulli", means=[0.9, 0.3])
    horizon = 100
    expected = simulate_reference_regrets(formula, env, horizon, 12)

    assert np.isclose(simulate_regrets(name, parameters, env, horizon, 12), expected).sum() >= 11
    assert expected.mean() < 0.5 * 0.6 * horizon, "uniform play"


@pytest.mark.slow
@pytest.mark.parametrize(("name", "parameters", "formula", "gaussian"), POLICIES, ids=NAMES)
@pytest.mark.parametrize("tie", ["first", "random"])
def test_results_do_not_depend_on_the_batch(name, parameters, formula, gaussian, tie):
    families = ["bernoulli"] + ["gaussian"] * gaussian

    for family in families:
        (cell,) = Experiment(
            name="test",
            environments=[environment(family, means=[0.4, 0.6, 0.6])],
            agents=[agent(name, **parameters, tie=tie)],
            horizon=120,
            replications=15,
            checkpoints=20,
        ).cells()
        whole = SimulationJob(cell, 15).run(0, 15).combine_chunks()
        assert SimulationJob(cell, 7).run(0, 15).combine_chunks().equals(whole)
        assert SimulationJob(cell, 1).run(14, 1).equals(whole.slice(14 * len(cell.checkpoints)))


@pytest.mark.parametrize(
    ("name", "parameters"),
    [
        *((name, {}) for name in ("kl_ucb", "kl_ucb_plus", "kl_ucb_plus_plus", "bayes_ucb", "imed", "moss")),
        *((name, {}) for name in ("ucb1", "ucb_alpha", "ucb_tuned", "ucb_v", "sw_ucb", "delayed_ucb")),
        ("d_ucb", {"gamma": 1.0}),
        ("epsilon_greedy", {"epsilon": 0.0}),
        ("etc", {"m": 2}),
        ("glr_kl_ucb", {"exploration": 0.0}),
    ],
)
def test_random_ties_are_uniform_among_equal_arms(name, parameters):
    size = 3000
    n_arms = 3
    problem = Problem(n_arms=n_arms, reward_range=(0.0, 1.0), horizon=100)
    policy = build(name, {"tie": "random", **parameters}, problem, size)
    for arm in range(n_arms):
        feed_rewards(policy, arm, [1, 0], size)

    counts = np.bincount(policy.act(10), minlength=n_arms)

    assert np.abs(counts - size / n_arms).max() < 4 * math.sqrt(size * 2 / 9)


def test_ucb_v_regret_stays_below_the_proved_bound():
    """Audibert, Munos and Szepesvari (2009): 10 (variance / gap + 2) log T for zeta = 1.2, c = 1."""
    means = [0.9, 0.3]
    horizon = 2000
    gap = means[0] - means[1]
    bound = 10 * (means[1] * (1 - means[1]) / gap + 2) * math.log(horizon)

    assert bound < 0.5 * gap * horizon, "vacuous: uniform play would pass"
    regret = simulate_regrets("ucb_v", {"zeta": 1.2}, environment("bernoulli", means=means), horizon, 100)
    assert regret.mean() < bound


def test_moss_regret_stays_below_the_proved_bound():
    """Audibert and Bubeck (2009): 49 sqrt(K T)."""
    horizon = 25_000
    bound = 49 * math.sqrt(2 * horizon)

    assert bound < 0.5 * horizon, "vacuous: uniform play would pass"
    assert simulate_regrets("moss", {}, environment("bernoulli", means=[1.0, 0.0]), horizon, 4).mean() < bound


@pytest.mark.parametrize("name", ["kl_ucb", "kl_ucb_plus", "kl_ucb_plus_plus", "imed", "dmed", "bayes_ucb"])
def test_kl_policies_reject_rewards_outside_the_unit_interval(name):
    with pytest.raises(UnsupportedProblem, match=r"\[0, 1\].* got .*\[-1, 1\]"):
        build(name, {}, Problem(n_arms=2, reward_range=(-1.0, 1.0), horizon=10))


@pytest.mark.parametrize(
    ("name", "parameter", "value"),
    [
        ("ucb_alpha", "alpha", 0.0),
        ("ucb_v", "zeta", -1.0),
        ("moss", "scale", 0.0),
        ("kl_ucb", "c", -1.0),
        ("bayes_ucb", "c", -1.0),
    ],
)
def test_parameters_out_of_range_are_rejected(name, parameter, value):
    with pytest.raises(ValueError, match=f"{parameter} must be .*{value}"):
        build(name, {parameter: value}, Problem(n_arms=2, reward_range=(0.0, 1.0), horizon=10))


@pytest.mark.parametrize(("name", "parameters"), [("moss", {}), ("kl_ucb_plus_plus", {}), ("bayes_ucb", {"c": 5.0})])
def test_missing_horizon_is_rejected(name, parameters):
    with pytest.raises(UnsupportedProblem, match="needs the horizon"):
        build(name, parameters, Problem(n_arms=2, reward_range=(0.0, 1.0)))


@pytest.mark.parametrize(("name", "parameters", "formula", "gaussian"), POLICIES, ids=NAMES)
def test_corner_cases_are_played(name, parameters, formula, gaussian):
    """One arm, one round, an arm without noise, sure arms."""
    environments = [
        environment("bernoulli", means=[0.5]),
        environment("bernoulli", means=[1.0, 0.0, 1.0]),
        environment("bernoulli", means=[0.0, 0.0]),
    ]
    if gaussian:
        environments += [environment("gaussian", means=[0.0, -3.0], sd=[0.0, 1.0])]

    for env in environments:
        for horizon in (1, 40):
            assert np.isfinite(simulate_regrets(name, parameters, env, horizon, 3)).all()

    if gaussian:
        assert (simulate_regrets(name, parameters, environments[-1], 300, 5) < 100).all()
