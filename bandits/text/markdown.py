"""Markdown: escaping of text, and tables."""

from __future__ import annotations

import re
from collections.abc import Sequence

from .wording import one_line


def markdown_text(text: str) -> str:
    """Escape what Markdown would take for markup; an underscore within a word is none."""
    return re.sub(r"[\\|*`<\[]|(?<![^\W_])_|_(?![^\W_])", lambda sign: f"\\{sign[0]}", one_line(text))


def markdown_table(head: Sequence[str], rows: Sequence[Sequence[str]], names: int = 1) -> str:
    """A table of entries that are Markdown already: so many columns of names on the left, then those of numbers."""
    rule = [":--"] * names + ["--:"] * (len(head) - names)
    return "".join(f"| {' | '.join(row)} |\n" for row in (head, rule, *rows))
