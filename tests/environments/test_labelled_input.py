"""Labelled input of environments: messages, notes, keys, and names in tables and figures."""

from __future__ import annotations

import json

import networkx as nx
import numpy as np
import pandas as pd
import pytest

from bandits import Experiment, Streams, agent, environment, register_environment, simulate, structured_bound
from bandits.environments.stochastic.gaussian import Gaussian
from bandits.errors import BadParameter
from bandits.simulation.specs import Spec, are_equal_declarations
from bandits.structure import Structure
from bandits.theory.information_lp import lower_bound

MEANS = pd.Series({"d": 0.2, "b": 0.7, "a": 0.9, "c": 0.4})
SD = pd.Series({"a": 0.5, "b": 2.0, "c": 1.5, "d": 1.0})
ARMS = environment("gaussian", means=MEANS)
SAMPLES = pd.DataFrame([MEANS] * 3).reset_index(drop=True)


def build(spec):
    return spec.build(Streams(0, 2))


def list_edges(spec):
    graph = build(spec).problem.feedback_graph
    return [(i, j) for i, j in zip(graph.played.tolist(), graph.seen.tolist(), strict=True) if i < j]


def test_noise_levels_follow_the_names_of_the_means():
    env = build(environment("gaussian", means=MEANS, sd=SD))

    assert env.problem.arm_names == ("d", "b", "a", "c")
    assert env.bound().constant == pytest.approx(2 * 1 / 0.7 + 2 * 4 / 0.2 + 2 * 2.25 / 0.5)


@pytest.mark.parametrize(
    ("name", "parameters", "aligned"),
    [
        ("assortment", {"n_places": 2, "attraction": MEANS, "prices": SD}, "prices"),
        ("budget", {"budget": 9, "means": MEANS, "prices": SD.to_dict()}, "prices"),
        ("misspecified_linear", {"features": SAMPLES.T / 2, "sd": SD}, "sd"),
        ("scored", {"data": SAMPLES, "scores": list("dbac"), "costs": SD}, "costs"),
        ("structured", {"of": ARMS, "low": SD}, "low"),
        ("structured", {"of": environment("arms", data=SAMPLES), "positions": SD}, "positions"),
    ],
)
def test_second_input_gets_the_order_of_the_arms(name, parameters, aligned):
    assert environment(name, **parameters).parameters[aligned] == [1.0, 2.0, 0.5, 1.5]


def test_costs_follow_the_items_of_a_long_table():
    ratings = pd.DataFrame({"who": [1, 1, 2, 2], "what": ["y", "x", "x", "y"], "stars": [1, 2, 3, 5]})

    spec = environment("scored", data=ratings, user="who", item="what", rating="stars", costs={"y": 0.5, "x": 0.25})

    assert spec.parameters["costs"] == [0.25, 0.5]


def test_matrices_are_aligned_on_both_axes():
    wins = pd.DataFrame([[0.7, 0.5], [0.5, 0.3]], index=["x", "y"], columns=["y", "x"])
    costs = pd.DataFrame([SD / 4, SD / 2], index=["time", "money"])
    knapsack = environment("budget", means=MEANS, costs=costs, budget={"money": 5, "time": 8}).parameters
    limited = environment("structured", of=ARMS, constraints=pd.DataFrame([SD]).assign(limit=9.0))

    assert environment("duels", wins=wins).parameters["wins"] == [[0.5, 0.7], [0.3, 0.5]]
    assert (knapsack["costs"][1], knapsack["budget"]) == ([0.5, 1.0, 0.25, 0.75], [8, 5])
    assert environment("collaborative", means=[MEANS, SD / 2]).parameters["means"][1] == [0.5, 1.0, 0.25, 0.75]
    assert limited.parameters["constraints"] == [[1.0, 2.0, 0.5, 1.5, 9.0]]


def test_rewards_of_classes_are_aligned_by_arm():
    data = pd.DataFrame({"x": [1.0, 2.0, 3.0, 4.0], "kind": list("pqpq")})
    rewards = {"p": pd.Series({"eat": 1, "pass": 0}), "q": pd.Series({"pass": 0.5, "eat": -3})}

    spec = environment("classification", data=data, label="kind", rewards=rewards)

    assert spec.parameters["rewards"] == {"p": [1, 0], "q": [-3, 0.5]}
    assert build(spec).problem.arm_names == ("eat", "pass")


