"""Bernoulli rewards on feedback graphs: the environment, the lower bound and the agents."""

from __future__ import annotations

import dataclasses
import math

import networkx as nx
import numpy as np
import pytest
from scipy import special

from bandits import Feedback, Streams, agent, environment, simulate
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.feedback_graph import FeedbackGraph
from bandits.theory.independence import compute_independence_number

MEANS = [0.3, 0.8, 0.6, 0.5, 0.7]


def make_problem(name, **options):
    return environment("bernoulli_side_observations", means=MEANS, graph=name, **options)


def build_agent_and_environment(spec, env_spec, size=4, horizon=1000):
    env = env_spec.build(Streams(1, size))
    return spec.build(dataclasses.replace(env.problem, horizon=horizon), Streams(1, size)), env


def test_observations_are_independent_coins_of_the_neighbours():
    seen = make_problem("cycle").build(Streams(0, 20_000)).step(1, np.zeros(20_000, dtype=np.int64)).observations

    assert seen.mean(axis=1) == pytest.approx([0.3, 0.8, 0, 0, 0.7], abs=0.015)
    assert (seen[0] * seen[1]).mean() == pytest.approx(0.24, abs=0.015)


def test_bound_is_lai_robbins_without_edges_and_lower_with_edges():
    def compute_bound(env_spec):
        return env_spec.build(Streams(0, 2)).bound().constants[0]

    def inverse_kl(p):
        return 1 / (p * math.log(p / 0.8) + (1 - p) * math.log((1 - p) / 0.2))

    expected = sum((0.8 - p) * inverse_kl(p) for p in MEANS if p < 0.8)
    assert compute_bound(make_problem("standard")) == pytest.approx(expected)
    assert compute_bound(make_problem("full")) == 0
    assert compute_bound(make_problem([[0, 2, 3, 4]])) == pytest.approx(0.1 * inverse_kl(0.7)), (
        "the best arm of the clique shows all"
    )
    assert compute_bound(make_problem("revealing", self_loops=False)) == pytest.approx(0.5 * inverse_kl(0.7))


def test_invalid_means_and_edge_weights_are_rejected():
    with pytest.raises(BadParameter, match="is not a probability"):
        environment("bernoulli_side_observations", means=[0.5, 1.5], graph="full").build(Streams(0, 2))
    with pytest.raises(BadParameter, match=r"weights='probability' .* or 'ignore'\.$"):
        environment("bernoulli_side_observations", graph=nx.karate_club_graph()).build(Streams(0, 2))


@pytest.mark.parametrize("name", ["ucb_n", "ucb_max_n"])
@pytest.mark.parametrize(("parameters", "scale"), [({}, 1.0), ({"scale": 0.3}, 0.3)])
def test_ucb_n_index_is_ucb1_on_observation_counts(name, parameters, scale):
    player, env = build_agent_and_environment(agent(name, **parameters), make_problem("cycle"))
    count, total, index = np.zeros((3, 5, 4))

    for t in range(1, 200):
        action = player.act(t).copy()
        if count.all():
            player.index(t, index)
            assert index == pytest.approx(total / count + scale * np.sqrt(2 * math.log(t) / count))
        feedback = env.step(t, action)
        count = count + env.sees[action].T
        total = total + feedback.observations
        player.update(t, action, feedback)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["ucb_n", "ucb_max_n", "exp3_set", "exp3_g"])
def test_side_observations_lower_the_regret(name):
    worlds = [make_problem("standard"), make_problem([[0, 2, 3, 4]]), make_problem("full")]

    table = simulate(worlds, agent(name), horizon=3000, replications=32).summary()

    assert table.regret.is_monotonic_decreasing
    assert table.high.iloc[2] < table.low.iloc[0]


def test_ucb_lp_explores_with_the_centre_of_a_star_and_keeps_the_best_arm():
    """Phases 0 and 1 need ceil(2 ln(T D^2) / D^2) = 19 and 63 observations, at D = 1 and 1/2."""
    player, env = build_agent_and_environment(agent("ucb_lp"), make_problem("star"), horizon=10_000)

    for t in range(1, 64):
        action = player.act(t)
        assert (action == 0).all()
        player.update(t, action, env.step(t, action))

    mean = player.mean.copy()
    radius = math.sqrt(math.log(2500) / (2 * 63))
    player.act(64)
    assert (player.left == (mean + radius >= mean.max(axis=0) - radius)).all()
    assert player.left[1].all()
    assert not player.left[0].all()


def test_exp3_set_is_exp3_without_edges():
    for env_spec in (make_problem("standard"), environment("bernoulli", means=MEANS)):
        rows = simulate(env_spec, [agent("exp3_set"), agent("exp3")], horizon=500, replications=8).to_pandas()
        first, second = (part.regret.tolist() for _, part in rows.groupby("agent", observed=True))
        assert first == second


def test_exp3_set_is_hedge_on_the_complete_graph():
    player, env = build_agent_and_environment(agent("exp3_set"), make_problem("full"))
    losses = np.zeros((5, 4))

    for t in range(1, 100):
        action = player.act(t)
        assert player.p == pytest.approx(special.softmax(-math.sqrt(2 * math.log(5) / 1000) * losses, axis=0))
        feedback = env.step(t, action)
        losses += 1 - feedback.observations
        player.update(t, action, feedback)


