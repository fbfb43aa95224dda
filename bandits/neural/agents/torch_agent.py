"""The base of torch agents: tensors in and out, seeded networks and draws, a device, and a state that can be saved.

Torch is imported inside the methods, so that agents can be listed without it.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

import numpy as np

from ... import checks
from ...errors import PlayError
from ...numerics.streams import Streams
from ...protocol import BoolArray, Feedback, IntArray, Problem
from ..batch import Batch
from ..devices import need_torch, torch_device
from .placement import current_placement

if TYPE_CHECKING:
    from torch import Tensor, nn

    from ...scheduler.settings import Settings
    from ...simulation.cell import Cell
    from ...simulation.job import SimulationJob
    from ..training.networks import Networks
    from .noise import RoundNoise
    from .optimiser import MakeOptimiser, Optimiser
    from .replay import Replay


class TorchAgent:
    """Base of agents that compute with torch. A subclass defines `choose` and `learn`, for a batch of B replications.

    The replication is the first axis of every tensor. Take weights from `networks` and random numbers from `noise`,
    not from torch's own generator. Create every tensor that the agent keeps in the constructor, in its final shape:
    `bandits.Policy` then saves it.

    Args:
        problem: The problem to play.
        streams: Random streams of the batch.

    Attributes:
        gpus: Set in the class: GPUs for each worker, a share such as 0.25 or a whole number. With 0, or without a GPU,
            the agent runs on the CPU.
        at_once: Set in the class: replications per batch, at least 2. Batches begin at its multiples.
        device: The torch device.
        size, n_arms, n_features: B, K and d; d is 0 if there is no context.

    Raises:
        UsageError: Torch is not installed.
    """

    gpus: ClassVar[float] = 0.0
    at_once: ClassVar[int] = 64
    remembers: tuple[str, ...] | None = ("_context",)

    def __init__(self, problem: Problem, streams: Streams) -> None:
        need_torch("a neural agent")
        kind, self._share = current_placement()
        self.device = torch_device(kind)
        self.size = streams.size
        self.n_arms = problem.n_arms
        self._streams = streams
        self.n_features = 0
        self._context = np.zeros((0, self.size))
        if problem.context is not None:
            self.n_features = problem.context.n_features
            arms = (self.n_arms,) if problem.context.per_arm else ()
            self._context = np.zeros((self.n_features, *arms, self.size))

    def choose(self, t: int, context: Tensor) -> Tensor:
        """Return the arm of each replication in round t, int64 (B,). Gradients are switched off.

        The context is float32: (B, d), or (B, K, d) if each arm has its own features.
        """
        raise TypeError(f"{type(self).__name__} does not define choose(t, context)")

    def learn(self, t: int, context: Tensor, action: Tensor, reward: Tensor) -> None:
        """Learn from a round.

        Args:
            t: The round, or that in which a delayed reward arrives.
            context: The context in which the arms were chosen.
            action: The arms, int64 (B,).
            reward: Their rewards, float32 (B,).
        """
        raise TypeError(f"{type(self).__name__} does not define learn(t, context, action, reward)")

    # --- parts for a subclass

    def networks(
        self, name: str, build: Callable[[], nn.Module], members: int | None = None, shared: nn.Module | None = None
    ) -> Networks:
        """Return a network for each replication, on the device, with weights from the seed and the replication.

        Args:
            name: Networks of different names get independent weights.
            build: Returns the module of one replication.
            members: Size of an ensemble in each replication; None for one network.
            shared: A frozen part of the module that all replications share, such as a pre-trained model.
        """
        from ..training.networks import Networks

        return Networks(build, self.batch.noise("weights", name), members=members, shared=shared)

    def optimiser(self, *networks: Networks, lr: float = 1e-3, make: MakeOptimiser | None = None) -> Optimiser:
        """Return an optimiser of these networks: Adam with this learning rate, or ``make(parameters)``."""
        import torch

        from .optimiser import Optimiser

        parameters = [weight for nets in networks for weight in nets.parameters()]
        return Optimiser(parameters, make or partial(torch.optim.Adam, lr=lr, fused=True))

    def replay(self, capacity: int, **examples: Tensor) -> Replay:
        """Return a replay buffer. ``examples`` is one entry of one replication: ``reward=torch.tensor(0.0)``."""
        from .replay import Replay

        checks.count("capacity", capacity, 1)
        return Replay(self.size, capacity, examples, self.device)

    def noise(self, t: int, name: str) -> RoundNoise:
        """Return random numbers for round t; each name gives others: ``self.noise(t, "epsilon").uniform()``."""
        from .noise import RoundNoise

        return RoundNoise(self._streams.agent, t, name, self.device)

    def seeded(self, t: int, name: str, lane: int) -> AbstractContextManager[None]:
        """Return a context in which the global generators are seeded for one replication of the batch and round t."""
        from ..randomness import randomness_kept

        return randomness_kept(self.device, self.noise(t, name).seeds()[lane])

    @property
    def batch(self) -> Batch:
        """The replications as a trial sees them, for frozen models: `Batch.model` and `Batch.pretrained`."""
        from ..trials.model_cache import models_on

        replications = self._streams.replications.tolist()
        return Batch(self._streams.seed, replications, self.device, models_on(self.device, self._share))

    def tensor(self, array: np.ndarray[Any, Any]) -> Tensor:
        """Copy an array of the engine to the device, with its axes reversed; float64 becomes float32."""
        import torch

        dtype = np.float32 if array.dtype == np.float64 else array.dtype
        return torch.from_numpy(np.array(array.T, dtype=dtype, order="C")).to(self.device)

    # --- the engine's side

    def act(self, t: int, context: Any = None) -> IntArray:
        """Call `choose` with the context as a tensor.

        Raises:
            PlayError: It returns no tensor.
        """
        import torch

        if context is not None:
            self._context = context.copy()
        with torch.no_grad():
            arms = self.choose(t, self.tensor(self._context))
        if not isinstance(arms, torch.Tensor):
            raise PlayError(f"choose must return an int64 tensor of shape ({self.size},), got {type(arms).__name__}")
        return arms.cpu().numpy().copy()

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Call `learn` with the round as tensors."""
        import torch

        with torch.enable_grad():  # a server may have switched them off
            self.learn(t, self.tensor(self._context), self.tensor(action), self.tensor(feedback.reward))

    def update_some(self, t: int, action: IntArray, feedback: Feedback, seen: BoolArray) -> None:
        """Refuse rewards that arrive in some replications only: the engine cannot undo a gradient step.

        Raises:
            PlayError: Always.
        """
        raise PlayError(
            f"{type(self).__name__} learns in all replications at once, but rewards are missing or delayed at random: "
            "use a constant delay, subclass ModuleAgent, or define update_some(t, action, feedback, seen)"
        )

    def view_of_state(self, value: Any) -> Any:
        """Show tensors, networks and optimisers as arrays in their own memory: see `SupportsStateViews`.

        Of an ordinary module, the weights that are trained count as state, with its buffers; a frozen one has none.
        """
        import torch

        from ..training.networks import Networks
        from .optimiser import Optimiser

        if isinstance(value, Networks | Optimiser):
            tensors = value.tensors()
        elif isinstance(value, torch.nn.Module) and any(weight.requires_grad for weight in value.parameters()):
            tensors = {name: weight for name, weight in value.named_parameters() if weight.requires_grad}
            tensors |= dict(value.named_buffers())
        elif isinstance(value, torch.Tensor):
            tensors = {"tensor": value}  # one level down, so that no array is ever restored in the place of a tensor
        else:
            return value
        return {name: _as_array(tensor) for name, tensor in tensors.items() if tensor.device.type == "cpu"}

    @classmethod
    def job(cls, cell: Cell, settings: Settings, batch: int | None) -> SimulationJob:
        """Return the job of a cell, with a device and fixed batches: see `SupportsOwnJob`."""
        from .job import torch_job

        return torch_job(cell, settings, cls.gpus, batch or cls.at_once)


def _as_array(tensor: Tensor) -> np.ndarray[Any, Any]:
    """View a tensor of the CPU as an array whose last axis is the tensor's first, the replication."""
    import torch

    tensor = tensor.detach()
    if tensor.ndim == 0:
        tensor = tensor[None]
    if tensor.dtype == torch.bfloat16:  # NumPy has no such type
        tensor = tensor.view(torch.int16)
    return np.moveaxis(tensor.numpy(), 0, -1)