def test_noise_matrix_of_a_bound_may_have_only_its_rows_labelled():
    noise = pd.DataFrame(np.where(np.eye(4), SD, np.inf), index=SD.index)

    assert structured_bound(MEANS, noise).value == pytest.approx(structured_bound(MEANS, SD).value)
    assert lower_bound(MEANS, noise).value == pytest.approx(2 * 1 / 0.7 + 2 * 4 / 0.2 + 2 * 2.25 / 0.5)


def test_joint_sweep_plays_values_that_were_reordered():
    study = Experiment(name="tied", environments=[ARMS], agents=[agent("ucb1")], horizon=5, replications=2)

    cells = study.sweep("gaussian.sd, ucb1.c", [(SD, 1.0), (2 * SD, 3.0)]).cells()

    assert [(cell.environment.parameters["sd"][0], cell.agent.parameters["c"]) for cell in cells] == [(1, 1), (2, 3)]


def test_matrix_with_only_its_rows_labelled_is_matched_by_these():
    star = pd.DataFrame(nx.to_numpy_array(nx.star_graph(3)), index=list("abcd"))

    assert list_edges(environment("graph_feedback", of=ARMS, graph=star)) == [(0, 2), (1, 2), (2, 3)]


@pytest.mark.parametrize("column", [{"arm": [3, 1, 2]}, {"node_id": [2, 0, 1]}])
def test_column_that_numbers_the_arms_orders_the_rows_and_is_no_feature(column):
    features = pd.DataFrame({"x": [0.3, 0.1, 0.2], **column, "y": [1, 0, 2]})

    with pytest.warns(UserWarning, match=f"left out the column '{min(column)}'"):
        assert environment("linear", features=features).parameters["features"] == [[0.1, 0], [0.2, 2], [0.3, 1]]


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("gaussian", {"means": MEANS, "sd": SD.rename({"c": "C"})}, "sd lacks 'c', and has 'C' instead"),
        ("gaussian", {"means": MEANS, "sd": SD.rename({"c": "a"})}, "sd names 'a' 2 times"),
        ("gaussian_side_observations", {"means": SD.rename({"c": "a"}), "graph": nx.path_graph("abcd")}, "'a' 2 times"),
        ("gaussian", {"means": MEANS[:3], "sd": SD}, "sd has 'c', unlike means"),
        ("graph_feedback", {"of": ARMS, "graph": nx.path_graph("abce")}, "the graph lacks 'd', and has 'e' instead"),
        ("graph_feedback", {"of": ARMS, "sigma": pd.DataFrame(np.ones((4, 4)), [*"abce"], [*"abce"])}, "lacks 'd'"),
        ("structured", {"of": ARMS, "unimodal": nx.path_graph("abc")}, "unimodal lacks 'd'"),
        ("structured", {"of": "gaussian(means=[1, 2])", "unimodal": [("x", "y")]}, "edges between names"),
        ("multi_agent", {"of": ARMS, "per_bandit": {"means": [MEANS, SD[:3]]}}, "means lacks 'd'"),
    ],
)
def test_names_that_overlap_in_part_are_refused_with_the_difference(name, parameters, message):
    with pytest.raises(BadParameter, match=message):
        build(environment(name, **parameters))


@pytest.mark.parametrize(
    ("name", "parameters"),
    [
        ("gaussian", {"means": MEANS, "sd": SD.rename(str.upper)}),
        ("gaussian", {"means": MEANS, "sd": MEANS.rename({"a": "A", "c": "C"})}),
        ("graph_feedback", {"of": ARMS, "graph": nx.star_graph("wxyz")}),
        ("gaussian_side_observations", {"means": MEANS, "graph": nx.star_graph("wxyz")}),
    ],
)
def test_several_other_names_are_refused(name, parameters):
    with pytest.raises(BadParameter, match=r"lacks .* instead: .* or no names to match it by position"):
        build(environment(name, **parameters))


@pytest.mark.parametrize("labels", [["d", "b", "A", "c"], [1, 2, 3, 4], ["sd1", "sd2", "sd3", "sd4"]])
def test_one_renamed_label_and_a_numbering_go_by_position(labels):
    assert environment("gaussian", means=MEANS, sd=SD.set_axis(labels)).parameters["sd"] == SD.tolist()


