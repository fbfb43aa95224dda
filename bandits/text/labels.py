"""Shortening of labels such as ``ucb1(c=0.5)`` and of parameter values, keeping different labels distinct.

A label has up to three parts: a user's title, generated text, and a tag, as in "Ours (fast)", "(c=2)" and " (seed 1)".
Only the generated text is read and shortened. A plain ``str`` is generated throughout. A title inside generated
text, as in "gossip(learner=Ours (fast))", is masked there, so that no pattern finds its brackets, commas or numbers.
"""

from __future__ import annotations

import json
import math
import re
import string
import textwrap
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import count
from operator import methodcaller

_NUMBER = r"-?\d+\.\d+(?:e[+-]?\d+)?"
_VALUE = re.compile(rf"(?:^|(?<=[=\[(])|(?<=[,:=] )){_NUMBER}(?![\w./-])")
_LAYER_PATH = re.compile(r"(?<![\w.])((?:of\.)*)(\w+)(?==)")  # the prefix of layers, and a parameter
_TYPED_DIGITS = 6  # a number with more digits was computed, as by np.logspace
_MIN_DIGITS = 3
_EXACT_DIGITS = 12  # numbers that agree in this many digits differ only by rounding errors
_LONGEST_VALUE = 24  # letters
_LONGEST_MATRIX = 80  # letters; a longer matrix or graph is abbreviated
_MATRIX_START = re.compile(r'(?:^|(?<==))(?=\[\[|\{")')
_MASK = {ord(letter): 0xF0000 + ord(letter) for letter in string.printable}  # to a private-use plane of Unicode
_UNMASK = {masked: letter for letter, masked in _MASK.items()}

LabelParts = tuple[str, str, str]  # the title, the generated text with its masks, and the tag


class _Label(str):
    """A label that knows its parts. Any operation of ``str`` gives plain text. Public results hold plain text only."""

    parts: LabelParts


def make_label(title: str, generated: str = "", tag: str = "") -> str:
    """Join the parts of a label, so that `get_parts` returns the parts."""
    text = title + generated.translate(_UNMASK) + tag
    if text == generated:
        return text
    label = _Label(text)
    label.parts = str(title), generated, tag
    return label


def get_parts(label: str) -> LabelParts:
    """Return the title, the generated text and the tag of a label."""
    return label.parts if isinstance(label, _Label) else ("", label, "")


def has_titles(label: str) -> bool:
    """Return whether a label has any text that must stand as it is: a title, a nested title or a tag."""
    return isinstance(label, _Label)


def join_labels(*labels: str) -> str:
    """Concatenate labels and generated texts. The titles among them stay protected."""
    return make_label("", "".join(map(_mask_titles, labels)))


def protect_titles(label: str, titles: Iterable[str], after: str) -> str:
    """Mask the titles that directly follow the text ``after`` in the generated text of a label."""
    for title in sorted((title for title in titles if title in label), key=len, reverse=True):
        pattern = re.compile(rf"(?<={re.escape(after)}){re.escape(title)}(?=[,(): ])")
        label = _edit(label, partial(pattern.sub, title.translate(_MASK)))
    return label


def _mask_titles(label: str) -> str:
    title, generated, tag = get_parts(label)
    return title.translate(_MASK) + generated + tag.translate(_MASK)


def replace_title(label: str, title: str) -> str:
    """Return a label with a title in place of its title or name. The settings and the tag stay."""
    _, generated, tag = get_parts(label)
    settings = "".join(generated.partition("(")[1:])
    return make_label(title, settings, tag.lstrip() if not settings and tag.startswith(" (") else tag)


def get_title(label: str) -> str:
    """Return the user's title in a label, as a label; empty if there is none."""
    return make_label(get_parts(label)[0])


def add_tag(label: str, text: str) -> str:
    """Append a text such as " (seed 1)", which tells equal labels apart."""
    title, generated, tag = get_parts(label)
    return make_label(title, generated, tag + text)


def _edit(label: str, edit: Callable[[str], str]) -> str:
    title, generated, tag = get_parts(label)
    return make_label(title, edit(generated), tag)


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
    paths = {match.groups() for label in labels for match in _LAYER_PATH.finditer(get_parts(label)[1])}
    layers_by_name = Counter(name for _, name in paths)

    def shorten_path(match: re.Match[str]) -> str:
        return match[2] if layers_by_name[match[2]] == 1 else match[0]

    return {label: _edit(label, partial(_LAYER_PATH.sub, shorten_path)) for label in labels}


def abbreviate_matrices(labels: Iterable[str]) -> dict[str, str]:
    """Map each label to a copy with ``[20 x 20] #1`` in place of a long matrix or graph, which is written as JSON.

    Different values of one size are numbered in order of appearance.
    """
    sizes = {label: dict(_find_matrices(get_parts(label)[1])) for label in dict.fromkeys(labels)}
    names = number_namesakes({text: size for found in sizes.values() for text, size in found.items()})
    abbreviated = {label: label for label in sizes}
    for label, found in sizes.items():
        for text in found:
            abbreviated[label] = _edit(abbreviated[label], methodcaller("replace", text, names[text]))
    if len(set(abbreviated.values())) < len(abbreviated):  # another run has stored a label in this short form
        return {label: label for label in sizes}
    return abbreviated


