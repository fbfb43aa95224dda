"""Base class of the bandits on a feedback graph: the graph of each round, and the draws along its edges."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from bandits import checks
from bandits.feedback_graph import FeedbackGraph, Revealed
from bandits.numerics.arrays import empty
from bandits.numerics.kernels import kernel, unsigned
from bandits.numerics.philox import Key, normal_pair, uniform_at
from bandits.numerics.streams import Streams
from bandits.problem import SparseFeedback
from bandits.protocol import Feedback, FloatArray, IntArray, Problem

from .._base import BaseEnvironment

# Drawing for all arms is vectorised over replications, and takes about an eighth of the time for each number.
_DENSE_SHARE = 1 / 8


@kernel
def draw_along_edges(
    key: Key, t: int, action: IntArray,
    means: FloatArray, gaps: FloatArray, bernoulli: bool, noise_factor: float,
    start: IntArray, seen: IntArray, edge_sd: FloatArray, edge_probability: float,
    count: IntArray, arms: IntArray, values: FloatArray, sd: FloatArray,
    reward: FloatArray, regret: FloatArray,
) -> None:  # fmt: skip  # a row each for the round, the arms, the graph, `Revealed` and the feedback
    """Draw the observations of the arms that each play reveals.

    Arm j gets slot j of the round's table of normals or uniforms, so its value is the same as if all arms were drawn.
    The uniform in slot K + j decides whether the edge to it fires.
    """
    for b in range(action.size):
        played = action[b]
        reward[b] = 0.0
        regret[b] = gaps[unsigned(played)]
        n = 0
        for edge in range(start[unsigned(played)], start[unsigned(played + 1)]):
            j = seen[edge]
            if edge_probability < 1.0 and j != played and uniform_at(key, b, t, means.size + j) >= edge_probability:
                continue
            if bernoulli:
                value = 1.0 if uniform_at(key, b, t, j) < means[j] else 0.0
            else:
                even, odd = normal_pair(key, b, t, j >> 1)
                value = means[j] + noise_factor * edge_sd[edge] * (odd if j & 1 else even)
            if j == played:
                reward[b] = value
            arms[n, b] = j
            values[n, b] = value
            sd[n, b] = edge_sd[edge]
            n += 1
        count[b] = n


class GraphBandit(BaseEnvironment):
    """A stochastic bandit on a feedback graph. The time of a round follows the edges of the arms played.

    Args:
        streams: Random streams of the batch.
        means: Mean of each arm, (K,).
        graphs: The feedback graph, or several that take turns from round to round.
        edge_probability: Probability that an edge between different arms fires.
        arm_names: Name of each arm.
        noise_factor: True Gaussian noise as a multiple of that in the graphs; None for Bernoulli observations.

    Attributes:
        means, graphs: As given.
        draws_all_arms: Whether the graph is fixed and so dense that a subclass should draw for all arms instead.
    """

    def __init__(
        self,
        streams: Streams,
        means: FloatArray,
        graphs: Sequence[FeedbackGraph],
        edge_probability: float,
        arm_names: Sequence[str] | None,
        noise_factor: float | None,
    ) -> None:
        checks.within("edge_probability", edge_probability, "(0, 1]")
        if arm_names is not None and len(arm_names) != means.size:
            raise ValueError(f"arm_names has {len(arm_names)} names, but there are {means.size} arms")
        if noise_factor is not None:
            checks.positive("noise_factor", noise_factor)
        self.means = means
        self.graphs = tuple(graphs)
        changes = len(graphs) > 1
        union = FeedbackGraph.union(graphs) if changes else graphs[0]
        gaussian_rewards = noise_factor is not None and np.isfinite(union.own_sd).all()
        self.problem = Problem(
            n_arms=means.size,
            arm_names=None if arm_names is None else tuple(arm_names),
            noise_sd=union.own_sd.copy() if gaussian_rewards else None,
            reward_range=(0.0, 1.0) if noise_factor is None else None,
            observation_sd=union,
            edge_probability=edge_probability,
            graph_at=self._graph_at if changes else None,
            noise_is_nominal=noise_factor not in (None, 1.0),
        )
        is_dense = union.seen.size >= _DENSE_SHARE * means.size**2
        self.draws_all_arms = is_dense and self.problem.why_graph_is_uncertain is None
        self._bernoulli = noise_factor is None
        self._noise_factor = float(noise_factor or 1.0)
        self._edge_probability = float(edge_probability)
        self._gaps = means.max() - means
        self._key = streams.reward.key
        self._best = np.full(streams.size, int(np.argmax(means)), dtype=np.int64)
        self._lists = Revealed.nothing(0 if self.draws_all_arms else union.max_degree, streams.size)
        self._sparse = SparseFeedback(empty(streams.size), empty(streams.size), lists=self._lists, n_arms=means.size)

    def _graph_at(self, t: int) -> FeedbackGraph:
        return self.graphs[(t - 1) % len(self.graphs)]

    def step(self, t: int, action: IntArray) -> Feedback:
        graph = self._graph_at(t)
        out = self._sparse
        out.observations = None  # the table of the last round, if an agent has asked for one
        arms = self.means, self._gaps, self._bernoulli, self._noise_factor
        edges = graph.start, graph.seen, graph.sd, self._edge_probability
        draw_along_edges(self._key, t, action, *arms, *edges, *self._lists, out.reward, out.regret)
        return out

    def best_action(self, t: int) -> IntArray:
        """For the oracle: arm with the largest mean, the lowest of equals, shape (B,)."""
        return self._best

    def gap_of(self, t: int, action: IntArray) -> FloatArray:
        """Return the gap of each replication's arm, the best mean minus its own: (B,)."""
        gap: FloatArray = self._gaps[action]
        return gap

    def _as_informative(self, graph: FeedbackGraph, sd: FloatArray) -> FeedbackGraph:
        """Return a graph whose edges always fire, and carry the mean information of these at the levels ``sd`` (E,)."""
        return replace(graph, sd=sd / np.sqrt(graph.probabilities(self._edge_probability)))
