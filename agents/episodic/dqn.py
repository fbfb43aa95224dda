"""Deep Q-network (Mnih et al., 2015), with epsilon-greedy exploration.

Every transition (s, a, r, s') goes into a replay buffer. Gradient steps on samples from the buffer lower

    (Q(s, a) - r - discount max Q_target(s', .))^2

where the target network is a recent copy of Q. The agent plays the action with the largest Q, or with probability
epsilon a random one. Such dithering takes time exponential in the length of a path that only pays at its end.

Differences from [1]: a small perceptron, Adam, a constant epsilon, and no clipping of rewards or errors.

Provenance: written from memory.

References:
    [1] Mnih et al., "Human-level control through deep reinforcement learning", Nature 518 (2015).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from bandits import checks, register_agent
from bandits.numerics.streams import Streams
from bandits.protocol import Problem

from ._deep_q import DeepQAgent

if TYPE_CHECKING:
    from torch import Tensor

__all__ = ["DQN"]


@register_agent("dqn", source="Mnih et al. (2015), from memory")
class DQN(DeepQAgent):
    """DQN: deep Q-learning with replay, a target network and epsilon-greedy exploration; needs torch.

    Args:
        epsilon: Probability of a random action.
        hidden: Hidden units of the network.
        lr: Learning rate of Adam.
        discount: Discount of the next state's value.
        batch_size: Replayed transitions in a gradient step.
        train_every: Rounds between gradient steps.
        target_every: Rounds between updates of the target networks.
        capacity: Transitions that the replay buffer holds.
    """

    examples = ({"hidden": 4, "batch_size": 4, "train_every": 6, "capacity": 16},)

    def __init__(
        self,
        problem: Problem,
        streams: Streams,
        *,
        epsilon: float = 0.1,
        hidden: int = 64,
        lr: float = 0.01,
        discount: float = 0.99,
        batch_size: int = 64,
        train_every: int = 2,
        target_every: int = 4,
        capacity: int = 10_000,
    ) -> None:
        self.epsilon = checks.within("epsilon", epsilon, "[0, 1]", "it is a probability")
        super().__init__(problem, streams, hidden, lr, discount, batch_size, train_every, target_every, capacity)

    def policy(self, t: int, outputs: Tensor) -> Tensor:
        """Play greedily, or with probability epsilon at random."""
        noise = self.noise(t, "epsilon")
        greedy = outputs[:, 0, :, 0].argmax(-1)
        return greedy.where(noise.uniform() >= self.epsilon, noise.integers(self.n_arms))
