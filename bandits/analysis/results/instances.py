"""Families of instances: environments that differ only in some parameters, such as the draw, averaged into one.

An averaged cell keeps the cells of its instances, and the reader gives their means in place of replications. So every
summary, test and figure of a log works on it unchanged, with agents paired by instance. `Records.margins` adds the
noise that the instances share.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import Any, TypeVar

import numpy as np

from ...errors import BadParameter, did_you_mean
from ...protocol import Bound
from ...text.labels import as_call, drop_settings
from .cells import CellInfo, by_environment
from .families import shown_value
from .grouping import grouped

Value = TypeVar("Value")

INDEX_NAMES = ("draw", "seed", "instance")  # last words of parameters whose whole numbers select a random instance
MANY_DRAWS = 5  # fewer tables than this fit on a screen
MANY_LISTS = 10  # fewer lists of means are, as a rule, chosen one by one


def averaged(cells: Sequence[CellInfo], parameters: Sequence[str]) -> list[CellInfo] | None:
    """Return the cells with each family of instances averaged; None if there is nothing to average. See `Log.over`."""
    if list(parameters) == ["none"]:
        return None
    if list(parameters) == ["auto"]:
        families = _evident_families(cells)
    else:
        families = _named_families(cells, parameters)
    if not families:
        return None
    environments = by_environment(cells)
    family_of = {first.environment: family for family in families for first in family}
    labels = _labels(families, taken=environments.keys() - family_of.keys())
    result = []
    for environment, own in environments.items():
        if environment not in family_of:
            result += own
        elif environment in labels:  # the first of its family
            result += _average(labels[environment], [environments[f.environment] for f in family_of[environment]])
    return result


def is_instance_axis(cells: Sequence[CellInfo], against: str | None) -> bool:
    """Whether a table or figure is against a parameter that "auto" would average over."""
    if against is None:
        return False
    return any(_find_paths(family, against) for family in _evident_families(cells))


def _find_paths(environments: Sequence[CellInfo], target: str) -> set[str]:
    """The parameters that a user's name stands for, of those in which environments differ; "of" has all inside it."""
    return {
        path
        for path in _differing(environments)
        for named in (path, path.partition(".")[0])
        if any(target in facts.list_targets("environment", named) for facts in environments)
    }


def _environments(cells: Sequence[CellInfo]) -> list[CellInfo]:
    """One cell of each environment that is not an average already."""
    return [own[0] for own in by_environment(cells).values() if not own[0].instances]


def _families(environments: Iterable[CellInfo], parameters: Collection[str]) -> list[list[CellInfo]]:
    """Group the environments that differ in nothing but the parameters; a family has two or more."""

    def rest(facts: CellInfo) -> tuple[str, str]:
        others = {name: value for name, value in facts.settings_of("environment").items() if name not in parameters}
        return facts.environment_name, json.dumps(others, sort_keys=True)

    return [family for family in grouped(environments, rest).values() if len(family) > 1]


def _differing(environments: Sequence[CellInfo]) -> list[str]:
    """Names of the parameters in which some environments differ."""
    parameters = [facts.settings_of("environment") for facts in environments]
    names = dict.fromkeys(name for own in parameters for name in own)
    return [name for name in names if any(own.get(name) != parameters[0].get(name) for own in parameters)]


def _named_families(cells: Sequence[CellInfo], targets: Sequence[str]) -> list[list[CellInfo]]:
    """The families over parameters that the user names, as ``draw``, ``environment.draw`` or ``collaborative.draw``."""
    if any(facts.instances for facts in cells):
        raise BadParameter("this log is averaged already: name all parameters at once, as in over('draw', 'density')")
    kinds = grouped(_environments(cells), lambda facts: facts.environment_name)
    varying = list(dict.fromkeys(name for alike in kinds.values() for name in _differing(alike)))
    choices = f"Environments differ in: {', '.join(varying) or 'nothing'}."
    if not targets:
        raise BadParameter(f"name the parameter to average over. {choices}")
    meant: dict[str, set[str]] = {kind: set() for kind in kinds}
    for target in targets:
        name = str(target).rpartition(".")[2]
        paths = {kind: _find_paths(alike, str(target)) for kind, alike in kinds.items()}
        if not any(paths.values()):
            raise BadParameter(
                f"cannot average over '{target}': it is no parameter in which environments of this run differ."
                f"{did_you_mean(name, set(varying) - {name})} {choices}"
            )
        meant = {kind: meant[kind] | paths[kind] for kind in kinds}
    families = [family for kind, alike in kinds.items() if meant[kind] for family in _families(alike, meant[kind])]
    if not families:
        raise BadParameter(
            f"no two environments differ in {', '.join(targets)} alone: also name what changes with it. {choices}"
        )
    for family in families:
        if not _same_rounds(cells, family):
            raise BadParameter(
                f"cannot average over {', '.join(targets)}: the instances of {family[0].environment_name} were "
                "recorded at different rounds. Run them with one horizon, or load one run at a time"
            )
    return families


