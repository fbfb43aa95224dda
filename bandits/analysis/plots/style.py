"""Figure styles: colours, dashes, markers, hatches and sizes, and escaping of text for matplotlib.

`line_style`, `bar_style`, `marker` and `current` belong to the style in force, which `using` sets::

    with using("publication", "one-column"):
        figure = draw_regret(log)
"""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np

from ...errors import BadParameter, did_you_mean
from ...text.wording import shortened, visible
from .colours import colour

# Okabe and Ito's palette, with grey, three of Tol's colours and a brown: told apart by the colour-blind. Black is kept
# for the theory.
_COLOURS: tuple[str, ...] = ("#0072B2", "#D55E00", "#009E73", "#CC79A7", "#E69F00", "#56B4E9", "#7F7F7F")
_COLOURS += ("#882255", "#332288", "#999933", "#6B3E1E")
# For print without colours: lightness L* = 22, 71, 46, 35 and 58, so five greys, which the colour-blind tell apart
# by lightness alone.
_GREY_SAFE = ("#332288", "#E69F00", "#0072B2", "#8E2C5C", "#009E73")
_DASHES: tuple[Any, ...] = ("-", (0, (5, 2)), (0, (1, 1.2)), (0, (4, 1.5, 1, 1.5)))
_HATCHES = ("", "////", "----", "xxxx", "\\\\\\\\")  # no dots: a hundred times as long in SVG
_MARKERS = ("o", "s", "^", "D", "v", "P", "X")
# Greys and dashes, or hatches, have numbers without a common factor: without colours, 44 agents look different (in
# print 20 lines, and 140 with their markers).


@dataclass(frozen=True)
class Style:
    """Parameters of a figure style.

    Attributes:
        name: What ``style`` calls it.
        colours: Those of the first agents; every further agent gets a new one.
        dashes, hatches: Taken in turn by the agents.
        marked: Whether curves carry markers.
        titled: Whether figures carry a title; if not, what it would say is the caption alone.
        line: Width of a curve, in points.
        narrow: Letters of this style in the width of one letter of the default one.
        spacing: From line to line, in the font's height.
        sizes: Points of text: title, head (of a panel), legend, note, small.
        width: Inches of a figure; None where it is as wide as its panels ask.
        rc: Settings of matplotlib.
        math: Whether text between dollar signs is mathematics.
        axes: The user's own axes to draw into, one for each panel; None for a new figure.
        cuts: Whether an axis may end below the curves of poor agents, with a note in the panel.
    """

    name: str
    colours: tuple[str, ...]
    dashes: tuple[Any, ...] = _DASHES
    hatches: tuple[str, ...] = _HATCHES
    marked: bool = False
    titled: bool = True
    line: float = 1.6
    narrow: float = 1.0
    spacing: float = 1.2
    sizes: dict[str, float] = field(default_factory=dict)
    width: float | None = None
    rc: Any = field(default_factory=dict)
    math: bool = False
    axes: tuple[Any, ...] | None = None
    cuts: bool = True

    def letters(self, size: float, what: str) -> float:
        """Letters to the inch in text of some kind, where 12 letters of this size of the default style take an inch."""
        return 12 * size / self.sizes[what] * self.narrow


_FIXED = {"svg.hashsalt": "bandits"}  # without it, names inside an SVG file are drawn at random
_FONTS = ["STIXGeneral", "DejaVu Sans"]  # like Times; both come with matplotlib, the second has what the first lacks
TRUE_TYPE = {"pdf.fonttype": 42, "ps.fonttype": 42}  # embedded: journals refuse Type 3
STYLES = {
    "default": Style(
        "default", _COLOURS, sizes={"title": 11, "head": 10, "legend": 9, "note": 8, "small": 7}, rc=_FIXED
    ),
    "publication": Style(
        "publication",
        _GREY_SAFE,
        hatches=(*_HATCHES, "||||"),
        cuts=False,
        marked=True,
        titled=False,
        line=1.1,
        narrow=1.25,
        spacing=0.95,
        sizes={"title": 9, "head": 8, "legend": 7.5, "note": 7, "small": 6},
        width=3.5,
        rc=_FIXED
        | {"font.family": _FONTS, "mathtext.fontset": "stix", "font.size": 8, "axes.labelsize": 8}
        | {"xtick.labelsize": 7.5, "ytick.labelsize": 7.5, "axes.linewidth": 0.6, "hatch.linewidth": 0.6}
        | {"xtick.major.width": 0.6, "ytick.major.width": 0.6, "xtick.minor.width": 0.4, "ytick.minor.width": 0.4}
        | {"savefig.dpi": 300}
        | TRUE_TYPE,
    ),
}
_WIDTHS = {"one-column": 3.5, "two-column": 7.2}  # inches
_UNITS = {"in": 1.0, "mm": 1 / 25.4, "cm": 1 / 2.54, "pt": 1 / 72.27}
_current: ContextVar[Style] = ContextVar("style", default=STYLES["default"])


