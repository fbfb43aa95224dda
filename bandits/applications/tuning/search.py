"""Hyperparameter search: optimise a black-box function, with sequential or parallel evaluations.

A folder keeps every evaluation in ``tries.csv``. The same search there resumes where it ended, also with a larger
budget: the optimiser proposes its points again, and is given the stored values, so nothing runs twice.

With ``items``, the search is fixed-budget best-arm identification: which setting has the best mean over a test set.
"""

from __future__ import annotations

import inspect
import math
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from itertools import count
from pathlib import Path
from threading import Event
from typing import Any, Literal

from ...analysis.statistics.direction import metric_goal
from ...errors import BadParameter, in_one_line
from ...registry import lookup
from ...simulation.specs import Spec, agent
from .bandit_planner import BanditPlanner
from .folder import COLUMNS, SearchFolder, is_of_first_format
from .items import ITEM, ItemPlanner, described, listed
from .loop import ask_and_tell, sign_of
from .optimiser_planner import OptimiserPlanner, as_begun
from .ranges import Ranges, ranges_of
from .result import SearchResult, Try, summarised

FIRST = 5  # tries that may all fail before the search gives up
AGAIN = 2**31  # seeds from here on are for trying the winner again
WIDTH = 0.3  # of an optimiser's first steps, as a share of each range, where it has no default of its own


def goal_of(metric: str | None) -> Literal["min", "max"]:
    """Return whether a well-known metric is minimised or maximised."""
    if (goal := metric_goal(metric)) is None:
        raise BadParameter("cannot tell whether to minimise or maximise: add --goal min or --goal max")
    return goal


