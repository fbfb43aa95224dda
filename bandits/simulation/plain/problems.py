"""The problems of plain objects: joined for the batch of an environment, and split for the objects of an agent."""

import dataclasses
import pickle
from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial
from itertools import cycle, islice
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ... import checks
from ...feedback_graph import FeedbackGraph
from ...protocol import Feedback, IntArray, Problem
from ...text.wording import shorten_text
from ..checking.observation_checks import check_noise_matrix
from ..lanes import cut, stack, to_numbers
from .calls import MissingMember

_BATCH_ONLY_FIELDS = ("network", "arriving_learner", "active_learners")  # fields of Problem


def read_problem(instance: Any, has_learners: bool) -> Problem:
    """Return the attribute ``problem`` of an object, or a `Problem` of its attributes such as ``n_arms``.

    Args:
        instance: An object of a plain environment.
        has_learners: Whether the attribute ``n_learners`` is the problem's, and not the class's own business.
    """
    problem = getattr(instance, "problem", None)
    if not isinstance(problem, Problem):
        n_arms = getattr(instance, "n_arms", None)
        interval = getattr(instance, "reward_range", None)
        if not isinstance(n_arms, int | np.integer) or n_arms < 1:
            message = f"needs an attribute n_arms of at least 1, or problem = Problem(...), got {n_arms=}"
            raise MissingMember(message) if n_arms is None else ValueError(message)
        if interval is not None:
            if to_numbers(interval, (2,)) is None or not interval[0] < interval[1]:
                raise ValueError(f"reward_range must be (low, high), got {shorten_text(repr(interval), 60)}")
            interval = (float(interval[0]), float(interval[1])) if np.isfinite(interval).all() else None
        problem = Problem(n_arms=int(n_arms), reward_range=interval)

        if has_learners:
            n_learners = checks.at_least("n_learners", instance.n_learners, 1)
            problem = problem.replace(n_learners=n_learners, allows_idle=getattr(instance, "allows_idle", None) is True)

    for name in _BATCH_ONLY_FIELDS:
        if getattr(problem, name) is not None:
            raise ValueError(f"Problem({name}=...) needs an environment on arrays: for a plain class, use multi_agent")
    if problem.n_learners and (problem.has_side_observations or problem.n_places or problem.box is not None):
        raise ValueError(
            "in a plain step(arms), each learner plays one arm: leave out observation_sd, n_places and box"
        )
    return problem


def are_equal(a: Any, b: Any) -> bool:
    """Return whether two problems, or fields of them, are equal except for ``absent`` and the values of ``info``."""
    if a is b:
        return True
    if dataclasses.is_dataclass(a) and type(a) is type(b):
        names = [field.name for field in dataclasses.fields(a) if field.name != "absent"]
        return all(are_equal(vars(a)[name], vars(b)[name]) for name in names)
    if isinstance(a, Mapping) and isinstance(b, Mapping):
        return a.keys() == b.keys()
    return np.array_equal(a, b)


class _OwnValues:
    """An entry of ``info`` that differs between replications. Agents on arrays see a function of the round."""

    def __init__(self, values: NDArray[Any]) -> None:
        self._values = values

    def __call__(self, t: int) -> Any:
        return self._values


class InfoFunction:
    """A function in the ``info`` of a user's environment on arrays, whose result may have an axis of replications.

    Args:
        function: The user's function, or callable object.
        has_lanes: Says whether a result has that axis, given the result and the call's arguments.
        selections: Functions that cut the caller's part out of such a result, one after another.
    """

    def __init__(self, function: Any, has_lanes: Callable[..., bool], *selections: Callable[[Any], Any]) -> None:
        self.__wrapped__ = function
        self.__has_lanes = has_lanes
        self.__selections = selections

    def __call__(self, /, *arguments: Any, **keywords: Any) -> Any:
        """Call the function."""
        values = self.__wrapped__(*arguments, **keywords)
        if self.__selections and self.__has_lanes(values, arguments, keywords):
            for select in self.__selections:
                values = select(values)
        return values

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "__wrapped__"), name)

    def add_selection(self, select: Callable[[Any], Any]) -> InfoFunction:
        """Return the function of a further layer, such as that of one replication."""
        return InfoFunction(self.__wrapped__, self.__has_lanes, *self.__selections, select)


def join_info(reference: Problem, problems: Sequence[Problem], collect: Callable[[str, int], Any]) -> dict[str, Any]:
    """Return the ``info`` of a batch. ``collect(name, t)`` calls the function of that name in every object."""
    info = dict(reference.info or {})
    for name, value in info.items():
        values = [(problem.info or {})[name] for problem in problems]
        if callable(value):
            info[name] = partial(collect, name)
        elif any(other is not value and pickle.dumps(other) != pickle.dumps(value) for other in values):
            info[name] = _OwnValues(add_learner_axis(reference, stack(values)))
    return info


