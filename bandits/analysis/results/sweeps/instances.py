"""Families of instances: environments that differ only in some parameters, such as the draw, averaged into one.

An averaged cell keeps the cells of its instances, and the reader gives the instance means in place of replications. So
every summary, test and figure of a log works unchanged on averaged cells, with agents paired by instance.
`Records.margins` adds the noise that the instances share.
"""

import json
import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from ....errors import BadParameter, did_you_mean
from ....protocol import Bound
from ....text.labels import (
    as_call,
    drop_settings,
    get_name,
    get_title,
    list_settings,
    make_setting,
    make_title,
)
from ..cells import CellInfo, combine_bound_statuses, group_by_environment, varied
from ..grouping import group_by
from .coordinates import find_derived, find_implied_digests
from .families import format_value, resolve_coordinate
from .family_rule import spans_values

INDEX_NAMES = ("draw", "seed", "instance")  # last words of parameters whose whole numbers select a random instance
MIN_FAMILY_DRAWS = 5  # fewer tables than this fit on a screen
MIN_FAMILY_LISTS = 10  # fewer lists of means were usually chosen by hand, not drawn at random


def average_instances(cells: Sequence[CellInfo], parameters: Sequence[str]) -> list[CellInfo] | None:
    """Return the cells with each family of instances averaged; None if there is nothing to average. See `Log.over`."""
    if list(parameters) == ["none"]:
        return None
    if list(parameters) == ["auto"]:
        families = _detect_families(cells)
    else:
        families = _find_named_families(cells, parameters)
    if not families:
        return None

    environments = group_by_environment(cells)
    family_by_environment = {first.environment: family for family in families for first in family}
    labels = _label_families(families, used_labels=environments.keys() - family_by_environment.keys())
    result = []
    for environment, group in environments.items():
        if environment not in family_by_environment:
            result += group
        elif environment in labels:  # the first of its family
            instances = [environments[cell.environment] for cell in family_by_environment[environment]]
            result += _average_family(labels[environment], instances)
    return result


def is_instance_axis(cells: Sequence[CellInfo], against: str | None) -> bool:
    """Return whether a table or figure is against a coordinate that "auto" would average over."""
    if against is None:
        return False
    families = _detect_families(cells)
    if any(_find_paths(family, against) for family in families):
        return True
    axis = resolve_coordinate(cells, against) if families and find_derived(cells, against) else None
    return axis is not None and axis.is_derived and any(spans_values(family, axis) for family in families)


def _find_paths(environments: Sequence[CellInfo], target: str) -> set[str]:
    """Return the paths of the varying parameters that a target names. "of" includes all parameters under ``of``."""
    aliased = {cell.find_alias("environment", target) for cell in environments}
    return {
        path
        for path in _list_differing(environments)
        for candidate in (path, path.partition(".")[0])
        if path in aliased or any(target in cell.list_targets("environment", candidate) for cell in environments)
    }


def _list_environments(cells: Sequence[CellInfo]) -> list[CellInfo]:
    """Return one cell of each environment that is not an average already."""
    return [group[0] for group in group_by_environment(cells).values() if not group[0].instances]


def _group_families(environments: Sequence[CellInfo], parameters: Collection[str]) -> list[list[CellInfo]]:
    """Group the environments that differ only in these parameters. A family has at least two environments."""
    if any(path.rpartition(".")[2] == "data" for path in parameters):
        parameters = {*parameters, *find_implied_digests(environments)}

    def make_key(cell: CellInfo) -> tuple[str, str]:
        others = {name: value for name, value in cell.settings_of("environment").items() if name not in parameters}
        return cell.environment_name, json.dumps(others, sort_keys=True)

    return [family for family in group_by(environments, make_key).values() if len(family) > 1]


def _list_differing(environments: Sequence[CellInfo]) -> list[str]:
    """Return the names of the parameters in which some environments differ."""
    parameters = [cell.settings_of("environment") for cell in environments]
    names = dict.fromkeys(name for settings in parameters for name in settings)
    return [name for name in names if any(settings.get(name) != parameters[0].get(name) for settings in parameters)]


def _find_named_families(cells: Sequence[CellInfo], targets: Sequence[str]) -> list[list[CellInfo]]:
    """Group environments into families over named parameters: ``draw``, ``environment.draw``, and so on."""
    if any(cell.instances for cell in cells):
        raise BadParameter("this log is averaged already: name all parameters at once, as in over('draw', 'density')")
    kinds = group_by(_list_environments(cells), lambda cell: cell.environment_name)
    varying = list(dict.fromkeys(name for environments in kinds.values() for name in _list_differing(environments)))
    choices = f"Environments differ in: {', '.join(varying) or 'nothing'}."
    if not targets:
        raise BadParameter(f"name the parameter to average over. {choices}")

    selected: dict[str, set[str]] = {kind: set() for kind in kinds}
    for target in targets:
        name = str(target).rpartition(".")[2]
        paths = {kind: _find_paths(environments, str(target)) for kind, environments in kinds.items()}
        if not any(paths.values()):
            raise BadParameter(
                f"cannot average over '{target}': it is no parameter in which environments of this run differ."
                f"{did_you_mean(name, set(varying) - {name})} {choices}"
            )
        selected = {kind: selected[kind] | paths[kind] for kind in kinds}

    families = [
        family
        for kind, environments in kinds.items()
        if selected[kind]
        for family in _group_families(environments, selected[kind])
    ]
    if not families:
        raise BadParameter(
            f"no two environments differ in {', '.join(targets)} alone: also name what changes with it. {choices}"
        )
    for family in families:
        if not _have_same_rounds(cells, family):
            raise BadParameter(
                f"cannot average over {', '.join(targets)}: the instances of {family[0].environment_name} were "
                "recorded at different rounds. Run them with one horizon, or load one run at a time"
            )
    return families


