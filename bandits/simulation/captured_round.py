"""Capture of a round: the launches of an agent and an environment, from their methods or from their round kernels."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable
from functools import cache, partial
from typing import Any, NamedTuple, Protocol

from ..fast_paths import is_built_in, stands_for
from ..feedback_graph import Revealed
from ..interfaces import SupportsRoundKernel, SupportsRoundKernels, supports
from ..numerics.arrays import FloatArray, IntArray, empty
from ..numerics.capture import ROUND, launch
from ..numerics.compiled import Compiled
from ..numerics.kernels import kernel
from ..problem import SparseFeedback
from ..protocol import Agent, Environment, Feedback, RoundKernels
from .delays.agent import DelayedAgent


class RoundCalls(NamedTuple):
    """The three parts of a round, as functions to call inside a capture.

    Attributes:
        act: Observes the context, and returns the agent's action.
        step: Plays the environment's arms, and returns the feedback.
        update: Takes the action and the feedback.
        is_lasting: Whether the launches hold for all later rounds, unless a `recapture_if` says otherwise.
    """

    act: Callable[[], IntArray]
    step: Callable[[IntArray], Feedback]
    update: Callable[[IntArray, Feedback], None]
    is_lasting: bool


class SupportsCapture(Protocol):
    """A built-in agent or environment whose per-round methods follow the rules of `numerics.capture`."""

    @abstractmethod
    def is_capturable(self) -> bool:
        """Return whether all later rounds can be captured. `bandits.fast_paths` has the rule for subclasses."""


class SupportsRevealingKernel(Protocol):
    """An environment with side observations whose round can be compiled into the loop."""

    @abstractmethod
    def revealing_kernel(self, revealed: Revealed) -> partial[Any] | None:
        """Return a kernel like ``round_kernel`` that also writes the side observations into ``revealed``."""


class LastingKernels(RoundKernels):
    """Kernels that hold for all later rounds, so that the loop need not ask for them at each checkpoint."""


def has_capture(holder: object) -> bool:
    """Return whether ``is_capturable`` is trusted. Only built-in code is known to follow the rules of a capture."""
    if not supports(holder, SupportsCapture):
        return False
    return is_built_in(holder.is_capturable) and stands_for(holder, "is_capturable")


def is_capturable(holder: object) -> bool:
    """Return whether an agent or environment declares that its next rounds may be captured."""
    return supports(holder, SupportsCapture) and holder.is_capturable()


def decline_capture(wrapper: object) -> None:
    """Hide the method ``is_capturable`` of a wrapper whose agent never can be, so that no round asks again."""
    vars(wrapper)["is_capturable"] = None


def has_built_in_kernels(agent: object) -> bool:
    """Return whether an agent has the package's own round kernels. Such an agent also learns through `launch`."""
    if not supports(agent, SupportsRoundKernels):
        return False
    return is_built_in(agent.round_kernels) and stands_for(agent, "round_kernels")


class MethodRound:
    """The round of an agent and an environment whose own methods can be captured.

    Args:
        environment: The environment.
        agent: The agent, or the wrapper that delays its feedback.
    """

    def __init__(self, environment: Environment, agent: Agent) -> None:
        self._environment = environment
        self._agent = agent
        self._unwrapped = agent.agent if isinstance(agent, DelayedAgent) else agent

    def find_calls(self, last: int) -> RoundCalls | None:
        """Return the calls of the next rounds; None while the agent cannot be captured."""
        if not is_capturable(self._unwrapped):
            return None
        return RoundCalls(self._act, partial(self._environment.step, ROUND), partial(self._agent.update, ROUND), True)

    def _act(self) -> IntArray:
        return self._agent.act(ROUND, self._environment.observe(ROUND))


class KernelRound:
    """The round of an agent with ``round_kernels`` and an environment with ``round_kernel``.

    Args:
        environment: The environment.
        agent: The agent.
        delayed: The wrapper that delays a built-in agent's feedback. Its ``update`` replaces the kernel ``learn``,
            which may count on a reward of the arm just chosen, as KL-UCB's kernel does.
    """

    def __init__(
        self, environment: SupportsRoundKernel, agent: SupportsRoundKernels, delayed: DelayedAgent | None = None
    ) -> None:
        self._environment = environment
        self._agent = agent
        self._delayed = delayed
        self._has_no_step = False

    def find_calls(self, last: int) -> RoundCalls | None:
        """Return the calls of the rounds up to ``last``; None while the agent or the environment has no kernel."""
        if self._has_no_step or (kernels := self._agent.round_kernels(last)) is None:
            return None
        step = self._find_step_kernel(kernels.revealed)
        if step is None:
            self._has_no_step = True  # asking the agent again in every round would cost more than the round
            return None

        update = partial(_launch_learn, kernels)
        if self._delayed is not None:
            update = partial(self._delayed.update, ROUND)
        agent_is_lasting = self._delayed is not None or isinstance(kernels, LastingKernels)
        is_lasting = agent_is_lasting and is_built_in(self._environment.round_kernel)
        return RoundCalls(partial(launch_act, kernels), partial(_launch_step, step, kernels), update, is_lasting)

    def _find_step_kernel(self, revealed: Revealed | None) -> partial[Any] | None:
        """Return the environment's kernel, with side observations if the agent reads them."""
        if revealed is None:
            return self._environment.round_kernel()
        if supports(self._environment, SupportsRevealingKernel) and stands_for(self._environment, "revealing_kernel"):
            return self._environment.revealing_kernel(revealed)
        return None


def launch_act(kernels: RoundKernels) -> IntArray:
    """Launch an agent's kernel ``act`` inside a capture, and return the array of the action."""
    _launch_partial(kernels.act, kernels.action)
    return kernels.action


def _launch_step(step: partial[Any], kernels: RoundKernels, played: IntArray) -> Feedback:
    feedback = SparseFeedback(empty(played.size), empty(played.size), lists=kernels.revealed)
    _launch_partial(step, played, feedback.reward, feedback.regret)
    return feedback


def _launch_learn(kernels: RoundKernels, action: IntArray, feedback: Feedback) -> None:
    _launch_partial(kernels.learn, action, feedback.reward, None)


def _launch_partial(bound: partial[Any], *arrays: IntArray | FloatArray | None) -> None:
    """Launch a round kernel with its bound arguments, the round and these arrays."""
    function = bound.func
    arguments = (*bound.args, ROUND, *arrays)
    if is_built_in(function):  # a Python function that launches kernels
        function(*arguments)
    elif isinstance(function, Compiled) and is_built_in(function.py_func):
        launch(function, *arguments)
    else:
        launch(_wrap_user_kernel(function), arguments)


@cache
def _wrap_user_kernel(function: Callable[..., object]) -> Callable[..., None]:
    """Wrap a user's kernel, which may come from ``numba.njit``, have default arguments, or return something."""

    @kernel
    def call_user_kernel(arguments: tuple[Any, ...]) -> None:
        function(*arguments)

    return call_user_kernel
