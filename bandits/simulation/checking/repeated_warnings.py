"""Warnings about an environment, which come once however many agents play."""

from __future__ import annotations

import sys
import traceback
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from ...errors import warn_at_caller
from ...text.wording import join_first_names


def warn_of_remarks(environment: str, agents_by_remark: Mapping[str, Sequence[str]]) -> None:
    """Warn once of each remark of an environment, with the labels of the agents that the remark concerns."""
    for remark, agents in agents_by_remark.items():
        with suppress(UserWarning):  # a remark stops no run, even where warnings are errors
            warn_at_caller(f"{join_first_names(agents, 'and')} on {environment}: {remark}")


@contextmanager
def skip_repeated_warnings() -> Iterator[None]:
    """Show each text only once inside the block. Also works as a decorator.

    Python's own record of shown warnings does not help, because every ``catch_warnings`` clears that record.
    """
    shown: set[str] = set()

    def is_new(text: str) -> bool:
        was_shown = text in shown
        shown.add(text)
        return not was_shown

    with _filter_shown_warnings(is_new):
        yield


@contextmanager
def track_warnings_of(classes: Sequence[object]) -> Iterator[set[str]]:
    """Yield the set of the warnings that arise while a method of one of these classes runs."""
    texts: set[str] = set()
    owners = tuple(cls for cls in classes if isinstance(cls, type))

    def note_origin(text: str) -> bool:
        if any(isinstance(frame.f_locals.get("self"), owners) for frame, _ in traceback.walk_stack(sys._getframe())):
            texts.add(text)
        return True

    with _filter_shown_warnings(note_origin):
        yield texts


@contextmanager
def _filter_shown_warnings(should_show: Callable[[str], bool]) -> Iterator[None]:
    show_as_usual = warnings.showwarning

    def show(message: Warning | str, *details: Any, **keywords: Any) -> None:
        if should_show(str(message)):
            show_as_usual(message, *details, **keywords)

    warnings.showwarning = show
    try:
        yield
    finally:
        warnings.showwarning = show_as_usual
