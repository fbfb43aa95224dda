"""One run out of runs that were played apart: on other machines, or by the jobs of an array.

Runs of one seed join without a change: a replication is a function of the seed and its number. Runs of several seeds
are pooled: the replications of each seed are numbered on after those of the one before, in cells with keys of their
own. No single seed gives these numbers, so a pooled run can be read, but not resumed or verified.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import pyarrow as pa
import pyarrow.compute as pc

from ..errors import RunFolderError
from ..scheduler.run_jobs import total_timing
from ..simulation.specs import key_of
from ..store.parts import encode, identity, missing_ranges, without_overlaps
from ..store.run_folder import RunFolder

__all__ = ["Merged", "merge"]

_MAY_DIFFER = {"agents", "environments", "replications", "seed"}
_PAIR = ("environment_name", "environment_parameters", "agent_name", "agent_parameters")  # a cell, whatever its seed


class Merged(NamedTuple):
    """What `merge` returns.

    Attributes:
        place: The new run folder.
        cells: Keys of its cells.
        replications: Finished replications of all cells together.
        missing: Those that no part has.
    """

    place: str
    cells: Sequence[str]
    replications: int
    missing: int


def merge(places: Sequence[str | Path], out: str | Path) -> Merged:
    """Write the replications of several runs of one experiment into a new run folder.

    The runs may differ in their replications, agents, environments and seed. With one seed, the whole is the run that
    one machine would have written, and `resume` plays what no part has.

    Args:
        places: Run folders of the parts.
        out: The new run folder.

    Raises:
        RunFolderError: There is nothing to merge, the runs do not belong together, or the folder cannot be written.
    """
    runs = {folder: folder.facts() for folder in map(RunFolder.open, places)}
    _check(runs)
    sizes = _replications_by_seed(runs)
    replications, seed = sum(sizes.values()), "+".join(sizes)
    rows, keys = _cells(runs, sizes)
    pooled = len(sizes) > 1
    if pooled:
        _check_complete(runs, sizes, keys)
    rows = [row | {"replications": replications, "seed": seed} for row in rows]
    facts = _facts(list(runs.values()), keys)
    facts["experiment"] |= {"replications": replications} | ({"seed": seed} if pooled else {})
    cells = pa.Table.from_pylist(rows, next(iter(runs)).cells().schema)
    whole = RunFolder.create(out, facts["experiment"]["name"], facts | {"status": "running"}, cells)
    with whole.locked():
        offset = 0
        for one_seed, size in sizes.items():
            for key, merged_key in keys[one_seed].items():
                _copy(runs, key, whole, merged_key, offset)
            offset += size
        gaps = {row["cell"]: missing_ranges(replications, whole.parts(row["cell"])) for row in rows}
        missing = sum(count for ranges in gaps.values() for _, count in ranges)
        failures = [failure for failure in facts["failures"] if gaps.get(failure["cell"])]
        whole.write_facts(facts | {"status": "part" if missing else "complete", "failures": failures})
    return Merged(whole.place, list(gaps), len(rows) * replications - missing, missing)


def _check(runs: Mapping[RunFolder, Mapping[str, Any]]) -> None:
    """Refuse runs that do not belong together."""
    if not runs:
        raise RunFolderError("name the run folders to merge, such as results/part-*")
    model = max(runs, key=lambda folder: len(_plugin_hashes(runs[folder])))  # others may not need every plug-in
    expected = _settings(runs[model])
    for folder, facts in runs.items():
        if facts["experiment"].get("kind") == "neural":
            raise RunFolderError(f"{folder.place} is a neural run: only runs of agents can be merged")
        if "sequential" in facts:
            raise RunFolderError(
                "runs that --until-separated stopped cannot be merged: each had its own reason to stop"
            )
        if isinstance(facts["experiment"]["seed"], str):
            raise RunFolderError(f"{folder.place} pools several seeds already: merge the runs that it was made of")
        settings = _settings(facts)
        if differing := [name for name in expected | settings if settings.get(name) != expected.get(name)]:
            raise RunFolderError(
                f"{folder.place} and {model.place} differ in {', '.join(differing)}: runs can be merged if they differ "
                "in replications, agents, environments or seed only. 'bandits show A B' reads any runs together"
            )
        same_version = facts["versions"].get("bandits") == runs[model]["versions"].get("bandits")
        if not (same_version and _plugin_hashes(facts) <= _plugin_hashes(runs[model])):
            raise RunFolderError(
                f"{folder.place} and {model.place} were played by different code: a plug-in has changed between them, "
                "or bandits has another version. Play one of them again, with the plug-ins of the other"
            )


def _settings(facts: Mapping[str, Any]) -> dict[str, Any]:
    """What all runs must have in common."""
    declared = {name: value for name, value in facts["experiment"].items() if name not in _MAY_DIFFER}
    return declared | {"streams": facts["streams"]}


def _plugin_hashes(facts: Mapping[str, Any]) -> set[str]:
    """Hashes of the plug-ins that a run began with, and of what they import."""
    return {file["sha256"] for plugin in facts["plugins"] for file in (plugin, *plugin.get("imports", ()))}


def _replications_by_seed(runs: Mapping[RunFolder, Mapping[str, Any]]) -> dict[str, int]:
    """The most replications that a run of each seed declares; seeds are text, as in cells.parquet, and ascend."""
    declared = sorted((facts["experiment"]["seed"], facts["experiment"]["replications"]) for facts in runs.values())
    return {str(seed): replications for seed, replications in declared}


def _cells(
    folders: Iterable[RunFolder], sizes: Mapping[str, int]
) -> tuple[list[dict[str, Any]], dict[str, dict[str, str]]]:
    """The rows of the merged cells.parquet; and for each seed, the key in it of each cell of that seed."""
    pairs: dict[tuple[str, ...], dict[str, dict[str, Any]]] = {}
    for folder in folders:
        for row in folder.cells().to_pylist():
            pairs.setdefault(tuple(row[name] for name in _PAIR), {}).setdefault(row["seed"], row)
    rows: dict[str, dict[str, Any]] = {}
    keys: dict[str, dict[str, str]] = {seed: {} for seed in sizes}
    for by_seed in pairs.values():
        first = next(iter(by_seed.values()))
        label = f"{first['agent']} on {first['environment']}"
        if lacking := [seed for seed in sizes if seed not in by_seed]:
            raise RunFolderError(f"{label} was not played with seed {lacking[0]}: every seed needs every cell")
        if label in rows:
            raise RunFolderError(f"two different cells are called '{label}': give agents or environments own titles")
        pooled = [(by_seed[seed]["cell"], size) for seed, size in sizes.items()]
        key = key_of({"pooled": pooled}) if len(pooled) > 1 else first["cell"]
        rows[label] = first | {"cell": key}
        for seed, row in by_seed.items():
            keys[seed][row["cell"]] = key
    return list(rows.values()), keys


def _check_complete(
    folders: Iterable[RunFolder], sizes: Mapping[str, int], keys: Mapping[str, Mapping[str, str]]
) -> None:
    """Refuse to pool what has gaps: nothing could fill them later."""
    for seed, size in sizes.items():
        for key in keys[seed]:
            if missing_ranges(size, [part for folder in folders for part in folder.parts(key)]):
                raise RunFolderError(
                    f"replications of seed {seed} are missing, and a run of several seeds cannot be resumed: "
                    "'bandits resume' the runs of that seed first"
                )


def _facts(runs: Sequence[Mapping[str, Any]], keys: Mapping[str, Mapping[str, str]]) -> dict[str, Any]:
    """What run.json says of all runs together."""
    merged_key = {key: merged for of_seed in keys.values() for key, merged in of_seed.items()}
    declared = {name: _union(facts["experiment"][name] for facts in runs) for name in ("environments", "agents")}
    latest_calls = [(facts.get("resumed") or [facts])[-1] for facts in runs]
    return {name: value for name, value in runs[0].items() if name not in ("part", "resumed")} | {
        "experiment": runs[0]["experiment"] | declared,
        "left_out": _union(facts["left_out"] for facts in runs),
        "failures": _union(facts["failures"] for facts in runs),
        "timing": total_timing((merged_key[key], spent) for facts in runs for key, spent in facts["timing"].items()),
        "plugins": list({plugin["sha256"]: plugin for call in latest_calls for plugin in call["plugins"]}.values()),
        "code": sorted(_union(facts.get("code", ["unknown"]) for facts in runs)),
        "wall_s": max(facts.get("wall_s", 0.0) for facts in runs),
    }


def _union(lists: Iterable[Sequence[Any]]) -> list[Any]:
    """The items of lists of plain data, each once, in their order."""
    return list({repr(item): item for items in lists for item in items}.values())


def _copy(folders: Iterable[RunFolder], key: str, whole: RunFolder, merged_key: str, offset: int) -> None:
    """Copy the log of a cell from the folders that have some of it, with ``offset`` added to its replications."""
    parts = [(part, folder) for folder in folders for part in folder.parts(key)]
    source = {part.path: folder for part, folder in parts}
    for part in without_overlaps(part for part, _ in parts):
        folder = source[part.path]
        if merged_key == key and part.first == part.file_first:
            data = folder.read(part.path)
        else:
            rows = folder.read_part(part)
            numbers = pc.add(rows["replication"], pa.scalar(offset, pa.int32()))
            rows = rows.set_column(rows.column_names.index("replication"), "replication", numbers)
            data = encode(rows, identity(merged_key, part.first + offset, part.count))
        whole.write_part(merged_key, part.first + offset, part.count, data)
