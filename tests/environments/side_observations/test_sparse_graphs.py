"""Sparse feedback graphs from the declaration to the bound and the figure, and graphs that are not known exactly."""

import json
import math
import pickle
import re
import tracemalloc

import networkx as nx
import numpy as np
import pytest
from scipy.optimize import linprog

from bandits import (
    Experiment,
    Policy,
    Problem,
    Streams,
    agent,
    environment,
    external_agent,
    register_agent,
    register_environment,
    simulate,
)
from bandits.analysis.plots import kinds_for
from bandits.environments.side_observations.gaussian_side_observations import GaussianSideObservations
from bandits.errors import BadParameter, NotLogged, UnsupportedProblem
from bandits.feedback_graph import FeedbackGraph, Revealed
from bandits.simulation.specs import Spec
from bandits.theory.information_lp import lower_bound
from bandits.theory.observability import fractional_domination_number, observability

GAUSSIAN = "gaussian_side_observations"
BERNOULLI = "bernoulli_side_observations"


def build(name=GAUSSIAN, size=4, **parameters):
    return environment(name, **parameters).build(Streams(1, size))


class Greedy:
    """Plays the arms in turn for 30 rounds, then the largest sum of observations, which it reads as a table."""

    learns_from = ("reward", "observations")

    def __init__(self, problem, streams):
        self.problem = problem
        self.total = np.zeros((problem.n_arms, streams.size))

    def act(self, t, context=None):
        return self.total.argmax(axis=0) if t > 30 else np.full(self.total.shape[1], t % len(self.total))

    def update(self, t, action, feedback):
        self.total += feedback.observations


class SparseGreedy(Greedy):
    reads_revealed = True

    def update(self, t, action, feedback):
        count, arms, values, _ = feedback.revealed(self.problem, action)
        for b, n in enumerate(count):
            self.total[arms[:n, b], b] += values[:n, b]


class Plain:
    def __init__(self, n_arms):
        self.total = np.zeros(n_arms)

    def select_arm(self, t):
        return int(self.total.argmax()) if t > 30 else t % len(self.total)

    def update(self, arm, reward, observations):
        for seen, value in observations.items():
            self.total[seen] += value


@pytest.fixture
def greedy():
    classes = {"dense_greedy": Greedy, "sparse_greedy": SparseGreedy}
    for name, cls in classes.items():
        register_agent(name)(cls)
    external_agent("plain_greedy", Plain)
    return [agent(name) for name in (*classes, "plain_greedy")]


def test_edges_in_any_order_become_rows():
    graph = FeedbackGraph.of_edges(3, [2, 0, 0, 0, 1], [2, 1, 0, 1, 0], [1, 3, 0, 2, math.inf])

    assert graph.matrix().tolist() == [[0, 2, math.inf], [math.inf] * 3, [math.inf, math.inf, 1]]
    assert (graph.start.tolist(), graph.own_sd.tolist()) == ([0, 2, 2, 3], [0, math.inf, 1])

    problem = pickle.loads(pickle.dumps(Problem(n_arms=3, observation_sd=graph).replace(horizon=5)))
    assert (problem.observation_sd == graph.matrix()).all()
    assert not problem.replace(observation_sd=None).has_side_observations


@pytest.mark.parametrize("name", [GAUSSIAN, BERNOULLI])
def test_sparse_observations_match_the_full_graph(name):
    cycle = build(name, graph="cycle", n_arms=41)

    for t, played in enumerate([np.array([3, 2, 1, 0]), np.array([0, 7, 8, 40])], start=1):
        feedback = cycle.step(t, played)
        everything = build(name, graph="full", n_arms=41).step(t, played)
        shown = np.isfinite(cycle.problem.observation_sd[played].T)
        assert (feedback.observations == np.where(shown, everything.observations, 0)).all()
        assert (feedback.reward == everything.reward).all()

    assert feedback.revealed(cycle.problem, played).arms[:, 0].tolist() == [0, 1, 40]


