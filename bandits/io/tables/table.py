"""A cleaned table, with its columns as numbers, features, times or categories."""

from __future__ import annotations

import math
import unicodedata
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, NamedTuple

import numpy as np

from ...errors import BadParameter
from ...protocol import FloatArray, IntArray
from .cells import is_missing, numbers_in, quoted
from .columns import MOST_CHOICES, cleaned, is_lists, is_words
from .size import check_size
from .sparse_columns import SparseColumn
from .times import time_readings, times_in

REMEDIES = {"features": ": encode it, or leave the column out", "rewards": ", such as 1 for a click and 0 for none"}
YES = {"yes": 1.0, "y": 1.0, "true": 1.0, "t": 1.0, "no": 0.0, "n": 0.0, "false": 0.0, "f": 0.0}


class Schema(NamedTuple):
    """Roles of columns that a file's format declares.

    Attributes:
        label: The column with the labels, as in LIBSVM; None if the format has none.
        categories: Columns of categories, even if these are numbers, as ARFF's nominal attributes.
        columns: All columns in the order of the file, if some may be sparse.
        numbered: Whether labels of digits are numbers, so that 10 comes after 2, although they are stored as words.
        omits_zeros: Whether a column that the file lacks is 0 in every row, as in LIBSVM.
    """

    label: str | None = None
    categories: tuple[str, ...] = ()
    columns: tuple[str, ...] = ()
    numbered: bool = False
    omits_zeros: bool = False


