"""Marking of the users' titles in stored labels, so that tables and figures show each title as it was typed."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ...io.store.run_record import RunRecord
from ...simulation.declaring.values import format_parameters
from ...text.labels import get_parts, get_title, make_label, protect_titles, split
from .cells import CellInfo, list_class_aliases
from .swept_defaults import list_nested_specs

StoredSpec = Mapping[str, Any]  # an environment, agent or trial, as in run.json


def collect_titles(records: Collection[RunRecord]) -> set[str]:
    """Return the typed titles of runs. "UCB(c=2)" is left out if it continues what an older run shows as a sweep."""
    typed = {title for record in records for title in record.titles}
    specs = (spec for record in records for spec in (*record.environments, *record.agents, *record.trials))
    parts = (get_parts(read_title(spec, typed)) for spec in specs if spec.get("title"))
    sweeps = tuple({f"{title}(" for title, values, _ in parts if values and title not in typed})
    return {title for title in typed if not title.startswith(sweeps)}


def mark_titles(cells: Sequence[CellInfo], specs: Sequence[StoredSpec], typed: Collection[str]) -> list[CellInfo]:
    """Mark the titles in the labels of one run. ``typed`` comes from `collect_titles`."""
    titled = {spec["title"]: read_title(spec, typed) for spec in specs if spec.get("title")}
    inner_specs = (inner for spec in specs for inner in list_nested_specs(spec["parameters"].values()))
    inner_titles = {get_title(read_title(spec, typed)) for spec in inner_specs if spec.get("title")}

    def mark(label: str) -> str:
        return protect_titles(titled.get(label, label), inner_titles, after="=")

    return [replace(cell, agent=mark(cell.agent), environment=mark(cell.environment)) for cell in cells]


def read_trial_titles(record: RunRecord, typed: Collection[str]) -> dict[str, str]:
    """Return the marked label of each titled trial, by its text. A method's name or ``+lora(r=2)`` is no title."""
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
            return make_label(text[:start], text[start:])

    known = {*spec["parameters"], *spec.get("defaults", ()), *list_class_aliases("environment", spec["name"])}
    for start in starts:
        brackets = text[start:]
        if brackets.count("(") == brackets.count(")"):
            settings = [setting.partition("=") for setting in split(brackets[1:-1])]
            if text[start - 1] != " " and all(value and path.split(".")[0] in known for path, _, value in settings):
                return make_label(text[:start], brackets)
            break
    return make_label(text)
