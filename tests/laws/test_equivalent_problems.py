"""An agent that accepts a sold-out arm or a slate learns the remaining arms about as well as it learns them alone."""

from __future__ import annotations

from contextlib import suppress

import numpy as np
import pytest

from bandits import Context, Feedback, Problem, agent, environment, simulate
from bandits.errors import UnsupportedProblem
from bandits.registry import entries, lookup

MEANS = np.array([0.35, 0.95, 0.7, 0.2, 0.1])
BEST = 1
HORIZON = 1000
LAST_SALE = 150
FACTOR = 2.5  # the second position of a slate explores too
SLACK = 0.03  # regret in a round; uniform play of the remaining arms has 0.36
FAST = ("imed",)
EXEMPT = {
    **dict.fromkeys(("ask_neighbours", "gp_cdpp"), "plays each item of a pool once"),
    "mnl_ucb": "needs an assortment, whose arms take sales from each other",
    "sa_lasso": "is greedy, and so can stick to an arm if features are fixed, as its note says",
}

pytestmark = pytest.mark.filterwarnings("ignore")


class Products:
    """Four products "alone", or beside a better product that is "never sold", "sold out", or part of a "slate"."""

    def __init__(self, streams, *, variant: str, has_features: bool, family: str | None, n_places: int | None):
        self.streams = streams
        self.means = np.delete(MEANS, BEST) if variant == "alone" else MEANS
        self.last_sale = {"never sold": 0, "sold out": LAST_SALE}.get(variant, HORIZON)

        n_arms = self.means.size
        context = Context(n_features=n_arms, per_arm=True, feature_norm=1.0, parameter_norm=4.0)
        self.features = np.repeat(np.eye(n_arms)[:, :, None], streams.size, axis=2) if has_features else None
        self.problem = Problem(
            n_arms=n_arms,
            reward_range=None if family else (0.0, 1.0),
            family=family,
            context=context if has_features else None,
            absent=self.mark_absent if self.last_sale < HORIZON else None,
            n_places=n_places,
            looks=np.ones(n_places) if n_places else None,
        )

    def mark_absent(self, t):
        return ((np.arange(self.means.size) == BEST) & (t > self.last_sale))[:, None]

    def observe(self, t):
        return self.features

    def outcomes(self, t):
        means = np.repeat(self.means[:, None], self.streams.size, axis=1)
        if self.problem.family:
            return means, means * self.streams.reward.exponentials(t, len(means))
        return means, 1.0 * (self.streams.reward.uniforms(t, len(means)) < means)

    def step(self, t, action):
        slate = np.atleast_2d(action)
        rewards = np.take_along_axis(self.outcomes(t)[1], slate, axis=0)
        best = np.sort(self.means[~self.mark_absent(t)[:, 0]])[-len(slate) :].sum()
        return Feedback(rewards.sum(axis=0), best - self.means[slate].sum(axis=0), rewards if action.ndim > 1 else None)


def declare_products(name, variant):
    """Return the products in the setting of an agent."""
    folder = lookup("agent", name).folder
    has_features = folder == "contextual" or name in ("club", "sclub", "dis_linucb")
    family = "exponential" if name == "thompson_jeffreys" else None
    n_places = 2 if variant == "slate" else {"combinatorial": 1}.get(folder)
    products = environment(Products, variant=variant, has_features=has_features, family=family, n_places=n_places)
    if folder == "multi_agent":
        return environment("multi_agent", of=products, n_learners=2)
    if folder == "side_observations":
        return environment("graph_feedback", of=products, graph=[[0, 3 if variant == "alone" else 4]])
    return products


def measure_late_regret(player, variant):
    """Return the mean regret of a round in the second half."""
    rounds = [HORIZON // 2, HORIZON]
    log = simulate(declare_products(player.name, variant), player, horizon=HORIZON, replications=8, checkpoints=rounds)
    half, end = (log.to_pandas(at=t)["regret"].mean() for t in rounds)
    return (end - half) / (HORIZON / 2)


def list_failures(player):
    """Return the variants on which an agent learns clearly worse than on the four products alone."""
    variants = ["never sold", "sold out"]
    if player.entries[0].folder not in ("multi_agent", "side_observations"):  # whose layers take no slates
        variants.append("slate")

    limit = FACTOR * measure_late_regret(player, "alone") + SLACK
    regrets = {}
    for variant in variants:
        with suppress(UnsupportedProblem):
            regrets[variant] = measure_late_regret(player, variant)
    assert regrets
    return [variant for variant, regret in regrets.items() if regret > limit]


def list_agents():
    for entry in entries("agent"):
        accepts = entry.abilities.leaves_out_arms or entry.name == "each_observation"
        if entry.built_in and accepts and entry.abilities.learns_from and entry.name not in EXEMPT:
            player = agent(entry.name, **getattr(entry.target, "examples", [{}])[0])
            yield pytest.param(player, id=entry.name, marks=() if entry.name in FAST else pytest.mark.slow)


@pytest.mark.parametrize("player", list(list_agents()))
def test_agent_learns_the_remaining_arms_as_it_learns_them_alone(player):
    assert list_failures(player) == []
