"""The grid of pictures of a neural run."""

from __future__ import annotations

import numpy as np
import pytest

from bandits.analysis.plots import as_svg
from bandits.analysis.plots.trials import pictures


@pytest.mark.parametrize("task", ["operator=random", "operator=a_long_name_of_an_operator"])
def test_no_label_reaches_beyond_the_figure(monkeypatch, task):
    columns = {method: dict.fromkeys(range(4), np.zeros((1, 4, 4))) for method in "abcdef"}
    monkeypatch.setattr(pictures, "kept_by_task", lambda log: {task: columns, "operator=pool": columns})
    figure = pictures.draw_pictures(None)
    as_svg(figure)
    drawn, page = figure.get_tightbbox(), figure.bbox_inches
    assert page.x0 <= drawn.x0 < drawn.x1 <= page.x1
    assert page.y0 <= drawn.y0 < drawn.y1 <= page.y1
