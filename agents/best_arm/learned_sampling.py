"""A learned sampling rule for best-arm identification with a few dozen pulls (after Zhang, Jain and Jamieson, 2020).

The trial ``sampling_rule`` trains the network, and `bandits.neural.methods.exploration` has the method. The network
plays any number of arms and any budget, but its performance is unknown outside the sizes seen in training.

References:
    Zhang, Jain and Jamieson, "Learning to Actively Learn: A Robust Approach", arXiv:2010.15382, 2020.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from bandits import register_agent
from bandits.errors import UnsupportedProblem
from bandits.neural.agents import TrainedAgent
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, Feedback, IntArray, Problem

from .._rewards import need_unit_interval
from ._fixed_budget import FixedBudget

if TYPE_CHECKING:
    from torch import Tensor, nn

__all__ = ["LearnedSampling"]


@register_agent("learned_sampling", source="after Zhang, Jain and Jamieson (2020)")
class LearnedSampling(FixedBudget, TrainedAgent):
    """Learning to actively learn: fixed-budget best-arm identification by a trained policy network. Needs torch.

    Args:
        weights: The network, from a run of the trial ``sampling_rule``: ``RUN/TRIAL/REPLICATION``.
    """

    at_once = 1024
    examples = ()  # it needs a trained network

    def __init__(self, problem: Problem, streams: Streams, *, weights: str, budget: int | None = None) -> None:
        need_unit_interval(problem)
        if problem.n_arms < 2:
            raise UnsupportedProblem("needs at least 2 arms, got 1")
        FixedBudget.__init__(self, problem, streams, budget=budget)
        TrainedAgent.__init__(self, problem, streams, weights=weights)

    def network(self) -> nn.Module:
        """Return the policy network."""
        from bandits.neural.methods.exploration.policy import PolicyNetwork

        return PolicyNetwork()

    def choose(self, t: int, context: Tensor) -> Tensor:
        """Draw an arm from the network's probabilities."""
        from bandits.neural.methods.exploration.policy import draw_arms

        spent = min(1.0, (t - 1) / self.budget)
        logits = self.net(self.tensor(self.reward_sum), self.tensor(self.pulls), spent)
        return draw_arms(logits, self.noise(t, "arm").uniform())

    def sample(self, t: int) -> IntArray:
        """Return the arm of `choose`, (B,)."""
        return TrainedAgent.act(self, t)

    def update_some(self, t: int, action: IntArray, feedback: Feedback, seen: BoolArray) -> None:
        """Count the rewards that have arrived, ``seen`` (B,)."""
        played = action[seen], np.flatnonzero(seen)
        self.pulls[played] += 1.0
        self.reward_sum[played] += feedback.reward[seen]
        self.mean[played] = self.reward_sum[played] / self.pulls[played]
