"""Agents of other packages: one object for each replication, with its own seed and its own context."""

from __future__ import annotations

import math

import numpy as np
import pytest
from every_round import ENVIRONMENTS, HORIZON, REPLICATIONS, log_of

from bandits import Problem, Streams, agent, environment, external_agent, register_agent, registry
from bandits.errors import BadParameter, UnsupportedProblem


class ExternalUCB1:
    """As found elsewhere: one object per replication, Python floats, ``math.log``, sums instead of means."""

    made: list = []  # noqa: RUF012 - the test looks at who was made

    def __init__(self, n_arms, seed, c):
        self.sums = [0.0] * n_arms
        self.counts = [0] * n_arms
        self.c = c
        self.seed = seed
        self.made.append(self)

    def select_arm(self):
        if 0 in self.counts:
            return self.counts.index(0)
        t = sum(self.counts) + 1
        pairs = list(zip(self.sums, self.counts, strict=True))
        indices = [total / n + math.sqrt(self.c * math.log(t) / n) for total, n in pairs]
        return indices.index(max(indices))

    def update(self, arm, reward):
        self.counts[arm] += 1
        self.sums[arm] += reward


@pytest.fixture
def external_instances():
    ExternalUCB1.made.clear()
    external_agent("their_ucb1", lambda n_arms, seed, *, c=2.0: ExternalUCB1(n_arms, seed, c), source="a package")
    return ExternalUCB1.made


@pytest.mark.parametrize("c", [2.0, 0.3])
def test_external_ucb1_matches_the_built_in_agent(external_instances, c):
    """On Gaussian rewards of noise 1, where rounding breaks no ties: equal actions, so equal logs."""
    env = environment("gaussian", prior="normal", n_arms=4)

    assert log_of(agent("their_ucb1", c=c), env).equals(log_of(agent("ucb1", c=c), env))


@pytest.mark.slow
@pytest.mark.parametrize("batch", [1, 7, 70])
def test_external_agent_is_independent_of_batch_size(external_instances, batch):
    env = ENVIRONMENTS[1]

    assert log_of(agent("their_ucb1"), env, batch=batch).equals(log_of(agent("their_ucb1"), env, batch=13))


def test_external_agent_seeds_are_distinct_and_independent_of_the_batch(external_instances):
    def seeds(count=REPLICATIONS, **options):
        log_of(agent("their_ucb1"), ENVIRONMENTS[0], horizon=1, count=count, **options)
        return [policy.seed for policy in external_instances[-count:]]  # before them the probe's

    whole = seeds()

    assert len(set(whole)) == len(whole) == REPLICATIONS
    assert all(isinstance(seed, int) and 0 <= seed < 2**32 for seed in whole)
    assert seeds(batch=10) == whole
    assert seeds(first=30, count=20) == whole[30:50]
    assert not set(seeds(seed=22)) & set(whole)


def test_seeded_external_agent_is_reproducible(external_instances):
    class Random:
        def __init__(self, n_arms, seed):
            self.rng = np.random.default_rng(seed)
            self.n_arms = n_arms

        def select_arm(self):
            return int(self.rng.integers(self.n_arms))

        def update(self, arm, reward): ...

    external_agent("their_random", Random)

    logs = [log_of(agent("their_random"), ENVIRONMENTS[0], batch=batch) for batch in (70, 7)]
    assert logs[0].equals(logs[1])
    pulls = np.array(logs[0]["pulls"].to_pylist())[HORIZON - 1 :: HORIZON]
    assert len({tuple(row) for row in pulls.tolist()}) > REPLICATIONS / 2


def test_external_agent_takes_the_factory_keywords(external_instances):
    assert agent("their_ucb1").parameters == {"c": 2.0}
    assert agent("their_ucb1", c=0.5).parameters == {"c": 0.5}

    log_of(agent("their_ucb1", c=0.5), ENVIRONMENTS[0], horizon=1)
    assert {policy.c for policy in external_instances} == {0.5}

    with pytest.raises(BadParameter, match=r"no parameter 'd'.*It has: c"):
        _ = agent("their_ucb1", d=1).parameters


def test_one_object_for_all_replications_is_refused():
    with pytest.raises(BadParameter, match="new object for each replication"):
        external_agent("one_object", object())


