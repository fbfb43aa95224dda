"""The quantities of graphs and own coordinates as axes, against networkx and closed forms."""

import json

import networkx as nx
import numpy as np
import pytest

from bandits import Experiment, Streams, agent, environment, load, run, simulate
from bandits.analysis.results.sweeps import quantities
from bandits.analysis.results.sweeps.quantities import read_quantity
from bandits.environments import Collaborative
from bandits.errors import BadParameter
from bandits.feedback_graph import FeedbackGraph
from bandits.scheduler import Settings
from bandits.simulation.study_file import read_study
from bandits.theory import independence

COINS = environment("bernoulli", means=[0.2, 0.8])
SIX_COINS = environment("bernoulli", means=[0.1, 0.2, 0.3, 0.4, 0.5, 0.6])
ONE_WAY = nx.DiGraph([(0, 1), (1, 2), (2, 3), (3, 4), (4, 5), (5, 0), (0, 3)])
TWO_PARTS = nx.disjoint_union(nx.path_graph(3), nx.complete_graph(3))


def play(worlds, agents="uniform"):
    return simulate(worlds, agents, horizon=6, replications=2, checkpoints=1)


def read(world, name):
    return read_quantity(play(world).cells[0], name)


def make_team(network, **parameters):
    return environment("multi_agent", **{"of": COINS, "n_learners": 6, "network": network} | parameters)


def observe(graph, **parameters):
    return environment("graph_feedback", of=SIX_COINS, graph=graph, **parameters)


def count_independent_nodes(graph):
    return max(map(len, nx.find_cliques(nx.complement(nx.Graph(graph)))))


# Networks


@pytest.mark.parametrize(
    ("network", "graph"),
    [
        ("ring", nx.cycle_graph(6)),
        ("complete", nx.complete_graph(6)),
        ("grid", nx.grid_2d_graph(2, 3)),
        (nx.lollipop_graph(3, 3), nx.lollipop_graph(3, 3)),
    ],
)
def test_network_has_the_quantities_of_networkx(network, graph):
    links = nx.to_numpy_array(graph)
    metropolis = links / (1 + np.maximum.outer(links.sum(axis=0), links.sum(axis=0)))
    eigenvalues = np.linalg.eigvalsh(metropolis + np.diag(1 - metropolis.sum(axis=1)))
    (cell,) = play(make_team(network)).cells

    assert read_quantity(cell, "network.degree") == pytest.approx(links.sum() / 6)
    assert read_quantity(cell, "network.diameter") == nx.diameter(graph)
    assert read_quantity(cell, "network.spectral_gap") == pytest.approx(1 - abs(eigenvalues[:-1]).max(), abs=1e-6)


def test_weights_change_the_spectral_gap_and_no_other_quantity():
    lazy_ring = 0.8 * np.eye(6) + 0.1 * nx.to_numpy_array(nx.cycle_graph(6))
    (cell,) = play(environment("collaborative", means=[[0.2, 0.8]], network=lazy_ring)).cells

    found = [read_quantity(cell, f"network.{name}") for name in ("degree", "diameter", "spectral_gap")]
    assert found == pytest.approx([2, 3, 0.2 - 0.2 * np.cos(np.pi / 3)])


def test_directed_and_disconnected_networks_have_the_quantities_that_are_defined():
    assert read(make_team(ONE_WAY), "network.diameter") == nx.diameter(ONE_WAY)
    assert read(make_team(ONE_WAY), "network.degree") == pytest.approx(7 / 6)
    assert read(make_team(TWO_PARTS), "network.degree") == pytest.approx(10 / 6)


def test_numbered_draw_is_the_network_that_was_played():
    team = make_team("erdos_renyi", edge_probability=0.6, draw=3)
    (cell,) = simulate(team, "uniform", horizon=2, replications=2, seed=5).cells

    assert read_quantity(cell, "network.degree") == team.build(Streams(5, 2)).network.hears.sum() / 6


class OwnTeam(Collaborative):
    def __init__(self, streams, *, degree=2):
        super().__init__(streams, n_learners=6, means=[[0.2, 0.8]], network="ring")


