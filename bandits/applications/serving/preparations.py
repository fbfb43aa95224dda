"""The feature preprocessing of a policy's table as plain data, for its file."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from typing import Any

import numpy as np

from ...io.tables.pairs import PairPreparation
from ...numerics.sparse_rows import SparseRows
from ...problem import Context, Preparation, Source

_FIGURES = ("mean", "sd", "low", "high")


def fits_context(table: Preparation, context: Context) -> bool:
    """Whether the contexts are those of the table, and were not replaced."""
    n_features = len(table.sources) + table.intercept
    if isinstance(table, PairPreparation):
        n_features *= len(table.items.sources) + table.items.intercept
    has_items = isinstance(table, PairPreparation)
    return context.per_arm == has_items and (context.sparse or n_features == context.n_features)


def describe_preparation(table: Preparation) -> dict[str, Any]:
    """Return a preparation as plain data."""
    facts = {name: getattr(table, name).tolist() for name in _FIGURES} | {
        "sources": [list(source) for source in table.sources],
        "intercept": table.intercept,
        "lengths": table.lengths,
        "fills": table.fills,
    }
    if table.encoder is not None:
        facts |= {"encoder": table.encoder, "probe": list(table.probe)}
    if table.hashed:
        facts["hashed"] = table.hashed
    if table.separators:
        facts["separators"] = table.separators
    if table.ones:
        facts["ones"] = [list(source) for source in table.ones]
    if isinstance(table, PairPreparation):
        facts["items"] = _describe_items(table)
    return facts


def _describe_items(table: PairPreparation) -> dict[str, Any]:
    rows = table.catalogue if isinstance(table.catalogue, SparseRows) else SparseRows.of_matrix(table.catalogue)
    return {
        "column": table.item_column,
        "preparation": describe_preparation(table.items),
        "sparse": rows is table.catalogue,
        "shape": [len(rows), rows.n_features],
        "entries": [rows.row.tolist(), rows.entries["index"].tolist(), rows.entries["value"].tolist()],
    }


def restore_preparation(facts: Mapping[str, Any]) -> Preparation:
    """Read back what `describe_preparation` returned."""
    fields = {name: value for name, value in facts.items() if name != "items"}
    fields |= {name: tuple(Source(*source) for source in facts.get(name, ())) for name in ("sources", "ones")}
    fields |= {name: np.array(facts[name], dtype=np.float64) for name in _FIGURES}
    table = Preparation(**fields)
    if "fills" not in facts:
        table = dataclasses.replace(table, fills=_means_of_numbers(table))
    if (items := facts.get("items")) is None:
        return table

    rows = SparseRows.of_entries(items["shape"], *items["entries"])
    catalogue = rows if items["sparse"] else rows.dense()
    return PairPreparation.of(table, restore_preparation(items["preparation"]), items["column"], catalogue)


def _means_of_numbers(table: Preparation) -> dict[str, float]:
    """The ``fills`` for a file of version 0.3.0, which has the mean only of columns that were standardised."""
    figures = zip(table.sources, table.mean.tolist(), table.sd.tolist(), strict=True)
    return {source.column: mean for source, mean, sd in figures if source.kind == "number" and (mean, sd) != (0, 1)}
