"""The information index: play the arm with the largest mean plus the value of the information that it gives.

It needs no linear program (LP) and no K x K matrix. Each arm j has a pooled mean m, an information w (the sum of the
precisions of its n observations) and the variance ``v = f / w``. With the leader L, the arm of largest mean, and for
every other arm j,

    s^2      = v[j] + v[L]
    z        = (m[L] - m[j]) / sqrt(v[j] (1 + c / n[j]) + v[L] (1 + c / n[L]))
    doubt[j] = phi(z) / (2 s)                         phi is the normal density
    price[j] = v[j] doubt[j],    price[L] = v[L] * sum of doubt[j]

    index[i] = m[i] + H * sum over the j that i observes of price[j] P[i, j] / (w[j] + P[i, j])

P is the precision of an edge, so the fraction is the share of v[j] that one play removes; it is multiplied by the
probability that the edge fires. For c = 0, price[j] is what v[j] adds to the expected improvement over the leader, to
first order. It falls as exp(-z^2 / 2), so the prices weigh the constraints of the lower-bound LP as its dual does. An
arm that was never observed has an enormous price, which makes the first rounds a greedy cover of the graph.

- ``H = a t / max(1, N / 2)`` stands for the rounds that profit from the information. N estimates how many arms are
  better than the leader: the improvements of many rivals overlap.
- c distrusts means of few observations. With c = 0, a best arm that starts badly is more often left for thousands of
  rounds.
- f is a common factor on all stated variances, estimated from the residuals of the observations. So the noise levels
  need to be right only relative to each other. Rewards in a known range keep f = 1.

A chosen arm is held for a twentieth of its plays so far. All indices are computed anew once the observations since the
last time number 1/32 of the edges and arms. In between, the leader's terms are frozen, and a few arms at the top of a
tournament tree are brought up to date. The amortised cost of a round therefore follows the degrees of the arms played,
and not K. On a time-varying graph, every round computes all indices for the graph of that round.

Provenance: this project's own construction. No guarantee is proved. `benchmarks/regret/information_index.py` measures
it.
"""

from __future__ import annotations

import math
from typing import Any, NamedTuple

import numpy as np

from bandits import checks
from bandits.feedback_graph import FeedbackGraph, Revealed
from bandits.numerics.kernels import HUGE, exp, inline, kernel, lean_kernel, unsigned
from bandits.numerics.streams import Streams
from bandits.protocol import Feedback, FloatArray, IntArray, Problem
from bandits.registry import register_agent

from ._side_information import graph_of, precision_of, precisions, tie_breakers

__all__ = ["InformationIndex"]

_HOLD = 20  # an arm is held for one more round for so many of its plays
_SWEEP = 32  # entries of the graph that a sweep may visit for each observation
_REFRESHES = 8  # most arms that are brought up to date in a choice between sweeps
_UNSEEN = 1e100  # price of an arm that was never observed
_HALF_DENSITY = 0.2  # phi(0) / 2
_NEGLIGIBLE = 200.0  # z^2 from which an arm is no rival
_PRIOR_RESIDUALS = 2.0  # the stated noise counts as so many residuals


class Graph(NamedTuple):
    """A `FeedbackGraph` for kernels, with the precision of each edge and the probability that it fires."""

    start: IntArray
    seen: IntArray
    precision: FloatArray
    probability: FloatArray


class State(NamedTuple):
    """The arrays of `InformationIndex`, for kernels; the class describes them."""

    information: FloatArray
    mean: FloatArray
    count: IntArray  # type: ignore[assignment]  # hides tuple.count
    pulls: IntArray
    bonus: FloatArray
    tree: IntArray
    priority: FloatArray
    residuals: FloatArray
    frozen: FloatArray
    leader: IntArray
    arm: IntArray
    rounds_left: IntArray
    work: IntArray


# rows of `State.frozen`: the noise factor f, the leader's mean, variance, inflated variance and price, and H / t
_FACTOR, _MEAN, _VARIANCE, _INFLATED, _PRICE, _WEIGHT = range(6)


