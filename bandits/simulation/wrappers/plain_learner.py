"""Plain learners: a multi-agent algorithm written for one learner, with one Python object for each.

An agent with ``plays_population`` plays all N learners of all B replications, and nothing keeps it from reading a
neighbour's rewards. The object of a plain learner gets its own rewards and copies of the messages that reach it, and no
other data. Python is called for every learner, replication and round, so it is slow.
"""

from __future__ import annotations

import inspect
import operator
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Protocol, TypeVar

import numpy as np
from numpy.typing import NDArray

from ...errors import BadParameter, UnsupportedProblem
from ...network.links import bits_of
from ...numerics.streams import Streams
from ...protocol import Feedback, IntArray, Problem, method
from ...registry import register_agent

T = TypeVar("T", bound=type)


@dataclass(frozen=True)
class LocalView:
    """The part of a multi-agent problem that one learner knows.

    Attributes:
        number: The learner's own number, 0..N-1.
        n_learners: Number of learners N.
        n_arms: Number of arms K.
        neighbours: The learners that it can send to.
        reward_range: Interval that holds the rewards; None for Gaussian ones.
        noise_sd: Standard deviation of Gaussian rewards; else None.
        rng: Its random numbers, which depend only on the seed, the replication and the learner.
    """

    number: int
    n_learners: int
    n_arms: int
    neighbours: tuple[int, ...]
    reward_range: tuple[float, float] | None
    noise_sd: float | None
    rng: np.random.Generator


class PlainLearner(Protocol):
    """Interface of one learner; in each round, the methods are called in this order."""

    def act(self, t: int) -> int:
        """Choose an arm, 0..K-1."""

    def update(self, t: int, arm: int, reward: float) -> None:
        """Learn from the own reward."""

    def send(self, t: int) -> Any:
        """Return None, a message for all neighbours, or a dict with a message for some of them."""

    def receive(self, t: int, sender: int, message: Any) -> None:
        """Take in one message."""


class _Population:
    """Plays one object for each learner and replication, and carries their messages over the network."""

    plays_population = True
    make: Callable[..., PlainLearner]

    def __init__(self, problem: Problem, streams: Streams, **parameters: Any) -> None:
        if problem.network is None:
            raise UnsupportedProblem("sends messages, but the environment has no network: run it on collaborative")
        self._network = problem.network
        self._neighbours = [tuple(np.flatnonzero(column).tolist()) for column in self._network.hears.T]
        self._learners: dict[tuple[int, int], PlainLearner] = {}  # by learner and lane
        noise_sd = None if problem.noise_sd is None else float(problem.noise_sd.max())
        n_learners = len(self._neighbours)
        for lane, replication in enumerate(streams.replications.tolist()):
            for i, neighbours in enumerate(self._neighbours):
                rng = np.random.default_rng(np.random.SeedSequence(streams.seed, spawn_key=(replication, i)))
                view = LocalView(i, n_learners, problem.n_arms, neighbours, problem.reward_range, noise_sd, rng)
                self._learners[i, lane] = type(self).make(view, **parameters)
        self._action = np.empty((n_learners, streams.size), dtype=np.int64)
        self._under_way: dict[int, list[tuple[int, int, int, NDArray[Any]]]] = {}  # receiver, sender, lane, message

    def objects_of(self, lane: int) -> list[Any]:
        """Return the user's objects in a lane: one for each learner."""
        return [self._learners[i, lane] for i in range(len(self._neighbours))]

    def act(self, t: int, context: Any = None) -> IntArray:
        for position, learner in self._learners.items():
            arm = learner.act(t)
            try:
                self._action[position] = operator.index(arm)
            except TypeError:
                raise TypeError(f"act() returned {arm!r}, expected an arm, a whole number from 0") from None
        return self._action

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Let all learners learn and send, and only then receive: a message passes one link in a round."""
        sent = []
        for (i, lane), learner in self._learners.items():
            learner.update(t, int(action[i, lane]), float(feedback.reward[i, lane]))
            sent += [(receiver, i, lane, message) for receiver, message in self._addressed(i, learner.send(t))]
        if sent:
            sizes = np.full((len(action), *action.shape), -1)
            for receiver, sender, lane, message in sent:
                sizes[receiver, sender, lane] = bits_of(message)
            arrives = self._network.route(t, sizes)
            self._under_way[t + self._network.delay] = [entry for entry in sent if arrives[entry[:3]]]
        for receiver, sender, lane, message in self._under_way.pop(t, []):
            self._learners[receiver, lane].receive(t, sender, message if message.ndim else message.item())

    def _addressed(self, sender: int, returned: Any) -> list[tuple[int, NDArray[Any]]]:
        """The receivers of what ``send`` has returned, each with a copy of its message."""
        if returned is None:
            return []
        neighbours = self._neighbours[sender]
        if not isinstance(returned, Mapping):
            returned = dict.fromkeys(neighbours, returned)
        for receiver in returned:
            if receiver not in neighbours:
                raise ValueError(
                    f"send() of learner {sender} returned a message for {receiver!r}, expected one of its neighbours, "
                    f"{list(neighbours)}: a dict maps receivers to messages"
                )
        return [(int(receiver), _copied(message)) for receiver, message in returned.items()]


def _copied(message: Any) -> NDArray[Any]:
    """A message as a new array, so that sender and receiver share no memory."""
    try:
        numbers = np.array(message)
    except ValueError:  # rows of different lengths
        numbers = np.array(None)
    if numbers.dtype.kind not in "biuf":
        raise TypeError(
            f"send() returned the message {message!r:.60}, expected a number or an array of numbers, whose bits can be "
            "counted"
        )
    return numbers


def _population_class(name: str, learner: type) -> type:
    """The agent that plays a learner's class, and has the parameters that its constructor takes after the view."""
    taken = list(inspect.signature(learner).parameters.values())
    if not taken or taken[0].kind is taken[0].KEYWORD_ONLY:
        raise BadParameter(f"the learner {learner.__name__} needs a constructor __init__(self, view, *, parameters...)")
    leading = [inspect.Parameter(each, inspect.Parameter.POSITIONAL_ONLY) for each in ("problem", "streams")]
    own = [p.replace(kind=p.KEYWORD_ONLY) for p in taken[1:] if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)]
    attributes = {
        "__doc__": learner.__doc__ or f"{name}: a multi-agent algorithm with one object for each learner.",
        "__module__": learner.__module__,
        "__signature__": inspect.Signature([*leading, *own]),
        "make": staticmethod(learner),
    }
    return type(name, (_Population,), attributes)


