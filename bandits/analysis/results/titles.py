"""The records of stored labels, read once as a log opens. The users' titles and texts stay as they were typed."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ...io.store.run_record import RunRecord
from ...simulation.declaring.values import format_for_label, format_parameters
from ...text.label_reader import list_texts, parse_label
from ...text.labels import (
    get_title,
    list_settings,
    make_text,
    make_title,
    replace_title,
)
from .cells import CellInfo, flatten_nested, list_class_aliases
from .swept_defaults import list_nested_specs

StoredSpec = Mapping[str, Any]  # an environment, agent or trial, as in run.json


def collect_titles(records: Collection[RunRecord]) -> set[str]:
    """Return the typed titles of runs. "UCB(c=2)" is left out if it continues what an older run shows as a sweep."""
    typed = {title for record in records for title in record.titles}
    specs = (spec for record in records for spec in (*record.environments, *record.agents, *record.trials))
    labels = (read_title(spec, typed) for spec in specs if spec.get("title"))
    swept = {get_title(label) for label in labels if list_settings(label)}
    sweeps = tuple(f"{title}(" for title in swept - typed)
    return {title for title in typed if not title.startswith(sweeps)}


def mark_titles(cells: Sequence[CellInfo], specs: Sequence[StoredSpec], typed: Collection[str]) -> list[CellInfo]:
    """Give the labels of one run their records. ``typed`` comes from `collect_titles`."""
    labels = {spec["title"]: read_title(spec, typed) for spec in specs if spec.get("title")}
    inner_titles = _list_inner_titles(specs, typed)

    def read(cell: CellInfo, kind: str) -> str:
        if (text := getattr(cell, kind)) not in labels:
            labels[text] = read_label(text, cell.settings_of(kind), inner_titles)
        return labels[text]

    return [replace(cell, agent=read(cell, "agent"), environment=read(cell, "environment")) for cell in cells]


def read_trial_titles(record: RunRecord, typed: Collection[str]) -> dict[str, str]:
    """Return the label of each titled trial, by its text. A method's name or ``+lora(r=2)`` is no title."""
    added = tuple(
        f"{call['method']}({format_parameters({name: value for name, value in call.items() if name != 'method'})})"
        for call in record.added_methods
    )
    labels = {}
    for spec in record.trials:
        if spec.get("title") and not spec["title"].startswith(added):
            label = read_title(spec, typed)
            if get_title(label) != spec["parameters"].get("method"):
                labels[spec["title"]] = label
    return labels


def read_title(spec: StoredSpec, typed: Collection[str]) -> str:
    """Return a stored title as a label, in which the values that a sweep has appended are generated text.

    Older runs do not list the ``typed`` titles. There, final brackets are a sweep's if they follow no space, and have
    only parameters of the specification.
    """
    text: str = spec["title"]
    starts = [k for k, letter in enumerate(text) if k and letter == "(" and text.endswith(")")][::-1]
    for start in (len(text), *starts):
        if text[:start] in typed:
            return _join_title(spec, typed, start)

    known = {*spec["parameters"], *spec.get("defaults", ()), *list_class_aliases("environment", spec["name"])}
    for start in starts:
        brackets = text[start:]
        if brackets.count("(") == brackets.count(")"):
            label = _join_title(spec, typed, start)
            settings = list_settings(label)
            if (
                text[start - 1] != " "
                and settings
                and all(value and path.split(".")[0] in known for path, value in settings)
            ):
                return label
            break
    return make_title(text)


def read_label(text: str, parameters: Mapping[str, Any], titles: Iterable[str] = ()) -> str:
    """Return the record of a stored label without a title, given its parameters and the titles of nested ones."""
    texts = {form for value in list_texts(parameters) for form in (value, format_for_label(value), json.dumps(value))}
    return parse_label(text, [*map(make_text, texts), *titles])


def _join_title(spec: StoredSpec, typed: Collection[str], end: int) -> str:
    """Return the record of a stored title whose typed part ends at a position. The rest has the values of sweeps."""
    title, brackets = spec["title"][:end], spec["title"][end:]
    values = read_label(f"_{brackets}", flatten_nested(spec["parameters"]), _list_inner_titles([spec], typed))
    return replace_title(values, title) if list_settings(values) else make_title(spec["title"])


def _list_inner_titles(specs: Sequence[StoredSpec], typed: Collection[str]) -> set[str]:
    inner_specs = (inner for spec in specs for inner in list_nested_specs(spec["parameters"].values()))
    return {get_title(read_title(spec, typed)) for spec in inner_specs if spec.get("title")}