def current() -> Style:
    """The style in force."""
    return _current.get()


@contextmanager
def using(
    name: str = "default", width: str | None = None, *, math: bool = False, ax: Any = None, cuts: bool = True
) -> Iterator[Style]:
    """Draw and save in a style.

    Args:
        name: "default" or "publication".
        width: Of publications: "one-column" (3.5 inches), "two-column" (7.2), or a length such as "120mm".
        math: Typeset text between dollar signs as mathematics.
        ax: Axes of matplotlib to draw into, or several.
        cuts: Whether axes may end below the curves of poor agents, if the style allows it.

    Raises:
        BadParameter: There is no such style, or the width is none.
    """
    from matplotlib import rc_context

    if name not in STYLES:
        raise BadParameter(f"style must be {' or '.join(STYLES)}, got '{name}'.{did_you_mean(name, STYLES)}")
    axes = None if ax is None else _axes(ax)
    style = replace(STYLES[name], math=math, axes=axes, cuts=cuts and STYLES[name].cuts)
    if width is not None:
        if style.width is None:
            raise BadParameter(f"width needs style publication, got style '{name}'")
        style = replace(style, width=_inches(width))
    token = _current.set(style)
    try:
        with rc_context(style.rc):
            yield style
    finally:
        _current.reset(token)


def _axes(ax: Any) -> tuple[Any, ...]:
    from matplotlib.axes import Axes

    axes = tuple(np.ravel(np.array(ax, dtype=object)))
    if not axes or not all(isinstance(one, Axes) for one in axes):
        raise BadParameter(f"ax must be Axes of matplotlib, or one for each panel, got {type(ax).__name__}")
    return axes


def _inches(width: str) -> float:
    inches = _WIDTHS.get(width, 0.0)
    if length := re.fullmatch(r"(\d+(?:\.\d+)?)\s*(in|mm|cm|pt)", width):
        inches = float(length[1]) * _UNITS[length[2]]
    if not 2 <= inches <= 20:
        raise BadParameter(
            f"width must be one-column (3.5 in), two-column (7.2 in) or a length of 2 to 20 inches such as 120mm, "
            f"got '{width}'"
        )
    return inches


def line_style(i: int) -> dict[str, Any]:
    """Colour and dashes of the i-th agent."""
    style = current()
    return {"color": colour(style.colours, i), "linestyle": style.dashes[i % len(style.dashes)]}


def bar_style(i: int) -> dict[str, Any]:
    """Colour and hatch of the i-th agent."""
    style = current()
    return {"facecolor": colour(style.colours, i), "hatch": style.hatches[i % len(style.hatches)]}


def marker(i: int) -> dict[str, Any]:
    """Marker of the i-th agent; in print every other seven are hollow."""
    look: dict[str, Any] = {"marker": _MARKERS[i % len(_MARKERS)]}
    if current().marked:
        look |= {"markersize": 3.2, "markeredgewidth": 0.7}
        if i // len(_MARKERS) % 2 == 1:
            look["markerfacecolor"] = "white"
    return look


def wrapped(text: str, width: int) -> str:
    """Text on lines of at most this many letters; longer words end at a sign between their parts, if they have one."""
    if current().math and "$" in text:  # a formula must stay on one line
        return plain_text(text)
    cut = re.sub(rf"\S{{{width + 1},}}", lambda word: " ".join(_parts(word[0], width)), text)
    return plain_text("\n".join(textwrap.wrap(cut, width)))


def _parts(word: str, width: int) -> list[str]:
    """A word in as few parts as fit: "resample_with_", "consistency"."""
    parts = [""]
    for piece in re.findall(r"[^_=,(/]*[_=,(/]?", word):
        if parts[-1] and len(parts[-1] + piece) > width:
            parts.append("")
        parts[-1] += piece
    return parts


def plain_text(text: str) -> str:
    """Text that matplotlib shows as it is: no mathematics unless asked for, no hiding of labels that begin with "_".

    Its own ends of lines stay; what no font has, such as other control characters, stands as its escape.
    """
    shown = "\n".join(visible(shortened(line, 300)) for line in text.split("\n"))
    shown = _typesettable(shown) if current().math else shown.replace("$", r"\$")
    return f"\u200b{shown}" if text.startswith("_") else shown


def _typesettable(text: str) -> str:
    """The text, if matplotlib can typeset its mathematics: else it would fail later, when the figure is written."""
    from matplotlib.cbook import is_math_text
    from matplotlib.mathtext import MathTextParser

    for line in filter(is_math_text, text.split("\n")):
        try:
            MathTextParser("path").parse(line)
        except ValueError as error:
            why = str(error).strip().splitlines()[-1].partition(": ")[2].partition(",")[0]
            raise BadParameter(f"cannot typeset '{line}' ({why}): correct the label, or leave out math") from None
    return text
