"""Plain learners: a multi-agent algorithm written for one learner, with one Python object for each.

An agent with ``plays_population`` plays all N learners of all B replications, and nothing keeps it from reading a
neighbour's rewards. The object of a plain learner gets its own rewards and copies of the messages that reach it, and no
other data. Python is called for every learner, replication and round, so plain learners are slow.
"""

from __future__ import annotations

import inspect
import operator
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol, TypeVar

import numpy as np

from ...errors import BadParameter, UnsupportedProblem
from ...network import Network
from ...numerics.streams import Streams
from ...protocol import Feedback, IntArray, Problem, method
from ...registry import register_agent
from ..declaring.typed_values import copy_parameters
from ..delays.inbox import RewardInbox
from .binding import is_required
from .learner_mail import Mail, Node
from .learner_messages import Arm

T = TypeVar("T", bound=type)


@dataclass(frozen=True)
class LocalView:
    """The part of a multi-agent problem that one learner knows.

    Attributes:
        number: The learner's own number, 0..N-1. A server has the number N.
        n_learners: Number of learners N.
        n_arms: Number of arms K.
        neighbours: The learners that this learner can send to; with a server, only the server.
        reward_range: Interval that holds the rewards; None for Gaussian rewards.
        noise_sd: Standard deviation of Gaussian rewards; else None.
        rng: The learner's random numbers, which depend only on the seed, the replication and the learner.
        n_features: Number of features d of the contexts; None without contexts.
        horizon: Number of rounds, if the class declares ``uses_horizon = True``; else None.
        info: `Problem.info`, whose functions of the round return this learner's values.
    """

    number: int
    n_learners: int
    n_arms: int
    neighbours: tuple[int, ...]
    reward_range: tuple[float, float] | None
    noise_sd: float | None
    rng: np.random.Generator
    n_features: int | None = None
    horizon: int | None = None
    info: Mapping[str, Any] = field(default_factory=dict)

    def as_arm(self, number: int) -> int:
        """Mark a number in a message as an arm: it then costs ``ceil(log2 K)`` bits, as for the built-in agents.

        Raises:
            ValueError: The number is not an arm.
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
        """Learn from this learner's own reward."""

    def send(self, t: int) -> Any:
        """Return None, a message for all neighbours, or a dict with a message for some of them."""

    def receive(self, t: int, sender: int, message: Any) -> None:
        """Take in one message."""


def _list_extras(function: Callable[..., Any], n_required: int) -> dict[str, str]:
    """Map roles to the names of a method's parameters, after ``self`` and the first ``n_required`` parameters."""
    extras: dict[str, str] = {}
    for parameter in list(inspect.signature(function).parameters.values())[1 + n_required :]:
        if parameter.name in ("context", "available", "observations"):
            extras[parameter.name] = parameter.name
        elif parameter.kind is parameter.POSITIONAL_OR_KEYWORD and is_required(parameter):
            extras.setdefault("context", parameter.name)
    return extras


def _find_server_class(learner: object) -> type | None:
    """Return the class in a learner's attribute ``server``, if it has the methods of a server."""
    server = getattr(learner, "server", None)
    if isinstance(server, type) and method(server, "send") and method(server, "receive"):
        return server
    return None