def format_matrices(texts: Sequence[str], labels: Collection[str]) -> dict[str, str]:
    """Map matrices, as JSON, to their `format_values`. A matrix that is numbered in the labels keeps that number."""
    if not texts:
        return {}

    def normalise(text: str) -> str:
        return json.dumps(json.loads(text, parse_int=float), sort_keys=True)

    in_labels = {normalise(text): text for label in labels for text, _ in _find_matrices(label)}
    spellings = {text: in_labels.get(normalise(text), text) for text in texts}
    abbreviated = abbreviate_matrices([*labels, *spellings.values()])
    return dict(zip(spellings, format_values(abbreviated[text] for text in spellings.values()), strict=True))


def number_namesakes(names: Mapping[str, str]) -> dict[str, str]:
    """Append " #1", " #2" and so on to the names that several keys share."""
    totals = Counter(names.values())
    numbers = {name: count(1) for name in totals}
    return {key: f"{name} #{next(numbers[name])}" if totals[name] > 1 else name for key, name in names.items()}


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
            case [[*row], _, *_]:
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

    return _edit(label, partial(_VALUE.sub, round_value))


def format_values(values: Iterable[object]) -> list[str]:
    """Format the values of one parameter, with enough digits and letters to keep different values distinct."""
    texts = [value if isinstance(value, str) else json.dumps(value) for value in values]
    abbreviated = abbreviate_matrices(texts)
    texts = [abbreviated[text] for text in texts]
    rounded = round_labels(texts)
    truncated = dict(rounded)
    for text, short in rounded.items():
        if len(short) > _LONGEST_VALUE and not has_titles(short):
            truncated[text] = f"{short[: _LONGEST_VALUE - 4]} ..."
    formatted = rounded
    if len(set(truncated.values())) == len(truncated):
        formatted = truncated
    return [formatted[text] for text in texts]


def split(text: Iterable[str]) -> list[str]:
    """Split a text at commas, except inside brackets, as in ``lin_ts(ridge=1, sd=0.5)``. The text may be in pieces."""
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
    short = [
        add_tag(
            (make_label("", ", ".join(map(_mask_titles, arguments))) or name) if one_name else as_call(name, arguments),
            get_parts(label)[2],
        )
        for label, (name, _), arguments in zip(labels, parsed, distinct, strict=True)
    ]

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
    return replace_settings(label, dict.fromkeys(paths, ""))


def replace_settings(label: str, texts: Mapping[str, str]) -> str:
    """Return a label with other texts for the values of some parameters, by path. An empty text drops the parameter."""
    title, generated, tag = get_parts(label)
    start = generated.rfind(")(") + 1  # --set appends its own brackets to a label such as lora(r=2)
    call, bracket, arguments = generated[start:].partition("(")
    if not (texts and bracket and arguments.endswith(")")):
        return label
    remaining = []
    for name, equals, value in (part.partition("=") for part in split(arguments[:-1])):
        nested = {path.removeprefix(f"{name}."): text for path, text in texts.items() if path.startswith(f"{name}.")}
        if texts.get(name) != "":
            remaining.append(name + equals + _mask_titles(texts.get(name) or replace_settings(value, nested)))
    replaced = as_call(join_labels(replace_settings(generated[:start], texts), call), remaining)
    return make_label(title, _mask_titles(replaced), tag)


def add_prefix(subject: str, text: str) -> str:
    """Return "subject: text", or the text alone if the subject is empty."""
    return f"{subject}: {text}" if subject else text


def as_call(name: str, arguments: Sequence[str]) -> str:
    """Return a label such as ``ucb1(c=2, tie=random)``; the bare name if there are no arguments."""
    return _edit(name, lambda start: f"{start}({', '.join(map(_mask_titles, arguments))})") if arguments else name


def wrap_label(label: str, width: int) -> str:
    """Wrap a label to a width, breaking it only between parameters; a longer parameter has its own line."""
    if has_titles(label):
        return textwrap.fill(label, width, subsequent_indent="  ", break_long_words=False, break_on_hyphens=False)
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
    title, generated, _ = get_parts(label)
    call = re.fullmatch(r"([^()=]*)\((.*)\)", generated, re.DOTALL)
    if call is None or not (title or call[1]):
        return make_label(title, generated), []

    parts: list[str] = []
    for part in split(call[2].replace(")(", ", ")):  # --set appends its own brackets to a title such as lora(r=2)
        name, equals, value = part.partition("=")
        nested, settings = read_label(value)
        if equals and value.startswith("{") and value.endswith("}"):
            parts += [_as_assignments(item) for item in split(value[1:-1]) if item]
        elif settings and all("=" in setting for setting in settings):
            parts += [f"{name}={_mask_titles(nested)}", *(f"{name}.{_mask_titles(setting)}" for setting in settings)]
        elif not (equals and value == "None"):
            parts.append(part)
    return make_label(title, call[1]), [make_label("", part) for part in parts]


def _as_assignments(item: str) -> str:
    """Convert ``'gamma': 0.1`` to ``gamma=0.1``."""
    name, _, value = item.partition(":")
    return "=".join(part.strip().strip("'") for part in (name, value))
