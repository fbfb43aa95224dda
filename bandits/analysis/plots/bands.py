"""Confidence and quantile bands and error bars: computed from the log, drawn and captioned."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from ...errors import BadParameter, did_you_mean
from ...numerics.arrays import FloatArray, IntArray
from ..results.cells import CellInfo, units_of
from ..results.log import Band, band_of
from ..results.tables import explain_missing_intervals
from ..results.views import LogView
from ..statistics.crossed import Margins
from .style import current, line_style, marker, plain_text

# What a band is called, the line or point inside it, and what it spans.
BANDS = {
    "t": ("Mean", "95 % intervals for the mean over {n}"),
    "normal": ("Mean", "normal 95 % intervals for the mean over {n}"),
    "bootstrap": ("Mean", "95 % bootstrap-t intervals for the mean over {n}"),
    "median": ("Median", "95 % intervals for the median over {n}"),
    "quantiles": ("Median", "the middle 95 % of {n}"),
    "none": ("Mean", ""),
}
OF_SINGLES = ("median", "quantiles")  # bands that need single replications; the others need only their mean
MOST_POINTS = 400  # of a curve: more than a panel can show


def check_band(kind: str) -> None:
    """Reject an unknown kind of band.

    Raises:
        BadParameter: It is none of `BANDS`.
    """
    if kind not in BANDS:
        raise BadParameter(f"band must be {', '.join(BANDS)}, got '{kind}'.{did_you_mean(kind, BANDS)}")


def explained(
    what: str, kind: str, n: int, marks: str = "bands", cells: Iterable[CellInfo] = (), fewest: int = 0
) -> str:
    """Return a title that names the quantity and its bands: "Mean regret; bands: 95 % intervals ...".

    Args:
        what: The quantity, such as "regret".
        kind: One of `BANDS`.
        n: Replications, or instances.
        marks: What the bands are called.
        cells: The cells that are drawn, which say what n counts.
        fewest: The least number of any curve, if some have fewer than n.
    """
    middle, span = BANDS[kind]
    cells = list(cells)
    over = units_of(cells, n)
    if 0 < fewest < n and over[0].isdigit():
        over = f"{fewest:,} to {over}"
    if kind == "median" and any(facts.shares_noise for facts in cells):
        return f"{middle} {what} over {over}; they are not independent, so only the mean has an interval (band t)"
    if span and n > 1 and (kind == "quantiles" or not explain_missing_intervals(cells)):
        return f"{middle} {what}; {marks}: {span.format(n=over)}"
    return f"{middle} {what} over {over}"


def over_time(opened: LogView, facts: CellInfo, kind: str, column: str | None = None) -> Band:
    """A column over the rounds with its band; without ends where there is none."""
    if facts.is_trial:
        curves = opened.margins(facts, opened.column())
        return Band(facts.checkpoints, *at_round(curves, kind), "t", 0.95, len(curves))
    if kind not in ("t", "none"):
        return opened.band(facts, kind, column)  # type: ignore[arg-type]  # a kind with an interval
    curve = opened.curve(facts, column)  # one pass over the parts, without holding them
    half = curve.half_width if kind == "t" else np.full_like(curve.mean, np.nan)
    return Band(curve.t, curve.mean, curve.mean - half, curve.mean + half, "t", 0.95, curve.replications)


def sample(opened: LogView, facts: CellInfo, kind: str, column: str, at: int | None) -> Margins:
    """The values at one round that a kind of band is made of: (R,)."""
    if kind in OF_SINGLES and not facts.shares_noise:
        return Margins(opened.singles(facts, column, facts.checkpoint(at))[1])
    return opened.margins(facts, column, facts.checkpoint(at))


def ratios(opened: LogView, facts: CellInfo, kind: str, at: int | None = None) -> Margins:
    """The values that a band of regret over the bound is made of: (R, C), or (R,) at one round."""
    if kind not in OF_SINGLES:
        return opened.ratio_margins(facts, at=at)
    if facts.bound_varies:
        raise BadParameter(
            f"band {kind} does not apply to the ratio of two means over instances: choose band t, or kind 'constant' "
            "to see each instance"
        )
    return sample(opened, facts, kind, "regret", at).apply(lambda regret: regret / facts.bound_at(at))


def scaled(band: Band, factor: FloatArray | float) -> Band:
    """Multiply a band by a factor; a negative one swaps its ends."""
    low, high = band.low * factor, band.high * factor
    return replace(band, middle=band.middle * factor, low=np.minimum(low, high), high=np.maximum(low, high))


def at_round(values: FloatArray | Margins, kind: str) -> tuple[Any, Any, Any]:
    """Middle, lower and upper end of values over replications, (R,) or (R, G); NaN where there is no end."""
    rounds = np.arange(0)  # only the ends are read
    if kind == "none":
        middle = band_of(rounds, values, "t").middle
        return middle, np.full_like(middle, np.nan), np.full_like(middle, np.nan)
    band = band_of(rounds, values, kind)  # type: ignore[arg-type]  # a kind with an interval
    low, high = (np.where(np.isfinite(end), end, np.nan) for end in (band.low, band.high))
    return band.middle, low, high


def draw_level(panel: Any, values: FloatArray | Margins, kind: str, i: int, label: str) -> float:
    """A horizontal line with its band, for the i-th agent where it has no position on the axis; its height."""
    middle, low, high = map(float, at_round(values, kind))
    style = line_style(i)
    panel.axhline(middle, label=plain_text(label), linewidth=current().line, **style)
    if not np.isnan(low):
        panel.axhspan(low, high, color=style["color"], alpha=0.15, linewidth=0)
    return middle


def draw_bands(panel: Any, bands: Mapping[str, Band], labels: Sequence[str]) -> dict[str, FloatArray]:
    """Draw the bands of the agents that have replications, and return their middle lines.

    Args:
        panel: Axes.
        bands: By label of the agent.
        labels: All agents of the run: their positions choose colours and dashes.
    """
    played = {agent: band for agent, band in bands.items() if band.replications}
    for agent, band in played.items():
        _draw_band(panel, band, labels.index(agent), agent)
    return {agent: band.middle for agent, band in played.items()}


def _draw_band(panel: Any, band: Band, i: int, label: str) -> None:
    """Line and band of the i-th agent, with no more points than can be seen; at a single round a point with its bar."""
    style = line_style(i)
    shown = thinned(band.t.size)
    if band.t.size == 1:
        ends = np.abs(np.array([band.low, band.high]) - band.middle)
        look = {"color": style["color"], "linestyle": "none", "capsize": 3, "elinewidth": 1.0} | marker(i)
        error = ends if np.isfinite(ends).all() else None
        panel.errorbar(band.t, band.middle, yerr=error, label=plain_text(label), **look)
        return
    spread = {}
    if current().marked and np.isfinite(band.middle[shown]).any():  # along the curve, each agent's at other rounds
        spread = marker(i) | {"markevery": (0.14 * (0.1 + 0.618 * i % 1), 0.14)}
    t = band.t[shown]
    panel.plot(t, band.middle[shown], label=plain_text(label), linewidth=current().line, **style, **spread)
    low, high = band.low[shown], band.high[shown]
    if (within := np.isfinite(low) & np.isfinite(high)).any():
        panel.fill_between(t, low, high, where=within, color=style["color"], alpha=0.18, linewidth=0)


def thinned(n: int, most: int = MOST_POINTS) -> IntArray:
    """Select up to ``most`` of n checkpoints, with the first and last, to suit linear and logarithmic axes alike."""
    if n <= most:
        return np.arange(n)
    half = most // 2
    evenly = np.linspace(0, n - 1, half)
    ever_wider = np.geomspace(1, n, half) - 1
    return np.unique(np.concatenate([evenly, ever_wider]).round().astype(np.int64))
