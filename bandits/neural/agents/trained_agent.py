"""A network that was trained beforehand, usually by a trial, as an agent."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from ...errors import BadParameter, UnsupportedProblem, in_one_line
from ...numerics.streams import Streams
from ...protocol import BoolArray, Feedback, IntArray, Problem
from ...store.weights import pin_weights, read_weights
from ..devices import need_packages
from ..errors import NumericalError, ShapeError
from .torch_agent import TorchAgent

if TYPE_CHECKING:
    from torch import Tensor, nn


class TrainedAgent(TorchAgent):
    """Base of agents that play a trained network. A subclass defines `network`, and may replace `choose` and `learn`.

    By default the agent plays the arm with the largest output for the context, and learns nothing.

    Args:
        problem: The problem to play.
        streams: Random streams of the batch.
        weights: A safetensors file, or the run folder of a trial that wrote one into ``batch.folder()``. If the run
            has several, add the trial and the replication: ``RUN/TRIAL/0``, or ``RUN/best`` for the winner of a
            search. The digest of the file is appended when the agent is declared, and is part of the cells' keys.

    Attributes:
        net: The module with these weights, on the device, frozen and in evaluation mode, shared by all replications.

    Example:
        >>> from bandits import register_agent
        >>> from bandits.neural.agents import TrainedAgent
        >>> @register_agent("trained_linear")
        ... class TrainedLinear(TrainedAgent):
        ...     def network(self):
        ...         from torch import nn
        ...
        ...         return nn.Linear(self.n_features, self.n_arms)
    """

    def __init__(self, problem: Problem, streams: Streams, *, weights: str) -> None:
        if problem.context is None and type(self).choose is TrainedAgent.choose:
            raise UnsupportedProblem("needs a context, got none: use a contextual environment, or define choose")
        super().__init__(problem, streams)
        need_packages("a trained agent", "safetensors")
        with self.seeded(0, "network", 0):  # initial weights are drawn, only to be replaced
            net = self.network()
        _load_weights(net, weights)
        self.net = net.to(self.device).eval().requires_grad_(False)

    @staticmethod
    def resolve(given: Mapping[str, Any]) -> dict[str, Any]:
        """Append the digest to ``weights``."""
        if not isinstance(given.get("weights"), str | os.PathLike):
            return dict(given)
        return {**given, "weights": pin_weights(os.fspath(given["weights"]))}

    def network(self) -> nn.Module:
        """Return the module that was trained, with any weights, on the CPU."""
        raise TypeError(f"{type(self).__name__} does not define network()")

    def choose(self, t: int, context: Tensor) -> Tensor:
        """Return the arm with the largest output of the network.

        Raises:
            ShapeError, NumericalError: The network does not give one output per arm, or an output is NaN.
        """
        scores: Tensor = self.net(context).flatten(1)
        if scores.shape != (self.size, self.n_arms):
            raise ShapeError(
                f"the network must return a score for each of {self.n_arms} arms, got {scores.shape[1]}: use the "
                "environment that it was trained for, or define choose(t, context)"
            )
        if scores.isnan().any():
            raise NumericalError("the network's score of an arm is NaN: scale the contexts as in its training")
        return scores.argmax(1)

    def learn(self, t: int, context: Tensor, action: Tensor, reward: Tensor) -> None:
        """Learn nothing."""

    def update_some(self, t: int, action: IntArray, feedback: Feedback, seen: BoolArray) -> None:
        """Ignore delayed rewards, too. A subclass that learns must override this method."""
        if type(self).learn is not TrainedAgent.learn:
            super().update_some(t, action, feedback, seen)


def _load_weights(net: nn.Module, weights: str) -> None:
    """Load all weights and buffers of a module from a file, which may list tied weights only once."""
    from safetensors import SafetensorError
    from safetensors.torch import load
    from torch.nn.parameter import Parameter, is_lazy

    try:
        tensors = load(read_weights(weights))
    except SafetensorError as error:
        raise BadParameter(f"the file of weights is damaged ({in_one_line(error)}): train or copy it again") from error

    state = net.state_dict(keep_vars=True)
    loaded = {id(state[name]) for name in tensors.keys() & state.keys()}
    remedy = "network() must return the module that was trained"
    for name, tensor in state.items():
        if id(tensor) not in loaded:
            raise BadParameter(f"the file has no weight '{name}': {remedy}")
    for name, tensor in tensors.items():
        if name not in state:
            raise BadParameter(f"the network has no weight '{name}', but the file has: {remedy}")
        if not is_lazy(state[name]) and tensor.shape != state[name].shape:
            shapes = f"{tuple(tensor.shape)} in the file, and {tuple(state[name].shape)} in the network"
            raise BadParameter(f"'{name}' has shape {shapes}: {remedy}")
        if isinstance(state[name], Parameter) and not tensor.isfinite().all():  # a buffer may be a mask of -inf
            raise BadParameter(f"the weight '{name}' is not finite, so the training has diverged: train it again")

    net.load_state_dict(tensors, strict=False)
