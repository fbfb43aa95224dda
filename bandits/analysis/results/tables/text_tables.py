"""Results as text tables, which the command line, notebooks and `repr` each lay out in their own way."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from math import isnan, nan
from typing import TYPE_CHECKING, Any

from ....registry import find
from ....text.html import Html, html, join_html
from ....text.labels import add_prefix, round_labels, shorten_paths
from ....text.numbers import interval, number
from ....text.tables import TextTable
from ....text.wording import count
from ...statistics.comparison import cost_sign
from ..caveats.linear_regret import note_linear_regret
from ..cells import CellInfo, expand_instances, name_units
from ..goals import choose_criterion
from ..grouping import group_by
from ..records import Records
from ..sweeps.tuned_agents import describe_tuned_agents
from .identification import answer_tables, answers, select_best_arm_cells
from .running_time import describe_running_time, select_timed_cells
from .summaries import SENT, summary_rows

if TYPE_CHECKING:
    import pandas as pd


type Summary = pd.DataFrame | Sequence[Mapping[str, Any]]
"""`Log.summary`, or its rows: to import pandas takes as long as to read a million replications."""


def _to_rows(summary: Summary) -> Sequence[Mapping[Any, Any]]:
    if isinstance(summary, Sequence):
        return summary
    return list(summary.to_dict("records"))


def tables_and_notes(log: Records, summary: Summary, column: str) -> tuple[list[TextTable], list[str]]:
    """Return the tables of a summary, and their notes. Best-arm agents have a table of their answers."""
    stopping_keys = set()
    if column == "regret":
        stopping_keys = {cell.key for cell in select_best_arm_cells(log)}
    rows = [row for row in _to_rows(summary) if row["cell"] not in stopping_keys]
    rounds = {row["t"] for row in _to_rows(summary)}
    at = rounds.pop() if len(rounds) == 1 else None
    best_arm = answer_tables(answers(log, at), log) if stopping_keys else []
    notes = [*note_linear_regret(log, column, at), *summary_notes(rows, log.cells)]
    notes += describe_running_time(log, select_timed_cells(log, column))
    if any(row.get("answered") for row in _to_rows(summary)):
        notes.append("An answer ends its replication, and later rounds add no reward or regret.")
    return [*best_arm, *summary_tables(rows, column, log.cells)], notes


def leading_tables(log: Records, at: int | None = None, *, speed: bool = True) -> tuple[list[TextTable], list[str]]:
    """Return `tables_and_notes`, summarising each environment by its declared metric."""
    tables = []
    notes = []
    for part in log.by_metric():
        rows = summary_rows(part, at, column=part.column())
        if not speed:
            rows = [row | {"run_steps_per_s": nan} for row in rows]
        part_tables, part_notes = tables_and_notes(part, rows, part.column())
        tables += part_tables
        notes += part_notes
    return tables, list(dict.fromkeys(notes))


def summary_tables(summary: Summary, column: str = "regret", cells: Sequence[CellInfo] = ()) -> list[TextTable]:
    """Format a summary as one table for each environment and round, with the best agent first.

    ``cells`` know the direction and the full name of the column. By default, the column's name decides.
    """
    sign = choose_criterion(cells, column).sign if cells else cost_sign(column)
    quantities = {cell.environment: cell.name_quantity(column) for cell in cells}
    groups = group_by(_to_rows(summary), lambda row: (row["environment"], row["t"]))
    return [_build_environment_table(rows, column, sign, quantities.get(key[0])) for key, rows in groups.items()]


def _build_environment_table(
    rows: Sequence[Mapping[str, Any]], column: str, sign: float, quantity: str | None
) -> TextTable:
    rows = sorted(rows, key=lambda row: (isnan(row[column]), sign * row[column]))
    best = rows[0]
    n = max(row["replications"] for row in rows)
    units = count(n, best.get("unit", "replication"))
    names = []
    for row in rows:
        name = row["agent"]
        if row["replications"] < n:
            name += f" ({row['replications']} of {units})"
        names.append(name)

    if column == "optimal":
        heading = "% optimal action"
        unit = 100
    else:
        heading = f"mean {quantity or column.replace('_', ' ')}"
        unit = 1
    columns = {
        "agent": names,
        heading: [number(unit * row[column]) for row in rows],
        "95 % interval": [interval(unit * row["low"], unit * row["high"]) for row in rows],
    }

    title = f"{best['environment']}   T = {best['t']:,}, {units}"
    columns |= format_worst_learner(rows)
    if rows_with_bound := [row for row in rows if not isnan(row["bound"])]:
        title += f"; {rows_with_bound[0]['bound_name']}: {number(rows_with_bound[0]['bound'])}"
        columns["ratio to bound"] = [number(row["ratio"], 3) for row in rows]
    columns |= format_share_of_uniform(rows)
    if communication := format_communication(rows, column):
        columns |= communication
    elif not all(isnan(row["run_steps_per_s"]) for row in rows):
        columns["M rounds/s"] = [number(row["run_steps_per_s"] / 1e6, 3) for row in rows]
    return TextTable.of(title, columns)


def name_ratio_column(summary: Summary) -> str:
    """Return the heading of regret divided by the bound, for a table whose title does not name the bound."""
    if any(str(row.get("bound_name")).startswith("conjectured") for row in _to_rows(summary)):
        return "ratio to conjectured bound"
    return "ratio to bound"


def format_communication(summary: Summary, column: str) -> dict[str, list[str]]:
    """Return columns of the mean messages and bits, beside the summarised ``column``; empty without a network."""
    rows = _to_rows(summary)
    costs = [cost for cost in SENT if cost != column and not all(isnan(row.get(cost, nan)) for row in rows)]
    return {cost: ["-" if isnan(row[cost]) else f"{row[cost]:,.0f}" for row in rows] for cost in costs}


def format_worst_learner(summary: Summary) -> dict[str, list[str]]:
    """Return a column of the worst learner's regret, with its interval; empty if that regret is not logged."""
    return _format_extra_column(summary, "worst_regret", "worst learner")


