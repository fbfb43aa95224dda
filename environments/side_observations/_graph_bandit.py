"""Base class of the bandits on a feedback graph: the graph of each round, and the draws along its edges."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

import numpy as np

from bandits import checks
from bandits.feedback_graph import FeedbackGraph, Revealed
from bandits.numerics.arrays import empty
from bandits.numerics.capture import launch
from bandits.numerics.kernels import inline, lean_kernel, unsigned
from bandits.numerics.philox import Key, normal_pair, uniform_at
from bandits.numerics.streams import Streams
from bandits.problem import SparseFeedback
from bandits.protocol import Bound, Feedback, FloatArray, IntArray, Problem

from .._base import BaseEnvironment
from ._feedback_graph import Instance

# Share of all pairs from which a graph is dense: agents then get a table of all arms, which they absorb vectorised.
_DENSE_SHARE = 1 / 8
# Observations in a round of a batch up to which a dense graph is faster in the compiled loop, which passes lists.
_MOST_COMPILED_OBSERVATIONS = 512


class Law(NamedTuple):
    """The distribution of the observations, for kernels.

    Attributes:
        means, gaps: Of each arm, (K, 1), or (K, B) if replications differ.
        bernoulli: Whether observations are 0 or 1, and not Gaussian.
        noise_factor: True Gaussian noise as a multiple of that on the edges.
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
    """Scratch for the observations of a round in one list: the lane and arm of each, and its normal or uniform."""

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
def _column(law: Law, b: int) -> int:
    """The column of the means and gaps of lane b."""
    return unsigned(b if law.means.shape[1] > 1 else 0)


@inline
def _observation(law: Law, arm: int, b: int, sd: float, number: float) -> float:
    """The observation of an arm that its normal or uniform gives."""
    mean = law.means[unsigned(arm), _column(law, b)]
    if law.bernoulli:
        return 1.0 if number < mean else 0.0
    return float(mean + law.noise_factor * sd * number)


@inline
def _list_revealed(key: Key, edges: Edges, draws: Draws, out: Revealed, t: int, action: IntArray) -> int:
    """List the arms that the plays reveal, and return their number. The uniform in slot K + j fires the edge to j."""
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
        regret[b] = law.gaps[unsigned(action[b]), _column(law, b)]
        for n in range(out.count[b]):
            value = _observation(law, out.arms[n, b], b, out.sd[n, b], draws.number[unsigned(i)])
            out.values[n, b] = value
            if out.arms[n, b] == action[b]:
                reward[b] = value
            i += 1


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
        reward[b] = _observation(law, action[b], b, sd, draws.number[b]) if sd < np.inf else 0.0
        regret[b] = law.gaps[unsigned(action[b]), _column(law, b)]


