"""Controls that know the horizon: the index of `sharing_ucb` without messages, and on pooled side observations.

With L rounds left, the index of an arm with n observations is the largest q with

    n kl(mean, q) <= factor^2 ln(1 + L / (16 n))

As in `sharing_ucb`, a Bernoulli arm starts with one success and one failure.
"""

import numpy as np

from bandits import Problem, Streams, register_agent
from bandits.agents._index import IndexPolicy
from bandits.agents._rewards import noise_or_unit_interval
from bandits.agents.side_observations.pooled_ucb import PooledUCB
from bandits.agents.stochastic.kl_ucb import bernoulli_indices
from bandits.protocol import FloatArray

SHORTENING = 16.0


def write_indices(mean, count, sd, rounds_left, factor, out):
    """Write the indices of means of ``count`` observations, both (K, B). ``sd`` is None for Bernoulli rewards."""
    if sd is None:
        mean = (count * mean + 1.0) / (count + 2.0)
        count = count + 2.0
    count = np.maximum(count, 1e-100)
    level = factor**2 * np.log1p(rounds_left / (SHORTENING * count))
    if sd is None:
        bernoulli_indices(mean, count, level, 0.0, out)
    else:
        out[:] = mean + sd * np.sqrt(2.0 * level / count)


@register_agent("horizon_kl_ucb")
class HorizonKLUCB(IndexPolicy):
    """KL-UCB for the rounds that remain, on a learner's own rewards.

    Args:
        factor: Factor on the width of the confidence bound.
    """

    uses_horizon = True

    def __init__(self, problem: Problem, streams: Streams, *, factor: float = 1.0) -> None:
        super().__init__(problem, streams)
        sd = noise_or_unit_interval(problem)
        self.sd = None if sd is None else sd[:, None]
        self.horizon = problem.horizon
        self.factor = factor

    def index(self, t: int, out: FloatArray) -> None:
        write_indices(self.mean, self.pulls, self.sd, self.horizon + 1 - t, self.factor, out)


@register_agent("horizon_kl_ucb_n")
class HorizonKLUCBN(PooledUCB):
    """KL-UCB for the rounds that remain, on all side observations. All observations of an arm must be equally noisy.

    Args:
        factor: Factor on the width of the confidence bound.
    """

    uses_horizon = True

    def __init__(self, problem: Problem, streams: Streams, *, factor: float = 1.0) -> None:
        super().__init__(problem, streams)
        self.edge_sd = self.side.graph.own_sd[:, None]
        self.sd = None if problem.reward_range == (0.0, 1.0) else self.edge_sd
        self.horizon = problem.horizon
        self.factor = factor

    def index(self, t: int, out: FloatArray) -> None:
        write_indices(self.mean, self.information * self.edge_sd**2, self.sd, self.horizon + 1 - t, self.factor, out)
