"""The table that `scored` plays, however its file is laid out."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from bandits.errors import BadParameter
from bandits.io.tables.files import with_path
from bandits.io.tables.size import PER_CELL
from bandits.numerics.memory import memory
from bandits.problem import Preparation
from bandits.protocol import Context, FloatArray
from bandits.text.wording import file_size

from ._features import with_embedding
from ._forms import Features
from ._multi_hot import mark_label_sets
from ._rows import Rows
from ._scores import Scores

__all__ = ["BUILT_IN", "ScoreTable", "check_arm_count", "empty_scores", "note_on_codes", "with_scores"]

BUILT_IN = "language_models"

_CODES = (99, 999, 9999, -99, -999, -9999)  # that often stand for "not rated"
_FAR = 4  # times the size of all other scores, from which such a number is no score


def with_scores(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """The ``resolve`` of `scored`: `with_embedding`, also for a file without a suffix."""
    return with_embedding(mark_label_sets(with_path(parameters, [BUILT_IN]), parameters))


@dataclass(frozen=True, eq=False)
class ScoreTable:
    """The n rows and K arms that `Scored` plays.

    Attributes:
        features: Features of the rows, dense ones with a last 1; None if there are none.
        scores: Score of each arm in each row.
        costs: Cost of each arm in each row, (n, K); None if the table does not say.
        arms: Names of the arms.
        note: What was assumed while the file was read; None if nothing was.
        preparation, context: How the features were made, and their description; None if there are none.
        has_labels: Whether the arms are labels, so that a label which no row has would score 0.
    """

    features: Rows | None
    scores: Scores
    costs: FloatArray | None
    arms: tuple[str, ...]
    note: str | None
    preparation: Preparation | None = None
    context: Context | None = None
    has_labels: bool = False

    @classmethod
    def of(cls, scores: Scores, arms: tuple[str, ...], made: Features | None, *notes: str | None) -> ScoreTable:
        """Build a table without costs, from its contexts if any were ``made``."""
        note = " ".join(filter(None, (*notes, made and made.note))) or None
        if made is None:
            return cls(None, scores, None, arms, note)
        return cls(made.rows, scores, None, arms, note, made.preparation, made.context)


def check_arm_count(name: str, n_arms: int) -> None:
    """Refuse a table of this name that offers no choice."""
    if n_arms < 2:
        raise BadParameter(f"{name} has {n_arms} different items or labels, expected at least two: check their column")


def note_on_codes(scores: FloatArray, not_rated: float | None) -> str | None:
    """Remark on a code for "not rated" that is declared and does not occur, or that seems to occur undeclared."""
    if not_rated is not None:
        return None if (scores == not_rated).any() else f"No score is {not_rated:g}, the value of not_rated."
    for code in _CODES:
        is_code = scores == code
        if is_code.any() and not (_FAR * np.abs(scores[~is_code]) > abs(code)).any():
            return f"The score {code} is far from all others. If it means 'not rated', pass not_rated={code}."
    return None


def empty_scores(name: str, shape: tuple[int, int], fill: float) -> FloatArray:
    """Return scores (n, K) that are all ``fill``, if they fit into the memory; ``name`` is that of their table."""
    n_rows, n_arms = shape
    check_arm_count(name, n_arms)
    if (needed := PER_CELL * n_rows * n_arms) > memory():
        raise BadParameter(
            f"{name} needs about {file_size(needed)} for {n_rows:,} rows and {n_arms:,} arms, but "
            f"{file_size(memory())} are available: keep the most frequent items or labels"
        )
    return np.full(shape, fill)
