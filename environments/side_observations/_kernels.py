"""Kernels of a round on a feedback graph: along the edges of a sparse graph, or for all arms of a dense one."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from bandits.feedback_graph import Revealed
from bandits.numerics.kernels import inline, kernel, lean_kernel, unsigned
from bandits.numerics.philox import Key, normal_pair, uniform_at
from bandits.protocol import (
    BoolArray,
    FloatArray,
    IntArray,
)


class Law(NamedTuple):
    """The distribution of the observations, for kernels.

    Attributes:
        means, gaps: The mean and the gap of each arm, (K, 1), or (K, B) if replications differ.
        bernoulli: Whether observations are 0 or 1, and not Gaussian.
        noise_factor: True Gaussian noise as a multiple of the noise level on the edges.
    """

    means: FloatArray
    gaps: FloatArray
    bernoulli: bool
    noise_factor: float


class Edges(NamedTuple):
    """A `FeedbackGraph` for kernels, with the probability that an edge between different arms fires."""

    start: IntArray
    seen: IntArray
    sd: FloatArray
    n_arms: int
    stride: int
    probability: float


class Draws(NamedTuple):
    """Scratch list of a round's observations: the lane, the arm and the normal or uniform number of each."""

    lane: IntArray
    arm: IntArray
    number: FloatArray


@inline
def _draw_numbers(key: Key, law: Law, draws: Draws, t: int, n: int) -> None:
    """Draw the first n numbers. Arm j gets slot j of the round's table, as if all arms were drawn.

    These loops have no branches, so they are vectorised, whatever the degrees of the arms played.
    """
    lane, arm, number = draws
    if law.bernoulli:
        for i in range(n):
            number[i] = uniform_at(key, lane[i], t, arm[i])
    else:
        for i in range(n):
            even, odd = normal_pair(key, lane[i], t, arm[i] >> 1)
            number[i] = odd if arm[i] & 1 else even


@inline
def _get_column(law: Law, b: int) -> int:
    """Return the column of the means and gaps of lane b."""
    return unsigned(b if law.means.shape[1] > 1 else 0)


@inline
def _make_observation(law: Law, arm: int, b: int, sd: float, number: float) -> float:
    """Turn a normal or uniform number into an observation of an arm."""
    mean = law.means[unsigned(arm), _get_column(law, b)]
    if law.bernoulli:
        return 1.0 if number < mean else 0.0
    return float(mean + law.noise_factor * sd * number)


@inline
def _list_revealed(key: Key, edges: Edges, draws: Draws, out: Revealed, t: int, action: IntArray) -> int:
    """List the arms that the plays reveal, and return the count. The edge to arm j uses uniform K + j."""
    total = 0
    for b in range(action.size):
        row = b * edges.stride + action[b]
        n = 0
        for edge in range(edges.start[unsigned(row)], edges.start[unsigned(row + 1)]):
            j = edges.seen[unsigned(edge)]
            may_fail = edges.probability < 1.0 and j != action[b]
            if may_fail and uniform_at(key, b, t, edges.n_arms + j) >= edges.probability:
                continue
            out.arms[unsigned(n), b] = j
            out.sd[unsigned(n), b] = edges.sd[unsigned(edge)]
            draws.lane[unsigned(total)] = b
            draws.arm[unsigned(total)] = j
            n += 1
            total += 1
        out.count[b] = n
    return total


@lean_kernel
def draw_along_edges(
    key: Key, law: Law, edges: Edges, draws: Draws, out: Revealed,
    t: int, action: IntArray, reward: FloatArray, regret: FloatArray,
) -> None:  # fmt: skip  # the state, and then the round
    """Draw the observations of the arms that each play reveals."""
    _draw_numbers(key, law, draws, t, _list_revealed(key, edges, draws, out, t, action))

    i = 0
    for b in range(action.size):
        reward[b] = 0.0
        regret[b] = law.gaps[unsigned(action[b]), _get_column(law, b)]
        for n in range(out.count[b]):
            value = _make_observation(law, out.arms[n, b], b, out.sd[n, b], draws.number[unsigned(i)])
            out.values[n, b] = value
            if out.arms[n, b] == action[b]:
                reward[b] = value
            i += 1


