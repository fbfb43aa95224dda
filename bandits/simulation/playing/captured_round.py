"""Capture of a round: record the kernels that an agent and an environment launch, for the compiled loop."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import MutableSequence
from functools import partial
from typing import Any, Protocol

import numpy as np

from ...errors import PlayError, with_location
from ...feedback_graph import Revealed
from ...interfaces import SupportsRoundKernels, supports
from ...numerics.arrays import IntArray, empty
from ...numerics.capture import ROUND, Capture
from ...problem import SparseFeedback
from ...protocol import Agent, Environment, RoundKernels
from ..delays.agent import DelayedAgent


class SupportsCapture(Protocol):
    """A built-in agent or environment whose per-round methods follow the rules of `numerics.capture`."""

    @abstractmethod
    def is_capturable(self) -> bool:
        """Return whether all later rounds can be captured. `bandits.fast_paths` has the rule for subclasses."""


def is_capturable(holder: object) -> bool:
    """Return whether an agent or environment declares that its next rounds may be captured."""
    return supports(holder, SupportsCapture) and holder.is_capturable()


class LastingKernels(RoundKernels):
    """Kernels that hold for all later rounds, so that the loop need not ask for them at each checkpoint."""


def capture_update(agent: Agent, action: IntArray, revealed: Revealed | None) -> partial[None]:
    """Capture ``update`` as the kernel ``learn`` of `RoundKernels`. The update must never fall back to Python."""
    feedback = SparseFeedback(empty(action.size), empty(action.size), lists=revealed)
    with Capture() as learning:
        agent.update(ROUND, action, feedback)
    unused_stop = np.zeros(1, dtype=np.int64)
    return learning.fuse(unused_stop, ROUND, action, feedback.reward, None)


class DelayedKernels:
    """Round kernels of a built-in agent under a constant delay.

    The agent's kernel ``learn`` may count on a reward of the arm just chosen, as KL-UCB's kernel does. So only ``act``
    is kept, and the delayed ``update`` is captured. Hence every built-in agent with kernels learns through `launch`.

    Args:
        agent: The agent.
        delayed: The wrapper around the agent.
    """

    def __init__(self, agent: SupportsRoundKernels, delayed: DelayedAgent) -> None:
        self._agent = agent
        self._delayed = delayed

    def round_kernels(self, last: int) -> RoundKernels | None:
        """Return the kernels of all later rounds; None while the agent has none."""
        if (kernels := self._agent.round_kernels(last)) is None:
            return None
        learn = capture_update(self._delayed, kernels.action, kernels.revealed)
        return LastingKernels(kernels.act, learn, kernels.action, kernels.revealed)


class CapturedRound:
    """The four calls of a round as three kernels, which replace both agent and environment in the compiled loop.

    A round is captured as soon as the agent allows it, and again after the condition of a `recapture_if` was true.

    Args:
        environment: The environment.
        agent: The agent, or the wrapper that delays its feedback.

    Attributes:
        played: The array from which the environment's kernel reads the arms.
        feedback: The arrays into which the environment's kernel writes reward and regret.
        has_lists: Whether a kernel has a typed list of `launch_each` among its arguments.
        stops: Shape (2,); not 0 once the kernel of ``act``, or that of ``update``, has stopped for Python.
    """

    def __init__(self, environment: Environment, agent: Agent) -> None:
        self.stops = np.zeros(2, dtype=np.int64)
        self.has_lists = False
        self._environment = environment
        self._agent = agent
        self._unwrapped = agent.agent if isinstance(agent, DelayedAgent) else agent
        self._kernels: RoundKernels | None = None

    def round_kernels(self, last: int) -> RoundKernels | None:
        """Return ``observe`` and ``act`` as one kernel, and ``update`` as another; None if they cannot be captured."""
        if self._kernels is None and is_capturable(self._unwrapped):
            self._kernels = self._capture()
        return self._kernels

    def round_kernel(self) -> partial[Any]:
        """Return ``step`` as a kernel."""
        return self._step

    def _capture(self) -> RoundKernels:
        with Capture() as self._acting:
            action = self._agent.act(ROUND, self._environment.observe(ROUND))
        self.played = np.zeros_like(action)
        with Capture() as stepping:
            self.feedback = self._environment.step(ROUND, self.played)
        with Capture() as self._learning:
            self._agent.update(ROUND, action, self.feedback)
        assert not any(item.in_python for item in stepping.launches), "the loop cannot stop inside a step"

        reward = self.feedback.reward
        self._step = stepping.fuse(self.stops[1:], ROUND, self.played, reward, self.feedback.regret)
        act = self._acting.fuse(self.stops[:1], ROUND, action)
        learn = self._learning.fuse(self.stops[1:], ROUND, action, reward, None)
        self.has_lists = any(isinstance(item, MutableSequence) for item in (*act.args, *self._step.args, *learn.args))
        return RoundKernels(act, learn, action)

    def finish_act(self, t: int) -> bool:
        """Finish the choice of round t in Python, if its kernel has stopped; return True in that case."""
        return self._finish(self._acting, self.stops[:1], t)

    def finish_update(self, t: int) -> None:
        """Finish the update of round t in Python, if its kernel has stopped."""
        if self._finish(self._learning, self.stops[1:], t) and self._learning.is_outdated:
            self._kernels = None

    @staticmethod
    def _finish(capture: Capture, stop: IntArray, t: int) -> bool:
        position = int(stop[0])
        if not position:
            return False

        stop[0] = 0
        try:
            capture.resume(position, t)
        except Exception as error:  # the loop in Python does not know the round
            raise PlayError(with_location(error), t=t) from error
        return True
