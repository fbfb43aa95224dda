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
from itertools import compress
from typing import Any, NamedTuple, Protocol, TypeVar

import numpy as np

from ...errors import BadParameter, UnsupportedProblem
from ...numerics.streams import Streams
from ...protocol import Feedback, IntArray, Problem, method
from ...registry import register_agent
from ..typed_values import copy_parameters
from .learner_messages import Arm, pack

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

    def as_arm(self, number: int) -> int:
        """Mark a number in a message as an arm: it then costs ``ceil(log2 K)`` bits, as for the built-in agents.

        Raises:
            ValueError: It is no arm.
        """
        if not 0 <= operator.index(number) < self.n_arms:
            raise ValueError(
                f"as_arm expects an arm 0..{self.n_arms - 1}, got {number}: send other numbers as they are"
            )
        return Arm(number)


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


class _Message(NamedTuple):
    """A message on one link. ``copy()`` returns its content for the receiver."""

    link: int
    receiver: int
    sender: int
    lane: int
    copy: Callable[[], Any]
    bits: int


class _Population:
    """Plays one object for each learner and replication, and carries their messages over the network."""

    plays_population = True
    make: Callable[..., PlainLearner]

    def __init__(self, problem: Problem, streams: Streams, **parameters: Any) -> None:
        if problem.network is None:
            raise UnsupportedProblem("sends messages, but the environment has no network: run it on collaborative")
        self._network = problem.network
        n_learners = self._network.n_learners
        self._links: list[dict[int, int]] = [{} for _ in range(n_learners)]  # of each sender, by receiver
        for link, (receiver, sender) in enumerate(self._network.pairs.tolist()):
            self._links[sender][receiver] = link
        self._learners: dict[tuple[int, int], PlainLearner] = {}  # by learner and lane
        noise_sd = None if problem.noise_sd is None else float(problem.noise_sd.max())
        for lane, replication in enumerate(streams.replications[: streams.used].tolist()):
            for i, links in enumerate(self._links):
                rng = np.random.default_rng(np.random.SeedSequence(streams.seed, spawn_key=(replication, i)))
                view = LocalView(i, n_learners, problem.n_arms, tuple(links), problem.reward_range, noise_sd, rng)
                self._learners[i, lane] = type(self).make(view, **copy_parameters(parameters))
        self._action = np.zeros((n_learners, streams.size), dtype=np.int64)
        self._under_way: dict[int, list[_Message]] = {}  # by round of arrival

    def objects_of(self, lane: int) -> list[Any]:
        """Return the user's objects in a lane: one for each learner, or none if the lane only fills the batch."""
        return [self._learners[i, lane] for i in range(len(self._links)) if (i, lane) in self._learners]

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
            if (returned := learner.send(t)) is not None:
                sent += self._address(i, lane, returned)
        if sent:
            links = [message.link for message in sent]
            lanes = [message.lane for message in sent]
            sizes = np.full((len(self._network.pairs), action.shape[1]), -1)
            sizes[links, lanes] = [message.bits for message in sent]
            arrives = self._network.route(t, sizes)[links, lanes]
            self._under_way[t + self._network.delay] = list(compress(sent, arrives))
        for message in self._under_way.pop(t, []):
            self._learners[message.receiver, message.lane].receive(t, message.sender, message.copy())

    def _address(self, sender: int, lane: int, returned: Any) -> list[_Message]:
        """Turn what ``send`` has returned into a message for each receiver."""
        links = self._links[sender]
        arm_bits = self._network.bits_per_message
        if not isinstance(returned, Mapping):
            packed = pack(returned, arm_bits)
            return [_Message(link, receiver, sender, lane, *packed) for receiver, link in links.items()]
        for receiver in returned:
            if receiver not in links:
                raise ValueError(
                    f"send() of learner {sender} returned a message for {receiver!r}, expected one of its neighbours, "
                    f"{list(links)}: a dict maps receivers to messages"
                )
        return [
            _Message(links[receiver], int(receiver), sender, lane, *pack(content, arm_bits))
            for receiver, content in returned.items()
        ]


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

    A message is a number, an array, or a tuple of these, such as ``(arm, count, mean)``, whose fields keep their types.
    Each number costs the bits of its type: 64 for Python's, 8 for ``np.uint8``, and ``ceil(log2 K)`` for
    ``view.as_arm(arm)``. All faults of the network apply. An optional method ``log(t)`` returns numbers by name, such
    as ``{"width": 0.3}``, which become columns of the log. Python is called for every learner and round, so this is
    much slower than an agent on arrays.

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
