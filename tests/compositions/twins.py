"""Twins: a case with a change that must leave its log as it is."""

import tempfile
from dataclasses import replace
from pathlib import Path

from bandits import load
from bandits.runs import resume, start
from bandits.scheduler.settings import Settings

from .laws import are_same
from .playing import play_in_memory

_COMPARED_COLUMNS = ("reward", "regret", "answer", "simple_regret", "n_steps", "counts")
_CHANGES = {
    "reversed": {"is_reversed": True},  # the order of all parameters, and of a graph's nodes
    "larger batch": {"replications": 5},
    "trace": {"trace": True},
    "delay 0": {"delay": 0},
    "missing 0": {"missing": 0.0},
    "batch_every 1": {"batch_every": 1},
    "long window": {"window": 1000},
    "empty graph": {"graph": "empty"},
    "true structure": {"structure": "bounds"},
}


def make_twin(case):
    """Return the twin of a case; None if there is none, or if the twin's setting is not neutral in this case."""
    changes = _CHANGES.get(case.twin, {})
    if any(getattr(case, name) for name in changes if name != "replications"):
        return None
    if case.twin == "empty graph" and case.outcomes not in ("without step", "fee"):  # the graph logs another draw
        return None
    if case.twin == "sweep":
        changes = {"missing": case.missing or 0.0}
    return case.twin and replace(case, **changes)


def play_in_sweep(experiment):
    """Play the first cell of a sweep whose first value is the present one."""
    (where,) = experiment.environments
    swept = experiment.sweep(f"{where.name}.missing", [where.given["missing"], 0.5])
    return play_in_memory(swept.replace(environments=swept.environments[:1]))


def play_and_resume(experiment):
    """Store a run of one replication, and let `resume` add the others."""
    in_this_process = Settings(debug=True)
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "run")
        start(experiment.replace(replications=1), path, in_this_process)
        resume(path, in_this_process, replications=experiment.replications)
        return load(path).to_pandas()


def play_on_ray(experiment):
    """Play each replication as a batch of its own, on a local cluster."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "run")
        start(experiment, path, Settings(backend="ray", workers=1), batch=1)
        return load(path).to_pandas()


RUNNERS = {"on ray": play_on_ray, "sweep": play_in_sweep, "resumed": play_and_resume}


def list_changed_columns(rows, twin_rows):
    """Return the columns in which the twin's log differs, in the replications that both have."""
    twin_rows = twin_rows[twin_rows["replication"] <= rows["replication"].max()]
    names = [name for name in _COMPARED_COLUMNS if name in rows]
    return {
        f"twin.{name}" for name in names if name not in twin_rows or not are_same([*rows[name]], [*twin_rows[name]])
    }
