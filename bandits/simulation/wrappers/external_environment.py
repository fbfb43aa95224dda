"""External environments: a plain Python class for one replication, with one object per replication."""

from __future__ import annotations

import dataclasses
import pickle
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import repeat
from typing import Any, ClassVar

import numpy as np
from numpy.typing import NDArray

from ...errors import PlayError
from ...numerics.streams import Streams
from ...protocol import Agent, Bound, Feedback, FloatArray, IntArray, Problem, Traits, method
from ...registry import register_environment
from ...text.wording import shorten_text
from ..checking.declarations import list_ignored_traits
from ..declaring.classes import read_parameters
from ..delays.schedule import Arrivals
from ..playing.outcomes import play_outcomes, why_no_outcomes
from .binding import Call, bind_method, is_required, list_parameters, select_positional
from .factory import Factory
from .learner_streams import LearnerStreams, reseed_generators
from .plain_graphs import OwnGraphs
from .plain_hooks import find_common_bound, has_hook, list_ignored_hooks, stack_columns

_BATCH_ONLY_FIELDS = ("absent", "box", "n_places", "n_learners")  # fields of Problem
_COMPARED_GRAPHS = 16  # if so many replications share a graph, all other replications must share that graph
_COMPARED_BOUNDS = 32  # if so many replications share a bound, it counts for all replications


