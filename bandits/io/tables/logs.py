"""Logged bandit feedback of other programs, as tables with the columns ``action``, ``reward`` and ``propensity``.

- Vowpal Wabbit's text for contextual bandits [1], a line or several for each visitor, and its JSON (dsjson) [2]
- Yahoo's front page logs R6A and R6B [3], in which every article of the pool was equally likely
- the arrays of the package ``obp`` [4], saved with ``numpy.savez(name, **bandit_feedback)``

If different visitors could see different arms, the log keeps those of the most common choice, and says so.

References:
    [1] https://github.com/VowpalWabbit/vowpal_wabbit/wiki/Logged-Contextual-Bandit-Example
    [2] https://github.com/VowpalWabbit/vowpal_wabbit/wiki/DSJSON
    [3] Li, Chu, Langford and Wang, "Unbiased offline evaluation of contextual-bandit-based news article recommendation
        algorithms", WSDM 2011; README of the data set R6B.
    [4] ``obp`` 0.4.1: what its datasets call ``bandit_feedback``
"""

from __future__ import annotations

import io
import json
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

import numpy as np

from ...protocol import FloatArray

__all__ = ["frame_of_feedback", "frame_of_log", "is_arrays"]

YAHOO = re.compile(r"\d+ \S+ [01] \|user ")
SHOWN = re.compile(r"\s*(\d+):([-+.\deE]+):(0?\.\d+|1(?:\.0*)?|\d(?:\.\d+)?[eE]-\d+)(?=[\s|])")  # arm:cost:probability
WABBIT = re.compile(rf"(shared\b|\||{SHOWN.pattern}).*\|")
SAMPLE = 1 << 16


class Visit(NamedTuple):
    """A visitor: the arm that was shown, its cost or reward and its probability, and the arms of the choice."""

    features: dict[str, Any]
    arm: str
    reward: float
    propensity: float
    choice: tuple[str, ...] | None = None


def is_arrays(content: bytes) -> bool:
    """Whether a file is what ``numpy.savez`` writes."""
    return content.startswith(b"PK") and b".npy" in content[30:200]  # in the name of the first file


def frame_of_log(content: bytes) -> tuple[Any, list[str]] | None:
    """A table and remarks from a log of another program; None if it is a table, or something else."""
    if is_arrays(content):
        return _from_arrays(content), []
    begin = content[:SAMPLE].decode(errors="replace").lstrip()
    reader: Callable[[Iterable[str]], Iterator[Visit]]
    if YAHOO.match(begin):
        reader, costs = _yahoo, False
    elif begin.startswith("{") and ('"_label_cost"' in begin or '"_multi"' in begin):
        reader, costs = _dsjson, True
    elif WABBIT.match(begin) and any(map(SHOWN.match, begin.split("\n"))):
        reader, costs = _wabbit, True
    else:
        return None
    lines = content.decode(errors="replace").split("\n")
    choices = Counter(visit.choice for visit in reader(lines))
    if not choices:
        raise ValueError("the log has no event with both an action and an outcome")
    usual, n_usual = choices.most_common(1)[0]
    frame, remarks = _frame([visit for visit in reader(lines) if visit.choice == usual], costs)
    if len(choices) > 1:
        remarks.append(
            f"took the {n_usual:,} of {choices.total():,} visitors who could see the same {len(usual or ())} arms: "
            "others had another choice"
        )
    return frame, remarks


def _frame(visits: list[Visit], costs: bool) -> tuple[Any, list[str]]:
    """A row for each visitor, and what was assumed of the costs."""
    import pandas as pd

    remarks = []
    reward = np.array([visit.reward for visit in visits])
    if costs and set(np.unique(reward)) <= {0.0, 1.0}:
        remarks.append("a cost of 0 counts as a click, and one of 1 as none")
        reward = 1 - reward
    elif costs:
        reward = 0.0 - reward
    columns: dict[str, Any] = {
        "action": [visit.arm for visit in visits],
        "reward": reward,
        "propensity": [visit.propensity for visit in visits],
    }
    names = dict.fromkeys(name for visit in visits for name in visit.features)
    for name in names:
        values = [visit.features.get(name, 0) for visit in visits]
        if any(isinstance(value, str) for value in values):
            values = [str(visit.features.get(name, "")) for visit in visits]
        columns[name if name not in columns else f"{name}_of_visitor"] = values
    return pd.DataFrame(columns), remarks


def _yahoo(lines: Iterable[str]) -> Iterator[Visit]:
    """``time arm click |user feature:value ... |arm ... |arm ...``, where R6B has features without values."""
    for line in lines:
        head, _, rest = line.partition("|user")
        user, *pool = rest.split("|")
        choice = tuple(sorted(words[0] for article in pool if (words := article.split())))
        time_arm_click = head.split()
        if len(time_arm_click) == 3 and time_arm_click[1] in choice:  # some lines of R6A are broken
            features = {f"feature {name}": value for name, value in _features(user) if name != "1"}  # which is always 1
            yield Visit(features, time_arm_click[1], float(time_arm_click[2]), 1 / len(choice), choice)


