"""Events of a bandit log as a table: names for arms and features, one set of arms, and one sampling rate."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import lru_cache
from typing import Any, NamedTuple

import numpy as np

from ...numerics.streams import Streams
from ...text.wording import count
from .sparse_columns import SparseColumn

RARE = 0.1  # share of the events below which a feature, such as a word, takes less memory as a sparse column
DENSE_RARE = 50  # the first so many of these stay dense: default features are the first ten suitable columns


class Feature(NamedTuple):
    """A feature. ``is_word`` if its value is a category, as in ``city=paris``, or it has none: then that is True."""

    namespace: str
    name: str
    value: Any
    is_word: bool


class Arm(NamedTuple):
    """An arm that could be shown: its features, a tag, or both."""

    features: tuple[Feature, ...] = ()
    tag: str = ""


class Event(NamedTuple):
    """A round of a log.

    Attributes:
        context: Features of the round.
        shown: Index of the arm that was shown among ``arms``, or its name where these are not listed.
        outcome: Its cost or reward.
        propensity: Its probability.
        arms: The arms that could be shown.
        pdrop: Probability with which such an event was dropped from the log.
    """

    context: Sequence[Feature]
    shown: int | str
    outcome: float
    propensity: float
    arms: tuple[Arm, ...] = ()
    pdrop: float = 0.0


class EventTable(NamedTuple):
    """The events of a log as a table.

    Attributes:
        frame: The action, reward and propensity of each, and its dense features.
        sparse: The other features.
        columns: The names of both, in their order.
        remarks: What was left out.
    """

    frame: Any
    sparse: dict[str, SparseColumn]
    columns: tuple[str, ...]
    remarks: list[str]


def table_of_events(read: Callable[[], Iterator[Event | str]], costs: bool) -> EventTable:
    """A row for each event that offered the most common set of arms, and remarks on all that was left out.

    Args:
        read: Gives the events, and in place of each that cannot be used, the reason. It is called twice.
        costs: Whether outcomes are costs.
    """
    import pandas as pd

    skipped = Counter[str]()
    offers = [Counter[tuple[str, ...]]() for _ in NAMINGS]
    names_of = lru_cache(maxsize=1024)(_names)
    for event in read():
        if isinstance(event, str):
            skipped[event] += 1
            continue
        for offer, names in zip(offers, names_of(event.arms), strict=True):
            if names is not None:
                offer[tuple(sorted(names))] += 1
        skipped[""] += 1
    n_events = skipped.pop("", 0)
    if not n_events:
        raise ValueError("the log has no event with both an action and an outcome")
    k = max(range(len(offers)), key=lambda k: max(offers[k].values(), default=0))
    if not offers[k]:
        raise ValueError("the arms of an event cannot be told apart: give each a tag, or a feature 'id'")
    usual, n = offers[k].most_common(1)[0]
    remarks = [f"left out {count(times, 'event')} {why}" for why, times in skipped.items()]
    if k:
        remarks.append(f"told arms apart by {list(NAMINGS)[k]}, and left out their other features")
    if n < n_events:
        arms = f"the same {len(usual)} arms" if usual else "all arms"
        remarks.append(f"took the {n:,} of {n_events:,} visitors who could see {arms}: others had another choice")
    rows: list[tuple[str, float, float, float]] = []
    features = _Columns()
    for event in read():
        if isinstance(event, str) or (names := names_of(event.arms)[k]) is None or tuple(sorted(names)) != usual:
            continue
        features.add(len(rows), event.context)
        shown = event.shown if isinstance(event.shown, str) else names[event.shown]
        rows.append((shown, event.outcome, event.propensity, event.pdrop))
    frame = pd.DataFrame(rows, columns=["action", "reward", "propensity", "pdrop"])
    pdrop = frame.pop("pdrop").to_numpy()
    frame["reward"] = rewards_of(frame["reward"], costs, remarks)
    columns = {  # a feature may be called "reward"
        f"{name}_of_visitor" if name in frame else name: column for name, column in features.named().items()
    }
    order = (*frame.columns, *columns)
    rare = [
        name for name, column in columns.items() if len(column.rows) < RARE * n and np.isfinite(column.values).all()
    ]
    sparse = {name: columns.pop(name) for name in rare[DENSE_RARE:]}
    frame = pd.DataFrame({**frame, **{name: column.dense(n) for name, column in columns.items()}})
    if sparse:
        remarks.append(f"left out {count(len(sparse), 'rare feature')}, unless named")
    if not (kept := thinned(pdrop, frame["action"], remarks)).all():
        frame = frame[kept].reset_index(drop=True)
        renumbered = kept.cumsum() - 1
        sparse = {name: column.of_rows(kept, renumbered) for name, column in sparse.items()}
    return EventTable(frame, sparse, order, remarks)


def rewards_of(outcomes: Any, costs: bool, remarks: list[str]) -> Any:
    """Convert a column of outcomes, which may be ``costs``, and add a remark if these count as clicks."""
    if costs and set(outcomes) <= {0.0, 1.0}:
        remarks.append("a cost of 0 counts as a click, and one of 1 as none")
        return 1 - outcomes
    return 0.0 - outcomes if costs else outcomes


def thinned(pdrop: Any, action: Any, remarks: list[str]) -> Any:
    """Return a mask of the events to keep, so that each was as likely to remain as those with the largest ``pdrop``.

    An event stands for 1 / (1 - pdrop) events. Repeating it so often would claim data that the log does not have. This
    is a systematic sample, in a seeded random order within each arm and pdrop.
    """
    if pdrop.min() == pdrop.max():
        return np.ones(len(pdrop), bool)
    arm = action.factorize()[0]
    chance = (1 - pdrop.max()) / (1 - pdrop)
    place, start = Streams(seed=0xD809, size=len(pdrop)).instance.uniforms(0, 2)
    order = np.lexsort((place, arm, -pdrop))
    kept = np.empty(len(pdrop), bool)
    kept[order] = np.diff(np.floor(start[0] + np.cumsum(chance[order])), prepend=0) > 0
    remarks.append(
        f"kept a sample of {kept.sum():,} of {len(kept):,} events, as if all had the largest pdrop, {pdrop.max():g}"
    )
    return kept


class _Columns:
    """The features of events. A number that an event lacks is 0, and one that it repeats adds up."""

    def __init__(self) -> None:
        self.entries: dict[tuple[str, str], tuple[list[int], list[Any]]] = defaultdict(lambda: ([], []))
        self.words: set[tuple[str, str]] = set()

    def add(self, row: int, features: Iterable[Feature]) -> None:
        for namespace, name, value, is_word in features:
            rows, values = self.entries[namespace, name]
            if is_word and value is not True and rows and rows[-1] == row:
                self.words.add((namespace, name))
            rows.append(row)
            values.append(value)

    def named(self) -> dict[str, SparseColumn]:
        """Columns by name, with the namespace in front where several have the name."""
        columns: dict[str, SparseColumn] = {}
        uses = Counter(name for _, name in self.entries)
        for (namespace, name), (rows, values) in self.entries.items():
            full = f"{namespace}.{name}" if namespace and uses[name] > 1 else name
            if (namespace, name) in self.words:  # several categories in one event: a column for each
                rows_of = defaultdict(list)
                for row, value in zip(rows, values, strict=True):
                    rows_of[f"{full}={value}"].append(row)
                columns |= {word: _summed(own, [1.0] * len(own)) for word, own in rows_of.items()}
            elif any(isinstance(value, str) for value in values):
                columns[full] = _coded(rows, values)
            else:
                columns[full] = _summed(rows, values)
        return columns


def _coded(rows: Sequence[int], values: Sequence[Any]) -> SparseColumn:
    """Number the words of a column from 1; the rows are in ascending order."""
    codes = {"": 0}
    cells = {row: codes.setdefault(str(value), len(codes)) for row, value in zip(rows, values, strict=True)}
    return SparseColumn(np.array([*cells], dtype=np.int64), np.array([*cells.values()], dtype=np.float64), [*codes])


def _summed(rows: Sequence[int], values: Sequence[Any]) -> SparseColumn:
    """Add up the values of each row; the rows are in ascending order."""
    totals: dict[int, float] = defaultdict(float)
    for row, value in zip(rows, values, strict=True):
        totals[row] += value
    return SparseColumn(np.array([*totals], dtype=np.int64), np.array([*totals.values()]))


def _name(features: Sequence[Feature]) -> str:
    """Name an arm by its id, by its only feature, or by all of them."""
    for key in ("_tag", "id"):
        if values := [feature.value for feature in features if feature.name == key]:
            return " ".join(dict.fromkeys(map(str, values)))
    telling = [feature for feature in features if feature.name != "constant"]
    bare = [f.value is True or (f.value == 1 and not f.is_word) for f in telling]
    if bare == [False]:
        return str(telling[0].value)
    return " ".join(f.name if alone else f"{f.name}={f.value}" for f, alone in zip(telling, bare, strict=True))


# Ways to name an arm, from it and the features that it does not share with all others of its event. Of those that find
# the same arms in most events, the first is taken.
NAMINGS: dict[str, Callable[[Arm, Sequence[Feature]], str]] = {
    "all their features": lambda arm, own: _name(arm.features) or arm.tag,
    "their tags": lambda arm, own: arm.tag,
    "the features in which they differ": lambda arm, own: _name(own),
    "their categorical features": lambda arm, own: _name([feature for feature in own if feature.is_word]),
}


def _names(arms: tuple[Arm, ...]) -> list[list[str] | None]:
    """The names of an event's arms by each of the `NAMINGS`; None where these do not tell them apart."""
    common = set(arms[0].features).intersection(*(arm.features for arm in arms)) if arms else set()
    own = [[f for f in arm.features if f not in common] for arm in arms]
    named = [list(map(naming, arms, own)) for naming in NAMINGS.values()]
    return [names if len(set(names) - {""}) == len(arms) else None for names in named]
