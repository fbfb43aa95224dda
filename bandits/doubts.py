"""Doubts: the warnings that are stored with a cell or trial, and shown wherever its result is shown.

The category decides. A plain `UserWarning` is a doubt, so a new warning cannot be lost by oversight. Advice on speed
and progress has the category `AdviceWarning`. Failures and broken assumptions have their own records.
"""

from __future__ import annotations

import re
import sys
import traceback
import warnings
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from itertools import chain
from typing import Any

_MAX_DOUBTS = 20  # per cell: a user's code may give a different warning in every round
_SHOW_ALWAYS = ("always", None, UserWarning, None, 0)  # an item of `warnings.filters`

_recorded: ContextVar[list[str]] = ContextVar("doubts")


@contextmanager
def record_doubts() -> Iterator[list[str]]:
    """Yield the list of the doubts that arise inside the block, whatever the warning filters are.

    The filters still decide whether a warning is shown, ignored or raised. Unlike ``catch_warnings``, the block keeps
    the filters that the user's code adds meanwhile.
    """
    doubts: list[str] = []
    forwarded: set[str] = set()
    filters: Any = warnings.filters
    show_as_usual = warnings.showwarning
    with warnings.catch_warnings():  # makes Python forget which warnings it has shown
        usual_filters = list(filters)

    def show(message: Warning | str, category: type[Warning], filename: str, lineno: int, *more: Any) -> None:
        if not issubclass(category, UserWarning):
            show_as_usual(message, category, filename, lineno, *more)
        elif str(message) not in forwarded:
            if category is UserWarning:
                doubts[:] = join_doubts(doubts, [str(message)])
            with warnings.catch_warnings():
                warnings.filters = usual_filters
                warnings.showwarning = show_as_usual
                warnings.warn_explicit(message, category, filename, lineno, _find_module(filename))
            forwarded.add(str(message))

    token = _recorded.set(doubts)
    filters.insert(0, _SHOW_ALWAYS)
    warnings.showwarning = show  # type: ignore[assignment]  # Python passes all arguments by position
    try:
        yield doubts
    finally:
        warnings.showwarning = show_as_usual
        with suppress(ValueError):  # the user's code has reset the filters
            filters.remove(_SHOW_ALWAYS)
        _recorded.reset(token)


def note_doubts(*texts: str) -> None:
    """Add doubts to the innermost `record_doubts`, without a Python warning."""
    doubts = _recorded.get([])
    doubts[:] = join_doubts(doubts, texts)


def mask_numbers(text: str) -> str:
    """Return a warning without its numbers. Warnings that differ only in a round or a value count as equal."""
    return re.sub(r"(?<=[\s(\[=])-?\d[\d.,]*(e[-+]?\d+)?", "#", text)


def join_doubts(*groups: Iterable[str]) -> list[str]:
    """Return the doubts of one cell from several sources, each once."""
    distinct: dict[str, str] = {}
    for text in chain(*groups):
        distinct.setdefault(mask_numbers(text), text)
    return list(distinct.values())[:_MAX_DOUBTS]


def _find_module(filename: str) -> str:
    """Return the name of the running module that a warning points at, which a filter may name."""
    frames = (frame for frame, _ in traceback.walk_stack(sys._getframe()) if frame.f_code.co_filename == filename)
    return next((str(frame.f_globals.get("__name__")) for frame in frames), filename)
