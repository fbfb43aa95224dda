"""Shared parts of environments with K independent arms: the instance, the gaps and the feedback."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

import numpy as np

from bandits.numerics.arrays import empty
from bandits.numerics.correlations import correlated, positions_in_a_row, root_of_correlations
from bandits.numerics.kernels import inline, unsigned
from bandits.numerics.philox import NORMAL_SERIES, UNIFORM_SERIES, Key
from bandits.numerics.streams import Stream, Streams, fill_normal_series, fill_uniform_series
from bandits.protocol import Bound, Feedback, FloatArray, IntArray
from bandits.theory.best_arm import fewest_samples

__all__ = [
    "Arms",
    "Prior",
    "SteadyArms",
    "instance",
    "is_smooth",
    "lai_robbins_bound",
    "smooth_means",
    "uniform_means",
]

_ROUNDS_AHEAD = 8  # whose noise is drawn at once

Prior = tuple[Callable[..., FloatArray], tuple[float, ...]]  # draws means (K, B), and its usual numbers


def instance(
    streams: Streams,
    priors: dict[str, Prior],
    *,
    means: Sequence[float] | None,
    n_arms: int | None = None,
    best: float | None = None,
    gap: float | None = None,
    prior: str | None = None,
    called: str = "means",
    gaps: bool = False,
) -> FloatArray:
    """Means of an instance given in one of three ways: a list, ``best`` and ``gap`` for K arms, or a named prior.

    Errors call the list what the environment does, and name ``best`` and ``gap`` only where it has ``gaps``.

    Returns:
        Shape (K, 1) where all replications play the same instance, (K, B) where each draws its own.

    Raises:
        ValueError: Not exactly one way was used, or it is incomplete.
    """
    ways = [means is not None, best is not None or gap is not None, prior is not None]
    if sum(ways) != 1:
        others = ["best=, gap= and n_arms="] * gaps + ["prior= and n_arms="] * bool(priors)
        way = "in one way: " if others else "with "
        raise ValueError(f"describe the instance {way}{', or '.join([f'{called}=[...]', *others])}")
    if means is not None:
        if n_arms is not None and n_arms != len(means):
            raise ValueError(f"n_arms is {n_arms} but {called} has {len(means)} entries: leave n_arms out")
        return _finite(np.asarray(means, dtype=np.float64)[:, None])
    if n_arms is None or n_arms < 1:
        raise ValueError(f"n_arms must be at least 1, got {n_arms}")
    if prior is not None:
        return _drawn(streams.instance, n_arms, priors, prior)
    if best is None or gap is None:
        raise ValueError(
            f"best and gap are both required, got best={best} and gap={gap}. Example: best=0.5, gap=0.1, n_arms=10"
        )
    if gap < 0:
        raise ValueError(f"gap must be at least 0, got {gap:g}: the other arms have mean best - gap")
    return _finite(np.append(best, np.full(n_arms - 1, best - gap))[:, None])


def _drawn(stream: Stream, n_arms: int, priors: dict[str, Prior], prior: str) -> FloatArray:
    """Means (K, B) from a prior such as ``uniform``, or with numbers of its own, ``uniform:0.01,0.05``."""
    law, _, numbers = prior.partition(":")
    if law not in priors:
        raise ValueError(f"prior must be one of {', '.join(sorted(priors))}, got '{prior}'")
    draw, usual = priors[law]
    try:
        given = tuple(float(word) for word in numbers.split(",")) if numbers else usual
        if len(given) != len(usual) or not np.isfinite(given).all():
            raise ValueError
    except ValueError:
        takes = f"takes {len(usual)} numbers, such as {law}:{','.join(f'{one:g}' for one in usual)}"
        expected = takes if usual else "takes no numbers"
        raise ValueError(f"prior {law} {expected}, got '{prior}'") from None
    return draw(stream, n_arms, *given)


def uniform_means(stream: Stream, n_arms: int, low: float, high: float) -> FloatArray:
    """Means (K, B) that are uniform between two numbers."""
    if low > high:
        raise ValueError(f"prior uniform takes the lower number first, got uniform:{low:g},{high:g}")
    return low + (high - low) * stream.uniforms(0, n_arms)


def smooth_means(stream: Stream, n_arms: int, length: float) -> FloatArray:
    """Standard normal means (K, B) that change smoothly from arm to arm: see `bandits.numerics.correlations`."""
    root = root_of_correlations(positions_in_a_row(n_arms), length)
    means = empty((n_arms, stream.size))
    correlated(root, stream.normals(0, n_arms), means)
    return means


def is_smooth(prior: str | None) -> bool:
    """Whether arms tell something about each other: then bounds for arms that do not are no bounds."""
    return prior is not None and prior.startswith("smooth")


def lai_robbins_bound(terms: FloatArray, means: FloatArray) -> Bound:
    """Bound of Lai and Robbins (1985, Theorem 1), whose arms share nothing: ``1 / KL`` plays per log T of each.

    Args:
        terms: ``gap / KL`` of each arm, 0 for the best, shape (K, 1) or (K, B).
        means: Same shape.
    """
    constants = np.cumsum(terms, axis=0)[-1]
    if means.shape[1] > 1:
        return Bound("Lai-Robbins bound", constants[None])
    gaps = (means.max(axis=0) - means)[:, 0]
    with np.errstate(over="ignore"):
        allocation = np.divide(terms[:, 0], gaps, out=np.full(gaps.shape, np.nan), where=gaps > 0)
    return Bound("Lai-Robbins bound", constants, allocation=allocation)


def _finite(means: FloatArray) -> FloatArray:
    if means.shape[0] == 0:
        raise ValueError("means is empty: an instance has at least one arm")
    bad = np.flatnonzero(~np.isfinite(means[:, 0]))
    if bad.size:
        raise ValueError(f"means[{bad[0]}] = {means[bad[0], 0]:g} is not a finite number")
    return means


@inline
def gaussian_round(
    means: FloatArray,
    gaps: FloatArray,
    sd: FloatArray,
    action: IntArray,
    noise: FloatArray,
    reward: FloatArray,
    regret: FloatArray,
) -> None:
    """Reward ``mean + sd * noise`` and gap of each lane's action; means and gaps are (K, 1) or (K, B)."""
    per_lane = 0 if means.shape[1] == 1 else 1
    for b in range(action.size):
        a = unsigned(action[b])
        reward[b] = means[a, b * per_lane] + sd[a] * noise[b]
        regret[b] = gaps[a, b * per_lane]