def format_share_of_uniform(summary: Summary) -> dict[str, list[str]]:
    """Return a column of regret, with its interval, as a percentage of uniform play's; empty if unknown."""
    return _format_extra_column(summary, "share_of_uniform", "% of uniform", factor=100)


def _format_extra_column(summary: Summary, name: str, heading: str, factor: float = 1) -> dict[str, list[str]]:
    """Format the means and intervals of an additional quantity as a column; empty if no row has the quantity."""
    rows = _to_rows(summary)
    if all(f"{name}_low" not in row or isnan(row[name]) for row in rows):
        return {}
    values = [[factor * row.get(f"{name}{end}", nan) for end in ("", "_low", "_high")] for row in rows]
    return {heading: [f"{number(mean, 3)} {interval(low, high, 3)}".removesuffix(" -") for mean, low, high in values]}


def pivot_tables(pivot: pd.DataFrame, what: str, titled: Sequence[str] = ()) -> list[TextTable]:
    """Format `Log.pivot` as a table for each environment. ``what`` names the means; ``titled`` has marked labels."""
    marked = {label: label for label in titled}
    titles = shorten_paths(marked.get(label, label) for label in pivot.index.get_level_values(0))
    headings = round_labels(marked.get(value, str(value)) for value in pivot.columns)
    parameter = re.sub(r"\b(of\.)+", "", pivot.columns.name)
    return [
        TextTable(
            f"{titles[environment]}   {what}, by {parameter}",
            [pivot.index.names[1], *(headings[str(value)] for value in pivot.columns)],
            [[str(agent), *map(number, row)] for (_, agent), row in zip(rows.index, rows.to_numpy(), strict=True)],
        )
        for environment, rows in pivot.groupby(level=0, sort=False)
    ]


def summary_notes(summary: Summary, cells: Sequence[CellInfo]) -> list[str]:
    """Return the notes below a summary: on intervals, environments, and agents without any regret."""
    line = f"Intervals are for the mean over {name_units(cells)} (Student's t)."
    if any(cell.instances for cell in cells):
        line += " An instance counts once, with the mean of its replications. Shared noise is included."
    if not all(isnan(row["bound"]) for row in _to_rows(summary)):
        line += " The bound is asymptotic: at finite T, regret can be lower."
        if any(cell.bound_varies for cell in cells):
            line += " Its mean can rest on a few instances with tiny gaps: the figure 'constant' shows each."
    return [line, *environment_notes(cells), *list_assumption_notes(cells), *note_zero_regret(summary, cells)]


