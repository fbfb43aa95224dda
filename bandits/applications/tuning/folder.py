"""The folder of a search: its declaration in search.json, and every evaluation in tries.csv."""

from __future__ import annotations

import csv
import hashlib
import inspect
import io
import json
import warnings
from collections import defaultdict, deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from ...errors import RunFolderError
from ...runs.provenance import versions
from ...text.csv_cells import csv_cell
from .command import Command
from .process import as_typed

COLUMNS = ("value", "seconds", "error")  # of a try, beside its settings
FORMAT = 2  # a folder without one was begun by version 0.2.0
LARGEST_SCRIPT = 2**20  # bytes; a larger file that a command names is not compared


def is_of_first_format(out: str | Path | None) -> bool:
    """Whether version 0.2.0 began a search there. It goes on with that version's values and starting points."""
    return out is not None and "format" not in (_declaration_in(Path(out)) or {"format": FORMAT})


class SearchFolder:
    """The tries of a folder, if there is one.

    Args:
        out: The folder, or None.
        declared: What must be the same for a search to go on, beside its objective.
        function: The objective.
        any_order: Whether a stored try is found by its settings, wherever it stands. Else they must come in order.

    Raises:
        RunFolderError: The folder holds something else, or cannot be written.
    """

    def __init__(
        self,
        out: str | Path | None,
        declared: Mapping[str, Any],
        function: Callable[..., float],
        any_order: bool = False,
    ) -> None:
        self._file = None if out is None else Path(out) / "tries.csv"
        self._rows = deque[tuple[list[str], float, float, str]]()
        self._by_cells = defaultdict[tuple[object, ...], deque[tuple[float, float, str]]](deque)
        if self._file is None:
            return
        folder = self._file.parent
        objective, code = _described(function)
        declared = {**declared, **objective}
        stored = _declaration_in(folder)
        self._versions: Mapping[str, str] = (stored or {}).get("versions", {})
        try:
            if stored is None:
                folder.mkdir(parents=True, exist_ok=True)
                if any(folder.iterdir()):
                    raise RunFolderError(f"{folder} is not empty, and holds no search: choose a new folder")
                self.write(*declared["settings"], *COLUMNS)
                stored = {"format": FORMAT, "versions": versions()}
            else:
                _compare(folder, stored, declared, code)
                self._read(self._file, len(declared["settings"]))
            if (whole := declared | {"code": code} | stored) != stored:
                (folder / "search.json").write_text(json.dumps(whole, indent=1), encoding="utf-8")
        except OSError as error:
            raise RunFolderError(f"cannot use {error.filename}: {error.strerror}. Choose another folder") from error
        while any_order and self._rows:
            row = self._rows.popleft()
            self._by_cells[tuple(row[0])].append(row[1:])

    def _read(self, file: Path, n_settings: int) -> None:
        """A last line that a killed search left unfinished is cut off, and tried again."""
        content = file.read_bytes()
        whole = content[: content.rfind(b"\n") + 1]
        try:
            _, *rows = filter(None, csv.reader(io.StringIO(whole.decode("utf-8"), newline="")))
            for row in rows:
                value, seconds, error = row[n_settings:]
                self._rows.append((row[:n_settings], float(value), float(seconds), error))
        except (ValueError, csv.Error) as error:
            raise RunFolderError(f"{file} is damaged at try {len(self._rows) + 1}: choose a new folder") from error
        if whole != content:
            with file.open("r+b") as stream:
                stream.truncate(len(whole))

    def has_next(self, settings: Mapping[str, Any]) -> bool:
        """Whether the next stored try has these settings."""
        texts = map(str, settings.values())
        return bool(self._rows) and all(
            cell in (text, csv_cell(text)) for cell, text in zip(self._rows[0][0], texts, strict=True)
        )

    def take(self, settings: Mapping[str, Any]) -> tuple[float, float, str] | None:
        """Value, seconds and error of the next stored try, which must have these settings; None after the last."""
        if found := self._by_cells.get(tuple(csv_cell(str(value)) for value in settings.values())):
            return found.popleft()
        if self.has_next(settings):
            return self._rows.popleft()[1:]
        if not self._rows:
            return None
        then = [f"{name} {was}" for name, was in self._versions.items() if versions().get(name, was) != was]
        remedy = f"It began with {', '.join(then)}: install that, or choose" if then else "Choose"
        raise RunFolderError(
            f"cannot resume from {self._file}: the optimiser proposes different points from those stored. {remedy} a "
            "new folder"
        )

    def write(self, *cells: Any) -> None:
        """Add a line."""
        if self._file is not None:
            with self._file.open("a", encoding="utf-8", newline="") as stream:
                csv.writer(stream).writerow(csv_cell(str(cell)) for cell in cells)


def _declaration_in(folder: Path) -> dict[str, Any] | None:
    file = folder / "search.json"
    try:
        return dict(json.loads(file.read_text(encoding="utf-8"))) if file.is_file() else None
    except (OSError, ValueError, TypeError) as error:
        raise RunFolderError(f"cannot read {file}: {error}. Choose a new folder") from error


def _compare(folder: Path, stored: Mapping[str, Any], declared: Mapping[str, Any], code: Mapping[str, str]) -> None:
    """Refuse another search. Edited code gets a warning only: the edit may be a comment, or the file an output."""
    for name, now in declared.items():
        if (then := stored.get(name, now)) != now:
            raise RunFolderError(
                f"{folder} holds another search, with {name} {then!r} instead of {now!r}: choose a new folder"
            )
    if changed := [name for name, then in stored.get("code", {}).items() if code.get(name, then) != then]:
        warnings.warn(
            f"{changed[0]} has changed since the search in {folder} began. If that changes values, old and new ones "
            "are mixed: choose a new folder",
            stacklevel=4,
        )


def _described(function: Callable[..., float]) -> tuple[dict[str, Any], dict[str, str]]:
    """What names an objective, and hashes of its code: a function's source, or the files that a command names."""
    sources: dict[str, bytes] = {}
    fixed: list[str] = []
    if isinstance(function, Command):
        for word in function.words():
            with suppress(OSError, ValueError):
                if Path(word).is_file() and Path(word).stat().st_size <= LARGEST_SCRIPT:
                    sources[word] = Path(word).read_bytes()
        objective = {"objective": as_typed(function.words()), "metric": function.metric}
    else:
        while isinstance(function := inspect.unwrap(function), partial):
            given = [*(("", v) for v in function.args), *((f"{k}=", v) for k, v in function.keywords.items())]
            fixed += [f"{key}{value!r}" for key, value in given if isinstance(value, str | int | float)]
            function = function.func
        name = getattr(function, "__name__", type(function).__name__)
        with suppress(OSError, TypeError):
            if name != "<lambda>":  # its source is the whole line, with the budget in it
                sources[f"{name}()"] = inspect.getsource(function).encode()
        objective = {"objective": f"{name}({', '.join(fixed)})"}
    return objective, {name: hashlib.sha256(source).hexdigest() for name, source in sources.items()}