def search(
    function: Callable[..., float],
    settings: Mapping[str, Any],
    *,
    tries: int,
    goal: Literal["min", "max"] = "min",
    by: Spec | str | None = None,
    items: Iterable[Any] | None = None,
    at_once: int = 1,
    repeats: int = 5,
    seed: int = 0,
    out: str | Path | None = None,
    tell: Callable[[int, Try], None] = lambda number, attempt: None,
) -> SearchResult:
    """Tune hyperparameters: minimise or maximise a black-box function within a budget of evaluations.

    Args:
        function: The objective. It takes the hyperparameters by name, and returns a number. If it takes ``seed``, each
            evaluation gets a different one; if not, an optimiser evaluates no settings twice.
        settings: The search space: for each hyperparameter an interval ``(low, high)``, of integers if both are, or a
            list of values. An interval that covers a factor of 100 is searched on a logarithmic scale.
        tries: Largest number of evaluations. One that raises an error or returns NaN counts as the worst.
        goal: "min" to minimise, "max" to maximise.
        by: The optimiser: an agent that chooses points, such as "tpe", "cma" or "random_search". For a noisy
            function of a few settings, a bandit such as "ucb1" or "sequential_halving", which repeats the good ones.
            Default: "tpe", and "correlated_halving" with ``items``. Early stopping by "asha" needs a training curve,
            which a function does not give: see `bandits.applications.tuning.trials.tune`.
        items: A test set, as a list or the rows of a data frame, to find the best of a few settings, such as prompts or
            models. The function also takes ``item``, and returns its score. All settings meet the same items, none
            twice, and with the same ``seed`` if it takes one. Poor settings are dropped early.
        at_once: Number of parallel evaluations, in threads.
        repeats: How often the winner is evaluated again with new seeds, if the function takes one; not on items.
        seed: Seed of the search.
        out: Folder for the evaluations; the same search resumes from there.
        tell: Callback, called with the number of each new evaluation, from 1, and its `Try`.

    Returns:
        A `SearchResult`, with the settings of the best mean in ``best``, and all evaluations in ``tries``.

    Raises:
        BadParameter: A range is neither an interval nor a list, or another argument is out of range.
        RunFolderError: The folder holds another search.

    Example:
        >>> from bandits import search
        >>> def loss(lr, depth):
        ...     return (lr - 0.01) ** 2 + (depth - 4) ** 2
        >>> result = search(loss, {"lr": (1e-4, 0.1), "depth": (2, 8)}, tries=40, by="random_search")
        >>> result.best.settings["depth"]
        4
    """
    if tries < 1 or at_once < 1:
        raise BadParameter(f"tries and at_once must be at least 1, got tries={tries} and at_once={at_once}")
    if goal not in ("min", "max"):
        raise BadParameter(f"goal must be 'min' or 'max', got {goal!r}")
    if taken := [name for name in settings if name in COLUMNS or (name == ITEM and items is not None)]:
        raise BadParameter(
            f"a hyperparameter cannot be called '{taken[0]}', which is a column of the results: rename it"
        )
    spec = _agent(by or ("tpe" if items is None else "correlated_halving"))
    ranges = ranges_of(settings)
    seeded = "seed" not in settings and _takes(function, "seed")
    folder = SearchFolder(out)
    columns = {name: str(values) for name, values in ranges.items()}
    declared = {"settings": columns, "by": spec.label, "goal": goal, "seed": seed}
    test_set = []
    patience = FIRST

    planner: OptimiserPlanner | BanditPlanner | ItemPlanner
    if items is not None:
        test_set = _test_set(items, function)
        planner = ItemPlanner(spec, ranges, seed, tries, at_once, len(test_set))
        patience += planner.n_settings  # one item may fail with all settings
    elif not lookup("agent", spec.name).abilities.chooses_points:
        planner = BanditPlanner(spec, ranges, seed, tries, at_once)
    else:
        stored_by_0_2 = folder.holds if is_of_first_format(out) else None
        if stored_by_0_2 is None:
            spec = _with_wide_steps(spec, ranges)
        spec = as_begun(spec, folder.begun_with)
        planner = OptimiserPlanner(spec, ranges, seed, tries, at_once, noisy=seeded, stored_by_0_2=stored_by_0_2)

    if not test_set:
        declared["at_once"] = at_once
    elif out is not None:
        columns[ITEM] = described(test_set)
    folder.open(declared, function, any_order=bool(test_set))

    sign = sign_of(goal)
    with _threads(at_once, function) as pool:
        evaluator = _Evaluator(function, sign, seed, seeded, test_set, patience, folder, pool, tell)
        ask_and_tell(planner, evaluator.costs)
        if isinstance(planner, ItemPlanner):
            return planner.result(evaluator.tries, goal)
        ranking = summarised(evaluator.tries, ranges, sign)
        best = ranking[0] if ranking else None
        again = evaluator.with_new_seeds(best.settings, repeats) if best and seeded else []
    worked = [value for value in again if math.isfinite(value)]
    return SearchResult(evaluator.tries, best, worked, goal, ranking, len(again) - len(worked), planner.exhausted)