@pytest.mark.parametrize(
    ("world", "name", "reason"),
    [
        (make_team(TWO_PARTS), "diameter", "disconnected"),
        (make_team(TWO_PARTS), "spectral_gap", "disconnected"),
        (make_team(ONE_WAY), "spectral_gap", "directed"),
        (make_team("ring", active_links=0.5), "degree", "changes with the round"),
        (make_team("erdos_renyi", draw="each"), "diameter", "draw=0, 1, 2"),
        (observe("random", density=0.5, draw="each"), "independence_number", "draw=0, 1, 2"),
        (observe(None, graphs=["cycle", "full"]), "degree", "changes with the round"),
        (
            environment("gaussian_side_observations", graph="cycle", n_arms=3, prior="uniform"),
            "bound_constant",
            "draws its own instance",
        ),
        (COINS, "diameter", "No environment has the network"),
    ],
)
def test_undefined_quantity_is_refused_with_its_reason(world, name, reason):
    with pytest.raises(BadParameter, match=reason):
        play(world).pivot(name)


def test_parameter_of_the_same_name_wins_and_a_subclass_is_not_built():
    log = play([environment(OwnTeam, degree=degree) for degree in (10, 20)])

    assert log.pivot("degree").columns.tolist() == [10, 20]
    with pytest.raises(BadParameter, match=r"your class builds the graph.*with_coordinates"):
        log.pivot("diameter")


def test_stored_run_is_read_without_the_code_of_its_arms(tmp_path, monkeypatch):
    class Arms:
        n_arms = 6

        def outcomes(self, t):
            return np.arange(6.0), np.arange(6.0)

    layers = [environment("graph_feedback", of=environment(Arms), graph=graph) for graph in ("cycle", "full")]
    teams = [make_team(network, of=layer) for network in ("ring", "star") for layer in layers]
    study = Experiment(name="study", environments=teams, agents=["uniform"], horizon=3, replications=2)
    with monkeypatch.context() as patch:
        patch.setattr(quantities, "_find_layer", None)  # a run computes no quantity
        run(study, tmp_path / "run", settings=Settings(backend="serial")).summary()
    monkeypatch.setattr(type(teams[0]), "build", None)
    log = load(tmp_path / "run")

    assert log.pivot("diameter").shape == (2, 2)
    assert log.pivot("graph.degree").columns.tolist() == [2, 5]
    assert (
        log.plot("heatmap", against=["diameter", "independence_number"]).axes[0].collections[0].get_array().count() == 4
    )
    with pytest.raises(BadParameter, match=r"write network\.degree or graph\.degree"):
        log.pivot("degree")


# Feedback graphs


@pytest.mark.parametrize("graph", [nx.cycle_graph(6), nx.star_graph(5), ONE_WAY, TWO_PARTS], ids=str)
@pytest.mark.parametrize("name", ["gaussian_side_observations", "bernoulli_side_observations", "graph_feedback"])
def test_feedback_graph_has_the_quantities_of_networkx(name, graph):
    world = observe(graph) if name == "graph_feedback" else environment(name, graph=graph)
    (cell,) = play(world).cells

    assert read_quantity(cell, "graph.degree") == pytest.approx(nx.to_numpy_array(graph).sum() / 6)
    assert read_quantity(cell, "graph.independence_number") == count_independent_nodes(graph)


def test_weighted_computed_and_drawn_feedback_graphs():
    weighted = nx.Graph([(0, 1, {"weight": 0.5}), (1, 2, {"weight": 0.25})])
    drawn = environment("gaussian_side_observations", graph="random", n_arms=9, density=0.3, draw=4)
    played = drawn.build(Streams(0, 2)).problem.feedback_graph

    for weights, degree in (("sigma", 4 / 3), ("probability", 1.5 / 3)):
        assert (
            read(environment("gaussian_side_observations", graph=weighted, weights=weights), "graph.degree") == degree
        )
    assert read(environment("gaussian_side_observations", sigma=[[1, 2], ["inf", 1]]), "graph.degree") == 0.5
    assert read(observe("similar", radius=0.15), "graph.independence_number") == 3
    assert read(drawn, "graph.degree") == (played.seen.size - 9) / 9


