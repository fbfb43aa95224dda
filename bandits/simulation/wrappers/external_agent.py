"""External agents: wrap a bandit algorithm from another package, with one Python object per replication.

    external_agent("their_ucb", lambda n_arms, seed: TheirUCB(n_arms, seed=seed))

The object has ``select_arm()`` and ``update(arm, reward)``. If they have a parameter ``context``, they get the context
of the round: an array of shape (d, K) with the features of every arm, or of shape (d,) if all arms share them.

This is a hundred times slower than an agent on arrays, because Python is called for every replication and round. Use it
to compare, or to check your own version.
"""

from __future__ import annotations

import hashlib
import inspect
import operator
from collections.abc import Callable
from typing import Any, Protocol

import numpy as np

from ...errors import BadParameter, UnsupportedProblem
from ...numerics.arrays import BoolArray
from ...numerics.streams import Streams
from ...protocol import Feedback, IntArray, Problem
from ...registry import register_agent


class ForeignPolicy(Protocol):
    """Interface of an external agent's object. Each method can also take a ``context``."""

    def select_arm(self) -> int:
        """Choose an arm, 0..K-1."""

    def update(self, arm: int, reward: float) -> Any:
        """Absorb the reward of the arm just chosen."""


class _ForeignAgent:
    make: Callable[..., ForeignPolicy]

    def __init__(self, problem: Problem, streams: Streams, **parameters: Any) -> None:
        self._policies = [type(self).make(problem.n_arms, seed, **parameters) for seed in seeds_of(streams)]
        first = self._policies[0]
        self._selects, self._learns = (_takes_context(f, problem) for f in (first.select_arm, first.update))
        self.context: Any = None
        self._asked = 0
        self._arms = np.zeros(streams.size, dtype=np.int64)
        self._last: Any = None  # context that it chose by
        self.remembers = ("context",) if self._learns else ()

    def act(self, t: int, context: Any = None) -> IntArray:
        self.context = context
        for b in self._to_ask(t, context):
            self._arms[b] = _arm(self._policies[b].select_arm(**self._seen(self._selects, b)))
        return self._arms.copy()

    def _to_ask(self, t: int, context: Any) -> list[int]:
        """Replications that choose now: all, but in a round in which they have, only those that see another context.

        A policy may draw random numbers, so that asking again would change its choice.
        """
        last = self._last
        now = None if context is None else np.array(context)
        again = t == self._asked and (last is None) == (now is None)
        self._asked = t
        self._last = now
        if not again:
            return list(range(len(self._policies)))
        changed = np.zeros(len(self._policies)) if now is None else (now != last).reshape(-1, now.shape[-1]).any(axis=0)
        lanes: list[int] = np.flatnonzero(changed).tolist()
        return lanes

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        self.update_some(t, action, feedback, np.ones(action.size, dtype=np.bool_))

    def update_some(self, t: int, action: IntArray, feedback: Feedback, seen: BoolArray) -> None:
        """Update the policies that ``seen`` marks."""
        for b in np.flatnonzero(seen).tolist():
            self._policies[b].update(int(action[b]), float(feedback.reward[b]), **self._seen(self._learns, b))

    def _seen(self, wanted: bool, b: int) -> dict[str, Any]:
        """The context of a replication, if it is wanted: a copy, because the environment reuses its array."""
        return {"context": self.context[..., b].copy()} if wanted else {}


def _takes_context(method: Callable[..., Any], problem: Problem) -> bool:
    """Whether a method gets the context.

    Raises:
        UnsupportedProblem: It needs one, and there is none.
    """
    try:
        wanted = inspect.signature(method).parameters.get("context")
    except ValueError:  # compiled, without a signature
        return False
    if wanted is not None and wanted.default is wanted.empty and problem.context is None:
        raise UnsupportedProblem("needs a context, but the environment has none: run it on linear or classification")
    return wanted is not None and problem.context is not None