def test_external_agent_is_listed_with_its_source(external_instances):
    entry = registry.lookup("agent", "their_ucb1")

    assert entry.source == "a package"
    assert entry.summary == "their_ucb1, a plain agent."


# --- contextual external agents


class ExternalPerceptron:
    """Plays the arm of the best score under weights that follow the rewards: one step for each."""

    def __init__(self, n_arms, seed):
        self.n_arms = n_arms
        self.weights = None

    def of_arm(self, arm, context):
        """Features of an arm: its own, or where all share them, a copy in the place of the arm."""
        return context[:, arm] if context.ndim == 2 else np.outer(np.eye(self.n_arms)[arm], context).reshape(-1)

    def select_arm(self, context):
        if self.weights is None:
            self.weights = np.zeros(self.of_arm(0, context).size)
        return int(np.argmax([(self.weights * self.of_arm(a, context)).sum() for a in range(self.n_arms)]))

    def update(self, arm, reward, context):
        x = self.of_arm(arm, context)
        self.weights += 0.1 * (reward - (self.weights * x).sum()) * x


class Perceptron:
    """The same on arrays: weights are (d, K, B), all K equal where every arm has features of its own."""

    remembers = ("x",)

    def __init__(self, problem, streams):
        self.per_arm = problem.context.per_arm
        self.lane = np.arange(streams.size)
        self.weights = np.zeros((problem.context.n_features, problem.n_arms, streams.size))

    def act(self, t, context=None):
        self.x = context if self.per_arm else np.repeat(context[:, None], self.weights.shape[1], axis=1)
        return (self.weights * self.x).sum(axis=0).argmax(axis=0)

    def update(self, t, action, feedback):
        x = self.x[:, action, self.lane]
        weights = self.weights[:, action, self.lane]
        step = 0.1 * (feedback.reward - (weights * x).sum(axis=0)) * x
        if self.per_arm:
            self.weights = self.weights + step[:, None]
        else:
            self.weights[:, action, self.lane] += step


@pytest.mark.slow
@pytest.mark.parametrize("delay", [{}, {"delay": 3}], ids=["at once", "late"])
@pytest.mark.parametrize(
    "env",
    [environment("linear", n_arms=4, n_features=3), environment("relaxation", points=3, omegas=[1.0, 1.3, 1.7])],
    ids=["features of each arm", "shared features"],
)
def test_external_agent_learns_with_the_context_of_the_rewarded_play(env, delay):
    external_agent("their_perceptron", ExternalPerceptron)

    register_agent("perceptron")(Perceptron)

    env = env.with_parameters(**delay)
    logs = [log_of(agent(name), env, horizon=40, count=8) for name in ("their_perceptron", "perceptron")]
    assert np.array_equal(logs[0]["pulls"].to_pylist(), logs[1]["pulls"].to_pylist())
    assert len(np.unique(logs[0]["regret"].to_numpy())) > 10


def test_external_agent_that_needs_a_context_declines_problems_without_one():
    external_agent("their_perceptron", ExternalPerceptron)

    with pytest.raises(UnsupportedProblem, match="needs a context"):
        agent("their_perceptron").build(Problem(n_arms=2), Streams())


def test_repeated_act_redraws_only_where_the_context_changed():
    """A log refuses arms that it does not show, and asks again: only those who see another visitor may draw again."""

    class Drawing:
        def __init__(self, n_arms, seed):
            self.random = np.random.default_rng(seed)
            self.n_arms = n_arms

        def select_arm(self, context):
            return int(self.random.integers(self.n_arms))

        def update(self, arm, reward): ...

    external_agent("drawing", Drawing)
    player = agent("drawing").build(
        environment("linear", n_arms=5, n_features=10).build(Streams(1, 50)).problem, Streams(1, 50)
    )
    context = np.random.default_rng(0).normal(size=(10, 5, 50))
    first = player.act(1, context)

    assert (player.act(1, context) == first).all()

    context[..., :25] += 1.0
    again = player.act(1, context)
    assert (again[25:] == first[25:]).all()
    assert (again[:25] != first[:25]).any()
    assert (player.act(2, context) != again).any()
