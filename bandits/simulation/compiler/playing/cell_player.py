"""The choice between machine code and Python, for the batches of a cell.

A class plays compiled only after a *pilot*: the cell's first rounds in Python and in machine code, with equal logs and
attributes. If machine code stops later, the batch is played again with that class in Python, which either raises the
user's own error or gives the result.
"""

from __future__ import annotations

import threading
import warnings
from collections.abc import Callable, Hashable, Mapping, Sequence
from contextlib import ExitStack, closing
from functools import partial
from typing import Any

import numpy as np

from ....errors import in_one_line
from ....registry import Entry
from ...cell import Cell
from ...plain.adapter_list import collect_adapters
from ...playing.loop import MIN_LANES
from ..option import list_compiled
from ..program import Program
from ..refusal import NotCompilable
from .adapters import Adapter, convert_adapter, list_objects
from .batch import Batch, Interruption

Log = dict[str, Any]
Play = Callable[..., Log]
"""``play(on_built=...)`` constructs a batch, calls ``on_built()``, and plays the batch."""

_UNEXPECTED_NONE = "None: give the variable a value of its type from the start"  # numba raises a TypeError
_PILOT_ROUNDS = 200
_PILOT_CHECKPOINTS = 10
_MAX_PLAYERS = 256  # the cells whose pilots a process remembers

_lock = threading.RLock()  # cells share programs, whose layouts must not change under a running batch
_players: dict[Hashable, CellPlayer] = {}


