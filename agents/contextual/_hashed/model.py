"""The four diagonal Bayesian regressions of `hashed_ucb`: prediction and update for one replication, lane b.

The slot of a weight is the hash of its feature of the context, plus an offset: 0 for the shared weight, and 1 + k for
the one that is crossed with feature k of an arm. So the weights of numbered arms are neighbours in memory.
"""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np

from bandits.numerics.kernels import inline, kernel, lean_kernel
from bandits.numerics.sparse_rows import SHARED, Entries
from bandits.protocol import FloatArray, IntArray

from .._stacked.stack import restack
from .weights import N_MODELS, Keys, Table, claim_row, find_row, scatter

__all__ = ["LEVEL_VARIANCE", "TALLY_ROWS", "learn", "rows_needed", "score_arms", "scratch_for"]

# Prior variances, as multiples of that of a crossed weight.
NOISE_VARIANCES = (0.3, 0.1, 3.0, 30.0)  # of each model; the first also learns of rivals
SHARED_VARIANCES = (0.0, 0.0, 0.5, 0.5)
LEVEL_VARIANCE = 10.0
CONSTANT_SQUARE = 0.05  # of the constant feature, which carries the weights of the arms' features alone
WIDTH = 2.0  # standard deviations in the upper bound

# The rows of a tally. All rewards are taken less the first one.
COUNT, FIRST, MEAN, N_LOW, LOW = range(5)  # LOW is the mean of those rewards that were not above the MEAN before them
TALLY_ROWS = 5

_CONSTANT_INDEX = -2  # which no feature has


class Scratch(NamedTuple):
    """Arrays that all lanes of a call use in turn, for contexts of m entries: allocation would take much of a round."""

    hashes: IntArray  # of the features of x, (m + 1,)
    x: FloatArray
    indices: IntArray  # of the features of z, (m + 1,)
    z: FloatArray
    moments: FloatArray  # each model's mean, then its variance, of up to K + 2 sums of weights
    errors: FloatArray  # e of each model
    precisions: FloatArray  # 1 / S of each model


@kernel
def scratch_for(context: Entries, n_arms: int) -> Scratch:
    """Allocate the arrays for a call."""
    n = len(context) + 1
    moments = np.empty((n_arms + 2, 2 * N_MODELS))
    errors = np.empty(N_MODELS)
    precisions = np.empty(N_MODELS)
    return Scratch(np.empty(n, np.int64), np.empty(n), np.empty(n, np.int64), np.empty(n), moments, errors, precisions)


@inline
def n_entries(context: Entries, b: int) -> int:
    """Return the number of entries of lane b."""
    n = 0
    while n < len(context) and context[n, b]["value"] != 0.0:
        n += 1
    return n


@inline
def rows_needed(context: Entries, b: int, arm: int) -> int:
    """Return an upper bound on the weights that a reward of this arm changes."""
    n_shared = 0
    n_own = 0
    for i in range(n_entries(context, b)):
        n_shared += context[i, b]["arm"] == SHARED
        n_own += context[i, b]["arm"] == arm
    return (n_shared + 1) * (max(n_own, 2) + 1)  # without features: those of the arm and of its rival


@lean_kernel
def unit_vector(context: Entries, b: int, arm: int, indices: IntArray, values: FloatArray) -> int:
    """Write the features of an arm, or the `SHARED` ones, at length 1; return their number."""
    n = 0
    square = 0.0
    for i in range(n_entries(context, b)):
        if context[i, b]["arm"] == arm:
            indices[n] = context[i, b]["index"]
            values[n] = context[i, b]["value"]
            square += values[n] * values[n]
            n += 1
    if square == 0.0:
        return 0
    scale = 1.0 / math.sqrt(square)
    for j in range(n):
        values[j] *= scale
    return n