def quantity_notes(log: Records) -> list[str]:
    """Return a line that names the quantities logged by agents, or an empty list."""
    representatives = {cell.agent_name: cell for cell in log.cells}.values()
    names = dict.fromkeys(name for cell in representatives for name in log.quantities(cell))
    if names:
        return [f"Agents also logged: {', '.join(names)}. --column NAME shows or plots one."]
    return []


def environment_notes(cells: Sequence[CellInfo]) -> list[str]:
    """Return the notes that environments give on their results, each once, and the values tuned on each.

    A note that applies to only some environments begins with the labels of these environments.
    """
    notes = {cell.environment: cell.note for cell in cells}
    lines = []
    for note, environments in group_by(notes, notes.get).items():
        if not note:
            continue
        owners = "" if len(environments) == len(notes) else ", ".join(environments)
        lines.append(add_prefix(owners, note))
    return lines + describe_tuned_agents(cells) + explain_missing_intervals(cells)


def list_assumption_notes(cells: Sequence[CellInfo]) -> list[str]:
    """Return a line for each agent and each of its assumptions that an environment breaks."""
    breaches = [(cell, name) for cell in cells for name in cell.assumptions]
    lines = []
    for (cell, name), *others in group_by(breaches, lambda breach: (breach[0].agent, breach[1])).values():
        more = f" (and {len(others)} more)" if others else ""
        lines.append(f"Warning: {cell.agent} on {cell.environment}{more} {cell.assumptions[name]}.")
    return lines


def explain_missing_intervals(cells: Sequence[CellInfo]) -> list[str]:
    """Return a line if a mean over instances has no interval, because nothing measures the instances' shared noise."""
    for cell in expand_instances(cell for cell in cells if cell.instances and cell.shares_noise):
        if cell.replications < 2 * cell.block:
            unit = "block" if cell.block > 1 else "replication"
            remedy = f"Run with --replications {5 * cell.block} or more."
            return [f"No intervals or tests: the instances share the noise of one {unit}. {remedy}"]
    return []


def note_zero_regret(summary: Summary, cells: Sequence[CellInfo]) -> list[str]:
    """Return a warning about agents, other than oracles, that had no regret although a suboptimal arm existed."""
    zero_regret_keys = {row["cell"] for row in _to_rows(summary) if row.get("regret") == 0 and row["bound"] != 0}
    agents = dict.fromkeys(cell.agent for cell in cells if cell.key in zero_regret_keys and not _is_oracle(cell))
    line = (
        f"No regret at all: {', '.join(agents)}. This also happens if an agent always plays the same arm, and "
        "that arm is the best. To check, reorder the arms so that another arm is the best. Where the environment "
        "supports it, --shuffle-arms (in Python: shuffle_arms) does that."
    )
    return [line] if agents else []


def _is_oracle(cell: CellInfo) -> bool:
    entry = find("agent", cell.agent_name)  # None if the agent's plug-in is not loaded
    return entry is not None and entry.abilities.is_oracle


def as_html(table: TextTable) -> Html:
    """Render a text table as HTML without a style, for notebooks."""
    return html("<p><b>{title}</b></p>{table}", title=table.title, table=format_html_table(table.columns, table.rows))


def format_html_table(heads: Sequence[str], body: Sequence[Sequence[str]]) -> Html:
    """Format column headings and rows as an HTML table."""
    rows = [join_html(html("<td>{cell}</td>", cell=cell) for cell in row) for row in body]
    return html(
        "<table><thead><tr>{heads}</tr></thead><tbody>{rows}</tbody></table>",
        heads=join_html(html("<th>{head}</th>", head=head) for head in heads),
        rows=join_html(html("<tr>{cells}</tr>", cells=cells) for cells in rows),
    )
