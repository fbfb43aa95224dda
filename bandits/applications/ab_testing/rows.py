"""Rows of a table of A/B test results, with access to columns by their role."""

from __future__ import annotations

import unicodedata
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np

from ..._text.wording import count
from ...errors import BadParameter
from ...io.tables.table import Table, as_text
from ...numerics.arrays import FloatArray, IntArray
from .columns import MOST_VARIANTS

__all__ = ["Rows"]


@dataclass
class Rows:
    """The rows of a table, with the name of the column of each role."""

    table: Table
    columns: dict[str, str]
    used: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    def column(self, role: str) -> Any:
        """The column that has a role."""
        return self.table.frame[self.columns[role]]

    def keep(self, wanted: Any, what: str) -> None:
        """Go on with the wanted rows, and note how many were left out; ``what`` describes those."""
        if not wanted.all():
            self.table = replace(self.table, frame=self.table.frame[wanted].reset_index(drop=True))
            self.notes.append(f"left out {count(int((~wanted).sum()), 'row')} {what}")

    def numbers(self, role: str, *, empty_is_0: bool = False) -> FloatArray:
        """A column as numbers."""
        name, whole = self.columns[role], role in ("visitors", "conversions")
        values = self.table.numbers(name, "results", whole=whole, empty=0.0 if empty_is_0 else None)
        if empty := int(self.column(role).isna().sum()):
            self.notes.append(f"counted {count(empty, 'empty cell')} of '{name}' as 0")
        if role in ("visitors", "conversions", "rate", "squares") and values.size and values.min() < 0:
            raise BadParameter(f"{self.table.name}: column '{name}' holds {values.min():g}, expected 0 or more")
        self.used.append(role)
        return values

    def variants(self) -> tuple[tuple[str, ...], IntArray]:
        """Names in the order of the table, sorted if rows are visitors, and the index of each row's variant."""
        import pandas as pd

        codes, entries = pd.factorize(self.column("variant"), sort="visitors" not in self.columns)
        names = [as_text(entry) for entry in entries]
        if entries.dtype.kind in "biuf":
            names = [f"{self.columns['variant']} {name}" for name in names]
        first = dict[str, str]()  # the first spelling of each name
        same = [first.setdefault(unicodedata.normalize("NFKC", name).casefold(), name) for name in names]
        if not 2 <= len(first) <= MOST_VARIANTS:
            raise BadParameter(
                f"{self.table.name}: column '{self.columns['variant']}' has {len(first):,} different entries, expected "
                f"2 to {MOST_VARIANTS} variants; if another column names them, add --columns variant=NAME"
            )
        self.notes += [f"took '{name}' for '{other}'" for name, other in zip(names, same, strict=True) if name != other]
        order = {name: k for k, name in enumerate(first.values())}
        return tuple(order), np.array([order[name] for name in same], dtype=np.int64)[codes]

    def read(self) -> str:
        """A remark that says which column was read for which role."""
        roles = ("variant", *dict.fromkeys(self.used))
        return "read " + ", ".join(f"{role} from '{self.columns[role]}'" for role in roles)
