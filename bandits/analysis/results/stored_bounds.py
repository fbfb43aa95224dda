"""The bounds on regret in a row of cells.parquet, each with its status.

Runs of releases up to 0.6.0 store no status. Their conjectures are recognised by name.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any

import numpy as np

from ...protocol import Bound, BoundStatus

Row = Mapping[str, Any]

_CONJECTURED_LOWER_BOUNDS = (
    "cascade bound",
    "position bound",
    "lower bound, context unaware",
    "bound for arms as tips (derived)",
)
_CONJECTURED_UPPER_BOUNDS = ("gosine_context_unaware", "gosine_context_aware", "same_bandit_gosine")
_CHANGING_GRAPHS = re.compile(r"""\bgraphs(?:": |=)[\[(]""")  # a list of graphs, also in a nested environment


def read_main_bound(row: Row) -> Bound | None:
    """Return the lower bound for all agents; None if the bound is unknown, or differs between replications."""
    if row["bound_constants"] is None:
        return None

    allocation = row.get("bound_allocation")  # older runs have no such column
    if allocation is not None:
        allocation = np.array(allocation, dtype=float)
    constants = np.array(row["bound_constants"], dtype=float)
    return Bound(row["bound_name"], constants, tuple(row["bound_starts"]), allocation, read_bound_status(row))


def read_more_bounds(row: Row) -> tuple[Bound, ...]:
    """Return the lower bounds that hold only for some agents."""
    bounds = []
    for stored in json.loads(row.get("more_bounds") or "[]"):
        status = _read_status(stored.get("status"), stored["name"] in _CONJECTURED_LOWER_BOUNDS)
        bounds.append(Bound(stored["name"], np.array(stored["constants"]), tuple(stored["starts"]), status=status))
    return tuple(bounds)


def read_bound_status(row: Row) -> BoundStatus:
    """Return the status of the main lower bound."""
    has_changing_graphs = bool(_CHANGING_GRAPHS.search(row["environment_parameters"]))
    return _read_status(row.get("bound_status"), has_changing_graphs or row["bound_name"] in _CONJECTURED_LOWER_BOUNDS)


def read_upper_bound_status(row: Row) -> BoundStatus:
    """Return the status of the agent's upper bound."""
    return _read_status(row.get("upper_bound_status"), row["agent_name"] in _CONJECTURED_UPPER_BOUNDS)


def _read_status(stored: BoundStatus | None, is_known_conjecture: bool) -> BoundStatus:
    if stored is not None:
        return stored
    return "conjectured" if is_known_conjecture else "proved"
