"""External agents: a bandit algorithm as a plain Python class for one replication, with one object per replication.

    external_agent("their_ucb", TheirUCB)

An external agent is a hundred times slower than an agent on arrays, because Python is called for every replication and
round.
"""

from __future__ import annotations

import hashlib
import operator
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import nullcontext
from functools import partial
from itertools import cycle, repeat
from typing import Any, ClassVar, Protocol

import numpy as np

from ...errors import BadParameter, PlayError, UnsupportedProblem
from ...numerics.arrays import BoolArray
from ...numerics.streams import Streams
from ...protocol import Abilities, Feedback, IntArray, Problem, method
from ...registry import register_agent
from .binding import Call, bind_method, format_signature, is_name_for_role
from .factory import Factory
from .plain_graphs import split_graphs

# The accepted names of the method that chooses an arm, and of the method that learns.
SELECT_METHODS = ("select_arm", "select_action", "choose_arm", "choose_action", "get_action", "select", "choose", "act")
_UPDATE_METHODS = ("update", "learn", "observe")
_CONSTRUCTOR_ROLES = ("horizon", "n_features", "observation_sd", "adjacency", "problem")
_DIMENSION_NAMES = ("d", "dim", "dims", "dimension", "dimensions")  # of the features, or of a vector over the arms
_CONTEXT_ROLES = ("context", "features", "arm_features", "chosen_features")
_WHY_UNAVAILABLE = {
    **dict.fromkeys(
        _CONTEXT_ROLES, "needs a context, but the environment has none: run it on linear or classification"
    ),
    "observations": "needs side observations, but the environment has none: give the parameter a default of None",
    "costs": "needs costs, but the environment has no budgets: give the parameter a default of None",
}


class NeedsSideObservations(UnsupportedProblem):
    """A plain class takes ``observations``, and its problem has none."""


class ForeignPolicy(Protocol):
    """Interface of an external agent's object. `external_agent` lists the further parameters of the methods."""

    def select_arm(self) -> int:
        """Choose an arm, 0..K-1."""

    def update(self, arm: int, reward: float) -> Any:
        """Learn from the reward of the arm just chosen."""


