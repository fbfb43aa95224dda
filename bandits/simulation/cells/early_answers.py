"""The check that a user's agent on a fixed budget spends that budget."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...budgets import has_fixed_budget
from ...checks import is_whole
from ..cell import Cell
from ..plain.calls import list_parameters
from ..plain.roles import is_name_for_role


def describe_early_answers(cell: Cell, log: Mapping[str, Any]) -> list[str]:
    """Return a warning if a replication answers within half of the horizon, and of the agent's own ``budget``."""
    entry = cell.agent.entries[0]
    if entry.built_in or "samples" not in log or not has_fixed_budget(entry.user_class):
        return []

    parameters = {p.name: p.default for p in list_parameters(entry.target)} | cell.agent.parameters
    budgets = [value for name, value in parameters.items() if "budget" in name or is_name_for_role("horizon", name)]
    has_spent = 2 * log.get("rounds", log["samples"])[-1] > cell.horizon
    for budget in filter(is_whole, budgets):
        has_spent |= 2 * log["samples"][-1] > budget
    if has_spent.all():
        return []
    return [
        "the agent declares a fixed budget, but answers within half of that budget. The first answer ends a "
        "replication: let answer() return -1 until the budget is spent"
    ]