@pytest.mark.slow
@pytest.mark.parametrize("delay", [{}, {"delay": 3, "missing": 0.3}, {"batch_every": 4}])
@pytest.mark.parametrize("n_arms", [6, 30])
def test_observation_tables_lists_and_dicts_agree(greedy, delay, n_arms):
    cycle = environment(GAUSSIAN, graph="cycle", n_arms=n_arms, **delay)

    table = simulate(cycle, greedy, horizon=45, replications=4, checkpoints=[45]).to_pandas()

    assert table.groupby("replication")["regret"].nunique().tolist() == [1] * 4
    assert table["regret"].nunique() > 1


@pytest.mark.slow
def test_sparse_graph_needs_less_memory_than_a_dense_matrix():
    build(graph="barabasi_albert", n_arms=400).bound()  # imports are not to count
    tracemalloc.start()
    spec = environment(GAUSSIAN, graph="barabasi_albert", n_arms=4000)
    (cell,) = Experiment(name="x", environments=[spec], agents=[agent("ucb1")], horizon=9, replications=2).cells()
    world = cell.build_environment(Streams(0, 2))

    world.step(1, np.zeros(2, dtype=np.int64))
    bound = world.bound()
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()

    assert bound.constant > 0
    assert peak < 4000**2  # less than a matrix of bools


def test_50_000_arms_play_and_only_the_matrix_is_refused():
    world = build(graph="barabasi_albert", n_arms=50_000, attachments=2)
    graph = world.problem.feedback_graph

    # self-loops, and both directions of 2 edges for each added node
    assert graph.seen.size == 50_000 + 2 * 2 * 49_998
    assert graph.max_degree > 200  # uniform attachment would give about 30

    hubs = np.arange(4)
    assert (world.step(1, hubs).revealed(world.problem, hubs).count == graph.degrees[:4]).all()

    with pytest.raises(UnsupportedProblem, match="as a matrix, which takes"):
        _ = world.problem.observation_sd


@pytest.mark.parametrize(("parameters", "m"), [({}, 3), ({"attachments": 2}, 2)])
def test_barabasi_albert_graph_has_the_limiting_degree_distribution(parameters, m):
    graph = build(graph="barabasi_albert", n_arms=5000, **parameters).problem.feedback_graph
    k = np.arange(m, m + 6)

    shares = np.bincount(graph.degrees - 1) / 5000  # without the self-loops

    assert shares[k] == pytest.approx(2 * m * (m + 1) / (k * (k + 1) * (k + 2)), abs=0.015)


@pytest.mark.parametrize(
    "parameters",
    [
        {"graph": "random", "density": 0.3, "draw": 4},
        {"graph": "barabasi_albert", "attachments": 2, "draw": 7},
        {"graph": [[0, 1, 2.5], [2, 5, 0.3], [3, 4, 1.5]], "weights": "ignore"},
        {"graph": [["a", "b"], ["b", "f"]], "arm_names": list("fedcba"), "directed": True},
    ],
)
def test_bernoulli_arms_get_the_means_and_graph_of_gaussian_arms(parameters):
    bernoulli = build(BERNOULLI, n_arms=6, **parameters)
    gaussian = build(GAUSSIAN, n_arms=6, sigma=0.5, **parameters)

    assert np.array_equal(bernoulli.means, gaussian.means)
    assert np.array_equal(bernoulli.problem.observation_sd, gaussian.sigma)
    assert bernoulli.problem.arm_names == gaussian.problem.arm_names


def test_random_graphs_that_take_turns_are_independent():
    world = build(graphs=["random", "random"], n_arms=50, density=0.3, sigma=[1, 2], self_loops=False)

    first, second = (graph.matrix() for graph in world.graphs)
    in_both = np.isfinite(first + second)

    assert in_both.mean() == pytest.approx(0.3**2, abs=0.02)
    assert [first[in_both].mean(), second[in_both].mean()] == pytest.approx([1.5, 1.5], abs=0.07)


