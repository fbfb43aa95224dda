"""Terminal output: every line, table and progress bar of the command line, and its machine-readable text.

Labels, error messages and file names come from user input and from run folders, which may be untrusted. Such text is
escaped and shortened, so it cannot control the terminal, fake a line or fill the screen.
"""

from __future__ import annotations

import io
import json
import sys
from collections.abc import Iterable
from contextlib import suppress
from typing import IO, TYPE_CHECKING

from .numbers import for_json
from .wording import one_line

if TYPE_CHECKING:
    from rich.text import Text


def say(text: object, stream: IO[str] | None = None) -> None:
    """Print one escaped, human-readable line, by default to stdout."""
    print(one_line(str(text)), file=stream, flush=True)


def remark(text: object) -> None:
    """Print one line on stderr: an error, a warning or a note."""
    say(text, sys.stderr)


def print_remarks(lines: Iterable[str]) -> None:
    """Print each line on stderr, as `remark` does."""
    for line in lines:
        remark(line)


def print_raw(text: str) -> None:
    """Print machine-readable text, such as CSV or LaTeX, to stdout unchanged. The caller does any escaping."""
    print(text.removesuffix("\n"))


def print_json(data: object) -> None:
    """Print one line of strict JSON, with null for NaN and infinities."""
    print_raw(json.dumps(for_json(data)))


def use_utf8_when_redirected() -> None:
    """Write UTF-8 to files and pipes, whatever the system's code page. A terminal gets ? for what it cannot encode."""
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            with suppress(OSError, ValueError):  # the stream is closed, or its descriptor was replaced
                stream.reconfigure(encoding=stream.encoding if stream.isatty() else "utf-8", errors="replace")


def rich_line(text: str, style: str = "") -> Text:
    """Return a text as one line for rich, with control characters escaped and markup not interpreted."""
    from rich.text import Text

    return Text(one_line(text), style=style)
