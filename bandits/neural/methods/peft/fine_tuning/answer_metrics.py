"""The built-in metric of generated answers, ``number_match``. Nothing here needs torch."""

from __future__ import annotations

import re
from collections.abc import Sequence
from decimal import Decimal

from ...diffusion.denoisers import SampleMetric

_NUMBER = re.compile(
    r"""(?P<minus>(?<![\w)%-])[-\N{MINUS SIGN}]\$?)?  # in 16-3, the minus subtracts
    (?P<digits>
        (?:(?:\d{1,3}(?:,\d{3})+(?!\d)|\d+)(?:\.\d+)?|(?<![\w.)])\.\d+)  # 1,250 or 18.0 or .5
        (?:e[-+]?\d{1,3}\b)?
    )""",
    re.VERBOSE,
)


def find_last_number(text: str) -> Decimal | None:
    """Return the last number in a text, if any. Commas separate thousands."""
    if not (numbers := _NUMBER.findall(text)):
        return None
    minus, digits = numbers[-1]
    return Decimal(("-" if minus else "") + digits.replace(",", ""))


def match_numbers(answers: Sequence[str], references: Sequence[str]) -> float:
    """Return the share of answers whose last number equals the reference's. A text without a number matches nothing."""
    pairs = zip(map(find_last_number, answers), map(find_last_number, references), strict=True)
    return sum(found is not None and found == expected for found, expected in pairs) / len(answers)


NUMBER_MATCH = SampleMetric(name="number_match", function=match_numbers, better="larger")