def find_player(cell: Cell, n_arms: int, in_python: Play, compiled: Play) -> CellPlayer:
    """Return the player of a cell; after a pilot, unless this process has played one with the same code.

    Args:
        cell: The cell.
        n_arms: The number of arms. Many agents begin with a round for each arm.
        in_python: Plays a batch in the Python loop, given its first replication, its size and its checkpoints.
        compiled: Does the same in the loop that the cell's batches take.
    """
    key = (cell.key, *(entry.target for entry in (*cell.environment.entries, *cell.agent.entries)))
    if key not in _players or not _players[key].is_current():
        rounds = min(cell.horizon, n_arms + _PILOT_ROUNDS)
        pilot = (0, MIN_LANES, tuple(range(rounds, 0, -max(1, rounds // _PILOT_CHECKPOINTS)))[::-1])
        _players[key] = CellPlayer(list_compiled(cell), partial(in_python, *pilot), partial(compiled, *pilot))
        if len(_players) > _MAX_PLAYERS:
            del _players[next(iter(_players))]
    return _players[key]


class CellPlayer:
    """Plays the batches of a cell with as many compiled classes as possible. The constructor plays the pilot."""

    def __init__(self, entries: Sequence[Entry], in_python: Play, compiled: Play) -> None:
        self._entries = {entry.target: entry for entry in entries}
        self._programs: dict[type, Program] = {}
        self._refusals: dict[type, NotCompilable] = {}

        at_start: list[Any] = []
        with collect_adapters() as adapters:
            expected = in_python(on_built=lambda: at_start.extend(adapters))
        for cls in self._entries.keys() & map(type, adapters[len(at_start) :]):
            self._refusals[cls] = NotCompilable("objects that are constructed during a run are not compiled")

        played = {cls: _list_objects_of(cls, at_start) for cls in self._entries}
        actual = self._play(compiled, played)
        if any(not np.array_equal(values, actual[name], equal_nan=True) for name, values in expected.items()):
            self._refuse(self._list_compiled(), NotCompilable(_describe_difference("the log")))

    def is_current(self) -> bool:
        """Return whether the code and the globals are those of the pilot."""
        return all(program.is_current() for program in self._programs.values())

    def play(self, play: Play, first: int, is_trial: bool) -> Log:
        """Play a batch. Say why a class has played in Python: in the first batch, or in the batch that finds out."""
        known = set(self._refusals) if first else set()
        log = self._play(play, {})
        for cls, refusal in self._refusals.items():
            if cls not in known and not is_trial:
                warnings.warn(f"{self._entries[cls].name} plays in Python, because {refusal}", stacklevel=1)
        return log

    def _list_compiled(self) -> list[type]:
        return [cls for cls in self._entries if cls not in self._refusals]

    def _refuse(self, classes: Sequence[type], refusal: NotCompilable) -> None:
        self._refusals |= dict.fromkeys(classes, NotCompilable(refusal.reason, refusal.location))  # without its frames

    def _play(self, play: Play, played: Mapping[type, list[object]]) -> Log:
        """Play a batch until it succeeds. In the pilot, ``played`` has the objects that Python has played."""
        earlier_refusals = self._refusals.copy()
        while classes := self._list_compiled():
            self._suspects = classes
            try:
                return self._try_to_play(play, classes, played)
            except (Exception, Interruption) as error:
                self._blame(error)

        refusals, self._refusals = self._refusals, earlier_refusals
        log = play()  # an error here is the user's own, and says nothing about the compiler
        self._refusals = refusals
        return log

    def _try_to_play(self, play: Play, classes: list[type], played: Mapping[type, list[object]]) -> Log:
        batches: dict[type, Batch] = {}

        def compile_objects() -> None:
            for cls in classes:
                self._suspects = [cls]
                if cls not in self._programs:
                    self._programs[cls] = self._find_program(cls, [*_list_objects_of(cls, adapters), *played[cls]])
                converted = [convert_adapter(adapter) for adapter in adapters if type(adapter) is cls]
                for adapter in converted:
                    self._programs[cls].add_entries(adapter.list_entries(self._programs[cls]))

                batches[cls] = Batch(self._programs[cls])
                heaps.enter_context(closing(batches[cls].heap))
                for adapter in converted:
                    adapter.move_objects(batches[cls])
            self._suspects = classes

        with _lock, collect_adapters() as adapters, ExitStack() as heaps:
            log = play(on_built=compile_objects)
            for cls, batch in batches.items():
                self._suspects = [cls]
                batch.check_shared_state()
                if name := batch.find_difference(played.get(cls, [])):
                    raise NotCompilable(_describe_difference(f"self.{name}"))
        return log

    def _find_program(self, cls: type, examples: list[object]) -> Program:
        """Return the program of another cell if that program fits, and else a new program."""
        known = {player._programs[cls] for player in list(_players.values()) if cls in player._programs}
        fitting = (program for program in known if program.is_current() and program.fits(examples))
        return next(fitting, None) or Program(examples, dict(self._entries[cls].sources))

    def _blame(self, error: BaseException) -> None:
        """Refuse the class whose code has stopped; if that is not known, all classes."""
        stops = {cls: stop for cls, program in self._programs.items() if (stop := program.take_stop())}
        culprits = [cls for cls in self._suspects if cls in stops or self._programs.get(cls, cls) in error.args]
        while error.__cause__ is not None and not isinstance(error, NotCompilable):
            error = error.__cause__

        culprits = culprits or self._suspects
        location = stops.get(culprits[0])
        if isinstance(error, NotCompilable):
            self._refuse(culprits, error)
        elif location is not None:
            met = _UNEXPECTED_NONE if isinstance(error, TypeError) else error
            self._refuse(culprits, NotCompilable(f"its compiled code has stopped at {met}", location))
        elif not isinstance(error, Interruption):
            self._refuse(
                culprits, NotCompilable(f"compiling has failed with {in_one_line(error, 120)}: please report this")
            )


def _list_objects_of(cls: object, adapters: Sequence[Adapter]) -> list[object]:
    return [instance for adapter in adapters if type(adapter) is cls for instance in list_objects(adapter)]


def _describe_difference(subject: str) -> str:
    return f"{subject} differs from Python's in the first rounds: give each variable one type, as in 0.0 for a float"
