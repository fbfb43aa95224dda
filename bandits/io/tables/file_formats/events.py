"""Convert the events of a bandit log to a table, with a fixed set of named arms and a uniform sampling rate."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from ....numerics.streams import Streams
from ....text.wording import count
from ..sparse_columns import SparseColumn

if TYPE_CHECKING:
    import pandas as pd

MAX_SPARSE_SHARE = (
    0.1  # share of the events below which a feature, such as a word, takes less memory as a sparse column
)
DENSE_RARE = 50  # this many rare features stay dense, since the default features are the first ten suitable columns


class Feature(NamedTuple):
    """A feature. ``is_word`` marks a category, as in ``city=paris``, or a bare word, whose ``value`` is True."""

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
        shown: Index of the shown arm in ``arms``, or the arm's name if the event lists no arms.
        outcome: The cost or reward of the shown arm.
        propensity: The probability of the shown arm.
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
        frame: The action, reward, propensity and dense features of each event.
        sparse: The other features.
        columns: The names of all dense and sparse columns, in order.
        remarks: What was left out.
    """

    frame: Any
    sparse: dict[str, SparseColumn]
    columns: tuple[str, ...]
    remarks: list[str]


def tabulate_events(read: Callable[[], Iterator[Event | str]], costs: bool) -> EventTable:
    """Build a table of the events that offered the most common set of arms, with remarks on what was left out.

    Args:
        read: Yields the events, and a reason in place of each unusable event. The function is called twice.
        costs: Whether outcomes are costs.
    """
    import pandas as pd

    # First pass: count the sets of arms under each of the `NAMINGS`.
    n_events = 0
    skipped = Counter[str]()
    arm_set_counts = [Counter[tuple[str, ...]]() for _ in NAMINGS]
    name_arms = lru_cache(maxsize=1024)(_apply_namings)
    for event in read():
        if isinstance(event, str):
            skipped[event] += 1
            continue
        for counts, names in zip(arm_set_counts, name_arms(event.arms), strict=True):
            if names is not None:
                counts[tuple(sorted(names))] += 1
        n_events += 1
    if not n_events:
        raise ValueError("the log has no event with both an action and an outcome")

    naming = max(range(len(arm_set_counts)), key=lambda naming: max(arm_set_counts[naming].values(), default=0))
    if not arm_set_counts[naming]:
        raise ValueError("the arms of an event cannot be told apart: give each a tag, or a feature 'id'")
    usual_arms, n_rows = arm_set_counts[naming].most_common(1)[0]

    remarks = [f"left out {count(times, 'event')} {reason}" for reason, times in skipped.items()]
    if naming:
        remarks.append(f"told arms apart by {list(NAMINGS)[naming]}, and left out their other features")
    if n_rows < n_events:
        arms = f"the same {len(usual_arms)} arms" if usual_arms else "all arms"
        remarks.append(f"took the {n_rows:,} of {n_events:,} visitors who could see {arms}: others had another choice")

    # Second pass: collect the events with the most common set.
    rows: list[tuple[str, float, float, float]] = []
    features = _Columns()
    for event in read():
        if isinstance(event, str):
            continue
        names = name_arms(event.arms)[naming]
        if names is None or tuple(sorted(names)) != usual_arms:
            continue
        features.add(len(rows), event.context)
        action = event.shown if isinstance(event.shown, str) else names[event.shown]
        rows.append((action, event.outcome, event.propensity, event.pdrop))
    frame = pd.DataFrame(rows, columns=["action", "reward", "propensity", "pdrop"])
    pdrop = frame.pop("pdrop").to_numpy()
    frame["reward"] = convert_to_rewards(frame["reward"], costs, remarks)

    columns = {}
    for name, column in features.build_columns().items():
        if name in frame:  # a feature may be called "reward"
            name = f"{name}_of_visitor"
        columns[name] = column
    order = (*frame.columns, *columns)
    rare = [
        name
        for name, column in columns.items()
        if len(column.rows) < MAX_SPARSE_SHARE * n_rows and np.isfinite(column.values).all()
    ]
    sparse = {name: columns.pop(name) for name in rare[DENSE_RARE:]}
    frame = pd.DataFrame({**frame, **{name: column.dense(n_rows) for name, column in columns.items()}})
    if sparse:
        remarks.append(f"left out {count(len(sparse), 'rare feature')}, unless named")

    in_sample = thin_events(pdrop, frame["action"], remarks)
    if not in_sample.all():
        frame = frame[in_sample].reset_index(drop=True)
        renumbered = in_sample.cumsum() - 1
        sparse = {name: column.select_rows(in_sample, renumbered) for name, column in sparse.items()}
    return EventTable(frame, sparse, order, remarks)


def convert_to_rewards(outcomes: pd.Series, costs: bool, remarks: list[str]) -> pd.Series:
    """Convert outcomes, which may be ``costs``, to rewards. Add a remark if costs of 0 and 1 are read as clicks."""
    if costs and set(outcomes) <= {0.0, 1.0}:
        remarks.append("a cost of 0 counts as a click, and one of 1 as none")
        return 1 - outcomes
    return 0.0 - outcomes if costs else outcomes