def _wabbit(lines: Iterable[str]) -> Iterator[Visit]:
    """Single lines ``arm:cost:probability | features``, or a line for each arm, with an empty one between visitors."""
    block: list[str] = []
    for line in [*lines, ""]:
        if line.strip():
            block.append(line)
            continue
        several = any(entry.startswith("shared") or not _label(entry) for entry in block)
        for of_visitor in [block] if several else [[entry] for entry in block]:
            if of_visitor and (visit := _visit(of_visitor, several)) is not None:
                yield visit
        block = []


def _label(line: str) -> list[str]:
    """Arm, cost and probability in front of the features of a line; empty if its arm was not shown."""
    match = SHOWN.match(line)
    return list(match.groups()) if match else []


def _visit(block: list[str], several: bool) -> Visit | None:
    shown = next((line for line in block if _label(line)), None)
    if shown is None:
        return None
    arm, cost, probability = _label(shown)
    if not several:
        return Visit(dict(_features(shown.partition("|")[2])), arm, float(cost), float(probability))
    shared = " ".join(line.partition("|")[2] for line in block if line.startswith("shared"))
    arms = {line: _arm_of(dict(_features(line.partition("|")[2]))) for line in block if not line.startswith("shared")}
    choice = tuple(sorted(arms.values()))
    return Visit(dict(_features(shared)), arms[shown], float(cost), float(probability), choice)


def _features(text: str) -> Iterator[tuple[str, Any]]:
    """Features of a line: ``age:33``, ``city=paris``, or a word alone, which is 1; other visitors have a 0."""
    for part in text.split("|"):
        words = part.split()
        for word in words if part[:1].isspace() else words[1:]:  # a namespace touches the bar
            name, separator, value = word.partition(":")
            yield (name, _value(value)) if separator else _named(name, 1)


def _named(name: str, value: Any) -> tuple[str, Any]:
    """A feature whose value may stand in its name: ``city=paris``."""
    before, separator, after = name.partition("=")
    return (before, _value(after)) if separator else (name, value)


def _value(text: str) -> Any:
    try:
        return float(text)
    except ValueError:
        return text


def _arm_of(features: Mapping[str, Any]) -> str:
    """What an arm is called: its id, its only feature, or all of them."""
    for name in ("_tag", "id"):
        if name in features:
            return str(features[name])
    telling = {name: value for name, value in features.items() if name != "constant"}
    if len(telling) == 1:
        name, value = next(iter(telling.items()))
        return name if value == 1 else str(value)
    return " ".join(name if value == 1 else f"{name}={value}" for name, value in telling.items())


def _dsjson(lines: Iterable[str]) -> Iterator[Visit]:
    """A JSON object for each visitor; lines without an outcome, or whose arm was not shown in the end, are left out."""
    for event in map(json.loads, filter(str.strip, lines)):
        observed = event.get("o") or []
        if (
            "_label_cost" not in event
            or event.get("_skipLearn")
            or any(entry.get("ActionTaken") is False for entry in observed)
        ):
            continue
        context = dict(event["c"])
        choice = [_arm_of(dict(_flat(entry))) for entry in context.pop("_multi")]
        index = event["_labelIndex"] if "_labelIndex" in event else event["_label_Action"] - 1
        features = {name: value for name, value in _flat(context) if not name.startswith("_")}
        if "Timestamp" in event:
            features["Timestamp"] = event["Timestamp"]
        cost, probability = float(event["_label_cost"]), float(event["_label_probability"])
        yield Visit(features, choice[index], cost, probability, tuple(sorted(choice)))


def _flat(data: Any, name: str = "") -> Iterator[tuple[str, Any]]:
    """Features in objects and lists, however deep, by their own names."""
    if isinstance(data, dict):
        for key, value in data.items():
            yield from _flat(value, key)
    elif isinstance(data, list) and not all(isinstance(item, int | float) for item in data):
        for item in data:
            yield from _flat(item, name)
    elif isinstance(data, list):
        yield from ((f"{name} {i}", value) for i, value in enumerate(data))
    else:
        yield _named(name, float(data) if isinstance(data, bool) else data)


def _from_arrays(content: bytes) -> Any:
    """Arrays of ``numpy.savez``; those that are objects, such as None, are not opened."""
    arrays = {}
    with np.load(io.BytesIO(content), allow_pickle=False) as archive:
        for name in archive.files:
            with suppress(ValueError):
                arrays[name] = archive[name]
    return frame_of_feedback(arrays)


def frame_of_feedback(feedback: Mapping[str, Any]) -> Any:
    """A table from what ``obp`` calls ``bandit_feedback``.

    Raises:
        ValueError: It lacks the actions, the rewards or their probabilities, or has several for each visitor.
    """
    import pandas as pd

    missing = [name for name in ("action", "reward", "pscore") if feedback.get(name) is None]
    if missing:
        raise ValueError(f"expected the arrays action, reward and pscore, as obp has them: {missing[0]} is missing")
    action, reward, propensity = (np.asarray(feedback[name]) for name in ("action", "reward", "pscore"))
    if action.ndim != 1:
        raise ValueError(f"expected one action for each visitor, got an array of shape {action.shape}")
    columns: dict[str, Any] = {"action": action, "reward": reward, "propensity": propensity}
    context: FloatArray | None = feedback.get("context")
    if context is not None:
        columns |= {f"context {i}": column for i, column in enumerate(np.asarray(context).T)}
    return pd.DataFrame(columns)
