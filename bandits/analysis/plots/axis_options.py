"""The user's choices for the axes of any figure: labels, limits, and axes that panels share."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from numbers import Real
from typing import TYPE_CHECKING, Any

from ...errors import BadParameter
from .style import get_style, plain_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

Limits = Sequence[float | None]
"""Lower and upper end of an axis; None keeps an end as it is."""


@dataclass(frozen=True)
class AxisOptions:
    """Choices for the axes of all panels.

    Attributes:
        labels, limits: By axis, "x" or "y"; None keeps what the figure has.
        shared: Names of the shared axes.
    """

    labels: dict[str, str | None]
    limits: dict[str, Limits | None]
    shared: str

    @classmethod
    def from_arguments(
        cls, xlabel: str | None, ylabel: str | None, xlim: Limits | None, ylim: Limits | None, share: str | None
    ) -> AxisOptions:
        """Check the arguments of `draw`, before anything is drawn."""
        if share not in (None, "none", "x", "y", "xy"):
            raise BadParameter(f"share must be x, y, xy or none, got {share!r}")
        limits = {"x": xlim, "y": ylim}
        for name, ends in limits.items():
            if ends is not None and not _are_limits(ends):
                raise BadParameter(f"{name}lim must be a lower and a larger upper end, such as (0, 100), got {ends!r}")
        return cls({"x": xlabel, "y": ylabel}, limits, (share or "").replace("none", ""))

    @property
    def sets_height(self) -> bool:
        """Whether the user's options determine the range of the y axis."""
        return self.limits["y"] is not None or "y" in self.shared

    def convert_per_cent(self) -> AxisOptions:
        """Convert the y limits from per cent to fractions, for an axis that displays fractions as per cent."""
        ends = self.limits["y"]
        if ends is None:
            return self
        return replace(self, limits=self.limits | {"y": [None if end is None else end / 100 for end in ends]})

    def apply(self, figure: Figure) -> None:
        """Change the panels of a figure that was just drawn."""
        panels = get_style().axes or [panel for panel in figure.axes if panel.get_visible() and panel.axison]
        panels = [panel for panel in panels if panel.get_label() != "<colorbar>"]
        if not panels and (self.shared or any(self.labels.values()) or any(self.limits.values())):
            raise BadParameter("this figure has no axes to label, limit or share: leave these options out")

        for name in "xy":
            if name in self.shared:
                _share_axis(panels, name)
            for panel in panels:
                if (label := self.labels[name]) is not None:
                    panel.set(**{f"{name}label": plain_text(str(label))})
                if (ends := self.limits[name]) is not None:
                    _set_limits(panel, name, ends)
            if name in self.shared and get_style().axes is None:
                _hide_inner_labels(panels, name)


def _are_limits(ends: object) -> bool:
    if not isinstance(ends, tuple | list) or len(ends) != 2:
        return False
    numbers = [end for end in ends if end is not None]
    if not all(isinstance(end, Real) and math.isfinite(end) for end in numbers):
        return False
    return len(numbers) < 2 or bool(numbers[0] < numbers[1])


def _set_limits(panel: Axes, name: str, ends: Limits) -> None:
    axis = getattr(panel, f"{name}axis")
    view = sorted(axis.get_view_interval())
    if name == "x" and axis.get_scale() == "log" and ends[1] is not None:
        view[0] = min(view[0], axis.get_minpos())  # a user who cuts off the end wants to see the first rounds
    low = view[0] if ends[0] is None else ends[0]
    high = view[1] if ends[1] is None else ends[1]
    if axis.get_scale() == "log" and min(low, high) <= 0:
        raise BadParameter(
            f"{name}lim must be positive on a logarithmic axis, got {min(low, high):g}: raise it, or choose linear "
            "axes with --log-axes none"
        )
    if low >= high:
        raise BadParameter(f"{name}lim leaves nothing to show, from {low:g} to {high:g}: give both ends")
    if axis.get_inverted():
        low, high = high, low
    panel.set(**{f"{name}lim": (low, high)})


def _share_axis(panels: Sequence[Any], name: str) -> None:
    """Give all panels the smallest axis range that contains the range of every panel."""
    axes = [getattr(panel, f"{name}axis") for panel in panels]
    if len({axis.get_scale() for axis in axes}) > 1:
        raise BadParameter(f"cannot share the {name} axis: it is logarithmic in some panels only. Choose --log-axes")
    ends = [float(end) for axis in axes for end in axis.get_view_interval()]
    for panel in panels:
        _set_limits(panel, name, (min(ends), max(ends)))


def _hide_inner_labels(panels: Sequence[Any], name: str) -> None:
    """Keep the label and numbers of a shared axis at the edge of the figure, if all panels have the same."""
    axes = [getattr(panel, f"{name}axis") for panel in panels]
    texts = {(axis.get_label_text(), *(tick.get_text() for tick in axis.get_ticklabels())) for axis in axes}
    if len(texts) > 1:
        return

    columns = panels[0].get_gridspec().ncols
    for k, (panel, axis) in enumerate(zip(panels, axes, strict=True)):
        if name == "x":
            at_edge = k + columns >= len(panels)
        else:
            at_edge = k % columns == 0
        if not at_edge:
            axis.set_label_text("")
            panel.tick_params(axis=name, which="both", labelbottom=False, labelleft=False)