@inline
def _against_leader(state: State, j: int, b: int, c: float) -> tuple[float, float, float]:
    """Compare an observed arm with the frozen leader: its variance, doubt, and probability of being better."""
    variance = state.frozen[_FACTOR, b] / state.information[j, b]
    gap = max(state.frozen[_MEAN, b] - state.mean[j, b], 0.0)
    z_squared = gap * gap / (variance * (1.0 + c / state.count[j, b]) + state.frozen[_INFLATED, b])
    if not z_squared < _NEGLIGIBLE:
        return variance, 0.0, 0.0
    height = exp(-0.5 * z_squared)
    doubt = _HALF_DENSITY * height / math.sqrt(variance + state.frozen[_VARIANCE, b])
    return variance, doubt, height / (2.0 + 2.0 * math.sqrt(z_squared))  # close to the normal tail


@inline
def _price(state: State, j: int, b: int, c: float) -> float:
    """The price of an arm's information, against the frozen leader."""
    if state.count[j, b] == 0:
        return _UNSEEN
    if j == state.leader[b]:
        share_left = state.frozen[_FACTOR, b] / state.information[j, b] / state.frozen[_VARIANCE, b]
        return float(state.frozen[_PRICE, b] * share_left)
    variance, doubt, _ = _against_leader(state, j, b, c)
    return variance * doubt


@inline
def _share(graph: Graph, state: State, edge: int, b: int) -> float:
    """The expected share of an arm's variance that one play removes along this edge."""
    precision = graph.precision[edge]
    return float(graph.probability[edge] * precision / (state.information[unsigned(graph.seen[edge]), b] + precision))


@inline
def _better(state: State, i: int, j: int, b: int) -> int:
    """The arm with the larger stored index; of equals, the one with the higher priority."""
    index_i = state.mean[unsigned(i), b] + state.bonus[unsigned(i), b]
    index_j = state.mean[unsigned(j), b] + state.bonus[unsigned(j), b]
    if index_i == index_j:
        return i if state.priority[i, b] > state.priority[j, b] else j
    return i if index_i > index_j else j


@inline
def _play_match(state: State, node: int, b: int) -> None:
    """Give a node of the tournament tree the better arm of its two children."""
    left, right = state.tree[unsigned(2 * node), b], state.tree[unsigned(2 * node + 1), b]
    state.tree[unsigned(node), b] = _better(state, left, right, b)


@lean_kernel
def _repair(state: State, arm: int, b: int) -> None:
    """Replay the matches of an arm whose index has changed."""
    node = (state.mean.shape[0] + arm) // 2
    while node:
        _play_match(state, node, b)
        node //= 2


@lean_kernel
def _repair_neighbours(graph: Graph, state: State, arm: int, b: int) -> None:
    """Replay the matches of the arms whose means a play of this arm has changed."""
    for edge in range(graph.start[arm], graph.start[arm + 1]):
        _repair(state, graph.seen[edge], b)


@inline
def _freeze_leader(state: State, b: int, c: float) -> None:
    """Find the leader, and freeze its terms and the noise factor. Arms never observed count as the worst."""
    leader = -1
    lowest = np.inf
    for j in range(state.mean.shape[0]):
        if state.count[j, b] > 0:
            lowest = min(lowest, state.mean[j, b])
            if leader < 0 or state.mean[j, b] > state.mean[leader, b]:
                leader = j
    state.leader[b] = leader
    if leader < 0:
        return
    for j in range(state.mean.shape[0]):
        if state.count[j, b] == 0:
            state.mean[j, b] = lowest
    factor = state.residuals[0, b] / state.residuals[1, b]
    variance = factor / state.information[leader, b]
    state.frozen[_FACTOR, b] = factor
    state.frozen[_MEAN, b] = state.mean[leader, b]
    state.frozen[_VARIANCE, b] = variance
    state.frozen[_INFLATED, b] = variance * (1.0 + c / state.count[leader, b])