def register_learner(name: str, *, source: str = "", version: int = 1) -> Callable[[T], T]:
    """Register a multi-agent algorithm that is written for a single learner, which sees only its own data.

    The class is constructed as ``cls(view, *, parameters...)`` for every learner of every replication. ``view`` has the
    learner's ``number``, ``n_learners``, ``n_arms``, the ``neighbours`` that it can send to, ``reward_range``,
    ``noise_sd``, and ``rng``, a NumPy generator of its own. In each round t, from 1, the engine calls:

    - ``act(t)``, which returns an arm, and ``update(t, arm, reward)``;
    - ``send(t)``, which returns None, a message for all neighbours, or a dict with a message for some of them;
    - ``receive(t, sender, message)``, for each message that arrives.

    A message is a number or an array. Each number costs the bits of its type: 64 for Python's, 8 for ``np.uint8``.
    All faults of the network apply. Python is called for every learner and round, so this is much slower than an agent
    on arrays.

    Args:
        name: The name of the agent, in snake case.
        source: The paper that defines it.
        version: Raise it when the learner makes other choices than before: see `register_agent`.

    Returns:
        A class decorator, which returns the class unchanged.

    Raises:
        BadParameter: The class lacks one of the four methods, or its constructor takes no view.

    Example:
        >>> from bandits import agent, environment, register_learner, simulate
        >>> @register_learner("follow_success")
        ... class FollowSuccess:
        ...     def __init__(self, view):
        ...         self.arm = view.number
        ...         self.paid = False
        ...
        ...     def act(self, t):
        ...         return self.arm
        ...
        ...     def update(self, t, arm, reward):
        ...         self.paid = reward > 0
        ...
        ...     def send(self, t):
        ...         return self.arm if self.paid else None
        ...
        ...     def receive(self, t, sender, message):
        ...         self.arm = message
        >>> pair = environment("collaborative", n_learners=2, means=[[0.0, 1.0]])
        >>> simulate(pair, agent("follow_success"), horizon=10, replications=2).summary()["regret"].tolist()
        [1.0]
    """
    register = register_agent(name, source=source, version=version)

    def decorate(learner: T) -> T:
        for needed in ("act", "update", "send", "receive"):
            if method(learner, needed) is None:
                raise BadParameter(
                    f"the learner {learner.__name__} has no method {needed}: it needs act(t), update(t, arm, reward), "
                    "send(t) and receive(t, sender, message)"
                )
        register(_population_class(name, learner))
        return learner

    return decorate
