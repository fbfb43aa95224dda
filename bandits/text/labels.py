"""Shortening of labels such as ``ucb1(c=0.5)`` and of parameter values, keeping different labels distinct."""

from __future__ import annotations

import json
import math
import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence

_NUMBER = r"-?\d+\.\d+(?:e[+-]?\d+)?"
_VALUE = re.compile(rf"(?:^|(?<=[=\[(])|(?<=[,:=] )){_NUMBER}(?![\w./-])")
_LAYER_PATH = re.compile(r"(?<![\w.])((?:of\.)*)(\w+)(?==)")  # the prefix of layers, and a parameter
_TYPED_DIGITS = 6  # a number with more digits was computed, as by np.logspace
_MIN_DIGITS = 3
_EXACT_DIGITS = 12  # numbers that agree in this many digits differ only by rounding errors
_LONGEST_VALUE = 24  # letters
_LONGEST_MATRIX = 80  # letters; a longer matrix or graph is abbreviated
_MATRIX_START = re.compile(r'(?:^|(?<==))(?=\[\[|\{")')


def round_labels(labels: Iterable[str]) -> dict[str, str]:
    """Map each label to a copy with computed values rounded to the fewest digits that keep all settings distinct."""
    exact = {label: _round_values(label, _EXACT_DIGITS) for label in labels}
    label_counts = Counter(exact.values())
    texts = {*label_counts, *(setting for label in label_counts for setting in re.findall(rf"\w+={_NUMBER}", label))}
    digits = _MIN_DIGITS
    while digits < _EXACT_DIGITS and len({_round_values(text, digits) for text in texts}) < len(texts):
        digits += 1
    return {label: _round_values(text, digits) if label_counts[text] == 1 else label for label, text in exact.items()}


def shorten_paths(labels: Iterable[str]) -> dict[str, str]:
    """Map each label to a copy with ``jitter=`` in place of ``of.of.jitter=``, unless two layers show that name."""
    labels = list(labels)
    paths = {match.groups() for label in labels for match in _LAYER_PATH.finditer(label)}
    layers_by_name = Counter(name for _, name in paths)

    def shorten_path(match: re.Match[str]) -> str:
        return match[2] if layers_by_name[match[2]] == 1 else match[0]

    return {label: _LAYER_PATH.sub(shorten_path, label) for label in labels}


def abbreviate_matrices(labels: Iterable[str]) -> dict[str, str]:
    """Map each label to a copy with ``[20 x 20] #1`` in place of a long matrix or graph, which is written as JSON.

    Different values of one size are numbered in order of appearance.
    """
    sizes: dict[str, dict[str, str]] = {label: dict(_find_matrices(label)) for label in dict.fromkeys(labels)}
    size_by_text = {text: size for found in sizes.values() for text, size in found.items()}
    totals = Counter(size_by_text.values())
    numbers = Counter[str]()
    names = {}
    for text, size in size_by_text.items():
        numbers[size] += 1
        names[text] = f"{size} #{numbers[size]}" if totals[size] > 1 else size

    abbreviated = {label: label for label in sizes}
    for label, found in sizes.items():
        for text in found:
            abbreviated[label] = abbreviated[label].replace(text, names[text])
    if len(set(abbreviated.values())) < len(abbreviated):  # another run has stored a label in this short form
        return {label: label for label in sizes}
    return abbreviated


def _find_matrices(label: str) -> Iterator[tuple[str, str]]:
    """Yield the text and the size of each long matrix or graph in a label."""
    for start in (match.start() for match in _MATRIX_START.finditer(label)):
        try:
            value, end = json.JSONDecoder().raw_decode(label, start)
        except (ValueError, RecursionError):
            continue
        if end - start <= _LONGEST_MATRIX:
            continue
        match value:
            case {"graph_nodes": [*nodes], "graph_edges": [*edges]}:
                yield label[start:end], f"[{len(nodes)} nodes, {len(edges)} edges]"
            case [[*row], *_]:
                yield label[start:end], f"[{len(value)} x {len(row)}]"


def _round_values(label: str, digits: int) -> str:
    def round_value(match: re.Match[str]) -> str:
        value = float(match[0])
        if float(f"{value:.{_TYPED_DIGITS}g}") == value:
            return match[0]
        precision = max(digits, len(f"{abs(value):.0f}"))
        if 0.9 < value < 1.1:  # for a discount such as 0.99968, the distance from 1 matters
            precision = min(precision - 1 - math.floor(math.log10(abs(1 - value))), _EXACT_DIGITS)
        return f"{value:.{precision}g}"

    return _VALUE.sub(round_value, label)


def format_values(values: Iterable[object]) -> list[str]:
    """Format the values of one parameter, with enough digits and letters to keep different values distinct."""
    texts = [value if isinstance(value, str) else json.dumps(value) for value in values]
    abbreviated = abbreviate_matrices(texts)
    texts = [abbreviated[text] for text in texts]
    rounded = round_labels(texts)
    truncated = dict(rounded)
    for text, short in rounded.items():
        if len(short) > _LONGEST_VALUE:
            truncated[text] = f"{short[: _LONGEST_VALUE - 4]} ..."
    formatted = rounded
    if len(set(truncated.values())) == len(truncated):
        formatted = truncated
    return [formatted[text] for text in texts]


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


