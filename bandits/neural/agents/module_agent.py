"""A torch module as a contextual bandit: epsilon-greedy on its scores, and gradient steps on replayed rounds."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import checks
from ...errors import UnsupportedProblem
from ...numerics.streams import Streams
from ...protocol import BoolArray, Feedback, FloatArray, IntArray, Problem
from ..errors import NumericalError, ShapeError
from .torch_agent import TorchAgent

if TYPE_CHECKING:
    import torch
    from torch import Tensor, nn


class ModuleAgent(TorchAgent):
    """Base of neural contextual bandits. A subclass defines `network`, and may replace `loss`, `scores` and `explore`.

    Write `network`, `loss`, `scores`, `make_optimiser`, `parameter_groups` and `make_scheduler` for one replication, in
    plain torch. The engine batches the replications where that changes nothing but rounding, and otherwise loops.

    Args:
        problem: The problem to play, which must have contexts.
        streams: Random streams of the batch.
        lr: Learning rate.
        epsilon: Probability of playing a random arm.
        batch_size: Replayed rounds in a gradient step.
        steps: Gradient steps each time that the agent trains.
        train_every: Number of rewards between two training phases.
        capacity: Rounds that the replay buffer holds.

    Attributes:
        max_grad_norm: Set in the class: clip the gradient of each replication to this Euclidean norm.
        nets: The `Networks`; ``nets[0]`` is a copy of the first replication's network, as an ordinary module.
        memory: The replay buffer, with the fields ``context``, ``action`` and ``reward``.

    Example:
        >>> from bandits import register_agent
        >>> from bandits.neural.agents import ModuleAgent
        >>> @register_agent("linear_greedy")
        ... class LinearGreedy(ModuleAgent):
        ...     def network(self):
        ...         from torch import nn
        ...
        ...         return nn.Linear(self.n_features, self.n_arms)
    """

    max_grad_norm: float | None = None
    leaves_out_arms = True
    drawn_from: str | None = "probabilities"

    def __init_subclass__(cls, **keywords: Any) -> None:
        super().__init_subclass__(**keywords)
        if {"choose", "act"} & vars(cls).keys() and "drawn_from" not in vars(cls):
            cls.drawn_from = None  # the subclass no longer draws arms from `probabilities`

    def __init__(
        self,
        problem: Problem,
        streams: Streams,
        *,
        lr: float = 1e-3,
        epsilon: float = 0.05,
        batch_size: int = 32,
        steps: int = 1,
        train_every: int = 1,
        capacity: int = 10_000,
    ) -> None:
        checks.positive("lr", lr)
        checks.within("epsilon", epsilon, "[0, 1]")
        checks.count("batch_size", batch_size, 1)
        checks.count("steps", steps, 1)
        checks.count("train_every", train_every, 1)
        if problem.context is None:
            raise UnsupportedProblem(
                "needs a context, got none: use a contextual environment, such as linear or classification"
            )

        super().__init__(problem, streams)
        self.lr = lr
        self.epsilon = epsilon
        self.batch_size = batch_size
        self.steps = steps
        self.train_every = train_every
        self.probabilities = np.zeros((self.n_arms, self.size))
        self._absent = problem.absent

        self.nets = self.networks("network", self._build_network, shared=self.shared())
        self.descent = self.optimiser(
            self.nets,
            make=self.make_optimiser,
            groups=self.parameter_groups,
            schedule=self.make_scheduler,
            max_grad_norm=self.max_grad_norm,
        )
        context = self._shaped(self._context)[0]
        self.memory = self.replay(
            capacity, context=context, action=context.new_zeros(()).long(), reward=context.new_zeros(())
        )

    def network(self) -> nn.Module:
        """Return the module of one replication, with fresh weights, on the CPU. Torch's generator is seeded."""
        raise TypeError(f"{type(self).__name__} does not define network()")

    def scores(self, net: nn.Module, context: Tensor) -> Tensor:
        """Return the score of each arm, (n, K), for n contexts: (n, d), or (n, K, d) if arms have their own features.

        For images, the image shape replaces d. The default is the network's output, which may also be (n, K, 1).
        """
        import torch

        output = net(context)
        if not isinstance(output, torch.Tensor):
            raise ShapeError(
                f"the network returns a {type(output).__name__}, not a tensor: define scores(net, context)"
            )
        return output.flatten(1)

    def loss(self, net: nn.Module, context: Tensor, action: Tensor, reward: Tensor) -> Tensor:
        """Return the loss, a scalar. The default is the mean squared error of the played arms' scores.

        Args:
            net: The network of one replication.
            context: Contexts of n replayed rounds, as for `scores`.
            action: The arms played in those rounds, int64 (n,).
            reward: The rewards of those rounds, (n,).
        """
        played = self.scores(net, context).gather(1, action[:, None])[:, 0]
        return (played - reward).square().mean()

    def explore(self, t: int, scores: Tensor) -> Tensor:
        """Return the probability of each arm, (B, K), from the scores (B, K) of round t: by default epsilon-greedy.

        A sleeping arm has the score -inf.
        """
        awake = scores > -np.inf
        uniform = awake / awake.sum(1, keepdim=True)
        greedy = uniform.new_zeros(scores.shape).scatter_(1, scores.argmax(1, keepdim=True), 1.0)
        return self.epsilon * uniform + (1 - self.epsilon) * greedy

    def make_optimiser(self, parameters: list[Any]) -> torch.optim.Optimizer:
        """Return the optimiser for the weights or groups of `parameter_groups`; by default Adam."""
        import torch

        return torch.optim.Adam(parameters, lr=self.lr, fused=True)

    def parameter_groups(self, net: nn.Module) -> Iterable[Any]:
        """Return the weights of a network, or parameter groups, in the form that torch's optimisers take."""
        return net.parameters()

    def make_scheduler(self, optimiser: torch.optim.Optimizer) -> torch.optim.lr_scheduler.LRScheduler | None:
        """Return a learning rate scheduler, which is stepped after each gradient step; or None."""
        return None

    def shared(self) -> nn.Module | None:
        """Return a frozen part of `network` that all replications share, and that a policy does not save; or None."""
        return None

    def choose(self, t: int, context: Tensor) -> Tensor:
        """Draw an arm from the probabilities of `explore`.

        Raises:
            ShapeError, NumericalError: Scores or probabilities have the wrong shape, or a score is NaN.
        """
        with self.nets.evaluating():
            scores = self.nets.apply(self.scores, [context[:, None]], seeds=self.noise(t, "scores").seeds)
        if scores.shape[1:] != (1, self.n_arms):
            raise ShapeError(
                f"the scores of one context, {(1, *context.shape[1:])}, must have shape (1, {self.n_arms}), got "
                f"{tuple(scores.shape[1:])}: change the last layer, or define scores(net, context)"
            )
        scores = scores[:, 0]
        if scores.isnan().any():
            raise NumericalError("the network's score of an arm is NaN: lower the lr, or scale the contexts")

        if self._absent is not None:
            scores = scores.masked_fill(self.tensor(self._absent(t)), -np.inf)
        weights = self.explore(t, scores).double().cpu().numpy()
        if weights.shape != scores.shape or not ((weights >= 0).all() and weights.any(axis=1).all()):
            raise ShapeError(
                f"explore must return probabilities of shape {tuple(scores.shape)}, got shape {weights.shape} with "
                f"values from {weights.min():.3g} to {weights.max():.3g}"
            )
        self.probabilities[:] = weights.T / weights.sum(axis=1)
        return self.tensor(self._streams.agent.categorical(t, self.probabilities))

    def estimate_rewards(self, context: FloatArray) -> FloatArray:
        """Return the scores (K, B), which the default loss fits to the rewards.

        Raises:
            UnsupportedProblem: The class has a loss of its own, so that scores may be anything, such as logits.
        """
        import torch

        if type(self).loss is not ModuleAgent.loss or type(self).learn is not ModuleAgent.learn:
            raise UnsupportedProblem(
                f"{type(self).__name__} has its own training, so its scores need not be rewards: define "
                "estimate_rewards(context)"
            )

        nets = self.nets.copy() if self.nets.looped else self.nets  # in the loop, a call may change the modules
        with torch.no_grad(), nets.evaluating(), nets.watch_agent(self.scores).suppress_changes():
            scores = nets.apply(self.scores, [self._shaped(context)[:, None]], seeds=self.noise(0, "estimate").seeds)
        return np.asarray(scores[:, 0].double().cpu().numpy().T)

    def learn(self, t: int, context: Tensor, action: Tensor, reward: Tensor) -> None:
        """Store the round, and train on replayed rounds when training is due."""
        self.memory.add(context=context, action=action, reward=reward)
        self._train(t, self.memory.count % self.train_every == 0)

    def update_some(self, t: int, action: IntArray, feedback: Feedback, seen: BoolArray) -> None:
        """Learn only in the replications where a reward has arrived, ``seen`` (B,)."""
        if type(self).learn is not ModuleAgent.learn:  # the code below would bypass the subclass's `learn`
            super().update_some(t, action, feedback, seen)
        import torch

        where = self.tensor(seen)
        reward = self._input(feedback.reward)
        self.memory.add(where, context=self._shaped(self._context), action=self.tensor(action), reward=reward)
        self._loop.noise = self.noise(t, "loop of learn")
        with torch.enable_grad():
            self._train(t, where & (self.memory.count % self.train_every == 0))
        self._loop.announce()

    def _train(self, t: int, due: Tensor) -> None:
        """Take gradient steps in the replications where ``due`` (B,) is true."""
        n_due = int(due.sum())
        if n_due == 0:
            return

        where = None if n_due == self.size else due
        noise = self.noise(t, "replay")
        self.descent.zero_grad()  # `scores` may have called backward
        for step in range(self.steps):
            rounds = self.memory.sample(noise, self.batch_size)
            losses = self.nets.apply(self.loss, list(rounds.values()), where, self.noise(t, f"loss {step}").seeds)
            self.descent.step(losses, where)

    def _build_network(self) -> nn.Module:
        """Build `network`, and initialise any lazy layers with a dummy context."""
        import torch

        from .attributes import AgentAttributes
        from .networks import has_lazy_layers, in_mode

        net = self.network()
        if isinstance(net, torch.nn.Module) and has_lazy_layers(net):
            arms = self._context.shape[1:-1]
            context = torch.zeros(1, *arms, *self.context_shape, dtype=next(net.parameters()).dtype)
            attributes = AgentAttributes(self, self.scores, self.size)
            with torch.no_grad(), in_mode(net.to(self.device), evaluating=True), attributes.suppress_changes():
                self.scores(net, context.to(self.device))
        return net

    def _input(self, array: np.ndarray[Any, Any]) -> Tensor:
        """Convert contexts or rewards to float32, or to float64 if the network's first layer has that type."""
        import torch

        if next(iter(self.nets.weights.values())).dtype == torch.float64:
            return torch.from_numpy(np.array(array.T, dtype=np.float64, order="C")).to(self.device)
        return self.tensor(array)
