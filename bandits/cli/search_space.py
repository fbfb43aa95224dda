"""The search space of ``bandits tune``, from its ``--sweep`` options."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from typing import Any

from ..errors import BadParameter
from ..text.labels import split
from .experiments import parse_assignment

_SEPARATOR = re.compile(r"\s*[\[,]\s*")


def parse_search_space(sweeps: Iterable[str]) -> tuple[dict[str, Any], dict[str, list[str]]]:
    """Parse sweeps such as ``rank=1..64:log`` and ``v=[3.9,3.10]``.

    Returns:
        The search space for `search`, and the original text of each list's values, in which 3.10 is not 3.1.
    """
    space: dict[str, Any] = {}
    original_texts: dict[str, list[str]] = {}
    for sweep in sweeps:
        name, values = parse_assignment(sweep)
        if name in space:
            raise BadParameter(f"--sweep gives {name} two ranges: leave out one")
        if isinstance(values, str) and ".." in values:
            interval, *scale = values.split(":", 1)
            ends = [parse_assignment(f"{name}={end}")[1] for end in interval.split("..", 1)]
            values = (*ends, *scale)
        elif isinstance(values, list):
            original_texts[name] = _split_list_verbatim(sweep.partition("=")[2], len(values))
        space[name] = values
    return space, original_texts


def _split_list_verbatim(text: str, n: int) -> list[str]:
    """Return the original text of the n items of a list, without quotation marks. The list need not be JSON."""
    try:
        json.loads(text)
    except (ValueError, RecursionError):
        return [word.strip(" '") for word in split(text[1:-1])]

    items: list[str] = []
    end = 0
    while len(items) < n and (separator := _SEPARATOR.match(text, end)):
        value, end = json.JSONDecoder().raw_decode(text, separator.end())
        if not isinstance(value, str):
            value = text[separator.end() : end]
        items.append(value)
    return items
