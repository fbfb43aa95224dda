"""A case as an experiment, and its play."""

import itertools
import runpy
import warnings
from contextlib import nullcontext
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

import networkx as nx
import numpy as np
import pandas as pd

from bandits import Experiment, agent, environment, register_agent, register_environment
from bandits.runs.in_process import play_here
from bandits.simulation.job import SimulationJob

from .signatures import write_module
from .spies import ADJACENCY, ARM_NAMES, HORIZON, N_ARMS, N_LEARNERS, Ledger

SEED = 5
MESSAGE_DELAY = 2
ACTIVITY = {"rates": {"activity": [0.8, 1.0, 0.6]}, "joins": {"joins": [3, 1, 6]}}
EDGE_PROBABILITIES = np.array([[1, 1, 0, 1], [1, 1, 1, 1], [1, 1, 1, 1], [1, 1, 1, 1]], dtype=float)
LINK_PROBABILITIES = np.array([[0, 1, 0], [1, 0, 0.7], [0, 0.7, 0]])

_serial_numbers = itertools.count()


class Run(NamedTuple):
    """The log of a case, with a row for each replication, round and learner, and the run's warnings."""

    rows: pd.DataFrame
    warnings: list[str]


def register_classes(environment_class, agent_class, compiled=False):
    """Register both classes under new names, and return their specifications."""
    number = next(_serial_numbers)
    register_environment(f"bandit{number}", compiled=compiled)(environment_class)
    register_agent(f"spy{number}", compiled=compiled)(agent_class)
    return environment(f"bandit{number}"), agent(f"spy{number}")


def register_spies(case, folder):
    """Write the classes of a case into a file, register them, and return their specifications."""
    path = Path(folder, f"case{next(_serial_numbers)}.py")
    path.write_text(write_module(case))
    classes = runpy.run_path(str(path), run_name="__main__")
    return register_classes(classes["Bandit"], classes["Spy"])


def make_graph(case):
    """Return the parameter ``graph`` of the layer."""
    if case.graph != "named":
        return {"given": ADJACENCY, "empty": np.eye(N_ARMS, dtype=bool)}.get(case.graph)

    graph = nx.DiGraph()
    graph.add_nodes_from(sorted(ARM_NAMES, reverse=case.is_reversed))
    graph.add_edges_from((ARM_NAMES[i], ARM_NAMES[j]) for i, j in np.argwhere(ADJACENCY))
    return graph


def count_learners(case):
    return N_LEARNERS if case.has_learners and case.learners != "one" else 1


def get_activity(case, name):
    """Return each learner's value of ``activity`` or ``joins``."""
    return ACTIVITY.get(case.activity, {}).get(name, [1] * N_LEARNERS)[: count_learners(case)]


def list_layers(case):
    """Return the parameters of the layers around the environment by name, from the inside out."""
    layers = {}
    if case.has_graph_layer:
        layers["graph_feedback"] = {"graph": make_graph(case)}
    if case.unequal_edges:
        labelled = pd.DataFrame(EDGE_PROBABILITIES, index=ARM_NAMES, columns=ARM_NAMES)
        layers["graph_feedback"]["edge_probability"] = labelled if case.graph == "named" else EDGE_PROBABILITIES
    if case.structure:
        layers["structured"] = {"features": np.eye(N_ARMS)} if case.structure == "features" else {"high": 9.0}
    if case.learners:
        layers["multi_agent"] = {
            "n_learners": count_learners(case),
            "n_bandits": 2 if case.two_bandits else 1,
            "arrival": case.learners if case.has_arrivals else "all",
            "own_share": case.own_share or 1.0,
            "network": "server" if case.messages == "server" else "complete",
            "message_delay": MESSAGE_DELAY if case.messages == "late" else 0,
            "loss": 0.3 if case.messages == "lossy" else 0.0,
            "max_exchanges": case.exchanges or 1,
        }
    if case.activity:
        layers["multi_agent"] |= {name: get_activity(case, name) for name in ("activity", "joins")}
    if case.messages == "unequal links":
        layers["multi_agent"]["active_links"] = LINK_PROBABILITIES
    if case.drawn_network:
        layers["multi_agent"] |= {"network": "erdos_renyi", "edge_probability": 0.7, "draw": "each"}
    if case.logged_rounds is not None:
        layers["warm_start"] = {"rounds": case.logged_rounds}
    return layers


def declare_experiment(case, where, who):
    """Return the experiment that plays an environment and an agent with the layers and options of a case."""
    delays = {key: getattr(case, key) for key in ("delay", "batch_every", "missing", "window")}
    for layer, parameters in list_layers(case).items():
        where = environment(layer, of=where, **parameters)
    where = where.with_parameters(**{key: value for key, value in delays.items() if value is not None})

    if case.wrapper:
        parameters = {"gossip": {"first_phase": 3, "growth": 1.5}}.get(case.wrapper, {})
        who = agent(case.wrapper, **{"sampler" if case.wrapper == "fixed_budget" else "learner": who}, **parameters)

    return Experiment(
        name="composition",
        environments=[where],
        agents=[who],
        horizon=HORIZON,
        replications=case.replications,
        seed=SEED,
        checkpoints=range(1, HORIZON + 1),
        extras=["learners"] * case.has_learners + ["trace", "pulls"] * case.trace,
        shuffle_arms=case.shuffle,
    )


def play_in_memory(experiment):
    return play_here(experiment).to_pandas()


def play(case, folder, runner=play_in_memory):
    """Play the spies of a case with an empty ledger. ``runner(experiment)`` returns the rows of the log."""
    experiment = declare_experiment(case, *register_spies(case, folder))
    probe = nullcontext() if case.is_probed else patch.object(SimulationJob, "_probe")
    Ledger.plays.clear()
    Ledger.agents.clear()
    with probe, warnings.catch_warnings(record=True, action="always") as caught:
        rows = runner(experiment)
    return Run(rows.assign(learner=rows.get("learner", 0)), [str(warning.message) for warning in caught])
