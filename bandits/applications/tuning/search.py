"""Hyperparameter search: optimise a black-box function, with sequential or parallel evaluations.

A folder keeps every evaluation in ``tries.csv``. The same search there resumes where it ended, also with a larger
budget: the optimiser proposes its points again, and is given the stored values, so nothing runs twice.
"""

from __future__ import annotations

import csv
import inspect
import json
import math
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

import numpy as np
from scipy.special import ndtr, stdtrit

from ...analysis.statistics.comparison import LARGER_IS_BETTER, SMALLER_IS_BETTER
from ...errors import BadParameter, RunFolderError, in_one_line
from ...numerics.streams import Streams
from ...protocol import Abilities, Feedback, Problem
from ...simulation.specs import Spec, agent
from .ranges import Range, ranges_of

if TYPE_CHECKING:
    import pandas as pd

__all__ = ["SearchResult", "Try", "goal_of", "luck", "search"]

FIRST = 5  # tries that may all fail before the search gives up
AGAIN = 2**31  # seeds from here on are for trying the winner again
LOST = 1e9  # how bad a failure counts while no try has worked
COLUMNS = ("value", "seconds", "error")  # of a try, beside its settings


@dataclass(frozen=True)
class Try:
    """One evaluation of the objective function.

    Attributes:
        settings: The hyperparameters.
        value: Value of the function; NaN if it failed.
        seconds: How long it took.
        error: Why it failed, or nothing.
    """

    settings: dict[str, Any]
    value: float
    seconds: float
    error: str = ""

    @property
    def label(self) -> str:
        """The settings in a line: ``lr=0.01, depth=4``."""
        return ", ".join(f"{name}={value}" for name, value in self.settings.items())


@dataclass(frozen=True)
class SearchResult:
    """Result of `search`. ``print`` it for a summary.

    Attributes:
        tries: Every evaluation, in order.
        best: The one that won; None if all failed.
        again: Values of the winner with new seeds. Their mean is fair; the value with which it won is too good.
        goal: Whether the lowest or the highest value is best.
    """

    tries: list[Try]
    best: Try | None
    again: list[float]
    goal: str

    @property
    def table(self) -> pd.DataFrame:
        """Settings and values of all tries, the best first."""
        import pandas as pd

        rows = [attempt.settings | {"value": attempt.value, "seconds": attempt.seconds} for attempt in self.tries]
        return pd.DataFrame(rows).sort_values("value", ascending=self.goal == "min", ignore_index=True)

    def __str__(self) -> str:
        if self.best is None:
            return f"All {len(self.tries)} tries failed: {self.tries[-1].error}"
        words = f"Best of {len(self.tries)} tries: {self.best.label}, with {self.best.value:.6g}."
        if (n := len(self.again)) > 1:
            half = stdtrit(n - 1, 0.975) * np.std(self.again, ddof=1) / math.sqrt(n)
            words += (
                f" With {n} new seeds it has {np.mean(self.again):.4g} ± {half:.2g}. That is the fair figure: who wins "
                "has also been lucky."
            )
        elif len(self.tries) > 1:
            words += (
                f" If values have an error, such as that of a small test set, the best of {len(self.tries)} equal "
                f"settings looks {luck(len(self.tries)):.1f} standard errors too good: measure it once on data that "
                "chose nothing."
            )
        return words


def goal_of(metric: str | None) -> Literal["min", "max"]:
    """Whether less or more of a well-known metric is better."""
    if metric in SMALLER_IS_BETTER | {"loss", "error", "rmse", "mse", "mae"}:
        return "min"
    if metric in LARGER_IS_BETTER | {"auc", "f1", "score"}:
        return "max"
    raise BadParameter("cannot tell whether to minimise or maximise: add --goal min or --goal max")


def luck(n: int) -> float:
    """Selection bias: by how many standard errors the best of n equal configurations looks too good, on average."""
    from scipy.integrate import quad

    return float(quad(lambda x: x * n * math.exp(-x * x / 2) / math.sqrt(2 * math.pi) * ndtr(x) ** (n - 1), -9, 9)[0])