@dataclass(frozen=True, eq=False)
class Table:
    """A table that was read and cleaned. Its methods raise `BadParameter` for a column that is missing or unfit.

    Attributes:
        name: Name of the file, for messages.
        frame: A pandas frame. Names of columns are texts without spaces around them; numbers are numbers.
        remarks: What was assumed while reading, a sentence each, for people to see under a result.
        written: Columns of numbers with a unit, as they were written.
        empty: Names of columns without a value; the frame does not have them.
        named: Whether the file names its columns. Else they are called 1, 2, 3 and so on.
        labels: For columns of numbers that were texts, a function that gives them `as_written`. Few are needed.
        schema: Roles of columns that the file declares.
        sparse: Further columns, which are 0 in most rows. `with_columns` puts them into the frame.
    """

    name: str
    frame: Any
    remarks: tuple[str, ...] = ()
    written: Mapping[str, Any] = field(default_factory=dict)
    empty: tuple[str, ...] = ()
    named: bool = True
    labels: Mapping[str, Callable[[], Any]] = field(default_factory=dict)
    schema: Schema = field(default_factory=Schema)
    sparse: Mapping[str, SparseColumn] = field(default_factory=dict)

    def __len__(self) -> int:
        return len(self.frame)

    @property
    def note(self) -> str | None:
        """The remarks as one sentence; None if there are none."""
        return f"{self.name}: {'; '.join(self.remarks)}." if self.remarks else None

    @property
    def columns(self) -> list[str]:
        """Names of all columns, dense or sparse."""
        dense = self.frame.columns.tolist()
        if not self.sparse:
            return list(dense)
        known = {*dense, *self.sparse}
        return [name for name in dict.fromkeys([*self.schema.columns, *dense, *self.sparse]) if name in known]

    def with_columns(self, names: Iterable[str]) -> Table:
        """Return the table with those of these columns that are sparse in its frame."""
        import pandas as pd

        if not self.sparse:
            return self
        moved = dict.fromkeys(name for name in map(self.find, names) if name in self.sparse)
        try:
            check_size(0, len(self) * len(moved))
        except ValueError as error:
            raise BadParameter(f"cannot write out the zeros of {self.name}: {error}") from error
        added = pd.DataFrame({name: self.sparse[name].dense(len(self)) for name in moved}, self.frame.index)
        sparse = {name: column for name, column in self.sparse.items() if name not in moved}
        frame = pd.concat([self.frame, added], axis=1)[[name for name in self.columns if name not in sparse]]
        return replace(self, frame=frame, sparse=sparse)

    def others(self, *names: str | None) -> list[str]:
        """Names of all columns of the frame but these."""
        columns = self.frame.columns
        left_out = {name for name in names if name in columns}
        alike = {match_key(name) for name in names if name is not None and name not in left_out}
        return [name for name in columns if name not in left_out and match_key(name) not in alike]

    def is_empty(self, name: str) -> bool:
        """Whether the file has this column, but no value in it."""
        return name not in self.frame.columns and match_key(name) in map(match_key, self.empty)

    def find(self, name: str) -> str:
        """The name of a column as the frame has it; letter case, spaces and underscores may differ."""
        if name in self.frame.columns or name in self.sparse:
            return name
        columns = self.columns
        key = match_key(name)
        matches = [column for column in columns if match_key(column) == key]
        if len(matches) == 1 and not self.is_empty(name):
            return matches[0]
        names = ", ".join(quoted(column)[1:-1] for column in columns[:10])
        if len(columns) > 10:
            names += ", ..."
        if self.is_empty(name):
            raise BadParameter(f"{self.name}: column {quoted(name)} is empty; those with values are {names}")
        if not self.named:
            raise BadParameter(
                f"{self.name} has no column {quoted(name)}: its first line holds data, not names. Put a line of "
                f"names above it, or call the columns by their numbers: {names}"
            )
        raise BadParameter(f"{self.name} has no column {quoted(name)}: it has {names}")

    def label_column(self, name: str | None, what: str) -> str:
        """Return the name that the user gave, or else the one that the format declares; it holds ``what``."""
        name = self.schema.label if name is None else name
        if name is None:
            raise BadParameter(
                f"label is missing: name the column of {self.name} that holds the {what}, such as "
                f"label={quoted(self.columns[-1])}"
            )
        return name

    def column(self, name: str) -> Any:
        """A column as it is."""
        name = self.find(name)
        return self.with_columns([name]).frame[name] if name in self.sparse else self.frame[name]

    def as_written(self, name: str) -> Any:
        """A column whose cells are labels: 10 %, 007 and 2.10 stay texts."""
        name = self.find(name)
        if name in self.written:
            return self.written[name]
        if name in self.labels:
            return self.labels[name]()
        return self.column(name)

    def rows(self, wanted: Any) -> Table:
        """The table with only the rows where ``wanted`` is true."""
        wanted = np.asarray(wanted, dtype=bool)
        renumbered = wanted.cumsum() - 1

        def kept(whole: Any) -> Any:
            return whole[wanted].reset_index(drop=True)

        return replace(
            self,
            frame=kept(self.frame),
            written={name: kept(column) for name, column in self.written.items()},
            labels={name: partial(lambda read: kept(read()), read) for name, read in self.labels.items()},
            sparse={name: column.of_rows(wanted, renumbered) for name, column in self.sparse.items()},
        )

    def numbers(
        self, name: str, what: str = "features", *, whole: bool = False, empty: float | None = None
    ) -> FloatArray:
        """A column as finite numbers, 1 for yes and 0 for no.

        Args:
            name: Name of the column.
            what: What the numbers are, for messages.
            whole: Whether they count something: then 1,250 can only be 1250.
            empty: What an empty cell stands for, such as 0 or NaN. None refuses it.
        """
        if empty is not None and self.is_empty(name):
            return np.full(len(self), empty)
        column = self.column(name)
        where = f"{self.name}: column {quoted(name)}"
        if is_words(column):
            decimal = None
            if whole and (unclear := _unclear(column)):  # its mark stands between thousands
                decimal = "." if "," in unclear else ","
            column = cleaned(column.to_frame("x"), decimal, "")[0]["x"]
        if is_words(column):
            words = column.dropna().astype(str).str.lower()
            if not words.isin(YES).all():
                raise BadParameter(f"{where} {_what_is_wrong(column, what)}")
            column = column.astype(str).str.lower().map(YES)
        try:
            values: FloatArray = column.to_numpy(dtype=np.float64, na_value=np.nan)
        except (TypeError, ValueError, OverflowError) as error:
            raise BadParameter(f"{where} is not made of numbers; {what} are numbers{REMEDIES.get(what, '')}") from error
        if empty is None:
            bad = np.flatnonzero(~np.isfinite(values))
        else:
            bad = np.flatnonzero(np.isinf(values))
            values = np.where(np.isnan(values), empty, values)
        if bad.size:
            value = "empty" if np.isnan(values[bad[0]]) else f"{values[bad[0]]:g}"
            message = f"{where}, row {bad[0] + 1} is {value}, expected a finite number"
            if what == "features":
                message += ": fill in or remove such rows, or leave the column out"
            raise BadParameter(message)
        return values

    def vectors(self, name: str) -> FloatArray:
        """A column of lists of numbers, such as an embedding, (n, d); or of `numbers`, (n, 1)."""
        if not is_lists(column := self.column(name)):
            return self.numbers(name)[:, None]
        try:
            vectors = np.array(column.tolist(), dtype=np.float64)
        except (TypeError, ValueError, OverflowError):
            vectors = np.empty(0)
        if vectors.ndim != 2 or not np.isfinite(vectors).all():
            raise BadParameter(
                f"{self.name}: column {quoted(name)} holds lists, which must have the same length and only "
                "finite numbers. Correct it, or leave it out of the features"
            )
        return vectors

    def matrix(self, names: Sequence[str], what: str = "features") -> FloatArray:
        """Several columns as `numbers`, side by side: (n, len(names))."""
        return np.stack([self.numbers(name, what) for name in names], axis=1)

    def features(self, names: Sequence[str]) -> FloatArray:
        """Several columns as `vectors`, side by side and `standardised`."""
        if not names:
            raise BadParameter(
                f"{self.name} has no column of numbers to use as features: add one, such as an embedding"
            )
        return standardised(np.concatenate([self.vectors(name) for name in names], axis=1), self.name)

    def times(self, name: str) -> Any:
        """A column as times of pandas; None if it holds none. `times.clock` makes features of them."""
        try:
            return times_in(self.column(name))
        except ValueError as error:
            raise BadParameter(f"{self.name}: {error}") from error

    def time_readings(self, name: str, *, dated: bool = False) -> list[Any]:
        """Every reading of a column as `times`: two for 5/1/2026, which put the same rows on one day."""
        try:
            return time_readings(self.column(name), dated=dated)
        except ValueError as error:
            raise BadParameter(f"{self.name}: {error}") from error

    def choices(self, name: str, what: str, most: float = MOST_CHOICES) -> tuple[list[Any], IntArray]:
        """The different values of a column in order, and the index of each row's; ``what`` says what they are."""
        column = self.as_written(name)
        where = f"{self.name}: column {quoted(name)}"
        expected = f"an {what}" if what[0] in "aeiou" else f"a {what}"
        missing = np.flatnonzero(column.isna().to_numpy())
        if missing.size:
            raise BadParameter(f"{where}, row {missing[0] + 1} is empty, expected {expected}")
        if is_lists(column):
            raise BadParameter(
                f"{where} holds lists, expected {expected} in each row. Rows with several labels play in the "
                f"environment 'scored', with labels=[{quoted(name)}]"
            )
        codes, different = column.factorize()
        if len(different) > most:
            raise BadParameter(
                f"{where} holds {len(different)} different values, too many for {expected} (at most {most}): "
                "check that it is the right column"
            )
        values = sorted(different.tolist(), key=lambda value: (isinstance(value, str), value))
        if self.schema.numbered:
            values = in_numeric_order(values)
        if self.find(name) in self.labels:  # 9 before 010
            size = dict(zip(different.tolist(), self.column(name).groupby(codes).first(), strict=True))
            values.sort(key=size.__getitem__)
        number = {value: k for k, value in enumerate(values)}
        return values, np.array([number[value] for value in different.tolist()], dtype=np.int64)[codes]


