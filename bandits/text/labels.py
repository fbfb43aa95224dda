"""Short labels of trials, such as ``psld(steps=50, options={'gamma': 0.1})``, by the parameters that differ."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence


def split(text: str) -> list[str]:
    """Split a text at commas, except inside brackets, as in ``lin_ts(ridge=1, sd=0.5)``."""
    parts = [""]
    depth = 0
    for letter in text:
        depth += (letter in "([{") - (letter in ")]}")
        if letter == "," and depth <= 0:
            parts.append("")
        else:
            parts[-1] += letter
    return [part.strip() for part in parts]


def names_in(lists: Sequence[str], titles: Collection[str | None] = ()) -> list[str]:
    """Split lists of names at commas, except inside brackets and inside one of these titles."""
    names = []
    for parts in map(split, lists):
        while parts:
            length = next((n for n in range(len(parts), 1, -1) if ", ".join(parts[:n]) in titles), 1)
            names.append(", ".join(parts[:length]))
            del parts[:length]
    return names


def tell_apart(labels: Sequence[str]) -> tuple[list[str], list[str]]:
    """Shorten labels to the parameters that distinguish them. Return these, and lines with the shared parameters.

    The parameters of a mapping stand for themselves, and what is None or empty is left out. Where all labels have one
    name it stands in the line alone. Labels that would not be told apart so are left as they are.
    """
    taken = [_parts(label) for label in labels]
    own = []
    shared: dict[str, list[str]] = {}
    for name, inside in taken:
        alike = [parts for other, parts in taken if other == name]
        common = [part for part in inside if len(alike) > 1 and all(part in parts for parts in alike)]
        shared[name] = common
        own.append([part for part in inside if part not in common])
    one_name = len(shared) == 1 and len(labels) > 1
    if one_name:
        short = [", ".join(inside) or name for (name, _), inside in zip(taken, own, strict=True)]
    else:
        short = [as_call(name, inside) for (name, _), inside in zip(taken, own, strict=True)]
    if len(set(short)) < len(set(labels)):
        return list(labels), []
    if one_name:
        (name,) = shared
        return short, [f"All are {as_call(name, shared[name])}."]
    return short, [f"All of {name}: {', '.join(common)}." for name, common in shared.items() if common]


def prefixed(subject: str, text: str) -> str:
    """Return "subject: text", or the text alone if the subject is empty."""
    return f"{subject}: {text}" if subject else text


def as_call(name: str, arguments: Sequence[str]) -> str:
    """Return a label such as ``ucb1(c=2, tie=random)``; the bare name if there are no arguments."""
    return f"{name}({', '.join(arguments)})" if arguments else name


def wrapped(label: str, width: int) -> str:
    """Wrap a label to a width, breaking it only between parameters; a longer parameter has its own line."""
    name = label.partition("(")[0]
    inside = label.partition("(")[2]
    lines = [f"{name}("] if inside else [""]
    for part in split(inside or name):
        start = "" if not lines[-1] or lines[-1].endswith("(") else ", "
        if lines[-1] and len(lines[-1] + start + part) > width:
            lines[-1] += "," if start else ""
            lines.append(f"  {part}")
        else:
            lines[-1] += start + part
    return "\n".join(lines)


def _parts(label: str) -> tuple[str, list[str]]:
    """Name and parameters of a label."""
    call = re.fullmatch(r"([^()=]+)\((.*)\)", label, re.DOTALL)
    if call is None:
        return label, []
    parts: list[str] = []
    for part in split(call[2]):
        _, equals, value = part.partition("=")
        if equals and value.startswith("{") and value.endswith("}"):
            parts += [_as_assignments(inner) for inner in split(value[1:-1]) if inner]
        elif not (equals and value == "None"):
            parts.append(part)
    return call[1], parts


def _as_assignments(inner: str) -> str:
    """``'gamma': 0.1`` as ``gamma=0.1``."""
    name, _, value = inner.partition(":")
    return f"{name.strip().strip(chr(39))}={value.strip().strip(chr(39))}"
