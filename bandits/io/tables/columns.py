"""Column cleaning: convert to plain types, strip spaces, and parse text as numbers."""

from __future__ import annotations

import unicodedata
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from .cells import FACTORS, Number, is_missing, numbers_in, quoted, value_of

MOST_CHOICES = 1000  # different words of a column, which are told apart
PLAIN = r"[+-]?(?:[0-9]{1,15}|[0-9]{0,15}[.,][0-9]+)"  # most cells of a long column; one of each kind shows all
UNCLEAR = r"[+-]?[1-9][0-9]{0,2}%s[0-9]{3}"
SPACES = "[\u00a0\u2000-\u200a\u202f]"  # that look like the usual one
KINDS = (r"[^.,]*", UNCLEAR % ",", UNCLEAR % r"\.", ".*,.*", ".*")


@dataclass(frozen=True)
class _Numbers:
    """A column of numbers that has texts.

    `numbers_in` reads cell by cell, which is too slow for a long column. So pandas converts the plain cells at once.

    Attributes:
        codes: Which of the different cells each row has, -1 for none.
        cells: The different cells.
        plain: Whether each of them is digits with one mark at most.
        read: The numbers in all cells that are texts and not plain, and in examples of the plain ones.
    """

    codes: Any
    cells: Any
    plain: Any
    read: Mapping[str, Number]

    @property
    def mark(self) -> str | None:
        """The decimal mark that they show; None if they show none."""
        return next((number.decimal for number in self.read.values() if number.decimal), None)

    @property
    def unclear(self) -> str | None:
        """A cell such as 1,250, whose mark may be either; None if there is none."""
        return next((cell for cell, number in self.read.items() if number.unclear), None)

    def values(self, decimal: str) -> Any:
        """The column as numbers, with this decimal mark."""
        import pandas as pd

        values = np.full(len(self.cells) + 1, np.nan)
        texts = self.cells[self.plain].astype(str)
        thousands = "." if decimal == "," else ","
        texts = texts.str.replace(thousands, "", regex=False).str.replace(",", ".", regex=False)
        values[:-1][self.plain] = pd.to_numeric(texts)
        for k in np.flatnonzero(~self.plain):
            cell = self.cells.iloc[k]
            if not is_missing(cell):
                values[k] = value_of(self.read[cell], decimal) if isinstance(cell, str) else cell
        column = values[self.codes]
        whole = not any(number.decimal or number.exponent or number.unit == "%" for number in self.read.values())
        if whole and (column % 1 == 0).all():
            return column.astype(np.int64)
        return column


def cleaned(
    frame: Any, decimal: str | None, separator: str, *, typed: bool = False
) -> tuple[Any, dict[str, Any], list[str]]:
    """Put numbers in place of texts in each column that has no others.

    What a mark stands for is taken from the column itself, then from ``decimal``, then from the rest of the table, then
    from what is usual beside this separator of columns. A column for which nothing tells stays as it is.

    Args:
        frame: The table.
        decimal: The decimal mark where a number does not show it.
        separator: What stood between the columns of a file of text.
        typed: Whether numbers could have been numbers before: then texts of digits alone are codes, and stay.

    Returns:
        The frame, columns as they were written where a number has a unit, and remarks on what was assumed.
    """
    remarks: list[str] = []
    numeric: dict[str, _Numbers] = {}
    for name in [name for name in frame.columns if is_words(frame[name])]:
        frame[name], numbers, pair = _read(frame[name])
        if numbers is not None and not (typed and numbers.plain.all() and all(map(str.isdecimal, numbers.read))):
            numeric[name] = numbers
        elif pair is not None:
            remarks.append(f"column {quoted(name)} has {quoted(pair[0])} and {quoted(pair[1])}, which count as two")
    marks = {numbers.mark for numbers in numeric.values()} - {None}
    elsewhere = marks.pop() if len(marks) == 1 else None
    written = {}
    for name, numbers in numeric.items():
        unclear = numbers.unclear
        mark = numbers.mark or decimal or elsewhere or _usual_decimal(separator, numbers)
        if mark is None:
            continue
        if unclear and decimal is None and (numbers.mark is None or separator == numbers.mark):
            remarks.append(f"read {unclear} as {value_of(numbers.read[unclear], mark):g}")
        scaled = next((cell for cell, number in numbers.read.items() if number.unit.lower() in {"%", *FACTORS}), None)
        if scaled is not None:
            remarks.append(f"read {scaled} as {value_of(numbers.read[scaled], mark):g}")
        if any(not cell[-1:].isdecimal() for cell in numbers.read):
            written[name] = frame[name]
        frame[name] = numbers.values(mark)
    return frame, written, remarks


