"""Context features of a click log: leave out ids and outcomes, and encode the other columns as for any table."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Literal

from bandits.errors import BadParameter
from bandits.io.tables.columns import MOST_CHOICES, is_lists, is_number, is_words
from bandits.io.tables.files import asks_for_all
from bandits.io.tables.identifiers import FEW_ROWS, find_numeric_ids, is_identifier
from bandits.io.tables.label_sets import find_separator
from bandits.io.tables.nested import split_json_columns
from bandits.io.tables.table import Table, find_ambiguous_cell, match_key
from bandits.io.tables.times import CYCLES, UnreadableTimes, parse_times
from bandits.problem import Source
from bandits.protocol import FloatArray
from bandits.text.headings import ID_NAME, normalise_heading
from bandits.text.wording import join_first_names

from .._tables.data import OUTCOME, PROPENSITY, to_snake_case
from .._tables.features import FEW_CATEGORIES, Encoding, NoFeatures, are_categories, holds_words, read_words
from .._tables.forms import Features, make_table_features

if TYPE_CHECKING:
    import pandas as pd

_MOST_NAMED = 20  # columns in a note
_SAMPLE_ROWS = 1000
_OUTCOME_RECORDS = OUTCOME | {"outcome", "outcomes", "result", "results", "response", "feedback", "rewards"}

FeatureNames = Sequence[str] | Literal["all"] | None
Roles = tuple[str, str, str | None]  # the columns of the action, the reward and the propensity


def list_feature_names(features: FeatureNames) -> tuple[str, ...] | None:
    """Return the parameter ``features`` as a tuple, which a cache can hash; None for the default."""
    if features is None:
        return None
    return (features,) if isinstance(features, str) else tuple(features)


def select_features(
    log: Table, roles: Roles, requested: tuple[str, ...] | None, *, hashing: bool = False
) -> tuple[Table, list[str], dict[str, str]]:
    """Choose the ``requested`` columns, or by default all columns that describe a visitor before the choice.

    Returns:
        The log, in which the chosen times and JSON objects are parsed; the chosen columns; and the reason for each
        column that was left out.
    """
    if asks_for_all(log, requested):
        requested = None
    log = split_json_columns(log, requested, whole=filter(None, roles))
    candidates = log.others(*roles) if requested is None else log.find_features(requested)
    listed = set(map(match_key, requested or ()))
    reward_column = log.find(roles[1])
    reward = log.numbers(reward_column, "rewards")

    reasons = {}
    for name in candidates:
        if match_key(name) not in listed and _is_named_like_outcome(name, reward_column, log.column(name)):
            reasons[name] = "known only afterwards, by its name"
        elif requested is None:
            reasons[name] = _explain_exclusion(log, name, roles[0], reward, hashing)
        elif not hashing and log.times(name) is None and (reason := _describe_free_words(log, name)):
            raise ValueError(
                f"{log.name}: column '{name}' holds {reason}, expected categories. Leave it out of the features, or "
                "pass encoder='hashing'."
            )

    names = [name for name in dict.fromkeys(candidates) if not reasons.get(name)]
    times = {name: parsed for name in names if (parsed := log.times(name)) is not None}
    left_out = {name: reason for name, reason in reasons.items() if reason}
    return replace(log, frame=log.frame.assign(**times)), names, left_out


def encode_features(log: Table, names: Sequence[str]) -> Features | None:
    """Return the dense contexts from the columns that `select_features` has chosen; None if no column varies."""
    words = [name for name in names if is_words(log.column(name)) and not is_lists(log.column(name))]
    for name in words:
        if find_ambiguous_cell(log.column(name)):  # such numbers are no categories
            log.numbers(name)  # asks for the decimal mark

    categories = [name for name in words if has_few_values(log, name) and not find_separator(log, name)]
    with suppress(NoFeatures):
        return make_table_features(log, names, Encoding(tuple(categories), cyclic_times=True), True, "dense")
    return None


def has_few_values(log: Table, name: str) -> bool:
    """Return whether a column has so few different values that they are categories in a log of any length."""
    return bool(log.column(name).nunique() <= FEW_CATEGORIES)


def name_feature(source: Source) -> str:
    """Return the name under which notes list a feature: its column, or a part of a time, as in "hour of visited_at"."""
    return f"{source.kind} of {source.column}" if source.kind in CYCLES else source.column


def describe_left_out(left_out: Sequence[str]) -> str | None:
    """Return a note on the columns that are no features; None if there are none."""
    return f"Left out: {join_first_names(left_out, 'and', most=_MOST_NAMED)}." if left_out else None


def _is_named_like_outcome(name: str, reward: str, column: pd.Series) -> bool:
    """Return whether a column is named like an outcome, or lies in a record that is, such as ``outcome.seconds``.

    Only the records beside the reward count. So ``previous.clicked`` and ``previous.outcome.clicked`` are features.
    """
    record, _, field = name.rpartition(".")
    outer, _, record_name = record.rpartition(".")
    if to_snake_case(record_name) in _OUTCOME_RECORDS and (not outer or reward.startswith(f"{outer}.")):
        return True
    words = (_OUTCOME_RECORDS if is_lists(column) else OUTCOME) | PROPENSITY
    return record in ("", reward.rpartition(".")[0]) and to_snake_case(field) in words


def _explain_exclusion(log: Table, name: str, action: str, reward: FloatArray, hashing: bool) -> str:
    """Return why the values of a column make it no default feature, or an empty text. Hashing takes ids and texts."""
    column = log.column(name)
    if column.isna().all():
        return "empty"
    has_lists = is_lists(column)
    if _leaks_reward(column.astype(object).str.len() if has_lists else column, reward):
        return "known only afterwards: it changes only with a click"
    if has_lists:
        with suppress(BadParameter):
            if find_separator(log, name) or log.vectors(name).size:
                return ""
        return "lists that are neither words nor equally many numbers"

    try:
        if parse_times(column) is not None:
            return ""
    except UnreadableTimes as error:
        return error.reason
    if not is_number(column):
        # A few values that follow the arm may rather show wrong propensities, which the test of propensities reports.
        if not has_few_values(log, name) and column.groupby(log.as_categories(action)).nunique().max() == 1:
            return "known only afterwards: it describes the arm that was shown"
        return "" if hashing else _describe_free_words(log, name)
    if hashing and find_numeric_ids(log, [name]):
        return ""

    values = column.dropna()
    may_be_id = values.is_monotonic_increasing or (values == values.round()).all()
    if len(values) > FEW_ROWS and may_be_id and values.is_unique:
        return "another number in every row, as an id has"
    return "an id" if len(values) > FEW_ROWS and is_identifier(log, name) else ""


def _describe_free_words(log: Table, name: str) -> str:
    """Count the words of a column of ids or free text. Return an empty text for categories, labels and numbers."""
    if not holds_words(log, name) or has_few_values(log, name):
        return ""
    limit = MOST_CHOICES if ID_NAME.fullmatch(normalise_heading(name)) else len(log)
    if are_categories(read_words(log, name), limit) or find_separator(log, name):
        return ""
    return f"{log.column(name).nunique():,} different words"


def _leaks_reward(column: pd.Series, reward: FloatArray) -> bool:
    """Return whether a column, such as the revenue, leaks the reward by departing from one value only on clicks.

    If the column were known beforehand, n departures would all fall on clicks with probability (click rate) ** n.
    """
    if column[:_SAMPLE_ROWS][reward[:_SAMPLE_ROWS] == 0].nunique() > 1:  # saves time on most columns
        return False

    codes = column.factorize()[0]
    without_reward = codes[reward == 0]
    if not without_reward.size or (without_reward != without_reward[0]).any():
        return False

    n_departures = int((codes != without_reward[0]).sum())
    return n_departures > 0 and bool((reward != 0).mean() ** n_departures < 1e-3)
