"""Plays the combinations of layers, environments and agents. Run this file to write docs/reference/combinations.md."""

import sys
import warnings
from functools import cache, partial
from pathlib import Path

import pytest

from bandits import Experiment, agent, environment, simulate
from bandits.errors import UsageError
from bandits.problem_features import NAMED_FEEDBACK, RESULTS, Layer, RoundValue
from bandits.registry import entries, lookup
from bandits.simulation.job import SimulationJob

PAGE = Path(__file__).parents[2] / "docs" / "reference" / "combinations.md"
TEXT = """# Combinations of settings

The layers [`multi_agent`](../multi-agent.md), [`graph_feedback`](../side-observations.md) and
[`warm_start`](../stochastic.md#warm-start-from-logged-data) go on top of other environments, and
[delays](../delayed-feedback.md) on top of these. A "yes" was played, with the same bits in two
batch sizes. A "no" is refused with a reason.
`python tests/environments/test_combinations.py` writes this page, and a test keeps it current.

## Environments

UCB1 plays the first example of each environment, inside `each_observation` where there is a graph. The
graph goes inside `structured`.

{environments}

These environments have other actions or feedback, and UCB1 plays them in no layer:
{others}.

## Values of a round

Each layer declares the values that it carries unchanged. A plain class that takes a value which a layer drops is
refused. In all other cases the run keeps its numbers, and warns if your agent may need the value. A value may refer to
arms if it has an axis of length K, or only whole numbers below K.

| layer | does not carry |
| --- | --- |
{losses}

## Multi-agent algorithms

Four learners play one bandit: `linear` for `club`, `sclub` and `dis_linucb`, and `drifting` for the others, or
`bernoulli` with a warm start.
`ucb1` stands for any single-learner agent. "No effect" means that the agent plays, but that three of the learners have
exactly the same regret after 300 rounds as without the option. The fourth learner is the malicious one.

{agents}
"""
DELAY = "exponential:3"


def add_graph(inner, **parameters):
    if inner.name == "structured":  # a graph goes inside a structure
        return inner.with_parameters(of=add_graph(inner.inner_environment), **parameters)
    return environment("graph_feedback", of=inner, graph="cycle", **parameters)


def add_learners(inner, **parameters):
    n_learners = None if getattr(inner, "name", inner) == "channels" else 4  # channels have their own players
    return environment("multi_agent", of=inner, n_learners=n_learners, **parameters)


def add_warm_start(inner):
    return environment("warm_start", of=inner, rounds=10)


LAYERS = {
    "learners": add_learners,
    "arriving learners": partial(add_learners, arrival="random"),
    "inactive learners": partial(add_learners, activity=0.7),
    "learners, delay": partial(add_learners, delay=DELAY),
    "graph": add_graph,
    "graph, delay": partial(add_graph, delay=DELAY),
    "learners, graph, delay": lambda inner: add_learners(add_graph(inner), delay=DELAY),
    "warm start": add_warm_start,
    "learners, graph, warm start": lambda inner: add_learners(add_warm_start(add_graph(inner))),
}
OPTIONS = {
    "ring with faults": {"network": "ring", "loss": 0.2, "message_delay": 1},
    "server with loss": {"network": "server", "loss": 0.2},
    "budget": {"budget": 1},
    "changing links": {"active_links": 0.5},
    "delayed rewards": {"delay": DELAY},
    "arriving learners": {"arrival": "random"},
    "inactive learners": {"activity": 0.7, "joins": [1, 1, 5, 1]},
    "malicious learners": {"malicious": [0]},
}


def play_combination(spec, agent_spec):
    with warnings.catch_warnings(action="ignore", category=UserWarning):  # advice on scales and sticky sets
        try:
            (cell,) = Experiment(
                name="pair", environments=[spec], agents=[agent_spec], horizon=30, replications=5
            ).cells()
        except UsageError:
            return "no"
        assert SimulationJob(cell, 2).rows(0, 5).to_pandas().equals(SimulationJob(cell, 5).rows(0, 5).to_pandas())
    return "yes"


