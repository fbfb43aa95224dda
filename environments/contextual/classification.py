"""Classification as a contextual bandit: the supervised-to-bandit conversion of a labelled data set.

Each round draws a row, uniformly and with replacement. The context is its features, and the arms are the classes. The
reward is 1 for the true class and 0 for any other. The true class is not revealed after an error (bandit feedback).

Regret is the number of errors, because the comparator knows the label. So even the best linear classifier has linear
regret, unless it makes no errors. Features are standardised over all rows, constant ones are left out, and a constant 1
is added.

References:
    [1] Dudik, Langford and Li, "Doubly Robust Policy Evaluation and Learning", ICML 2011, Section 5.
    [2] Bietti, Agarwal and Langford, "A Contextual Bandit Bake-off", JMLR 22 (2021).
"""

from __future__ import annotations

import numpy as np

from bandits.numerics.streams import Streams
from bandits.protocol import Feedback, FloatArray, IntArray, Problem
from bandits.registry import register_environment

from ._data import labelled
from ._rows import DrawnRows

__all__ = ["Classification"]


@register_environment("classification", source="Dudik, Langford and Li (2011), Sect. 5")
class Classification(DrawnRows):
    """Classification as a contextual bandit: the classes of a labelled data set are the arms.

    Args:
        data: "digits" or "breast_cancer" (of scikit-learn), "covertype_like" (synthetic, drawn once and for all, with
            the shape of UCI's Covertype), or the name of a CSV or Parquet file with a header and numbers.
        label: Column of the file with the right class of every row, as numbers or words. Arms are numbered in the order
            of the classes. A log of clicks has no such column and is refused.
        digest: Hash of the file's content, filled in when the environment is declared. It is part of what identifies a
            cell: a file that has changed since is refused.
        intercept: Add a feature that is always 1.
        decimal: The decimal mark, "," or ".", where a number such as 1,250 does not show it.
    """

    examples = ({"data": "breast_cancer"},)
    later_parameters = ("decimal",)

    def __init__(
        self,
        streams: Streams,
        *,
        data: str,
        label: str | None = None,
        digest: str | None = None,
        intercept: bool = True,
        decimal: str | None = None,
    ) -> None:
        dataset = labelled(data, label, digest, intercept, decimal)
        super().__init__(streams, len(dataset.labels), dataset.features)
        self.note, self._labels = dataset.note, dataset.labels
        frequency = np.bincount(dataset.labels)
        self._usual = np.full(streams.size, frequency.argmax())
        self._gaps = (frequency.max() - frequency) / frequency.sum()
        self.problem = Problem(
            n_arms=len(frequency), reward_range=(0.0, 1.0), context=dataset.context, preparation=dataset.preparation
        )

    def step(self, t: int, action: IntArray) -> Feedback:
        """Reward 1 and regret 0 for the right class, the other way round for a wrong one."""
        right = (action == self._labels[self.row]).astype(np.float64)
        return Feedback(right, 1.0 - right)

    def best_action(self, t: int) -> IntArray:
        """For the oracle: the right class of the row that was observed last, shape (B,)."""
        return self._labels[self.row]

    def best_single_arm(self, t: int) -> IntArray:
        """The most frequent class, shape (B,)."""
        return self._usual

    def gap_of(self, t: int, action: IntArray) -> FloatArray:
        """The share of the most frequent class minus that of this one, shape (B,)."""
        gap: FloatArray = self._gaps[action]
        return gap
