"""Scales of the features of a policy's table: standardise raw numbers, and convert those of another table."""

from __future__ import annotations

from collections.abc import Callable, Collection
from functools import partial

import numpy as np

from ...errors import BadParameter
from ...io.tables.encoders import same_encoder
from ...numerics.sparse_rows import Entries, SparseRows
from ...problem import INDICATORS, Preparation, Source
from ...protocol import FloatArray, Problem
from .cells import Warn


def standardised(table: Preparation, values: FloatArray) -> FloatArray:
    """The context for the features of one row, (n,), or of several, (rows, n)."""
    context = np.ones((*values.shape[:-1], len(table.sources) + table.intercept))
    np.divide(values - table.mean, table.sd, out=context[..., : len(table.sources)])
    return context


def rescaler(mine: Preparation | None, other: Problem, label: str, warn: Warn) -> Callable[[FloatArray], FloatArray]:
    """A function that brings the contexts (d,) of an environment to the scale of the policy's table."""
    if mine is None or other.preparation is None:
        return np.asarray
    theirs = other.preparation()
    if mine.encoder and theirs.encoder and not same_encoder(mine.probe, theirs.probe):
        raise BadParameter(f"{label} has another encoder than the policy: declare it with '{mine.encoder}'")
    if mine.hashed != theirs.hashed:
        warn(f"hashed {label}", f"{label} hashes other columns than the policy's table, or in another way")
    if (unlike := _find_unlike_split(mine, theirs)) is not None:
        warn(
            f"split {label}",
            f"column '{unlike}' is split into labels in only one of {label} and the policy's table: give both as "
            "lists of words",
        )
    at = {source: i for i, source in enumerate(theirs.sources)}
    encoded = {(source.column, source.kind) for source in (*at, *theirs.ones) if source.kind in INDICATORS}
    encoded |= {(column, "missing") for column in theirs.fills}
    encoded |= {(source.column, "missing") for source in at if source.kind == "number"}
    constants = {source: _constant(theirs, source, encoded) for source in mine.sources if source not in at}
    if None in constants.values():
        warn(label, f"{label} has other features than the policy's table: they are taken by position")
        return np.asarray
    same = np.array_equal([mine.mean, mine.sd], [theirs.mean, theirs.sd])
    if same and (mine.sources, mine.intercept) == (theirs.sources, theirs.intercept):
        return np.asarray
    own = np.array([at.get(source, -1) for source in mine.sources], dtype=np.int64)
    lacking = np.array([constants.get(source, 0.0) for source in mine.sources])
    gaps = np.array([at.get(Source(source.column, "missing"), -1) for source in mine.sources], dtype=np.int64)
    gaps[[source.kind != "number" or source.column not in mine.fills for source in mine.sources]] = -1
    fills = np.array([mine.fills.get(source.column, 0.0) for source in mine.sources])

    def rescaled(x: FloatArray) -> FloatArray:
        raw = np.append(x[: len(at)] * theirs.sd + theirs.mean, 0.0)
        return standardised(mine, np.where(raw[gaps] > 0.5, fills, raw[own] + lacking))

    if other.context is not None and other.context.sparse:
        return partial(_rescaled_entries, rescaled, len(at))
    return rescaled


def _find_unlike_split(mine: Preparation, theirs: Preparation) -> str | None:
    """Return a column that one table splits into labels, and whose cells with several labels the other may keep."""
    for split, whole in ((mine, theirs), (theirs, mine)):
        for name in sorted(split.separators.keys() - whole.separators.keys()):
            words = (str(source.key) for source in (*whole.sources, *whole.ones) if source.column == name)
            if name in whole.hashed or any(split.separators[name] in word for word in words):
                return name
    return None


def _constant(table: Preparation, source: Source, encoded: Collection[tuple[str, str]]) -> float | None:
    """Return the value in all rows of a table that lacks this feature; None if it lacks the information, too.

    ``encoded`` has the columns and kinds of its indicators: of these, one that it lacks is 0.
    """
    if (source.column, source.kind) in encoded:
        return float(source in table.ones)
    if source.kind == "number":  # a column that does not vary is no feature, but has its mean
        return table.fills.get(source.column, 0.0 if table.omits_zeros else None)
    return None


def _rescaled_entries(rescaled: Callable[[FloatArray], FloatArray], n_numbers: int, entries: Entries) -> Entries:
    """Apply a function of dense numbers to a sparse context of a table, whose first indices are its numbers."""
    entries = entries[entries["value"] != 0]
    is_number = entries["index"] < n_numbers
    numbers = np.zeros(n_numbers)
    numbers[entries["index"][is_number]] = entries["value"][is_number]
    return np.concatenate([SparseRows.of_matrix(rescaled(numbers)[None]).entries, entries[~is_number]])
