"""Validation of many requests at once. Everything is checked before the agent sees any of it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import repeat
from typing import Any, NamedTuple, TypeVar

import numpy as np

from ...errors import BadParameter
from ...io.tables.alignment import aligned
from ...numerics.sparse_rows import SparseRows
from ...protocol import BoolArray, FloatArray, IntArray, Problem
from .items import PairedContexts
from .observed import arms_of, check_reward, check_whole, context_of, observed, repeated, spent
from .rows import Rows

Contexts = Any  # an array, a data frame, a list of rows, or the number of requests

T = TypeVar("T")


class Choices(NamedTuple):
    """The decisions for n requests: their rounds (n,), and their arms (n,) or slates (n, M)."""

    t: IntArray
    arm: IntArray


@dataclass(frozen=True)
class Requests:
    """A batch of n requests, with their contexts, (n, d), (n, d, K) or sparse, and absent arms, (n, K), if any."""

    n: int
    contexts: FloatArray | SparseRows | PairedContexts | None
    absent: BoolArray | None = None

    def __len__(self) -> int:
        return self.n

    def __iter__(self) -> Iterator[FloatArray | None]:
        """Each context as the agent gets it."""
        if self.contexts is None:
            return repeat(None, self.n)
        return map(repeated, self.contexts)

    def absent_in(self, request: int) -> BoolArray | None:
        """The absent arms of a request, (K,); None if it has none."""
        if self.absent is None or not self.absent[request].any():
            return None
        mask: BoolArray = self.absent[request]
        return mask


class Outcomes(NamedTuple):
    """The feedback of n rounds: a reward, observations and costs for each."""

    rewards: Sequence[float]
    observations: Sequence[FloatArray | None]
    costs: Sequence[FloatArray | None]


def contexts_of(rows: Rows, problem: Problem, given: Contexts, expected: int | None = None) -> Requests:
    """The requests with these contexts; a number stands for so many without one."""
    if isinstance(given, int | np.integer):
        check_whole("the number of requests", given, 0)
        if not rows.needs_context:
            return Requests(int(given), rows.contexts([None] * given))
        if problem.context is not None and problem.context.features is None:
            raise BadParameter("the problem has contexts: pass one for each request, as an array or a data frame")
        fixed = context_of(problem, None)
        n = int(given)
        if fixed is None:
            return Requests(n, None)
        return Requests(n, np.broadcast_to(fixed[..., 0], (n, *fixed.shape[:-1])))
    if problem.context is None:
        instead = "the number of requests" if expected is None else "None"
        raise BadParameter(f"the problem has no context: pass {instead} as contexts, got a {type(given).__name__}")
    is_dense = isinstance(given, np.ndarray) and given.dtype != object and not problem.context.sparse
    if is_dense and not problem.context.per_arm and given.shape[1:] == problem.context.shape:  # such as images
        given = given.reshape(len(given), problem.context.n_features)
    if is_dense and given.ndim != 2 + problem.context.per_arm:
        axes = str(problem.context.n_features)
        if problem.context.per_arm:
            axes += f", {problem.n_arms}"
        raise BadParameter(f"contexts must have the shape (n, {axes}) for n requests, got {given.shape}")
    contexts = rows.contexts(given)
    if expected not in (None, len(contexts)):
        raise BadParameter(f"contexts must have an entry for each of {expected:,} rounds, got {len(contexts):,}")
    return Requests(len(contexts), contexts)


def by_index(**arguments: Any) -> list[Any]:
    """Return the arguments, with all pandas objects among them in the row order of the first of these."""
    indexed = [name for name, value in arguments.items() if hasattr(value, "iloc")]
    if len(indexed) < 2:  # so a service needs no pandas
        return list(arguments.values())
    index = arguments[indexed[0]].index
    return [aligned(value, index, name, indexed[0]) for name, value in arguments.items()]


def each(name: str, convert: Callable[..., T], *columns: Sequence[Any]) -> list[T]:
    """Convert the entries of an argument one by one, and say which is refused."""
    converted = []
    try:
        for entry in zip(*columns, strict=True):
            converted.append(convert(*entry))
    except BadParameter as error:
        raise BadParameter(f"{name}[{len(converted)}]: {error}") from None
    return converted


def rounds_of(t: Any) -> list[Any]:
    """Return the rounds as a list; refuse one that is named twice."""
    rounds = _entries("t", t)
    with suppress(TypeError):  # what is no number is refused as a round
        if len({*rounds}) < len(rounds):
            raise BadParameter(f"t names round {Counter(rounds).most_common(1)[0][0]} twice: pass each reward once")
    return rounds


def logged_arms(problem: Problem, arms: Any) -> list[Any]:
    """The arms or slates that were shown."""
    shown = _entries("arms", arms)
    if problem.n_places is None and {*map(type, shown)} == {int} and 0 <= min(shown) <= max(shown) < problem.n_arms:
        return shown
    return each("arms", partial(arms_of, problem), shown)


def outcomes_of(problem: Problem, arms: Sequence[Any], rewards: Any, observations: Any, costs: Any) -> Outcomes:
    """The feedback of the rounds with these arms."""
    n = len(arms)
    if rewards is None and problem.n_places is None:
        raise BadParameter(f"rewards are required, one for each of {n:,} rounds")
    numbers = [0.0] * n if rewards is None else _entries("rewards", rewards, n)
    if not _in_range(problem, numbers):
        each("rewards", partial(check_reward, problem), numbers)

    def more(name: str, convert: Callable[..., FloatArray | None], given: Any, needed: bool) -> list[FloatArray | None]:
        entries = [None] * n if given is None else _entries(name, given, n)
        if given is None and not needed:
            return entries
        return each(name, partial(convert, problem), arms, entries)

    shows_more = problem.n_places is not None or problem.has_side_observations
    shown = more("observations", observed, observations, shows_more)
    return Outcomes(numbers, shown, more("costs", spent, costs, problem.budgets is not None))


def _in_range(problem: Problem, rewards: list[Any]) -> bool:
    """Whether all rewards are plain numbers that pass, as their extremes show."""
    if rewards and {*map(type, rewards)} <= {bool, int, float}:
        numbers = np.array(rewards, dtype=np.float64)
        with suppress(BadParameter):
            check_reward(problem, numbers.min())
            check_reward(problem, numbers.max())
            return True
    return False


def _entries(name: str, given: Any, n: int | None = None) -> list[Any]:
    """An array, a column or a list as a list, of n entries if that is given."""
    if isinstance(given, str | Mapping | set) or not isinstance(given, Collection) or getattr(given, "ndim", 1) == 0:
        raise BadParameter(f"{name} must be a list or an array with an entry for each round, got {given!r:.80}")
    entries: list[Any] = np.asarray(given).tolist() if hasattr(given, "__array__") else list(given)
    if n not in (None, len(entries)):
        raise BadParameter(f"{name} must have an entry for each of {n:,} rounds, got {len(entries):,}")
    return entries
