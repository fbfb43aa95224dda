"""Named nodes: each mean, arm and learner stays with its node."""

from __future__ import annotations

import json

import networkx as nx
import numpy as np
import pandas as pd
import pytest

from bandits import Streams, agent, environment, simulate
from bandits.errors import BadParameter
from bandits.simulation.specs import Spec

EDGES = [("hub", "b"), ("hub", "a"), ("a", "z")]
MEANS = {"a": 0.1, "b": 0.2, "hub": 0.3, "z": 0.4}
SEEN = {(0.3, 0.2), (0.3, 0.1), (0.1, 0.4)}  # the edges, between the means of their ends


def make_spec(**parameters):
    return environment("gaussian_side_observations", **parameters)


def list_arcs(spec):
    """The pairs (mean of the arm played, mean of the arm observed), after a round trip through a run's JSON."""
    stored = Spec.from_json("environment", json.loads(json.dumps(spec.as_json())))
    assert stored.parameters == spec.parameters
    env = stored.build(Streams(0, 2))
    return {(env.means[i], env.means[j]) for i, j in np.argwhere(np.isfinite(env.sigma)) if i != j}


def symmetrise(pairs):
    return pairs | {(j, i) for i, j in pairs}


@pytest.mark.parametrize("form", [list, nx.Graph, lambda edges: nx.to_pandas_adjacency(nx.Graph(edges))])
@pytest.mark.parametrize("values", [dict, lambda means: pd.Series(means).rename_axis("node")])
@pytest.mark.parametrize("labels", [("a", "b", "hub", "z"), (4, 3, 1, 2), (2, 0, 3, 1), ("10", "9", "700", "8")])
def test_named_means_are_matched_to_nodes(form, values, labels):
    label = dict(zip(MEANS, labels, strict=True))
    means = values({label[name]: mean for name, mean in MEANS.items()})
    spec = make_spec(graph=form([(label[i], label[j]) for i, j in EDGES]), means=means)

    assert list_arcs(spec) == symmetrise(SEEN)
    env = spec.build(Streams(0, 2))
    names = env.problem.arm_names or map(str, range(4))
    assert dict(zip(names, env.means, strict=True)) == {str(name): mean for name, mean in means.items()}


def test_list_of_means_follows_the_numbers_of_the_nodes_or_the_order_of_the_graph():
    means = list(MEANS.values())

    assert list_arcs(make_spec(graph=[(3, 2), (3, 1), (1, 4)], means=means)) == symmetrise(SEEN)
    assert list_arcs(make_spec(graph=nx.parse_edgelist(["10 9", "10 8", "8 11"]), means=means)) == symmetrise(SEEN)
    assert list_arcs(make_spec(graph=nx.DiGraph(EDGES), means=[0.3, 0.2, 0.1, 0.4])) == SEEN
    assert list_arcs(make_spec(graph=EDGES, means=means, arm_names=list(MEANS), directed=True)) == SEEN


def test_named_means_come_from_files_or_overrides_and_allow_isolated_arms(tmp_path):
    pd.Series(MEANS | {"alone": 0.5}).to_csv(tmp_path / "means.csv")
    spec = make_spec(graph=EDGES, means=str(tmp_path / "means.csv"))

    assert spec.parameters["arm_names"] == [*MEANS, "alone"]
    assert list_arcs(spec) == list_arcs(make_spec(graph=EDGES).with_parameters(means=MEANS)) == symmetrise(SEEN)


@pytest.mark.parametrize("options", [{}, {"margins": True}])
def test_crosstab_is_read_by_labels(options):
    edges = pd.DataFrame(EDGES, columns=["source", "target"])

    assert list_arcs(make_spec(graph=pd.crosstab(edges.source, edges.target, **options), means=MEANS)) == SEEN


def test_labelled_noise_matrix_takes_means_by_name():
    sigma = nx.to_pandas_adjacency(nx.DiGraph(EDGES), nonedge=np.inf)
    sigma = sigma.mask(np.eye(4, dtype=bool), 1.0)

    assert list_arcs(make_spec(sigma=sigma, means=pd.Series(MEANS))) == SEEN


def test_names_change_neither_the_key_nor_the_label():
    labelled = nx.to_pandas_adjacency(nx.Graph(EDGES))

    for name, parameter in (("gaussian_side_observations", "graph"), ("collaborative", "network")):
        named, plain = (environment(name, **{parameter: graph}) for graph in (labelled, labelled.to_numpy()))
        assert named.parameters != plain.parameters
        assert (named.identity, named.label) == (plain.identity, plain.label)


def test_named_assignment_orders_the_learners_of_an_edge_list():
    spec = environment("collaborative", network=EDGES, n_bandits=2, assignment={"z": 1, "a": 1, "b": 0, "hub": 0})
    env = spec.build(Streams(0, 2))

    assert spec.parameters["learner_names"] == ["z", "a", "b", "hub"]
    assert env.bandit.tolist() == [1, 1, 0, 0]
    assert env.gossip[3].tolist() == [0, 0.5, 0.5, 0]
    assert env.note == "Network: 4 nodes, 3 edges, undirected."
    assert environment("collaborative", network=[(0, 1)], n_learners=2).parameters["network"] == [[0, 1], [1, 0]]


def test_log_describes_the_graph_and_figure_names_the_arms():
    spec = make_spec(graph=nx.DiGraph(EDGES), means=MEANS)

    log = simulate(spec, agent("uniform"), horizon=8, replications=2, extras=("pulls",))

    assert log.cells[0].note == "Feedback graph: 4 nodes, 3 edges, directed."
    assert [tick.get_text() for tick in log.plot("allocation").axes[0].get_xticklabels()] == ["a", "b", "hub"]


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"graph": EDGES, "means": [0.1] * 4}, "Pass means by name"),
        ({"graph": EDGES, "means": {"a": 1, "b": 1, "Hub": 1, "z": 1}}, "means lacks 'hub', and has 'Hub' instead"),
        ({"graph": nx.Graph(EDGES), "means": MEANS | {"y": 1}}, "means has 'y', unlike the nodes"),
        ({"graph": nx.path_graph(3), "means": {1: 0, 2: 0, 3: 0}}, "means lacks '0'"),
        ({"graph": [(0, 1), (1, 2), (2, 4)], "means": [0.1] * 4}, r"contains arm 4, expected 0\.\.3"),
        ({"graph": "cycle", "n_arms": 3, "arm_names": ["a", "b"]}, "arm_names has 2 names, but there are 3 arms"),
        ({"graph": "cycle", "n_arms": 200_001}, "the limit is 200,000 arms"),
    ],
)
def test_mismatched_names_are_rejected(parameters, message):
    with pytest.raises(BadParameter, match=message):
        make_spec(**parameters).build(Streams(0, 2))


def test_table_of_plays_names_the_nodes():
    world = environment("gaussian_side_observations", graph=[["b", "a"]], means={"a": 0.0, "b": 1.0})

    plays = simulate(world, agent("oracle"), horizon=5, replications=2, extras=["pulls"]).allocation()

    assert dict(zip(plays["arm_name"], plays["plays"], strict=True)) == {"a": 0, "b": 5}
