"""The direction of a log's metrics: stated by the experiment's ``goal``, known by name, or unknown."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from ...errors import RunFolderError, warn_at_caller
from ...simulation.declaring.goals import DeclaredGoal, check_goal, resolve_goals
from .cells import CellInfo


def attach_goals(cells: Sequence[CellInfo], goal_by_run: Mapping[str, DeclaredGoal]) -> list[CellInfo]:
    """Give every cell the directions that any of the runs states.

    Raises:
        RunFolderError: Two runs state opposite directions.
    """
    goals: dict[str, str] = {}
    for run, goal in goal_by_run.items():
        leading_metrics = (cell.metric for cell in cells if cell.run == run)
        for metric, direction in resolve_goals(check_goal(goal), leading_metrics).items():
            if goals.setdefault(metric, direction) != direction:
                raise RunFolderError(
                    f"the goal of {metric} is '{direction}' in {run}, and '{goals[metric]}' in another run: "
                    "correct one study, and run it again"
                )
    return [replace(cell, goals=goals) for cell in cells]


def find_cost_sign(cells: Sequence[CellInfo], column: str) -> float | None:
    """Return -1 if more of a column is better, 1 if less is, and None if that is unknown."""
    return cells[0].find_cost_sign(column) if cells else None


def choose_cost_sign(cells: Sequence[CellInfo], column: str) -> float:
    """Return the factor that turns a column into costs. A column of unknown direction counts as a cost."""
    return find_cost_sign(cells, column) or 1.0


def explain_unknown_goal(cells: Sequence[CellInfo], column: str) -> list[str]:
    """Return a line if the direction of a column is unknown."""
    if not cells or find_cost_sign(cells, column):
        return []
    return [
        f"The direction of {column} is not stated, so less is taken to be better. "
        f"State it in the Experiment or in simulate: goal={{'{column}': 'max'}}, or 'min'."
    ]


def warn_of_unknown_goal(cells: Sequence[CellInfo], column: str) -> None:
    """Warn if a winner is chosen by a column of unknown direction."""
    for line in explain_unknown_goal(cells, column):
        warn_at_caller(line)