@pytest.mark.parametrize(
    ("parameters", "note"),
    [
        ({"graph": "cycle"}, ""),
        ({"graph": [[0, 1]]}, "Feedback graph: .*"),
        ({"graph": "cycle", "edge_probability": 0.3}, "Edges fire with probability 0.3."),
        ({"graph": "cycle", "noise_factor": 2.5}, "The true noise.* is 2.5 times what agents are told."),
        ({"graphs": ["cycle", "star"]}, "2 feedback graphs take turns.*"),
        ({"graph": "random", "density": 0.3, "draw": "each"}, "Each replication has a feedback graph of its own."),
    ],
)
def test_note_describes_the_graph_and_the_true_noise(parameters, note):
    assert re.fullmatch(note, build(n_arms=5, **parameters).note or "")


@pytest.mark.parametrize(
    ("parameters", "name", "status"),
    [
        ({"graph": "star"}, "Graves-Lai bound", "proved"),
        ({"graph": "revealing", "self_loops": False}, "relaxed Graves-Lai bound", "proved"),
        ({"graphs": ["star", "standard"]}, "Graves-Lai bound", "conjectured"),
    ],
)
def test_bernoulli_bound_is_labelled_and_allocates_plays_to_the_hub(parameters, name, status):
    divergence = 0.3 * math.log(0.3 / 0.8) + 0.7 * math.log(0.7 / 0.2)

    bound = build(BERNOULLI, means=[0.2, 0.8, 0.3, 0.3], edge_probability=0.9, **parameters).bound()

    assert (bound.name, bound.status) == (name, status)
    np.testing.assert_allclose(bound.allocation, [1 / (0.9 * divergence), np.nan, 0, 0], atol=1e-12)


@pytest.mark.parametrize("kind", [nx.Graph, nx.DiGraph])
def test_large_weighted_graph_is_stored_as_edges(kind):
    path = nx.path_graph(1001, kind)
    path.add_weighted_edges_from([(3, 4, 4.0), (9, 9, 16.0)])
    spec = environment(GAUSSIAN, graph=path, weights="precision", sigma=2.0)
    text = json.dumps(spec.as_json())

    assert len(text) < 30_000
    sigma = Spec.from_json("environment", json.loads(text)).build(Streams(0, 2)).sigma
    assert (sigma[3, 4], sigma[4, 3]) == (0.5, math.inf if path.is_directed() else 0.5)
    assert (sigma[9, 9], sigma[8, 8], sigma[8, 9]) == (0.25, 2.0, 1.0)


@pytest.mark.parametrize("self_loops", [True, False])
def test_sparse_and_dense_linear_programs_agree(monkeypatch, self_loops):
    world = build(graph="random", n_arms=40, density=0.2, sigma=[0.5, 2], self_loops=self_loops)
    dense = lower_bound(world.means, world.sigma, "graves_lai")
    monkeypatch.setattr("bandits.theory.information_lp.MAX_DENSE_ENTRIES", 0)

    sparse = lower_bound(world.means, world.problem.feedback_graph, "graves_lai")

    assert (dense.solver, sparse.solver) == ("simplex", "highs")
    assert sparse.value == pytest.approx(dense.value, rel=1e-7)


@pytest.mark.parametrize("n_arms", [4, 40])
def test_noise_factor_scales_the_true_noise_only(n_arms):
    exact, noisy = (build(graph="cycle", n_arms=n_arms, noise_factor=factor) for factor in (1.0, 3.0))
    action = np.arange(4)

    errors = [world.step(1, action).reward - world.means[:4] for world in (exact, noisy)]

    assert errors[1] == pytest.approx(3 * errors[0])
    assert (noisy.problem.observation_sd == exact.problem.observation_sd).all()
    assert (exact.problem.noise_is_nominal, noisy.problem.noise_is_nominal) == (False, True)
    assert noisy.bound().constant == pytest.approx(9 * exact.bound().constant)


