"""Several runs read as one log: they may differ in agents, environments, replications and seed.

Cells with the same key become one cell. Cells that differ only in the seed are also pooled, since their replications
are independent draws from one distribution. Before that, `run_comparison` has set apart the cells whose code or inputs
differ. Other cells with equal labels get a distinguishing suffix.
`bandits merge` writes the same cells into one folder.
"""

import json
import math
from collections import Counter
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import accumulate
from typing import Any

import numpy as np

from ....errors import RunFolderError
from ....simulation.specs.releases import find_parent
from ....simulation.specs.spec.keys import BINDING
from ....store.migrations.releases import find_equivalent_release
from ....store.migrations.versions import infer_versions
from ....store.run_record import RecordLike, RunRecord, list_plugin_files
from ....text.labels import add_tag, round_labels
from ..cells import CellInfo, Source
from ..grouping import group_by
from ..sweeps.tuned_agents import label_tuned_agents
from .horizons import format_horizon


def as_one_run(
    cells: Iterable[CellInfo], runs: Mapping[str, RecordLike] | None = None, in_memory: Container[str] = ()
) -> list[CellInfo]:
    """Combine the cells of several runs without duplicates, and give the cells distinct labels.

    Args:
        cells: Cells of all runs.
        runs: The contents of run.json, by run folder. If omitted, seeds are not pooled.
        in_memory: The runs that have no folder, and so no record of the user's code.
    """
    records = {run: RunRecord.of(facts) for run, facts in (runs or {}).items()}
    setups = {run: _make_setup_key(record) for run, record in records.items() if not record.is_archive}

    def setup(cell: CellInfo) -> str:
        """Return a key that is equal for cells whose seeds may be pooled.

        Replays of a click log are never pooled: each seed has its own halves, and more replays add no data. Nor
        is the user's code in memory, which may have been edited between two calls.
        """
        has_own_code = BINDING in {*cell.agent_versions, *cell.environment_versions}
        if cell.regret_unknown or (has_own_code and cell.run in in_memory):
            return cell.key
        return setups.get(cell.run, cell.run) + cell.key.partition(" ")[2]  # the tag of a cell that was set apart

    labelled = _label_environments(join_cells(infer_versions(list(cells), records, find_parent), setup))
    tuned_labels = label_tuned_agents(labelled)
    labelled = _label_agents(labelled)
    rounded = round_labels({cell.get_label("agent") for cell in labelled})
    for k, cell in enumerate(labelled):
        if cell.key in tuned_labels:
            short = replace(cell, agent=rounded[cell.agent])  # the cell keeps the parts of its former labels
            labelled[k] = replace(short, agent=tuned_labels[cell.key], tuned_as=(cell.agent, short.agent))
    return _label_agents(labelled)


def join_cells(cells: Iterable[CellInfo], setup: Callable[[CellInfo], str] = lambda cell: "") -> list[CellInfo]:
    """Join the cells of several runs: drop repeats, and pool cells that differ only in their seed under the first key.

    Args:
        cells: Cells of all runs.
        setup: Returns a key for a cell. Only cells with equal keys are pooled.

    Raises:
        RunFolderError: Two versions of a parent class have played one cell.
    """
    unique: dict[str, CellInfo] = {}
    for cell in cells:
        first = unique.setdefault(cell.key, cell)
        _check_parents(first, cell)
        replications = max(first.replications, cell.replications)
        unique[cell.key] = replace(
            first, replications=replications, coordinates={**cell.coordinates, **first.coordinates}
        )
    environments = group_by(unique.values(), lambda cell: cell.environment_identity).values()
    pooled = {cell.key: cell for group in environments for cell in _pool_seeds(group, setup)}
    return [pooled[key] for key in unique if key in pooled]


def _check_parents(first: CellInfo, second: CellInfo) -> None:
    """Reject two parts of a cell played by different versions of a parent class, which old keys do not record."""
    for kind in ("agent", "environment"):
        for name, version in first.versions_of(kind).items():
            other = second.versions_of(kind).get(name, version)
            if name != first.name_of(kind) and other != version:
                raise RunFolderError(
                    f"{first.name_of(kind)} builds on version {version} of {name} in {first.run}, and on version "
                    f"{other} in {second.run}: read the runs one by one, or complete one with 'bandits resume'"
                )


def combine_records(runs: Sequence[RunRecord], *, finished: bool) -> RunRecord:
    """Combine the run.json of several runs: the entries of the first run, with the failures of all runs.

    Args:
        runs: The contents of each run.json.
        finished: Whether the runs together have all replications.
    """
    combined = runs[0].copy()
    combined.seed = ", ".join(dict.fromkeys(str(run.seed) for run in runs))
    combined.status = "complete" if finished else "incomplete"
    combined.wall_s = sum(run.wall_s for run in runs)
    combined.failures = union(run.failures for run in runs)
    combined.left_out = union(run.left_out for run in runs)
    if titles := union(run.titles for run in runs):
        combined.titles = titles
    return combined