class _Population:
    """Plays one object for each learner and replication, and carries their messages over the network."""

    plays_population = True
    plays_arriving_learners = True
    takes_delayed_rewards = True
    reads_revealed = True
    follows_graph = True
    make: Any  # the user's class

    def __init__(self, problem: Problem, streams: Streams, **parameters: Any) -> None:
        if problem.network is None:
            raise UnsupportedProblem("sends messages, but the environment has no network: run it on collaborative")

        network = problem.network
        self._problem = problem
        self._streams = streams
        self._n_learners = network.n_learners
        self._inbox = problem.inbox or RewardInbox(problem, None, streams, 0)
        self._of_act = _list_extras(type(self).make.act, 1)  # optional parameters of act, by role
        self._of_update = _list_extras(type(self).make.update, 3)  # optional parameters of update, by role
        self._check_extras()

        self._servers: dict[tuple[int, int], Node] = {}
        if server_class := _find_server_class(type(self).make):
            self._connect_servers(network, server_class, parameters)
        else:
            self._mail = Mail(network, network.pairs.tolist(), network.route)

        self._learners: dict[tuple[int, int], Any] = {}  # by learner and lane
        for lane, number in np.ndindex(streams.used, self._n_learners):
            view = self._make_view(number, lane, self._mail)
            self._learners[number, lane] = type(self).make(view, **copy_parameters(parameters))

        self._action = np.zeros((self._n_learners, streams.size), dtype=np.int64)
        self._context: Any = None
        self._kept: dict[tuple[int, int, int], dict[str, Any]] = {}  # arguments of update, by round, learner and lane

    def _check_extras(self) -> None:
        """Refuse a learner that would match a delayed reward with the context of a later round."""
        uses_contexts = "context" in self._of_act and self._problem.context is not None
        if self._inbox.is_delayed and uses_contexts and "context" not in self._of_update:
            raise UnsupportedProblem(
                "rewards are delayed, so update needs the context of their round: write update(t, arm, reward, context)"
            )

    def _connect_servers(self, network: Network, server_class: type, parameters: Mapping[str, Any]) -> None:
        """Construct the server of each replication, with the parameters that its constructor names."""
        links = network.connect_server()
        number = self._n_learners
        self._mail = Mail(network, [(number, learner) for learner in range(number)], links.upload)
        self._replies = Mail(network, [(learner, number) for learner in range(number)], links.download)

        accepted = inspect.signature(server_class).parameters
        server_parameters = {name: value for name, value in parameters.items() if name in accepted}
        for lane in range(self._streams.used):
            view = self._make_view(number, lane, self._replies)
            self._servers[number, lane] = server_class(view, **copy_parameters(server_parameters))

    def _make_view(self, number: int, lane: int, mail: Mail) -> LocalView:
        problem = self._problem
        entropy = np.random.SeedSequence(self._streams.seed, spawn_key=(self._streams.first + lane, number))

        def narrow_info(value: Any) -> Any:
            if callable(value):
                return lambda t: self._select(value(t), number, lane)
            return value

        noise_sd = None
        if problem.noise_sd is not None:
            noise_sd = float(problem.noise_sd.max())
        n_features = None
        if problem.context is not None:
            n_features = problem.context.n_features
        return LocalView(
            number=number,
            n_learners=self._n_learners,
            n_arms=problem.n_arms,
            neighbours=tuple(mail.get_receivers(number)),
            reward_range=problem.reward_range,
            noise_sd=noise_sd,
            rng=np.random.default_rng(entropy),
            n_features=n_features,
            horizon=problem.horizon,
            info={name: narrow_info(value) for name, value in (problem.info or {}).items()},
        )

    def _select(self, values: Any, number: int, lane: int) -> Any:
        """Return a copy of one learner's part of a context, or of an array that is laid out like one."""
        if values is None:
            return None
        selected = values[..., number, lane] if self._problem.context_per_learner else values[..., lane]
        return selected.copy()[()]

    def objects_of(self, lane: int) -> list[Any]:
        """Return the user's objects in a lane: one for each learner, or none if the lane only fills the batch."""
        return [self._learners[i, lane] for i in range(self._n_learners) if (i, lane) in self._learners]

    def _list_players(self, t: int) -> Iterable[tuple[int, int]]:
        """Return the learner and lane of each object that plays in round t."""
        if self._problem.arriving_learner is None:
            return self._learners
        return zip(self._problem.arriving_learner(t).tolist(), range(self._streams.used), strict=False)

    def act(self, t: int, context: Any = None) -> IntArray:
        self._context = context
        absent = np.zeros((self._problem.n_arms, 1), dtype=np.bool_)
        if self._problem.absent is not None:
            absent = self._problem.absent(t)
            self._action[:] = absent.argmin(axis=0)  # for the lanes that only fill the batch
        absent = np.broadcast_to(absent.reshape(len(absent), -1, absent.shape[-1]), (len(absent), *self._action.shape))

        extras = {}
        for position in self._list_players(t):
            if "context" in self._of_act:
                extras[self._of_act["context"]] = self._select(context, *position)
            if "available" in self._of_act:
                extras["available"] = np.flatnonzero(~absent[:, *position]).tolist()
            arm = self._learners[position].act(t, **extras)
            try:
                self._action[position] = operator.index(arm)
            except TypeError:
                raise TypeError(f"act() returned {arm!r}, expected an arm, a whole number from 0") from None
        return self._action

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Let the learners learn from the rewards that are due, and then exchange messages."""
        if self._of_update:
            for number, lane in self._list_players(t):
                self._kept[t, number, lane] = self._collect_extras(action, feedback, number, lane)

        plays = self._inbox.collect(t, action, feedback.reward)
        for number, lane, play_round, arm, reward in zip(*(column.tolist() for column in plays[:-1]), strict=True):
            if lane < self._streams.used:
                self._learners[number, lane].update(t, arm, reward, **self._kept.pop((play_round, number, lane), {}))

        self._mail.exchange(t, self._learners, self._servers or self._learners)
        if self._servers:
            self._replies.exchange(t, self._servers, self._learners)

    def _collect_extras(self, action: IntArray, feedback: Feedback, number: int, lane: int) -> dict[str, Any]:
        """Return the further arguments of a learner's ``update`` for its play of this round."""
        extras = {}
        if "context" in self._of_update:
            extras[self._of_update["context"]] = self._select(self._context, number, lane)
        if "observations" in self._of_update and self._problem.has_side_observations:
            revealed = feedback.revealed(self._problem, action)
            count, arms, values, _ = (self._select(column, number, lane) for column in revealed)
            extras["observations"] = dict(zip(arms[:count].tolist(), values[:count].tolist(), strict=True))
        elif "observations" in self._of_update:
            extras["observations"] = {int(action[number, lane]): float(feedback.reward[number, lane])}
        return extras