@pytest.mark.parametrize("name", [GAUSSIAN, BERNOULLI])
def test_edges_fire_independently_of_each_other_and_of_the_values(name):
    world = build(name, size=4000, graph="full", means=[0.9, 0.5, 0.5], edge_probability=0.3)
    action = np.zeros(4000, dtype=np.int64)

    lists = world.step(1, action).revealed(world.problem, action)

    assert (lists.arms[0] == 0).all()
    # 1 + Binomial(2, 0.3)
    assert np.bincount(lists.count) / 4000 == pytest.approx([0, 0.49, 0.42, 0.09], abs=0.03)
    assert lists.values[1, lists.count > 1].mean() == pytest.approx(0.5, abs=0.08)


def test_low_edge_probability_raises_the_bound():
    # Arm 1, at a gap of 1, shows arm 2, at a gap of 2, which needs the information 2 / 2^2 at a price of 2.
    hub = {"means": [2.0, 1.0, 0.0], "graph": [[1, 2]], "directed": True}

    assert build(**hub).bound().constant == pytest.approx(2.0)
    assert build(**hub, edge_probability=0.1).bound().constant == pytest.approx(2.0 + 2 * (0.5 - 0.1 * 2))


def test_graphs_take_turns_and_the_bound_explores_in_each():
    means = [1.0, 0.9, 0.9, 0.9, 0.89]
    world = build(means=means, graphs=[[[4, 1], [4, 2]], [[4, 3]]], directed=True)
    action = np.full(4, 4)

    seen = [[*world.step(t, action).revealed(world.problem, action).of_replication(0)] for t in (1, 2, 3)]

    assert seen == [[1, 2, 4], [3, 4], [1, 2, 4]]
    assert world.problem.graph_at(2).degrees[4] == 2
    assert world.problem.feedback_graph.degrees[4] == 4

    # rows: arms 1 to 4; columns: plays of arms 1 to 3, and of arm 4 in each graph
    shows = np.column_stack([np.eye(4)[:, :3], [1, 1, 0, 1], [0, 0, 1, 1]])
    least = linprog([0.1, 0.1, 0.1, 0.11, 0.11], A_ub=-shows, b_ub=-2 / np.array([0.1, 0.1, 0.1, 0.11]) ** 2)
    assert world.bound().constant == pytest.approx(least.fun) == 42  # the union of the graphs would give 22


@pytest.mark.parametrize(("graphs", "is_fixed"), [(["cycle"], True), (["cycle", "star"], False)])
def test_only_a_fixed_graph_has_a_kernel_for_side_observations(graphs, is_fixed):
    world = build(graphs=graphs, n_arms=5)

    assert world.is_capturable() == is_fixed
    assert (world.revealing_kernel(Revealed.nothing(5, 4)) is not None) == is_fixed


def test_graph_sequence_shares_node_names():
    one = nx.Graph([("a", "b"), ("b", "c")])
    other = nx.Graph([("c", "a"), ("b", "c")])
    spec = environment(BERNOULLI, graphs=[one, other], means={"a": 0.1, "b": 0.2, "c": 0.3})

    assert spec.parameters["graphs"] == [[[0, 1], [1, 2]], [[0, 2], [1, 2]]]
    assert Spec.from_json("environment", spec.as_json()).parameters == spec.parameters
    assert spec.build(Streams(0, 2)).problem.arm_names == ("a", "b", "c")