def thin_events(pdrop: Any, action: pd.Series, remarks: list[str]) -> Any:
    """Return a mask that subsamples the events as if all had been dropped with the largest ``pdrop``.

    An event stands for 1 / (1 - pdrop) events. Repeating the event that often would claim data that the log does not
    have. This is a systematic sample, in a seeded random order within each arm and pdrop.
    """
    if pdrop.min() == pdrop.max():
        return np.ones(len(pdrop), bool)

    arm = action.factorize()[0]
    keep_probability = (1 - pdrop.max()) / (1 - pdrop)
    shuffle_key, start = Streams(seed=0xD809, size=len(pdrop)).instance.uniforms(0, 2)
    order = np.lexsort((shuffle_key, arm, -pdrop))
    in_sample = np.empty(len(pdrop), bool)
    in_sample[order] = np.diff(np.floor(start[0] + np.cumsum(keep_probability[order])), prepend=0) > 0

    remarks.append(
        f"kept a sample of {in_sample.sum():,} of {len(in_sample):,} events, as if all had the largest pdrop, "
        f"{pdrop.max():g}"
    )
    return in_sample


class _Columns:
    """The feature columns of events. A missing numeric feature is 0, and repeats within an event are summed."""

    def __init__(self) -> None:
        self.entries: dict[tuple[str, str], tuple[list[int], list[Any]]] = defaultdict(lambda: ([], []))
        self.multi_valued: set[tuple[str, str]] = set()  # features with several categories in one event

    def add(self, row: int, features: Iterable[Feature]) -> None:
        for namespace, name, value, is_word in features:
            rows, values = self.entries[namespace, name]
            if is_word and value is not True and rows and rows[-1] == row:
                self.multi_valued.add((namespace, name))
            rows.append(row)
            values.append(value)

    def build_columns(self) -> dict[str, SparseColumn]:
        """Return the columns by name. A name that several namespaces use is prefixed with the namespace."""
        columns: dict[str, SparseColumn] = {}
        uses = Counter(name for _, name in self.entries)
        for (namespace, name), (rows, values) in self.entries.items():
            full_name = f"{namespace}.{name}" if namespace and uses[name] > 1 else name
            if (namespace, name) in self.multi_valued:  # several categories in one event: a column for each
                rows_by_word = defaultdict(list)
                for row, value in zip(rows, values, strict=True):
                    rows_by_word[f"{full_name}={value}"].append(row)
                for word, word_rows in rows_by_word.items():
                    columns[word] = _sum_by_row(word_rows, [1.0] * len(word_rows))
            elif any(isinstance(value, str) for value in values):
                columns[full_name] = _encode_words(rows, values)
            else:
                columns[full_name] = _sum_by_row(rows, values)
        return columns


def _encode_words(rows: Sequence[int], values: Sequence[Any]) -> SparseColumn:
    """Number the words of a column from 1; the rows are in ascending order."""
    codes = {"": 0}
    cells = {row: codes.setdefault(str(value), len(codes)) for row, value in zip(rows, values, strict=True)}
    return SparseColumn(np.array([*cells], dtype=np.int64), np.array([*cells.values()], dtype=np.float64), [*codes])


def _sum_by_row(rows: Sequence[int], values: Sequence[Any]) -> SparseColumn:
    """Add up the values of each row; the rows are in ascending order."""
    totals: dict[int, float] = defaultdict(float)
    for row, value in zip(rows, values, strict=True):
        totals[row] += value
    return SparseColumn(np.array([*totals], dtype=np.int64), np.array([*totals.values()]))


def _name_arm(features: Sequence[Feature]) -> str:
    """Name an arm by its id, its only feature, or else all features."""
    for key in ("_tag", "id"):
        if values := [feature.value for feature in features if feature.name == key]:
            return " ".join(dict.fromkeys(map(str, values)))

    informative = [feature for feature in features if feature.name != "constant"]
    is_indicator = [f.value is True or (f.value == 1 and not f.is_word) for f in informative]
    if is_indicator == [False]:
        return str(informative[0].value)

    words = []
    for feature, omit_value in zip(informative, is_indicator, strict=True):
        word = feature.name if omit_value else f"{feature.name}={feature.value}"
        words.append(word)
    return " ".join(words)


# Ways to name an arm, given the arm and the features that are not common to all arms. The naming that finds the
# same set of arms in the most events is used; ties go to the first.
NAMINGS: dict[str, Callable[[Arm, Sequence[Feature]], str]] = {
    "all their features": lambda arm, unshared: _name_arm(arm.features) or arm.tag,
    "their tags": lambda arm, unshared: arm.tag,
    "the features in which they differ": lambda arm, unshared: _name_arm(unshared),
    "their categorical features": lambda arm, unshared: _name_arm([feature for feature in unshared if feature.is_word]),
}


def _apply_namings(arms: tuple[Arm, ...]) -> list[list[str] | None]:
    """Name an event's arms by each of the `NAMINGS`; None for a naming that does not give distinct names."""
    common = set(arms[0].features).intersection(*(arm.features for arm in arms)) if arms else set()
    unshared = [[f for f in arm.features if f not in common] for arm in arms]
    candidates = [list(map(naming, arms, unshared)) for naming in NAMINGS.values()]
    return [names if len(set(names) - {""}) == len(arms) else None for names in candidates]
