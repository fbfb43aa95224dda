"""A matplotlib figure that shows itself in a notebook."""

from __future__ import annotations

import io
from typing import Any

from matplotlib import rc_context
from matplotlib.backends.backend_agg import FigureCanvasAgg
from matplotlib.figure import Figure as _Figure
from PIL import Image

from .style import current


class Figure(_Figure):
    """A figure that a notebook displays as the result of a cell, without a magic command.

    pyplot does not know it, so it is never shown a second time, and needs no closing.
    """

    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings)
        FigureCanvasAgg(self)
        self._style = current()

    def _repr_png_(self) -> bytes:
        """A picture of 256 colours: a third as large, so that notebooks with many figures stay small."""
        drawn, small = io.BytesIO(), io.BytesIO()
        with rc_context(self._style.rc):
            self.savefig(drawn, format="png")
        Image.open(drawn).convert("RGB").quantize(256, dither=Image.Dither.NONE).save(small, "png", optimize=True)
        return small.getvalue()
