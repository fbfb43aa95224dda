"""The result of a multi-objective search: its Pareto front, and the front's values with new seeds."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from statistics import mean
from typing import TYPE_CHECKING, NoReturn

import numpy as np

from ...analysis.results.grouping import group_by
from ...analysis.statistics.direction import Goal, describe_goals
from ...analysis.statistics.intervals import mean_interval
from ...errors import UsageError
from ...text.wording import count
from .objectives import Goals, convert_to_costs, find_front_indices, is_finite
from .ranges import Ranges, make_settings_key
from .result import Evaluation

if TYPE_CHECKING:
    import pandas as pd


@dataclass(frozen=True)
class ParetoResult:
    """Result of `search` with several objectives. ``print(result)`` shows a summary and the front.

    Attributes:
        tries: Every evaluation, in order.
        front: The Pareto front: each setting that no other equals or beats in every metric and beats in one, with its
            mean values, sorted by the first metric. A failed try counts as the worst value of each metric.
        goal: The direction of each metric.
        again: For each member of the front, the evaluations with new seeds; empty if the function takes no seed. Unlike
            the values in ``front``, these evaluations have no selection bias.
        exhausted: Whether the search ended because every setting was tried.
    """

    tries: list[Evaluation]
    front: list[Evaluation]
    goal: dict[str, Goal]
    again: list[list[Evaluation]] = field(default_factory=list)
    exhausted: bool = False

    @property
    def best(self) -> NoReturn:
        """Refuse to name one winner."""
        raise UsageError("a search with several objectives has no best setting: choose one from result.front")

    @property
    def table(self) -> pd.DataFrame:
        """Settings and values of all tries, in order."""
        import pandas as pd

        return pd.DataFrame([entry.settings | entry.values | {"seconds": entry.seconds} for entry in self.tries])

    def __str__(self) -> str:
        if not self.front:
            return f"All {len(self.tries)} tries failed: {self.tries[-1].outcome}"

        summary = (
            f"Pareto front of {describe_goals(self.goal)}: {count(len(self.front), 'setting')}, after "
            f"{len(self.tries)} tries."
        )
        if self.exhausted:
            summary += " Every setting was tried."
        if self.again:
            summary += (
                " Report the values with new seeds (95 % intervals): those of the search are biased by selection."
            )
        else:
            summary += f" {self.describe_bias()}"
        return f"{summary}\n\n{self._front_table().to_string(index=False)}"

    def describe_bias(self) -> str:
        """Return a line on the selection bias of the front, with any values measured on new seeds."""
        if not self.again:
            return "If values have an error, the front looks too good: measure your choice once on held-out data."
        values = [
            ", ".join(f"{name} {_format_estimate(repeats, name)}" for name in self.goal) for repeats in self.again
        ]
        numbered = "; ".join(f"({n}) {text}" for n, text in enumerate(values, 1))
        return f"The front is biased by selection. Report its values with new seeds (95 % intervals): {numbered}."

    def _front_table(self) -> pd.DataFrame:
        import pandas as pd

        columns = [(name, [entry.settings[name] for entry in self.front]) for name in self.front[0].settings]
        columns += [(name, [f"{entry.values[name]:.6g}" for entry in self.front]) for name in self.goal]
        if any(entry.n > 1 for entry in self.front):
            columns.append(("tries", [entry.n for entry in self.front]))
        if self.again:
            columns += [
                (f"new {name}", [_format_estimate(repeats, name) for repeats in self.again]) for name in self.goal
            ]
        return pd.concat([pd.Series(cells, name=head) for head, cells in columns], axis=1)


def _format_estimate(evaluations: Sequence[Evaluation], name: str) -> str:
    """Return the mean of a metric with its interval, and how many evaluations have failed."""
    values = [entry.values[name] for entry in evaluations if is_finite(entry.values.values())]
    parts = []
    if values:
        parts.append(f"{mean(values):.6g}")
    if len(set(values)) > 1:
        estimate = mean_interval(np.array(values))
        parts = [f"{float(estimate.mean):.4g} ± {float(estimate.high - estimate.mean):.2g}"]
    if failed := len(evaluations) - len(values):
        parts.append(f"({failed} failed)")
    return " ".join(parts)


def find_pareto_front(tries: Sequence[Evaluation], ranges: Ranges, goals: Goals) -> list[Evaluation]:
    """Return the settings whose mean values are not dominated, each with the means of its successful tries."""
    all_successes = [attempt for attempt in tries if is_finite(attempt.values.values())]
    success_costs = [convert_to_costs(entry.values.values(), goals) for entry in all_successes]
    worst = [max(column) for column in zip(*success_costs, strict=True)]

    by_setting = group_by(tries, lambda attempt: make_settings_key(ranges, attempt.settings))
    means = []
    costs = []
    for group in by_setting.values():
        successes = [attempt for attempt in group if is_finite(attempt.values.values())]
        if not successes:
            continue
        values = {name: mean(entry.values[name] for entry in successes) for name in goals}
        seconds = mean(entry.seconds for entry in successes)
        means.append(replace(successes[0], values=values, seconds=seconds, n=len(successes)))
        rows = [convert_to_costs(entry.values.values(), goals) for entry in successes]
        rows += [tuple(worst)] * (len(group) - len(successes))
        costs.append(tuple(map(mean, zip(*rows, strict=True))))
    return [means[i] for i in find_front_indices(costs)]
