"""The one interceptor of Python's warnings, and the blocks that hold warnings back or show them only once."""

from __future__ import annotations

import re
import sys
import traceback
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from itertools import dropwhile, takewhile, tee
from typing import Any, NamedTuple

from ..system.scopes import set_within
from ..system.secret_filter import hide_secrets
from . import AdviceWarning, find_user_frame, get_package, location_in, warn_at_caller

_PASSING_MODULES = ("warnings", "_py_warnings", __name__)  # lie between the cause of a warning and its handler
_MARK = "bandits notice"  # the attribute in which a warning keeps its origin, for outer handlers and the driver

_is_new: ContextVar[Callable[[Notice], bool]] = ContextVar("is_new")


class LibraryWarning(UserWarning):
    """Stands for another package's subclass of `UserWarning` in the driver, which may not be able to import it."""


class Notice(NamedTuple):
    """A warning with its origin.

    Attributes:
        message: The warning.
        filename, lineno, module: The place that the warning points at, which filters may name.
        user_line: The user's line that caused the warning, such as "mine.py:13, in act"; empty for the package's code.
        subject: The label of the cell or environment, once a job has added it.
    """

    message: Warning
    filename: str
    lineno: int
    module: str
    user_line: str
    subject: str = ""

    @classmethod
    def of(cls, message: Warning | str, category: type[Warning], filename: str, lineno: int) -> Notice:
        """Describe the warning that is being shown."""
        warning = category(message) if isinstance(message, str) else message
        if _MARK not in vars(warning):
            frames = (frame for frame, _ in traceback.walk_stack(sys._getframe(1).f_back))
            stack, callers = tee(dropwhile(lambda frame: frame.f_globals.get("__name__") in _PASSING_MODULES, frames))
            modules = (frame.f_globals.get("__name__") for frame in stack if frame.f_code.co_filename == filename)
            user = find_user_frame([*takewhile(lambda frame: get_package(frame) != "bandits", callers)][::-1])
            user_line = location_in(user.f_code.co_filename, user.f_lineno, user.f_code.co_name) if user else ""
            vars(warning)[_MARK] = str(next(modules, filename)), user_line
        return cls(warning, filename, lineno, *vars(warning)[_MARK])

    @property
    def note(self) -> str:
        """The line for the progress display, and for the notes of a run."""
        return hide_secrets(f"{self.subject}: {self.message}")

    def make_portable(self) -> Notice:
        """Return a copy without secrets that any process can unpickle."""
        category = type(self.message)
        text = hide_secrets(str(self.message))
        known = (cls for cls in category.__mro__ if cls.__module__ in ("builtins", AdviceWarning.__module__))
        base = next(cls for cls in known if issubclass(cls, Warning))
        copy = (LibraryWarning if base is UserWarning and base is not category else base)(text)
        vars(copy)[_MARK] = self.module, self.user_line
        return self._replace(message=copy)

    def warn(self) -> None:
        """Give the warning again, under the present filters."""
        warnings.warn_explicit(self.message, type(self.message), self.filename, self.lineno, self.module)

    def show(self) -> None:
        """Show a warning that was held back, unless a filter ignores it. It is too late to raise the warning."""
        notice = self
        if isinstance(self.message, UserWarning) and not self.user_line:  # it points at the code that began a worker
            with warnings.catch_warnings(action="always"), hold_warnings() as at_caller:
                warn_at_caller(str(self.message), type(self.message))
            (notice,) = at_caller
        try:
            notice.warn()
        except Warning:
            with suppress(Warning):
                warnings.showwarning(notice.message, type(notice.message), notice.filename, notice.lineno)


@contextmanager
def intercept_warnings(should_show: Callable[[Notice], bool]) -> Iterator[None]:
    """Ask a function about each warning that passes the filters. Inner blocks are asked first."""
    show_as_usual = warnings.showwarning
    is_active = True  # a block of another thread may put this hook back later

    def show(
        message: Warning | str, category: type[Warning], filename: str, lineno: int, *more: Any, **named: Any
    ) -> None:
        if not is_active or should_show(Notice.of(message, category, filename, lineno)):
            show_as_usual(message, category, filename, lineno, *more, **named)

    warnings.showwarning = show
    try:
        yield
    finally:
        is_active = False
        warnings.showwarning = show_as_usual


@contextmanager
def hold_warnings(category: type[Warning] = Warning) -> Iterator[list[Notice]]:
    """Yield the list of the warnings of a category that the block would show, each once. These are not shown."""
    notices: list[Notice] = []
    is_new = _make_repeat_filter()

    def hold(notice: Notice) -> bool:
        if not isinstance(notice.message, category):
            return True
        if is_new(notice):
            notices.append(notice)
        return False

    with intercept_warnings(hold):
        yield notices


@contextmanager
def skip_repeated_warnings() -> Iterator[Callable[[Notice], bool]]:
    """Show each warning once inside the outermost such block, and yield its test for new warnings. Also a decorator.

    Python's own record of shown warnings does not help, because every ``catch_warnings`` clears that record.
    """
    if is_new := _is_new.get(None):
        yield is_new
        return
    with set_within(_is_new, _make_repeat_filter()) as is_new, intercept_warnings(is_new):
        yield is_new


def _make_repeat_filter() -> Callable[[Notice], bool]:
    """Return a function that is true for the first warning with the same words from the same line of the user's."""
    seen: set[object] = set()

    def is_new(notice: Notice) -> bool:
        text = str(notice.message)
        key = notice.user_line, re.sub(r"\d(e[-+]?\d)?|\b(nan|inf)\b|\W", "", text)
        # In the package's warnings on a study, numbers belong to the labels of different agents and environments.
        has_labels = isinstance(notice.message, UserWarning) and not (notice.user_line or notice.subject)
        was_seen = (text if has_labels else key) in seen
        seen.update([key] if notice.user_line else [key, text])
        return not was_seen

    return is_new
