"""Results as people read them: tables of text, which the command line, notebooks and `repr` each lay out their way."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ..errors import UnknownName
from ..registry import lookup
from ..statistics.comparison import LARGER_IS_BETTER
from ..text.html import Html, html, joined
from ..text.numbers import interval, number
from ..text.tables import TextTable
from ..text.wording import count
from .cells import CellFacts

if TYPE_CHECKING:
    import pandas as pd

__all__ = [
    "as_html",
    "environment_notes",
    "pivot_tables",
    "summary_notes",
    "summary_tables",
    "too_good",
]


def summary_tables(summary: pd.DataFrame, column: str = "regret") -> list[TextTable]:
    """`Log.summary` as one table for each environment and number of rounds, the best agent first.

    Args:
        summary: The summary.
        column: The log column that it summarises.
    """
    return [
        _of_environment(str(environment), rows, column)
        for (environment, _), rows in summary.groupby(["environment", "t"], sort=False)
    ]


def _of_environment(environment: str, rows: pd.DataFrame, column: str) -> TextTable:
    t, n = int(rows["t"].iloc[0]), int(rows["replications"].max())
    rows = rows.sort_values(column, ascending=column not in LARGER_IS_BETTER)
    names = [
        row.agent if row.replications == n else f"{row.agent} ({row.replications} of {count(n, 'replication')})"
        for row in rows.itertuples()
    ]
    columns = {
        "agent": names,
        f"mean {column.replace('_', ' ')}": [number(value) for value in rows[column]],
        "95 % interval": list(map(interval, rows["low"], rows["high"])),
    }
    bound = ""
    if rows["bound"].notna().any():
        bound = f"; {rows['bound_name'].iloc[0]}: {number(float(rows['bound'].iloc[0]))}"
        columns["ratio to bound"] = [number(value, 3) for value in rows["ratio"]]
    if rows["run_steps_per_s"].notna().any():
        columns["M rounds/s"] = [number(value / 1e6, 3) for value in rows["run_steps_per_s"]]
    title = f"{environment}   T = {t:,}, {count(n, 'replication')}{bound}"
    return TextTable.of(title, columns)


def pivot_tables(pivot: pd.DataFrame, what: str) -> list[TextTable]:
    """`Log.pivot` as one table for each environment; ``what`` says which means they are."""
    return [
        TextTable(
            f"{environment}   {what}, by {pivot.columns.name}",
            ["agent", *map(str, pivot.columns)],
            [[str(agent), *map(number, row)] for (_, agent), row in zip(rows.index, rows.to_numpy(), strict=True)],
        )
        for environment, rows in pivot.groupby(level="environment", sort=False)
    ]


def summary_notes(summary: pd.DataFrame, cells: Sequence[CellFacts]) -> list[str]:
    """What to know when reading the summary: what the intervals mean, and agents whose regret is too good."""
    bounded = " The bound is asymptotic: at finite T, regret can be lower." * bool(summary["bound"].notna().any())
    line = f"Intervals are for the mean over replications (Student's t).{bounded}"
    return [line, *environment_notes(cells), *too_good(summary, cells)]


def environment_notes(cells: Sequence[CellFacts]) -> list[str]:
    """What one must know of the environments to read their results, each line once."""
    return list(dict.fromkeys(facts.note for facts in cells if facts.note))


def too_good(summary: pd.DataFrame, cells: Sequence[CellFacts]) -> list[str]:
    """A line about agents that only ever played the best arm, oracles aside, where there was a worse one."""
    if "regret" not in summary:
        return []
    perfect = set(summary[(summary["regret"] == 0) & (summary["bound"] != 0)]["cell"])
    agents = dict.fromkeys(facts.agent for facts in cells if facts.cell in perfect and not _is_oracle(facts))
    line = (
        f"No regret at all: {', '.join(agents)}. This also happens if an agent always plays the same arm, and "
        "that arm is the best. To check, run with --shuffle-arms (in Python: shuffle_arms=True)."
    )
    return [line] if agents else []


def _is_oracle(facts: CellFacts) -> bool:
    try:
        return lookup("agent", facts.agent_name).abilities.is_oracle
    except UnknownName:  # from a plug-in that is not loaded
        return False


def as_html(table: TextTable) -> Html:
    """The same for a notebook, whose own style it takes."""
    return html(
        "<p><b>{title}</b></p><table><thead><tr>{heads}</tr></thead><tbody>{rows}</tbody></table>",
        title=table.title,
        heads=joined(html("<th>{head}</th>", head=head) for head in table.columns),
        rows=joined(
            html("<tr>{cells}</tr>", cells=joined(html("<td>{cell}</td>", cell=cell) for cell in row))
            for row in table.rows
        ),
    )
