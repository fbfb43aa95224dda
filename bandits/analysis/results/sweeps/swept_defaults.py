"""The played values of parameters that a cell's key omits.

A key omits some parameters at their defaults, so that the keys of earlier releases stay: ``later_parameters``, the
parameters of a plain class without a star, the delay model, and the options of a neural method. A *swept default* is
such a parameter that another cell of the same class states, or that another agent or trial sweeps. The analysis adds
these defaults and no others, because runs up to release 0.14.0 do not record them, and a constant default would set
their cells apart from newer cells.
"""

import json
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache
from typing import Any, Literal, NamedTuple

from ....errors import BanditsError
from ....registry import find
from ....simulation.specs.parameters import DELAY_DEFAULTS, list_defaults
from ....simulation.specs.spec.texts import format_nested
from ....simulation.specs.values import read_call
from ....store.run_record import RunRecord
from ..cells import CellInfo, flatten_nested
from ..trials.variants import TrialFacts, flatten_options

Kind = Literal["agent", "environment", "trial"]
_OPTIONS = "options"  # the parameter of a trial that has the options of its method
_UNKNOWN = object()
_ABSENT = object()


class _Declaration(NamedTuple):
    """An agent, environment or trial of a run.

    Attributes:
        stated: The parameters of the key, by path. The path "" has the registered name, and the path of a nested class
            or of a method's options has that name.
        played: All parameters, by path; None if the run does not record them.
        run: The run folder.
        plain_names: The registered names that are known to be users' plain classes.
    """

    stated: dict[str, Any]
    played: dict[str, Any] | None
    run: str
    plain_names: frozenset[str] = frozenset()

    def name_owner(self, path: str) -> str:
        """Return the registered name of the class or method that a path leads into; empty if there is none."""
        owner = self.stated.get(path.rpartition(".")[0])
        return owner if isinstance(owner, str) else ""

    def list_omitted(self, paths: Iterable[tuple[str, str]]) -> list[str]:
        """Return those paths, each given with its owner, that lead into the same class here but are not stated."""
        return [path for path, owner in paths if path not in self.stated and self.name_owner(path) == owner]


def add_swept_defaults(
    cells: Sequence[CellInfo], rows: Iterable[Mapping[str, Any]], records: Mapping[str, RunRecord]
) -> list[CellInfo]:
    """Add the swept defaults to the parameters of cells, given their rows of cells.parquet and each run.json."""
    by_key = {row["cell"]: row for row in sorted(rows, key=lambda row: bool(row.get("agent_key_parameters")))}
    completed = list(cells)
    kinds: tuple[Kind, ...] = ("agent", "environment")
    for kind in kinds:
        # Agents of separate groups may share a label.
        labels = [(by_key[cell.key][kind], kind == "agent" and by_key[cell.key]["agent_parameters"]) for cell in cells]
        identities = [(cell.run, cell.name_of(kind), label) for cell, label in zip(cells, labels, strict=True)]
        distinct = dict(zip(identities, cells, strict=True))
        declarations = [_read_declaration(cell, kind, by_key[cell.key]) for cell in distinct.values()]
        defaults = dict(zip(distinct, _find_swept_defaults(kind, declarations, records), strict=True))
        completed = [_add_to_cell(cell, kind, defaults[key]) for cell, key in zip(completed, identities, strict=True)]

    if any(cell.environment_parameters.get("n_bandits") for cell in cells):
        for k, cell in enumerate(completed):  # a team that leaves M open has played the M of its assignment
            if cell.n_bandits and cell.environment_parameters.get("n_bandits", _ABSENT) is None:
                completed[k] = _add_to_cell(cell, "environment", {"n_bandits": cell.n_bandits})
    return completed