class _ExternalEnvironment:
    """Plays one object of a plain class in each replication."""

    factory: ClassVar[Factory]

    def __init__(self, streams: Streams, **parameters: Any) -> None:
        # A spare copy of replication 0, the same in every batch, shows the problem and whether regret is known.
        self._objects, self._switch = self.factory.make_batch(dict, _draw_seeds(Streams(streams.seed)), parameters)
        spare = self._objects[0]
        self.problem = _read_problem(spare)
        self._calls = _bind_methods(spare)

        traits = Traits.of(spare)
        self.note = traits.note
        self.most_rounds = traits.most_rounds
        self.regret_is_gap = traits.regret_is_gap
        self.uniform_regret = traits.uniform_regret
        self._remarks = [*list_ignored_traits(spare), *list_ignored_hooks(spare)]
        self._seed = streams.seed
        self._parameters = parameters

        if "log" in self._calls:
            self.log = self._log
            self.leading_metric = traits.leading_metric
        if "best_action" in self._calls:
            self.best_action = self._best_action

        self._outcomes: dict[int, tuple[FloatArray, FloatArray]] = {}  # of the latest round
        self.why_no_outcomes = why_no_outcomes(spare)
        if "outcomes" in self._calls:
            self.outcomes = self._collect_outcomes
        elif self.why_no_outcomes is None:
            self.why_no_outcomes = "has a method outcomes with other parameters than outcomes() or outcomes(t)"
        if has_hook(spare, "adjacency"):
            self.adjacency = partial(self._collect_adjacency, streams)

        self._own_graphs: OwnGraphs | None = None
        self.observe(1)
        self.regret_unknown = bool(np.isnan(self.step(1, np.zeros(1, dtype=np.int64)).regret[0]))

        self._objects, self._switch = self.factory.make_batch(dict, _draw_seeds(streams), parameters)
        if isinstance(streams, LearnerStreams) and streams.learner:
            self._reseed(streams.reward.integers(0, 2**32).tolist())
        if len({id(instance) for instance in (spare, *self._objects)}) <= streams.size:
            raise ValueError("make returned the same object twice: each replication needs a new one")
        self._join_problems(streams.first)

    def _join_problems(self, first: int) -> None:
        """Merge the problems of all objects, which may differ only in their graphs and functions."""
        spare = self.problem
        problems = [_read_problem(instance) for instance in self._objects]
        if spare.has_side_observations and problems[0] is not spare and self._has_own_graphs():
            self._own_graphs = OwnGraphs(spare, problems, first)
            self.use_graphs([first])
            spare, *problems = (problem.replace(observation_sd=None) for problem in (spare, *problems))
        if not all(_are_equal(problem, spare) for problem in problems):
            raise ValueError(
                "its problem differs between replications: draw the means from the seed, not the problem. For a graph "
                "of its own, use graph_feedback and a method adjacency(); for info of its own, a function of t"
            )

        if isinstance(spare.info, Mapping):
            functions = {
                name: partial(self._collect_info, name) for name, value in spare.info.items() if callable(value)
            }
            self.problem = self.problem.replace(info={**spare.info, **functions})

    def _has_own_graphs(self) -> bool:
        """Return whether the first replications differ in their graphs. Every batch must get the same answer."""
        for seed in _draw_seeds(Streams(self._seed, _COMPARED_GRAPHS))[1:]:
            (instance,), _ = self.factory.make_batch(dict, [seed], self._parameters)
            if not _are_equal(vars(_read_problem(instance))["observation_sd"], vars(self.problem)["observation_sd"]):
                return True
        return False

    def draws_graphs(self) -> bool:
        return self._own_graphs is not None

    def use_graphs(self, replications: Sequence[int]) -> None:
        assert self._own_graphs is not None
        self.problem = self.problem.replace(observation_sd=self._own_graphs.select(replications))

    def _collect_info(self, name: str, t: int) -> NDArray[Any]:
        """Call a function in ``problem.info`` of every object."""
        values = (instance.problem.info[name](t) for instance in self._objects)
        return np.stack(self._switch.collect(range(len(self._objects)), values), axis=-1)

    def _collect_adjacency(self, streams: Streams) -> FloatArray:
        objects, switch = self._objects, self._switch
        if isinstance(streams, LearnerStreams) and streams.learner:  # reseeded objects would draw another graph
            objects, switch = self.factory.make_batch(dict, _draw_seeds(streams), self._parameters)
        matrices = switch.collect(range(len(objects)), (instance.adjacency() for instance in objects))
        return _stack_replications(matrices, (self.problem.n_arms,) * 2, "the result of adjacency")

    def _reseed(self, seeds: Sequence[int]) -> None:
        """Give the objects noise of their own, after their constructors have drawn an instance that others share."""
        self._switch.reseed(seeds)
        for instance, seed in zip(self._objects, seeds, strict=True):
            reseed_generators(instance, seed)

    def _call(self, name: str, t: int, arms: Sequence[int] = ()) -> list[Any]:
        """Call a method of every object, with the round and the object's arm if the method takes these."""
        lanes = range(len(self._objects))
        return self._calls[name].call_on_lanes(name, self._objects, self._switch, lanes, {"t": repeat(t), "arm": arms})

    def remarks(self, agent: Agent) -> list[str]:
        return self._remarks

    def observe(self, t: int) -> FloatArray | None:
        self._outcomes.clear()
        contexts = self._call("observe", t) if "observe" in self._calls else [None]
        if (context := self.problem.context) is None:
            if contexts[0] is not None:
                raise PlayError(
                    "observe returned a context, but none is declared: set problem = Problem(n_arms=..., "
                    "context=Context(n_features=..., per_arm=...))"
                )
            return None
        shape = (context.n_features, self.problem.n_arms) if context.per_arm else (context.n_features,)
        return _stack_replications(contexts, shape, "the context from observe")

    def step(self, t: int, action: IntArray) -> Feedback:
        if "step" not in self._calls:
            return play_outcomes(*self._collect_outcomes(t), action)

        results = [_as_feedback(result) for result in self._call("step", t, action.tolist())]
        shapes: dict[str, tuple[int, ...]] = {"reward": (), "regret": ()}
        if self.problem.has_side_observations:
            shapes["observations"] = (self.problem.n_arms,)
        if self.problem.budgets is not None:
            shapes["costs"] = (len(self.problem.budgets),)

        fields = {}
        for name, shape in shapes.items():
            values = [getattr(result, name) for result in results]
            fields[name] = _stack_replications(values, shape, f"the {name} from step")
        feedback = Feedback(**fields)
        if self._own_graphs is not None:
            self._own_graphs.fill_borrowed_lanes(feedback)
        return feedback

    def _collect_outcomes(self, t: int) -> tuple[FloatArray, FloatArray]:
        """Call ``outcomes`` of every object only once in a round, because a second call would draw other rewards."""
        if t not in self._outcomes:
            results = self._call("outcomes", t)
            stacked = _stack_replications(results, (2, self.problem.n_arms), "the (means, rewards) from outcomes")
            self._outcomes[t] = stacked[0], stacked[1]
        return self._outcomes[t]

    def _best_action(self, t: int) -> IntArray:
        return np.array(self._call("best_action", t))

    def _log(self, t: int) -> dict[str, FloatArray]:
        return stack_columns(self._call("log", t))

    def bound(self) -> Bound | None:
        if not has_hook(self._objects[0], "bound"):
            return None
        seeds = _draw_seeds(Streams(self._seed, _COMPARED_BOUNDS))
        objects, switch = self.factory.make_batch(dict, seeds, self._parameters)
        return find_common_bound(switch.collect(range(len(objects)), (instance.bound() for instance in objects)))


