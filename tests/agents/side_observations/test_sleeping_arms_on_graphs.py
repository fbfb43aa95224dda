"""Sleeping arms on a feedback graph."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits import Problem, Streams, agent, environment, simulate
from bandits.agents import PooledUCB
from bandits.errors import UnsupportedProblem

AGENTS = ["ucb_n", "pooled_ucb", "pooled_thompson"]
MEANS = np.array([0.2, 0.8, 0.5, 0.4, 0.1])


class Shop:
    def __init__(self, streams, *, asleep: str = "in turn"):
        self.streams = streams
        self.asleep = asleep
        self.problem = Problem(n_arms=5, noise_sd=np.full(5, 0.3), absent=None if asleep == "no" else self.mark_absent)

    def mark_absent(self, t):
        return np.arange(5)[:, None] == {"in turn": t % 5, "always": 1, "never": -1}[self.asleep]

    def outcomes(self, t):
        means = np.tile(MEANS[:, None], self.streams.size)
        return means, means + 0.3 * self.streams.reward.normals(t, 5)


class OwnChoice(PooledUCB):
    def choose(self, t):
        return self.mean.argmax(axis=0)


def on_cycle(asleep="in turn", **options):
    return environment("graph_feedback", of=environment(Shop, asleep=asleep), graph="cycle", **options)


def play(spec, player, horizon=200):
    return simulate(spec, player, horizon=horizon, replications=8, checkpoints=1).to_pandas()["regret"]


@pytest.mark.parametrize("name", ["ucb_n", "pooled_ucb"])
def test_ucb_plays_the_available_arm_with_the_largest_index(name):
    shop = on_cycle().build(Streams(1, 2))
    player = agent(name).build(shop.problem, Streams(1, 2))
    samples = [[] for _ in MEANS]

    for t in range(1, 80):
        action = player.act(t)
        if t > 5:
            index = [np.mean(values) + 0.3 * math.sqrt(2 * math.log(t) / len(values)) for values in samples]
            assert action[0] == max(set(range(5)) - {t % 5}, key=index.__getitem__)
        feedback = shop.step(t, action)
        for arm, value in feedback.revealed(shop.problem, action).of_replication(0).items():
            samples[arm].append(value)
        player.update(t, action, feedback)


@pytest.mark.parametrize("name", AGENTS)
def test_arms_that_never_sleep_change_nothing(name):
    assert play(on_cycle("never"), name, 40).equals(play(on_cycle("no"), name, 40))


@pytest.mark.parametrize("name", AGENTS)
def test_agent_does_not_wait_for_an_arm_that_always_sleeps(name):
    assert play(on_cycle("always", edge_probability=0.3), name).max() < 0.5 * 200 * 0.2  # half that of uniform play


@pytest.mark.parametrize("player", ["ucb_max_n", "horizon_index", OwnChoice])
def test_refusal_names_agents_for_graphs(player):
    with pytest.raises(UnsupportedProblem, match="arms: use ucb_n, pooled_ucb or pooled_thompson"):
        play(on_cycle(), player)


def test_arm_without_a_self_loop_is_refused():
    with pytest.raises(UnsupportedProblem, match="let every arm observe itself"):
        play(on_cycle(self_loops=False), "pooled_ucb")