def add_swept_trial_defaults(
    trials: Sequence[TrialFacts], played: Sequence[Mapping[str, Any] | None], records: Mapping[str, RunRecord]
) -> list[TrialFacts]:
    """Give trials their swept defaults. ``played`` has all parameters of each trial, if its run records them."""
    declarations = list(map(_declare_trial, trials, played))

    completed = []
    for trial, defaults in zip(trials, _find_swept_defaults("trial", declarations, records), strict=True):
        by_name = {path.removeprefix(f"{_OPTIONS}."): value for path, value in defaults.items()}
        known = {name: value for name, value in by_name.items() if value is not _UNKNOWN}
        completed.append(replace(trial, defaults=known, unknown=tuple(by_name.keys() - known.keys())))
    return completed


def find_unrecorded_option(trial: TrialFacts, name: str) -> dict[str, Any]:
    """Return the default of an option by its name, if the trial plays a built-in method with that option."""
    value = _find_default_option(_declare_trial(trial), name)
    return {} if value is _UNKNOWN else {name: value}


def _read_declaration(cell: CellInfo, kind: str, row: Mapping[str, Any]) -> _Declaration:
    stated = cell.settings_of(kind) | {"": cell.name_of(kind)}
    played = None
    if row.get(f"{kind}_key_parameters"):
        played = flatten_nested(json.loads(row[f"{kind}_parameters"]))
    return _Declaration(stated, played, cell.run, frozenset(json.loads(row.get("bindings") or "{}")))


def _declare_trial(trial: TrialFacts, played: Mapping[str, Any] | None = None) -> _Declaration:
    owners = {"": trial.trial_name, _OPTIONS: str(trial.parameters.get("method", trial.trial_name))}
    played_paths = None if played is None else flatten_options(played)
    return _Declaration(owners | flatten_options(trial.parameters), played_paths, trial.run)


def _find_swept_defaults(
    kind: Kind, declarations: Sequence[_Declaration], records: Mapping[str, RunRecord]
) -> list[dict[str, Any]]:
    """Return the swept defaults of each declaration, by path. A value that nothing tells is `_UNKNOWN`."""
    stated_paths: dict[str, dict[tuple[str, str], None]] = {}  # by registered name: each path with its owner
    for declaration in declarations:
        paths = stated_paths.setdefault(declaration.stated[""], {})
        paths |= {(path, declaration.name_owner(path)): None for path in declaration.stated if path != "version"}
    omitted = [declaration.list_omitted(stated_paths[declaration.stated[""]]) for declaration in declarations]
    swept_paths = dict.fromkeys(path for paths in omitted for path in paths)
    if kind != "environment":  # the row of a baseline states its value of the parameter that another class sweeps
        values = {(one.stated[""], path, repr(value)) for one in declarations for path, value in one.stated.items()}
        counts = Counter((name, path) for name, path, _ in sorted(values) if path != "version")
        swept_paths |= {path: None for (_, path), n_values in counts.items() if n_values > 1}

    @cache
    def find_given(run: str, owner: str, name: str) -> Any:
        return _find_given_default(records[run], declarations, owner, name) if run in records else _UNKNOWN

    all_defaults = []
    for declaration, own_paths in zip(declarations, omitted, strict=True):
        defaults = {}
        for path in swept_paths:  # also those of other classes, so that a column has all played values
            if path in declaration.stated or not (owner := declaration.name_owner(path)):
                continue
            value = _find_default(kind, declaration, path, imports=path in own_paths)
            if value is _UNKNOWN:
                value = find_given(declaration.run, owner, path.rpartition(".")[2])
            if value is not _ABSENT and (value is not _UNKNOWN or path in own_paths):
                defaults[path] = value
        all_defaults.append(defaults)
    return all_defaults