def is_number(column: Any) -> bool:
    """Whether a column of a `Table` holds numbers, or true and false."""
    return column.dtype.kind in "biuf"


def is_lists(column: Any) -> bool:
    """Whether a column holds lists, such as an embedding."""
    filled = column.dropna()
    return len(filled) > 0 and isinstance(filled.iloc[0], list | tuple | np.ndarray)


def is_words(column: Any) -> bool:
    """Whether a column holds texts, perhaps among others."""
    import pandas as pd

    return pd.api.types.infer_dtype(column, skipna=True) in ("string", "mixed", "mixed-integer")


def _read(column: Any) -> tuple[Any, _Numbers | None, tuple[str, str] | None]:
    """A column without spaces around texts; the numbers that they are, if all are; else two words that are alike."""
    import pandas as pd

    try:
        codes, cells = pd.factorize(column)
    except TypeError:  # lists, such as vectors
        return column, None, None
    words = pd.Series(cells)
    texts = words.notna().to_numpy()
    if words.dtype == object:
        texts = np.array([isinstance(cell, str) for cell in cells])
    plain = texts.copy()
    plain[texts] = words[texts].astype(str).str.fullmatch(PLAIN)
    if len(others := words[texts & ~plain]):
        tidy = others.astype(str).str.normalize("NFC").str.replace(SPACES, " ", regex=True).str.strip()
        if (tidy != others).any():
            words[others.index] = tidy.where(tidy != "", None)
            column = pd.Series(words.reindex([*range(len(words)), -1]).to_numpy()[codes], column.index, column.dtype)
    typed = [word for word in words[~texts] if not is_missing(word)]
    read = numbers_in([*words[texts & ~plain], *_examples(words[plain].astype(str))])
    if read is None or not (read or typed) or any(not isinstance(cell, int | float) for cell in typed):
        if len(words) > MOST_CHOICES:
            return column, None, None
        return column, None, _near_duplicates(words[texts].dropna())
    return column, _Numbers(codes, words, plain, read), None


def _examples(plain: Any) -> Iterator[str]:
    """Yield the first plain cell of each of the `KINDS`."""
    for kind in KINDS:
        if plain.empty:
            return
        of_kind = plain.str.fullmatch(kind)
        yield from plain[of_kind].iloc[:1]
        plain = plain[~of_kind]


def _near_duplicates(words: Iterable[str]) -> tuple[str, str] | None:
    """Two words that differ in nothing but letter case, width, spaces or a point at the end."""
    seen: dict[str, str] = {}
    for word in words:
        other = seen.setdefault(" ".join(unicodedata.normalize("NFKC", word).casefold().rstrip(". ").split()), word)
        if other != word:
            return other, word
    return None


def _usual_decimal(separator: str, numbers: _Numbers) -> str | None:
    """Return the likely decimal mark of a number such as 1,250, by the separator of columns; None means ask."""
    unclear = numbers.unclear
    if unclear is None or separator == ",":
        return "."
    if "," in unclear or not separator:
        return None
    if separator == ";":  # where decimals have commas, points stand between thousands of whole numbers
        has_whole_numbers = any(number.digits.isdecimal() for number in numbers.read.values())
        return "," if has_whole_numbers else None
    return "."


def with_plain_types(frame: Any) -> Any:
    """Convert categories, Arrow's and nullable types, decimals, dates and bytes to the types that NumPy has."""
    import pandas as pd

    return pd.DataFrame({name: _plain(frame[name]) for name in frame.columns}, index=frame.index)


def _plain(column: Any) -> Any:
    import pandas as pd

    if column.dtype.kind == "S":
        column = column.astype(object)
    if column.dtype != object and (isinstance(column.dtype, np.dtype | pd.DatetimeTZDtype) or column.dtype == "str"):
        return column
    if isinstance(column.dtype, pd.CategoricalDtype):
        column = column.astype(object)
    kind = pd.api.types.infer_dtype(column, skipna=True)
    if kind in ("integer", "floating", "boolean", "decimal", "mixed-integer-float"):
        if kind == "decimal" or column.isna().any():
            return pd.Series(column.to_numpy(dtype=np.float64, na_value=np.nan), column.index)
        return pd.Series(column.to_numpy(), column.index).infer_objects()
    if kind == "bytes":  # words, as scipy.io.arff, h5py and SAS files give them
        return column.map(lambda word: word.decode(errors="backslashreplace"), na_action="ignore").infer_objects()
    if kind in ("date", "datetime", "datetime64"):
        if kind == "datetime":  # perhaps of several time zones
            column = column.map(lambda time: time.replace(tzinfo=None), na_action="ignore")
        return pd.to_datetime(column.astype(object))
    if kind == "string":
        return column.astype(object).infer_objects()
    return column
