"""The stored warnings of cells and trials, as the lines that stand beside their results. See `bandits.doubts`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ...doubts import mask_numbers
from ...io.store.run_folder import RunFolder
from ...text.wording import count, join_first_names
from .cells import CellInfo, expand_instances
from .grouping import group_by
from .trials.variants import TrialFacts


class _Subject(NamedTuple):
    """A cell or trial with its warnings. A trial has no environment."""

    method: str
    environment: str
    texts: Sequence[str]


def list_warnings(cells: Sequence[CellInfo | TrialFacts], folders: Sequence[RunFolder]) -> list[str]:
    """Return a line for each warning on these cells, however many cells of a sweep have that warning."""
    subjects = list(_list_subjects(cells, folders))
    warned = [(text, subject) for subject in subjects for text in subject.texts]
    lines = []
    for group in group_by(warned, lambda pair: mask_numbers(pair[0])).values():
        names = _name_subjects([subject for _, subject in group], subjects)
        text = group[0][0]
        if any(other != text for other, _ in group):
            names += ", for example"
        lines.append(f"Warning: {names}: {text}{'' if text.endswith(('.', '?')) else '.'}")
    return lines


def _list_subjects(cells: Sequence[CellInfo | TrialFacts], folders: Sequence[RunFolder]) -> Iterator[_Subject]:
    """Yield each cell with the warnings of its plan, from cells.parquet, and of its play, from run.json."""
    played = {folder.place: folder.read_record().warnings for folder in folders}
    for cell in cells:
        if isinstance(cell, TrialFacts):
            yield _Subject(cell.trial, "", [*(cell.warnings or ()), *played.get(cell.run, {}).get(cell.key, ())])
            continue
        for instance in expand_instances([cell]):
            texts = [text for run in played.values() for part in instance.sources for text in run.get(part.cell, ())]
            yield _Subject(cell.agent, instance.environment, [*instance.warnings, *texts])


def _name_subjects(warned: Sequence[_Subject], subjects: Sequence[_Subject]) -> str:
    """Name the agents and their environments, or the trials."""
    methods = list(dict.fromkeys(subject.method for subject in warned))
    environment, *others = dict.fromkeys(subject.environment for subject in warned)
    names = join_first_names(methods, "and")
    if len(methods) == len({subject.method for subject in subjects}) > 1:
        names = "all agents" if environment else "all trials"
    if others:
        return f"{names} on {environment} and {count(len(others), 'more environment')}"
    return f"{names} on {environment}" if environment else names
