"""Axis limits that keep poor agents from flattening the other curves, and notes on what is cut off."""

from __future__ import annotations

import textwrap
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from ...numerics.arrays import FloatArray
from ...text.numbers import number
from ..results.grouping import group_by
from .style import get_style, plain_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes


def limit_height(
    panel: Axes,
    curves: Mapping[str, FloatArray],
    theory: Mapping[str, float] | None = None,
    least: float = 0.0,
    lowest: float = 0.0,
    wide: float = 1.0,
    upper: Mapping[str, float] | None = None,
    *,
    highs: Mapping[str, FloatArray] | None = None,
) -> None:
    """Limit the y axis by `choose_axis_top`, and annotate the curves that are cut off or coincide.

    If the style's ``cuts`` is false, every agent's curve stays in view, and the notes go into the caption.

    Args:
        panel: Axes with a linear scale.
        curves: The y values of each curve, by name.
        theory: Final value of each lower bound, by name.
        least: Minimum for the upper limit of the axis.
        lowest: Lower limit of the axis.
        wide: Share of the panel's width that notes may take.
        upper: Final value of each upper bound, by name. A bound stays in view unless it would double the height.
        highs: Upper ends of the band or error bars of each curve, by name. They stay in view if the curve does.
    """
    if not get_style().cuts:
        least = max(least, 1.08 * max(float(np.nanmax(curve)) for curve in curves.values()))
    top = choose_axis_top(curves, theory, least)[0]
    for name, high in (highs or {}).items():
        if name in curves and curves[name][-1] <= top:
            least = max(least, 1.08 * float(high.max(initial=0.0, where=np.isfinite(high))))

    upper = upper or {}
    ends = list(upper.values())
    if theory and not get_style().cuts:
        ends += theory.values()
    least = max([least, *(1.08 * end for end in ends if end <= 2.0 * top)])

    top, cut_off = choose_axis_top(curves, theory, least)
    cut_off += [f"{name}\u00a0{number(end, 3)}" for name, end in upper.items() if end > top]
    panel.set_ylim(lowest, top)

    notes = []
    if cut_off:
        notes.append("ends above the panel: " + ", ".join(cut_off))
    notes += ["same curve: " + ", ".join(names) for names in _find_coinciding_curves(curves)]
    if get_style().cuts:
        _annotate(panel, notes, wide, below=-lowest > top)
    else:
        panel.set_label("; ".join(notes))  # for the caption


def needs_log_scale(values: FloatArray, min_ratio: float) -> bool:
    """Return whether the values are positive, and the largest is at least ``min_ratio`` times the smallest."""
    return bool(values.size and values.min() > 0 and values.max() >= min_ratio * values.min())


def set_log_height(panel: Axes) -> None:
    """Make the y axis logarithmic. A band that reaches below zero ends at the frame, and a line has a gap there."""
    panel.set_yscale("log", nonpositive="clip")
    for line in panel.lines:
        heights = np.asarray(line.get_ydata(), dtype=np.float64)
        line.set_ydata(np.where(heights > 0, heights, np.nan))


def choose_axis_top(
    curves: Mapping[str, FloatArray], theory: Mapping[str, float] | None = None, least: float = 0.0
) -> tuple[float, list[str]]:
    """Return an axis limit that ignores outlying curves, and the name and last value of each curve above the limit.

    Outliers end above five times the lower quartile of the final values. With several poor agents, the median could be
    an outlier itself. Lower bounds stay in view unless they would double the height. The report's script applies the
    same rule, and a test compares the two. See `limit_height` for the arguments.
    """
    theory = theory or {}
    final_values = {name: float(curve[-1]) for name, curve in curves.items()}
    bound = max(theory.values(), default=0.0)
    outlier_threshold = max(5.0 * float(np.quantile(list(final_values.values()), 0.25)), 2.0 * bound)
    highest_shown = max(
        float(np.nanmax(curve)) for name, curve in curves.items() if final_values[name] <= outlier_threshold
    )
    if bound <= 2.0 * highest_shown:
        highest_shown = max(highest_shown, bound)

    top = max(1.08 * highest_shown, least)
    if not top > 0:
        return 1.0, []
    final_values |= theory
    return top, [f"{name}\u00a0{number(value, 3)}" for name, value in final_values.items() if value > top]


def _find_coinciding_curves(curves: Mapping[str, FloatArray]) -> list[list[str]]:
    """Return the names of curves that hide each other, in groups of two and more."""
    groups = group_by(curves, lambda name: curves[name].tobytes())
    return [names for names in groups.values() if len(names) > 1]


def _annotate(panel: Axes, notes: Sequence[str], width_share: float, below: bool) -> None:
    """Write notes in the upper left corner, where regret curves are low; with ``below``, in the lower left corner."""
    if not notes:
        return
    size = get_style().sizes["note"]
    subplot = panel.get_subplotspec()
    columns = 1 if subplot is None else subplot.get_gridspec().ncols
    inches = panel.figure.figure.get_figwidth() / columns
    width = int((9.5 * 8 / size * get_style().narrow * inches - 4) * width_share)
    paragraphs = [textwrap.fill(note, width, break_long_words=False, break_on_hyphens=False) for note in notes]
    text = plain_text("\n".join(paragraphs))

    box = {"facecolor": "white", "edgecolor": "none", "alpha": 0.75, "pad": 1.5}
    options: dict[str, Any] = {"fontsize": size, "bbox": box, "linespacing": get_style().spacing}
    height, side = (0.02, "bottom") if below else (0.98, "top")
    panel.text(0.02, height, text, transform=panel.transAxes, va=side, zorder=5, **options)