@cache
def compute_regrets(inner, name, option):
    """Return the regrets of the learners 1, 2 and 3, who are honest under every option."""
    spec = add_learners(inner, **OPTIONS.get(option, {}))
    with warnings.catch_warnings(action="ignore", category=UserWarning):
        log = simulate(spec, declare_agent(name), horizon=300, replications=5, checkpoints=1, extras=["learners"])
    return log.to_pandas().query("learner > 0")["regret"].tolist()


def declare_agent(name):
    return agent(name, **getattr(lookup("agent", name).target, "examples", [{}])[0])


def measure_option(inner, name, option):
    if play_combination(add_learners(inner, **OPTIONS[option]), declare_agent(name)) == "no":
        return "no"
    return "no effect" if compute_regrets(inner, name, option) == compute_regrets(inner, name, None) else "yes"


def format_table(headings, rows):
    """Format a table in which names with equal entries share a row."""
    names_by_row = {}
    for name, row in rows.items():
        names_by_row.setdefault(tuple(row), []).append(f"`{name}`")

    lines = [headings, ["---"] * len(headings), *([", ".join(names), *row] for row, names in names_by_row.items())]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def list_declared_layers():
    """Return the layers that the package declares, in its modules and in registered classes."""
    classes = [entry.target for kind in ("agent", "environment") for entry in entries(kind)]
    modules = [module for name, module in sys.modules.items() if name.startswith("bandits.")]
    members = [getattr(cls, "layer", None) for cls in classes]
    members += [member for module in modules for member in vars(module).values()]
    return sorted({member for member in members if isinstance(member, Layer)}, key=lambda layer: layer.name)


def describe_losses(layer):
    """Name the values that a layer does not carry, without the special cases of feedback that is lost anyway."""
    lost = [kind for kind in RoundValue if kind not in layer.carries]
    if NAMED_FEEDBACK.isdisjoint(layer.carries):
        lost = [kind for kind in lost if kind in NAMED_FEEDBACK | RESULTS]
    return "; ".join(kind.value for kind in lost) or "(carries all)"


def format_losses():
    return "\n".join(f"| {layer.name} | {describe_losses(layer)} |" for layer in list_declared_layers())


def write_page():
    by_environment = {}
    for entry in entries("environment"):
        if entry.built_in and entry.name not in ("multi_agent", "graph_feedback", "warm_start", "gymnasium"):
            inner = environment(entry.name, **entry.target.examples[0])
            by_environment[entry.name] = [
                play_combination(layer(inner), "each_observation(learner=ucb1)" if "graph" in name else "ucb1")
                for name, layer in LAYERS.items()
            ]

    by_agent = {}
    for entry in entries("agent"):
        if entry.name == "ucb1" or (entry.built_in and entry.abilities.plays_population):
            is_linear = entry.name in ("club", "sclub", "dis_linucb")
            inner = "linear(n_arms=4, n_features=2)" if is_linear else "drifting(n_arms=12, volatility=0.02)"
            by_agent[entry.name] = [measure_option(inner, entry.name, option) for option in OPTIONS]
            started = add_warm_start(inner if is_linear else "bernoulli(n_arms=12, prior=uniform)")
            by_agent[entry.name].append(play_combination(add_learners(started), declare_agent(entry.name)))

    layered = {name: row for name, row in by_environment.items() if "yes" in row}
    return TEXT.format(
        environments=format_table(["environment", *LAYERS], layered),
        losses=format_losses(),
        others=", ".join(f"`{name}`" for name in by_environment if name not in layered),
        agents=format_table(["agent", *OPTIONS, "warm start"], by_agent),
    )


def test_reference_page_lists_every_declared_layer():
    assert format_losses() in PAGE.read_text()


@pytest.mark.slow
def test_reference_page_matches_the_playable_combinations():
    assert PAGE.read_text() == write_page()


if __name__ == "__main__":
    PAGE.write_text(write_page())
