"""Markdown: escaping of text, and tables."""

from __future__ import annotations

import re
from collections.abc import Sequence

from .wording import one_line


def markdown_text(text: str) -> str:
    """Escape Markdown's markup characters, except underscores within a word."""
    return re.sub(r"[\\|*`<\[]|(?<![^\W_])_|_(?![^\W_])", lambda sign: f"\\{sign[0]}", one_line(text))


def markdown_table(head: Sequence[str], rows: Sequence[Sequence[str]], names: int = 1) -> str:
    """Build a table of Markdown entries. The first ``names`` columns are left-aligned, the others right-aligned."""
    rule = [":--"] * names + ["--:"] * (len(head) - names)
    return "".join(f"| {' | '.join(row)} |\n" for row in (head, rule, *rows))
