"""The agents and environments that an override or a sweep changes, and the warnings on those that it loses."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress

from ...errors import UsageError, warn_at_caller
from .parameters import DELAY_DEFAULTS
from .spec.changes import get_typed_title
from .specification import Spec
from .sweeps import Rows, drop_swept_duplicates, expand_specs, find_owner, find_paths, list_merged_specs, make_hashable


def divide_targets(targets: list[str], agents: Sequence[Spec], environments: Sequence[Spec]) -> dict[str, list[str]]:
    """Return the targets of "agents" and "environments". Where both have a name, the parameter decides."""
    for_agents, for_environments = list(targets), list(targets)
    for target in targets:
        name, parameter, *_ = target.split(".")
        agent = next((spec for spec in agents if spec.name == name), None)
        environment = next((layer for spec in environments for layer in spec.layers if layer.name == name), None)
        if agent is None or environment is None:
            continue

        with suppress(UsageError):  # the plan reports an unknown name
            agent_takes = agent.takes(parameter)
            environment_takes = environment.takes(parameter) or parameter in DELAY_DEFAULTS
            if agent_takes != environment_takes:
                (for_environments if agent_takes else for_agents).remove(target)
            elif agent_takes or parameter == "version":
                warn_at_caller(
                    f"{target} changes both the agent and the environment '{name}': to change only one, give the "
                    f"value in its declaration, as in {name}({parameter}=...)"
                )
    return {"agents": for_agents, "environments": for_environments}


def apply_rows(specs: Sequence[Spec], rows: Rows, targets: Sequence[str]) -> list[Spec]:
    """Return a copy of the specifications for each row of values, with only these of the rows' targets."""
    if len(targets) < len(rows[0]):
        selected = [{target: row[target] for target in targets} for row in rows]
        rows = list({repr(row): row for row in selected}.values())
    return expand_specs(drop_swept_duplicates(specs, targets), rows)


def apply_rows_to_smoke(smoke: Iterable[Spec], specs: Sequence[Spec], rows: Rows, targets: Sequence[str]) -> list[Spec]:
    """Like `apply_rows`, for the small version of some agents. A value that only the small version has stays."""

    def list_values(spec: Spec, target: str) -> list[object]:
        owners = [find_owner(spec, path) for path in find_paths(spec, [target]).values()]
        return [owner.given[name] for owner, name in owners if name in owner.given]

    full_values = {target: [value for spec in specs for value in list_values(spec, target)] for target in targets}
    copies = []
    for spec in smoke:
        shared = [t for t in targets if all(value in full_values[t] for value in list_values(spec, t))]
        is_unsuited = find_paths(spec, shared) and not _can_take(spec, rows, shared) and _can_take(spec, rows, ())
        copies += [spec] if is_unsuited else apply_rows([spec], rows, shared)
    return list({make_hashable(copy): copy for copy in copies}.values())


def _can_take(spec: Spec, rows: Rows, targets: Sequence[str]) -> bool:
    """Return whether an agent is valid with these targets of the first row. Another inner agent may lack a target."""
    with suppress(UsageError):
        return bool(apply_rows([spec], rows[:1], targets)[0].identity)
    return False


def warn_of_merged_titles(specs: Sequence[Spec], targets: Sequence[str]) -> None:
    """Warn of each specification that becomes equal to one with another title."""
    for gone, kept in list_merged_specs(specs, targets):
        if get_typed_title(gone) != get_typed_title(kept):
            warn_of_merging(gone, kept)


def warn_of_merging(gone: Spec, kept: Spec) -> None:
    """Warn that an override or a sweep has made one specification of two."""
    warn_at_caller(
        f"{gone.label} is left out, because it differs from {kept.label} only in a parameter that is set for both: to "
        f"change only one {gone.kind}, give the value in its declaration, as in {gone.name}(...)"
    )