@lean_kernel
def _sweep(graph: Graph, state: State, price: FloatArray, t: int, b: int, a: float, c: float) -> int:
    """Compute all indices anew, and return the best arm; ``price`` (K,) is scratch."""
    _freeze_leader(state, b, c)
    leader = state.leader[b]
    doubts = rivals = 0.0
    for j in range(price.size):
        price[j] = _UNSEEN
        if state.count[j, b] > 0 and j != leader:
            variance, doubt, probability = _against_leader(state, j, b, c)
            price[j] = variance * doubt
            doubts += doubt
            rivals += probability
    state.frozen[_PRICE, b] = state.frozen[_VARIANCE, b] * doubts
    state.frozen[_WEIGHT, b] = a / max(1.0, 0.5 * rivals)
    if leader >= 0:
        price[leader] = state.frozen[_PRICE, b]
    for i in range(price.size):
        value = 0.0
        for edge in range(graph.start[i], graph.start[i + 1]):
            value += price[unsigned(graph.seen[unsigned(edge)])] * _share(graph, state, unsigned(edge), b)
        state.bonus[i, b] = state.frozen[_WEIGHT, b] * t * value
    for node in range(price.size - 1, 0, -1):
        _play_match(state, node, b)
    state.work[b] = 0
    return int(state.tree[1, b])


@lean_kernel
def _refresh_top(graph: Graph, state: State, t: int, b: int, c: float) -> int:
    """Bring the arms at the top of the tree up to date until one stays there, and return the best of them."""
    _repair_neighbours(graph, state, state.arm[b], b)
    best = state.tree[1, b]
    for _ in range(_REFRESHES):
        top = state.tree[1, b]
        value = 0.0
        for edge in range(graph.start[top], graph.start[top + 1]):
            value += _price(state, graph.seen[edge], b, c) * _share(graph, state, edge, b)
        state.bonus[top, b] = state.frozen[_WEIGHT, b] * t * value
        _repair(state, top, b)
        best = _better(state, top, best, b)
        if state.tree[1, b] == top:
            break
    return int(best)


@kernel
def _choose(graph: Graph, state: State, price: FloatArray, t: int, a: float, c: float, varies: bool) -> None:
    """Choose an arm and the rounds to hold it, in the replications that hold none; in all if the graph varies."""
    for b in range(state.arm.size):
        if state.rounds_left[b] > 0 and not varies:
            continue
        if varies or state.leader[b] < 0 or _SWEEP * state.work[b] >= graph.seen.size + price.size:
            arm = _sweep(graph, state, price, t, b, a, c)
        else:
            arm = _refresh_top(graph, state, t, b, c)
        state.arm[b] = arm
        state.rounds_left[b] = 1 + state.pulls[arm, b] // _HOLD


@inline
def _absorb(state: State, j: int, b: int, value: float, sd: float, learns_noise: bool) -> None:
    """Add an observation to an arm's mean, and its standardised residual to the estimate of the noise factor."""
    precision = precision_of(sd)
    known = state.information[j, b]
    share = precision / (known + precision)
    residual = value - state.mean[j, b]
    measurable = 1.0 / HUGE < precision < HUGE and sd > 1e-12 * abs(value)  # else the residual is a rounding error
    if known > 0.0 and learns_noise and measurable:
        state.residuals[0, b] += known * share * residual * residual
        state.residuals[1, b] += 1.0
    state.mean[j, b] = state.mean[j, b] + share * residual if known > 0.0 else value
    state.information[j, b] = known + precision
    state.count[j, b] += 1


@kernel
def _learn(graph: Graph, state: State, action: IntArray, revealed: Revealed, learns_noise: bool) -> None:
    """Absorb the observations of a round."""
    for b in range(action.size):
        for n in range(revealed.count[b]):
            _absorb(state, unsigned(revealed.arms[n, b]), b, revealed.values[n, b], revealed.sd[n, b], learns_noise)
        arm = action[b]
        state.pulls[arm, b] += 1
        state.work[b] += 1 + graph.start[arm + 1] - graph.start[arm]
        state.rounds_left[b] -= 1
        if arm != state.arm[b]:  # a delayed reward, or a play that the user chose
            _repair_neighbours(graph, state, arm, b)
            state.rounds_left[b] = 0