class _ForeignAgent:
    """Plays one object of a plain class in each replication."""

    factory: ClassVar[Factory]
    without_features: ClassVar[Factory]  # reads no parameter as the number of features
    # Only an object shows whether it takes absent arms and side observations, so the constructor checks both.
    leaves_out_arms = True
    learns_from: tuple[str, ...] = ("reward", "observations")
    reads_revealed = True
    follows_graph = True  # an object that asks for the noise matrix is refused where that would mislead

    def __init__(self, problem: Problem, streams: Streams, **parameters: Any) -> None:
        self._problem = problem
        lane_problems = split_graphs(problem)
        factory = self._choose_factory(lane_problems[0], parameters)
        role_values = (_collect_constructor_values(lane_problem, factory.call) for lane_problem in cycle(lane_problems))
        seeds = derive_seeds(streams)[: streams.used]
        self._policies, self._switch = factory.make_batch(partial(next, role_values), seeds, parameters)
        self._used = streams.used  # the other lanes only fill the batch, and have no object

        is_initialized = "n_arms" not in factory.call.names and method(self._policies[0], "initialize") is not None
        if is_initialized:  # the class takes the number of arms in initialize(), not in the constructor
            initialize = _Method("initialize", bind_method(self._policies[0].initialize, ("n_arms",)))
            self._call(initialize, range(self._used), {"n_arms": repeat(problem.n_arms)})

        self._select = _bind_select_method(self._policies[0], problem)
        self._learn = _bind_update_method(self._policies[0], problem, self._select)
        if not is_initialized and not self._select.takes_context and not self._learn.takes_context:
            _refuse_unused_features(factory, lane_problems[0])

        self.context: Any = None
        self._asked = 0  # the round of the last choice
        self._last: Any = None  # the context of the last choice
        self._arms = np.zeros(streams.size, dtype=np.int64)
        self._absent = np.zeros((problem.n_arms, streams.size), dtype=np.bool_)
        self.remembers = ("context",) if self._learn.takes_context else ()

    def _choose_factory(self, problem: Problem, parameters: Mapping[str, Any]) -> Factory:
        """Decide whether the ``d`` of a constructor ``(d, seed)`` is the number of features or of arms.

        Raises:
            BadParameter: Both readings work.
        """
        names = self.factory.call.names
        arms_factory = self.without_features
        name = names.get("n_features", "")
        if name.lower() not in _DIMENSION_NAMES or arms_factory.find_documented_name("n_arms", parameters) != name:
            return self.factory
        if len(names.get("n_arms", "")) > 1:  # a word outweighs the position; a letter such as k does not
            return self.factory

        roles = _try_one_round(arms_factory, problem, parameters)
        if roles is None or roles & {"initialize", "features", "arm_features", "chosen_features"}:
            return self.factory
        if problem.context is None or "context" not in roles:
            return arms_factory
        if problem.context.n_features == problem.n_arms:
            return self.factory
        if _try_one_round(self.factory, problem, parameters) is None:
            return arms_factory
        raise BadParameter(_describe_ambiguous_count(self.factory, problem))

    def _call(self, user_method: _Method, lanes: Sequence[int], columns: Mapping[str, Iterable[Any]]) -> list[Any]:
        return user_method.call.call_on_lanes(user_method.name, self._policies, self._switch, lanes, columns)

    def objects_of(self, lane: int) -> list[Any]:
        """Return the user's object in a lane, in a list; none if the lane only fills the batch."""
        return self._policies[lane : lane + 1]

    def act(self, t: int, context: Any = None) -> IntArray:
        self.context = context
        lanes = self._lanes_to_ask(t, context)
        roles = self._select.call.names
        columns: dict[str, Iterable[Any]] = {"t": repeat(t)}
        if self._select.takes_context:
            columns |= _split_contexts(context, lanes)
        if "available" in roles or "absent" in roles:
            columns["available"] = (np.flatnonzero(~self._absent[:, b]).tolist() for b in lanes)
            columns["absent"] = (np.flatnonzero(self._absent[:, b]).tolist() for b in lanes)
        if "info" in roles:
            columns["info"] = _split_info(self._problem, t, lanes, self._arms.size)

        arms = self._call(self._select, lanes, columns)
        self._arms[lanes] = [_check_arm(arm, self._select.name) for arm in arms]
        return self._arms.copy()

    def _lanes_to_ask(self, t: int, context: Any) -> list[int]:
        """Return the lanes that choose now: all, or in a repeated round the lanes whose context or arms changed.

        A policy may draw random numbers, so asking it again would change its choice.
        """
        context_copy = None if context is None else np.array(context)
        is_repeated = t == self._asked and (self._last is None) == (context_copy is None)
        changed = np.full(self._arms.size, not is_repeated)
        if is_repeated and context_copy is not None:
            changed |= (context_copy != self._last).reshape(-1, context_copy.shape[-1]).any(axis=0)

        if self._problem.absent is not None:  # a slate is filled by asking again, without the arms chosen so far
            absent = self._problem.absent(t)
            changed |= (absent != self._absent).any(axis=0)
            self._absent[:] = absent
            self._arms[self._used :] = self._absent[:, self._used :].argmin(axis=0)  # any arm that is available

        self._asked = t
        self._last = context_copy
        lanes: list[int] = np.flatnonzero(changed[: self._used]).tolist()
        return lanes

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        self.update_some(t, action, feedback, np.ones(action.size, dtype=np.bool_))

    def update_some(self, t: int, action: IntArray, feedback: Feedback, seen: BoolArray) -> None:
        """Update the policies that ``seen`` marks."""
        roles = self._learn.call.names
        lanes = np.flatnonzero(seen[: self._used]).tolist()
        arms = action[seen][: len(lanes)].tolist()
        rewards = np.asarray(feedback.reward[seen], dtype=np.float64).tolist()
        columns: dict[str, Iterable[Any]] = {"t": repeat(t), "arm": arms, "reward": rewards}

        if self._learn.takes_context:
            columns |= _split_contexts(self.context, lanes)
            columns["chosen_features"] = (self.context[:, arm, b].copy() for arm, b in zip(arms, lanes, strict=True))
        if "observations" in roles and (revealed := feedback.revealed(self._problem, action)) is not None:
            columns["observations"] = map(revealed.of_replication, lanes)  # a dict: no unobserved arm reads as a 0
        if "costs" in roles and feedback.costs is not None:
            columns["costs"] = [feedback.costs[:, b].copy() for b in lanes]
        if "info" in roles:
            columns["info"] = _split_info(self._problem, t, lanes, action.size)
        self._call(self._learn, lanes, columns)


