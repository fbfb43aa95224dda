"""Gaussian bandits with side observations (side information): playing an arm also gives noisy samples of others.

The noise matrix ``sigma`` defines a weighted feedback graph, with an edge from i to j wherever ``sigma[i][j]`` is
finite. Playing arm i in round t reveals, for every such arm j,

    X[t, j] = means[j] + sigma[i][j] * z[t, j],    z standard normal, independent over rounds and arms,

and nothing about the other arms. The reward is the arm's own observation X[t, i].

An arm with an infinite ``sigma[i][i]`` has no self-loop. Playing it incurs regret as usual, but its reward is not
observed: it is 0 in the feedback and in the log. Agents that learn from rewards alone decline such a problem.

All K normals of a round are drawn whichever arm is played. So agents that observe the same arm in the same round get
the same z (common random numbers).

References:
    [1] Wu, Gyorgy and Szepesvari, "Online Learning with Gaussian Payoffs and Side Observations", NeurIPS 2015.
    [2] Atsidakou, Papadigenopoulos, Caramanis, Sanghavi and Shakkottai, "Asymptotically-Optimal Gaussian Bandits with
        Side Observations", ICML 2022.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from bandits.numerics.arrays import empty
from bandits.numerics.kernels import kernel, unsigned
from bandits.numerics.philox import Key, normal_pair
from bandits.numerics.streams import Streams
from bandits.protocol import Bound, Feedback, FloatArray, IntArray, Problem
from bandits.registry import register_environment
from bandits.theory.information_lp import gaps, lower_bound

from .._base import BaseEnvironment
from ._feedback_graph import Graph, Sigma, Weights, graph_note, instance, named_arms, resolve

__all__ = ["GaussianSideObservations"]


@kernel
def draw_pair(key: Key, t: int, pair: int, x: FloatArray, y: FloatArray) -> None:
    """Normals of the arms ``2 pair`` and ``2 pair + 1`` in round t: x and y are (B,).

    They are those of `Stream.normals`, whose call from Python would take a tenth of a round of few replications.
    """
    for b in range(x.size):
        x[b], y[b] = normal_pair(key, b, t, pair)


@kernel
def observe_arm(mean: float, sd: FloatArray, action: IntArray, noise: FloatArray, out: FloatArray) -> None:
    """``mean + sd[action] * noise``, 0 where sd is negative, which stands for infinity: sd is (K,), the rest (B,)."""
    for b in range(action.size):
        level = sd[unsigned(action[b])]
        out[b] = mean + level * noise[b] if level >= 0.0 else 0.0


@kernel
def play_round(
    key: Key,
    t: int,
    means: FloatArray,
    gaps: FloatArray,
    sd: FloatArray,
    action: IntArray,
    noise: FloatArray,
    observations: FloatArray,
    reward: FloatArray,
    regret: FloatArray,
) -> None:
    """Draw what every lane sees of every arm (K, B); sd (K, K) has a row for each arm that is seen; noise is (2, B)."""
    n_arms = means.size
    for k in range(n_arms):
        if k % 2 == 0:
            draw_pair(key, t, k // 2, noise[0], noise[1])
        observe_arm(means[k], sd[k], action, noise[k % 2], observations[k])
    for b in range(action.size):
        a = unsigned(action[b])
        reward[b] = observations[a, b]
        regret[b] = gaps[a]


@register_environment("gaussian_side_observations", source="Wu, Gyorgy and Szepesvari (2015), Sect. 1")
class GaussianSideObservations(BaseEnvironment):
    """Gaussian bandit with side information: a feedback graph with a known noise level on each edge.

    Agents know the noise matrix, but not the means. If every arm observes itself, agents for Gaussian rewards work
    unchanged.

    Files are read, and graph objects are converted to edges, when the environment is declared. A run stores the matrix
    and the graph themselves, so it can be resumed, verified and played on other machines without the file. Two files
    with the same numbers give the same environment. A random instance depends on ``draw`` alone, not on the seed of the
    run or on the replication.

    Args:
        means: Mean of each arm: a list, a dict or Series by the names of the nodes, or a file with either. Default:
            drawn uniformly from [0, 1].
        sigma: Standard deviations of the observations, in one of four forms. (1) A K x K noise matrix, whose row is the
            arm played and whose column is the arm observed. Use inf, "inf" or null for no observation, and 0 for a
            noiseless one. (2) The name of a CSV, Parquet or .npy file with this matrix, where an empty cell also means
            inf. (3) One number, for every edge of ``graph``. (4) For the graph "random", [low, high]: levels between
            arms are uniform on this interval, and each arm observes itself at the geometric mean of low and high.
        graph: Feedback graph: the arms that an arm observes besides itself. "standard" (none: bandit feedback), "full"
            (all: full information), "cycle" (both neighbours), "star" (arm 0 observes all, and all observe it),
            "revealing" (arm 0 observes all) or "random" (each other arm with probability ``density``). Or lists of arms
            that observe each other: pairs are the edges of an undirected graph, and disjoint lists are cliques. Or a
            K x K adjacency matrix, whose row is the arm played. Or a networkx graph. Or a file: CSV, SNAP, KONECT,
            GML, GraphML, GEXF, Pajek or Matrix Market. Nodes may have names or any numbers; the limit is 10,000.
        directed: Whether a pair [i, j] in ``graph`` is a directed edge: playing i observes j, but not the reverse.
        n_arms: Number of arms K, if neither ``means`` nor a matrix is given.
        density: Probability of each directed edge, for the graph "random".
        draw: Index 0, 1, 2, ... of the random instance, if the means or the graph are drawn.
        self_loops: True: every arm observes itself. False: only those for which ``graph`` has a self-loop. Default:
            true, but it must be given for an adjacency matrix in which only some arms have one.
        weights: Meaning of the edge weights, required if ``graph`` has some: "sigma" (standard deviations), "precision"
            (1 / variance) or "ignore". An arm without a self-loop of its own observes itself at the level ``sigma``.
        arm_names: Name of each arm, in order. Default: the names of the graph's nodes.
    """

    examples = (
        {"means": [0.5, 0.2, 0.1], "sigma": [[1.0, 0.5, "inf"], [2.0, 1.0, 0.0], [None, 0.7, 1.5]]},
        {"means": [0.2, 0.5, 0.4, 0.3], "graph": [[0, 1], [1, 2, 3]], "sigma": 0.5},
        {"means": [0.4, 0.6, 0.5], "sigma": [[1.0, 1.0, 2.0], ["inf", "inf", 1.0], ["inf", 0.5, 1.0]]},
        {"means": [0.4, 0.6, 0.5], "graph": [[0, 1], [1, 2], [2, 1]], "directed": True},
        {"graph": "random", "n_arms": 10, "density": 0.3, "sigma": [0.5, 2.0], "draw": 3},
    )
    later_parameters = ("self_loops", "weights", "arm_names")
    naming_parameters = ("arm_names",)
    resolve = staticmethod(resolve)

    def __init__(
        self,
        streams: Streams,
        *,
        means: Sequence[float] | None = None,
        sigma: Sigma = 1.0,
        graph: Graph | None = None,
        directed: bool = False,
        n_arms: int | None = None,
        density: float | None = None,
        draw: int = 0,
        self_loops: bool | None = None,
        weights: Weights | None = None,
        arm_names: Sequence[str] | None = None,
    ) -> None:
        self.means, self.sigma = instance(means, sigma, graph, directed, n_arms, density, draw, self_loops, weights)
        n_arms = self.means.size
        self._gaps = self.means.max() - self.means
        self._levels = np.ascontiguousarray(np.where(np.isfinite(self.sigma), self.sigma, -1.0).T)  # row: arm seen
        self._key = streams.reward.key
        self._noise = empty((2, streams.size))
        self._observations = empty((n_arms, streams.size))
        self._feedback = Feedback(empty(streams.size), empty(streams.size), self._observations)
        self._best = np.full(streams.size, int(np.argmax(self.means)), dtype=np.int64)
        own = np.ascontiguousarray(np.diag(self.sigma))
        self.note = graph_note(graph, self.sigma)
        self.problem = Problem(
            n_arms=n_arms,
            arm_names=named_arms(arm_names, n_arms),
            noise_sd=own if np.isfinite(own).all() else None,
            observation_sd=self.sigma.copy(),
        )

    def step(self, t: int, action: IntArray) -> Feedback:
        out = self._feedback
        play_round(
            self._key,
            t,
            self.means,
            self._gaps,
            self._levels,
            action,
            self._noise,
            self._observations,
            out.reward,
            out.regret,
        )
        return out

    def best_action(self, t: int) -> IntArray:
        """For the oracle: arm with the largest mean, the lowest of equals, shape (B,)."""
        return self._best

    def gap_of(self, t: int, action: IntArray) -> FloatArray:
        """Return the gap of each replication's arm, the best mean minus its own: (B,)."""
        gap: FloatArray = self._gaps[action]
        return gap

    def bound(self) -> Bound | None:
        """Graves-Lai lower bound: the least asymptotic regret per log T of a consistent policy.

        None if no policy is consistent, because an arm that may be the best is never observed. Also None if the noise
        levels span more than a hundred orders of magnitude, which is too many for the linear program.
        """
        try:
            least = lower_bound(self.means, self.sigma, kind="graves_lai")
        except ValueError:
            return None
        if not np.isfinite(least.value):
            return None
        allocation = np.where(gaps(self.means) > 0, least.allocation, np.nan)
        return Bound("Graves-Lai bound", np.array([least.value]), allocation=allocation)
