"""Sparse feedback graphs, and the side observations of a round. Memory is proportional to the number of edges."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from .errors import UnsupportedProblem
from .numerics.arrays import BoolArray, FloatArray, IntArray
from .numerics.capture import launch
from .numerics.kernels import kernel, unsigned
from .text.wording import file_size

if TYPE_CHECKING:
    from .network.edges import Edges

MAX_DENSE_ARMS = 10_000  # a K x K matrix then takes 800 MB, and the code that uses it makes several


@dataclass(frozen=True, eq=False)
class FeedbackGraph:
    """A weighted feedback graph in compressed sparse rows, with a row for each arm played.

    Playing arm i reveals the arms ``seen[start[i]:start[i + 1]]``. Arm i is among these only if it has a self-loop. Do
    not change the arrays: the environment and all agents share them.

    An agent that declares ``graph_per_replication`` may get a stack with a graph for each replication of its batch, all
    with the same self-loops. The row of arm i in replication b is ``b * stride + i``, and `matrices` is the dense form.

    Attributes:
        start: Position of the first edge of each arm, and last the number of edges E, int64 (K + 1,).
        seen: The arm that each edge reveals, increasing within a row, int64 (E,).
        sd: Standard deviation of the noise on each edge, finite and at least 0, (E,).
        n_graphs: 1, or the number of replications B for a stack, whose ``start`` is (B K + 1,).

    Example:
        >>> graph = FeedbackGraph.of_edges(3, played=[0, 0, 1, 2], seen=[0, 2, 1, 2], sd=0.5)
        >>> graph.seen[graph.edges_of(0)].tolist(), graph.degrees.tolist()
        ([0, 2], [2, 1, 1])
    """

    start: IntArray
    seen: IntArray
    sd: FloatArray
    n_graphs: int = 1

    @classmethod
    def of_edges(cls, n_arms: int, played: ArrayLike, seen: ArrayLike, sd: ArrayLike) -> FeedbackGraph:
        """Build a graph from directed edges in any order, with one noise level for all or one for each.

        A repeated edge keeps its lowest noise level. An edge with infinite noise is left out.

        Raises:
            ValueError: An edge has an end that is no arm, or a level that is negative or NaN.
        """
        ends = np.array([played, seen], dtype=np.int64)
        levels = np.broadcast_to(np.asarray(sd, dtype=np.float64), ends.shape[1:])
        if (invalid_arms := ends[(ends < 0) | (ends >= n_arms)]).size:
            raise ValueError(f"graph contains arm {invalid_arms[0]}, expected 0..{n_arms - 1}")
        if (invalid_levels := levels[~(levels >= 0)]).size:
            raise ValueError(
                f"a noise level must be at least 0, or inf for an unobserved arm, got {invalid_levels[0]:g}"
            )

        flat_indices = ends[0] * n_arms + ends[1]
        order = np.lexsort((levels, flat_indices))
        order = order[np.isfinite(levels[order])]
        order = order[np.diff(flat_indices[order], prepend=-1) > 0]
        return cls(np.searchsorted(ends[0, order], np.arange(n_arms + 1)), ends[1, order], levels[order])

    @classmethod
    def of_matrix(cls, sd: ArrayLike) -> FeedbackGraph:
        """Build a graph from a noise matrix (K, K), whose row is the arm played, with infinity for no edge."""
        matrix = np.asarray(sd, dtype=np.float64)
        played, seen = np.nonzero(np.isfinite(matrix))
        return cls(np.searchsorted(played, np.arange(len(matrix) + 1)), seen.copy(), matrix[played, seen])

    @classmethod
    def union(cls, graphs: Sequence[FeedbackGraph]) -> FeedbackGraph:
        """Return the graph of all edges that any of these graphs has, each at its lowest noise level."""
        played = np.concatenate([graph.played for graph in graphs])
        seen = np.concatenate([graph.seen for graph in graphs])
        return cls.of_edges(graphs[0].n_arms, played, seen, np.concatenate([graph.sd for graph in graphs]))

    @classmethod
    def stack(cls, graphs: Sequence[FeedbackGraph]) -> FeedbackGraph:
        """Join the graphs of the replications of a batch, row after row."""
        start = np.cumsum(np.concatenate([[0], *(graph.degrees for graph in graphs)]))
        seen = np.concatenate([graph.seen for graph in graphs])
        return cls(start, seen, np.concatenate([graph.sd for graph in graphs]), len(graphs))

    def select_edges(self, adjacency: BoolArray) -> FeedbackGraph:
        """Return a stack of this graph's subgraphs, one for each matrix of (K, K, ..); one graph if all are equal."""
        played = self.played
        is_kept = adjacency[played, self.seen].reshape(played.size, -1).T
        if (is_kept == is_kept[0]).all():
            is_kept = is_kept[:1]

        graph, edge = np.nonzero(is_kept)
        start = np.searchsorted(graph * self.n_arms + played[edge], np.arange(len(is_kept) * self.n_arms + 1))
        return FeedbackGraph(start, self.seen[edge], self.sd[edge], len(is_kept))

    def adjacency(self) -> BoolArray:
        """Return whether the row's arm reveals the column's arm in each graph of a stack: (K, K, ``n_graphs``)."""
        adjacency = np.zeros((self.n_arms, self.n_arms, self.n_graphs), dtype=np.bool_)
        graph = np.repeat(np.arange(self.n_graphs), np.diff(self.start[:: self.n_arms]))
        adjacency[self.played, self.seen, graph] = True
        return adjacency

    def unstack(self) -> list[FeedbackGraph]:
        """Return the graphs of a stack; a single graph gives a list of one."""
        graphs = []
        for first_row in range(0, self.start.size - 1, self.n_arms):
            start = self.start[first_row : first_row + self.n_arms + 1]
            edges = slice(start[0], start[-1])
            graphs.append(FeedbackGraph(start - start[0], self.seen[edges], self.sd[edges]))
        return graphs

    def _join_disjointly(self) -> FeedbackGraph:
        """Return the disjoint union of a stack, with the same order of edges: arm i of graph g is arm ``g K + i``."""
        graph = np.repeat(np.arange(self.n_graphs), np.diff(self.start[:: self.n_arms]))
        return FeedbackGraph(self.start, graph * self.n_arms + self.seen, self.sd)

    @property
    def n_arms(self) -> int:
        """Number of arms K."""
        return (self.start.size - 1) // self.n_graphs

    @property
    def stride(self) -> int:
        """Row offset between the graphs of consecutive replications: K in a stack, and 0 for a shared graph."""
        return self.n_arms if self.n_graphs > 1 else 0

    @property
    def degrees(self) -> IntArray:
        """Number of arms that each arm reveals, (K,)."""
        return self.start[1:] - self.start[:-1]

    @cached_property
    def max_degree(self) -> int:
        """Largest number of arms that one arm reveals."""
        return int(self.degrees.max())

    @property
    def played(self) -> IntArray:
        """The arm whose play reveals each edge, (E,)."""
        return (np.arange(self.start.size - 1) % self.n_arms).repeat(self.degrees)

    @cached_property
    def own_sd(self) -> FloatArray:
        """Noise level at which each arm observes itself, (K,); infinite without a self-loop."""
        loops = self.played == self.seen
        levels = np.full(self.n_arms, np.inf)
        levels[self.seen[loops]] = self.sd[loops]
        return levels

    def edges_of(self, arm: int) -> slice:
        """Return the positions of an arm's edges in ``seen`` and ``sd``."""
        return slice(self.start[arm], self.start[arm + 1])

    def reveal(self, arm: int, values: FloatArray) -> dict[int, float]:
        """Return the entries of some values (K,) that an arm reveals, by arm."""
        seen = self.seen[self.edges_of(arm)]
        return dict(zip(seen.tolist(), values[seen].tolist(), strict=True))

    def probabilities(self, edge_probability: float | Edges) -> FloatArray:
        """Return the probability that each edge fires, (E,): 1 for self-loops, and ``edge_probability`` otherwise.

        ``edge_probability`` is one number, or a sparse matrix. Agents call `Problem.list_edge_probabilities` instead.
        """
        played = self.played
        if isinstance(edge_probability, tuple):
            return np.where(played == self.seen, 1.0, edge_probability.look_up(played, self.seen))
        return np.where(played == self.seen, 1.0, edge_probability)

    def matrix(self) -> FloatArray:
        """Return a new noise matrix (K, K), whose row is the arm played, with infinity for no edge.

        Raises:
            UnsupportedProblem: There are more than 10,000 arms, or a graph for each replication.
        """
        if self.n_graphs > 1:
            raise UnsupportedProblem(
                "needs one noise matrix for all replications, but each has its own graph: read "
                "problem.feedback_graph.matrices(streams.size), or remove graph_per_replication"
            )
        if (n_arms := self.n_arms) > MAX_DENSE_ARMS:
            raise UnsupportedProblem(
                f"needs the feedback graph as a matrix, which takes {file_size(8 * n_arms**2)} for {n_arms:,} arms "
                f"(the limit is {MAX_DENSE_ARMS:,}): use an agent for sparse graphs, which reads problem.feedback_graph"
            )

        matrix = np.full((n_arms, n_arms), np.inf)
        matrix[self.played, self.seen] = self.sd
        return matrix

    def matrices(self, size: int) -> FloatArray:
        """Return the noise matrix of each of ``size`` replications as a read-only array (K, K, B), like `matrix`."""
        matrices = np.stack([graph.matrix() for graph in self.unstack()], axis=-1)
        return np.broadcast_to(matrices, (self.n_arms, self.n_arms, size))


