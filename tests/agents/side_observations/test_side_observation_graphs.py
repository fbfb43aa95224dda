"""Agents with side observations on awkward graphs: renumbered, tied, noiseless, large, and not known exactly."""

from __future__ import annotations

import tracemalloc

import numpy as np
import pytest
from scipy import stats

from bandits import Streams, agent, environment, registry, simulate
from bandits.errors import UnsupportedProblem
from bandits.simulation.specs import Spec

AGENTS = {
    entry.name: agent(entry.name, **getattr(entry.target, "examples", ({},))[-1])
    for entry in registry.entries("agent")
    if ".side_observations." in entry.target.__module__ and entry.name != "each_observation"  # a wrapper
}
DENSE = {"atsidakou", "lp_tracking", "ossb", "pooled_ids", "wgs"}
NEED_EVERY_EDGE = {"epsilon_greedy_lp", "exp3_g", "exp3_set", "ucb_lp"}
FOLLOW_GRAPHS = {"greedy", "information_index", "pooled_ids", "pooled_thompson", "pooled_ucb", "ucb_n"}


def make_gaussian(**parameters) -> Spec:
    return environment("gaussian_side_observations", **parameters)


def simulate_regrets(env_spec: Spec, player: Spec, horizon: int, replications: int, seed: int = 0) -> np.ndarray:
    log = simulate(env_spec, player, horizon=horizon, replications=replications, checkpoints=1, seed=seed)
    return log.to_pandas()["regret"].to_numpy()


# --- the numbers of the arms

PAIRS = [0.0, 1.0, 0.1, 0.8, 0.2, 0.7], [[0, 1], [2, 3], [4, 5]]  # in each pair, the worse arm has the lower number
HUB = [0.2, 0.9, 0.5, 1.0, 0.3, 0.6], [[0, 1], [0, 2], [0, 3], [0, 4], [0, 5]]


def compute_renumbering_p_value(player: Spec, means: list[float], edges: list[list[int]]) -> float:
    """Test for equal mean regret on an instance and on the one whose arms are numbered backwards."""
    backwards = make_gaussian(means=means[::-1], graph=(len(means) - 1 - np.array(edges)).tolist(), sigma=0.5)
    first = simulate_regrets(make_gaussian(means=means, graph=edges, sigma=0.5), player, 30, 400)
    return stats.ttest_ind(first, simulate_regrets(backwards, player, 30, 400, seed=1)).pvalue


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(AGENTS.keys() - {"ucb_lp"}))  # its phases go through the arms by number
def test_renumbering_the_arms_does_not_change_the_mean_regret(name):
    assert compute_renumbering_p_value(AGENTS[name], *HUB) > 1e-3
    if name != "epsilon_greedy_lp":  # pairs have many smallest covers, and it explores the one that the solver finds
        assert compute_renumbering_p_value(AGENTS[name], *PAIRS) > 1e-3


def test_renumbering_check_detects_an_agent_that_prefers_low_numbers():
    class FirstTwo:
        def __init__(self, rng):
            self.rng = rng

        def select_arm(self):
            return int(self.rng.random() < 0.8)

        def update(self, arm, reward):
            pass

    assert compute_renumbering_p_value(agent(FirstTwo), *PAIRS) < 1e-9


@pytest.mark.parametrize("name", ["pooled_thompson", "pooled_ucb", "information_index", "horizon_index"])
@pytest.mark.parametrize("hub", [0, 99])
def test_noiseless_hub_is_played_only_once(name, hub):
    means = np.roll(np.linspace(0.0, 1.0, 100), hub)
    env_spec = make_gaussian(means=means, graph=[[hub, j] for j in range(100) if j != hub], directed=True, sigma=0.0)

    assert simulate_regrets(env_spec, AGENTS[name], 150, 2).tolist() == [1.0, 1.0]


# --- ties and noiseless edges


@pytest.mark.slow
@pytest.mark.parametrize("name", ["lp_thompson", "pooled_ucb", "ucb_n", "information_index", "horizon_index"])
def test_two_best_arms_that_observe_nothing_cost_less_than_linear_regret(name):
    """T^(2/3) is a factor of 4.6 for ten times the rounds."""
    env_spec = make_gaussian(means=[0.0, 1.0, 1.0], sigma=[[1.0] * 3, [None] * 3, [None] * 3])

    early = simulate_regrets(env_spec, AGENTS[name], 500, 32)
    late = simulate_regrets(env_spec, AGENTS[name], 5000, 32)

    assert late.mean() < 6.5 * early.mean()