def _detect_families(cells: Sequence[CellInfo]) -> list[list[CellInfo]]:
    """Detect large families, whose instances differ in an index such as ``draw``, or else in lists of one shape."""
    families = []
    for environments in group_by(_list_environments(cells), lambda cell: cell.environment_name).values():
        differing = _list_differing(environments)
        indices = [name for name in differing if _is_index(name, environments)]
        if indices:
            families += [family for family in _group_families(environments, indices) if len(family) >= MIN_FAMILY_DRAWS]
            continue

        lists = [
            name
            for name in differing
            if all(isinstance(cell.settings_of("environment").get(name), list) for cell in environments)
        ]
        for family in _group_families(environments, lists):
            one_size = all(_have_same_length(name, family) for name in lists)
            if len(family) >= MIN_FAMILY_LISTS and one_size and not all(_are_collinear(name, family) for name in lists):
                families.append(family)
    return [family for family in families if _have_same_rounds(cells, family) and _have_same_agents(cells, family)]


def is_index_name(path: str) -> bool:
    """Return whether a parameter is named like the number of a random instance, such as ``draw``."""
    return re.split("[._]", path)[-1] in INDEX_NAMES


def _is_index(name: str, environments: Sequence[CellInfo]) -> bool:
    values = [cell.settings_of("environment").get(name) for cell in environments]
    return is_index_name(name) and len({value for value in values if type(value) is int}) > 1


def _have_same_length(name: str, family: Sequence[CellInfo]) -> bool:
    """Return whether a list, or a list of edges, describes problems of one size: a sweep of K is no family."""
    values = [cell.settings_of("environment")[name] for cell in family]
    return name.rpartition(".")[2] == "graph" or len({len(value) for value in values}) == 1


def _are_collinear(name: str, family: Sequence[CellInfo]) -> bool:
    """Return whether lists of numbers change in one direction only, as means do in a sweep of the gap."""
    try:
        points = np.array([cell.settings_of("environment")[name] for cell in family], dtype=np.float64)
    except TypeError, ValueError:  # such as edges between named nodes
        return False
    points = np.where(np.isfinite(points), points, -1.0).reshape(len(family), -1)  # a missing edge has infinite noise
    return bool(np.linalg.matrix_rank(points - points[0], tol=1e-9 * np.abs(points).max(initial=0.0)) <= 1)


def _have_same_rounds(cells: Sequence[CellInfo], family: Sequence[CellInfo]) -> bool:
    """Return whether each agent was recorded at the same rounds on all instances."""
    labels = {cell.environment for cell in family}
    rounds = {(cell.agent, cell.checkpoints.tobytes()) for cell in cells if cell.environment in labels}
    return len(rounds) == len({agent for agent, _ in rounds})


def _have_same_agents(cells: Sequence[CellInfo], family: Sequence[CellInfo]) -> bool:
    """Return whether the same agents play all instances, so that the agents' means are comparable."""
    environments = group_by_environment(cells)
    return len({frozenset(cell.agent for cell in environments[first.environment]) for first in family}) == 1


def _label_families(families: Sequence[Sequence[CellInfo]], used_labels: Collection[str]) -> dict[str, str]:
    """Return a unique label for each family, keyed by the label of the family's first instance."""
    labels = [_find_shared_label(family) for family in families]
    distinct: dict[str, str] = {}
    for family, label in zip(families, labels, strict=True):
        first = family[0]
        if labels.count(label) > 1 or label in used_labels:
            averaged_names = _list_differing(family)
            others = [other[0] for other in families if other[0].environment_name == first.environment_name]
            distinguishing = [name for name in _list_differing(others) if name not in averaged_names]
            own = first.settings_of("environment")
            values = {name: first.name_value("environment", name, own.get(name)) for name in distinguishing}
            settings = [make_setting(name, format_value(value)) for name, value in values.items()]
            label = as_call(get_name(label), settings)
        if label in used_labels or label in distinct.values():
            label = make_title(f"{first.environment} and {len(family) - 1} more")
        distinct[first.environment] = label
    return distinct


def _find_shared_label(family: Sequence[CellInfo]) -> str:
    """Return the instances' common label without the varying parameters, or else the registered name."""
    differing = _list_differing(family)
    labels = set()
    for cell in family:
        label = cell.get_label("environment")
        if list_settings(label):
            labels.add(drop_settings(label, differing))
        else:  # "random 7" and "random (draw=7)" belong to the family "random"
            stem = _remove_instance(cell.environment, differing) or cell.environment
            labels.add(make_title(stem) if get_title(label) else stem)
    if len(labels) == 1:
        return labels.pop()
    return family[0].environment_name


