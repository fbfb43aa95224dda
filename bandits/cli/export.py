"""Tables of a run as files for other programs: CSV, Parquet, and LaTeX with booktabs."""

from __future__ import annotations

import json
import math
import unicodedata
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from ..analysis.results import pairs, summaries
from ..analysis.results.log import Log
from ..analysis.results.trials import summaries as trial_summaries
from ..analysis.statistics.comparison import LARGER_IS_BETTER
from ..errors import BadParameter, RunFolderError, did_you_mean
from ..text.csv_cells import csv_cell
from ..text.numbers import number

if TYPE_CHECKING:
    import pandas as pd

    from ..analysis.results.trial_log import NeuralLog


FORMATS = ("csv", "parquet", "latex")
ENDINGS = {".parquet": "parquet", ".tex": "latex"}
SPREADSHEETS = (".xlsx", ".xls", ".ods")

TABLES: dict[str, Callable[[Log, int | None, str | None], pd.DataFrame]] = {  # of a log, at a round, for a column
    "summary": lambda log, at, column: summaries.summary(log, at, column=column),
    "compare": lambda log, at, column: pairs.compare(log, at, column=column),
    "best": lambda log, at, column: pairs.best(log, at, column),
    "slope": lambda log, at, column: summaries.slope(log),
    "bound": lambda log, at, column: summaries.bound(log),
    "allocation": lambda log, at, column: summaries.allocation(log, at),
    "parameters": lambda log, at, column: log.parameters(),
    "log": lambda log, at, column: log.to_pandas(at=at, columns=None if column is None else [column]),
}
NEURAL_TABLES: dict[str, Callable[[NeuralLog, int | None, str | None], pd.DataFrame]] = {
    "summary": lambda log, at, column: trial_summaries.summary(log, at, metric=column),
    "compare": lambda log, at, column: trial_summaries.compare(log, column, at),
    "log": lambda log, at, column: log.to_pandas(column),
}
_OF_ONE_COLUMN = ("summary", "compare", "best", "log")


def write_table(
    opened: Log | NeuralLog,
    name: str,
    format_: str | None,
    out: Path | None,
    at: int | None = None,
    column: str | None = None,
) -> str:
    """Write a table of `TABLES`, of neural runs `NEURAL_TABLES`, and return the path, or without one the text itself.

    Raises:
        BadParameter: There is no such table or format, or Parquet has no file to go to.
        RunFolderError: The file cannot be written.
    """
    if out is not None and out.suffix.lower() in SPREADSHEETS:
        raise BadParameter(f"cannot write {out.suffix} files; spreadsheets open CSV: --out {out.with_suffix('.csv')}")
    if not format_ and out is not None:
        format_ = ENDINGS.get(out.suffix.lower())
    format_ = format_ or "csv"
    neural = hasattr(opened, "trials")
    tables: Mapping[str, Callable[..., pd.DataFrame]] = NEURAL_TABLES if neural else TABLES
    for kind, asked, known in (("table", name, tuple(tables)), ("format", format_, FORMATS)):
        if asked not in known:
            raise BadParameter(
                f"there is no {kind} '{asked}'.{did_you_mean(asked, known)} Choose from: {', '.join(known)}"
            )
    if format_ == "parquet" and out is None:
        raise BadParameter("Parquet cannot be printed: give a file with --out FILE.parquet")
    if at is not None and (name in ("slope", "bound", "parameters") or (neural and name == "log")):
        raise BadParameter(f"--at does not work with the table '{name}'")
    if column is not None and name not in _OF_ONE_COLUMN:
        raise BadParameter(f"--column does not work with the table '{name}'")
    if isinstance(opened, Log) and (name, format_) == ("summary", "latex"):
        column = opened.column(column)  # it prints one column, so the leading one
    table = tables[name](opened, at, column)
    try:
        if out is None:
            return as_csv(table) if format_ == "csv" else as_latex(name, table)
        out.parent.mkdir(parents=True, exist_ok=True)
        if format_ == "parquet":
            _plain(table).to_parquet(out, index=False)
        else:
            text = as_csv(table) if format_ == "csv" else as_latex(name, table)
            out.write_text(text, encoding="utf-8")
    except OSError as error:
        raise RunFolderError(f"cannot write {out}: {error.strerror}. Choose another --out.") from error
    return str(out)


def _plain(table: pd.DataFrame) -> pd.DataFrame:
    """Parameters of mixed kinds (numbers, lists, words) as text, which Parquet can hold."""
    mixed = [c for c in table.columns if c.startswith(("environment.", "agent."))]
    return table.assign(**{c: [None if v is None else str(v) for v in table[c]] for c in mixed})


def as_csv(table: pd.DataFrame) -> str:
    """CSV whose text neither steers a terminal nor is taken for a formula by a spreadsheet."""
    table = _lists_as_text(table)
    text = table.select_dtypes(exclude=["number", "bool"])
    table = table.assign(**{name: text[name].map(csv_cell) for name in text}).rename(columns=csv_cell)
    return str(table.to_csv(index=False, lineterminator="\n"))  # a text stream adds the platform's line ends itself