@pytest.mark.parametrize(
    ("layer", "parameter", "plain", "named"),
    [
        ("graph_feedback", "graph", [[0, 1], [1, 2], [1, 3]], [["0", "1"], ["1", "2"], ["1", "3"]]),
        ("graph_feedback", "graph", nx.to_numpy_array(nx.star_graph(3)), nx.to_pandas_adjacency(nx.star_graph(3))),
        ("structured", "unimodal", [[0, 1], [1, 2], [2, 3]], [["0", "1"], ["1", "2"], ["2", "3"]]),
    ],
)
def test_numbers_that_may_be_positions_or_names_are_refused_and_both_remedies_work(layer, parameter, plain, named):
    means = pd.Series([0.9, 0.7, 0.4, 0.2], pd.Index([1, 0, 2, 3], name="arm"))

    with pytest.raises(BadParameter, match="may be positions or names of arms, and position 0 is the arm named '1'"):
        build(add_layer(layer, means, **{parameter: plain}))

    by_name = add_layer(layer, means, **{parameter: named}).named("copy")
    by_position = add_layer(layer, means.to_numpy(), **{parameter: plain})
    swapped = {frozenset(int(means.index[end]) for end in edge) for edge in by_position.parameters[parameter]}
    assert set(map(frozenset, by_name.parameters[parameter])) == swapped
    assert build(by_name).problem.n_arms == build(by_position).problem.n_arms == 4


def test_numbers_in_a_plain_list_are_read_if_they_have_one_meaning():
    arms = environment("gaussian", means=MEANS.set_axis([4, 2, 1, 3]))
    partly_in_place = environment("gaussian", means=MEANS.set_axis([4, 1, 2, 3]))

    assert list_edges(environment("graph_feedback", of=partly_in_place, graph=[[1, 2]])) == [(1, 2)]
    assert list_edges(environment("graph_feedback", of=arms, graph=[[0, 1]])) == [(0, 1)]
    assert list_edges(environment("graph_feedback", of=arms, graph=[[4, 1]])) == [(0, 2)]


@pytest.mark.parametrize("form", [list, tuple, np.array])
def test_pairs_with_arm_names_follow_the_names_of_the_arms(form):
    spec = environment("graph_feedback", of=ARMS, graph=form([(0, 3)]), arm_names=list("abcd"))

    assert list_edges(spec) == [(0, 2)]


def test_numbers_written_as_text_are_names():
    arms = environment("gaussian", means=MEANS.set_axis(list("2013")))

    assert list_edges(environment("graph_feedback", of=arms, graph=[("0", "1")])) == [(1, 2)]


SORTED = pd.Series([0.1, 0.5, 0.9, 0.4]).sort_values(ascending=False)  # the index is 2, 1, 3, 0
STAR = nx.star_graph(3)
LEVELS = {0: 1.0, 1: 2.0, 2: 3.0, 3: 4.0}
PLAIN_ARMS = environment("gaussian", means=[1, 2, 3, 4])


@pytest.mark.parametrize(
    ("declare", "parameter", "by_index", "by_position"),
    [
        (lambda values: environment("gaussian", means=values, sd=LEVELS), "sd", 3.0, 1.0),
        (lambda values: environment("gaussian", means=LEVELS, sd=values), "sd", 0.1, 0.9),
        (lambda values: environment("structured", of=PLAIN_ARMS, positions=values), "positions", 0.1, 0.9),
        (lambda values: environment("gaussian_side_observations", means=values, graph=STAR), "means", 0.1, 0.9),
        (lambda values: add_layer("graph_feedback", values, graph=STAR), "graph", [0, 3], [0, 1]),
        (lambda values: add_layer("structured", values, positions=LEVELS), "positions", 3.0, 1.0),
    ],
)
def test_leftover_index_is_refused_and_both_remedies_work(declare, parameter, by_index, by_position):
    with pytest.raises(BadParameter, match="left over from sorting"):
        build(declare(SORTED))

    for values, expected in ((SORTED.rename_axis("arm"), by_index), (SORTED.to_numpy(), by_position)):
        spec = declare(values).named("copy")
        build(spec)
        assert spec.parameters[parameter][0] == expected


def add_layer(name, means, **parameters):
    return environment(name, of=environment("gaussian", means=means), **parameters)


def test_index_in_the_order_of_the_graph_is_no_leftover():
    graph = nx.path_graph([2, 1, 3, 0])

    assert environment("gaussian_side_observations", means=SORTED, graph=graph).parameters["means"][0] == 0.1