@pytest.mark.slow
@pytest.mark.parametrize("sd", [0.0, 1e-9, 1e-4])
@pytest.mark.parametrize("name", ["pooled_ids", "information_index", "horizon_index"])
def test_almost_noiseless_observer_is_not_overplayed(name, sd):
    sigma = [[1, 1, 1, 1], [None, 1, None, None], [None, None, 1, None], [None, sd, sd, sd]]

    assert simulate_regrets(make_gaussian(means=[0.5, 1.0, 0.9, 0.6], sigma=sigma), AGENTS[name], 1000, 16).mean() < 25


# --- former versions


# --- large graphs


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(AGENTS.keys() - DENSE))
def test_sparse_graph_is_not_made_dense(name):
    """A matrix of 2,000 arms has 4 MB even as bools."""
    simulate_regrets(make_gaussian(graph="cycle", n_arms=70), AGENTS[name], 40, 2)  # import and compile beforehand
    env = make_gaussian(graph="cycle", n_arms=2000).build(Streams(0, 2))
    tracemalloc.start()

    try:
        player = AGENTS[name].build(env.problem.replace(horizon=100), Streams(0, 2))
        action = player.act(1)
        player.update(1, action, env.step(1, action))
        assert tracemalloc.get_traced_memory()[1] < 3e6
    finally:
        tracemalloc.stop()


@pytest.mark.slow
def test_lp_thompson_finds_the_revealing_arm_of_a_large_graph_in_any_batch():
    """Thompson sampling would play the 998 suboptimal arms instead."""
    env_spec = make_gaussian(means=[0.0, 1.0] + [0.5] * 998, graph="revealing", sigma=0.5)
    regrets = simulate_regrets(env_spec, AGENTS["lp_thompson"], 1000, 3)

    assert regrets.max() < 100
    assert (simulate_regrets(env_spec, AGENTS["lp_thompson"], 1000, 2) == regrets[:2]).all()


@pytest.mark.parametrize("name", ["lp_tracking", "pooled_ids"])
def test_dense_agent_warns_on_a_large_graph_and_rejects_a_huge_graph(name):
    with pytest.warns(UserWarning, match=r"1,000 x 1,000 arms: about \d+.* MB.*use information_index"):
        AGENTS[name].build(make_gaussian(graph="cycle", n_arms=1000).build(Streams(0, 2)).problem, Streams(0, 2))

    with pytest.raises(UnsupportedProblem, match="as a matrix, which takes"):
        AGENTS[name].build(make_gaussian(graph="cycle", n_arms=10_001).build(Streams(0, 2)).problem, Streams(0, 2))


# --- graphs that are not known exactly

MEANS = [0.3, 0.7, 0.5, 1.0, 0.2]
RANDOM_EDGES = make_gaussian(means=MEANS, graph="star", sigma=0.5, edge_probability=0.3)
CHANGING = make_gaussian(means=MEANS, graphs=["star", "cycle", "standard"], sigma=0.5)


@pytest.mark.parametrize("name", sorted(AGENTS))
@pytest.mark.parametrize("env_spec", [RANDOM_EDGES, CHANGING], ids=["random edges", "changing"])
def test_agent_pools_the_revealed_observations_or_rejects_the_graph(name, env_spec):
    if env_spec is CHANGING and name.startswith("exp3"):
        pytest.skip("pools no means: test_changing_graphs.py checks its estimates")
    if name in NEED_EVERY_EDGE or (env_spec is CHANGING and name not in FOLLOW_GRAPHS):
        with pytest.raises(UnsupportedProblem, match="expects the same side observations"):
            simulate_regrets(env_spec, AGENTS[name], 10, 2)
        return

    env = env_spec.build(Streams(3, 4))
    player = AGENTS[name].build(env.problem.replace(horizon=100), Streams(3, 4))
    counts, sums = np.zeros((2, 5, 4))

    for t in range(1, 61):
        action = player.act(t)
        feedback = env.step(t, action)
        for b in range(4):
            for arm, value in feedback.revealed(env.problem, action).of_replication(b).items():
                counts[arm, b] += 1
                sums[arm, b] += value
        player.update(t, action, feedback)

    assert counts.all()
    assert player.information == pytest.approx(4 * counts)  # the precision is 1 / 0.5^2
    assert player.mean == pytest.approx(sums / counts)
