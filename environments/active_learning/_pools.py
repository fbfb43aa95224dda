"""Built-in pools of a classifier's predictions with known errors: a synthetic one, and digits."""

from __future__ import annotations

from functools import lru_cache
from typing import NamedTuple

import numpy as np

from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, FloatArray, IntArray

from ..contextual._data import labelled

__all__ = ["Pool", "digits", "made"]

GROUPS = 24
OF_EACH = 25
FAILING = 4
SIMILAR = 100  # images of a digit, which the classifier of "digits" has not seen


class Pool(NamedTuple):
    """Items, and whether the classifier gets them wrong.

    Attributes:
        features: Embedding of each item, (K, n).
        wrong: Which items are errors, (K, 1), or (K, B) if replications differ.
        guesses: What the classifier takes each item for, int64 (K,); None if that is not known.
    """

    features: FloatArray
    wrong: BoolArray
    guesses: IntArray | None = None


def made(streams: Streams) -> Pool:
    """Groups of similar items, some of which the classifier gets wrong: other ones in each replication."""
    n = GROUPS * OF_EACH
    alike = Streams(streams.seed, GROUPS).instance
    group = np.arange(n) % GROUPS
    features = alike.normals(1, 5)[:, group] + 0.25 * Streams(streams.seed, n).instance.normals(2, 5)
    failing = streams.instance.permutation(3, GROUPS)[:FAILING]
    fails = (group[:, None, None] == failing).any(axis=1)
    wrong = streams.instance.uniforms(4, n) < np.where(fails, 0.9, 0.02)
    return Pool(np.ascontiguousarray(features.T), wrong)


@lru_cache(maxsize=4)
def digits(seed: int) -> Pool:
    """Images of digits. The classifier has learnt from others, but has not seen some handwriting of three digits."""
    from scipy.spatial.distance import cdist

    dataset = labelled("digits", None, None, False)
    images, numbers = dataset.features, dataset.labels
    stream = Streams(seed, 1).instance
    order = stream.permutation(1, len(numbers))[:, 0]
    unseen = np.zeros(len(numbers), dtype=np.bool_)
    for digit in stream.permutation(2, 10)[:3, 0]:
        of_digit = order[numbers[order] == digit]
        away = cdist(images[of_digit[:1]], images[of_digit])[0]
        unseen[of_digit[np.argsort(away, kind="stable")[:SIMILAR]]] = True
    half = len(order) // 2
    learnt = order[:half][~unseen[order[:half]]]
    pool = order[half:][: GROUPS * OF_EACH]
    guesses = numbers[learnt[cdist(images[pool], images[learnt], "sqeuclidean").argmin(axis=1)]]
    return Pool(images[pool], (guesses != numbers[pool])[:, None], guesses.astype(np.int64))
