"""Context features of a click log: choose the usable columns, and convert them to numbers."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Any, Literal, cast

import numpy as np

from bandits.errors import warn_at_caller
from bandits.io.tables.columns import is_lists, is_number
from bandits.io.tables.files import asks_for_all, is_file, read_sparse_table
from bandits.io.tables.identifiers import find_numeric_ids
from bandits.io.tables.table import Table, match_key
from bandits.io.tables.times import UnreadableTimes, make_cyclic_features, parse_times
from bandits.problem import Preparation, Source
from bandits.protocol import FloatArray
from bandits.text.wording import count, join_first_names, join_names

from .._tables.data import OUTCOME, PROPENSITY, to_snake_case
from .._tables.rows import impute_mean, record_preparation

if TYPE_CHECKING:
    import pandas as pd


MAX_WORDS = 20  # distinct values of a categorical feature
YEAR = 360  # days
MAX_FEATURES = 10  # limit on default features: linear agents take time quadratic in the number of features
_MOST_NAMED = 20  # columns in a note or warning
_OUTCOME_RECORDS = OUTCOME | {"outcome", "outcomes", "result", "results", "response", "feedback", "rewards"}

FeatureNames = Sequence[str] | Literal["all"] | None


def list_feature_names(features: FeatureNames) -> tuple[str, ...] | None:
    """Return the parameter ``features`` as a tuple, which a cache can hash; None for the default."""
    if features is None:
        return None
    return (features,) if isinstance(features, str) else tuple(features)


def select_features(
    log: Table, other_columns: Sequence[str], requested: tuple[str, ...] | None, reward: FloatArray
) -> tuple[dict[str, list[FloatArray]], dict[str, str | None]]:
    """Return the features by the name of their column, and the columns that were left out, with the reason.

    The candidates are the ``requested`` columns, or by default the usable ``other_columns``. ``reward`` is (n,).
    The reason is None for a column that only `MAX_FEATURES` keeps out.
    """
    columns: dict[str, list[FloatArray]] = {}
    left_out: dict[str, str | None] = {}
    takes_all = asks_for_all(log, requested)
    names = other_columns if requested is None or takes_all else log.find_features(requested)
    for name in names:
        reason = explain_exclusion(log, name, reward, takes_all=takes_all) if requested is None or takes_all else None
        if reason is not None:
            left_out[name] = reason
            continue

        numbers = encode_column(log, name, log.column(name))
        varying = {feature: [part for part in parts.values() if _varies(part)] for feature, parts in numbers.items()}
        varying = {feature: parts for feature, parts in varying.items() if parts}
        if not varying:
            left_out[name] = "always the same"
        for feature, parts in varying.items():
            if requested is None and sum(map(len, columns.values())) + len(parts) > MAX_FEATURES:
                left_out[feature] = None
            else:
                columns[feature] = parts

    for name in names if requested is None or takes_all else ():
        if name in columns or not columns:
            log.warn_of_json(name)
    return columns, left_out


def _is_outcome_record(path: str, reward_record: str) -> bool:
    """Return whether a record is named like an outcome, and lies beside the reward, unlike ``previous.outcome``."""
    outer, _, name = path.rpartition(".")
    return to_snake_case(name) in _OUTCOME_RECORDS and (not outer or f"{reward_record}.".startswith(f"{outer}."))


def warn_of_outcomes(log: Table, used: Iterable[str], reward: str, requested: Iterable[str] | None) -> None:
    """Warn of each feature that is named like an outcome, in the reward's record or in a record that is named so, too.

    A feature that the user has listed gets no warning.
    """
    record = log.find(reward).rpartition(".")[0]
    listed = {match_key(name) for name in requested or () if to_snake_case(name) not in _OUTCOME_RECORDS}
    listed.discard(match_key(record))
    for name in used:
        parent, _, field = name.rpartition(".")
        is_later = name.startswith(f"{record}.") or _is_outcome_record(parent, record)
        is_outcome = is_later and to_snake_case(field) in OUTCOME | PROPENSITY
        if is_outcome and listed.isdisjoint([match_key(name), match_key(parent)]):
            warn_at_caller(
                f"column '{name}' is a feature, but seems to be known only after the choice, like the reward "
                f"'{reward}': list only the columns that were known before the choice in features"
            )


def describe_left_out(left_out: Sequence[str], over_limit: Sequence[str]) -> tuple[str | None, list[str]]:
    """Return a note on all columns that are no features, and the warning of those that exceed `MAX_FEATURES`."""
    sentences = []
    warnings = []
    if over_limit:
        warnings.append(
            f"the default context has at most {MAX_FEATURES} features, one for each number or category, and leaves out "
            f"{_join_columns(over_limit)}. Pass features='all', or list the columns"
        )
        sentences.append(f"Warning: {warnings[0]}.")
    if unsuitable := [column for column in left_out if column not in over_limit]:
        sentences.append(f"Left out: {_join_columns(unsuitable)}.")
    return " ".join(sentences) or None, warnings


def _join_columns(names: Sequence[str]) -> str:
    more = [f"{len(names) - _MOST_NAMED:,} more"] if len(names) > _MOST_NAMED else []
    return join_names([*names[:_MOST_NAMED], *more], "and")


def describe_imputation(log: Table, feature_names: Iterable[str]) -> str | None:
    """Return a note that names the features with missing numbers; None if no number is missing."""
    columns = [name for name in feature_names if name in log.frame.columns and is_number(log.frame[name])]
    if incomplete := [name for name in columns if log.frame[name].isna().any()]:
        return f"Missing numbers are replaced by the mean, with an indicator: {join_first_names(incomplete, 'and')}."
    return None


def standardise_log_columns(columns: Sequence[FloatArray] | FloatArray) -> FloatArray:
    """Standardise varying columns to mean 0 and standard deviation 1, and append an intercept: (n, d).

    The moments are rounded, so that they are equal on every machine; logs are too long for exact sums.
    """
    table = np.empty((len(columns[0]), len(columns) + 1))
    for i, column in enumerate(columns):
        mean, sd = _compute_rounded_moments(column)
        table[:, i] = (column - mean) / sd
    table[:, -1] = 1.0
    return table


def make_lazy_preparation(
    data: str, digest: str | None, decimal: str | None, feature_names: tuple[str, ...]
) -> Callable[[], Preparation] | None:
    """Return the `Problem.preparation` of a log, as a function that reads the file again only when called."""
    if not feature_names or not is_file(data):
        return None
    return partial(_read_preparation, data, digest, decimal, feature_names)


@lru_cache(maxsize=4)
def _read_preparation(
    data: str, digest: str | None, decimal: str | None, feature_names: tuple[str, ...]
) -> Preparation:
    log = read_sparse_table(data, digest, decimal)
    numbers: dict[str, dict[Source, FloatArray]] = {}
    # A feature is a column, or a part of a time column, such as "hour of visited_at".
    columns = [feature if feature in log.columns else feature.partition(" of ")[2] for feature in feature_names]
    for name in dict.fromkeys(columns):
        numbers |= encode_column(log, name, log.column(name))
    return record_preparation(
        (part for feature in feature_names for part in numbers[feature].items()),
        _compute_rounded_moments,
        keeps=_varies,
    )


def _varies(column: FloatArray) -> bool:
    return bool(column.std() > 0)


def _compute_rounded_moments(column: FloatArray) -> tuple[float, float]:
    return float(f"{column.mean():.10g}"), float(f"{column.std():.10g}")


def encode_column(log: Table, name: str, column: pd.Series) -> dict[str, dict[Source, FloatArray]]:
    """Encode a column of numbers, lists, times or words. Return the numeric columns, grouped by feature name."""
    if is_lists(column):
        return {name: {Source(name, "list", i): x for i, x in enumerate(np.ascontiguousarray(log.vectors(name).T))}}

    if (times := log.times(name)) is not None:
        if missing := int(times.isna().sum()):
            raise ValueError(
                f"{log.name}: column '{name}' is empty in {count(missing, 'row')}, expected a time in every row"
            )
        parts = make_cyclic_features(times)
        if (times.max() - times.min()).days < YEAR:  # in a shorter log, the month is a trend and not a season
            parts.pop("month", None)
        return {
            f"{part} of {name}": {Source(name, cast(Any, part), i): wave for i, wave in enumerate(waves)}
            for part, waves in parts.items()
        }

    if is_number(column):
        return {name: impute_mean(name, log.numbers(name, empty=np.nan))}

    texts = column.astype(object).where(column.notna(), "").astype(str).to_numpy(dtype=object)
    words = sorted(set(texts))
    if len(words) > MAX_WORDS + ("" in words):
        raise ValueError(
            f"{log.name}: column '{name}' holds {len(words):,} different words, expected at most {MAX_WORDS} "
            "categories. Merge some, or leave it out of --features."
        )
    return {name: {Source(name, "word", word): (texts == word).astype(np.float64) for word in words}}


def explain_exclusion(
    log: Table, name: str, reward: FloatArray, *, hashing: bool = False, takes_all: bool = False
) -> str | None:
    """Return why a column cannot be a feature, or None.

    With ``hashing``, any number of categories is allowed. With ``takes_all``, so are lists and missing numbers.
    """
    column = log.column(name)
    if to_snake_case(name) in OUTCOME | PROPENSITY:
        return "known only afterwards, by its name"
    if column.isna().all():
        return "empty"
    if is_lists(column):
        return None if takes_all else "a list in every row: name it in features to use its numbers"
    if _leaks_reward(column, reward):
        return "known only afterwards: it changes only with a click"

    try:
        has_times = parse_times(column) is not None
    except UnreadableTimes as error:
        return error.reason
    if hashing and not has_times and (not is_number(column) or find_numeric_ids(log, [name])):
        return None

    missing = int(column.isna().sum())
    if missing and (has_times or (is_number(column) and not takes_all)):
        remedy = "" if has_times else ": name it in features to impute its mean"
        return f"empty in {count(missing, 'row')}{remedy}"
    if has_times:
        return None
    if not is_number(column):
        n_words = column.nunique()
        return f"{n_words:,} different words" if n_words > MAX_WORDS else None
    may_be_id = column.is_monotonic_increasing or not (column % 1).any()
    if may_be_id and column.is_unique and len(column) > MAX_WORDS:
        return "another number in every row, as an id has"
    return None


def _leaks_reward(column: pd.Series, reward: FloatArray) -> bool:
    """Return whether a column, such as the revenue, leaks the reward by departing from one value only on clicks.

    If the column were known beforehand, n departures would all fall on clicks with probability (click rate) ** n.
    """
    no_reward = reward == 0
    if not no_reward.any() or column[no_reward].nunique(dropna=False) > 1:
        return False

    value_without_reward = column[no_reward].iloc[0]
    is_empty = value_without_reward != value_without_reward
    differs = column.notna() if is_empty else column != value_without_reward
    n_departures = int(differs.sum())
    return n_departures > 0 and bool((1 - no_reward.mean()) ** n_departures < 1e-3)
