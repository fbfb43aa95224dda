"""The law of reordering: shuffling the rows of one labelled input changes no bound, and no arm's mean or neighbours.

Each seed generates one table of arms. Every environment is declared from the table as it is, and again with each of
its inputs shuffled alone. Arms are compared by name, after a round trip through a run's JSON.
"""

from __future__ import annotations

import json
from collections.abc import Mapping

import networkx as nx
import numpy as np
import pandas as pd
import pytest

from bandits import Streams, environment, structured_bound
from bandits.simulation.specs import Spec

K = 5
LABELS = {
    "words": ["oak", "ash", "yew", "elm", "fir"],
    "from 0": [0, 1, 2, 3, 4],
    "from 1": [1, 2, 3, 4, 5],
    "identifiers": [40, 7, 300, 12, 9],
}


def generate_inputs(labels, rng):
    """Draw labelled input over K arms whose means are Lipschitz, linear, and unimodal on the tree."""
    labels = pd.Index(labels, name="node")  # a shuffled index of positions needs a name
    means = pd.Series(rng.permutation(np.linspace(0.2, 0.8, K) + rng.uniform(0, 0.1, K)), labels)
    falling = means.sort_values(ascending=False).index.tolist()
    tree = nx.Graph([(falling[rng.integers(k)], falling[k]) for k in range(1, K)])
    graph = nx.relabel_nodes(nx.path_graph(K), dict(enumerate(rng.permutation(labels).tolist())))
    other = pd.Series(rng.uniform(0.1, 0.5, K), labels)

    nx.set_edge_attributes(weighted := graph.copy(), {edge: rng.uniform(1, 2) for edge in graph.edges}, "weight")
    noise = nx.to_pandas_adjacency(weighted, labels, nonedge=np.inf).mask(np.eye(K, dtype=bool), 1.0)
    return {
        "means": means,
        "other": other,
        "sd": pd.Series(rng.uniform(0.5, 2, K), labels),
        "graph": graph,
        "edges": nx.to_pandas_edgelist(weighted),
        "adjacency": nx.to_pandas_adjacency(graph, labels),
        "noise": noise,
        "tree": tree,
        "positions": 3 * means + other / 10,
        "features": pd.DataFrame({"x": means - other, "y": other}),
        "theta": pd.Series({"x": 1.0, "y": 0.3}),
        "high": means + other / 2,
        "rows": pd.DataFrame(rng.uniform(0, 1, (2, K)), ["p", "q"], labels),
        "limits": pd.Series({"p": 4.0, "q": 5.0}),
        "matrix": pd.DataFrame([means, other], ["first", "second"]),
        "samples": pd.DataFrame([means, means]),
    }


def shuffle(value, rng):
    """Return a Series, frame or graph with its labelled axes in another order."""
    if isinstance(value, nx.Graph):
        shuffled = nx.Graph()
        shuffled.add_nodes_from(rng.permutation(list(value)).tolist())
        shuffled.add_edges_from(reversed(list(value.edges(data=True))))
        return shuffled
    for axis in range(value.ndim):
        order = rng.permutation(value.shape[axis])
        value = value.take(order if (np.diff(order) < 0).any() else order[::-1], axis=axis)
    return value


def gaussian(x):
    return environment("gaussian", means=x["means"], sd=x["sd"])


def on_graph(x):
    return environment("gaussian_side_observations", means=x["means"], graph=x["graph"])


def layer(x):
    return environment("graph_feedback", of=gaussian(x), graph=x["graph"])


DECLARATIONS = {
    "gaussian": gaussian,
    "drifting": lambda x: environment("drifting_gaussian", means=x["means"], sd=x["sd"], volatility=0.0),
    "piecewise": lambda x: environment("piecewise", means=x["samples"], starts=[1, 9], rewards="gaussian", sd=x["sd"]),
    "linear": lambda x: environment("linear", features=x["features"], parameter=x["theta"], sd=x["sd"]),
    "built-in graph": on_graph,
    "built-in noise": lambda x: environment("gaussian_side_observations", means=x["means"], sigma=x["noise"]),
    "layer": layer,
    "layer, matrix": lambda x: environment("graph_feedback", of=gaussian(x), graph=x["adjacency"]),
    "layer, weights": lambda x: environment("graph_feedback", of=gaussian(x), graph=x["edges"], weights="sigma"),
    "layer, turns": lambda x: environment("graph_feedback", of=gaussian(x), graphs=[x["graph"], x["tree"]]),
    "layer, noise": lambda x: environment(
        "graph_feedback", of=environment("gaussian", means=x["means"]), sigma=x["noise"]
    ),
    "layer, family": lambda x: environment(
        "graph_feedback", of=environment("arms", family="poisson", means=x["means"]), graph=x["graph"]
    ),
    "layer, table": lambda x: environment(
        "graph_feedback", of=environment("reward_sequence", rewards=x["samples"]), graph=x["graph"]
    ),
    "lipschitz": lambda x: environment("structured", of=on_graph(x), positions=x["positions"], lipschitz=0.5),
    "tree": lambda x: environment("structured", of=layer(x), unimodal=x["tree"], high=x["high"]),
    "features": lambda x: environment("structured", of=gaussian(x), features=x["features"]),
    "rows": lambda x: environment("structured", of=gaussian(x), rows=x["rows"], limits=x["limits"]),
    "learners": lambda x: environment("multi_agent", of=layer(x), n_learners=2),
    "bandits": lambda x: environment(
        "multi_agent", of=gaussian(x), n_learners=2, per_bandit={"means": [x["means"], x["other"]]}
    ),
    "bandits on a graph": lambda x: environment(
        "multi_agent", of=layer(x), n_learners=2, per_bandit={"of.means": x["matrix"].sort_index()}
    ),
}


