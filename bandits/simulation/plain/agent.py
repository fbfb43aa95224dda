"""Plain agents: a bandit algorithm as a Python class for one replication, with one object per replication."""

from __future__ import annotations

import hashlib
import warnings
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import nullcontext
from functools import partial
from itertools import repeat
from typing import Any, ClassVar, Protocol

import numpy as np

from ...errors import BadParameter, PlayError, UnsupportedProblem
from ...interfaces import find_optional_methods
from ...numerics.arrays import BoolArray
from ...numerics.streams import Streams
from ...protocol import Abilities, Feedback, FloatArray, IntArray, Problem
from ...registry import register_agent
from ..lanes import cut, stack_numbers
from .adapter_list import announce_adapter
from .arguments import (
    CONTEXT_ROLES,
    Columns,
    check_answers,
    cut_actions,
    cut_feedback,
    cut_info,
    cut_round,
    declare_answers,
    fit_to_problem,
    list_named_roles,
    match_extras,
    select_chosen_features,
)
from .binding import Call, Method, bind_hooks, bind_method, format_signature
from .factory import Factory
from .hooks import list_ignored_hooks
from .problems import split_problem
from .roles import is_name_for_role, list_roles

# The accepted names of the method that chooses an arm, and of the method that learns.
SELECT_METHODS = ("select_arm", "select_action", "choose_arm", "choose_action", "get_action", "select", "choose", "act")
_UPDATE_METHODS = ("update", "learn", "observe")
_CONSTRUCTOR_ROLES = list_roles("agent", without=("n_arms", "seed", "rng"))
_DIMENSION_NAMES = ("d", "dim", "dims", "dimension", "dimensions")  # of the features, or of a vector over the arms
_DECLARED_ABILITIES = ("chooses_points", "plays_lists", "knows_neighbours", "needs_each_value")


class ForeignPolicy(Protocol):
    """Interface of an external agent's object. `external_agent` lists the further parameters of the methods."""

    def select_arm(self) -> int:
        """Choose an arm, 0..K-1."""

    def update(self, arm: int, reward: float) -> Any:
        """Learn from the reward of the arm just chosen."""


