"""Study files: an `Experiment` in TOML. They are data, and can only name what is registered already.

    horizon = 1000
    environments = ["bernoulli(means=[0.3, 0.6])"]
    agents = ["imed", {name = "ucb1", c = 1, title = "UCB"}]
    sweep = {"bernoulli.delay" = [0, 100]}

The keys are the fields of `Experiment`, and ``sweep``. Every error names its line.
"""

from __future__ import annotations

import re
import tomllib
from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import fields
from itertools import product
from pathlib import Path
from typing import Any

from ..errors import BadParameter, UsageError, did_you_mean
from .experiment import Experiment
from .hints import coerced
from .specs import Spec, SpecKind, from_text
from .sweeps import check_count

REPLICATIONS = 100  # unless given, as in `simulate`

Keys = tuple[str | int, ...]  # the way to a value: keys of tables, and positions in lists

_FIELDS = [field.name for field in fields(Experiment) if field.name != "figures"]  # that is code
_KINDS: dict[str, SpecKind] = {"environments": "environment", "agents": "agent"}
_REQUIRED = {"environments": '["bernoulli(means=[0.3, 0.6])"]', "agents": '["ucb1", "imed"]', "horizon": "1000"}
_TYPES = {"name": str, "summary": str, "shuffle_arms": bool, "extras": Sequence[str]}  # `Experiment` checks the numbers


def read_study(path: Path) -> Experiment:
    """Read the experiment that a TOML file declares.

    Raises:
        UsageError: The file cannot be read, or has a mistake.
    """
    try:
        return _Study(path, path.read_text(encoding="utf-8-sig")).experiment()
    except OSError as error:
        raise UsageError(f"cannot read {path}: {error.strerror}") from error
    except UnicodeDecodeError as error:
        raise UsageError(f"{path} is not text in UTF-8: save it in that encoding") from error
    except (tomllib.TOMLDecodeError, RecursionError) as error:
        raise UsageError(f"{path} is not valid TOML: {error}") from error


def read_spec(kind: SpecKind, value: Any) -> Spec:
    """Read an agent or environment from text such as ``ucb1(c=1)``, or from a table of name, title and parameters."""
    if isinstance(value, str):
        if spec := from_text(kind, value.strip()):
            return spec
    elif _is_spec(value):
        given: dict[str, Any] = value | {key: read_spec("agent", v) for key, v in value.items() if _is_spec(v)}
        name = given.pop("name")
        title = given.pop("title", None)
        spec = Spec(kind, name, given)
        return spec if title is None else spec.named(title)
    name, inside = ("ucb1", "c=1") if kind == "agent" else ("bernoulli", "means=[0.3, 0.6]")
    expected = f'a name, such as name = "{name}"' if isinstance(value, dict) else f"the form {name}({inside})"
    raise BadParameter(f"an {kind} needs {expected}, got {value!r:.200}")


def _is_spec(value: Any) -> bool:
    return isinstance(value, dict) and isinstance(value.get("name"), str)