@pytest.mark.parametrize(
    ("uncertain", "supported"),
    [
        ({"graph": "cycle", "edge_probability": 0.5}, ["sparse_greedy", "plain_greedy", "ucb1"]),
        ({"graphs": ["cycle", "star"]}, ["plain_greedy", "ucb1"]),
    ],
)
def test_agents_that_need_a_fixed_graph_are_left_out(greedy, uncertain, supported):
    spec = environment(GAUSSIAN, n_arms=5, **uncertain)
    study = Experiment(name="x", environments=[spec], agents=[*greedy, agent("ucb1")], horizon=9, replications=2)
    cells, left_out = study.plan()

    assert [cell.agent.name for cell in cells] == supported
    assert "expects the same side observations from every play" in left_out[0].reason

    with pytest.raises(UnsupportedProblem, match="needs a fixed noise matrix"):
        _ = spec.build(Streams(0, 2)).problem.observation_sd
    with pytest.raises(UnsupportedProblem, match="a policy needs a fixed feedback graph"):
        Policy(agent("ucb1"), spec)


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"graph": "cycle", "edge_probability": 0}, "edge_probability must"),
        ({"graph": "cycle", "noise_factor": 0}, "noise_factor must"),
        ({"graph": "cycle", "graphs": ["star"]}, "graphs and graph exclude each other"),
        ({"graphs": []}, "graphs must be a list of feedback graphs"),
        ({"graphs": ["cycle", [[0, 9]]]}, "graph contains arm 9"),
        ({"graph": "cycle", "attachments": 2}, "needs graph='barabasi_albert'"),
        ({"graph": "barabasi_albert", "attachments": 5}, "needs more than 5 arms"),
        ({"graph": [[0, 1]], "edge_sd": [1, 2]}, "edge_sd has 2 levels"),
        ({"graph": [[0, 1]], "edge_sd": [-1]}, "a noise level must be at least 0"),
        ({"graph": "full", "n_arms": 10_001}, "its limit is 10,000"),
    ],
)
def test_invalid_graph_options_are_rejected(parameters, message):
    with pytest.raises(BadParameter, match=message):
        build(**{"n_arms": 5} | parameters)


def test_policy_keeps_a_large_graph_as_edges(greedy, tmp_path):
    cycle = environment(GAUSSIAN, graph="cycle", n_arms=2000)
    policy = Policy(agent("sparse_greedy"), cycle)
    policy.play(cycle, 35)

    policy.save(tmp_path / "policy")

    assert (tmp_path / "policy").stat().st_size < 500_000

    loaded = Policy.load(tmp_path / "policy")
    assert loaded.problem.feedback_graph.seen.size == 6000
    assert loaded.act() == policy.act()


def test_subclass_may_define_new_parameters():
    @register_environment("my_cycle")
    class MyCycle(GaussianSideObservations):
        def __init__(self, streams, *, gap: float = 0.5):
            super().__init__(streams, means=[gap, 0.0, 0.0], graph="cycle")

    assert build("my_cycle", gap=2).means[0] == 2


@pytest.mark.parametrize(
    ("graph", "self_loops", "kind", "domination"),
    [
        ("cycle", True, "strongly observable", 7 / 3),
        ("full", False, "strongly observable", 7 / 6),
        ("cycle", False, "weakly observable", 7 / 2),
        ("revealing", False, "weakly observable", 1),
        ([[0, 1]], False, "not observable", math.inf),
    ],
)
@pytest.mark.filterwarnings("ignore:arm . is never observed")
def test_observability_and_domination_number_match_known_graphs(graph, self_loops, kind, domination):
    sparse = build(graph=graph, n_arms=7, self_loops=self_loops).problem.feedback_graph

    assert observability(sparse) == kind
    assert fractional_domination_number(sparse) == pytest.approx(domination)


def test_figure_has_plays_as_areas_on_named_nodes():
    means = {"hub": 0.4, "a": 1.0, "b": 0.3, "c": 0.2}
    star = environment(GAUSSIAN, graph=nx.Graph([("hub", leaf) for leaf in "abc"]), means=means)
    log = simulate(star, agent("ucb1"), horizon=200, replications=3, extras=("pulls",))

    assert "graph" in kinds_for(log)

    bound, played = log.plot("graph").axes
    table = log.allocation().sort_values("arm")
    plays = np.array([table["bound"].fillna(0), table["plays"] * [1, 0, 1, 1]])
    areas = np.array([panel.collections[2].get_sizes() for panel in (bound, played)])
    assert areas / areas.max() == pytest.approx(plays / plays.max())
    assert [text.get_text().partition(":")[0] for text in bound.texts] == ["a", "hub"]

    coins = environment("bernoulli", means=[0.1, 0.2])
    with pytest.raises(NotLogged, match="it has no feedback graph"):
        simulate(coins, agent("ucb1"), horizon=5, replications=2, extras=("pulls",)).plot("graph")
