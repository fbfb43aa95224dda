"""Snapshot isolation for readers: a view of a run folder that later updates do not change."""

from __future__ import annotations

from collections import defaultdict
from pathlib import Path
from typing import Any

import pyarrow as pa
from pyarrow import fs

from ...errors import RunFolderError
from .parts import Part
from .run_folder import RunFolder

_Files = set[tuple[str, int, int | None]]  # name, size and time, which all survive a move to ``replaced``


class RunView(RunFolder):
    """A run for reading. The view grows as the run goes on, and follows files that an update moves to ``replaced``.

    Args:
        place: Path or URI of the run folder.
        beside_others: Whether other runs are read with this run. Replaced results then get distinct keys and
            labels.
    """

    def __init__(self, place: str | Path, *, beside_others: bool = False) -> None:
        super().__init__(place)
        self._facts = super().facts()
        self._archives = self.replaced()
        self._known = self._list_files("log")

        self._tag = ""
        is_neural = self._facts["experiment"].get("kind") == "neural"  # trials of two runs are never joined
        if beside_others and self._facts.get("role") == "replaced" and not is_neural:
            self._tag = f" (replaced/{self.path.name})"

    def facts(self) -> dict[str, Any]:
        """Return the entries of run.json, as of before any update."""
        self._is_updated()
        return self._facts | {"timing": {key + self._tag: spent for key, spent in self._facts["timing"].items()}}

    def cells(self) -> pa.Table:
        """Read cells.parquet."""
        cells = super().cells()
        for name in ("cell", "agent") if self._tag else ():
            tagged = pa.array([text + self._tag for text in cells[name].to_pylist()], pa.string())
            cells = cells.set_column(cells.column_names.index(name), name, tagged)
        return cells

    def listed(self, cell: str) -> list[Part]:
        """Return the parts of a cell, from the run's log or from an archive.

        Raises:
            RunFolderError: An update has replaced the parts, which are in no archive either.
        """
        if not cell.endswith(self._tag):
            return []

        name = f"cell={cell.removesuffix(self._tag)}"
        folder = f"log/{name}"
        present = self._list_files(folder)[name]
        if present != self._known[name] and not self._is_updated():
            self._known[name] = present

        known = self._known[name]
        if not known <= present:
            archived = (f"replaced/{number}/log/{name}" for number in self.replaced())
            folder = next((candidate for candidate in archived if known <= self._list_files(candidate)[name]), "")
        if not folder:
            raise RunFolderError(f"an update of {self.place} has replaced the results of this log: load the run again")
        return sorted(part for file, _, _ in known if (part := Part.named(folder, file)))

    def _is_updated(self) -> bool:
        """Return whether the study has been run into the folder again. If not, take note of the latest run.json."""
        facts = super().facts()
        if facts.get("id") != self._facts.get("id") or set(self.replaced()).difference(self._archives):
            return True
        self._facts = facts
        return False

    def _list_files(self, below: str) -> defaultdict[str, _Files]:
        """Return the Parquet files below a folder, by the name of each file's parent folder."""
        files: defaultdict[str, _Files] = defaultdict(set)
        for entry in self._list_entries(below, recursive=True):
            if entry.type == fs.FileType.File and entry.extension == "parquet":
                files[entry.path.split("/")[-2]].add((entry.base_name, entry.size, entry.mtime_ns))
        return files
