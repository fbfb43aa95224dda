"""Adapters for reading logs, and for the report."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

from ..analysis.report import document, page
from ..analysis.results.families import find_families
from ..analysis.results.identification import answer_tables, answers, select_best_arm_cells
from ..io.store.run_record import RunRecord
from ..registry import find
from ..text.html import Html
from ..text.numbers import number


def apart(log: Any, summary: Any) -> Any:
    cells = [facts.cell for facts in select_best_arm_cells(log)]
    return (answer_tables(answers(log)) if cells else []), summary[~summary["cell"].isin(cells)]


def families(cells: Any, target: str) -> Any:
    """Return a sweep with plain labels, and with matrices in place of their names."""
    sweep = find_families([replace(cell, value_names={}) for cell in cells], target)
    pairs = zip(sweep.points, cells, strict=True)
    return replace(sweep, points=[replace(p, panel=str(p.panel), curve=str(p.curve), facts=cell) for p, cell in pairs])


def find_declaration(cell: Any) -> Any:
    def find_value(attribute: str) -> Any:
        entries = filter(None, (find("environment", name) for name in cell.list_nested_names("environment")))
        values = [getattr(entry.user_class, attribute, None) for entry in entries if entry.built_in]
        return next(filter(None, [*values, vars(cell.facts).get(attribute.removeprefix("_"))]), None)

    return find_value


def as_text(table: Any) -> str:
    return str(table)


def _facts(cell: str) -> SimpleNamespace:
    """Return the metadata that a reader needs of a cell with one seed and a full log."""
    source = SimpleNamespace(cell=cell, offset=0)
    labels = {"agent": f"cell {cell}", "environment": "its environment"}
    plain: dict[str, Any] = {"block": 1, "checkpoints": None, "n_learners": None, "instances": {}}
    return SimpleNamespace(cell=cell, key=cell, sources=[source], **plain, **labels)


def tables(self: Any, cell: str, columns: Sequence[str] | None = None) -> Any:
    return self.tables(_facts(cell), columns)


def has(self: Any, cell: str, column: str) -> Any:
    return self.has(_facts(cell), column)


def build_page(
    opened: Any, facts: Mapping[str, Any], place: str, figures: Mapping[str, str], lacking: Sequence[str]
) -> Html:
    """Build the report's page. ``facts`` and ``place`` are ignored, and read from the log's folder instead."""
    return page.build_page(opened, opened.summary(), opened, figures, lacking)


def trouble(opened: Any, facts: Mapping[str, Any]) -> list[Html]:
    return document.render_failures(facts, opened.damaged)


def drawings(figures: Mapping[str, str], lacking: Sequence[str]) -> list[Html]:
    pictures = document.render_figures(figures, lacking)
    return [document.section("More figures", *pictures)] if pictures else []


def took(facts: Mapping[str, Any]) -> str:
    wall_s = RunRecord.of(facts).wall_s
    return f" in {number(wall_s, 3)} s" if wall_s else ""
