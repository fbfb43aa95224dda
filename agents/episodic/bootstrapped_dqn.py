"""Bootstrapped DQN with randomised prior functions (Osband, Aslanides and Cassirer, 2018).

An ensemble of Q-networks stands in for the posterior of `psrl`. Each member m is the sum of a trained network and a
fixed random one,

    Q_m(s, a) = f_m(s, a) + prior_scale p_m(s, a)

so that members disagree wherever there are no data. Each member learns as `dqn` does, against its own target network.
One member, drawn at the start of an episode, plays greedily throughout the episode: this is deep exploration.

Provenance: the papers are cited from memory. The algorithm was compared with the agent ``boot_dqn`` of bsuite, which
by default also gives every transition to every member. That agent has 20 members with two hidden layers.

References:
    [1] Osband, Aslanides and Cassirer, "Randomized Prior Functions for Deep Reinforcement Learning", NeurIPS 2018.
    [2] Osband, Blundell, Pritzel and Van Roy, "Deep Exploration via Bootstrapped DQN", NeurIPS 2016.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from bandits import register_agent
from bandits.numerics.streams import Streams
from bandits.protocol import Problem

from ._deep_q import DeepQAgent

if TYPE_CHECKING:
    from torch import Tensor

__all__ = ["BootstrappedDQN"]


@register_agent("bootstrapped_dqn", source="Osband, Aslanides and Cassirer (2018), after bsuite")
class BootstrappedDQN(DeepQAgent):
    """Bootstrapped DQN with prior networks: one member of an ensemble plays each episode; needs torch.

    Args:
        members: Size of the ensemble.
        prior_scale: Scale of the prior networks, whose outputs have a standard deviation near 0.2. Raise the scale with
            the size of the returns.
        mask_probability: Probability that a member ever learns from a transition. 0.5 is the double-or-nothing
            bootstrap; with 1, members differ by their priors and first weights alone.
        hidden: Hidden units of each network.
        lr: Learning rate of Adam.
        discount: Discount of the next state's value.
        batch_size: Replayed transitions in a gradient step.
        train_every: Rounds between gradient steps.
        target_every: Rounds between updates of the target networks.
        capacity: Transitions that the replay buffer holds.
    """

    examples = ({"members": 2, "mask_probability": 0.5, "hidden": 4, "batch_size": 4, "train_every": 6},)

    def __init__(
        self,
        problem: Problem,
        streams: Streams,
        *,
        members: int = 10,
        prior_scale: float = 3.0,
        mask_probability: float = 1.0,
        hidden: int = 32,
        lr: float = 0.01,
        discount: float = 0.99,
        batch_size: int = 64,
        train_every: int = 2,
        target_every: int = 4,
        capacity: int = 10_000,
    ) -> None:
        super().__init__(
            problem,
            streams,
            hidden,
            lr,
            discount,
            batch_size,
            train_every,
            target_every,
            capacity,
            members=members,
            prior_scale=prior_scale,
            mask_probability=mask_probability,
        )

    def policy(self, t: int, outputs: Tensor) -> Tensor:
        """Play the greedy action of this episode's member."""
        first_round = t - (t - 1) % self.episode
        member = self.noise(first_round, "member").integers(self.members, 1)  # the same draw in the whole episode
        greedy = outputs[..., 0].argmax(-1)
        return greedy.gather(1, member)[:, 0]