@lean_kernel
def pick_along_edges(
    key: Key, edges: Edges, draws: Draws, out: Revealed, rewards: FloatArray, absent: BoolArray | None,
    t: int, action: IntArray, reward: FloatArray,
) -> bool:  # fmt: skip  # the state, and then the round
    """List the rewards (K, B) that each play reveals, without absent arms; return whether all are finite."""
    _list_revealed(key, edges, draws, out, t, action)

    are_finite = True
    for b in range(action.size):
        reward[b] = 0.0
        n_kept = 0
        for n in range(out.count[b]):
            arm = out.arms[n, b]
            if absent is not None and absent[arm, b]:
                continue
            out.arms[n_kept, b] = arm
            out.sd[n_kept, b] = out.sd[n, b]
            out.values[n_kept, b] = rewards[arm, b]
            are_finite &= np.isfinite(rewards[arm, b])
            if arm == action[b]:
                reward[b] = rewards[arm, b]
            n_kept += 1
        out.count[b] = n_kept
    return are_finite


@lean_kernel
def draw_reward(
    key: Key, law: Law, own_sd: FloatArray, draws: Draws,
    t: int, action: IntArray, reward: FloatArray, regret: FloatArray,
) -> None:  # fmt: skip  # the state, and then the round
    """Draw only the rewards of `draw_along_edges`, for an agent that reads nothing else; ``own_sd`` is (K,)."""
    for b in range(action.size):
        draws.lane[b] = b
        draws.arm[b] = action[b]
    _draw_numbers(key, law, draws, t, action.size)

    for b in range(action.size):
        sd = own_sd[unsigned(action[b])]
        reward[b] = _make_observation(law, action[b], b, sd, draws.number[b]) if sd < np.inf else 0.0
        regret[b] = law.gaps[unsigned(action[b]), _get_column(law, b)]


@kernel
def draw_pair(key: Key, t: int, pair: int, x: FloatArray, y: FloatArray) -> None:
    """Draw the normals of the arms ``2 pair`` and ``2 pair + 1`` in round t: x and y are (B,).

    The numbers match `Stream.normals`. Calling that method from Python would take a tenth of a small batch's round.
    """
    for b in range(x.size):
        x[b], y[b] = normal_pair(key, b, t, pair)


@kernel
def observe_arm(mean: float, sd: FloatArray, action: IntArray, noise: FloatArray, out: FloatArray) -> None:
    """Write ``mean + sd[action] * noise``, or 0 where sd < 0, which marks no edge: sd is (K,), the rest (B,)."""
    for b in range(action.size):
        level = sd[unsigned(action[b])]
        out[b] = mean + level * noise[b] if level >= 0.0 else 0.0


@kernel
def observe_all(
    key: Key, t: int, means: FloatArray, sd: FloatArray, action: IntArray, noise: FloatArray, observations: FloatArray
) -> None:
    """Draw all observations (K, B). ``sd`` (K, K) is indexed by [observed, played]; ``noise`` (2, B) is scratch."""
    for k in range(means.size):
        if k % 2 == 0:
            draw_pair(key, t, k // 2, noise[0], noise[1])
        observe_arm(means[k], sd[k], action, noise[k % 2], observations[k])


class DenseRound(NamedTuple):
    """The arrays of a round in which all arms are drawn: the gaps (K,), and the arguments of `observe_all`."""

    means: FloatArray
    gaps: FloatArray
    sd: FloatArray
    noise: FloatArray
    observations: FloatArray


@kernel
def play_round(key: Key, dense: DenseRound, t: int, action: IntArray, reward: FloatArray, regret: FloatArray) -> None:
    """Draw the observations of all arms, and write the reward and regret (B,) of the arms played."""
    observe_all(key, t, dense.means, dense.sd, action, dense.noise, dense.observations)
    for b in range(action.size):
        a = unsigned(action[b])
        reward[b] = dense.observations[a, b]
        regret[b] = dense.gaps[a]


@kernel
def reveal(
    means: FloatArray, seen_by: BoolArray, action: IntArray, uniforms: FloatArray, observations: FloatArray
) -> None:
    """Write the rewards (K, B) that the actions reveal, else 0; ``seen_by`` is indexed by [observed, played]."""
    for j in range(means.size):
        for b in range(action.size):
            observations[j, b] = seen_by[j, unsigned(action[b])] & (uniforms[j, b] < means[j])


@kernel
def pick_played(
    observations: FloatArray, gaps: FloatArray, action: IntArray, reward: FloatArray, regret: FloatArray
) -> None:
    """Write the reward and regret (B,) of the arms played: observations are (K, B), gaps (K, 1)."""
    for b in range(action.size):
        reward[b] = observations[unsigned(action[b]), b]
        regret[b] = gaps[unsigned(action[b]), 0]
