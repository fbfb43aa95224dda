"""Base of deep Q-learning agents: an ensemble of Q-networks, their target networks, and experience replay.

The networks also see the time in the episode, on which the best action depends when episodes have a fixed length.
With vectors of observations, the rounds that remain after an episode has ended are neither stored nor counted.
Shapes use B for replications, M for members of the ensemble, n for replayed transitions and K for actions.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from bandits import checks
from bandits.neural.agents import TorchAgent

from ._tabular import require_episodes

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.numerics.streams import Streams
    from bandits.protocol import Problem


class Outcomes(NamedTuple):
    """Outcomes of replayed actions, each (B, n): ``discount`` is 0 where the episode ended."""

    reward: Tensor
    discount: Tensor
    next_state: Tensor
    next_time: Tensor


def select_outputs(outputs: Tensor, action: Tensor) -> Tensor:
    """Select the outputs of the actions (B, n) from the outputs of all actions, (B, M, n, K, outputs)."""
    size, members, n, _, width = outputs.shape
    return outputs.gather(3, action[:, None, :, None, None].expand(size, members, n, 1, width))[:, :, :, 0]


class DeepQAgent(TorchAgent):
    """Q-learning from replay. A subclass defines `policy`, and may replace `targets` and `loss`.

    Args:
        problem: An episodic problem.
        streams: Random streams of the batch.
        hidden, lr, discount, batch_size, train_every, target_every, capacity: As for `DQN`.
        members: Number of networks M.
        outputs: Outputs of a network for each action.
        prior_scale: Scale of each member's prior network; 0 for none.
        mask_probability: Probability that a member learns from a transition.

    Attributes:
        online: The Q-networks. They map states and times (B, n, ...) to (B, M, n, K, outputs).
        target: A copy of the Q-networks, at most ``target_every`` rounds old.
        descent: The optimiser of the Q-networks.
        memory: The replay buffer.
        pending: The last round, which enters the buffer once its next state is known.
        running: Whether the episode of each replication was still running in that round, (B,).
    """

    gpus = 0.25
    at_once = 16

    def __init__(
        self,
        problem: Problem,
        streams: Streams,
        hidden: int,
        lr: float,
        discount: float,
        batch_size: int,
        train_every: int,
        target_every: int,
        capacity: int,
        *,
        members: int = 1,
        outputs: int = 1,
        prior_scale: float = 0.0,
        mask_probability: float = 1.0,
    ) -> None:
        checks.count("hidden", hidden, 1)
        checks.positive("lr", lr)
        checks.at_least("prior_scale", prior_scale, 0)
        self.members = checks.count("members", members, 1)
        self.discount = checks.within("discount", discount, "[0, 1]")
        self.batch_size = checks.count("batch_size", batch_size, 1)
        self.train_every = checks.count("train_every", train_every, 1)
        self.target_every = checks.count("target_every", target_every, 1)
        self.mask_probability = checks.within("mask_probability", mask_probability, "(0, 1]")

        states, self.episode = require_episodes(problem)
        self._has_vectors = states.shape is not None
        super().__init__(problem, streams)
        import torch

        from ._q_networks import q_network

        build = partial(q_network, states, self.n_arms, hidden, outputs, prior_scale)
        self.online = self.networks("q", build, members)
        self.target = self.online.frozen()
        self.descent = self.optimiser(self.online, lr=lr)

        index = torch.tensor(0)
        state = torch.zeros(self.n_features - 1) if self._has_vectors else index
        fields = {"step": index, "state": state, "action": index, "reward": torch.tensor(0.0)}
        self.pending = {name: torch.stack([example] * self.size).to(self.device) for name, example in fields.items()}
        self.running = torch.zeros(self.size, dtype=torch.bool, device=self.device)
        mask = torch.zeros(members, dtype=torch.bool)
        self.memory = self.replay(capacity, **fields, next_state=state, goes_on=torch.tensor(True), mask=mask)

    def policy(self, t: int, outputs: Tensor) -> Tensor:
        """Return the actions (B,) of round t, from the outputs (B, M, K, outputs) in that round's state."""
        raise TypeError(f"{type(self).__name__} does not define policy(t, outputs)")

    def targets(self, t: int, outcomes: Outcomes) -> Any:
        """Return ``r + discount max Q(s', .)`` by each member's own target network, (B, M, n)."""
        best = self.target(outcomes.next_state, outcomes.next_time)[..., 0].amax(-1)
        return outcomes.reward[:, None] + outcomes.discount[:, None] * best

    def loss(self, outputs: Tensor, targets: Any) -> Tensor:
        """Return the squared temporal-difference errors, (B, M, n), of the played actions' outputs."""
        error: Tensor = outputs[..., 0] - targets
        return error.square()

    def choose(self, t: int, context: Tensor) -> Tensor:
        state, running = self._read_context(context)
        if not running.any():
            return running.long()  # any action will do
        time = context.new_full((self.size, 1), (t - 1) % self.episode / self.episode)
        return self.policy(t, self.online(state[:, None], time)[:, :, 0])

    def learn(self, t: int, context: Tensor, action: Tensor, reward: Tensor) -> None:
        """Store the transition that led to this round's state, and train and copy the networks when that is due."""
        state, running = self._read_context(context)
        if self.running.any():
            where = None if self.running.all() else self.running
            mask = self.noise(t, "mask").uniform(self.members) < self.mask_probability
            self.memory.add(where, **self.pending, next_state=state, goes_on=running, mask=mask)
            rounds = self.memory.count + 1  # rounds of running episodes
            if t % self.train_every == 0:
                self._train(t, where)
            due = self.running & (rounds % self.target_every == 0)
            if due.any():
                self.target.follow(self.online, where=due)

        step = action.new_full(action.shape, (t - 1) % self.episode)
        self.pending = {"step": step, "state": state, "action": action, "reward": reward}
        self.running = running

    def _read_context(self, context: Tensor) -> tuple[Tensor, Tensor]:
        """Return each replication's state as input for the networks, and whether the episode is running."""
        if self._has_vectors:
            return context[:, :-1], context[:, -1] == 0
        return context.argmax(1), context.new_ones(self.size).bool()

    def _train(self, t: int, where: Tensor | None = None) -> None:
        """Take one gradient step on transitions from the replay buffer, in all replications or in some, (B,)."""
        import torch

        batch = self.memory.sample(self.noise(t, "replay"), self.batch_size)
        next_step = batch["step"] + 1
        discount = self.discount * (batch["goes_on"] & (next_step < self.episode))
        with torch.no_grad():
            outcomes = Outcomes(batch["reward"], discount, batch["next_state"], next_step / self.episode)
            targets = self.targets(t, outcomes)

        outputs = self.online(batch["state"], batch["step"] / self.episode)
        losses = self.loss(select_outputs(outputs, batch["action"]), targets)
        self.descent.step((losses * batch["mask"].mT).mean(-1), where)
