"""The tables of the bake-off: errors and CPU time as multiples of a reference method's."""

from __future__ import annotations

import numpy as np
import pandas as pd
from scipy import stats


def geometric_mean(ratios: pd.Series) -> str:
    """The geometric mean over tables, with a 95 % t interval that treats the tables as a sample."""
    logs = np.log(ratios.dropna())
    mean = f"{np.exp(logs.mean()):.2f}"
    if len(logs) < 2:
        return mean
    half = stats.t.ppf(0.975, len(logs) - 1) * stats.sem(logs)
    return f"{mean} [{np.exp(logs.mean() - half):.2f}, {np.exp(logs.mean() + half):.2f}]"


def paired_ratio(own: pd.Series, reference: pd.Series) -> str:
    """The ratio of mean errors over the same row orders, with a 95 % interval by the delta method."""
    ratio = own.mean() / reference.mean()
    half = stats.t.ppf(0.975, len(own) - 1) * stats.sem(own - ratio * reference) / reference.mean()
    return f"{ratio:.2f} ± {half:.2f}"


def markdown(runs: pd.DataFrame, reference: str) -> str:
    """A row for each table and a column for each method, from a row of ``runs`` for each replication."""
    others = [method for method in runs["method"].unique() if method != reference]
    errors = runs.pivot(index=["table", "replication"], columns="method", values="errors")
    means = errors.groupby("table").mean()
    seconds = runs.pivot_table(index="table", columns="method", values="seconds")
    ratios = means[others].div(means[reference], axis=0)
    slowdowns = seconds[others].div(seconds[reference], axis=0)
    rounds = runs.groupby("table")["rounds"].first()

    rows = [["table", "rounds", f"{reference}, errors", *others], ["---"] + ["--:"] * (len(others) + 2)]
    for table, played in errors.groupby("table"):
        cells = [paired_ratio(played[method], played[reference]) for method in others]
        rows.append([str(table), f"{rounds[table]:,}", f"{means.loc[table, reference]:,.0f}", *cells])
    rows.append(["**geometric mean**", "", "", *ratios.apply(geometric_mean)])
    rows.append(["worst table", "", "", *(f"{ratio:.2f}" for ratio in ratios.max())])
    rows.append(["tables with fewer errors", "", "", *(str(count) for count in (ratios < 1).sum())])
    per_round = 1e6 * stats.gmean(seconds[reference] / rounds)
    times = [f"{stats.gmean(slowdowns[method]):.2f}" for method in others]
    rows.append(["CPU time, geometric mean", "", f"{per_round:.0f} µs a round", *times])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)