class _Method:
    """A method of the user's objects, with the roles of its parameters."""

    def __init__(self, name: str, call: Call) -> None:
        self.name = name
        self.call = call
        self.takes_context = any(role in call.names for role in _CONTEXT_ROLES)


def _split_contexts(context: Any, lanes: Sequence[int]) -> dict[str, Iterable[Any]]:
    """Return copies of some lanes' contexts, by role. Copies are needed because the environment reuses its array."""
    copies = [context[..., b].copy() for b in lanes]
    return {"context": copies, "features": copies, "arm_features": (lane_context.T for lane_context in copies)}


def _list_info_roles(problem: Problem) -> tuple[str, ...]:
    """Return the role "info" only if `Problem.info` is set: otherwise, a parameter of that name may mean anything."""
    return () if problem.info is None else ("info",)


def _split_info(problem: Problem, t: int, lanes: Sequence[int], size: int) -> list[dict[str, Any]]:
    """Return `Problem.info` of round t for each of some lanes, with the values of its functions."""
    info = dict(problem.info or {})
    round_values = {name: np.asarray(value(t)) for name, value in info.items() if callable(value)}
    for name, values in round_values.items():
        if values.shape[-1:] != (size,):
            raise PlayError(
                f"problem.info['{name}'](t) must return an array of shape (..., {size}), got {values.shape}"
            )
    return [info | {name: values.take(b, axis=-1) for name, values in round_values.items()} for b in lanes]


def _try_one_round(factory: Factory, problem: Problem, parameters: Mapping[str, Any]) -> set[str] | None:
    """Play one round on a spare object if its methods take a ``context``, to see whether its shapes fit.

    Returns:
        The roles that the object's methods take, and "initialize" if it has that method; None after an error.
    """
    try:
        policy, generators = factory(_collect_constructor_values(problem, factory.call), 0, parameters)
        select = _bind_select_method(policy, problem)
        learn = _bind_update_method(policy, problem, select)
        roles = {*select.call.names, *learn.call.names}
        if problem.context is not None and "context" in roles:
            n_features = problem.context.n_features
            shape: tuple[int, ...] = (n_features,)
            if problem.context.per_arm:
                shape = (n_features, problem.n_arms)
            context = np.ones(shape)
            values = {"t": 1, "context": context, "available": list(range(problem.n_arms)), "absent": []}
            with generators or nullcontext():
                arm = select.call(getattr(policy, select.name), values)
                learn.call(getattr(policy, learn.name), values | {"arm": arm, "reward": 0.5})
    except Exception:  # a true fault shows again when the class is played
        return None
    if method(policy, "initialize"):
        return roles | {"initialize"}
    return roles


def _refuse_unused_features(factory: Factory, problem: Problem) -> None:
    """Refuse a class without contexts whose only count is a ``d``: it would play as many arms as there are features."""
    counts = factory.call.names.keys() & {"n_features", "n_arms", "problem"}
    if counts == {"n_features"} and problem.context and factory.call.names["n_features"].lower() in _DIMENSION_NAMES:
        raise BadParameter(_describe_ambiguous_count(factory, problem))


