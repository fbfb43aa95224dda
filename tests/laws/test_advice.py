"""Following the advice of a note helps, for every agent of every row that has advice."""

from __future__ import annotations

from contextlib import suppress
from functools import partial

import numpy as np
import pytest

from bandits import agent, environment, simulate
from bandits.errors import UnsupportedProblem
from bandits.simulation.cells.assumptions import rules
from bandits.simulation.cells.assumptions.table import ALL_LEARNERS, RANDOM_ORDER, TABLE
from laws import instances as made
from laws.instances import FEEDBACK, INSTANCES, Change
from laws.verdicts import SEED, read_notes

BACKWARDS = Change(arms=True)
SMALL = Change(scale=0.01)
OFFSET = Change(arms=True, shift=10.0)
MANY = np.linspace(0.1, 0.9, 2000)
STEADY = environment("arms", family="clipped_gaussian", means=[0.7, 0.75, 0.6], sd=0.03)
PROBE = partial(
    environment, "bernoulli_side_observations", means=[0.2, 0.4, 0.6, 0.8], graph="revealing", self_loops=False
)


class OddNoise(made.Treatments):
    """Treatments whose noise is not declared, or is far larger for the worst arm."""

    def __init__(self, streams, *, is_declared: bool, per_arm: bool):
        scale = 1.0 if is_declared else 0.01
        super().__init__(streams, rewards="gaussian", per_arm=per_arm, backwards=False, shift=0.0, scale=scale)
        self.problem = self.problem.replace(noise_sd=np.array([0.25, 0.25, 0.25, 5.0]) if is_declared else None)

    def step(self, t, action):
        feedback = super().step(t, action)
        if self.problem.noise_sd is not None:
            feedback.reward += (action == 3) * 4.99 * self.streams.reward.substream("more").normal(t)
        return feedback


def list_contextual(build):
    """Return an instance with a shared context, one with features of arms, and a team."""
    shared, per_arm = (partial(build, per_arm=per_arm) for per_arm in (False, True))
    return [shared, per_arm, lambda: environment("multi_agent", of=shared(), n_learners=4, network="server")]


def list_treatments(change):
    return list_contextual(partial(made.build_treatments, "gaussian", change))


def list_named(change, *names):
    return [partial((INSTANCES | FEEDBACK)[name].build, change) for name in names]


# For each assumption, instances that break it. An agent plays the first on which it has the note.
BREACHES = {
    rules.NO_STATES: list_named(Change(), "trap"),
    rules.NO_FEATURES: [partial(environment, "linear", n_arms=6, n_features=3, parameter_norm=3.0, link="logistic")],
    rules.LASTING_ARMS: list_named(Change(), "new features"),
    rules.NEW_FEATURES: [partial(environment, "linear", features="gaussian", n_arms=10, n_features=5, fixed=True)],
    rules.FREE_PLAYS: list_named(Change(), "costs"),
    rules.NO_COLLISIONS: list_named(Change(), "collisions"),
    rules.EQUAL_PLAYS: list_named(Change(), "federated ring"),
    rules.UNDIRECTED_GRAPH: [PROBE],
    rules.STRONG_OBSERVABILITY: [PROBE],
    rules.UNIT_MEANS: list_named(OFFSET, "path"),
    rules.NO_OFFSET: list_treatments(OFFSET),
    rules.ONE_PAYING_ARM: [partial(environment, "linear", n_arms=4, n_features=3, shared=True, link="logistic")],
    rules.DECLARED_SCALE: [
        *list_named(SMALL, "waiting times"),
        *list_contextual(partial(environment, OddNoise, is_declared=False)),
    ],
    rules.FULL_RANGE: list_named(SMALL, "scores", "scores on a cycle", "team with scores"),
    rules.UNIT_SCALE_IF_UNBOUNDED: list_treatments(SMALL),
    rules.CLOSE_SCALE_IF_UNBOUNDED: list_named(Change(scale=0.2), "path"),
    rules.CLOSE_UNIT_SCALE: list_named(Change(scale=0.2), "Gaussian"),
    rules.UNIT_SCALE: list_named(SMALL, "path"),
    rules.NOISE_OF_CLICKS: [partial(environment, "graph_feedback", of=STEADY, graph=[[0, 2]])],
    rules.EQUAL_NOISE: list_contextual(partial(environment, OddNoise, is_declared=True)),
    rules.RARE_TIES: list_named(BACKWARDS, "rare clicks", "rare clicks on a cycle", "rare contextual clicks"),
    rules.EARLY_REWARDS: list_named(BACKWARDS, "delayed clicks"),
    rules.FEW_ARMS: [
        partial(environment, "bernoulli", means=MANY),
        partial(environment, "arms", family="exponential", means=MANY),
    ],
    rules.MANY_EPISODES: list_named(BACKWARDS, "episodes"),
    rules.OPTIMISTIC_START: list_treatments(Change(arms=True, shift=0.7)),
    rules.ONE_BANDIT: list_named(Change(), "two bandits"),
    rules.UNSORTED_ARMS: list_named(BACKWARDS, "clicks", "semi-bandit", "duels", "shared context"),
    rules.EVEN_STICKY_SETS: list_named(BACKWARDS, "Gaussian team"),
}
PARAMETERS = {"epsilon_greedy_lp": {"d": 0.005}, "d_linucb": {"feature_norm": 2.0}}
EXAMPLES = {ALL_LEARNERS: "ucb1 kl_ucb"}
FAST = ("softmax", "gp_ucb")


def list_cases():
    for row in (row for row in TABLE if row.remedy):
        for name in EXAMPLES.get(row.agents, row.agents).split():
            marks = () if name in FAST else pytest.mark.slow
            yield pytest.param(row, name, id=f"{name}: {row.assumption.statement}", marks=marks)


def play(instance, player, **options):
    return simulate(instance, player, horizon=1000, replications=32, checkpoints=1, seed=SEED, **options)


def find_breach(row, player):
    """Return the first instance on which the agent has the row's note."""
    for build in BREACHES[row.assumption]:
        with suppress(UnsupportedProblem):
            if any(row.assumption.statement in note and ": " in note for note in read_notes(build(), player)):
                return build()
    pytest.fail("no instance of BREACHES gives the agent this note")


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(("row", "name"), list(list_cases()))
def test_following_the_advice_lowers_the_regret(row, name):
    """With a random order, the regret must fall where the given order is unfavourable."""
    player = agent(name, **PARAMETERS.get(name, {}))
    instance = find_breach(row, player)
    if row.remedy == RANDOM_ORDER:
        advised = play(instance, player, shuffle_arms=True)
    else:
        advised = play(
            instance, agent(row.remedy) if isinstance(row.remedy, str) else player.with_parameters(**row.remedy)
        )

    gains = play(instance, player).to_pandas()["regret"] - advised.to_pandas()["regret"]

    assert gains.mean() > 2.0 * gains.sem()
    assert row.assumption.statement not in "".join(advised.cells[0].assumptions.values())