def _evident_families(cells: Sequence[CellInfo]) -> list[list[CellInfo]]:
    """The families of many instances: those that a number selects, or else those that lists of one shape describe."""
    families = []
    for alike in grouped(_environments(cells), lambda facts: facts.environment_name).values():
        differing = _differing(alike)
        indices = [name for name in differing if _is_index(name, alike)]
        if indices:
            families += [family for family in _families(alike, indices) if len(family) >= MANY_DRAWS]
            continue
        lists = [
            name for name in differing if all(isinstance(f.settings_of("environment").get(name), list) for f in alike)
        ]
        for family in _families(alike, lists):
            one_size = all(_same_length(name, family) for name in lists)
            if len(family) >= MANY_LISTS and one_size and not all(_on_a_line(name, family) for name in lists):
                families.append(family)
    return [family for family in families if _same_rounds(cells, family) and _same_agents(cells, family)]


def _is_index(name: str, environments: Sequence[CellInfo]) -> bool:
    values = [facts.settings_of("environment").get(name) for facts in environments]
    return re.split("[._]", name)[-1] in INDEX_NAMES and len({value for value in values if type(value) is int}) > 1


def _same_length(name: str, family: Sequence[CellInfo]) -> bool:
    """Whether a list, or a list of edges, describes problems of one size: a sweep of K is no family."""
    values = [facts.settings_of("environment")[name] for facts in family]
    return name.rpartition(".")[2] == "graph" or len({len(value) for value in values}) == 1


def _on_a_line(name: str, family: Sequence[CellInfo]) -> bool:
    """Whether lists of numbers change in one direction only, as means do in a sweep of the gap."""
    try:
        points = np.array([facts.settings_of("environment")[name] for facts in family], dtype=np.float64)
    except (TypeError, ValueError):  # such as edges between named nodes
        return False
    points = np.where(np.isfinite(points), points, -1.0).reshape(len(family), -1)  # a missing edge has infinite noise
    return bool(np.linalg.matrix_rank(points - points[0], tol=1e-9 * np.abs(points).max(initial=0.0)) <= 1)


def _same_rounds(cells: Sequence[CellInfo], family: Sequence[CellInfo]) -> bool:
    """Whether each agent was recorded at the same rounds on all instances."""
    labels = {facts.environment for facts in family}
    rounds = {(facts.agent, facts.checkpoints.tobytes()) for facts in cells if facts.environment in labels}
    return len(rounds) == len({agent for agent, _ in rounds})


def _same_agents(cells: Sequence[CellInfo], family: Sequence[CellInfo]) -> bool:
    """Whether the same agents play all instances: else their means are of different problems."""
    environments = by_environment(cells)
    return len({frozenset(facts.agent for facts in environments[first.environment]) for first in family}) == 1


def _labels(families: Sequence[Sequence[CellInfo]], taken: Collection[str]) -> dict[str, str]:
    """A label for each family that no other environment has, by the label of its first instance."""
    labels = [_shared_label(family) for family in families]
    distinct: dict[str, str] = {}
    for family, label in zip(families, labels, strict=True):
        first = family[0]
        if labels.count(label) > 1 or label in taken:
            own = _differing(family)
            others = [other[0] for other in families if other[0].environment_name == first.environment_name]
            apart = [name for name in _differing(others) if name not in own]
            settings = [f"{name}={shown_value(first.settings_of('environment').get(name))}" for name in apart]
            label = as_call(label.partition("(")[0].strip(), settings)
        if label in taken or label in distinct.values():
            label = f"{first.environment} and {len(family) - 1} more"
        distinct[first.environment] = label
    return distinct