@pytest.mark.parametrize(("probability", "seed"), [(0.15, 1), (0.3, 4)])
def test_independence_number_of_a_large_graph_is_exact(probability, seed):
    graph = nx.gnp_random_graph(60, probability, seed=seed)
    sparse = FeedbackGraph.of_edges(60, *np.array(graph.edges).T, sd=1.0)
    exact = nx.max_weight_clique(nx.complement(graph), weight=None)[1]

    assert independence.compute_independence_number(sparse) < exact
    assert independence.compute_exact_independence_number(sparse) == exact


def test_independence_number_that_is_not_proved_is_not_shown(monkeypatch):
    monkeypatch.setattr(independence, "_SOLVER_SECONDS", 0.0)
    arms = environment("drifting", n_arms=80)
    world = environment("graph_feedback", of=arms, graph=nx.gnp_random_graph(80, 0.15, seed=0))

    with pytest.raises(BadParameter, match="exact value"):
        read(world, "graph.independence_number")


def test_bound_constant_is_that_of_lai_and_robbins():
    log = play([environment("gaussian", means=[0, gap], sd=sd) for gap in (0.5, 0.2) for sd in (1, 2)])

    table = log.pivot("bound_constant")

    assert len(table) == 1
    assert table.columns.tolist() == pytest.approx([4, 10, 16, 40])
    assert log.plot(against="bound_constant", bound=False).axes[0].get_xlabel() == "constant of the lower bound"


# Arrangement


def test_graphs_with_one_value_stay_two_points():
    graphs = {"ring": nx.cycle_graph(6), "path": nx.path_graph(6), "full": "full"}
    log = play([observe(graph).named(title) for title, graph in graphs.items()], ["ucb_n", "ucb1"])
    means = log.summary().query("agent == 'ucb_n'").set_index("environment")["regret"]

    table = log.pivot("independence_number")

    assert table.columns.tolist() == [1, 3, 3]
    assert table.iloc[0].tolist() == means[["full", "ring", "path"]].tolist()
    assert log.curves(against="independence_number")["independence_number"].tolist() == [1, 3, 3]
    assert log.curves(against="independence_number")["ucb_n"].tolist() == table.iloc[0].tolist()
    assert "#1 is ring, #2 is path" in log.table("independence_number").to_markdown()
    assert log.plot(against="independence_number").axes[0].lines[0].get_xdata().tolist() == [1, 3, 3]


def test_other_settings_keep_their_own_rows():
    teams = [make_team(network, n_learners=n) for n in (6, 8) for network in ("ring", "star", "complete")]
    log = play([*teams, make_team("grid", loss=0.5)])

    assert log.pivot("diameter").notna().sum(axis=1).tolist() == [3, 3, 1]


def test_graphs_of_different_sizes_are_one_curve():
    graphs = [nx.path_graph(4), nx.star_graph(4), nx.star_graph(5), nx.path_graph(7)]

    table = play([environment("multi_agent", of=COINS, network=graph) for graph in graphs]).pivot("diameter")

    assert (table.columns.tolist(), len(table)) == ([2, 2, 3, 6], 1)


def test_draws_are_points_and_not_averaged():
    log = play([observe("random", density=0.3, draw=draw) for draw in range(6)])

    assert len(log.plot(against="degree").axes[0].lines[0].get_xdata()) == 6
    with pytest.raises(BadParameter, match="do not average them"):
        log.over("draw").pivot("degree")


def test_axis_of_graphs_shows_the_titles():
    log = play([make_team(graph).named(title) for title, graph in {"one way": ONE_WAY, "split": TWO_PARTS}.items()])

    assert log.pivot("network").columns.tolist() == ["one way", "split"]


# Own coordinates


