"""What a sweep makes of declarations: the values for each parameter, and an agent or environment for each of them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ..errors import BadParameter
from .specs import Spec, written

__all__ = ["but_for", "in_step", "table", "versions"]


def table(targets: Sequence[str], values: Sequence[Any]) -> list[dict[str, Any]]:
    """A value for each target, for each of the values of a sweep."""
    if len(targets) == 1:
        return [{targets[0]: value} for value in values]
    single = [isinstance(value, str) or not isinstance(value, Iterable) for value in values]
    rows = [[value] * len(targets) if one else list(value) for value, one in zip(values, single, strict=True)]
    for row in rows:
        if len(row) != len(targets):
            raise BadParameter(f"sweep of {', '.join(targets)}: expected {len(targets)} values in a row, got {row}")
    return [dict(zip(targets, row, strict=True)) for row in rows]


def versions(spec: Spec, rows: Sequence[Mapping[str, Any]]) -> list[Spec]:
    """A declaration with the values that each row has for it; itself where rows are of others."""
    own = [{t.partition(".")[2]: value for t, value in row.items() if t.partition(".")[0] == spec.name} for row in rows]
    if not own[0]:
        return [spec]
    new = [spec.with_parameters(**values) for values in own]
    if len(rows[0]) == 1:
        return new
    return [one for i, one in enumerate(new) if one not in new[:i]]  # rows may share the values of one of them


def but_for(specs: Sequence[Spec], targets: Sequence[str]) -> list[Spec]:
    """Of declarations of a name that differ in parameters among the targets alone, the first; all others."""
    distinct: list[Spec] = []
    for spec in specs:
        named = any(target.startswith(f"{spec.name}.") for target in targets)
        if not (named and _rest(spec, targets) in [_rest(o, targets) for o in distinct if o.name == spec.name]):
            distinct.append(spec)
    return distinct


def _rest(spec: Spec, targets: Sequence[str]) -> dict[str, Any]:
    return {name: value for name, value in spec.given.items() if f"{spec.name}.{name}" not in targets}


def in_step(tied: Sequence[Sequence[Mapping[str, Any]]], environment: Spec, agent: Spec) -> bool:
    """Whether a pair has, of the parameters that change together in each joint sweep, the values of one row."""
    specs = {environment.name: environment, agent.name: agent}
    given = {f"{name}.{part}": written(value) for name, spec in specs.items() for part, value in spec.given.items()}
    return all(any(all(given.get(t, value) == value for t, value in row.items()) for row in rows) for rows in tied)
