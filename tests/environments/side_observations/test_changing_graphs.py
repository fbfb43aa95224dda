"""Time-varying feedback graphs, from ``adjacency(t)`` and from ``graphs``, against independent loops."""

import math

import numpy as np
import pytest

from bandits import Experiment, Problem, Streams, agent, environment, register_agent, register_environment, simulate
from bandits.agents import UCBN, Exp3SET
from bandits.errors import BadParameter, PlayError, UnsupportedProblem
from bandits.simulation.job import SimulationJob

K, T, R = 5, 40, 3
MEANS = np.array([0.3, 0.45, 0.8, 0.2, 0.6])
LOOPS = np.eye(K, dtype=bool)
GRAPHS = np.random.default_rng(1).random((T + 1, K, K, 8)) < 0.3  # by round and replication; directed
REWARDS = np.random.default_rng(2).random((T + 1, K, 8)) * 0.4 + MEANS[:, None] - 0.2
FOLLOWERS = ["exp3_set", "exp3_g", "ucb_n", "pooled_ucb", "pooled_thompson", "pooled_ids", "information_index"]


class Tables:
    """Reads each replication's graphs and rewards from the tables above."""

    problem = Problem(n_arms=K, reward_range=(0.0, 1.0))

    def __init__(self, streams):
        self.lanes = streams.replications % 8

    def outcomes(self, t):
        return np.repeat(MEANS[:, None], self.lanes.size, axis=1), REWARDS[t][:, self.lanes]

    def adjacency(self, t):
        return GRAPHS[t][..., self.lanes]


class Drawn:
    n_arms = K
    reward_range = (0, 1)

    def __init__(self, rng):
        self.rng = rng

    def outcomes(self):
        return MEANS, self.rng.random(K) < MEANS

    def adjacency(self, t):
        return self.rng.random((K, K)) < 0.3


class Reader:
    """Plays the arm that reveals most, and checks its observations against the graph that it gets afterwards."""

    def select_arm(self, adjacency):
        return adjacency.sum(axis=1).argmax()

    def update(self, arm, observations, adjacency):
        if arm != adjacency.sum(axis=1).argmax() or len(observations) != adjacency[arm].sum():
            raise ValueError("the graph of another round")  # pytest rewrites an assert, which is then not compiled


def on_graphs(inner, **parameters):
    return environment("graph_feedback", of=environment(inner), **parameters)


def play_actions(where, who):
    rows = simulate(where, who, horizon=T, replications=R, extras="trace").to_pandas()
    return rows["action"].to_numpy().reshape(R, T).tolist()


def play_exp3(replication, graph_at, plan_round, delay=0):
    """``plan_round(t)`` returns eta and each arm's probability of exploration."""
    stream = Streams(0, R).agent
    estimates = np.zeros((T + 1, K))
    actions = []
    for t in range(1, T + 1):
        eta, exploration = plan_round(t)
        weights = np.exp(-eta * estimates[: max(t - delay, 0)].sum(axis=0))
        p = (1 - exploration.sum()) * weights / weights.sum() + exploration
        actions.append(int(np.searchsorted(p.cumsum(), stream.uniform(t)[replication])))
        estimates[t] = graph_at(t)[actions[-1]] * (1 - REWARDS[t, :, replication]) / (p @ graph_at(t))
    return actions


@pytest.mark.parametrize("delay", [0, 3])
@pytest.mark.parametrize(
    ("who", "gamma"), [(agent("exp3_set", eta=0.7), 0), (agent("exp3_g", eta=0.7, gamma=0.2), 0.2)]
)
def test_exp3_weights_losses_by_the_graph_of_their_round(who, gamma, delay):
    plan = (0.7, np.full(K, gamma / K))
    expected = [play_exp3(r, lambda t, r=r: GRAPHS[t, ..., r] | LOOPS, lambda t: plan, delay) for r in range(R)]

    assert play_actions(on_graphs(Tables, delay=delay), who) == expected


@pytest.mark.parametrize("name", ["exp3_set", "exp3_g"])
def test_default_rates_follow_the_mean_independence_number(name):
    graphs = [np.ones((K, K), dtype=bool), LOOPS, LOOPS]

    def plan_round(t):
        alpha = np.resize([1, K, K], max(t - 1, 1)).mean()
        if name == "exp3_set":
            return math.sqrt(2 * math.log(K) / (alpha * T)), np.zeros(K)
        return 2 / math.sqrt(alpha * T), np.full(K, 1 / math.sqrt(alpha * T) / K)

    expected = [play_exp3(r, lambda t: graphs[(t - 1) % 3], plan_round) for r in range(R)]

    assert play_actions(on_graphs(Tables, graphs=graphs), name) == expected


