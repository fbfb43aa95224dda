"""Text tables and their terminal output: drawn with rich, never wrapped in a pipe, and escaped as by `say`."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

from .labels import wrap_label
from .terminal import rich_line, say
from .wording import one_line

if TYPE_CHECKING:
    from rich.text import Text


@dataclass(frozen=True)
class TextTable:
    """A table whose cells are text already; its fields are the arguments of `print_table`."""

    title: str
    columns: list[str]
    rows: list[list[str]]
    right: Sequence[int] | None = None

    @classmethod
    def of(cls, title: str, columns: Mapping[str, Iterable[str]], right: Sequence[int] | None = None) -> TextTable:
        """Build a table from the cells of each column, keyed by heading."""
        return cls(title, list(columns), [list(row) for row in zip(*columns.values(), strict=True)], right)

    def __str__(self) -> str:
        """Return the title, followed by the aligned columns."""
        heads = [head.replace("\n", " ").strip() for head in self.columns]
        lines = [[one_line(cell) for cell in row] for row in (heads, *self.rows)]
        widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
        aligned = ["  ".join([name.ljust(widths[0]), *map(str.rjust, rest, widths[1:])]) for name, *rest in lines]
        return "\n".join([one_line(self.title), *(f"  {line.rstrip()}" for line in aligned)])


Parts = Iterable[str | TextTable]
"""Human-readable output: lines and tables, in reading order."""


def print_parts(parts: Parts) -> None:
    """Print lines and tables."""
    for part in parts:
        if isinstance(part, str):
            say(part)
        else:
            print_table(part.title, part.columns, part.rows, part.right)


def print_table(
    title: str, columns: Sequence[str | Text], rows: Sequence[Sequence[str | Text]], right: Sequence[int] | None = None
) -> None:
    """Print a table. Where the terminal is narrow, names are broken between their parameters, and numbers never.

    Args:
        title: Printed above the table, unless empty.
        columns: Heads, which may have several lines.
        rows: Cells of each row; only `Text` cells may have several lines.
        right: Columns of numbers, which are aligned to the right; by default all but the first.
    """
    from rich import box
    from rich.console import Console
    from rich.table import Table
    from rich.text import Text

    console = Console(highlight=False)
    if not console.is_terminal:  # a pipe or a file must not wrap or cut
        console = Console(highlight=False, width=10_000)

    heads = [Text("\n".join(map(one_line, str(column).split("\n")))) for column in columns]
    cells = [[cell if isinstance(cell, Text) else rich_line(cell) for cell in row] for row in rows]
    right = range(1, len(columns)) if right is None else right
    widths = {i: max(_measure_width(row[i]) for row in cells) for i in right if cells}
    name_width = console.width - 3 - sum(3 + max(_measure_width(heads[i]), width) for i, width in widths.items())

    table = Table(box=box.SIMPLE_HEAD, pad_edge=False)
    for i, head in enumerate(heads):
        justify: Literal["left", "right"] = "right" if i in widths else "left"
        table.add_column(head, justify=justify, overflow="fold", min_width=widths.get(i))
    for name, *others in cells:
        if 0 not in widths and _measure_width(name) > name_width and "\n" not in name.plain:
            name = Text(wrap_label(name.plain, max(16, name_width)))
        table.add_row(name, *others)

    if title:
        console.print(rich_line(title), style="bold")
    console.print(table, crop=False)


def _measure_width(cell: Text) -> int:
    return max(map(len, cell.plain.split("\n")))
