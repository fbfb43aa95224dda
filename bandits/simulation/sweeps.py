"""Parameter sweeps: expand a specification into one copy for each value."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from ..errors import BadParameter, did_you_mean
from .specs import Spec, written


def rows_of(target: str, values: Any) -> list[dict[str, Any]]:
    """The `table` of a sweep, whose target may name several parameters with commas between them."""
    listed = list(values) if _is_list(values) else []
    if not listed:
        raise BadParameter(f"sweep of {target}: give a list of values, got {values!r}")
    return table([name.strip() for name in target.split(",")], listed)


def table(targets: Sequence[str], values: Sequence[Any]) -> list[dict[str, Any]]:
    """A value for each target, for each of the values of a sweep."""
    if len(targets) == 1:
        return [{targets[0]: value} for value in values]
    rows = [list(value) if _is_list(value) else [value] * len(targets) for value in values]
    for row in rows:
        if len(row) != len(targets):
            raise BadParameter(f"sweep of {', '.join(targets)}: expected {len(targets)} values in a row, got {row}")
    return [dict(zip(targets, row, strict=True)) for row in rows]


def _is_list(value: Any) -> bool:
    return isinstance(value, Iterable) and not isinstance(value, str)


def check_targets(targets: Iterable[str], names: Collection[str], kinds: str, example: str) -> None:
    """Refuse a target that is not ``name.parameter`` with one of the names, which are those of such ``kinds``."""
    for target in targets:
        name, dot, parameter = target.partition(".")
        if not dot or not parameter.isidentifier():
            raise BadParameter(f"'{target}' is not of the form name.parameter, such as {example}")
        if name not in names:
            raise BadParameter(f"this experiment has no {kinds} '{name}'.{did_you_mean(name, names)}")


def versions(spec: Spec, rows: Sequence[Mapping[str, Any]]) -> list[Spec]:
    """A declaration with the values that each row has for it or for ``*``; itself where rows are of others."""
    parts = {target: target.partition(".")[::2] for target in rows[0]}
    own = {target: p for target, (name, p) in parts.items() if name == spec.name or (name == "*" and spec.takes(p))}
    if not own:
        return [spec]
    new = [spec.with_parameters(**{parameter: row[target] for target, parameter in own.items()}) for row in rows]
    if len(parts) == 1:
        return new
    return [version for i, version in enumerate(new) if version not in new[:i]]  # rows may differ for others only


def but_for(specs: Sequence[Spec], targets: Sequence[str]) -> list[Spec]:
    """Of declarations of a name that differ in parameters among the targets alone, the first; all others."""
    distinct: list[Spec] = []
    for spec in specs:
        named = any(target.startswith(f"{spec.name}.") for target in targets)
        peers = [other for other in distinct if (other.name, other.groups) == (spec.name, spec.groups)]
        if not (named and _rest(spec, targets) in [_rest(other, targets) for other in peers]):
            distinct.append(spec)
    return distinct


def _rest(spec: Spec, targets: Sequence[str]) -> dict[str, Any]:
    return {name: value for name, value in spec.given.items() if f"{spec.name}.{name}" not in targets}


def in_step(tied: Sequence[Sequence[Mapping[str, Any]]], environment: Spec, agent: Spec) -> bool:
    """Whether a pair is to play: its groups allow it, and it has the values of one row of each joint sweep."""
    if not agent.meets(environment):
        return False
    specs = {environment.name: environment, agent.name: agent}
    values = {f"{name}.{part}": written(value) for name, spec in specs.items() for part, value in spec.given.items()}

    def has(target: str, value: Any) -> bool:
        name, _, part = target.partition(".")
        if target in values and isinstance(inner := specs[name].given[part], Spec):  # the row may have it as text
            return bool(specs[name].with_parameters(**{part: value}).given[part] == inner)
        return bool(values.get(target, value) == value)

    return all(any(all(has(*item) for item in row.items()) for row in rows) for rows in tied)