def split_names(lists: Sequence[str], titles: Collection[str | None] = ()) -> list[str]:
    """Split lists of names at commas, except inside brackets and inside one of these titles."""
    names = []
    for parts in map(split, lists):
        while parts:
            length = next((n for n in range(len(parts), 1, -1) if ", ".join(parts[:n]) in titles), 1)
            names.append(", ".join(parts[:length]))
            del parts[:length]
    return names


def shorten_labels(labels: Sequence[str]) -> tuple[list[str], list[str]]:
    """Shorten labels to their distinguishing parameters. Return the short labels, and lines on shared parameters.

    A mapping is replaced by its items, and None or empty values are dropped. A name that all labels share moves to the
    line on shared parameters. If the short labels would not be distinct, the labels are returned unchanged.
    """
    parsed = [read_label(label) for label in labels]
    distinct = []
    shared: dict[str, list[str]] = {}
    for name, arguments in parsed:
        same_name = [parts for other, parts in parsed if other == name]
        common = [part for part in arguments if len(same_name) > 1 and all(part in parts for parts in same_name)]
        shared[name] = common
        distinct.append([part for part in arguments if part not in common])

    one_name = len(shared) == 1 and len(labels) > 1
    if one_name:
        short = [", ".join(arguments) or name for (name, _), arguments in zip(parsed, distinct, strict=True)]
    else:
        short = [as_call(name, arguments) for (name, _), arguments in zip(parsed, distinct, strict=True)]

    if len(set(short)) < len(set(labels)):
        return list(labels), []
    shared = {name: _nest_settings(common) for name, common in shared.items()}
    if one_name:
        (name,) = shared
        return short, [f"All are {as_call(name, shared[name])}."]
    return short, [f"All of {name}: {', '.join(common)}." for name, common in shared.items() if common]


def _nest_settings(settings: Sequence[str]) -> list[str]:
    """Join settings such as ``of=bernoulli`` and ``of.n_arms=5`` to the call ``of=bernoulli(n_arms=5)``."""
    prefixes = tuple(f"{setting.partition('=')[0]}." for setting in settings)
    nested = []
    for setting, prefix in zip(settings, prefixes, strict=True):
        if not setting.startswith(prefixes):
            inner = [other.removeprefix(prefix) for other in settings if other.startswith(prefix)]
            nested.append(as_call(setting, _nest_settings(inner)))
    return nested


def drop_settings(label: str, paths: Collection[str]) -> str:
    """Return a label without some parameters, such as ``draw`` or ``of.draw``."""
    start = label.rfind(")(") + 1  # a title may have brackets of its own
    title, bracket, arguments = label[start:].partition("(")
    if not (paths and bracket and arguments.endswith(")")):
        return label
    remaining = []
    for name, equals, value in (part.partition("=") for part in split(arguments[:-1])):
        nested = [path.removeprefix(f"{name}.") for path in paths if path.startswith(f"{name}.")]
        if name not in paths:
            remaining.append(name + equals + drop_settings(value, nested))
    return as_call(drop_settings(label[:start], paths) + title, remaining)


def add_prefix(subject: str, text: str) -> str:
    """Return "subject: text", or the text alone if the subject is empty."""
    return f"{subject}: {text}" if subject else text


def as_call(name: str, arguments: Sequence[str]) -> str:
    """Return a label such as ``ucb1(c=2, tie=random)``; the bare name if there are no arguments."""
    return f"{name}({', '.join(arguments)})" if arguments else name


def wrap_label(label: str, width: int) -> str:
    """Wrap a label to a width, breaking it only between parameters; a longer parameter has its own line."""
    name, _, arguments = label.partition("(")
    lines = [f"{name}("] if arguments else [""]
    for part in split(arguments or name):
        separator = "" if not lines[-1] or lines[-1].endswith("(") else ", "
        if lines[-1] and len(lines[-1] + separator + part) > width:
            if separator:
                lines[-1] += ","
            lines.append(f"  {part}")
        else:
            lines[-1] += separator + part
    return "\n".join(lines)


def read_label(label: str) -> tuple[str, list[str]]:
    """Return a label's name and settings. A nested call gives settings like ``of=bernoulli`` and ``of.n_arms=5``."""
    call = re.fullmatch(r"([^()=]+)\((.*)\)", label, re.DOTALL)
    if call is None:
        return label, []

    parts: list[str] = []
    for part in split(call[2].replace(")(", ", ")):  # --set appends its own brackets to a title such as lora(r=2)
        name, equals, value = part.partition("=")
        nested, settings = read_label(value)
        if equals and value.startswith("{") and value.endswith("}"):
            parts += [_as_assignments(item) for item in split(value[1:-1]) if item]
        elif settings and all("=" in setting for setting in settings):
            parts += [f"{name}={nested}", *(f"{name}.{setting}" for setting in settings)]
        elif not (equals and value == "None"):
            parts.append(part)
    return call[1], parts


def _as_assignments(item: str) -> str:
    """Convert ``'gamma': 0.1`` to ``gamma=0.1``."""
    name, _, value = item.partition(":")
    return "=".join(part.strip().strip("'") for part in (name, value))