def _build_population_class(name: str, learner: Any) -> type:
    """Build the agent class for a learner's class, with the constructor's parameters after the view."""
    accepted = list(inspect.signature(learner).parameters.values())
    if not accepted or accepted[0].kind is accepted[0].KEYWORD_ONLY:
        raise BadParameter(f"the learner {learner.__name__} needs a constructor __init__(self, view, *, parameters...)")

    leading = [inspect.Parameter(argument, inspect.Parameter.POSITIONAL_ONLY) for argument in ("problem", "streams")]
    settable = [p.replace(kind=p.KEYWORD_ONLY) for p in accepted[1:] if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)]
    attributes = {
        "__doc__": learner.__doc__ or f"{name}: a multi-agent algorithm with one object for each learner.",
        "__module__": learner.__module__,
        "__signature__": inspect.Signature([*leading, *settable]),
        "make": staticmethod(learner),
        "uses_horizon": getattr(learner, "uses_horizon", False) is True,
        "leaves_out_arms": "available" in _list_extras(learner.act, 1),
    }
    if "observations" in _list_extras(learner.update, 3):
        attributes["learns_from"] = ("reward", "observations")
    return type(name, (_Population,), attributes)


def register_learner(name: str, *, source: str = "", version: int = 1) -> Callable[[T], T]:
    """Register a multi-agent algorithm that is written for a single learner, which sees only its own data.

    The class is constructed as ``cls(view, *, parameters...)`` for every learner of every replication. ``view`` has the
    learner's ``number``, ``n_learners``, ``n_arms``, the ``neighbours`` that it can send to, ``reward_range``,
    ``noise_sd``, ``n_features``, ``info``, and ``rng``, a NumPy generator of its own; also ``horizon``, if the class
    sets ``uses_horizon = True``. In each round t, from 1, the engine calls:

    - ``act(t)``, which returns an arm, and ``update(t, arm, reward)``;
    - ``send(t)``, which returns None, a message for all neighbours, or a dict with a message for some of them;
    - ``receive(t, sender, message)``, for each message that arrives.

    ``act`` may also take the learner's ``context``, (d,) or (d, K), and the list of ``available`` arms. ``update`` may
    take the ``context`` of the play, and its ``observations``, a dict by arm. Where one learner arrives in a round,
    only that learner acts, but all can send. A delayed reward calls ``update`` in the round of its arrival.

    A federated algorithm names the class of its server in the class attribute ``server``. The server is constructed
    like a learner, with the parameters that its constructor names, and has ``receive`` and ``send``. Learners then send
    only to the server, which can reply in the same round.

    A message is a number, an array, or a tuple of these, such as ``(arm, count, mean)``, whose fields keep their types.
    Each number costs the bits of its type: 64 for Python's, 8 for ``np.uint8``, and ``ceil(log2 K)`` for
    ``view.as_arm(arm)``. All faults of the network apply. An optional method ``log(t)`` returns numbers by name, such
    as ``{"width": 0.3}``, which become columns of the log. Python is called for every learner and round, so this is
    much slower than an agent on arrays.

    Args:
        name: The name of the agent, in snake case.
        source: The paper that defines the algorithm.
        version: Increase the version when the learner's choices change: see `register_agent`.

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
        for method_name in ("act", "update", "send", "receive"):
            if method(learner, method_name) is None:
                raise BadParameter(
                    f"the learner {learner.__name__} has no method {method_name}: it needs act(t), "
                    "update(t, arm, reward), send(t) and receive(t, sender, message)"
                )
        register(_build_population_class(name, learner))
        return learner

    return decorate