class Revealed(NamedTuple):
    """The side observations of one round, as a list for each replication. D is at least the largest ``count``.

    Replication b has observed the arms ``arms[:count[b], b]``, in increasing order; later rows are padding. The arm
    played is listed if it has a self-loop.

    Attributes:
        count: Number of arms that were observed, int64 (B,).
        arms: The observed arms, int64 (D, B).
        values: The observed values, (D, B).
        sd: The stated noise level of each observation, (D, B).
    """

    count: IntArray  # type: ignore[assignment]  # hides tuple.count
    arms: IntArray
    values: FloatArray
    sd: FloatArray

    @classmethod
    def nothing(cls, max_degree: int, size: int) -> Revealed:
        """Return empty lists for ``size`` replications, with room for ``max_degree`` observations in each."""
        shape = (max_degree, size)
        return cls(np.zeros(size, np.int64), np.zeros(shape, np.int64), np.zeros(shape), np.zeros(shape))

    @classmethod
    def of_table(cls, graph: FeedbackGraph, action: IntArray, observations: FloatArray) -> Revealed:
        """Pick the entries of a table of observations (K, B) that the arms played (B,) reveal."""
        revealed = cls.nothing(graph.max_degree, action.size)
        launch(_gather, graph.start, graph.seen, graph.sd, graph.stride, action, observations, *revealed)
        return revealed

    def table(self, n_arms: int) -> FloatArray:
        """Return the observations by arm, (K, B) or for N learners (K, N, B), with 0 for an unobserved arm."""
        if self.count.ndim == 2:
            flat = Revealed._make(field.reshape(*field.shape[:-2], -1) for field in self)
            return flat.table(n_arms).reshape(n_arms, *self.count.shape)

        table = np.zeros((n_arms, self.count.size))
        _scatter(self.count, self.arms, self.values, table)
        return table

    def of_replication(self, b: int) -> dict[int, float]:
        """Return the observations of one replication by arm."""
        n = self.count[b]
        return dict(zip(self.arms[:n, b].tolist(), self.values[:n, b].tolist(), strict=True))


@kernel
def _gather(
    start: IntArray, seen: IntArray, edge_sd: FloatArray, stride: int, action: IntArray, table: FloatArray,
    count: IntArray, arms: IntArray, values: FloatArray, sd: FloatArray,
) -> None:  # fmt: skip  # the graph and the round, then the fields of `Revealed`
    for b in range(action.size):
        row = b * stride + action[b]
        first = start[unsigned(row)]
        count[b] = start[unsigned(row + 1)] - first
        for n in range(count[b]):
            edge = unsigned(first + n)
            arms[n, b] = seen[edge]
            values[n, b] = table[unsigned(seen[edge]), b]
            sd[n, b] = edge_sd[edge]


@kernel
def _scatter(count: IntArray, arms: IntArray, values: FloatArray, table: FloatArray) -> None:
    for b in range(count.size):
        for n in range(count[b]):
            table[unsigned(arms[n, b]), b] = values[n, b]