class PlainAgent:
    """Plays one object of a plain class in each replication."""

    can_compile = True
    factory: ClassVar[Factory]
    without_features: ClassVar[Factory]  # reads no parameter as the number of features
    # Only an object shows whether it takes absent arms and side observations, so the constructor checks both.
    leaves_out_arms = True
    learns_from: tuple[str, ...] = ("reward", "observations")
    reads_revealed = True
    follows_graph = True  # an object that asks for the noise matrix is refused where that would mislead

    def __init__(self, problem: Problem, streams: Streams, **parameters: Any) -> None:
        self._problem = problem
        lane_problems = split_problem(problem, streams.used)
        factory = self._choose_factory(lane_problems[0], parameters)
        role_values = (_collect_constructor_values(lane_problem, factory.call) for lane_problem in lane_problems)
        seeds = derive_seeds(streams)[: streams.used]
        self._policies, self._switch = factory.make_batch(partial(next, role_values), seeds, parameters)
        self._used = streams.used  # the other lanes only fill the batch, and have no object

        is_initialized = "n_arms" not in factory.call.names and _has_initialize(self._policies[0])
        if is_initialized:  # the class takes the number of arms in initialize(), not in the constructor
            initialize = Method("initialize", bind_method(self._policies[0].initialize, ("n_arms",)))
            self._call(initialize, range(self._used), {"n_arms": repeat(problem.n_arms)})

        self._select = _bind_select_method(self._policies[0], problem)
        self._learn = _bind_update_method(self._policies[0], problem, self._select)
        if not is_initialized and CONTEXT_ROLES.isdisjoint([*self._select.call.names, *self._learn.call.names]):
            _refuse_unused_features(factory, lane_problems[0])

        self.context: Any = None
        self._asked = 0  # the round of the last choice
        self._last: Any = None  # the context of the last choice
        self._arms = np.zeros(streams.size, dtype=np.int64)
        self._absent = np.zeros((problem.n_arms, streams.size), dtype=np.bool_)
        self.remembers: tuple[str, ...] = () if CONTEXT_ROLES.isdisjoint(self._learn.call.names) else ("context",)
        if problem.n_places is not None:  # lanes that only fill the batch keep this valid slate
            self._arms = problem.best_list(np.zeros(self._absent.shape))
        if problem.box is not None:
            self.point = np.repeat(problem.box.mean(axis=1, keepdims=True), streams.size, axis=1)
            self.remembers += ("point",)

        self._hooks = bind_hooks(self._policies[0], "agent")
        for name in self._hooks.keys() - {"log"}:  # `find_log` reads the objects
            setattr(self, name, getattr(self, f"_{name}"))
        for line in list_ignored_hooks(self._policies[0], "agent", ["log", *self._hooks]):
            warnings.warn(line, stacklevel=1)
        announce_adapter(self)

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

    def _call(self, user_method: Method, lanes: Sequence[int], columns: Mapping[str, Iterable[Any]]) -> list[Any]:
        return user_method.call_on_lanes(self._policies, self._switch, lanes, columns)

    def objects_of(self, lane: int) -> list[Any]:
        """Return the user's object in a lane, in a list; none if the lane only fills the batch."""
        return self._policies[lane : lane + 1]

    def act(self, t: int, context: Any = None) -> IntArray:
        """Ask each object for its action."""
        self.context = context
        lanes = self._lanes_to_ask(t, context)
        actions = self._call(self._select, lanes, self._cut_round(self._select, t, lanes))

        if self._problem.box is not None:
            self._store_points(lanes, actions)
        elif self._problem.n_places is not None:
            self._store_slates(lanes, actions)
        else:
            self._arms[lanes] = self._select.check_arms(actions)
        return self._arms.copy()

    def _cut_round(self, user_method: Method, t: int, lanes: Sequence[int]) -> Columns:
        columns = cut_round(user_method, self._problem, t, self.context, lanes)
        if "info" in user_method.call.names:
            columns["info"] = cut_info(self._problem, t, self._arms.shape[-1], lanes)
        return columns

    def _store_points(self, lanes: list[int], points: Sequence[Any]) -> None:
        assert self._problem.box is not None
        lower, upper = self._problem.box.T[:, :, None]
        if lanes:
            self.point = self.point.copy()  # the former array may belong to a delayed play
            self.point[:, lanes] = stack_numbers(points, (len(lower),), f"the point from {self._select.name}")

        is_inside = np.isclose(self.point, self.point.clip(lower, upper)).all(axis=0)
        if not is_inside.all():
            point = self.point[:, is_inside.argmin()].tolist()
            raise PlayError(f"{self._select.name}() returned the point {point}, outside problem.box: clip the point")

    def _store_slates(self, lanes: list[int], slates: Sequence[Any]) -> None:
        length = len(self._arms)
        for lane, slate in zip(lanes, slates, strict=True):
            if np.ndim(slate) != 1 or len(slate) > length:
                raise PlayError(f"{self._select.name}() returned {slate!r}, expected a list of up to {length} arms")
            self._arms[:, lane] = self._select.check_arms(slate) + [-1] * (length - len(slate))

    def _lanes_to_ask(self, t: int, context: Any) -> list[int]:
        """Return the lanes that choose now: all, or in a repeated round the lanes whose context or arms changed.

        A policy may draw random numbers, so asking it again would change its choice.
        """
        context_copy = None if context is None else np.array(context)
        is_repeated = t == self._asked and (self._last is None) == (context_copy is None)
        changed = np.full(self._arms.shape[-1], not is_repeated)
        if is_repeated and context_copy is not None:
            changed |= (context_copy != self._last).reshape(-1, context_copy.shape[-1]).any(axis=0)

        if self._problem.absent is not None:  # a slate is filled by asking again, without the arms chosen so far
            absent = self._problem.absent(t)
            changed |= (absent != self._absent).any(axis=0)
            self._absent[:] = absent
            filler = np.atleast_2d(self._arms)[:, self._used :]
            filler[:] = self._absent[:, self._used :].argsort(axis=0, kind="stable")[: len(filler)]  # available arms

        self._asked = t
        self._last = context_copy
        lanes: list[int] = np.flatnonzero(changed[: self._used]).tolist()
        return lanes

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Update all objects."""
        self.update_some(t, action, feedback, np.ones(action.shape[-1], dtype=np.bool_))

    def update_some(self, t: int, action: IntArray, feedback: Feedback, seen: BoolArray) -> None:
        """Update the policies that ``seen`` marks."""
        lanes = np.flatnonzero(seen[: self._used]).tolist()
        columns = self._cut_round(self._learn, t, lanes)
        columns |= cut_feedback(self._learn, self._problem, action, feedback, lanes)
        columns["reward"] = np.asarray(feedback.reward[seen], dtype=np.float64).tolist()
        columns["arm"] = columns["arms"] = self._cut_actions(action, lanes)
        if "chosen_features" in self._learn.call.names:
            columns["chosen_features"] = select_chosen_features(columns["context"], columns["arm"])
        if self._problem.n_places is not None and "observations" in columns:  # without the empty positions
            pairs = zip(columns["observations"], cut(action >= 0, lanes), strict=True)
            columns["observations"] = [outcomes[is_filled] for outcomes, is_filled in pairs]
        self._call(self._learn, lanes, columns)

    def _cut_actions(self, action: IntArray, lanes: Sequence[int]) -> list[Any]:
        return cut_actions(self._problem, action if self._problem.box is None else self.point, lanes)

    # --- optional methods, which the constructor makes public if the objects have them

    def _ask(self, name: str, **columns: Iterable[Any]) -> list[Any]:
        """Call an optional method of every object. Lanes that only fill the batch repeat the first result."""
        results = self._call(self._hooks[name], range(self._used), {"t": repeat(self._asked), **columns})
        return results + results[:1] * (self._arms.shape[-1] - self._used)

    def _answer(self) -> IntArray:
        return np.array(check_answers(self._hooks["answer"], self._ask("answer")), dtype=np.int64)

    def _leading(self) -> IntArray:
        return np.array(self._hooks["leading"].check_arms(self._ask("leading")), dtype=np.int64)

    def _estimate(self) -> FloatArray:
        return stack_numbers(self._ask("estimate"), (self._problem.n_arms,), "the result of estimate")

    def _estimate_rewards(self, context: Any) -> FloatArray:
        columns = cut_round(self._hooks["estimate_rewards"], self._problem, self._asked, context, range(self._used))
        estimates = self._ask("estimate_rewards", **columns)
        return stack_numbers(estimates, (self._problem.n_arms,), "the result of estimate_rewards")

    def _propensities(self, t: int) -> FloatArray:
        return stack_numbers(self._ask("propensities"), (self._problem.n_arms,), "the result of propensities")

    def _played(self, t: int, action: IntArray) -> None:
        self._ask("played", arm=self._cut_actions(action, range(self._used)))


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
    if _has_initialize(policy):
        return roles | {"initialize"}
    return roles


def _has_initialize(policy: object) -> bool:
    return bool(find_optional_methods(policy, ["initialize"]))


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


def _bind_select_method(policy: Any, problem: Problem) -> Method:
    """Find and bind the method that chooses an arm.

    Raises:
        UnsupportedProblem: Arms can be absent, and the method has no parameter for them.
    """
    name = _find_method_name(policy, SELECT_METHODS, "select_arm(), which returns an arm")
    function = getattr(policy, name)
    call = bind_method(function, (), list_named_roles("act", problem))

    if problem.absent is not None and not call.names.keys() & {"available", "absent"}:
        raise UnsupportedProblem(
            f"does not support sleeping (absent) arms or slates: give {name} a parameter available, the list of arms "
            "to choose from. A class that returns a whole slate sets plays_lists = True"
        )
    return fit_to_problem(name, function, call, problem)


def _bind_update_method(policy: Any, problem: Problem, select: Method) -> Method:
    """Find and bind the method that learns.

    Raises:
        BadParameter: A parameter's name is ambiguous.
        UnsupportedProblem: Some rewards show only as side observations, and the method does not take them.
    """
    name = _find_method_name(policy, _UPDATE_METHODS, "update(arm, reward)")
    function = getattr(policy, name)
    order = ("arm" if problem.n_places is None and problem.box is None else "arms", "reward")
    call = bind_method(function, order, list_named_roles("update", problem), match_extras(function, problem))

    if "loss" in call.required:
        raise BadParameter(
            f"{format_signature(function)} takes a {call.names['loss']}, but environments give rewards, of which more "
            "is better: name the parameter reward, and convert it, such as by 1 - reward"
        )
    arm_name = call.names.get("arm", "")
    if CONTEXT_ROLES.intersection(select.call.names) and is_name_for_role("features", arm_name):
        raise BadParameter(
            f"'{arm_name}' of {format_signature(function)} may be the arm or its features: name it arm, context or "
            "chosen_features"
        )
    if problem.has_side_observations and call.names.get("reward") in ("rewards", "values", "payoffs"):
        raise BadParameter(
            f"'{call.names['reward']}' of {format_signature(function)} may be the reward of the arm played or the side "
            "observations: name it reward, or observations for a dict from arm to value"
        )
    if problem.n_places is not None and call.names.get("reward") in ("rewards", "values", "payoffs", "clicks"):
        raise BadParameter(
            f"'{call.names['reward']}' of {format_signature(function)} may be the reward of the slate or the outcome "
            "at each position: name it reward or observations"
        )
    if problem.unseen_rewards.size and "observations" not in call.names:
        raise UnsupportedProblem(
            f"learns from rewards, but the reward of arm {problem.unseen_rewards[0]} is not observed when pulled: give "
            f"{name} a parameter observations"
        )
    return fit_to_problem(name, function, call.without(["loss"]), problem)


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


def derive_seeds(streams: Streams) -> list[int]:
    """Return a seed for the object of each replication: below 2^32, distinct, and the same in any batch."""
    offset = int.from_bytes(hashlib.blake2b(str(streams.seed).encode(), digest_size=4).digest(), "little")
    return [(offset + r) % 2**32 for r in streams.replications.tolist()]


def external_agent(name: str, make: Callable[..., Any], *, source: str = "", compiled: bool = False) -> type:
    """Register a plain agent from a factory function, or from a class of another package.

    For a class of your own, `register_agent` does the same. The object plays one replication, with the methods
    ``select_arm()`` and ``update(arm, reward)``. The page "Rules for custom agents" lists all further arguments.

    Args:
        name: Name to register.
        make: The class, or a function that returns the object for one replication. ``make`` can take ``n_arms``,
            ``horizon``, ``n_features``, and a ``seed`` below 2^32 or a NumPy generator ``rng``. If ``make`` takes
            neither of the last two, ``np.random``, ``random`` and torch are seeded for each replication. All other
            parameters of ``make`` become parameters of the agent.
        source: Paper or package that the algorithm comes from.
        compiled: Compile the methods of a plain class. The results and keys stay the same: see "Compiled classes".

    Returns:
        The agent class that was registered.

    Raises:
        BadParameter: ``make`` is not callable.

    Example:
        >>> from types import SimpleNamespace
        >>> from bandits import agent, environment, external_agent, simulate
        >>> def make_round_robin(n_arms):
        ...     return SimpleNamespace(select_arm=lambda t: t % n_arms, update=lambda arm, reward: None)
        >>> _ = external_agent("my_round_robin", make_round_robin)
        >>> arms = environment("bernoulli", means=[0.75, 0.25])
        >>> log = simulate(arms, agent("my_round_robin"), horizon=100, replications=2)
        >>> log.to_pandas(at=100)["regret"].tolist()
        [25.0, 25.0]
    """
    return register_agent(name, source=source, compiled=compiled)(build_agent_class(name, make))


def build_agent_class(name: str, make: Callable[..., Any]) -> type:
    """Return the agent on arrays that plays the objects of a plain class or factory."""
    factory = Factory(make, ("n_arms", "seed"), _CONSTRUCTOR_ROLES)
    other_roles = [role for role in _CONSTRUCTOR_ROLES if role != "n_features"]
    return factory.build_class(
        "agent",
        name,
        PlainAgent,
        factory=factory,
        without_features=Factory(make, ("n_arms", "seed"), other_roles),
        graph_per_replication=True,
        uses_horizon=bool(factory.call.names.keys() & {"horizon", "problem"}),
        learns_from=(*(Abilities.of(make).learns_from or ("reward",)), "observations"),
        **{ability: True for ability in _DECLARED_ABILITIES if getattr(make, ability, None) is True},
        **declare_answers(make, PlainAgent._answer),
    )