class GraphBandit(BaseEnvironment):
    """A stochastic bandit on a feedback graph. The time of a round follows the edges of the arms played.

    Args:
        streams: Random streams of the batch.
        instance: The means, and the feedback graph or several that take turns from round to round.
        edge_probability: Probability that an edge between different arms fires.
        arm_names: Name of each arm.
        noise_factor: True Gaussian noise as a multiple of that in the graphs; None for Bernoulli observations.

    Attributes:
        means: (K,), or (K, B) if each replication draws its own.
        graphs: The feedback graphs that take turns. Of random ones, all lanes have those of the first replication,
            until the job calls `use_graphs`.
        draws_all_arms: Whether the instance is fixed and its graph so dense that a subclass should draw for all arms.
    """

    def __init__(
        self,
        streams: Streams,
        instance: Instance,
        edge_probability: float,
        arm_names: Sequence[str] | None,
        noise_factor: float | None,
    ) -> None:
        n_arms = len(instance.means)
        checks.within("edge_probability", edge_probability, "(0, 1]")
        if arm_names is not None and len(arm_names) != n_arms:
            raise ValueError(f"arm_names has {len(arm_names)} names, but there are {n_arms} arms")
        if noise_factor is not None:
            checks.positive("noise_factor", noise_factor)
        self.means = instance.means
        self._instance = instance
        self._is_drawn = instance.means.ndim > 1 or instance.graphs_of is not None
        self._first = streams.first
        self._lanes = np.arange(streams.size)
        self._key = streams.reward.key
        self._noise_factor = float(noise_factor or 1.0)
        self._edge_probability = float(edge_probability)
        means = np.ascontiguousarray(self.means.reshape(n_arms, -1))
        self._law = Law(means, means.max(axis=0) - means, noise_factor is None, self._noise_factor)
        self._gaps = np.broadcast_to(self._law.gaps, (n_arms, streams.size))
        self._best = np.broadcast_to(means.argmax(axis=0), streams.size).astype(np.int64)
        own_sd = instance.graphs[0].own_sd
        gaussian_rewards = noise_factor is not None and np.isfinite(own_sd).all()
        self.problem = Problem(
            n_arms=n_arms,
            arm_names=None if arm_names is None else tuple(arm_names),
            noise_sd=own_sd.copy() if gaussian_rewards else None,
            reward_range=(0.0, 1.0) if noise_factor is None else None,
            edge_probability=edge_probability,
            graph_at=self._graph_at if len(instance.graphs) > 1 else None,
            noise_is_nominal=noise_factor not in (None, 1.0),
        )
        self._set_graphs(instance.graphs, _union(instance.graphs))

    def _set_graphs(self, graphs: Sequence[FeedbackGraph], union: FeedbackGraph) -> None:
        """Play these graphs in turn, and tell agents their union."""
        size = self._lanes.size
        n_arms = self.problem.n_arms
        self.graphs = tuple(graphs)
        self.problem = self.problem.replace(observation_sd=union)
        is_dense = union.seen.size >= _DENSE_SHARE * n_arms**2
        self.draws_all_arms = is_dense and self.problem.why_graph_is_uncertain is None and not self._is_drawn
        self._edges = [Edges(one.start, one.seen, one.sd, n_arms, one.stride, self._edge_probability) for one in graphs]
        room = size * max(1, union.max_degree)
        self._draws = Draws(np.empty(room, np.int64), np.empty(room, np.int64), np.empty(room))
        self._lists = Revealed.nothing(0 if self.draws_all_arms else union.max_degree, size)
        self._sparse = SparseFeedback(empty(size), empty(size), lists=self._lists, n_arms=n_arms)

    def draws_graphs(self) -> bool:
        """Whether replications have different graphs."""
        return self._instance.graphs_of is not None

    def use_graphs(self, replications: Sequence[int]) -> None:
        """Play the graphs of these replications, one for all lanes or one for each."""
        by_replication = [self._graphs_of(replication) for replication in replications]
        stacks = [FeedbackGraph.stack(of_turn) for of_turn in zip(*by_replication, strict=True)]
        self._set_graphs(stacks, FeedbackGraph.stack([_union(graphs) for graphs in by_replication]))

    def _graphs_of(self, replication: int) -> list[FeedbackGraph]:
        if self._instance.graphs_of is None or replication == self._first:
            return self._instance.graphs
        return self._instance.graphs_of(replication)

    def _graph_at(self, t: int) -> FeedbackGraph:
        return self.graphs[(t - 1) % len(self.graphs)]

    def step(self, t: int, action: IntArray) -> Feedback:
        edges = self._edges[(t - 1) % len(self._edges) if len(self._edges) > 1 else 0]
        out = self._sparse
        out.observations = None  # the table of the last round, if an agent has asked for one
        state = (self._key, self._law, edges, self._draws, self._lists)
        launch(draw_along_edges, *state, t, action, out.reward, out.regret)
        return out

    def _describe_inconsistency(self, t: int) -> str | None:
        means = np.reshape(self.means, (self.problem.n_arms, -1))
        if np.array_equal(means, self._law.means) and np.allclose(means.max(axis=0) - means, self._law.gaps):
            return None
        return "a change of self.means does not reach the rewards and regret of its base class: pass means=..."

    def is_capturable(self) -> bool:
        return len(self.graphs) == 1

    def round_kernel(self) -> partial[None]:
        """Return a round as a kernel, for agents that learn from rewards alone."""
        return partial(draw_reward, self._key, self._law, self.graphs[0].own_sd, self._draws)

    def revealing_kernel(self, revealed: Revealed) -> partial[None] | None:
        """Return a round as a kernel that fills an agent's lists; None if the graph varies, or `step` is faster."""
        observations = self._lanes.size * self.graphs[0].seen.size / self.problem.n_arms
        if len(self.graphs) > 1 or (self.draws_all_arms and observations > _MOST_COMPILED_OBSERVATIONS):
            return None
        return partial(draw_along_edges, self._key, self._law, self._edges[0], self._draws, revealed)

    def best_action(self, t: int) -> IntArray:
        """For the oracle: arm with the largest mean, the lowest of equals, shape (B,)."""
        return self._best

    def gap_of(self, t: int, action: IntArray) -> FloatArray:
        """Return the gap of each replication's arm, the best mean minus its own: (B,)."""
        gap: FloatArray = self._gaps[action, self._lanes]
        return gap

    def bound(self) -> Bound | None:
        """Return the Graves-Lai lower bound: the least asymptotic regret per log T of a consistent policy.

        None if no policy is consistent, because an arm that may be the best is never observed. Also None if the noise
        levels or gaps span too many orders of magnitude for the linear program. Where each replication has an instance
        of its own, the constants are (1, B), with NaN in these cases.
        """
        constants = self.bound_constants(self._lanes.size)
        if constants is None:
            return self._bound_of(self.means, self.graphs)
        return Bound("Graves-Lai bound", constants[None])

    def bound_constants(self, count: int) -> FloatArray | None:
        """Return the constant of `bound` in each of the first lanes, (count,); None if all have one instance."""
        if not self._is_drawn:
            return None
        means = np.broadcast_to(self._law.means, self._gaps.shape)
        bounds = [self._bound_of(means[:, b], self._graphs_of(self._first + b)) for b in range(count)]
        return np.array([np.nan if bound is None else bound.constant for bound in bounds])

    def _bound_of(self, means: FloatArray, graphs: Sequence[FeedbackGraph]) -> Bound | None:
        """Return the lower bound of one instance, with the means (K,); None if it is unknown."""
        return None

    def _as_informative(self, graph: FeedbackGraph, sd: FloatArray) -> FeedbackGraph:
        """Return a graph whose edges always fire, and carry the mean information of these at the levels ``sd`` (E,)."""
        return replace(graph, sd=sd / np.sqrt(graph.probabilities(self._edge_probability)))


def _union(graphs: Sequence[FeedbackGraph]) -> FeedbackGraph:
    return FeedbackGraph.union(graphs) if len(graphs) > 1 else graphs[0]