def _arm(selected: Any) -> int:
    """The arm as a whole number of any type: 1.9 is none."""
    try:
        return operator.index(selected)
    except TypeError:
        raise TypeError(f"select_arm() returned {selected!r}, expected an arm, a whole number from 0") from None


def seeds_of(streams: Streams) -> list[int]:
    """A seed for the object of each replication."""
    offset = int.from_bytes(hashlib.blake2b(str(streams.seed).encode(), digest_size=4).digest(), "little")
    return [(offset + r) % 2**32 for r in streams.replications.tolist()]


def registered(name: str, make: Callable[..., Any], base: type, source: str, first: str) -> type:
    """Register an agent that plays what ``make(first, seed, **parameters)`` returns.

    Args:
        name: Name to register.
        make: Its keyword-only arguments become parameters of the agent.
        base: The agent's class, which finds it as ``make``.
        source: Paper or package that it comes from.
        first: What the first argument of ``make`` is called.

    Raises:
        BadParameter: ``make`` is not callable.
    """
    return register_agent(name, source=source)(wrapping_class("agent", name, make, base, (first, "seed")))


def wrapping_class(kind: str, name: str, make: Callable[..., Any], base: type, arguments: tuple[str, ...]) -> type:
    """A subclass of ``base``, an agent or environment, whose parameters are the keyword-only arguments of ``make``.

    Raises:
        BadParameter: ``make``, which takes these positional arguments, is not callable.
    """
    listed = ", ".join(arguments)
    if not callable(make):
        got = type(make).__name__
        raise BadParameter(
            f"make must be a function that returns a new object for each replication, got one {got}: give "
            f"lambda {listed}: {got}(...)"
        )
    signature = inspect.signature(make)
    summary = (inspect.getdoc(make) or f"{name}, an external {kind}").split("\n")[0]
    keywords = [p for p in signature.parameters.values() if p.kind is p.KEYWORD_ONLY]
    given = ("problem", "streams") if kind == "agent" else ("streams",)
    leading = [inspect.Parameter(n, inspect.Parameter.POSITIONAL_ONLY) for n in given]
    attributes = {
        "__doc__": f"{summary} (external: one Python object per replication, slow).",
        "__module__": make.__module__,
        "__signature__": inspect.Signature([*leading, *keywords]),
        "make": staticmethod(make),
    }
    return type(name, (base,), attributes)


def external_agent(name: str, make: Callable[..., ForeignPolicy], *, source: str = "") -> type:
    """Register an external agent: a bandit algorithm from another package, with one object per replication.

    The object needs the methods ``select_arm()``, which returns an arm in 0..K-1, and ``update(arm, reward)``. Python
    is called for every replication and round, so this is much slower than an agent on arrays.

    Args:
        name: Name to register.
        make: ``make(n_arms, seed, **parameters)`` returns the object for one replication. The seed is a whole number
            below 2^32 and differs between replications. Keyword-only arguments become parameters of the agent.
            Methods of the object with a parameter ``context`` get the context of the round.
        source: Paper or package that it comes from.

    Returns:
        The agent class that was registered.

    Raises:
        BadParameter: ``make`` is not callable.

    Example:
        >>> from bandits import agent, environment, external_agent, simulate
        >>> class RoundRobin:
        ...     def __init__(self, n_arms, seed):
        ...         self.n_arms, self.pulls = n_arms, 0
        ...
        ...     def select_arm(self):
        ...         return self.pulls % self.n_arms
        ...
        ...     def update(self, arm, reward):
        ...         self.pulls += 1
        >>> _ = external_agent("my_round_robin", RoundRobin)
        >>> arms = environment("bernoulli", means=[0.75, 0.25])
        >>> log = simulate(arms, agent("my_round_robin"), horizon=100, replications=2)
        >>> log.to_pandas(at=100)["regret"].tolist()
        [25.0, 25.0]
    """
    return registered(name, make, _ForeignAgent, source, "n_arms")