def _remove_instance(title: str, differing: Iterable[str]) -> str:
    """Return a title without a final number, and without the values that it states for the differing parameters."""
    stem = title.rstrip("0123456789 ")
    for path in differing:
        stated = rf"{re.escape(path)}=[^,()]+"
        stem = re.sub(rf"\({stated}\)$|, {stated}|(?<=\(){stated}, ", "", stem)
    return stem


def _average_family(label: str, family: Sequence[Sequence[CellInfo]]) -> list[CellInfo]:
    """Average the instances of a family into one cell for each agent."""
    representatives = [group[0] for group in family]
    differing = _list_differing(representatives)
    indices = [name for name in differing if _is_index(name, representatives)]
    draws = group_by(
        family, lambda group: json.dumps([group[0].settings_of("environment").get(name) for name in indices])
    )
    if 1 < len(draws) < len(family):  # one draw under several settings counts as a single instance
        family = [_average_family(label, settings) for settings in draws.values()]

    by_agent: dict[str, dict[int, CellInfo]] = {}
    for number, group in enumerate(family):
        for cell in group:
            by_agent.setdefault(cell.agent, {})[number] = cell
    return [_average_cells(label, instances, differing) for instances in by_agent.values()]


def _average_cells(label: str, instances: dict[int, CellInfo], differing: Collection[str]) -> CellInfo:
    cells = list(instances.values())
    first = cells[0]
    more_bounds = zip(*(cell.more_bounds for cell in cells), strict=False)
    n_learners = _find_common_value(cell.n_learners for cell in cells)
    chosen = varied(cells) if first.tuned_as else {}  # the mean has not played the value of any one instance

    return replace(
        first,
        cell=f"{first.key}+{len(cells) - 1}",
        environment=label,
        environment_parameters={k: v for k, v in first.settings_of("environment").items() if k not in differing},
        declared_as={kind: name for kind, name in first.declared_as.items() if kind == "agent"},
        agent_parameters={k: v for k, v in first.agent_parameters.items() if f"agent.{k}" not in chosen},
        tuned_as=tuple(label for cell in cells for label in cell.tuned_as),
        graph_files={path: name for path, name in first.graph_files.items() if path not in differing},
        frame_label="",
        instances=instances,
        replications=len(cells),
        block=1,
        learners=1,
        pooled=(),
        shared_seed="instances",  # agents are paired by instance, whatever their noise
        bound=_average_bounds([cell.bound for cell in cells]),
        more_bounds=tuple(bound for bounds in more_bounds if (bound := _average_bounds(bounds)) is not None),
        own_bounds=False,
        bound_status=combine_bound_statuses(cells),
        upper_bound=_average_if_known([cell.upper_bound for cell in cells]),
        fewest_samples=_average_if_known([cell.fewest_samples for cell in cells]),
        uniform_regret=_find_common_value(cell.uniform_regret for cell in cells),
        seconds=float(np.mean([cell.seconds for cell in cells])),
        python_replications=max(cells, key=lambda cell: cell.python_replications or 0).python_replications,
        n_learners=n_learners,
        n_arms=_find_common_value(cell.n_arms for cell in cells),
        n_features=_find_common_value(cell.n_features for cell in cells),
        assumptions={name: note for cell in cells for name, note in cell.assumptions.items()},
        arm_names=_find_common_value(cell.arm_names for cell in cells) or (),
        assignment=first.assignment if n_learners else (),
        note=_find_common_value(cell.note for cell in cells) or _summarise_notes(cells),
    )


def _average_bounds(bounds: Sequence[Bound | None]) -> Bound | None:
    """Return the mean of bounds of one kind; None unless every instance has such a bound."""
    known_bounds = [bound for bound in bounds if bound is not None]
    if len(known_bounds) < len(bounds) or len({(bound.name, bound.starts) for bound in known_bounds}) > 1:
        return None
    name = f"mean {known_bounds[0].name.removeprefix('mean ')}"
    constants = np.mean([bound.constants for bound in known_bounds], axis=0)
    is_proved = all(bound.status == "proved" for bound in known_bounds)
    return Bound(name, constants, known_bounds[0].starts, status="proved" if is_proved else "conjectured")


def _average_if_known(values: Sequence[Any]) -> float | None:
    return None if None in values else float(np.mean(values))


def _find_common_value[Value](values: Iterable[Value]) -> Value | None:
    """Return the common value, or None if the values differ."""
    distinct = set(values)
    return distinct.pop() if len(distinct) == 1 else None


def _summarise_notes(cells: Sequence[CellInfo]) -> str | None:
    """Summarise the instances' notes by quoting the first, so that averaging hides no warning."""
    cells_with_note = [cell for cell in cells if cell.note]
    if not cells_with_note:
        return None
    first = cells_with_note[0]
    return f"{len(cells_with_note)} of {len(cells)} instances have a note, such as {first.environment}: {first.note}"
