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
from ..class_compiler import ClassCompiler
from ..option import list_compiled
from ..refusal import NotCompilable
from .adapters import Adapter, convert_adapter, list_objects
from .compiled_objects import CompiledObjects, Interruption

Log = dict[str, Any]
Play = Callable[..., Log]
"""``play(on_built=...)`` constructs a batch, calls ``on_built()``, and plays the batch."""

_UNEXPECTED_NONE = "None: give the variable a value of its type from the start"  # numba raises a TypeError
_PILOT_ROUNDS = 200
_PILOT_CHECKPOINTS = 10
_MAX_PLAYERS = 256  # the cells whose pilots a process remembers

_lock = threading.RLock()  # cells share compilers, whose layouts must not change under a running batch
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
        self._compilers: dict[type, ClassCompiler] = {}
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
        return all(compiler.is_current() for compiler in self._compilers.values())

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
        compiled_objects: dict[type, CompiledObjects] = {}

        def compile_objects() -> None:
            for cls in classes:
                self._suspects = [cls]
                if cls not in self._compilers:
                    self._compilers[cls] = self._find_compiler(cls, [*_list_objects_of(cls, adapters), *played[cls]])
                converted = [convert_adapter(adapter) for adapter in adapters if type(adapter) is cls]
                for adapter in converted:
                    self._compilers[cls].add_entries(adapter.list_entries(self._compilers[cls]))

                compiled_objects[cls] = CompiledObjects(self._compilers[cls])
                heaps.enter_context(closing(compiled_objects[cls].heap))
                for adapter in converted:
                    adapter.move_objects(compiled_objects[cls])
            self._suspects = classes

        with _lock, collect_adapters() as adapters, ExitStack() as heaps:
            log = play(on_built=compile_objects)
            for cls, objects in compiled_objects.items():
                self._suspects = [cls]
                objects.check_shared_state()
                if name := objects.find_difference(played.get(cls, [])):
                    raise NotCompilable(_describe_difference(f"self.{name}"))
        return log

    def _find_compiler(self, cls: type, examples: list[object]) -> ClassCompiler:
        """Return the compiler of another cell if that compiler fits, and else a new compiler."""
        known = {player._compilers[cls] for player in list(_players.values()) if cls in player._compilers}
        fitting = (compiler for compiler in known if compiler.is_current() and compiler.fits(examples))
        return next(fitting, None) or ClassCompiler(examples, dict(self._entries[cls].sources))

    def _blame(self, error: BaseException) -> None:
        """Refuse the class whose code has stopped; if that is not known, all classes."""
        stops = {cls: stop for cls, compiler in self._compilers.items() if (stop := compiler.take_stop())}
        culprits = [cls for cls in self._suspects if cls in stops or self._compilers.get(cls, cls) in error.args]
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