class _Study:
    """The text of a study file, and its data."""

    def __init__(self, path: Path, text: str) -> None:
        self._path = path
        self._lines = text.split("\n")
        self._data = tomllib.loads(text)
        self._sweeps = list(_leaves(self._table("sweep")))

    def experiment(self) -> Experiment:
        """Begin with what is required and add key by key, so that each error belongs to one of them."""
        given = self._fields(self._data, (), [*_FIELDS, "sweep"])
        for key, example in _REQUIRED.items():
            if key not in given:
                raise BadParameter(f"{self._path} has no {key}: add a line such as {key} = {example} at its top")
        name = re.sub(r"[^A-Za-z0-9_]+", "_", self._path.stem)
        first = {key: given[key][:1] for key in _KINDS}
        study = Experiment(name=name, horizon=1, replications=REPLICATIONS, **first)
        if "smoke" in given:
            given["smoke"] = self._fields(self._table("smoke"), ("smoke",), _FIELDS)
        for key in (key for key in _FIELDS if key in given):
            with self._at(key):
                study = study.replace(**{key: given[key]})
                if key in ("checkpoints", "every"):
                    _ = study.recorded_rounds  # checks them against the horizon
        for key in study.smoke:
            with self._at("smoke", key):
                study.shortened(**{key: study.smoke[key]})
        self._count_sweeps()
        for keys, values in self._sweeps:
            with self._at("sweep", *keys):
                study = study.sweep(".".join(keys), values)
                for spec in (*study.environments, *study.agents):
                    self._checked(spec)
        return study

    def _count_sweeps(self) -> None:
        """Refuse sweeps that multiply to too many copies of one agent or environment, before any is expanded."""
        copies: dict[str, int] = {}
        for keys, values in self._sweeps:
            target = ".".join(keys)
            if isinstance(values, list) and "," not in target:  # a joint sweep may repeat values, and counts itself
                name = target.partition(".")[0]
                copies[name] = copies.get(name, 1) * len(values)
                with self._at("sweep", *keys):
                    check_count(target, copies[name])

    def _table(self, key: str) -> dict[str, Any]:
        table = self._data.get(key, {})
        with self._at(key):
            if not isinstance(table, dict):
                raise BadParameter(f"{key} must be a table, with its entries below a line [{key}], got {table!r}")
        return table

    def _fields(self, table: Mapping[str, Any], keys: Keys, known: Sequence[str]) -> dict[str, Any]:
        """Convert the values of a table to fields of `Experiment`."""
        given = {}
        for key, value in table.items():
            with self._at(*keys, key):
                if key not in known:
                    raise BadParameter(f"unknown key '{key}'.{did_you_mean(key, known)} Use: {', '.join(known)}")
                if key in _KINDS and value == []:
                    raise BadParameter(f"{key} is empty: give at least one, as in {key} = {_REQUIRED[key]}")
                if key == "tied" and not _are_rows(value):
                    raise BadParameter(f"tied must be lists of tables, got {value!r}: a joint sweep sets it for you")
                given[key] = coerced(value, _TYPES[key], key) if key in _TYPES else value
            if key in _KINDS:
                given[key] = self._specs(_KINDS[key], value, (*keys, key))
        return given

    def _specs(self, kind: SpecKind, value: Any, keys: Keys) -> list[Spec]:
        """Read a list of agents or environments; a single one needs no list."""
        if not isinstance(value, list):
            return [self._spec(kind, value, keys)]
        return [self._spec(kind, item, (*keys, i)) for i, item in enumerate(value)]

    def _spec(self, kind: SpecKind, value: Any, keys: Keys) -> Spec:
        """An agent or environment, checked. In a table, an error belongs to the parameter that it names first."""
        try:
            return self._checked(read_spec(kind, value))
        except UsageError as error:
            table = value if isinstance(value, dict) else {}
            named = [word for word in re.findall(r"\w+", str(error).split("'", 2)[-1]) if word in table][:1]
            misplaced = set(named) & {*_FIELDS[1:]}
            remedy = " If it is a key of the experiment, move it above all tables." if misplaced else ""
            with self._at(*keys, *(named or table.keys() & {"name"})):
                raise type(error)(f"{error}{remedy}") from error

    def _checked(self, spec: Spec) -> Spec:
        """Check its name and parameters. It may lack one that a sweep is going to give it."""
        try:
            _ = spec.parameters
        except BadParameter as error:
            lacking = re.search(r"needs the parameter '(\w+)'", str(error))
            swept = {target.strip() for keys, _ in self._sweeps for target in ".".join(keys).split(",")}
            if lacking is None or f"{spec.name}.{lacking[1]}" not in swept:
                raise
        return spec

    @contextmanager
    def _at(self, *keys: str | int) -> Iterator[None]:
        """Put the file and the line of a value before the errors that are raised inside."""
        try:
            yield
        except UsageError as error:
            raise type(error)(f"{self._path}, line {_line_of(keys, self._lines)}: {error}") from error


def _leaves(table: Mapping[str, Any], keys: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Values with their keys: TOML reads ``ucb1.c = ...`` without quotes as a table in a table."""
    for key, value in table.items():
        if isinstance(value, dict):
            yield from _leaves(value, (*keys, key))
        else:
            yield (*keys, key), value


def _are_rows(tied: Any) -> bool:
    lists = isinstance(tied, list) and all(rows and isinstance(rows, list) for rows in tied)
    return lists and all(isinstance(row, dict) for rows in tied for row in rows)


def _line_of(keys: Keys, lines: Sequence[str]) -> int:
    """The line on which a value begins. tomllib keeps no positions: find the shortest start of the file that has it."""

    def has_it(length: int) -> bool:
        value: Any = _start("\n".join(lines[:length]))
        try:
            for key in keys:
                value = value[key]
        except LookupError:
            return False
        return True

    return bisect_left(range(len(lines)), True, key=has_it)


def _start(text: str) -> dict[str, Any]:
    """The data of the first lines of a valid file: close the string, the lists and the tables that are open there."""
    for depth in range(7):
        for quotes, *brackets in product(("", '"""', "'''"), *["]}"] * depth):
            with suppress(tomllib.TOMLDecodeError):
                return tomllib.loads(f"{text}\n{quotes}{''.join(brackets)}")
    return {}
