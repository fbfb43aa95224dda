"""Parameter sweeps: expand a specification into one copy for each value. Copies are counted before they are made."""

from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Mapping, Sequence
from itertools import islice, product
from typing import Any

from ...errors import BadParameter, did_you_mean
from .parameters import outline_value
from .spec.entry import is_user_defined
from .spec.nesting import INNER
from .spec.specification import Spec
from .values import to_json_data

MAX_CELLS = 20_000  # each cell has a file, and a row in every table
DIGESTS = ("digest", "embedding")  # the parameters that an environment computes from its file ``data``

Rows = Sequence[Mapping[str, Any]]  # each row of a sweep has a value for each target, ``name.parameter``

_REMEDY = "sweep fewer values, or split them over several runs, which 'bandits show' reads together"
_HORIZON_REMEDY = "use --horizon, with one run for each value, and give all runs to 'bandits show'"
_SIZES = {
    "horizon": _HORIZON_REMEDY,
    "T": _HORIZON_REMEDY,
    "replications": "use --replications",
    "seed": "use --seed for one seed, and --replications for several",
}


def parse_sweep(target: str, values: Any) -> list[dict[str, Any]]:
    """Return the rows of a sweep, whose target may name several parameters with commas between them."""
    value_list = []
    if _is_list(values) and not isinstance(values, Mapping):
        value_list = list(islice(values, MAX_CELLS + 1))
    if not value_list:
        raise BadParameter(f"sweep of {target}: give a list of values, got {values!r}")
    if len(value_list) > MAX_CELLS:
        raise BadParameter(f"sweep of {target} has more values than the limit of {MAX_CELLS:,} cells: {_REMEDY}")
    return make_sweep_rows([name.strip() for name in target.split(",")], value_list)


def make_sweep_rows(targets: Sequence[str], values: Sequence[Any]) -> list[dict[str, Any]]:
    """Return a row for each value of a sweep. With several targets, a value is a list, or is shared by all."""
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
    """Refuse a target that is not ``name.parameter`` with a known name. ``kinds`` is for the message."""
    for target in targets:
        name, dot, parameter = target.partition(".")
        if target in _SIZES:
            raise BadParameter(f"'{target}' belongs to the whole experiment, and to no {kinds}: {_SIZES[target]}")
        if not dot or not all(map(str.isidentifier, parameter.split("."))):
            raise BadParameter(f"'{target}' is not of the form name.parameter, such as {example}")
        if name not in names:
            raise BadParameter(f"this experiment has no {kinds} '{name}'.{did_you_mean(name, names)}")


def check_count(target: str, copies: int) -> None:
    """Refuse a sweep that makes more agents, environments or trials than a run can have cells."""
    if copies > MAX_CELLS:
        raise BadParameter(
            f"sweep of {target} makes {copies:,} combinations, but the limit is {MAX_CELLS:,}: {_REMEDY}"
        )


def check_pairs(name: str, tied: Sequence[Rows], environments: Sequence[Spec], agents: Sequence[Spec]) -> None:
    """Refuse an experiment with more than `MAX_CELLS` pairs that are to play, or with two pairs of one label."""
    _check_shared_titles(environments, agents)
    if len(environments) * len(agents) <= MAX_CELLS:
        return
    pairs = (pair for pair in product(environments, agents) if should_play(tied, *pair))
    if next(islice(pairs, MAX_CELLS, None), None):
        raise BadParameter(
            f"'{name}' has {len(agents):,} agents on {len(environments):,} environments, but the limit is "
            f"{MAX_CELLS:,} pairs: {_REMEDY}"
        )


def _check_shared_titles(environments: Sequence[Spec], agents: Sequence[Spec]) -> None:
    """Refuse an environment on which two agents of separate groups meet under one title."""
    distinct = {id(spec): spec for spec in agents if spec.title and spec.groups}.values()
    title_counts = Counter(spec.title for spec in distinct)
    namesakes = [spec for spec in distinct if title_counts[spec.title] > 1]
    for environment in environments if namesakes else ():
        for title, n_players in Counter(spec.title for spec in namesakes if spec.meets(environment)).items():
            if n_players > 1:
                raise BadParameter(
                    f"{n_players} agents on {environment.label} are called '{title}': put the environment into the "
                    "group of one agent, or give each agent its own title"
                )


