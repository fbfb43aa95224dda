"""The reading of a table for a policy that an earlier release has trained on other features of the same columns."""

from __future__ import annotations

from dataclasses import replace

from ...behaviour import Behaviour
from ...io.tables.pairs import PairPreparation
from ...problem import Preparation, Problem
from ...simulation.specs import Spec
from .training import get_table


def pin_as_trained(environment: Spec, problem: Problem, policy_problem: Problem) -> Spec | None:
    """Return an environment with the pin that gives a policy its features; None if ``problem`` has these features."""
    trained, table = get_table(policy_problem), get_table(problem)
    if _reads_whole_cells(trained, table, environment):
        return replace(environment, release=Behaviour.tables_have_multi_hot_columns.last_without)

    own, others = _list_columns(trained), _list_columns(table)
    records = tuple(f"{name}." for name in own - others)
    if any(name.startswith(records) for name in others - own):
        return environment.pin(Behaviour.nested_columns_are_flattened.last_without)
    return None


def _reads_whole_cells(trained: Preparation | None, table: Preparation | None, environment: Spec) -> bool:
    if trained is None or table is None:
        return isinstance(table, PairPreparation)
    if isinstance(trained, PairPreparation) or trained.separators:
        return False
    numbers = {source.column for source in trained.sources if source.kind == "number"}
    has_id_as_number = bool(environment.parameters.get("user") and numbers - table.fills.keys())
    return has_id_as_number or bool(table.separators)


def _list_columns(table: Preparation | None) -> set[str]:
    return set() if table is None else {*(source.column for source in table.sources), *table.hashed}