def is_plain_environment(target: object) -> bool:
    """Return whether a registered class was made by `external_environment`."""
    return isinstance(target, type) and issubclass(target, _ExternalEnvironment)


def _draw_seeds(streams: Streams) -> list[int]:
    seeds: list[int] = streams.instance.integers(0, 2**32).tolist()
    return seeds


def _read_problem(instance: object) -> Problem:
    """Return the attribute ``problem`` of an object, or a `Problem` of its ``n_arms`` and ``reward_range``."""
    problem = getattr(instance, "problem", None)
    if not isinstance(problem, Problem):
        n_arms = getattr(instance, "n_arms", None)
        interval = getattr(instance, "reward_range", None)
        if not isinstance(n_arms, int | np.integer) or n_arms < 1:
            raise ValueError(f"needs an attribute n_arms of at least 1, or problem = Problem(...), got {n_arms=}")
        if interval is not None:
            if _to_numeric_array(interval, (2,)) is None or not interval[0] < interval[1]:
                raise ValueError(f"reward_range must be (low, high), got {shorten_text(repr(interval), 60)}")
            interval = (float(interval[0]), float(interval[1])) if np.isfinite(interval).all() else None
        problem = Problem(n_arms=int(n_arms), reward_range=interval)

    for name in _BATCH_ONLY_FIELDS:
        if getattr(problem, name) is not None:
            raise ValueError(f"Problem({name}=...) needs an environment on arrays: use @register_environment")
    return problem


def _bind_methods(instance: object) -> dict[str, Call]:
    """Bind the methods that an object has. If parameter names are unknown, the round comes before the arm."""
    if not method(instance, "step") and not has_hook(instance, "outcomes"):
        raise ValueError(f"{type(instance).__name__} needs a method step(arm), which returns the reward")

    calls = {}
    methods: dict[str, tuple[str, ...]] = {"step": ("arm",), "observe": (), "best_action": ()}
    methods |= {name: () for name in ("log", "outcomes") if has_hook(instance, name)}
    for name, roles in methods.items():
        if function := method(instance, name):
            n_required = sum(map(is_required, select_positional(list_parameters(function, roles))))
            if n_required > len(roles):
                calls[name] = bind_method(function, ("t", *roles))
            else:
                call = bind_method(function, roles, ("t",))
                calls[name] = call
                if call.names.get("t") != "t":
                    calls[name] = call.without({"t"} - call.required)
    return calls


def _are_equal(a: Any, b: Any) -> bool:
    """Return whether two problems, or fields of them, are equal."""
    if dataclasses.is_dataclass(a) and type(a) is type(b):
        return all(_are_equal(vars(a)[field.name], vars(b)[field.name]) for field in dataclasses.fields(a))
    if isinstance(a, Mapping) and isinstance(b, Mapping):  # `Problem.info`, whose values may be of any type
        constants = [name for name in a if not callable(a[name]) and a[name] is not b.get(name)]
        return a.keys() == b.keys() and all(pickle.dumps(a[name]) == pickle.dumps(b[name]) for name in constants)
    return a is b or np.array_equal(a, b)


