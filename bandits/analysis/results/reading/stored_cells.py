"""Reading the metadata of cells from cells.parquet and run.json. A missing column counts as empty."""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cache
from typing import Any

import numpy as np
import pyarrow as pa

from ....store.large_values import list_rows
from ....store.migrations.labels import list_tuned_paths
from ....store.migrations.rows import complete_cell_row
from ....store.run_entries import TuningEntry
from ....text.label_json import decode_label
from ..cells import CellInfo, flatten_nested
from ..grouping import group_by
from .stored_bounds import read_main_bound, read_more_bounds

type CellTable = pa.Table | list[dict[str, Any]]  # cells.parquet, or its rows


def read_facts(table: CellTable, timing: Mapping[str, Any], run: str = "", streams: int = 0) -> list[CellInfo]:
    """Convert each row of cells.parquet to a `CellInfo`. ``timing`` and ``streams`` come from run.json."""
    parse = cache(json.loads)  # cells with equal parameters share their arrays
    decode = cache(decode_label)
    rows = [complete_cell_row(row, flatten_nested) for row in (table if isinstance(table, list) else list_rows(table))]
    quantities: dict[str, dict[tuple[str, str], float]] = {}  # the cells of an environment compute each once
    cells = [
        CellInfo(
            cell=row["cell"],
            environment=decode(row["environment"], row.get("environment_parts")),
            agent=decode(row["agent"], row.get("agent_parts")),
            environment_name=row["environment_name"],
            agent_name=row["agent_name"],
            horizon=row["horizon"],
            checkpoints=np.array(row["checkpoints"], dtype=np.int64),
            replications=row["replications"],
            bound=(bound := read_main_bound(row)),
            bound_constant=None if bound is None else bound.constant,
            bound_status=row.get("bound_status") or "proved",
            seconds=seconds_each(timing, row["cell"]),
            python_replications=timing.get(row["cell"], {}).get("python_replications"),
            more_bounds=read_more_bounds(row),
            n_learners=row.get("n_learners"),
            learners=row.get("learners") or 1,
            seed=row["seed"],
            environment_parameters=read_key_parameters(row, "environment_", parse),
            agent_parameters=read_key_parameters(row, "agent_", parse),
            run=run,
            streams=streams,
            shares_outside_network=row.get("shares_outside_network"),
            fewest_samples=row.get("fewest_samples"),
            regret_unknown=bool(row.get("regret_unknown")),
            note=row.get("note"),
            block=row.get("block") or 1,
            upper_bound=row.get("upper_bound"),
            upper_bound_status=row.get("upper_bound_status") or "proved",
            assignment=tuple(row.get("assignment") or ()),
            metric=row.get("metric"),
            uniform_regret=row.get("uniform_regret"),
            n_arms=row.get("n_arms"),
            arm_names=tuple(row["arm_names"] or ()),
            n_features=row["n_features"],
            assumptions=json.loads(row.get("assumptions") or "{}"),
            warnings=row.get("warnings") or (),
            fixed_budget=bool(row.get("fixed_budget")),
            environment_versions=json.loads(row.get("environment_versions") or "{}"),
            agent_versions=json.loads(row.get("agent_versions") or "{}"),
            coordinates=_read_coordinates(row),
            quantities=quantities.setdefault(row["environment"], {}),
        )
        for row in rows
    ]

    return _add_version_parameters(_add_version_parameters(cells, "agent"), "environment")


def _read_coordinates(row: Mapping[str, Any]) -> dict[str, Any]:
    stored = {kind: json.loads(row.get(f"{kind}_coordinates") or "{}") for kind in ("environment", "agent")}
    return {f"{kind}.{name}": value for kind, values in stored.items() for name, value in values.items()}


def read_key_parameters(
    row: Mapping[str, Any], prefix: str = "", parse: Callable[[str], Any] = json.loads
) -> dict[str, Any]:
    """Return the parameters of a cell's key. Without their own column, as for a training, all parameters count."""
    return dict(parse(row.get(f"{prefix}key_parameters") or row[f"{prefix}parameters"]))


def mark_joint_sweeps(cells: Sequence[CellInfo], tied: Sequence[Sequence[Mapping[str, Any]]]) -> list[CellInfo]:
    """Tell the cells of a run which parameters change together, from the experiment's ``tied``."""
    names = [{target.rpartition(".")[2] for row in rows for target in row} for rows in tied]
    return [replace(cell, tied=names) for cell in cells]


def mark_tuned(cells: Sequence[CellInfo], tuning: TuningEntry | None) -> list[CellInfo]:
    """Tell the cells of a run which parameters ``--tune`` has chosen."""
    labels = {cell.agent: cell.get_label("agent") for cell in cells}
    choices = tuning["agents"] if tuning else ()
    tuned = {choice["chosen"]: list_tuned_paths(choice, labels.get(choice["chosen"], "")) for choice in choices}
    return [replace(cell, tuned=tuned[cell.agent]) if cell.agent in tuned else cell for cell in cells]


def _add_version_parameters(cells: list[CellInfo], kind: str) -> list[CellInfo]:
    """Add ``version`` to the parameters of each agent or environment run in several versions, all else equal."""
    by_name = group_by(cells, lambda cell: cell.name_of(kind))
    compared_names = {name for name, group in by_name.items() if _compares_versions(group, kind)}

    def add_version(cell: CellInfo) -> CellInfo:
        if cell.name_of(kind) not in compared_names:
            return cell
        parameters = {"version": _get_version(cell, kind), **cell.parameters_of(kind)}
        if kind == "agent":
            return replace(cell, agent_parameters=parameters)
        return replace(cell, environment_parameters=parameters)

    return [add_version(cell) for cell in cells]


def _get_version(cell: CellInfo, kind: str) -> int | None:
    return cell.versions_of(kind).get(cell.name_of(kind))


def _compares_versions(cells: Sequence[CellInfo], kind: str) -> bool:
    if len({_get_version(cell, kind) for cell in cells} - {None}) < 2:
        return False
    settings = group_by(cells, lambda cell: json.dumps(cell.parameters_of(kind), sort_keys=True)).values()
    return any(len({_get_version(cell, kind) for cell in group}) > 1 for group in settings)


def seconds_each(timing: Mapping[str, Any], cell: str) -> float:
    """Return the seconds per replication of a cell, from the timing in run.json; NaN if unknown.

    This is the processor time of play. A cell that reports no play, such as a training, has the wall time of its tasks.
    """
    cell_timing = timing.get(cell, {})
    if cell_timing.get("play_replications"):
        return float(cell_timing["play_seconds"] / cell_timing["play_replications"])
    if not cell_timing.get("replications"):
        return float("nan")
    return float(cell_timing["seconds"] / cell_timing["replications"])
