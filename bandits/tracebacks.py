"""Tracebacks of a `UsageError` without the engine's frames, so that they end at the user's own line.

Only the printing of an uncaught error changes. ``BANDITS_TRACEBACK=1`` prints the whole traceback.
"""

from __future__ import annotations

import os
import sys
import traceback
from types import TracebackType

from .errors import UsageError, is_library

_HIDDEN_PACKAGES = ("bandits", "contextlib", "functools")  # the last two add frames around the engine's functions
_HINT = "Frames inside bandits are hidden; the environment variable BANDITS_TRACEBACK=1 shows them."


def install() -> None:
    """Shorten the tracebacks that Python and IPython print. Python's previous hook still prints every error."""
    previous_hook = sys.excepthook

    def print_error(kind: type[BaseException], error: BaseException, frames: TracebackType | None) -> None:
        if isinstance(error, UsageError) and not _is_whole_requested():
            print(_HINT, file=sys.stderr)  # noqa: T201 - where Python prints the error
            _hide_engine_frames(error)
            frames = error.__traceback__
        previous_hook(kind, error, frames)

    sys.excepthook = print_error
    UsageError._render_traceback_ = _format_for_ipython  # type: ignore[attr-defined]  # IPython looks for this name


def _format_for_ipython(error: UsageError) -> list[str]:
    if _is_whole_requested():
        return "".join(traceback.format_exception(error)).splitlines()

    _hide_engine_frames(error, ("IPython", *_HIDDEN_PACKAGES))
    return [_HINT, *"".join(traceback.format_exception(error)).splitlines()]


def _is_whole_requested() -> bool:
    return os.environ.get("BANDITS_TRACEBACK", "") not in ("", "0")


def _hide_engine_frames(error: BaseException, packages: tuple[str, ...] = _HIDDEN_PACKAGES) -> None:
    """Remove the frames of these packages from an error and its causes. Drop the causes that precede user code."""
    chain = [error]
    while (cause := _get_cause(chain[-1])) is not None and cause not in chain:
        chain.append(cause)

    last_shown = error
    for link in chain:
        frames = list(traceback.walk_tb(link.__traceback__))
        link.__traceback__ = None
        for frame, line in reversed(frames):
            if str(frame.f_globals.get("__name__")).partition(".")[0] in packages:
                continue
            link.__traceback__ = TracebackType(link.__traceback__, frame, frame.f_lasti, line)
            if not is_library(frame.f_code.co_filename):
                last_shown = link
    last_shown.__cause__ = None  # also suppresses the context


def _get_cause(error: BaseException) -> BaseException | None:
    """Return the error that Python prints above this one."""
    return error.__cause__ if error.__suppress_context__ else error.__context__