def _describe_ambiguous_count(factory: Factory, problem: Problem) -> str:
    """Return the error message for a parameter that may count arms or features."""
    counts = _collect_constructor_values(problem, factory.call)
    return (
        f"'{factory.call.names['n_features']}' of {format_signature(factory.make)} may be the number of arms "
        f"({counts['n_arms']}) or of features ({counts['n_features']}): name it n_arms or n_features"
    )


def _collect_constructor_values(problem: Problem, call: Call) -> dict[str, Any]:
    """Return the values that a constructor can ask for by name; None where the problem has none."""
    role_values: dict[str, Any] = dict.fromkeys(_CONSTRUCTOR_ROLES)
    role_values |= {"n_arms": problem.n_arms, "horizon": problem.horizon, "problem": problem}
    if problem.context is not None:
        role_values["n_features"] = problem.context.n_features
    if problem.has_side_observations and call.names.keys() & {"observation_sd", "adjacency"}:
        sd = np.array(problem.observation_sd)  # a copy for each object
        role_values |= {"observation_sd": sd, "adjacency": np.isfinite(sd)}
    return role_values


def _bind_select_method(policy: Any, problem: Problem) -> _Method:
    """Find and bind the method that chooses an arm.

    Raises:
        UnsupportedProblem: Arms can be absent, and the method has no parameter for them.
    """
    name = _find_method_name(policy, SELECT_METHODS, "select_arm(), which returns an arm")
    function = getattr(policy, name)
    roles = ("t", "context", "features", "arm_features", "available", "absent", *_list_info_roles(problem))
    call = bind_method(function, (), roles)

    if problem.absent is not None and not call.names.keys() & {"available", "absent"}:
        raise UnsupportedProblem(
            f"does not support sleeping (absent) arms or slates: give {name} a parameter available, the list of arms "
            "to choose from"
        )
    return _Method(name, _fit_call_to_problem(call, function, problem))


def _bind_update_method(policy: Any, problem: Problem, select: _Method) -> _Method:
    """Find and bind the method that learns.

    Raises:
        BadParameter: A parameter's name is ambiguous.
        UnsupportedProblem: Some rewards show only as side observations, and the method does not take them.
    """
    name = _find_method_name(policy, _UPDATE_METHODS, "update(arm, reward)")
    function = getattr(policy, name)
    optional_roles = ("t", *_CONTEXT_ROLES, "observations", "costs", "loss", *_list_info_roles(problem))
    call = bind_method(function, ("arm", "reward"), optional_roles)

    if "loss" in call.required:
        raise BadParameter(
            f"{format_signature(function)} takes a {call.names['loss']}, but environments give rewards, of which more "
            "is better: name the parameter reward, and convert it, such as by 1 - reward"
        )
    arm_name = call.names.get("arm", "")
    if select.takes_context and is_name_for_role("features", arm_name):
        raise BadParameter(
            f"'{arm_name}' of {format_signature(function)} may be the arm or its features: name it arm, context or "
            "chosen_features"
        )
    if problem.has_side_observations and call.names.get("reward") in ("rewards", "values", "payoffs"):
        raise BadParameter(
            f"'{call.names['reward']}' of {format_signature(function)} may be the reward of the arm played or the side "
            "observations: name it reward, or observations for a dict from arm to value"
        )
    if problem.unseen_rewards.size and "observations" not in call.names:
        raise UnsupportedProblem(
            f"learns from rewards, but the reward of arm {problem.unseen_rewards[0]} is not observed when pulled: give "
            f"{name} a parameter observations"
        )
    return _Method(name, _fit_call_to_problem(call.without(["loss"]), function, problem))


def _find_method_name(policy: Any, names: Sequence[str], description: str) -> str:
    """Return ``names[0]`` if the object has that method, or else the only one of ``names`` that it has."""
    defined_names = [name for name in names if callable(getattr(policy, name, None))]
    if len(defined_names) == 1 or names[0] in defined_names:
        return defined_names[0]
    if defined_names:
        raise BadParameter(
            f"{type(policy).__name__} has both {defined_names[0]} and {defined_names[1]}: name one of them {names[0]}"
        )
    raise BadParameter(f"{type(policy).__name__} needs a method {description}")


