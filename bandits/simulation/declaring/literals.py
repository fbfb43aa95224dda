"""A value that is typed on the command line, outside a call: JSON, or else a literal of Python as a call reads it."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from contextlib import suppress
from itertools import accumulate
from typing import Any

from ...errors import warn_at_caller
from ...text.labels import split
from .receivers import Receiver
from .values import MAX_DEPTH, parse, read_literal, read_word

_STRING_OR_LETTER = re.compile(r"""(?<!\w)(?:'[^']*+'|"(?:[^"\\]|\\.)*+")|.""", re.DOTALL)
# The literals other than lists and quoted texts. Names and dates, such as 007, 0x1f and 2024_01_15, are no literals.
_LITERAL = re.compile(r"[({].*[)}]|True|False|None|[+-]?(0|[1-9]\d*|[1-9]\d{0,2}(_\d{3})+)?(\.\d*)?([eE][+-]?\d+)?")
FLAT_LIST = re.compile(r'\[[^["]*\]')  # a list of words, which is a list for every receiver


def read_value(text: str, receivers: Sequence[Receiver] = (), depth: int = 0) -> Any:
    """Read one value for some parameters. Nothing is computed: words, paths and calls stay texts.

    Example:
        >>> read_value("[False, .5, (64, 64), 'inf', [inf, 007, 1/3, ucb1(c=1)]]")
        [False, 0.5, (64, 64), 'inf', [inf, '007', '1/3', 'ucb1(c=1)']]
        >>> read_value("None", [Receiver("norm", str)])
        'None'
    """
    with suppress(ValueError, RecursionError):
        value = json.loads(text)
        if depth == 0 and isinstance(value, str) and FLAT_LIST.fullmatch(value):  # no shell has removed the quotes
            return read_value(value, receivers)
        return value

    items = split_list(text, receivers) if depth <= MAX_DEPTH else []
    if items and depth == 0 and FLAT_LIST.fullmatch(text):
        return [_read_flat_item(item, receivers) for item in items]
    if items and not any(receiver.keeps_text([]) for receiver in receivers):
        return [read_value(item, receivers, depth + 1) for item in items]
    if re.fullmatch("'[^']*'", text):  # without escapes, as in TOML, for the paths of Windows
        return text[1:-1]

    if _LITERAL.fullmatch(text):
        with suppress(SyntaxError, TypeError, ValueError):
            value = read_literal(parse(text), receivers)
            if not isinstance(value, str) and not any(receiver.keeps_text(value) for receiver in receivers):
                return value
    return read_word(text, receivers)


def _read_flat_item(text: str, receivers: Sequence[Receiver]) -> Any:
    """Read an item of a flat list. There, ``'0.5'`` is a number: scripts print the lists of their arguments so."""
    value = read_value(text, receivers, 1)
    if text[:1] == "'" and not any(receiver.takes_only_texts for receiver in receivers):
        with suppress(ValueError, RecursionError):
            value = json.loads(value)
            if any(receiver.takes_texts for receiver in receivers):
                warn_at_caller(f"{receivers[0].name} gets {text} without its quotes: for a text, use double quotes")
    return value


def split_list(text: str, receivers: Sequence[Receiver] = (), brackets: str = "[]") -> list[str]:
    """Return the texts of the items of ``[a, 'b,c', [d]]``; none for a text that is no list, such as ``[a] [b]``.

    A last comma ends the list, as in Python. For a receiver that takes texts, an empty text follows that comma.
    """
    tokens = _STRING_OR_LETTER.findall(text.strip())
    depths = accumulate((token == brackets[0]) - (token == brackets[1]) for token in tokens[:-1])
    if tokens[:1] + tokens[-1:] != list(brackets) or not all(depths):
        return []
    items = split(tokens[1:-1])
    return items if items[-1] or any(receiver.takes_texts for receiver in receivers) else items[:-1]
