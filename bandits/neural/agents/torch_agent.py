"""The base of torch agents: tensors in and out, seeded networks and draws, a device, and a state that can be saved.

Torch is imported inside the methods, so that agents can be listed without torch.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

import numpy as np

from ... import checks
from ...errors import BadParameter, PlayError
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
    from .networks import AgentNetworks
    from .noise import RoundNoise
    from .optimiser import MakeGroups, MakeOptimiser, MakeScheduler, Optimiser
    from .replay import Replay


class TorchAgent:
    """Base of agents that compute with torch. A subclass defines `choose` and `learn`, for a batch of B replications.

    The replication is the first axis of every tensor. Take weights from `networks` and random numbers from `noise`,
    not from torch's own generator. Create every tensor that the agent keeps in the constructor, in its final shape:
    `bandits.Policy` then saves the tensor.

    Args:
        problem: The problem to play.
        streams: Random streams of the batch.

    Attributes:
        gpus: Set in the class: GPUs for each worker, a share such as 0.25 or a whole number. With 0, or without a GPU,
            the agent runs on the CPU.
        at_once: Set in the class: replications per batch, at least 2. Batches begin at multiples of this size.
        vectorised: Set in the class. By default, networks run under `torch.func.vmap` wherever that gives what plain
            torch gives, and else in a loop, with a warning. False uses the loop from the start.
        device: The torch device.
        size, n_arms, n_features: B, K and d; d is 0 if there is no context.

    Raises:
        UsageError: Torch is not installed.
    """

    gpus: ClassVar[float] = 0.0
    at_once: ClassVar[int] = 64
    vectorised: ClassVar[bool] = True
    context_form = "tensor"
    remembers: tuple[str, ...] | None = ("_context",)

    def __init__(self, problem: Problem, streams: Streams) -> None:
        need_torch("a neural agent")
        from .loop import Loop

        kind, self._share = current_placement()
        self.device = torch_device(kind)
        self.size = streams.size
        self.n_arms = problem.n_arms
        self._streams = streams
        self._loop = Loop(self, self.noise(0, "loop"))
        self._problem = problem

        self.n_features = 0
        self._context = np.zeros((0, self.size))
        if problem.context is not None:
            self.n_features = problem.context.n_features
            arms = (self.n_arms,) if problem.context.per_arm else ()
            self._context = np.zeros((self.n_features, *arms, self.size))
            if math.prod(self.context_shape) != self.n_features:
                raise BadParameter(
                    f"the shape of a context must multiply to n_features={self.n_features}, got {self.context_shape}"
                )

    @property
    def context_shape(self) -> tuple[int, ...]:
        """The shape of the features of one context: (d,), or such as (C, H, W) if the user gave images."""
        context = self._problem.context
        if context is None or context.shape is None:
            return (self.n_features,)
        return tuple(context.shape)

    def choose(self, t: int, context: Tensor) -> Tensor:
        """Return the arm of each replication in round t, int64 (B,). Gradients are switched off.

        The context is float32: (B, d), or (B, K, d) if each arm has its own features; `context_shape` replaces d.
        """
        raise TypeError(f"{type(self).__name__} does not define choose(t, context)")

    def learn(self, t: int, context: Tensor, action: Tensor, reward: Tensor) -> None:
        """Learn from a round.

        Args:
            t: The round; for a delayed reward, the round of arrival.
            context: The context in which the arms were chosen.
            action: The arms, int64 (B,).
            reward: The rewards, float32 (B,).
        """
        raise TypeError(f"{type(self).__name__} does not define learn(t, context, action, reward)")

    # --- parts for a subclass

    def networks(
        self, name: str, build: Callable[[], nn.Module], members: int | None = None, shared: nn.Module | None = None
    ) -> AgentNetworks:
        """Return a network for each replication, on the device, with weights from the seed and the replication.

        Args:
            name: Networks of different names get independent weights.
            build: Returns the module of one replication.
            members: Size of an ensemble in each replication; None for one network.
            shared: A frozen part of the module that all replications share, such as a pre-trained model.
        """
        from .networks import AgentNetworks

        noise = self.batch.noise("weights", name)
        nets = AgentNetworks(build, noise, self._loop, members=members, shared=shared, vectorised=self.vectorised)
        self._loop.attributes.append(nets.attributes)
        return nets

    def optimiser(
        self,
        *networks: AgentNetworks,
        lr: float = 1e-3,
        make: MakeOptimiser | None = None,
        groups: MakeGroups | None = None,
        schedule: MakeScheduler | None = None,
        max_grad_norm: float | None = None,
    ) -> Optimiser:
        """Return an optimiser that trains the networks of each replication independently.

        Args:
            networks: The networks to train, from `networks`.
            lr: Learning rate of Adam, the default optimiser.
            make: Returns another torch optimiser for a list of weights, or of groups.
            groups: Returns the parameter groups of one module.
            schedule: Returns a learning rate scheduler for an optimiser.
            max_grad_norm: Clip the gradient of each replication to this Euclidean norm.
        """
        import torch

        from .optimiser import Optimiser

        make = make or partial(torch.optim.Adam, lr=lr, fused=True)
        return Optimiser(networks, make, groups=groups, schedule=schedule, max_grad_norm=max_grad_norm)

    def replay(self, capacity: int, **examples: Tensor) -> Replay:
        """Return a replay buffer. ``examples`` is one entry of one replication: ``reward=torch.tensor(0.0)``."""
        from .replay import Replay

        checks.count("capacity", capacity, 1)
        return Replay(self.size, capacity, examples, self.device)

    def noise(self, t: int, name: str) -> RoundNoise:
        """Return random numbers for round t, independent for each name: ``self.noise(t, "epsilon").uniform()``."""
        from .noise import RoundNoise

        return RoundNoise(self._streams.agent, t, name, self.device)

    def seeded(self, t: int, name: str, lane: int) -> AbstractContextManager[None]:
        """Return a context in which the global generators are seeded for one replication of the batch and round t."""
        from ..randomness import randomness_kept

        return randomness_kept(self.device, self.noise(t, name).seeds()[lane])

    @property
    def batch(self) -> Batch:
        """The replications as a `Batch`, for loading frozen models: `Batch.model` and `Batch.pretrained`."""
        from ..trials.model_cache import get_model_cache

        replications = self._streams.replications.tolist()
        return Batch(self._streams.seed, replications, self.device, get_model_cache(self.device, self._share))

    def tensor(self, array: np.ndarray[Any, Any]) -> Tensor:
        """Copy an array of the engine to the device, with its axes reversed; float64 becomes float32."""
        import torch

        dtype = np.float32 if array.dtype == np.float64 else array.dtype
        return torch.from_numpy(np.array(array.T, dtype=dtype, order="C")).to(self.device)

    def _input(self, array: np.ndarray[Any, Any]) -> Tensor:
        """Convert contexts or rewards to the tensor that `choose` and `learn` get."""
        return self.tensor(array)

    def _shaped(self, context: np.ndarray[Any, Any]) -> Tensor:
        """Convert a context of the engine to a tensor in the shape that the user gave."""
        flat = self._input(context)
        return flat.reshape(*flat.shape[:-1], *self.context_shape)

    # --- the engine's side

    def act(self, t: int, context: Any = None) -> IntArray:
        """Call `choose` with the context as a tensor.

        Raises:
            PlayError: `choose` does not return a tensor.
        """
        import torch

        if context is not None:
            self._context = context.copy()
        self._loop.noise = self.noise(t, "loop of choose")
        with torch.no_grad():
            arms = self.choose(t, self._shaped(self._context))
        if not isinstance(arms, torch.Tensor):
            raise PlayError(f"choose must return an int64 tensor of shape ({self.size},), got {type(arms).__name__}")
        return arms.cpu().numpy().copy()

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Call `learn` with the round as tensors."""
        import torch

        self._loop.noise = self.noise(t, "loop of learn")
        with torch.enable_grad():  # a server may have switched gradients off
            self.learn(t, self._shaped(self._context), self.tensor(action), self._input(feedback.reward))
        self._loop.announce()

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
        """Show tensors, networks and optimisers as arrays that share their memory: see `SupportsStateViews`.

        An ordinary module's state is its trainable weights and its buffers. A frozen module has no state.
        """
        import torch

        from ..training.networks import Networks
        from .attributes import PerReplication
        from .kept_optimiser import view_optimiser
        from .loop import Loop
        from .networks import AgentNetworks
        from .optimiser import Optimiser
        from .state import State

        if isinstance(value, PerReplication):
            value = value.by_replication[0]  # the replication that a policy serves
        if isinstance(value, torch.optim.Optimizer):
            return view_optimiser(value, self._loop.hyperparameters)
        if isinstance(value, AgentNetworks | Optimiser | Loop):
            return value.state().as_arrays()

        if isinstance(value, Networks):
            tensors = value.tensors()
        elif isinstance(value, torch.nn.Module) and any(weight.requires_grad for weight in value.parameters()):
            tensors = {name: weight for name, weight in value.named_parameters() if weight.requires_grad}
            tensors |= dict(value.named_buffers())
        elif isinstance(value, torch.Tensor):
            tensors = {"tensor": value}  # wrapped, so that loading never replaces the tensor by an array
        else:
            return value
        return State(tensors, {}).as_arrays()

    @classmethod
    def job(cls, cell: Cell, settings: Settings, batch: int | None) -> SimulationJob:
        """Return the job of a cell, with a device and fixed batches: see `SupportsOwnJob`."""
        from .job import torch_job

        return torch_job(cell, settings, cls.gpus, batch or cls.at_once)