@inline
def shared_features(context: Entries, b: int, hashes: IntArray, x: FloatArray) -> int:
    """Write the hashes and the values of x: the shared features, and the constant; return their number."""
    n = unit_vector(context, b, SHARED, hashes, x)
    hashes[n] = _CONSTANT_INDEX
    x[n] = math.sqrt(CONSTANT_SQUARE) if n else 1.0
    for j in range(n + 1):
        hashes[j] = scatter(hashes[j])
    return n + 1


@lean_kernel
def add_moments(
    keys: Keys, table: Table, mask: int, b: int, hashes: IntArray, x: FloatArray, offset: int, z: float,
    moments: FloatArray, at: int,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Add each model's mean and variance of x crossed with one feature of value z to row ``at`` of (.., 2 models)."""
    m0 = m1 = m2 = m3 = v0 = v1 = v2 = v3 = 0.0  # in registers: this loop is most of the agent's time
    for j in range(x.size):
        row = find_row(keys, b, (hashes[j] + offset) & mask)
        u = x[j]
        if keys[row, b] == 0:  # the prior; to read it from a large table would miss the cache
            v0, v1, v2, v3 = v0 + u * u, v1 + u * u, v2 + u * u, v3 + u * u
            continue
        m0 += u * table[row, b, 0]
        m1 += u * table[row, b, 1]
        m2 += u * table[row, b, 2]
        m3 += u * table[row, b, 3]
        v0 += u * u * (1.0 - table[row, b, 4])
        v1 += u * u * (1.0 - table[row, b, 5])
        v2 += u * u * (1.0 - table[row, b, 6])
        v3 += u * u * (1.0 - table[row, b, 7])
    for e, (mean, variance) in enumerate(((m0, v0), (m1, v1), (m2, v2), (m3, v3))):
        moments[at, e] += z * mean
        moments[at, N_MODELS + e] += z * z * max(variance, 0.0)


@lean_kernel
def condition(
    keys: Keys, table: Table, n_filled: IntArray, mask: int, b: int, hashes: IntArray, x: FloatArray, offset: int,
    z: tuple[float, ...], errors: FloatArray, precisions: FloatArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Update the weights of x crossed with one feature; its value z, e and 1 / S are given for each model."""
    e = (errors[0], errors[1], errors[2], errors[3])  # in registers, as the table might overlap an array
    p = (precisions[0], precisions[1], precisions[2], precisions[3])
    for j in range(x.size):
        row = claim_row(keys, n_filled, b, (hashes[j] + offset) & mask)
        u = x[j]
        for i in range(N_MODELS):
            gain = (1.0 - table[row, b, N_MODELS + i]) * u * z[i]
            table[row, b, i] += gain * e[i] * p[i]
            table[row, b, N_MODELS + i] += gain * gain * p[i]


@inline
def score_arms(
    context: Entries, b: int, per_arm: bool, keys: Keys, table: Table, mask: int, stack: FloatArray, unit: FloatArray,
    scratch: Scratch, lengths: FloatArray, scores: FloatArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Write the length of each arm's features, and its upper bound without the terms that all arms share, each (K,)."""
    n = shared_features(context, b, scratch.hashes, scratch.x)
    hashes, x = scratch.hashes[:n], scratch.x[:n]
    moments = scratch.moments
    moments[:] = 0.0
    lengths[:] = 0.0
    if per_arm:
        for i in range(n_entries(context, b)):
            entry = context[i, b]
            if 0 <= entry["arm"] < scores.size:
                a = entry["arm"] + 0  # 64 bits, as below, so that add_moments is compiled once
                add_moments(keys, table, mask, b, hashes, x, 1 + entry["index"], entry["value"], moments, a)
                lengths[a] += entry["value"] * entry["value"]
    else:
        for a in range(scores.size):
            add_moments(keys, table, mask, b, hashes, x, 1 + a, 1.0, moments, a)
            lengths[a] = 1.0
    for a in range(scores.size):
        score = 0.0
        for e in range(N_MODELS):
            score += stack[e, b] * (moments[a, e] + WIDTH * math.sqrt(unit[e, b] * moments[a, N_MODELS + e]))
        lengths[a] = math.sqrt(lengths[a])
        scores[a] = score / lengths[a] if lengths[a] > 0.0 else 0.0  # the bound is linear in the length of z


@inline
def count_reward(tally: FloatArray, b: int, reward: float) -> bool:
    """Add a reward, less the first one, to the tally; return whether it is above the mean of those before."""
    is_high = reward > tally[MEAN, b]
    tally[COUNT, b] += 1.0
    tally[MEAN, b] += (reward - tally[MEAN, b]) / tally[COUNT, b]
    if not is_high:
        tally[N_LOW, b] += 1.0
        tally[LOW, b] += (reward - tally[LOW, b]) / tally[N_LOW, b]
    return bool(is_high)


@inline
def learn(
    context: Entries, b: int, per_arm: bool, arm: int, rival: int, n_arms: int, reward: float,
    keys: Keys, table: Table, n_filled: IntArray, mask: int,
    tally: FloatArray, level: FloatArray, unit: FloatArray, products: FloatArray, stack: FloatArray, scratch: Scratch,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Teach all models a reward, and stack them anew. ``rival`` is -1 if there is none. The table must have room."""
    if tally[COUNT, b] == 0.0:
        tally[FIRST, b] = reward
    reward -= tally[FIRST, b]
    is_high = count_reward(tally, b, reward)
    _, _, indices, z, moments, errors, precisions = scratch
    n = shared_features(context, b, scratch.hashes, scratch.x)
    hashes, x = scratch.hashes[:n], scratch.x[:n]
    if per_arm:
        n_own = unit_vector(context, b, arm, indices, z)
    else:  # its indicator
        n_own = 1
        indices[0] = arm
        z[0] = 1.0
    moments[:3] = 0.0  # of the shared weights, of the arm's, and of its rival's
    add_moments(keys, table, mask, b, hashes, x, 0, 1.0, moments, 0)
    for k in range(n_own):
        add_moments(keys, table, mask, b, hashes, x, 1 + indices[k], z[k], moments, 1)
    former_level = level[0, 0, b]

    # A shared weight is stored with a prior variance of 1, like a crossed one, and its feature is scaled instead.
    s0, s1, s2, s3 = SHARED_VARIANCES
    shared = (math.sqrt(s0), math.sqrt(s1), math.sqrt(s2), math.sqrt(s3))
    for e in range(N_MODELS):
        errors[e] = reward - level[0, e, b] - shared[e] * moments[0, e] - moments[1, e]
        of_weights = SHARED_VARIANCES[e] * moments[0, N_MODELS + e] + moments[1, N_MODELS + e]
        precisions[e] = 1.0 / (NOISE_VARIANCES[e] + level[1, e, b] + of_weights)
        unit[e, b] += (errors[e] * errors[e] * precisions[e] - unit[e, b]) / tally[COUNT, b]
        level[0, e, b] += level[1, e, b] * errors[e] * precisions[e]
        level[1, e, b] -= level[1, e, b] * level[1, e, b] * precisions[e]
    restack(errors, tally[COUNT, b], products, stack, b)
    condition(keys, table, n_filled, mask, b, hashes, x, 0, shared, errors, precisions)
    for k in range(n_own):
        in_all_models = (z[k], z[k], z[k], z[k])
        condition(keys, table, n_filled, mask, b, hashes, x, 1 + indices[k], in_all_models, errors, precisions)

    if rival < 0:
        return
    share = -1.0 / (n_arms - 1)  # what the arm lacks is spread over the others
    if is_high:  # as if the rival had been played, and had got a low reward
        add_moments(keys, table, mask, b, hashes, x, 1 + rival, 1.0, moments, 2)
        errors[0] = tally[LOW, b] - former_level - moments[2, 0]
        precisions[0] = 1.0 / (NOISE_VARIANCES[0] + moments[2, N_MODELS])
        share = 1.0
    condition(keys, table, n_filled, mask, b, hashes, x, 1 + rival, (share, 0.0, 0.0, 0.0), errors, precisions)