def standardised(features: FloatArray, name: str) -> FloatArray:
    """Columns that vary, with mean 0 and standard deviation 1; sums are exact, so the same on any machine.

    Raises:
        BadParameter: None varies; ``name`` says what they are from.
    """
    columns = []
    for column in features.T.tolist():
        mean = math.fsum(column) / len(column)
        sd = math.sqrt(math.fsum((x - mean) ** 2 for x in column) / len(column))
        if min(column) < max(column) and sd > 0:
            columns.append([(x - mean) / sd for x in column])
    if not columns:
        raise BadParameter(f"{name} has no feature that varies: an agent could learn nothing from it")
    return np.ascontiguousarray(np.array(columns).T)


def in_numeric_order(labels: list[Any]) -> list[Any]:
    """Sort labels by their value if all are digits, so that 10 comes after 2; else leave their order."""
    if not all(isinstance(label, str) and label.isdecimal() for label in labels):
        return labels
    return sorted(labels, key=float)


def as_text(cell: Any) -> str:
    """A cell as a name: 3, not 3.0, which pandas makes of it beside an empty cell."""
    return str(cell).removesuffix(".0") if isinstance(cell, float) else str(cell)


def match_key(name: Any) -> str:
    """Normalise a name for matching: letter case, spaces and punctuation are ignored."""
    text = unicodedata.normalize("NFKC", str(name)).casefold()
    return "".join(letter for letter in text if letter.isalnum()) or text


def _unclear(column: Any) -> str | None:
    """A cell such as 1,250 in a column of numbers."""
    numbers = numbers_in(cell for cell in column.unique() if isinstance(cell, str))
    return next((cell for cell, number in (numbers or {}).items() if number.unclear), None)


def _what_is_wrong(column: Any, what: str) -> str:
    """Explain why a column of texts cannot be read as numbers."""
    if unclear := _unclear(column):
        mark = "comma" if "," in unclear else "point"
        return (
            f"holds {unclear}, whose {mark} may be a decimal mark or a thousands "
            "separator. Add --decimal , or --decimal . (in Python decimal=)"
        )
    cells = [cell for cell in column.unique() if not is_missing(cell)]
    words = [cell for cell in cells if isinstance(cell, str) and numbers_in([cell]) is None]
    if not words:
        return "has decimal points and decimal commas, or several units: write all its numbers in one way"
    if 0 < len(words) < len(cells) / 2:
        row = int(np.flatnonzero((column == words[0]).to_numpy())[0])
        return f"is not made of numbers; row {row + 1} is {quoted(words[0])}"
    return f"is not made of numbers; {what} are numbers{REMEDIES.get(what, '')}"
