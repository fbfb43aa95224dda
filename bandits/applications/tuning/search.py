"""Hyperparameter search: optimise a black-box function, with sequential or parallel evaluations.

A folder keeps every evaluation in ``tries.csv``. The same search there resumes where it ended, also with a larger
budget: the optimiser proposes its points again, and is given the stored values, so nothing runs twice.

With ``items``, the search is fixed-budget best-arm identification: which setting has the best mean over a test set.
"""

from __future__ import annotations

import inspect
import math
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from threading import Event
from typing import Any, Literal

from ...analysis.statistics.comparison import LARGER_IS_BETTER, SMALLER_IS_BETTER
from ...errors import BadParameter, in_one_line
from ...simulation.specs import Spec, agent
from .folder import COLUMNS, SearchFolder, is_of_first_format
from .items import ITEM, ItemPlanner, described, listed
from .planner import Planner
from .ranges import ranges_of
from .result import SearchResult, Try, summarised

FIRST = 5  # tries that may all fail before the search gives up
AGAIN = 2**31  # seeds from here on are for trying the winner again


def goal_of(metric: str | None) -> Literal["min", "max"]:
    """Whether less or more of a well-known metric is better."""
    if metric in SMALLER_IS_BETTER | {"loss", "error", "rmse", "mse", "mae"}:
        return "min"
    if metric in LARGER_IS_BETTER | {"auc", "f1", "score"}:
        return "max"
    raise BadParameter("cannot tell whether to minimise or maximise: add --goal min or --goal max")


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
            Default: "tpe", and "correlated_halving" with ``items``.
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
    seeded = "seed" not in settings and _takes(function, "seed")
    sign = 1.0 if goal == "min" else -1.0
    by = by or ("tpe" if items is None else "correlated_halving")
    spec = agent(by) if isinstance(by, str) else by
    ranges = ranges_of(settings)
    done: list[Try] = []
    columns = {name: str(values) for name, values in ranges.items()}
    declared = {"settings": columns, "by": spec.label, "goal": goal, "seed": seed}
    planner: Planner | ItemPlanner
    if items is None:
        planner = Planner(spec, ranges, seed, tries, at_once, seeded=seeded, first_format=is_of_first_format(out))
        test_set = []
        first = FIRST
        declared["at_once"] = at_once
    else:
        if not _takes(function, ITEM, by_keywords=True):
            raise BadParameter(
                "items are given, but the objective takes none: add the argument item, or {item} to a command"
            )
        test_set = listed(items)
        planner = ItemPlanner(spec, ranges, seed, tries, len(test_set))
        first = FIRST + planner.n_settings  # one item may fail with all settings
        columns[ITEM] = "" if out is None else described(test_set)
    folder = SearchFolder(out, declared, function, any_order=bool(test_set))

    def play(point: Mapping[str, Any], number: int) -> Try:
        given = dict(point)
        begun = time.monotonic()
        if test_set:
            given[ITEM] = test_set[point[ITEM]]
            number = seed + point[ITEM]
        try:
            value, error = float(function(**given, **({"seed": number} if seeded else {}))), ""
        except Exception as raised:
            value, error = math.nan, in_one_line(raised)
        return checked(point, value, round(time.monotonic() - begun, 3), error)

    def checked(point: Mapping[str, Any], value: float, seconds: float, error: str) -> Try:
        """NaN is a failure, and so is an infinity that would beat everything."""
        if sign * value > -math.inf:
            return Try(dict(point), value, seconds, error)
        return Try(dict(point), math.nan, seconds, error or str(value))

    with _threads(at_once, function) as pool:
        while len(done) < tries and not (len(done) >= first and all(attempt.error for attempt in done)):
            begun = len(done)
            batch = [
                (point, folder.take(point)) for point in planner.batch(min(at_once, tries - begun), folder.has_next)
            ]
            new = [point for point, stored in batch if not stored]
            played = pool.map(play, new, count(seed + begun + len(batch) - len(new)))
            for point, stored in batch:
                done.append(attempt := checked(point, *stored) if stored else next(played))
                if not stored:
                    folder.write(*attempt.settings.values(), attempt.value, attempt.seconds, attempt.error)
                    tell(len(done), attempt)
            if len(done) == begun:
                break
            planner.learn([sign * attempt.value for attempt in done[begun:]])
        if isinstance(planner, ItemPlanner):
            return planner.result(done, goal)
        ranking = summarised(done, ranges, sign)
        winner = [ranking[0].settings] * repeats if ranking and seeded else []
        again = [attempt.value for attempt in pool.map(play, winner, count(AGAIN + seed))]
    worked = [value for value in again if math.isfinite(value)]
    best = ranking[0] if ranking else None
    return SearchResult(done, best, worked, goal, ranking, len(again) - len(worked), planner.exhausted)


@contextmanager
def _threads(n: int, function: Callable[..., float]) -> Iterator[ThreadPoolExecutor]:
    """Threads for the evaluations. If the search is interrupted, an objective with an event ``stop`` is told so."""
    stop = own if isinstance(own := getattr(function, "stop", None), Event) else Event()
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
    """Whether it has an argument of this name; with ``by_keywords``, ``**settings`` will do."""
    if isinstance(wanted := getattr(function, "settings", None), set):
        return name in wanted
    parameters = inspect.signature(function).parameters
    return name in parameters or (by_keywords and any(one.kind is one.VAR_KEYWORD for one in parameters.values()))