def union(lists: Iterable[Sequence[Any]]) -> list[Any]:
    """Concatenate lists of plain data, keeping the first occurrence of each item."""
    return list({repr(item): item for items in lists for item in items}.values())


def plugin_hashes(run: RecordLike) -> set[str]:
    """Return the hashes of the plug-ins that a run began with, and of the files that the plug-ins import."""
    return {str(file.get("sha256")) for file in list_plugin_files(RunRecord.of(run).plugins)}


def _make_setup_key(run: RunRecord) -> str:
    """Return the settings outside cells.parquet that define a cell: options of the run, and the code that played."""
    options = sorted(run.extras), bool(run.shuffles_arms)
    return json.dumps([options, find_equivalent_release(run.first_release), sorted(plugin_hashes(run))])


def _pool_seeds(cells: Sequence[CellInfo], setup: Callable[[CellInfo], str]) -> list[CellInfo]:
    """Pool the cells of one environment that differ only in their seed.

    Replications are numbered consecutively across seeds, with the same offsets in all cells. Equal replication numbers
    therefore still mean common random numbers.
    """

    def identity(cell: CellInfo) -> Any:
        agent = cell.agent_name, json.dumps([cell.agent_parameters, cell.agent_versions], sort_keys=True)
        return agent, cell.checkpoints.tobytes(), cell.block, cell.streams, setup(cell)

    groups = [{cell.seed: cell for cell in group} for group in group_by(cells, identity).values()]
    merged = any("+" in cell.seed for cell in cells)  # a merged cell may hold the seed of another run
    if merged or len(groups) == len(cells) or sum(map(len, groups)) < len(cells):
        return list(cells)

    by_seed = group_by(sorted(cells, key=lambda cell: int(cell.seed)), lambda cell: cell.seed)
    sizes = [max(cell.replications for cell in group) for group in by_seed.values()]
    offsets = dict(zip(by_seed, accumulate(sizes, initial=0), strict=False))
    shared_seed = next((seed for seed in by_seed if all(seed in group for group in groups)), "")
    return [_pool_cells(group, offsets, shared_seed) for group in groups]


def _pool_cells(by_seed: Mapping[str, CellInfo], offsets: Mapping[str, int], shared_seed: str) -> CellInfo:
    """Pool cells that differ only in their seed. The result has a bound if all seeds have the same bound."""
    first, *others = cells = list(by_seed.values())
    sources = tuple(Source(by_seed[seed].key, seed, offset) for seed, offset in offsets.items() if seed in by_seed)
    bounds = {None if cell.bound is None else cell.bound.constants.tobytes() for cell in cells}
    if len(bounds) > 1 or any(cell.fewest_samples != first.fewest_samples for cell in others):
        constant = first.bound_constant if len(bounds) == 1 else math.nan
        first = replace(first, bound=None, more_bounds=(), fewest_samples=None, bound_constant=constant)
    if any(cell.upper_bound != first.upper_bound for cell in others):
        first = replace(first, upper_bound=None)

    return replace(
        first,
        seed="+".join(source.seed for source in sources),
        shared_seed=shared_seed,
        pooled=sources,
        replications=sum(cell.replications for cell in cells),
        seconds=float(np.mean([cell.seconds for cell in cells])),
    )


def _label_environments(cells: Sequence[CellInfo]) -> list[CellInfo]:
    """Give equal environments the first run's label. If different environments share a label, append the run's name."""
    representatives = {key: group[0] for key, group in group_by(cells, lambda cell: cell.environment_identity).items()}
    label_counts = Counter(cell.environment for cell in representatives.values())
    labels = {}
    for key, cell in representatives.items():
        labels[key] = cell.get_label("environment")
        if label_counts[cell.environment] > 1:
            labels[key] = add_tag(labels[key], f" ({_get_run_name(cell)})")
    return [replace(cell, environment=labels[cell.environment_identity]) for cell in cells]


def _label_agents(cells: Sequence[CellInfo]) -> list[CellInfo]:
    same_name_cells = group_by(cells, lambda cell: (cell.environment, cell.agent))
    return [_label_agent(cell, same_name_cells[cell.environment, cell.agent]) for cell in cells]


def _label_agent(cell: CellInfo, same_name_cells: Sequence[CellInfo]) -> CellInfo:
    """Append the horizon, seed or run to an agent's label, if several cells on one environment share the label."""
    if len(same_name_cells) == 1:
        return cell
    tags: list[Callable[[CellInfo], str]] = [
        format_horizon,
        lambda cell: f"seed {cell.seed}",
        _get_run_name,
        lambda cell: cell.run,
        lambda cell: cell.key,
    ]
    tag = next(tag for tag in tags if len(set(map(tag, same_name_cells))) == len(same_name_cells))
    return replace(cell, agent=add_tag(cell.get_label("agent"), f" ({tag(cell)})"))


def _get_run_name(cell: CellInfo) -> str:
    return cell.run.rstrip("/").rpartition("/")[2]
