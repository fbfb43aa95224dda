"""A function of a file as an objective in a process of its own: a thread cannot be stopped at a time limit."""

from __future__ import annotations

import inspect
import json
import sys
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Event
from typing import Any

from ...io.plugins.files import load_plugin
from .process import output_of


class IsolatedFunction:
    """Calls ``function``, which is ``name`` in ``file``, with settings that JSON can hold.

    Attributes:
        stop: Set it to end the calls that are running.
    """

    def __init__(self, function: Callable[..., float], file: str, name: str, timeout: float) -> None:
        self.__wrapped__ = function
        self.settings = set(inspect.signature(function).parameters)
        self._where = [file, name]
        self._timeout = timeout
        self.stop = Event()

    def __call__(self, **settings: Any) -> float:
        """Evaluate the function at these hyperparameters, in a process of its own."""
        with TemporaryDirectory() as folder:  # the function may print what it likes
            result = Path(folder, "value")
            words = [sys.executable, "-P", "-m", __name__, *self._where, json.dumps(settings), str(result)]
            output_of(words, self._timeout, self.stop)
            return float(result.read_text(encoding="utf-8"))


def _call(file: str, name: str, settings: str, result: str) -> None:
    value = getattr(load_plugin(file), name)(**json.loads(settings))
    Path(result).write_text(repr(float(value)), encoding="utf-8")


if __name__ == "__main__":
    _call(*sys.argv[1:])
