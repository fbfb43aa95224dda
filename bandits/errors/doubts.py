"""Doubts: the warnings that are stored with a cell or trial, and shown wherever its result is shown.

The category decides. A plain `UserWarning` is a doubt, so a new warning cannot be lost by oversight. So is NumPy's
warning of a NaN in a user's code, except in the opening. Advice on speed and progress has the category `AdviceWarning`.
Failures and broken assumptions have their own records.
"""

from __future__ import annotations

import re
import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from itertools import chain
from typing import Any

from ..system.scopes import set_within
from ..system.secret_filter import hide_secrets
from . import AdviceWarning, warn_at_caller
from .warning_hooks import Notice, intercept_warnings

_MAX_DOUBTS = 20  # per cell: a user's code may give a different warning in every round
_NAN = re.compile("invalid value encountered")
_FILTERS = (("always", None, UserWarning, None, 0), ("default", _NAN, RuntimeWarning, None, 0))  # in `warnings.filters`

_recorded: ContextVar[list[str]] = ContextVar("doubts")
_is_opening: ContextVar[bool] = ContextVar("is_opening", default=False)


def add_doubt(text: str) -> None:
    """State a doubt about the result that is being computed. It is shown, and stored with that result."""
    warn_at_caller(text)


@contextmanager
def record_doubts() -> Iterator[list[str]]:
    """Yield the list of the doubts that arise inside the block, whatever the warning filters are.

    The filters still decide whether a warning is shown, ignored or raised. Unlike ``catch_warnings``, the block keeps
    the filters that the user's code adds meanwhile.
    """
    doubts: list[str] = []
    forwarded: set[tuple[str, str]] = set()
    filters: Any = warnings.filters
    show_as_usual = warnings.showwarning
    with warnings.catch_warnings():  # makes Python forget which warnings it has shown
        usual_filters = list(filters)

    def record(notice: Notice) -> bool:
        text = str(notice.message)
        is_nan = isinstance(notice.message, RuntimeWarning) and _NAN.match(text)
        if not (is_nan or isinstance(notice.message, UserWarning)):
            return True

        if (text, notice.user_line) not in forwarded:
            if type(notice.message) is UserWarning:
                doubts[:] = join_doubts(doubts, [text])
            with warnings.catch_warnings():
                warnings.filters = usual_filters
                warnings.showwarning = show_as_usual
                notice.warn()
        if is_nan and notice.user_line and not _is_opening.get():  # if a filter has raised the warning, there is no NaN
            remedy = 'If that is intended, put the line under np.errstate(invalid="ignore")'
            doubts[:] = join_doubts(doubts, [f"a NaN was computed at {notice.user_line} ({text}). {remedy}"])
        forwarded.add((text, notice.user_line))
        return False

    filters[:0] = _FILTERS
    try:
        with set_within(_recorded, doubts), intercept_warnings(record):
            yield doubts
    finally:
        with suppress(ValueError):  # the user's code has reset the filters
            for item in _FILTERS:
                filters.remove(item)


@contextmanager
def collected_warnings(name_subject: Callable[[], str] = str) -> Iterator[dict[str, Notice]]:
    """Collect doubts and advice by their texts; warnings of other categories are shown as usual.

    The doubts also go to `record_doubts`. ``name_subject`` is called while a warning is given.
    """
    notices: dict[str, Notice] = {}

    def collect(notice: Notice) -> bool:
        if type(notice.message) not in (UserWarning, AdviceWarning):
            return True
        if (text := str(notice.message)) not in notices:
            notices[text] = notice._replace(subject=name_subject())
            if type(notice.message) is UserWarning:
                note_doubts(text)
        return False

    with warnings.catch_warnings(action="always", category=UserWarning), intercept_warnings(collect):
        yield notices


def set_opening(is_opening: bool) -> None:
    """Begin or end the rounds before every arm can have a reward, in which a right agent may compute 0 / 0."""
    _is_opening.set(is_opening)
    with warnings.catch_warnings():  # makes Python forget which warnings it has shown, so that a later NaN is noticed
        pass


def note_doubts(*texts: str) -> None:
    """Add doubts to the innermost `record_doubts`, without a Python warning."""
    doubts = _recorded.get([])
    doubts[:] = join_doubts(doubts, texts)


def mask_numbers(text: str) -> str:
    """Return a warning without its numbers. Warnings that differ only in a round or a value count as equal."""
    return re.sub(r"(?<![^\s(\[=])(\s*-?\d[\d.,]*(e[-+]?\d+)?)+\s*", "#", text)


def join_doubts(*groups: Iterable[str]) -> list[str]:
    """Return the doubts of one cell from several sources, each once and without secrets."""
    distinct: dict[str, str] = {}
    for text in hide_secrets(list(chain(*groups))):
        distinct.setdefault(mask_numbers(text), text)
    return list(distinct.values())[:_MAX_DOUBTS]