def cut_loop(t):
    """From round 11 on, arm 2 has no self-loop, and only arm 3 observes it."""
    graph = LOOPS.copy()
    graph[2:4, 2] = t <= 10, t > 10
    return graph


class CutLoop(Tables):
    def adjacency(self, t):
        return cut_loop(t)


@pytest.mark.parametrize("graphs", [None, [cut_loop(t) for t in range(1, T + 1)]])
def test_exp3_g_explores_the_observer_of_an_arm_that_loses_its_self_loop(graphs):
    def plan_round(t):
        return (0.6, np.full(K, 0.3 / K)) if t <= 10 else (0.09, 0.3 * LOOPS[3])

    where = on_graphs(CutLoop, graphs=graphs, self_loops=False)

    assert play_actions(where, agent("exp3_g", gamma=0.3)) == [play_exp3(r, cut_loop, plan_round) for r in range(R)]


def test_varying_self_loops_hide_rewards_and_bounds():
    where = environment("gaussian_side_observations", means=MEANS, graphs=[LOOPS, cut_loop(11)], self_loops=False)
    built = where.build(Streams(0, 2))
    experiment = Experiment(
        name="x", environments=[where], agents=["exp3_g", "ucb1", "ucb_n"], horizon=T, replications=R
    )

    assert [built.step(t, np.array([2, 2])).reward.any() for t in (1, 2)] == [True, False]
    assert built.bound() is None
    assert [pair.agent for pair in experiment.plan()[1]] == ["ucb1", "ucb_n"]


def test_exp3_g_warns_of_a_round_without_an_observer():
    with pytest.warns(UserWarning, match="observable graph in every round"):
        play_actions(on_graphs(Tables, self_loops=False), "exp3_g")


@pytest.mark.parametrize(
    ("who", "scale"),
    [(agent("ucb_n", scale=0.2), 0.2), ("pooled_ucb", 0.5), (agent("each_observation", learner="ucb1"), 1.0)],
)
def test_ucb_pools_the_observations_of_each_round(who, scale):
    for r, actions in enumerate(play_actions(on_graphs(Tables), who)):
        counts, sums = np.zeros((2, K))
        for t, arm in enumerate(actions, start=1):
            if counts.all():
                assert arm == np.argmax(sums / counts + scale * np.sqrt(2 * np.log(t) / counts))
            else:
                assert counts[arm] == 0
            seen = (GRAPHS[t, ..., r] | LOOPS)[arm]
            counts += seen
            sums += seen * REWARDS[t, :, r]


@pytest.mark.parametrize("name", ["exp3_set", "exp3_g", "ucb_n", "pooled_ids"])
def test_graph_that_takes_turns_with_itself_plays_as_the_fixed_graph(name):
    edges = [[0, 1], [1, 2], [1, 4]]

    assert play_actions(on_graphs(Tables, graphs=[edges, edges]), name) == play_actions(
        on_graphs(Tables, graph=edges), name
    )


def test_pooled_ids_values_the_edges_of_the_round():
    where = on_graphs(Tables).build(Streams(0, R))
    player = agent("pooled_ids").build(where.problem, Streams(0, R))

    where.observe(7)

    np.testing.assert_array_equal(player._find_precisions(7), [4 * (GRAPHS[7, ..., r] | LOOPS) for r in range(R)])


@pytest.mark.parametrize("delay", [0, "exponential:3"])
def test_plain_agent_gets_the_graph_before_its_play_and_with_its_feedback(delay):
    expected = (GRAPHS[1:, ..., :R] | LOOPS[..., None]).sum(axis=2).argmax(axis=1).T.tolist()

    assert play_actions(on_graphs(Tables, delay=delay), Reader) == expected