def _lists_as_text(table: pd.DataFrame) -> pd.DataFrame:
    """Columns of arrays, such as the pulls of every arm, as JSON; NumPy would leave out all but six of a thousand."""
    lists = [name for name in table.columns if len(table) and isinstance(table[name].iloc[0], np.ndarray)]
    return table.assign(**{name: [json.dumps(value.tolist()) for value in table[name]] for name in lists})


def as_latex(name: str, table: pd.DataFrame) -> str:
    r"""A tabular for ``\usepackage{booktabs}``: the summary as papers print it, any other table column by column."""
    if name == "summary" and "ratio" in table.columns:
        return _summary_latex(table, str(table.columns[table.columns.get_loc("replications") + 1]))
    table = _lists_as_text(table)
    columns = [c for c in table.columns if c not in ("cell", "line")]
    rows = []
    for row in table.to_dict("records"):
        for column in columns:
            if column.startswith("replications") and math.isfinite(row[column]):
                row[column] = int(row[column])
        rows.append([_cell(row[column]) for column in columns])
    return _tabular([latex_text(c.replace("_", " ")) for c in columns], [("", rows)])


def _summary_latex(table: pd.DataFrame, column: str) -> str:
    bounded = bool(table["ratio"].notna().any())
    head = ["agent", latex_text(f"mean {column}".replace("_", " ")), r"95\,\% interval"]
    if bounded:
        head.append("ratio to bound")
    groups = []
    for (environment, t), rows in table.groupby(["environment", "t"], sort=False):
        body = []
        n = int(rows["replications"].max())
        ordered = rows.sort_values(column, ascending=column not in LARGER_IS_BETTER)
        for row, mean in zip(ordered.itertuples(), ordered[column], strict=True):
            interval = "--" if math.isnan(row.low) else f"[{_cell(row.low)}, {_cell(row.high)}]"
            agent = row.agent
            if row.replications != n:
                agent += f" ({row.replications} of {n} replications)"
            cells = [latex_text(agent), _cell(mean), interval]
            if bounded:
                cells.append(_cell(row.ratio))
            body.append(cells)
        groups.append((f"{latex_text(str(environment))}, $T = {t}$, {n} replications", body))
    return _tabular(head, groups)


def _tabular(head: list[str], groups: list[tuple[str, list[list[str]]]]) -> str:
    lines = [
        "% needs \\usepackage{booktabs}",
        f"\\begin{{tabular}}{{l{'r' * (len(head) - 1)}}}",
        "\\toprule",
        " & ".join(head) + r" \\",
    ]
    for title, rows in groups:
        lines.append("\\midrule")
        if title:
            lines += [f"\\multicolumn{{{len(head)}}}{{l}}{{{title}}} \\\\", "\\midrule"]
        lines += [" & ".join(row) + r" \\" for row in rows]
    return "\n".join([*lines, "\\bottomrule", "\\end{tabular}"]) + "\n"


def _cell(value: object) -> str:
    if value is None or (isinstance(value, float) and math.isnan(value)):
        return "--"
    if isinstance(value, float):
        mantissa, e, exponent = number(value).replace(",", "{,}").partition("e")
        if e:
            return f"${mantissa} \\times 10^{{{int(exponent)}}}$"
        return f"${mantissa}$".replace("inf", "\\infty")
    return latex_text(str(value))


_SPECIAL = {
    "\\": r"\textbackslash{}", "{": r"\{", "}": r"\}", "$": r"\$", "&": r"\&", "#": r"\#", "%": r"\%", "_": r"\_",
    "~": r"\textasciitilde{}", "^": r"\textasciicircum{}", "<": r"\textless{}", ">": r"\textgreater{}",
    "|": r"\textbar{}", "[": "{[}", "]": "{]}", "*": "{*}", '"': "''",
    "\u2264": r"$\leq$", "\u2265": r"$\geq$", "\u00b1": r"$\pm$", "\u00d7": r"$\times$", "\u2013": "--",
    "\u2014": "---", "\u2010": "-", "\u2011": "-", "\u2018": "`", "\u2019": "'", "\u201c": "``", "\u201d": "''",
}  # fmt: skip  # a table of characters
_GREEK_CAPITALS = ("GAMMA", "DELTA", "THETA", "LAMBDA", "XI", "PI", "SIGMA", "UPSILON", "PHI", "PSI", "OMEGA")


def latex_text(text: str) -> str:
    """Text that LaTeX prints as it stands; Greek through mathematics, letters that its fonts lack by their number."""
    return "".join(_SPECIAL.get(c) or _letter(c) for c in text)


def _letter(c: str) -> str:
    if c.isascii():
        return c if c.isprintable() else " "
    if "\u00c0" <= c <= "\u017e" and c.isalpha():
        return c
    words = unicodedata.name(c, "").replace("LAMDA", "LAMBDA").split()
    if len(words) == 4 and words[0] == "GREEK":
        if words[1] == "SMALL" and words[3] != "OMICRON":
            return f"$\\{words[3].lower()}$"
        if words[3] in _GREEK_CAPITALS:  # the others look like Latin letters
            return f"$\\{words[3].capitalize()}$"
    base = "".join(part for part in unicodedata.normalize("NFKD", c) if not unicodedata.combining(part))
    base = base.replace("\u2044", "/")  # of fractions
    if base.isascii() and base.isprintable():
        return latex_text(base)
    return f"U+{ord(c):04X}"