def search(
    function: Callable[..., float],
    settings: Mapping[str, Any],
    *,
    tries: int,
    goal: Literal["min", "max"] = "min",
    by: Spec | str = "tpe",
    at_once: int = 1,
    repeats: int = 5,
    seed: int = 0,
    out: str | Path | None = None,
    tell: Callable[[int, Try], None] = lambda number, attempt: None,
) -> SearchResult:
    """Tune hyperparameters: minimise or maximise a black-box function within a budget of evaluations.

    Args:
        function: The objective. It takes the hyperparameters by name, and returns a number. If it takes ``seed``, each
            evaluation gets a different one.
        settings: The search space: for each hyperparameter an interval ``(low, high)``, of integers if both are, or a
            list of values. An interval that covers a factor of 100 is searched on a logarithmic scale.
        tries: Number of evaluations. One that raises an error counts as the worst.
        goal: "min" to minimise, "max" to maximise.
        by: The optimiser: an agent that chooses points, such as "tpe", "cma" or "random_search".
        at_once: Number of parallel evaluations, in threads.
        repeats: How often the winner is evaluated again with new seeds, if the function takes one.
        seed: Seed of the search.
        out: Folder for the evaluations; the same search resumes from there.
        tell: Callback, called with the number of each new evaluation, from 1, and its `Try`.

    Returns:
        A `SearchResult`, with the winner in ``best`` and all evaluations in ``tries`` and ``table``.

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
    if taken := [name for name in settings if name in COLUMNS]:
        raise BadParameter(
            f"a hyperparameter cannot be called '{taken[0]}', which is a column of the results: rename it"
        )
    seeded = "seed" not in settings and _takes_seed(function)
    player = _Player(agent(by) if isinstance(by, str) else by, ranges_of(settings), seed, at_once)
    declared = {"settings": {name: str(values) for name, values in player.ranges.items()}, "by": player.spec.label}
    log = _Log(out, declared | {"goal": goal, "seed": seed, "at_once": at_once})
    done, sign = list[Try](), 1.0 if goal == "min" else -1.0

    def play(point: Mapping[str, Any], number: int) -> Try:
        begun = time.monotonic()
        try:
            value, error = float(function(**point, **({"seed": number} if seeded else {}))), ""
        except Exception as raised:
            value, error = math.nan, in_one_line(raised)
        return Try(dict(point), value, round(time.monotonic() - begun, 3), error or ("" if value == value else "nan"))

    with ThreadPoolExecutor(at_once) as pool:
        while len(done) < tries:
            points = player.ask(at_once)[: tries - len(done)]  # the same with a larger budget
            known = log.known(points)
            new = pool.map(play, points[len(known) :], count(seed + len(done) + len(known)))
            done += known
            for attempt in new:
                log.write(*attempt.settings.values(), attempt.value, attempt.seconds, attempt.error)
                done.append(attempt)
                tell(len(done), attempt)
            player.tell([sign * attempt.value for attempt in done[-len(points) :]])
            if len(done) >= FIRST and all(attempt.error for attempt in done):
                break
        worked = [attempt for attempt in done if not attempt.error]
        best = min(worked, key=lambda attempt: sign * attempt.value) if worked else None
        winner = [best.settings] * repeats if best is not None and seeded else []
        again = list(pool.map(play, winner, count(AGAIN + seed)))
    return SearchResult(done, best, [attempt.value for attempt in again if not attempt.error], goal)


def _takes_seed(function: Callable[..., float]) -> bool:
    wanted = getattr(function, "settings", None)
    return "seed" in (wanted if isinstance(wanted, set) else inspect.signature(function).parameters)


class _Player:
    """Asks an agent that chooses points."""

    def __init__(self, spec: Spec, ranges: Mapping[str, Range], seed: int, at_once: int) -> None:
        self.spec, self.ranges = spec, ranges
        problem = Problem(n_arms=1, box=np.tile([0.0, 1.0], (len(ranges), 1)))
        self._agent = spec.build(problem, Streams(seed, 1).for_agent())
        if at_once > 1 and Abilities.of(self._agent).needs_each_value:
            raise BadParameter(
                f"{spec.label} does not support parallel evaluations: use tpe, or one evaluation at a time"
            )
        self._t, self._asked, self._worst = 0, list[tuple[int, Any]](), -math.inf

    def ask(self, n: int) -> list[dict[str, Any]]:
        """The settings of the next tries."""
        self._asked = []
        for _ in range(n):
            self._t += 1
            self._agent.act(self._t)
            self._asked.append((self._t, self._agent.point.copy()))
        return [
            {name: self.ranges[name].at(float(share)) for name, share in zip(self.ranges, point[:, 0], strict=True)}
            for _, point in self._asked
        ]

    def tell(self, costs: Sequence[float]) -> None:
        """What came out, less is better; NaN counts as the worst so far."""
        self._worst = max([self._worst, *(cost for cost in costs if math.isfinite(cost))])
        for (t, point), cost in zip(self._asked, costs, strict=False):  # the last batch may be cut short
            self._agent.point = point
            known = next(value for value in (cost, self._worst, LOST) if math.isfinite(value))
            self._agent.update(t, np.zeros(1, dtype=np.int64), Feedback(np.array([-known]), np.zeros(1)))


class _Log:
    """The tries of a folder, if there is one."""

    def __init__(self, out: str | Path | None, declared: dict[str, Any]) -> None:
        self._file = None if out is None else Path(out) / "tries.csv"
        self._rows: list[dict[str, str]] = []
        if self._file is None:
            return
        folder, about = self._file.parent, self._file.with_name("search.json")
        if about.is_file():
            if json.loads(about.read_text(encoding="utf-8")) != declared:
                raise RunFolderError(f"{folder} holds another search: choose a new folder, or the same settings")
            with self._file.open(encoding="utf-8", newline="") as stream:
                self._rows = list(csv.DictReader(stream))
            return
        folder.mkdir(parents=True, exist_ok=True)
        if any(folder.iterdir()):
            raise RunFolderError(f"{folder} is not empty, and holds no search: choose a new folder")
        self.write(*declared["settings"], *COLUMNS)
        about.write_text(json.dumps(declared, indent=1), encoding="utf-8")

    def known(self, points: Sequence[Mapping[str, Any]]) -> list[Try]:
        """Those of the next tries that are there already."""
        pairs, self._rows = list(zip(points, self._rows, strict=False)), self._rows[len(points) :]
        if any(str(value) != row[name] for point, row in pairs for name, value in point.items()):
            raise RunFolderError(
                f"cannot resume from {self._file}: the optimiser proposes different points from those stored. Choose a "
                "new folder"
            )
        return [Try(dict(point), float(row["value"]), float(row["seconds"]), row["error"]) for point, row in pairs]

    def write(self, *cells: Any) -> None:
        """Add a line."""
        if self._file is not None:
            with self._file.open("a", encoding="utf-8", newline="") as stream:
                csv.writer(stream).writerow(map(str, cells))