def _shared_label(family: Sequence[CellInfo]) -> str:
    """The label of the instances without the parameters in which they differ; else their registered name."""
    differing = _differing(family)
    labels = set()
    for facts in family:
        if facts.environment.endswith(")"):
            labels.add(drop_settings(facts.environment, differing))
        else:
            labels.add(facts.environment.rstrip("0123456789 ") or facts.environment)  # "random 7" is one of "random"
    return labels.pop() if len(labels) == 1 else family[0].environment_name


def _average(label: str, family: Sequence[Sequence[CellInfo]]) -> list[CellInfo]:
    """One cell for each agent, from the cells of each instance of a family."""
    firsts = [own[0] for own in family]
    differing = _differing(firsts)
    indices = [name for name in differing if _is_index(name, firsts)]
    draws = grouped(family, lambda own: json.dumps([own[0].settings_of("environment").get(name) for name in indices]))
    if 1 < len(draws) < len(family):  # one draw under several settings is one instance, not several independent ones
        family = [_average(label, settings) for settings in draws.values()]
    by_agent: dict[str, dict[int, CellInfo]] = {}
    for number, own in enumerate(family):
        for facts in own:
            by_agent.setdefault(facts.agent, {})[number] = facts
    return [_averaged_cell(label, instances, differing) for instances in by_agent.values()]


def _averaged_cell(label: str, instances: dict[int, CellInfo], differing: Collection[str]) -> CellInfo:
    cells = list(instances.values())
    first = cells[0]
    more_bounds = zip(*(facts.more_bounds for facts in cells), strict=False)
    n_learners = _common(facts.n_learners for facts in cells)
    return replace(
        first,
        cell=f"{first.cell}+{len(cells) - 1}",
        environment=label,
        environment_parameters={k: v for k, v in first.settings_of("environment").items() if k not in differing},
        declared_as={kind: name for kind, name in first.declared_as.items() if kind == "agent"},
        instances=instances,
        replications=len(cells),
        block=1,
        learners=1,
        pooled=(),
        shared_seed="instances",  # agents are paired by instance, whatever their noise
        bound=_mean_bound([facts.bound for facts in cells]),
        more_bounds=tuple(bound for bounds in more_bounds if (bound := _mean_bound(bounds)) is not None),
        own_bounds=False,
        upper_bound=_mean([facts.upper_bound for facts in cells]),
        fewest_samples=_mean([facts.fewest_samples for facts in cells]),
        uniform_regret=_common(facts.uniform_regret for facts in cells),
        seconds=float(np.mean([facts.seconds for facts in cells])),
        n_learners=n_learners,
        assignment=first.assignment if n_learners else (),
        note=_common(facts.note for facts in cells) or _some_note(cells),
    )


def _mean_bound(bounds: Sequence[Bound | None]) -> Bound | None:
    """The mean of bounds of one kind; None unless every instance has one."""
    known = [bound for bound in bounds if bound is not None]
    if len(known) < len(bounds) or len({(bound.name, bound.starts) for bound in known}) > 1:
        return None
    name = f"mean {known[0].name.removeprefix('mean ')}"
    return Bound(name, np.mean([bound.constants for bound in known], axis=0), known[0].starts)


def _mean(values: Sequence[Any]) -> float | None:
    return None if None in values else float(np.mean(values))


def _common(values: Iterable[Value]) -> Value | None:
    """The value that all have; None if they differ."""
    distinct = set(values)
    return distinct.pop() if len(distinct) == 1 else None


def _some_note(cells: Sequence[CellInfo]) -> str | None:
    """The first of the notes that differ between instances, so that a warning is not averaged away."""
    noted = [facts for facts in cells if facts.note]
    if not noted:
        return None
    return f"{len(noted)} of {len(cells)} instances have a note, such as {noted[0].environment}: {noted[0].note}"
