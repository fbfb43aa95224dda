"""The exact InfoNCE loss of functions on finitely many points, and the functions that minimise it.

Small enough to look at every function there is. On a line with two clusters this shows what the theory says: the loss
alone cannot tell functions that keep the clusters from others; a class of simple functions can.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import combinations_with_replacement, product

import numpy as np
from scipy.special import logsumexp
from scipy.stats import multinomial

from bandits import checks
from bandits.numerics.arrays import FloatArray, IntArray


def exact_loss(codes: IntArray, sets: Sequence[Sequence[int]], *, negatives: int = 1, beta: float = 1.0) -> float:
    """L(f) with products f(x).f(x') of codes in {-1, 1}^m.

    A sample is a set of augmentations, all equally likely; x and x+ are independent draws from the same one.

    Args:
        codes: f of every point, (N, m).
        sets: Points that are augmentations of each sample.
        negatives: How many, l; independent draws from all augmentations.
        beta: Inverse temperature.
    """
    checks.count("negatives", negatives, 1, "without negatives the loss is 0")
    checks.positive("beta", beta, most=checks.FLOAT32_MAX)
    values, which = np.unique(np.asarray(codes), axis=0, return_inverse=True)
    weights = np.zeros((len(sets), len(values)))  # how often the augmentations of a sample have each code
    for row, points in zip(weights, sets, strict=True):
        np.add.at(row, which.ravel()[list(points)], 1 / len(points))
    share = weights.mean(0)
    drawn = np.array(list(combinations_with_replacement(range(len(values)), negatives)))
    counts = (drawn[:, :, None] == np.arange(len(values))).sum(1)  # (draws, codes)
    chance = multinomial.pmf(counts, negatives, share)
    logits = beta * values @ values.T  # (code of x, another)
    loss = np.array([[_expected(row, positive, counts, chance) for positive in row] for row in logits])
    return float(np.einsum("sx,sp,xp->", weights, weights, loss) / len(sets))


def _expected(row: FloatArray, positive: float, counts: IntArray, chance: FloatArray) -> float:
    """The expected loss of an x, whose products with all codes are a row, and of a positive."""
    terms = np.concatenate([np.full((len(counts), 1), positive), np.broadcast_to(row, counts.shape)], axis=1)
    times = np.concatenate([np.ones((len(counts), 1)), counts], axis=1)
    return float(chance @ (logsumexp(terms, axis=1, b=times) - positive))


def step_functions(points: int, changes: int) -> IntArray:
    """Every function {0 .. points-1} -> {-1, 1} that changes its sign so often at most, (functions, points)."""
    every: IntArray = np.array(list(product((-1, 1), repeat=points)))
    few: IntArray = every[(np.diff(every, axis=1) != 0).sum(1) <= changes]
    return few


def minimisers(functions: IntArray, sets: Sequence[Sequence[int]]) -> IntArray:
    """The functions whose loss is the least, but for rounding, with one negative and beta = 1."""
    losses: FloatArray = np.array([exact_loss(f[:, None], sets) for f in functions])
    best: IntArray = functions[losses < losses.min() + 1e-12]
    return best