def expand_specs(specs: Sequence[Spec], rows: Rows) -> list[Spec]:
    """Return the copies of all specifications for the rows of a sweep.

    Raises:
        BadParameter: There would be more than `MAX_CELLS` copies.
    """
    by_targets = Counter(tuple(find_paths(spec, rows[0])) for spec in specs)
    copies = 0
    for targets, count in by_targets.items():
        copies += count * len({make_hashable([row[target] for target in targets]) for row in rows})
    check_count(", ".join(rows[0]), copies)
    return [copy for spec in specs for copy in expand_spec(spec, rows)]


def _number_equal_titles(copies: list[Spec]) -> list[Spec]:
    """Number the copies if different values give one title, which abbreviates long lists and matrices."""
    titles = {copy.title for copy in copies}
    if None in titles or len(titles) == len(copies):
        return copies
    if len({repr(to_json_data(copy.given)) for copy in copies}) < len(copies):  # a repeated value is refused later
        return copies
    return [copy.named(f"{copy.title} #{number}") for number, copy in enumerate(copies, start=1)]


def expand_spec(spec: Spec, rows: Sequence[Mapping[str, Any]]) -> list[Spec]:
    """Return a copy of a specification for each row, or only the original if no target concerns it."""
    paths = find_paths(spec, rows[0])
    if not paths:
        return [spec]

    copies = [spec.with_parameters(**{path: row[target] for target, path in paths.items()}) for row in rows]
    if len(rows[0]) == 1:
        return _number_equal_titles(copies)

    distinct: dict[Hashable, Spec] = {}  # the rows of a joint sweep may differ for other specifications only
    for copy in copies:
        distinct.setdefault(make_hashable(copy), copy)
    _check_rows_differ(distinct.values(), paths.values())
    return _number_equal_titles(list(distinct.values()))


def _check_rows_differ(copies: Collection[Spec], paths: Collection[str]) -> None:
    """Refuse copies that a joint sweep cannot tell apart: it pairs by the stored value, which has only the edges."""
    owners = ([find_owner(copy, path) for path in paths] for copy in copies)
    rows = {make_hashable([[owner.given.get(name), owner.types.get(name)] for owner, name in row]) for row in owners}
    if len(rows) < len(copies):
        raise BadParameter(
            f"two values of {', '.join(paths)} in a joint sweep differ only in directions, weights or names: give each "
            "environment its own agents with in_group"
        )


def find_paths(spec: Spec, targets: Iterable[str]) -> dict[str, str]:
    """Return the targets that concern a specification, each with the path of its parameter, such as ``of.n_arms``."""
    names = [layer.name for layer in spec.layers]
    paths = {}
    for target in targets:
        name, _, parameter = target.partition(".")
        if name in names:
            paths[target] = f"{INNER}." * names.index(name) + parameter
        elif name == "*" and spec.takes(parameter):
            paths[target] = parameter
    return paths


def find_owner(spec: Spec, path: str) -> tuple[Spec, str]:
    """Return the nested specification that a path leads to, and the rest of the path."""
    name, dot, rest = path.partition(".")
    inner = spec.given.get(name)
    if dot and isinstance(inner, Spec):
        return find_owner(inner, rest)
    return (spec, path)


def list_merged_specs(specs: Sequence[Spec], targets: Sequence[str]) -> list[tuple[Spec, Spec]]:
    """Return each specification that differs from an earlier one only in the targets, with that earlier one."""
    firsts = _find_first_alike(specs, targets)
    return [(spec, specs[first]) for i, (spec, first) in enumerate(zip(specs, firsts, strict=True)) if first != i]


def drop_swept_duplicates(specs: Sequence[Spec], targets: Sequence[str]) -> list[Spec]:
    """Drop each specification that differs from an earlier one only in parameters among the targets."""
    return [specs[first] for first in dict.fromkeys(_find_first_alike(specs, targets))]


