"""Following the advice of a note helps, for every agent and every assumption that has advice."""

from __future__ import annotations

from contextlib import suppress
from functools import partial

import numpy as np
import pytest

from bandits import agent, environment, simulate
from bandits.errors import UnsupportedProblem
from bandits.registry import entries
from bandits.simulation.cells.assumptions.notes import COMMON_ASSUMPTIONS
from bandits.simulation.cells.assumptions.rules import RULES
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
    "no_states": list_named(Change(), "trap"),
    "no_features": [partial(environment, "linear", n_arms=6, n_features=3, parameter_norm=3.0, link="logistic")],
    "lasting_arms": list_named(Change(), "new features"),
    "new_features": [partial(environment, "linear", features="gaussian", n_arms=10, n_features=5, fixed=True)],
    "free_plays": list_named(Change(), "costs"),
    "no_collisions": list_named(Change(), "collisions"),
    "equal_plays": list_named(Change(), "federated ring"),
    "undirected_graph": [PROBE],
    "strong_observability": [PROBE],
    "unit_means": list_named(OFFSET, "path"),
    "no_offset": list_treatments(OFFSET),
    "one_paying_arm": [partial(environment, "linear", n_arms=4, n_features=3, shared=True, link="logistic")],
    "declared_scale": [
        *list_named(SMALL, "waiting times"),
        *list_contextual(partial(environment, OddNoise, is_declared=False)),
    ],
    "full_range": list_named(SMALL, "scores", "scores on a cycle", "team with scores"),
    "unit_scale_if_unbounded": list_treatments(SMALL),
    "close_scale_if_unbounded": list_named(Change(scale=0.2), "path"),
    "close_unit_scale": list_named(Change(scale=0.2), "Gaussian"),
    "unit_scale": list_named(SMALL, "path"),
    "noise_of_clicks": [partial(environment, "graph_feedback", of=STEADY, graph=[[0, 2]])],
    "equal_noise": list_contextual(partial(environment, OddNoise, is_declared=True)),
    "rare_ties": list_named(BACKWARDS, "rare clicks", "rare clicks on a cycle", "rare contextual clicks"),
    "early_rewards": list_named(BACKWARDS, "delayed clicks"),
    "few_arms": [
        partial(environment, "bernoulli", means=MANY),
        partial(environment, "arms", family="exponential", means=MANY),
    ],
    "many_episodes": list_named(BACKWARDS, "episodes"),
    "optimistic_start": list_treatments(Change(arms=True, shift=0.7)),
    "one_bandit": list_named(Change(), "two bandits"),
    "unsorted_arms": list_named(BACKWARDS, "clicks", "semi-bandit", "duels", "shared context"),
    "even_sticky_sets": list_named(BACKWARDS, "Gaussian team"),
}
PARAMETERS = {"epsilon_greedy_lp": {"d": 0.005}, "d_linucb": {"feature_norm": 2.0}}
FAST = ("softmax", "gp_ucb")


def list_cases():
    pairs = [(name, assumption) for assumption in COMMON_ASSUMPTIONS for name in ("ucb1", "kl_ucb")]
    pairs += [(entry.name, assumption) for entry in entries("agent") if entry.built_in for assumption in entry.assumes]
    for name, assumption in pairs:
        if assumption.use or assumption.shuffle or isinstance(assumption.tune, dict):
            marks = () if name in FAST else pytest.mark.slow
            yield pytest.param(assumption, name, id=f"{name}: {assumption.name}", marks=marks)


def play(instance, player, **options):
    return simulate(instance, player, horizon=1000, replications=32, checkpoints=1, seed=SEED, **options)


def find_breach(assumption, player):
    """Return the first instance on which the agent has the assumption's note."""
    for build in BREACHES[assumption.name]:
        with suppress(UnsupportedProblem):
            if any(RULES[assumption.name].statement in note and ": " in note for note in read_notes(build(), player)):
                return build()
    pytest.fail("no instance of BREACHES gives the agent this note")


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(("assumption", "name"), list(list_cases()))
def test_following_the_advice_lowers_the_regret(assumption, name):
    """With a random order, the regret must fall where the given order is unfavourable."""
    player = agent(name, **PARAMETERS.get(name, {}))
    instance = find_breach(assumption, player)
    if assumption.shuffle:
        advised = play(instance, player, shuffle_arms=True)
    else:
        advised = play(instance, agent(assumption.use) if assumption.use else player.with_parameters(**assumption.tune))

    gains = play(instance, player).to_pandas()["regret"] - advised.to_pandas()["regret"]

    assert gains.mean() > 2.0 * gains.sem()
    assert RULES[assumption.name].statement not in "".join(advised.cells[0].assumptions.values())