@register_agent("information_index", source="this project")
class InformationIndex:
    """Information index: plays the arm with the largest mean plus value of its side observations.

    Args:
        a: Weight of information against reward. More explores more.
        c: Distrust of few observations: the variance of a mean of n counts ``1 + c / n`` times.

    Attributes:
        information, mean: Sum of the stated precisions of each arm's observations, and their weighted mean, (K, B).
        count, pulls: How often each arm was observed, and played, int64 (K, B).
        bonus: Each arm's index minus its mean, when it was last computed, (K, B).
        tree: Tournament tree of the indices, int64 (2 K, B). Node n has the children 2 n and 2 n + 1; the root is 1.
        residuals: Sum of the squared standardised residuals, and their number, (2, B). The ratio is the noise factor.
        frozen, leader: The terms that only a sweep over all arms computes, (6, B), and its leader, int64 (B,).
        arm, rounds_left: The arm that is held, and for how many more rounds, int64 (B,).
        work: Plays and edges played since the last sweep, int64 (B,).
    """

    learns_from = ("reward", "observations")
    reads_revealed = True
    follows_graph = True
    remembers = ()

    def __init__(self, problem: Problem, streams: Streams, *, a: float = 1.25, c: float = 8.0) -> None:
        checks.within("a", a, "(0, 1e6]", "it weighs information against reward")
        checks.within("c", c, "[0, 1e6]", "it inflates the variance of a mean of few observations")
        self.a = a
        self.c = c
        self._problem = problem
        self._whole_graph = graph_of(problem)
        self._graphs: list[tuple[FeedbackGraph, Graph]] = []
        self._graph = self._for_kernels(self._whole_graph)
        self._learns_noise = problem.reward_range is None
        n_arms, size = problem.n_arms, streams.size
        # Column-major, because each replication works on its own arms at its own times.
        self.information, self.mean, self.bonus = (np.zeros((n_arms, size), order="F") for _ in range(3))
        self.count, self.pulls = (np.zeros((n_arms, size), np.int64, order="F") for _ in range(2))
        self.tree = np.zeros((2 * n_arms, size), np.int64, order="F")
        self.tree[n_arms:] = np.arange(n_arms)[:, None]
        self.residuals = np.full((2, size), _PRIOR_RESIDUALS)
        self.frozen = np.zeros((6, size))
        self.leader = np.full(size, -1)
        self.arm, self.rounds_left, self.work = (np.zeros(size, np.int64) for _ in range(3))
        priority = np.asfortranarray(tie_breakers(streams, n_arms))
        by_arm = self.information, self.mean, self.count, self.pulls, self.bonus, self.tree, priority
        self._state = State(*by_arm, self.residuals, self.frozen, self.leader, self.arm, self.rounds_left, self.work)
        self._price = np.zeros(n_arms)
        self._action = np.zeros(size, np.int64)

    def act(self, t: int, context: Any = None) -> IntArray:
        graph_at = self._problem.graph_at
        graph = self._graph if graph_at is None else self._for_kernels(graph_at(t))
        _choose(graph, self._state, self._price, t, float(self.a), float(self.c), graph_at is not None)
        self._action[:] = self.arm  # the caller may write to it
        return self._action

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        if self._problem.has_side_observations:
            revealed = feedback.revealed(self._problem, action)
        else:
            sd = self._whole_graph.own_sd[action]
            revealed = Revealed(np.ones_like(action), action[None], feedback.reward[None], sd[None])
        _learn(self._graph, self._state, action, revealed, self._learns_noise)

    def _for_kernels(self, graph: FeedbackGraph) -> Graph:
        """Convert one of the problem's few graphs, once."""
        for known, converted in self._graphs:
            if known is graph:
                return converted
        probabilities = graph.probabilities(self._problem.edge_probability)
        converted = Graph(graph.start, graph.seen, precisions(graph.sd), probabilities)
        self._graphs.append((graph, converted))
        return converted
