"""Bernoulli rewards on feedback graphs: the environment, its bound, and the agents that were made for it."""

from __future__ import annotations

import dataclasses
import math

import networkx as nx
import numpy as np
import pytest
from scipy import special

from bandits import Feedback, Streams, agent, environment, simulate
from bandits.agents.side_observations._graph_losses import compute_independence_number
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.feedback_graph import FeedbackGraph

MEANS = [0.3, 0.8, 0.6, 0.5, 0.7]


def graph(name, **more):
    return environment("bernoulli_side_observations", means=MEANS, graph=name, **more)


def start(spec, world, size=4, horizon=1000):
    env = world.build(Streams(1, size))
    return spec.build(dataclasses.replace(env.problem, horizon=horizon), Streams(1, size)), env


def test_observations_are_independent_coins_of_the_neighbours():
    seen = graph("cycle").build(Streams(0, 20_000)).step(1, np.zeros(20_000, dtype=np.int64)).observations
    assert seen.mean(axis=1) == pytest.approx([0.3, 0.8, 0, 0, 0.7], abs=0.015)
    assert (seen[0] * seen[1]).mean() == pytest.approx(0.24, abs=0.015)


def test_the_bound_is_that_of_lai_and_robbins_without_edges_and_less_with_them():
    def constant(world):
        return world.build(Streams(0, 2)).bound().constants[0]

    def plays(p):
        return 1 / (p * math.log(p / 0.8) + (1 - p) * math.log((1 - p) / 0.2))

    assert constant(graph("standard")) == pytest.approx(sum((0.8 - p) * plays(p) for p in MEANS if p < 0.8))
    assert constant(graph("full")) == 0
    assert constant(graph([[0, 2, 3, 4]])) == pytest.approx(0.1 * plays(0.7)), "the best arm of the clique shows all"
    assert constant(graph("revealing", self_loops=False)) == pytest.approx(0.5 * plays(0.7))


def test_means_are_probabilities_and_weights_have_no_meaning():
    with pytest.raises(BadParameter, match="is not a probability"):
        environment("bernoulli_side_observations", means=[0.5, 1.5], graph="full").build(Streams(0, 2))
    with pytest.raises(BadParameter, match=r"weights='ignore'\.$"):
        environment("bernoulli_side_observations", graph=nx.karate_club_graph()).build(Streams(0, 2))


@pytest.mark.parametrize("name", ["ucb_n", "ucb_max_n"])
def test_the_index_is_that_of_ucb1_on_the_number_of_observations(name):
    player, env = start(agent(name), graph("cycle"))
    count, total, index = np.zeros((3, 5, 4))
    for t in range(1, 200):
        action = player.act(t).copy()
        if count.all():
            player.index(t, index)
            assert index == pytest.approx(total / count + np.sqrt(2 * math.log(t) / count))
        feedback = env.step(t, action)
        count, total = count + env.sees[action].T, total + feedback.observations
        player.update(t, action, feedback)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["ucb_n", "ucb_max_n", "exp3_set", "exp3_g"])
def test_side_observations_lower_the_regret(name):
    worlds = [graph("standard"), graph([[0, 2, 3, 4]]), graph("full")]
    table = simulate(worlds, agent(name), horizon=3000, replications=32).summary()
    assert table.regret.is_monotonic_decreasing
    assert table.high.iloc[2] < table.low.iloc[0]


def test_ucb_lp_explores_with_the_centre_of_a_star_and_keeps_the_best_arm():
    """Phases 0 and 1 need ceil(2 ln(T D^2) / D^2) = 19 and 63 observations, at D = 1 and 1/2."""
    player, env = start(agent("ucb_lp"), graph("star"), horizon=10_000)
    for t in range(1, 64):
        action = player.act(t)
        assert (action == 0).all()
        player.update(t, action, env.step(t, action))
    mean, radius = player.mean.copy(), math.sqrt(math.log(2500) / (2 * 63))
    player.act(64)
    assert (player.left == (mean + radius >= mean.max(axis=0) - radius)).all()
    assert player.left[1].all()
    assert not player.left[0].all()


def test_exp3_set_is_exp3_without_edges():
    for world in (graph("standard"), environment("bernoulli", means=MEANS)):
        rows = simulate(world, [agent("exp3_set"), agent("exp3")], horizon=500, replications=8).to_pandas()
        first, second = (part.regret.tolist() for _, part in rows.groupby("agent", observed=True))
        assert first == second


def test_exp3_set_is_hedge_on_the_complete_graph():
    player, env = start(agent("exp3_set"), graph("full"))
    losses = np.zeros((5, 4))
    for t in range(1, 100):
        action = player.act(t)
        assert player.p == pytest.approx(special.softmax(-math.sqrt(2 * math.log(5) / 1000) * losses, axis=0))
        feedback = env.step(t, action)
        losses += 1 - feedback.observations
        player.update(t, action, feedback)


def test_the_estimates_are_unbiased_on_a_directed_graph():
    """Replication b plays arm b, so the mean under p is the expectation."""
    player, env = start(agent("exp3_g"), graph([[0, 1], [0, 2], [2, 0], [3, 4], [4, 3]], directed=True), size=5)
    p, rewards = np.array([0.1, 0.2, 0.3, 0.15, 0.25]), np.array([0.0, 0.2, 0.9, 0.4, 1.0])
    player.p[:] = p[:, None]
    player.update(1, np.arange(5), Feedback(rewards, np.zeros(5), env.sees.T * rewards[:, None]))
    assert player.loss_sum @ p == pytest.approx(1 - rewards)


def test_exp3_g_explores_as_the_observability_of_the_graph_asks():
    strong, _ = start(agent("exp3_g"), graph("full", self_loops=False))
    assert (strong.gamma, strong.eta) == pytest.approx((1000**-0.5, 2 * 1000**-0.5))
    weak, _ = start(agent("exp3_g"), graph("revealing", self_loops=False))
    gamma = (math.log(5) / 1000) ** (1 / 3)
    assert (weak.gamma, weak.eta) == pytest.approx((gamma, gamma**2))
    weak.act(1)
    assert weak.p[:, 0] == pytest.approx((1 - gamma) / 5 + gamma * np.eye(5)[0])
    with pytest.warns(UserWarning, match="never observed"), pytest.raises(UnsupportedProblem, match="observable"):
        start(agent("exp3_g"), graph([[0, 1], [2, 3]], self_loops=False))


def test_the_independence_number_is_the_largest_clique_of_the_complement():
    for known in (*(nx.gnp_random_graph(30, p, seed=0) for p in (0.1, 0.3, 0.7)), nx.petersen_graph()):
        largest = nx.max_weight_clique(nx.complement(known), weight=None)[1]
        assert compute_independence_number(FeedbackGraph.of_matrix(nx.to_numpy_array(known, nonedge=np.inf))) == largest
    cycle = FeedbackGraph.of_matrix(nx.to_numpy_array(nx.cycle_graph(201), nonedge=np.inf))
    assert compute_independence_number(cycle) == 100