@pytest.mark.parametrize("form", [lambda frame: frame, lambda frame: frame.set_index("arm")])
def test_rows_that_are_headed_arm_are_the_arms(form):
    means = form(pd.DataFrame({"arm": list("abc"), "north": [0.1, 0.5, 0.7], "south": [0.9, 0.2, 0.3]}))

    spec = environment("collaborative", means=means, n_learners=6)

    assert (spec.parameters["means"], spec.arm_labels) == ([[0.1, 0.5, 0.7], [0.9, 0.2, 0.3]], ("a", "b", "c"))


@pytest.mark.parametrize("tree", [nx.star_graph(3), nx.star_graph(3).edges, nx.star_graph([1, 2, 3, 4])])
def test_tree_may_be_a_graph(tree):
    assert Structure(4, unimodal=tree).neighbours == ((1, 2, 3), (0,), (0,), (0,))


@pytest.mark.parametrize("graph", ["cycle", nx.path_graph(4), nx.path_graph("dbac")])
@pytest.mark.parametrize(("name", "parameter", "value"), [("gaussian", "means", MEANS), ("arms", "data", SAMPLES)])
def test_labels_are_in_no_key_and_no_label(graph, name, parameter, value):
    named = environment("graph_feedback", of=environment(name, **{parameter: value}), graph=graph)
    plain = environment("graph_feedback", of=environment("gaussian", means=MEANS.tolist()), graph=graph)

    assert named.given | {"of": None} == plain.given | {"of": None}
    if name == "gaussian":
        named, plain = (environment("multi_agent", of=spec, n_learners=2) for spec in (named, plain))
        assert (named.identity, named.label) == (plain.identity, plain.label)
        assert are_equal_declarations(named.as_json(), plain.as_json())


def test_graph_whose_nodes_have_another_order_than_the_columns_is_matched_by_name():
    spec = environment("graph_feedback", of=environment("arms", data=SAMPLES), graph=[[0, 1]], arm_names=list("abcd"))

    assert list_edges(Spec.from_json("environment", json.loads(json.dumps(spec.as_json())))) == [(1, 2)]


def test_subclass_gets_aligned_series_and_its_own_dict():
    @register_environment("halved_arms")
    class HalvedArms(Gaussian):
        def __init__(self, streams, *, means, sd=1.0):
            values = [means[name] for name in sorted(means)] if isinstance(means, dict) else means
            super().__init__(streams, means=[value / 2 for value in values], sd=sd)

    assert build(environment("halved_arms", means=MEANS, sd=SD)).sd.tolist() == [1.0, 2.0, 0.5, 1.5]
    assert build(environment("halved_arms", means=MEANS.to_dict())).means[:, 0].tolist() == [0.45, 0.35, 0.2, 0.1]


@pytest.mark.parametrize(
    "spec",
    [
        ARMS,
        environment("arms", data=SAMPLES),
        environment("structured", of=environment("graph_feedback", of=ARMS, graph="standard"), high=1.0),
        environment("structured", of=environment("gaussian", means=MEANS.tolist()), high=MEANS + 1),
    ],
)
def test_table_of_plays_names_the_arms(spec):
    plays = simulate(spec, "oracle", horizon=5, replications=2, extras=["pulls"]).allocation()

    assert dict(zip(plays["arm_name"], plays["plays"], strict=True)) == {"d": 0, "b": 0, "a": 5, "c": 0}


def test_learners_are_told_the_names_of_the_arms():
    for spec in (environment("multi_agent", of=ARMS, n_learners=2), environment("collaborative", means=SAMPLES)):
        assert build(spec).problem.arm_names == ("d", "b", "a", "c")


def test_rows_of_single_learners_have_their_names():
    spec = environment("multi_agent", of=ARMS, network=nx.path_graph(["east", "west"]))

    rows = simulate(spec, agent("isolated_ucb"), horizon=2, replications=2, extras=["learners"]).to_pandas()

    assert dict(zip(rows["learner"], rows["learner_name"], strict=True)) == {0: "east", 1: "west"}


def test_figure_names_the_arms_under_layers():
    spec = environment("structured", of=environment("graph_feedback", of=ARMS, graph="standard"), low=0.0)

    log = simulate(spec, "uniform", horizon=8, replications=2, extras=["pulls"])

    assert [tick.get_text() for tick in log.plot("allocation").axes[0].get_xticklabels()] == ["d", "b", "c"]
