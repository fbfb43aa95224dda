"""Projection ensemble DQN, PE-DQN (Zanger, Boehmer and Spaan, 2024): exploration by distributional disagreement.

Two models learn the distribution of the return Z(s, a): a categorical one and one of quantiles, each with a prior
network. Both have the same target, made of the equal mixture of their target networks at the greedy action a*:

    Z(s, a) <- r + discount Z(s', a*)

The models generalise differently, so their 1-Wasserstein distance w(s, a) is large where data are few. A second such
pair learns the sum of the bonuses w that follow, under the action a+ that the agent would play:

    U(s, a) <- discount (w(s', a+) + U(s', a+)),        a+ = argmax E Z(s', .) + beta (w(s', .) + E U(s', .))

Provenance: of the paper, only the abstract could be read. The method follows the authors' code for VizDoom. By default,
that code also normalises the bonuses, sums them beyond the end of an episode, and has 101 atoms, 10-step returns,
prioritised replay and some epsilon-greedy play. This agent has none of these.

References:
    [1] Zanger, Boehmer and Spaan, "Diverse Projection Ensembles for Distributional Reinforcement Learning", ICLR 2024,
        arXiv:2306.07124; code: github.com/anyboby/diverse-projection-ensembles.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from bandits import checks, register_agent
from bandits.errors import UnsupportedProblem
from bandits.numerics.streams import Streams
from bandits.protocol import Problem

from ._deep_q import DeepQAgent, Outcomes, select_outputs
from ._tabular import require_episodes

if TYPE_CHECKING:
    from torch import Tensor

    from ._distributions import Distribution

__all__ = ["ProjectionEnsemble"]

Z, U = slice(0, 2), slice(2, 4)  # the members that model the return, and the future bonuses


@register_agent("projection_ensemble", source="Zanger, Boehmer and Spaan (2024), after their code")
class ProjectionEnsemble(DeepQAgent):
    """PE-DQN: distributional Q-learning, with a bonus where a categorical and a quantile model disagree; needs torch.

    Args:
        beta: Weight of the bonuses in the first episode.
        final_beta: Weight of the bonuses after ``beta_episodes``; the weight falls linearly until then.
        beta_episodes: Episodes over which beta falls.
        atoms: Atoms of each categorical model, and quantiles of each quantile model.
        return_range: Lowest and highest atom. None: the reward range, with 0, times the length of an episode.
        prior_scale: Scale of the prior networks, whose outputs have a standard deviation near 0.2.
        hidden: Hidden units of each of the four networks. With too few, the models never come to agree.
        lr: Learning rate of Adam.
        discount: Discount of the next state's value.
        batch_size: Replayed transitions in a gradient step.
        train_every: Rounds between gradient steps.
        target_every: Rounds between updates of the target networks.
        capacity: Transitions that the replay buffer holds.
    """

    examples = ({"atoms": 3, "hidden": 4, "batch_size": 4, "train_every": 6},)

    def __init__(
        self,
        problem: Problem,
        streams: Streams,
        *,
        beta: float = 2.0,
        final_beta: float = 0.01,
        beta_episodes: int = 1000,
        atoms: int = 11,
        return_range: Sequence[float] | None = None,
        prior_scale: float = 3.0,
        hidden: int = 80,
        lr: float = 0.03,
        discount: float = 0.99,
        batch_size: int = 64,
        train_every: int = 2,
        target_every: int = 4,
        capacity: int = 10_000,
    ) -> None:
        self.beta = checks.at_least("beta", beta, 0)
        self.final_beta = checks.at_least("final_beta", final_beta, 0)
        self.beta_episodes = checks.count("beta_episodes", beta_episodes, 1)
        checks.count("atoms", atoms, 2)
        low, high = _return_range(return_range, problem)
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
            members=4,
            outputs=atoms,
            prior_scale=prior_scale,
        )
        from ._distributions import ModelPair

        self._returns = ModelPair(low, high, atoms, self.device)
        self._bonuses = ModelPair(0.0, 2 * (high - low), atoms, self.device)  # the range of the authors' code

    def beta_at(self, t: int) -> float:
        """Return the weight of the bonuses in round t."""
        progress = min((t - 1) // self.episode / self.beta_episodes, 1.0)
        return self.beta + progress * (self.final_beta - self.beta)

    def policy(self, t: int, outputs: Tensor) -> Tensor:
        """Play the largest optimistic value."""
        _, _, optimistic = self._values(t, outputs)
        return optimistic.argmax(-1)

    def targets(self, t: int, outcomes: Outcomes) -> tuple[Distribution, Distribution]:
        """Return the targets of Z and U. As in double DQN, the online networks choose the next actions."""
        value, bonus, optimistic = self._values(t, self.online(outcomes.next_state, outcomes.next_time))
        greedy = value.argmax(-1)
        exploring = optimistic.argmax(-1)
        next_bonus = bonus.gather(-1, exploring[..., None])[..., 0]

        next_outputs = self.target(outcomes.next_state, outcomes.next_time)
        returns = self._returns.mixture(select_outputs(next_outputs[:, Z], greedy))
        bonuses = self._bonuses.mixture(select_outputs(next_outputs[:, U], exploring))
        return (
            returns.affine(outcomes.reward, outcomes.discount),
            bonuses.affine(outcomes.discount * next_bonus, outcomes.discount),
        )

    def loss(self, outputs: Tensor, targets: tuple[Distribution, Distribution]) -> Tensor:
        """Return the losses of the four models, (B, 4, n)."""
        import torch

        returns, bonuses = targets
        return torch.cat([self._returns.loss(outputs[:, Z], returns), self._bonuses.loss(outputs[:, U], bonuses)], 1)

    def _values(self, t: int, outputs: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Return the mean return of each action, its bonus, and its optimistic value."""
        value = self._returns.mean(outputs[:, Z])
        bonus = self._returns.disagreement(outputs[:, Z])
        future_bonus = self._bonuses.mean(outputs[:, U])
        return value, bonus, value + self.beta_at(t) * (bonus + future_bonus)


def _return_range(return_range: Sequence[float] | None, problem: Problem) -> tuple[float, float]:
    """Return the lowest and highest atom: ``return_range``, or else bounds on the return of any part of an episode."""
    _, episode = require_episodes(problem)
    if return_range is not None:
        ends = checks.vector("return_range", return_range, "end")
        if len(ends) != 2 or ends[0] >= ends[1]:
            raise ValueError(f"return_range must be [low, high] with low < high, got {ends.tolist()}")
        return float(ends[0]), float(ends[1])
    if problem.reward_range is None:
        raise UnsupportedProblem("needs bounds on the return, but rewards have none: pass return_range=[low, high]")
    low, high = problem.reward_range
    return episode * min(low, 0.0), episode * max(high, 0.0)
