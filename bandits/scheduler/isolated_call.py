"""Calls that run code from outside the package, which may end or hang its process: they run in a worker.

Agents are constructed to see whether they can play, and finished replications are played again, before any task is
cut. Where all code comes with the package, functions are called here.
"""

from __future__ import annotations

import warnings
from collections.abc import Callable
from typing import Any

from ..errors import PlayError
from ..io.plugins.user_code import UserCode, user_code
from .calls import Call
from .progress import Progress, SilentProgress
from .worker import Worker, WorkerEnded

__all__ = ["IsolatedCall"]

PATIENCE_S = 60.0  # after which the user reads what takes so long


class IsolatedCall:
    """Calls functions in a process that it keeps until the end of a ``with`` statement.

    Args:
        limit: Seconds that a call may take; None for no limit.
        progress: Where to say that a call takes long.
        code: What the process must know beyond the package.
    """

    def __init__(
        self, limit: float | None = None, progress: Progress | None = None, code: UserCode | None = None
    ) -> None:
        self._limit, self._progress = limit, progress or SilentProgress()
        self._code = user_code() if code is None else code
        self._worker: Worker | None = None

    def __enter__(self) -> IsolatedCall:
        return self

    def __exit__(self, *error: object) -> None:
        self.end()

    def end(self) -> None:
        """End the process; the next call starts another."""
        if self._worker is not None and self._worker.alive:
            self._worker.end()

    def __call__(self, what: str, function: Callable[..., Any], *arguments: Any) -> Any:
        """Call a function and return its value, or raise its error.

        Args:
            what: What it does, for messages.
            function: A function of a module, or a method of an object that can be pickled.
            arguments: What it gets.

        Raises:
            PlayError: It ended its process, or took too long.
        """
        if not self._code or not self._code.travels:
            return function(*arguments)
        if self._worker is None or not self._worker.alive:
            self._worker = Worker(self._code)
        self._worker.send(Call(what, function, arguments, self._limit))
        if not self._worker.connection.poll(PATIENCE_S):
            self._progress.say(f"{what}: this takes a while; Ctrl-C ends it")
        try:
            value, error, messages = self._worker.receive()
        except WorkerEnded as end:
            raise PlayError(str(end) if end.timed_out else f"{what}: the worker process died: {end}") from None
        for message in messages:
            warnings.warn(message, stacklevel=3)
        if error is not None:
            raise error
        return value