def _fit_call_to_problem(call: Call, function: Callable[..., Any], problem: Problem) -> Call:
    """Return the call without the roles that the problem does not offer, whose parameters keep their defaults.

    Raises:
        UnsupportedProblem: A parameter without a default has a role that the problem does not offer, or the name of a
            parameter leaves open which form of the per-arm features is meant.
    """
    reasons = dict(_WHY_UNAVAILABLE)
    if problem.has_side_observations:
        del reasons["observations"]
    if problem.budgets is not None:
        del reasons["costs"]
    if problem.context is not None:
        del reasons["context"], reasons["features"], reasons["arm_features"], reasons["chosen_features"]
        if not problem.context.per_arm:
            message = "needs features for each arm, but here all arms share one context: run it on linear"
            reasons |= {"arm_features": message, "chosen_features": message}
        elif "features" in call.names:
            raise UnsupportedProblem(
                f"each arm has its own features here, and '{call.names['features']}' of {format_signature(function)} "
                "does not say in which form: name it arm_features for shape (K, d), context for (d, K), or in update "
                "chosen_features for (d,)"
            )

    for role, reason in reasons.items():
        if role in call.required:
            error_class = UnsupportedProblem
            if role == "observations":
                error_class = NeedsSideObservations
            raise error_class(reason)
    unneeded = {"t"} if problem.absent is not None else {"t", "available", "absent"}
    return call.without([*reasons, *(unneeded - call.required)])


def _check_arm(selected: Any, name: str) -> int:
    """Return the arm as an int. Any type of whole number will do, but 1.9 will not."""
    try:
        return operator.index(selected)
    except TypeError:
        raise TypeError(f"{name}() returned {selected!r}, expected an arm, a whole number from 0") from None


def derive_seeds(streams: Streams) -> list[int]:
    """Return a seed for the object of each replication: below 2^32, distinct, and the same in any batch."""
    offset = int.from_bytes(hashlib.blake2b(str(streams.seed).encode(), digest_size=4).digest(), "little")
    return [(offset + r) % 2**32 for r in streams.replications.tolist()]


def external_agent(name: str, make: Callable[..., Any], *, source: str = "") -> type:
    """Register an external agent: a plain Python class for one replication, with one object per replication.

    The object needs the methods ``select_arm()``, which returns an arm in 0..K-1, and ``update(arm, reward)``. Python
    is called for every replication and round, so this is much slower than an agent on arrays.

    Arguments are bound by name, in any order. Both methods can also take the round ``t`` and the ``context``;
    ``select_arm`` the list of ``available`` arms; and ``update`` the side ``observations``, a dict from arm to value.
    The page "Rules for custom agents" lists all names. An optional method ``log(t)`` returns numbers by name, such as
    ``{"width": 0.3}``, which become columns of the log.

    Args:
        name: Name to register.
        make: The class, or a function that returns the object for one replication. ``make`` can take ``n_arms``,
            ``horizon``, ``n_features``, and a ``seed`` below 2^32 or a NumPy generator ``rng``. If ``make`` takes
            neither of the last two, ``np.random``, ``random`` and torch are seeded for each replication. All other
            parameters of ``make`` become parameters of the agent.
        source: Paper or package that the algorithm comes from.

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
    factory = Factory(make, ("n_arms", "seed"), _CONSTRUCTOR_ROLES)
    other_roles = [role for role in _CONSTRUCTOR_ROLES if role != "n_features"]
    cls = factory.build_class(
        "agent",
        name,
        _ForeignAgent,
        factory=factory,
        without_features=Factory(make, ("n_arms", "seed"), other_roles),
        graph_per_replication=True,
        uses_horizon=bool(factory.call.names.keys() & {"horizon", "problem"}),
        learns_from=(*(Abilities.of(make).learns_from or ("reward",)), "observations"),
    )
    return register_agent(name, source=source)(cls)