@inline
def bernoulli_round(
    means: FloatArray,
    gaps: FloatArray,
    action: IntArray,
    uniform: FloatArray,
    reward: FloatArray,
    regret: FloatArray,
) -> None:
    """Reward 1 where the uniform lies below the action's mean, else 0; means and gaps are (K, 1) or (K, B)."""
    per_lane = 0 if means.shape[1] == 1 else 1
    for b in range(action.size):
        a = unsigned(action[b])
        reward[b] = 1.0 if uniform[b] < means[a, b * per_lane] else 0.0
        regret[b] = gaps[a, b * per_lane]


@inline
def draw_and_play(
    means: FloatArray, gaps: FloatArray, sd: FloatArray, key: Key, noise: FloatArray, since: IntArray,
    t: int, action: IntArray, reward: FloatArray, regret: FloatArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Play a round of Gaussian arms, or Bernoulli ones if sd is empty; noise is that of the rounds from since[0] on."""
    if not since[0] <= t < since[0] + len(noise):
        since[0] = t - t % 2  # two rounds share a block of the generator
        if sd.size:
            fill_normal_series(noise, key, since[0], NORMAL_SERIES)
        else:
            fill_uniform_series(noise, key, since[0], UNIFORM_SERIES)
    if sd.size:
        gaussian_round(means, gaps, sd, action, noise[t - since[0]], reward, regret)
    else:
        bernoulli_round(means, gaps, action, noise[t - since[0]], reward, regret)


class Arms:
    """An environment of K independent arms that draws Gaussian or Bernoulli rewards and returns pseudo-regret.

    Those that it is the base of add their ``problem``, and change the means in `observe`.

    The noise of round t is one number per replication, whichever arm is played: agents that play the same arm in the
    same round get the same reward (common random numbers), and Bernoulli rewards are monotone in the mean.

    Args:
        streams: Streams of the batch; noise comes from ``streams.reward``.
        means: Shape (K, 1) or (K, B).
        sd: Noise level of each arm, shape (K,); None for Bernoulli arms.
    """

    def __init__(self, streams: Streams, means: FloatArray, sd: FloatArray | None) -> None:
        self._noise = streams.reward
        self._feedback = Feedback(empty(streams.size), empty(streams.size))
        self._ahead = empty((_ROUNDS_AHEAD, streams.size)), np.full(1, -_ROUNDS_AHEAD)  # for `draw_and_play`
        self.sd = sd
        self.set_means(means)

    def set_means(self, means: FloatArray) -> None:
        """Play from now on with these means."""
        self.means = np.ascontiguousarray(means)
        self.gaps = self.means.max(axis=0) - self.means
        best = np.argmax(self.means, axis=0).astype(np.int64)
        self._best = np.ascontiguousarray(np.broadcast_to(best, self._feedback.reward.shape))

    def observe(self, t: int) -> FloatArray | None:
        """There is no context."""

    def best_action(self, t: int) -> IntArray:
        """For the oracle: best arm of round t, the lowest of equals, shape (B,)."""
        return self._best

    def gap_of(self, t: int, action: IntArray) -> FloatArray:
        """The gap of each replication's arm to the best mean of round t, (B,)."""
        gaps: FloatArray = self.gaps[action, np.arange(action.size) if self.gaps.shape[1] > 1 else 0]
        return gaps

    def step(self, t: int, action: IntArray) -> Feedback:
        """Play one round: reward, and regret against the best arm of this round, are float64 of shape (B,)."""
        out = self._feedback
        if self.sd is None:
            bernoulli_round(self.means, self.gaps, action, self._noise.uniform(t), out.reward, out.regret)
        else:
            gaussian_round(self.means, self.gaps, self.sd, action, self._noise.normal(t), out.reward, out.regret)
        return out

    def round_kernel(self) -> partial[None]:
        sd = np.empty(0) if self.sd is None else self.sd
        return partial(draw_and_play, self.means, self.gaps, sd, self._noise.key, *self._ahead)


class SteadyArms(Arms):
    """Stationary arms, whose means do not change."""

    def fewest_samples(self, delta: float) -> float | None:
        """Lower bound on the sample complexity of best-arm identification; None where instances differ."""
        noise = None if self.sd is None else float(self.sd[0])
        if (
            self.means.shape[1] > 1
            or len(self.means) < 2
            or (self.sd is not None and (self.sd != noise).any())
            or noise == 0
        ):
            return None
        return fewest_samples(self.means[:, 0], delta, noise)