class UsedInputs(Mapping):
    """Inputs that note which of them a declaration reads."""

    def __init__(self, inputs):
        self.inputs = inputs
        self.used = {}

    def __getitem__(self, name):
        return self.used.setdefault(name, self.inputs[name])

    def __iter__(self):
        return iter(self.inputs)

    def __len__(self):
        return len(self.inputs)


def declare(declaration, inputs):
    spec = declaration(inputs)
    return Spec.from_json("environment", json.loads(json.dumps(spec.as_json())))


def describe_by_name(spec):
    """Return what an environment's arms are, by their names, and its bound."""
    env = spec.build(Streams(0, 2))
    problem = env.problem
    names = problem.arm_names or tuple(map(str, range(K)))
    facts = {"bound": float(bound.constants[0]) if (bound := env.bound()) else 0.0}

    if problem.n_learners is None:
        env.observe(1)
        means = env.outcomes(1)[0][:, 0] if hasattr(env, "outcomes") else env.means
        facts |= {("mean", name): mean for name, mean in zip(names, means, strict=True)}
    if problem.noise_sd is not None:
        facts |= {("sd", name): sd for name, sd in zip(names, problem.noise_sd, strict=True)}
    if (graph := problem.feedback_graph) is not None:
        facts |= {("edge", names[i], names[j]): sd for i, j, sd in zip(graph.played, graph.seen, graph.sd, strict=True)}
    if (structure := problem.structure) is not None:
        facts |= {("high", name): high for name, high in zip(names, structure.high, strict=True)}
        facts |= {("tree", names[i], names[j]): 1 for i, row in enumerate(structure.neighbours or ()) for j in row}
        for row, limit in zip(structure.rows, structure.limits, strict=True):
            facts |= {("row", limit, name): entry for name, entry in zip(names, row, strict=True)}
    return facts


def list_cases():
    """Every declaration with every kind of labels; the quick tests take one kind for each declaration."""
    for seed, (name, kind) in enumerate((name, kind) for name in DECLARATIONS for kind in LABELS):
        is_quick = seed % len(LABELS) == seed // len(LABELS) % len(LABELS)
        yield pytest.param(name, kind, seed, marks=() if is_quick else pytest.mark.slow)


@pytest.mark.parametrize(("name", "kind", "seed"), list(list_cases()))
def test_shuffling_one_input_changes_no_arm_and_no_bound(name, kind, seed):
    rng = np.random.default_rng(seed)
    inputs = UsedInputs(generate_inputs(LABELS[kind], rng))
    expected = describe_by_name(declare(DECLARATIONS[name], inputs))

    for changed, value in inputs.used.items():
        spec = declare(DECLARATIONS[name], inputs.used | {changed: shuffle(value, rng)})
        assert describe_by_name(spec) == pytest.approx(expected, rel=1e-4), changed


@pytest.mark.parametrize("kind", LABELS)
def test_arms_have_the_values_of_their_names(kind):
    """The law alone would hold for an environment that ignores its input, so compare once with the input itself."""
    rng = np.random.default_rng(1)
    inputs = {name: shuffle(value, rng) for name, value in generate_inputs(LABELS[kind], rng).items()}

    facts = describe_by_name(declare(DECLARATIONS["tree"], inputs))

    for arm in LABELS[kind]:
        assert [facts[fact, str(arm)] for fact in ("mean", "sd", "high")] == [
            inputs[name][arm] for name in ("means", "sd", "high")
        ]
    for fact, name in (("edge", "graph"), ("tree", "tree")):
        pairs = {key[1:] for key in facts if key[0] == fact and key[1] != key[2]}
        assert pairs == {(str(i), str(j)) for i, j in inputs[name].to_directed().edges}


@pytest.mark.parametrize("kind", ["words", "from 1"])
@pytest.mark.parametrize("name", ["layer, weights", "layer, turns", "layer, noise", "tree", "features", "rows"])
def test_layers_follow_when_the_inner_means_are_replaced_by_shuffled_ones(name, kind):
    rng = np.random.default_rng(2)
    inputs = generate_inputs(LABELS[kind], rng)
    spec = declare(DECLARATIONS[name], inputs)

    changed = spec.with_parameters(**{"of." * (len(spec.layers) - 1) + "means": shuffle(inputs["means"], rng)})

    assert changed.arm_labels != spec.arm_labels
    assert describe_by_name(changed) == pytest.approx(describe_by_name(spec), rel=1e-4)


@pytest.mark.parametrize("kind", LABELS)
def test_shuffling_changes_no_structured_bound(kind):
    rng = np.random.default_rng(3)
    x = generate_inputs(LABELS[kind], rng)
    inputs = {"means": x["means"], "sigma": x["noise"], "unimodal": x["tree"], "high": x["high"]}
    expected = structured_bound(**inputs).value

    for changed, value in inputs.items():
        assert structured_bound(**inputs | {changed: shuffle(value, rng)}).value == pytest.approx(expected, rel=1e-4)