def add_learner_axis(problem: Problem, values: NDArray[Any]) -> NDArray[Any]:
    """Turn an entry of ``info``, (.., B), into (.., N, B) if each learner has its own context.

    An entry of length N has a row for each learner. All learners get any other entry whole.
    """
    if not problem.context_per_learner:
        return values
    if values.ndim > 1 and len(values) in (1, problem.n_learners):
        return np.moveaxis(values, 0, -2)
    return np.repeat(values[..., None, :], problem.n_learners or 1, axis=-2)


def choose_valid_action(problem: Problem, size: int, t: int = 1) -> IntArray:
    """Return a valid action for round t of a batch of this size, after ``observe``."""
    absent = np.zeros((problem.n_arms, 1), dtype=np.bool_) if problem.absent is None else problem.absent(t)
    if problem.n_places is not None:
        return problem.best_list(np.ones((problem.n_arms, size)) - absent)
    shape = (size,) if problem.n_learners is None else (problem.n_learners, size)
    return np.full(shape, absent.argmin(axis=0), dtype=np.int64)


def split_problem(problem: Problem, size: int) -> list[Problem]:
    """Return the problem of each of the first lanes, in which every axis of replications has length 1."""
    problems = list(islice(cycle(_split_graphs(problem)), size))
    if problem.adjacency_at is not None:
        problems = [problem.follow_adjacency(partial(_select_lane, problem.adjacency_at, lane)) for lane in range(size)]
    return [_narrow_to_lane(lane_problem, lane) for lane, lane_problem in enumerate(problems)]


def _narrow_to_lane(problem: Problem, lane: int) -> Problem:
    """Return a problem with one lane's fixed features, absent arms and ``info``."""
    changes: dict[str, Any] = {}
    context = problem.context
    if context is not None and context.features is not None and np.shape(context.features)[2:] not in ((), (1,)):
        changes["context"] = dataclasses.replace(context, features=_copy_lane(context.features, lane))
    if problem.absent is not None:
        changes["absent"] = partial(_select_lane, problem.absent, lane)

    info = problem.info or {}
    for name, value in info.items():
        if isinstance(value, InfoFunction):
            changes.setdefault("info", dict(info))[name] = value.add_selection(partial(_copy_lane, lane=lane))
        elif callable(value):
            own = cut(value(1), [lane])[0] if isinstance(value, _OwnValues) else partial(_select_lane, value, lane)
            changes.setdefault("info", dict(info))[name] = own
    return problem.replace(**changes) if changes else problem


def _select_lane(values_at: Callable[[int], Any], lane: int, t: int) -> Any:
    return _copy_lane(values_at(t), lane)


def _copy_lane(values: Any, lane: int) -> Any:
    """Return a lane of an array (.., B) as (.., 1). A value that all lanes share stays as it is."""
    if np.shape(values)[-1:] in ((), (1,)):
        return values
    return np.take(values, [lane], axis=-1)


def _split_graphs(problem: Problem) -> list[Problem]:
    """Return the problem of each lane, with its own graph; or a list of the one problem that all lanes have."""
    if (graphs := problem.feedback_graph) is None or graphs.n_graphs == 1:
        return [problem]

    problems = []
    unstack = cache(FeedbackGraph.unstack)
    for lane, graph in enumerate(graphs.unstack()):
        graph_at = None
        if problem.graph_at is not None:
            graph_at = partial(_select_graph, problem.graph_at, unstack, lane)
        problems.append(problem.replace(observation_sd=graph, graph_at=graph_at))
    return problems


def _select_graph(
    graph_at: Callable[[int], FeedbackGraph], unstack: Callable[[FeedbackGraph], list[FeedbackGraph]], lane: int, t: int
) -> FeedbackGraph:
    return unstack(graph_at(t))[lane]


class OwnGraphs:
    """The graphs that the objects of a plain environment declare, in ``problem.observation_sd``.

    Args:
        reference: The problem of replication 0, whose graph is used in short plays for timing or checks.
        problems: The problem of each lane.
        first: Replication of the first lane.

    Raises:
        ValueError: The graphs differ in their self-loops.
    """

    def __init__(self, reference: Problem, problems: Sequence[Problem], first: int) -> None:
        self._replications = np.arange(first, first + len(problems))
        self._is_borrowed = np.zeros(len(problems), dtype=np.bool_)  # lanes that use another replication's graph
        self._graphs: dict[int, FeedbackGraph] = {}

        assert reference.feedback_graph is not None
        for replication, problem in ((0, reference), *enumerate(problems, first)):
            check_noise_matrix(problem)
            graph = problem.feedback_graph
            if graph is None or not np.array_equal(graph.own_sd, reference.feedback_graph.own_sd):
                raise ValueError("the diagonal of observation_sd differs between replications: only other edges may")
            self._graphs[replication] = graph

    def select(self, replications: Sequence[int]) -> FeedbackGraph:
        """Return the graphs of these replications, one for all lanes or one for each."""
        self._is_borrowed = self._replications != np.asarray(replications)
        return FeedbackGraph.stack([self._graphs[replication] for replication in replications])

    def fill_borrowed_lanes(self, feedback: Feedback) -> None:
        """Fill valid observations into lanes that use another replication's graph. These lanes are discarded."""
        assert feedback.observations is not None
        feedback.observations[:, self._is_borrowed] = feedback.reward[self._is_borrowed]