def test_own_coordinate_changes_no_key_and_passes_through_layers_and_json():
    def declare(arms):
        return Experiment(
            name="study", environments=[make_team("ring", of=arms)], agents=["ucb1"], horizon=5, replications=2
        )

    study = Experiment.from_json(json.loads(json.dumps(declare(COINS.with_coordinates(level=np.int64(2))).as_json())))

    assert study.cells()[0].key == declare(COINS).cells()[0].key
    assert play(study.environments).parameters()["environment.level"].tolist() == [2]


def test_own_coordinates_of_environments_and_agents_are_axes():
    worlds = [environment("bernoulli", means=[0.6, 0.6 - gap]).with_coordinates(gap=gap) for gap in (0.1, 0.3)]
    players = [agent("ucb1", c=c).with_coordinates(width=c**0.5) for c in (1, 4)]
    log = play(worlds, [*players, "uniform"])

    assert (log.pivot("gap").columns.tolist(), len(log.pivot("gap"))) == ([0.1, 0.3], 3)
    assert (log.pivot("width").columns.tolist(), len(log.pivot("width"))) == ([1, 2], 4)
    assert len(log.plot("heatmap", against=["gap", "width"]).axes) == 3  # two agents, and the colour bar


def test_own_coordinate_joins_different_classes():
    worlds = [
        COINS.with_coordinates(tails="light"),
        environment("gaussian", means=[0, 1]).with_coordinates(tails="long"),
    ]

    assert play(worlds).pivot("tails").notna().to_numpy().tolist() == [[True, True]]


def test_study_file_gives_the_coordinates_of_python(tmp_path):
    path = tmp_path / "study.toml"
    path.write_text(
        'horizon = 5\nagents = ["ucb1"]\n'
        'environments = [{name = "bernoulli", means = [0.2, 0.8], coordinates = {level = 2}}]\n'
    )

    assert read_study(path).environments[0].as_json() == COINS.with_coordinates(level=2).as_json()


@pytest.mark.parametrize("value", [None, [1, 2], float("nan"), ""])
def test_own_coordinate_is_a_number_or_a_text(value):
    with pytest.raises(BadParameter, match="finite number or one line of text"):
        COINS.with_coordinates(level=value)


# Sweeps and groups


@pytest.mark.parametrize("convert", [nx.Graph, lambda graph: list(graph.edges), nx.to_numpy_array])
@pytest.mark.parametrize(("world", "target"), [(make_team("ring"), "network"), (observe("cycle"), "graph")])
def test_joint_sweep_pairs_graphs_in_every_form(convert, world, target):
    study = Experiment(name="study", environments=[world.named("T")], agents=["ucb1"], horizon=5, replications=2)
    rows = [(convert(nx.path_graph(6)), 1.0), (convert(nx.star_graph(5)), 3.0)]

    cells = Experiment.from_json(study.sweep(f"{world.name}.{target}, ucb1.c", rows).as_json()).cells()

    expected = [(world.with_parameters(**{target: graph}).given, c) for graph, c in rows]
    assert [(cell.environment.given, cell.agent.given["c"]) for cell in cells] == expected


def test_joint_sweep_of_graphs_with_the_same_edges_is_refused():
    study = Experiment(name="study", environments=[observe("cycle")], agents=["ucb1"], horizon=5, replications=2)
    rows = [(nx.path_graph(6), 1.0), (nx.path_graph(6, nx.DiGraph), 3.0)]

    with pytest.raises(BadParameter, match="in_group"):
        study.sweep("graph_feedback.graph, ucb1.c", rows)


def test_agents_of_separate_groups_share_a_title_and_a_curve():
    worlds = [environment("gaussian", means=[0, 1], sd=sd).in_group(str(sd)) for sd in (0.5, 2.0)]
    players = [agent("ucb1", c=sd).named("Ours").in_group(str(sd)) for sd in (0.5, 2.0)]

    log = play(worlds, players)

    assert log.pivot("sd").index.get_level_values("agent").tolist() == ["Ours"]
    assert log.parameters()["agent.c"].tolist() == [0.5, 2.0]
    with pytest.raises(BadParameter, match="are called 'Ours'"):
        play([*worlds, COINS], players)
