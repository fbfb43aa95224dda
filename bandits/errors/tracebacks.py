"""Tracebacks with all of the user's frames and none of the engine's, for wrong input and for bugs in a user's class.

Only the printing of an uncaught error changes, and the record of a failed task. ``BANDITS_TRACEBACK=1`` keeps the whole
traceback.
"""

from __future__ import annotations

import os
import sys
import traceback
from types import TracebackType

from ..system.secret_filter import hide_secrets
from . import BanditsError, PlayError, UsageError, get_package, is_library, list_user_frames

_HIDDEN_PACKAGES = ("bandits", "contextlib", "functools", "importlib")  # the engine, and packages that it calls through
_HINT = "Frames inside bandits are hidden; the environment variable BANDITS_TRACEBACK=1 shows them."


def install() -> None:
    """Shorten the tracebacks that Python and IPython print. Python's previous hook still prints every error."""
    previous_hook = sys.excepthook

    def print_error(kind: type[BaseException], error: BaseException, frames: TracebackType | None) -> None:
        if isinstance(error, UsageError | PlayError) or _is_raised_by_user_class(error):
            print(_shorten_traceback(error), end="", file=sys.stderr)  # noqa: T201 - where Python prints the error
            frames = error.__traceback__
        previous_hook(kind, error, frames)

    sys.excepthook = print_error
    for kind in (UsageError, PlayError):
        kind._render_traceback_ = _format_for_ipython  # type: ignore[union-attr]  # IPython looks for this name


def format_user_bug(error: BaseException | None) -> str:
    """Return the short traceback of an error that a user's class has caused; empty for any other error."""
    for cause in _list_causes(error):
        if _is_raised_by_user_class(cause):
            _shorten_traceback(cause)
            return hide_secrets("".join(traceback.format_exception(cause)))
    return ""


def keep_worker_traceback(error: BaseException, text: str) -> None:
    """Attach a traceback to an error as text, because pickling drops frames and causes."""
    vars(error)["_worker_traceback"] = text and f"In a worker process:\n{text}\n"
    vars(error)["_has_nested_bug"] = _has_nested_bug(error)


def format_for_command(error: BaseException) -> str:
    """Return the traceback to print above a command's error; empty if the message names the user's only line."""
    from_worker: str = vars(error).get("_worker_traceback", "")
    if _shows_all_frames():
        return from_worker + "".join(traceback.format_exception(error))
    if vars(error).get("_has_nested_bug") or _has_nested_bug(error):
        return from_worker or format_user_bug(error)
    return ""


def _has_nested_bug(error: BaseException) -> bool:
    """Return whether a cause of an error, other than a refusal by the engine, has several frames in local files."""
    return any(
        sum(not is_library(frame.f_code.co_filename) for frame in list_user_frames(cause.__traceback__)) > 1
        for cause in _list_causes(error)
        if not isinstance(cause, BanditsError)
    )


def _shows_all_frames() -> bool:
    return os.environ.get("BANDITS_TRACEBACK", "") not in ("", "0")


def _format_for_ipython(error: BaseException) -> list[str]:
    preface = _shorten_traceback(error, ("IPython", *_HIDDEN_PACKAGES))
    return "".join([preface, *traceback.format_exception(error)]).splitlines()


def _is_raised_by_user_class(error: BaseException) -> bool:
    """Return whether an error has passed through user code that the engine called."""
    frames = error.__traceback__
    while frames is not None and get_package(frames.tb_frame) != "bandits":
        frames = frames.tb_next
    return isinstance(error, Exception) and bool(list_user_frames(frames))


def _shorten_traceback(error: BaseException, packages: tuple[str, ...] = _HIDDEN_PACKAGES) -> str:
    """Remove the frames of these packages, and the causes inside the engine. Return the text to print first."""
    from_worker: str = vars(error).get("_worker_traceback", "")
    if _shows_all_frames():
        return from_worker

    last_shown = error
    for cause in _list_causes(error)[1:]:
        if isinstance(last_shown, BanditsError) and not list_user_frames(cause.__traceback__):
            last_shown.__cause__ = None  # also hides the context; our message repeats such a cause
            continue
        if _get_cause(last_shown) is None:
            last_shown.__cause__ = cause
        last_shown = cause

    for link in _list_causes(error):
        steps = []
        while (step := link.__traceback__) is not None:
            steps.append(step)
            link.__traceback__ = step.tb_next
        for step in reversed(steps):
            if get_package(step.tb_frame) not in packages:
                link.__traceback__ = TracebackType(link.__traceback__, step.tb_frame, step.tb_lasti, step.tb_lineno)
    return f"{_HINT}\n{from_worker}"


def _list_causes(error: BaseException | None) -> list[BaseException]:
    """Return an error, followed by the errors that Python prints above it."""
    chain = []
    while error is not None and error not in chain:
        chain.append(error)
        error = _get_cause(error)
    return chain


def _get_cause(error: BaseException) -> BaseException | None:
    """Return the error that Python prints above this one."""
    return error.__cause__ if error.__suppress_context__ else error.__context__