def _find_first_alike(specs: Sequence[Spec], targets: Sequence[str]) -> list[int]:
    explicit_targets = [target for target in targets if not target.startswith("*.")]
    firsts: dict[Hashable, int] = {}
    paths = (find_paths(spec, explicit_targets).values() for spec in specs)
    keys = (_hash_without(spec, own) if own else i for i, (spec, own) in enumerate(zip(specs, paths, strict=True)))
    return [firsts.setdefault(key, i) for i, key in enumerate(keys)]


def _hash_without(spec: Spec, paths: Collection[str]) -> Hashable:
    """Return a hashable key that is equal for specifications that differ only in the parameters at these paths."""
    if spec.kind == "environment" and "data" in paths and not is_user_defined(spec):
        paths = [*paths, *DIGESTS]
    rest = {}
    for name, value in spec.given.items():
        inner_paths = [path.partition(".")[2] for path in paths if path.startswith(f"{name}.")]
        if inner_paths and isinstance(value, Spec):
            value = _hash_without(value, inner_paths)
        if name not in paths:
            rest[name] = [value, spec.types.get(name)]
    return spec.name, spec.groups, make_hashable(rest)


def make_hashable(value: Any) -> Hashable:
    """Return a hashable key that is equal for equal values, so that duplicates are found in linear time."""
    if isinstance(value, Spec):
        return (value.name, value.title, value.version, value.groups, make_hashable([value.given, value.types]))
    if isinstance(value, Mapping):
        return frozenset((key, make_hashable(item)) for key, item in value.items())
    if isinstance(value, list | tuple):
        return tuple(map(make_hashable, value))
    return value if isinstance(value, Hashable) else id(value)


def write_row(row: Mapping[str, Any], specs: Sequence[Spec]) -> dict[str, Any]:
    """Return a row of a joint sweep as the data that its agents and environments store, for `should_play`."""
    return dict(to_json_data({target: _write_value(row, target, specs) for target in row}))


def _write_value(row: Mapping[str, Any], target: str, specs: Sequence[Spec]) -> Any:
    """Return a value as the copies for its row store it, such as a graph's edges, or means in the order of the arms."""
    value = row[target]
    candidates = []
    for spec in specs:
        for path in find_paths(spec, [target]).values():
            owner, parameter = find_owner(spec, path)
            if owner.types.get(parameter):
                return outline_value(value)
            if isinstance(stored := owner.given.get(parameter), list | dict | str):
                candidates.append((spec, path, make_hashable(stored), stored))

    if isinstance(value, list | str) and any(key == make_hashable(value) for _, _, key, _ in candidates):
        return value  # as when the row is read from a run
    for spec, path, key, stored in candidates:
        (copy,) = expand_spec(spec, [row])
        owner, parameter = find_owner(copy, path)
        if make_hashable(owner.given.get(parameter)) == key:
            return stored
    return value


def should_play(tied: Sequence[Sequence[Mapping[str, Any]]], environment: Spec, agent: Spec) -> bool:
    """Return whether a pair plays: its groups must be compatible, and it must match one row of each joint sweep."""
    if not agent.meets(environment):
        return False
    return all(any(_has_values(environment, row) and _has_values(agent, row) for row in rows) for rows in tied)


def is_in_no_row(tied: Sequence[Rows], spec: Spec) -> bool:
    """Return whether a joint sweep has no row with the values of an agent or environment, which thus never plays."""
    return not all(any(_has_values(spec, row) for row in rows) for rows in tied)


def _has_values(spec: Spec, row: Mapping[str, Any]) -> bool:
    """Return whether the given parameters of a specification agree with a row of a joint sweep."""
    for target, path in find_paths(spec, row).items():
        owner, parameter = find_owner(spec, path)
        if parameter not in owner.given:
            continue
        value = owner.given[parameter]
        if isinstance(value, Spec):  # the row may have the spec as text
            agrees = owner.with_parameters(**{parameter: row[target]}).given[parameter] == value
        else:
            agrees = to_json_data(value) == row[target]
        if not agrees:
            return False
    return True