def _find_default(kind: Kind, declaration: _Declaration, path: str, *, imports: bool) -> Any:
    """Return a default from cells.parquet or from a built-in class. ``imports`` allows the import of a library."""
    name = path.rpartition(".")[2]
    recorded = (declaration.played or {}).get(path, _UNKNOWN)
    if kind == "trial" and name != path:
        return _find_default_option(declaration, name) if recorded is _UNKNOWN and imports else recorded

    owner = declaration.name_owner(path)
    if owner not in declaration.plain_names and (entry := find(kind, owner)) and entry.built_in:
        if name in getattr(entry.target, "naming_parameters", ()):  # these change no result
            return _ABSENT
        if declaration.played is None:
            recorded = (list_defaults(entry) | getattr(entry.target, "former_defaults", {})).get(name, _UNKNOWN)
    if recorded is not _UNKNOWN:
        return recorded

    if kind == "environment" and name in DELAY_DEFAULTS:
        is_in_other_layer = any(other.rpartition(".")[2] == name for other in declaration.stated)
        return _ABSENT if is_in_other_layer else DELAY_DEFAULTS[name]
    return _UNKNOWN if declaration.played is None else _ABSENT


def _find_default_option(declaration: _Declaration, name: str) -> Any:
    """Return the default of an option of a built-in method."""
    entry = find("trial", declaration.stated[""])
    if entry is None or not entry.built_in or not hasattr(entry.target, "_list_default_options"):
        return _UNKNOWN

    parameters = {path: value for path, value in declaration.stated.items() if path and "." not in path}
    options = {path.partition(".")[2]: value for path, value in declaration.stated.items() if "." in path}
    with suppress(BanditsError, ImportError, KeyError, TypeError, ValueError):  # the method or its library is not here
        trial = entry.target(**parameters | {_OPTIONS: options or None})
        if (method := trial.require_method(parameters["method"])).function.__module__.startswith("bandits."):
            return trial._list_default_options(method, [name]).get(name, _UNKNOWN)
    return _UNKNOWN


def _find_given_default(record: RunRecord, declarations: Sequence[_Declaration], owner: str, name: str) -> Any:
    """Return the one value that run.json gives a parameter, and that no key has: the key omits it as the default."""
    specs = list_nested_specs([*record.environments, *record.agents, *record.trials])
    given = [spec["parameters"] for spec in specs if spec["name"] == owner]
    if (record.left_out or record.is_archive) and not all(name in parameters for parameters in given):
        return _UNKNOWN  # the value may be that of a cell which the run lacks

    in_keys = [
        value
        for declaration in declarations
        for path, value in declaration.stated.items()
        if path.rpartition(".")[2] == name and declaration.name_owner(path) == owner
    ]
    values = [parameters[name] for parameters in given if name in parameters and parameters[name] not in in_keys]
    return values[0] if values and values.count(values[0]) == len(values) else _UNKNOWN


def list_nested_specs(values: Iterable[Any]) -> Iterator[Mapping[str, Any]]:
    """Yield the stored agents, environments and trials among some values, and those inside them."""
    for value in values:
        if isinstance(value, Mapping) and isinstance(value.get("parameters"), Mapping) and "name" in value:
            yield value
            yield from list_nested_specs(value["parameters"].values())


def _add_to_cell(cell: CellInfo, kind: str, defaults: Mapping[str, Any]) -> CellInfo:
    for path, value in defaults.items():
        changes: dict[str, Any] = {"unknown": (*cell.unknown, f"{kind}.{path}")}
        if value is not _UNKNOWN:
            parameters = _insert_value(cell.parameters_of(kind), path, value)
            changes = {f"{kind}_parameters": parameters, "defaults": {**cell.defaults, f"{kind}.{path}": value}}
        cell = replace(cell, **changes)
    return cell


def _insert_value(parameters: Mapping[str, Any], path: str, value: Any) -> dict[str, Any]:
    """Return parameters with one more value. A path such as ``of.gap`` leads into the text of a nested class."""
    name, dot, rest = path.partition(".")
    if dot:
        inner_name, inner = read_call(parameters[name])
        value = format_nested(inner_name, _insert_value(inner, rest, value))
    return {**parameters, name: value}
