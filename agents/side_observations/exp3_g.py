"""Exp3.G (Alon, Cesa-Bianchi, Dekel and Koren, 2015): exponential weights on any observable feedback graph.

The agent estimates losses as `exp3_set` does, and mixes in uniform play u on an exploration set U:

    p = (1 - gamma) softmax(-eta loss_sum) + gamma u

An arm is *strongly observable* if it observes itself or all other arms observe it, and *weakly observable* if neither
holds but some arm observes it. With the independence number alpha, and a set D of d arms that observe all weakly
observable arms:

    graph                  U           gamma                           eta            regret, up to logarithms
    strongly observable    all arms    min(sqrt(1 / (alpha T)), 1/2)   2 gamma        sqrt(alpha T)
    weakly observable      D           min((d ln(K) / T)^(1/3), 1/2)   gamma^2 / d    d^(1/3) T^(2/3)

Differences from [1]: the smallest D and alpha are NP-hard to find. D is chosen greedily, as is alpha beyond 32 arms.

Provenance: reconstructed from memory, without the paper's text.

References:
    [1] Alon, Cesa-Bianchi, Dekel and Koren, "Online Learning with Feedback Graphs: Beyond Bandits", COLT 2015.
"""

from __future__ import annotations

import math

import numpy as np

from bandits import checks
from bandits.errors import UnsupportedProblem
from bandits.numerics.kernels import log, power
from bandits.numerics.streams import Streams
from bandits.protocol import Problem
from bandits.registry import register_agent

from .._requirements import require_horizon
from ..adversarial._adversarial import exponential_weights
from ._graph_losses import GraphLossEstimator, compute_independence_number, find_dominating_set

__all__ = ["Exp3G"]


@register_agent("exp3_g", source="Alon, Cesa-Bianchi, Dekel and Koren (2015), from memory", version=2)
class Exp3G(GraphLossEstimator):
    """Exp3.G: exponential weights with explicit exploration, on any observable graph; for rewards in [0, 1].

    Args:
        gamma: Share of uniform play on the exploration set, in (0, 1]. Default: the value of the proof.
        eta: Learning rate. Default: the rate of the proof, for this gamma.
    """

    def __init__(
        self, problem: Problem, streams: Streams, *, gamma: float | None = None, eta: float | None = None
    ) -> None:
        checks.within("gamma", gamma, "(0, 1]", "it is the share of exploration", optional=True)
        checks.positive("eta", eta, "leave it out for the rate of the proof", optional=True)
        super().__init__(problem, streams)

        graph = self._graph
        n_arms = problem.n_arms
        n_observers = np.bincount(graph.seen, minlength=n_arms)
        unobserved = np.flatnonzero(n_observers == 0)
        if unobserved.size:
            arm = unobserved[0]
            raise UnsupportedProblem(f"needs an observable graph, but no arm observes arm {arm}: add an edge to it")

        weak = np.isinf(graph.own_sd) & (n_observers < n_arms - 1)
        explored = find_dominating_set(graph, weak) or list(range(n_arms))

        if gamma is None:
            horizon = require_horizon(problem, "to choose its share of exploration", "pass gamma=")
            if weak.any():
                gamma = min(power(len(explored) * log(n_arms) / horizon, 1.0 / 3.0), 0.5)
            else:
                gamma = min(math.sqrt(1.0 / (compute_independence_number(graph) * horizon)), 0.5)
        self.gamma = gamma

        if eta:
            self.eta = eta
        elif weak.any():
            self.eta = gamma * gamma / len(explored)
        else:
            self.eta = 2.0 * gamma

        self._exploration = np.zeros((n_arms, 1))
        self._exploration[explored] = gamma / len(explored)

    def distribution(self, t: int) -> None:
        exponential_weights(self.loss_sum, self.eta, 0.0, self.p)
        self.p *= 1.0 - self.gamma
        self.p += self._exploration