@dataclass
class _Evaluator:
    """Evaluates settings with the objective, unless the folder has their values.

    Attributes:
        function: The objective.
        sign: Turns its values into costs.
        seed: Seed of the search.
        seeded: Whether the objective takes a seed.
        test_set: The items; empty in a search without.
        patience: If so many tries fail before any works, the search ends.
        folder: Has the stored tries, and gets the new ones.
        pool: Threads for the evaluations.
        callback: Gets each new try and its number, from 1.
        tries: All tries so far.
    """

    function: Callable[..., float]
    sign: float
    seed: int
    seeded: bool
    test_set: Sequence[Any]
    patience: int
    folder: SearchFolder
    pool: ThreadPoolExecutor
    callback: Callable[[int, Try], None]
    tries: list[Try] = field(default_factory=list)

    def costs(self, batch: Sequence[dict[str, Any]]) -> list[float]:
        """Return the costs of a batch of settings; none if the search gives up."""
        begun = len(self.tries)
        rows = [self.folder.take(number, settings) for number, settings in enumerate(batch, begun)]
        new = [settings for settings, row in zip(batch, rows, strict=True) if row is None]
        evaluated = self.pool.map(self._evaluate, new, count(self.seed + begun + len(batch) - len(new)))
        for settings, row in zip(batch, rows, strict=True):
            if row is not None:
                self.tries.append(self._checked(Try(dict(settings), row.value, row.seconds, row.error)))
                continue
            attempt = next(evaluated)
            self.tries.append(attempt)
            self.folder.write(*attempt.settings.values(), attempt.value, attempt.seconds, attempt.error)
            self.callback(len(self.tries), attempt)
        if len(self.tries) >= self.patience and all(attempt.error for attempt in self.tries):
            return []
        return [self.sign * attempt.value for attempt in self.tries[begun:]]

    def with_new_seeds(self, settings: dict[str, Any], n: int) -> list[float]:
        """Return the values of settings with n seeds that the search has not used."""
        return [attempt.value for attempt in self.pool.map(self._evaluate, [settings] * n, count(AGAIN + self.seed))]

    def _evaluate(self, settings: Mapping[str, Any], seed: int) -> Try:
        arguments = dict(settings)
        if self.test_set:
            arguments[ITEM] = self.test_set[settings[ITEM]]
            seed = self.seed + settings[ITEM]  # common random numbers: all settings meet an item with the same seed
        if self.seeded:
            arguments["seed"] = seed
        begun = time.monotonic()
        try:
            value, error = float(self.function(**arguments)), ""
        except Exception as raised:
            value, error = math.nan, in_one_line(raised)
        return self._checked(Try(dict(settings), value, round(time.monotonic() - begun, 3), error))

    def _checked(self, attempt: Try) -> Try:
        """Mark NaN as a failure, and also an infinity that would beat everything."""
        if self.sign * attempt.value > -math.inf:
            return attempt
        return replace(attempt, value=math.nan, error=attempt.error or str(attempt.value))


def _agent(by: Spec | str) -> Spec:
    spec = agent(by) if isinstance(by, str) else by
    if spec.name == "asha":
        raise BadParameter(
            "asha stops training early, so it needs a value at each step, but a function or command gives only one. "
            "Use tpe, or write a trial that calls batch.log(step, metric, value) and run 'bandits tune FILE.py --by "
            "asha' (in Python, bandits.applications.tuning.trials.tune)"
        )
    return spec


def _with_wide_steps(spec: Spec, ranges: Ranges) -> Spec:
    """Widen a local optimiser's first steps if a range is discrete: small steps would not leave the first value."""
    is_discrete = any(values.size < math.inf for values in ranges.values())
    if is_discrete and spec.built_in and spec.takes("width"):
        return spec.with_parameters(width=spec.parameters.get("width", WIDTH))
    return spec


def _test_set(items: Iterable[Any], function: Callable[..., float]) -> list[Any]:
    if not _takes(function, ITEM, by_keywords=True):
        raise BadParameter(
            "items are given, but the objective takes none: add the argument item, or {item} to a command"
        )
    return listed(items)


@contextmanager
def _threads(n: int, function: Callable[..., float]) -> Iterator[ThreadPoolExecutor]:
    """Threads for the evaluations. If the search is interrupted, an objective with an event ``stop`` is told so."""
    stop = getattr(function, "stop", None)
    if not isinstance(stop, Event):
        stop = Event()
    stop.clear()
    pool = ThreadPoolExecutor(n)
    try:
        yield pool
    except BaseException:
        stop.set()
        raise
    finally:
        pool.shutdown(cancel_futures=True)


def _takes(function: Callable[..., float], name: str, *, by_keywords: bool = False) -> bool:
    """Whether a function has an argument of this name; with ``by_keywords``, ``**settings`` will do."""
    if isinstance(wanted := getattr(function, "settings", None), set):
        return name in wanted
    parameters = inspect.signature(function).parameters
    return name in parameters or (by_keywords and any(one.kind is one.VAR_KEYWORD for one in parameters.values()))