def _as_feedback(result: Any) -> Feedback:
    if isinstance(result, Feedback):
        return result
    if isinstance(result, tuple) and len(result) == 2:
        return Feedback(*result)
    return Feedback(result, np.nan)  # type: ignore[arg-type]  # of one replication


def _stack_replications(values: Sequence[Any], shape: tuple[int, ...], description: str) -> FloatArray:
    """Stack one number or array of this shape per replication, along a new last axis."""
    if (array := _to_numeric_array(values, (len(values), *shape))) is None:
        invalid = next(value for value in values if _to_numeric_array(value, shape) is None)
        actual = f"shape {invalid.shape}" if isinstance(invalid, np.ndarray) else shorten_text(repr(invalid), 60)
        expected = f"numbers of shape {shape}" if shape else "a number"
        raise PlayError(f"{description} must be {expected}, got {actual}")
    return np.ascontiguousarray(np.moveaxis(array, 0, -1), dtype=np.float64)


def _to_numeric_array(value: Any, shape: tuple[int, ...]) -> Any:
    """Return the value as an array, if it holds numbers in this shape; else None."""
    try:
        array = np.array(value)
    except ValueError:  # ragged
        return None
    if array.shape == shape and array.dtype.kind in "biuf":
        return array
    return None


def external_environment(name: str, make: Callable[..., Any], *, source: str = "") -> type:
    """Register an external environment: a plain Python class for one replication, with one object per replication.

    The object has ``n_arms`` and, if rewards are bounded, ``reward_range``; or a `Problem` as its ``problem``. The
    method ``step(arm)`` returns ``reward, regret``, or the reward alone if regret is unknown. For side observations or
    costs, ``step`` returns a `Feedback` without the axis of replications. Optional methods are ``observe()``, which
    returns the context, (d,) or (d, K); ``best_action()``, for oracles; and ``log()``, which returns further columns by
    name. Each of these methods may also take the round ``t``. A method ``bound()`` returns the `Bound` that tables
    show. For the layer ``graph_feedback``, ``outcomes()`` returns the means and the rewards of all arms, both (K,). A
    class with ``outcomes`` needs no ``step``.

    Python is called for every replication and round, so this is much slower than an environment on arrays. Each batch
    also makes a spare object, and plays one round on it to see whether regret is known.

    Args:
        name: Name to register.
        make: The class, or a function that returns the object for one replication. ``make`` can take a ``seed`` below
            2^32 or a NumPy generator ``rng``, from the replication's stream. Without either parameter, ``np.random``,
            ``random`` and torch are seeded for each replication. All other parameters of ``make`` become parameters of
            the environment.
        source: Paper or package that the environment comes from.

    Returns:
        The environment class that was registered.

    Raises:
        BadParameter: ``make`` is not callable.

    Example:
        >>> import random
        >>> from bandits import agent, environment, external_environment, simulate
        >>> class Coins:
        ...     n_arms, reward_range = 2, (0, 1)
        ...
        ...     def __init__(self, seed, *, gap=0.5):
        ...         self.means, self.random = [0.25, 0.25 + gap], random.Random(seed)
        ...
        ...     def step(self, arm):
        ...         return self.random.random() < self.means[arm], max(self.means) - self.means[arm]
        >>> _ = external_environment("my_coins", Coins)
        >>> log = simulate(environment("my_coins", gap=0.25), agent("etc", m=10), horizon=20, replications=2)
        >>> log.to_pandas(at=20)["regret"].tolist()
        [2.5, 2.5]
    """
    factory = Factory(make, ("seed",), reserved=read_parameters(Arrivals))  # delay=3 still means delayed rewards
    cls = factory.build_class("environment", name, _ExternalEnvironment, factory=factory)
    return register_environment(name, source=source)(cls)
