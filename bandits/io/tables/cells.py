"""Parsing of formatted numbers, such as 1.250,50 or 12 % or $980 or 1 250 or (37).

A mark can stand before decimals or between thousands. Most cells show which. The cell 1,250 does not: it is a little
more than one, or more than a thousand.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable
from typing import Any, NamedTuple

from ...text.wording import visible

# Words for a missing number. In a column of words they are words: an arm may be called None.
MISSING = {
    "", "-", "--", "–", "—", "?", "na", "n/a", "n.a.", "nan", "null", "none", "nil", "(null)", r"\n", "#n/a", "#na",
    "#value!", "#ref!", "#div/0!", "#num!", "#name?", "#null!",
}  # fmt: skip  # a list of words
MONEY = r"(?:US\$|R\$|A\$|C\$|[$€£¥₹₽₩₺₴฿₫₪₱]|CHF|EUR|USD|GBP|JPY|CNY|INR|SEK|NOK|DKK|PLN|kr\.?|Rs\.?|zł|Kč|Ft)"
SIGNS = {"USD": "$", "US$": "$", "EUR": "€", "GBP": "£", "JPY": "¥", "CNY": "¥", "INR": "₹", "PLN": "zł"}
FACTORS = {"k", "m", "b", "mn", "bn", "tsd", "mio", "mrd", "thousand", "million", "billion"}
NUMBER = re.compile(
    rf"""(?P<first>[-+(]?) \s* (?:{MONEY}\s*)? (?P<sign>[+-]?)
    (?P<digits>[.,]?\d (?:[\d., ']*\d)? [.,]?) (?P<exponent>[eE][+-]?\d+)?
    (?:\s*(?P<percent>%) | \s*{MONEY} | \s+(?P<unit>[^\W\d_]{{1,12}}))? \s* (?P<last>[-)]?)""",
    re.VERBOSE,
)
DECIMAL = r"[-+]?(?:\d++(?:\.\d*+)?|\.\d++)(?:[eE][-+]?\d++)?"  # a number as programs write it
LONGEST_NUMBER = 400  # characters; written out, the largest float has 309 digits
LONGEST_SHOWN = 60  # characters of a cell in a message
UNCLEAR = re.compile(r"[1-9]\d{0,2}[.,]\d{3}")
GROUPED = re.compile(r"\d{1,3}(?P<mark>[., '])(?:\d{2,3}(?P=mark))*\d{3}")  # Indian thousands are groups of two
TYPED = str.maketrans({"\N{MINUS SIGN}": "-", "\N{RIGHT SINGLE QUOTATION MARK}": "'", "\N{FIGURE DASH}": "-"})


class Number(NamedTuple):
    """A parsed number.

    Attributes:
        sign: 1 or -1.
        digits: The digits, with the marks between them.
        exponent: Such as e-3, or nothing.
        unit: A word behind the number, or "%"; money has none.
        decimal: The decimal mark, as far as the cell shows it.
        unclear: Whether its one mark may be either.
    """

    sign: int
    digits: str
    exponent: str = ""
    unit: str = ""
    decimal: str | None = None
    unclear: bool = False


def is_missing(cell: Any) -> bool:
    """Whether a cell among numbers says that there is none."""
    return cell is None or cell != cell or (isinstance(cell, str) and cell.strip().lower() in MISSING)


def quoted(cell: Any) -> str:
    """Show a cell or a line of a file in a message: in quotes, and of a long one only the start."""
    text = visible(str(cell)[: LONGEST_SHOWN + 1])
    return f"'{text}'" if len(text) <= LONGEST_SHOWN else f"'{text[:LONGEST_SHOWN]}...'"


def numbers_in(cells: Iterable[str]) -> dict[str, Number] | None:
    """Numbers by the cells that hold them, missing ones left out.

    None if some cells hold others, or numbers have different units, currencies or decimal marks.
    """
    numbers = {}
    for cell in cells:
        if is_missing(cell):
            continue
        if (number := _number(cell)) is None:
            return None
        numbers[cell] = number
    units = {number.unit for number in numbers.values()}
    marks = {number.decimal for number in numbers.values()}
    money = {SIGNS.get(sign, sign).rstrip(".") for cell in numbers for sign in re.findall(MONEY, cell)}
    if "" in units and any(unit.lower() in FACTORS for unit in units):  # 980 beside 1.2 k
        return None
    if len(units - {"", "%"}) > 1 or len(marks - {None}) > 1 or len(money) > 1:
        return None
    return numbers


def value_of(number: Number, decimal: str) -> float:
    """The value; ``decimal`` is the mark where the cell does not show it."""
    mark = number.decimal or decimal
    digits = "".join(letter for letter in number.digits if letter == mark or letter.isdecimal()).replace(",", ".")
    value = number.sign * float(digits + number.exponent)
    return value / 100 if number.unit == "%" else value


def _number(cell: str) -> Number | None:
    """Parse one cell; None if it is no number."""
    text = unicodedata.normalize("NFKC", cell).translate(TYPED).strip()
    match = NUMBER.fullmatch(text) if len(text) <= LONGEST_NUMBER else None
    if match is None or (match["first"] == "(") != (match["last"] == ")"):
        return None
    if match["digits"].isdecimal() and len(match["digits"]) > 15:  # an id, of which a float would lose the end
        return None
    digits = match["digits"]
    signs = [match[name] for name in ("first", "sign", "last") if match[name] not in ("", ")")]
    if len(signs) > 1:
        return None
    sign = 1 if signs in ([], ["+"]) else -1
    rest = match["exponent"] or "", match["percent"] or match["unit"] or ""
    if UNCLEAR.fullmatch(digits) and not match["exponent"]:
        return Number(sign, digits, *rest, unclear=True)
    marks = [letter for letter in digits if letter in ".,"]
    decimal = marks[-1] if marks and marks.count(marks[-1]) == 1 else None
    whole, after = digits, ""
    if decimal:
        whole, _, after = digits.partition(decimal)
    grouped = GROUPED.fullmatch(whole)
    if (whole and not whole.isdecimal() and not grouped) or (after and not after.isdecimal()):
        return None
    if grouped and not decimal and grouped["mark"] in ".,":
        decimal = "." if grouped["mark"] == "," else ","
    return Number(sign, digits, *rest, decimal)