def test_plain_agent_gets_directed_and_undirected_graphs_in_turn():
    directed = LOOPS.copy()
    directed[3] = True

    assert play_actions(on_graphs(Tables, graphs=[[[0, 4], [1, 2, 4]], directed]), Reader)[0] == [4, 3] * (T // 2)


def test_adjacency_with_a_default_gets_the_graph():
    class Optional:
        def select_arm(self, adjacency=None):
            return adjacency[0].sum()

        def update(self, arm, reward):
            pass

    assert play_actions(on_graphs(Tables, graph="cycle"), Optional) == [[3] * T] * R


@pytest.mark.slow
@pytest.mark.parametrize("name", FOLLOWERS)
@pytest.mark.parametrize("arrival", [None, "all", "random"])
def test_replication_has_the_same_bits_in_any_batch(name, arrival):
    where = on_graphs(Drawn)
    if arrival:
        where = environment("multi_agent", of=where, n_learners=2, arrival=arrival)
    where = where.with_parameters(delay="exponential:2")
    (cell,) = Experiment(name="x", environments=[where], agents=[name], horizon=25, replications=3).cells()

    assert SimulationJob(cell, batch=1).rows(0, 3).equals(SimulationJob(cell, batch=3).rows(0, 3))


@pytest.mark.slow
def test_compiled_classes_play_the_same_graphs():
    register_environment("compiled_drawn", compiled=True)(type("Copy", (Drawn,), {}))
    register_agent("compiled_reader", compiled=True)(type("Copy", (Reader,), {}))

    assert play_actions(on_graphs("compiled_drawn", delay=2), "compiled_reader") == play_actions(
        on_graphs(Drawn), Reader
    )


@pytest.mark.parametrize("name", ["ucb_max_n", "lp_tracking", "horizon_index"])
def test_agent_that_needs_a_fixed_graph_says_so(name):
    with pytest.raises(UnsupportedProblem, match="changes from round to round"):
        play_actions(on_graphs(Drawn), name)


def test_ucb_n_asks_for_a_scale_if_an_edge_is_noisier_in_some_rounds():
    where = environment("gaussian_side_observations", means=MEANS, graphs=["random"] * 3, density=0.9, sigma=[0.5, 3])

    with pytest.raises(PlayError, match="highest noise level of all graphs as scale="):
        play_actions(where, "ucb_n")
    assert len(play_actions(where, agent("ucb_n", scale=3))) > 0


@pytest.mark.parametrize("batch", [1, 8])
def test_ucb_n_compares_noise_levels_within_each_replication(batch):
    graphs = {"graphs": ["random"] * 2, "density": 0.3, "sigma": [0.5, 2], "draw": "each"}
    where = environment("gaussian_side_observations", n_arms=4, **graphs)
    (cell,) = Experiment(name="x", environments=[where], agents=["ucb_n"], horizon=4, replications=8, seed=2).cells()

    with pytest.raises(PlayError, match="as scale="):
        SimulationJob(cell, batch=batch).rows(0, 8)


@pytest.mark.parametrize("base", [Exp3SET, UCBN])
def test_subclass_with_its_own_update_must_declare_that_it_follows_the_graph(base):
    class Own(base):
        def update(self, t, action, feedback):
            super().update(t, action, feedback)

    class Declared(Own):
        follows_graph = True

    with pytest.raises(UnsupportedProblem, match="declare follows_graph"):
        play_actions(on_graphs(Tables), Own)
    assert play_actions(on_graphs(Tables), Declared) == play_actions(on_graphs(Tables), base)


def test_graph_of_another_round_is_refused():
    class Prophet(Reader):
        def __init__(self, problem):
            self.problem = problem

        def select_arm(self, t):
            return self.problem.graph_at(t + 1).degrees.argmax()

    with pytest.raises(PlayError, match="only the current graph"):
        play_actions(on_graphs(Drawn), Prophet)


def test_probabilities_are_no_graph():
    class Weighted(Drawn):
        def adjacency(self, t):
            return np.full((K, K), 1.0 if t < 9 else 0.25)

    with pytest.raises(PlayError, match=r"round 9: .*True or False for each pair, got 0\.25"):
        play_actions(on_graphs(Weighted), "ucb_n")


@pytest.mark.parametrize("change", [1, T - 1])
def test_changing_adjacency_without_a_round_is_refused_unless_the_layer_has_a_graph(change):
    class Frozen(Drawn):
        graph = LOOPS

        def observe(self, t):
            self.graph = LOOPS | (t == change)

        def adjacency(self):
            return self.graph

    def play(**parameters):
        return simulate(on_graphs(Frozen, **parameters), ["ucb_n", "exp3_set"], horizon=T, replications=R).to_pandas()

    with pytest.raises(BadParameter, match=r"write adjacency\(t\)"):
        play()
    assert play(graph=LOOPS)["t"].max() == T