def test_estimates_are_unbiased_on_a_directed_graph():
    """Replication b plays arm b, so the mean under p is the expectation."""
    player, env = build_agent_and_environment(
        agent("exp3_g"), make_problem([[0, 1], [0, 2], [2, 0], [3, 4], [4, 3]], directed=True), size=5
    )
    p = np.array([0.1, 0.2, 0.3, 0.15, 0.25])
    rewards = np.array([0.0, 0.2, 0.9, 0.4, 1.0])
    player.p[:] = p[:, None]

    player.update(1, np.arange(5), Feedback(rewards, np.zeros(5), env.sees.T * rewards[:, None]))

    assert player.loss_sum @ p == pytest.approx(1 - rewards)


CYCLE = make_problem("cycle")  # independence number 2
LOOPLESS_CLIQUE = make_problem("full", self_loops=False)  # independence number 1
REVEALING = make_problem("revealing", self_loops=False)  # weakly observable, and dominated by arm 0
TWO_HUBS = make_problem([[1, 0], [1, 2], [1, 3], [3, 1], [3, 4], [4, 0]], directed=True, self_loops=False)
ALL_ARMS = [0, 1, 2, 3, 4]
WEAK_RATE = (math.log(5) / 1000) ** (1 / 3)  # gamma for a dominating set of one arm


@pytest.mark.parametrize(
    ("spec", "env_spec", "gamma", "eta", "exploration_set"),
    [
        (agent("exp3_set"), CYCLE, 0.0, math.sqrt(2 * math.log(5) / (2 * 1000)), ALL_ARMS),
        (agent("exp3_set", eta=0.17), CYCLE, 0.0, 0.17, ALL_ARMS),
        (agent("exp3_g"), LOOPLESS_CLIQUE, 1000**-0.5, 2 * 1000**-0.5, ALL_ARMS),
        (agent("exp3_g"), CYCLE, 2000**-0.5, 2 * 2000**-0.5, ALL_ARMS),
        (agent("exp3_g"), REVEALING, WEAK_RATE, WEAK_RATE**2, [0]),
        (agent("exp3_g"), TWO_HUBS, 2 ** (1 / 3) * WEAK_RATE, 2 ** (2 / 3) * WEAK_RATE**2 / 2, [1, 3]),
        (agent("exp3_g", gamma=0.3), TWO_HUBS, 0.3, 0.3**2 / 2, [1, 3]),
        (agent("exp3_g", gamma=0.3, eta=0.17), CYCLE, 0.3, 0.17, ALL_ARMS),
    ],
)
def test_exponential_weights_match_the_reference(spec, env_spec, gamma, eta, exploration_set):
    player, env = build_agent_and_environment(spec, env_spec, horizon=1000)
    uniform = np.isin(ALL_ARMS, exploration_set)[:, None] / len(exploration_set)
    loss_sum = np.zeros((5, 4))

    for t in range(1, 20):
        action = player.act(t)
        p = (1 - gamma) * special.softmax(-eta * loss_sum, axis=0) + gamma * uniform
        assert player.p == pytest.approx(p)

        feedback = env.step(t, action)
        p_observed = env.sees.T @ p
        loss_sum += env.sees[action].T * (1 - feedback.observations) / p_observed
        player.update(t, action, feedback)


@pytest.mark.parametrize("env_spec", [LOOPLESS_CLIQUE, REVEALING])
def test_default_gamma_of_exp3_g_is_at_most_one_half(env_spec):
    player, _ = build_agent_and_environment(agent("exp3_g"), env_spec, horizon=3)

    assert player.gamma == 0.5


def test_exp3_g_rejects_an_unobservable_graph():
    with pytest.warns(UserWarning, match="never observed"), pytest.raises(UnsupportedProblem, match="observable"):
        build_agent_and_environment(agent("exp3_g"), make_problem([[0, 1], [2, 3]], self_loops=False))


def test_independence_number_is_the_largest_clique_of_the_complement():
    for nx_graph in (*(nx.gnp_random_graph(30, p, seed=0) for p in (0.1, 0.3, 0.7)), nx.petersen_graph()):
        largest = nx.max_weight_clique(nx.complement(nx_graph), weight=None)[1]
        graph = FeedbackGraph.of_matrix(nx.to_numpy_array(nx_graph, nonedge=np.inf))
        assert compute_independence_number(graph) == largest

    cycle = FeedbackGraph.of_matrix(nx.to_numpy_array(nx.cycle_graph(201), nonedge=np.inf))
    assert compute_independence_number(cycle) == 100


def test_independence_number_of_a_large_tree_is_the_nodes_minus_a_maximum_matching():
    """Koenig's theorem. On a tree, the greedy choice of an arm of least degree is exact."""
    tree = nx.from_prufer_sequence(np.random.default_rng(0).integers(150, size=148).tolist())
    graph = FeedbackGraph.of_edges(150, *np.array(tree.edges).T, 1.0)

    assert compute_independence_number(graph) == 150 - len(nx.max_weight_matching(tree))
