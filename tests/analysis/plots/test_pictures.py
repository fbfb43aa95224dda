"""The image grid of a neural run."""

from __future__ import annotations

import numpy as np
import pytest

from bandits.analysis.plots import as_svg
from bandits.analysis.plots.trials import pictures


@pytest.mark.slow
@pytest.mark.parametrize("task", ["operator=random", "operator=a_long_name_of_an_operator"])
def test_no_label_reaches_beyond_the_figure(monkeypatch, task):
    columns = {method: dict.fromkeys(range(4), np.zeros((1, 4, 4))) for method in "abcdef"}
    monkeypatch.setattr(pictures, "collect_tensors_by_task", lambda log: {task: columns, "operator=pool": columns})
    figure = pictures.draw_pictures(None)

    as_svg(figure)

    drawn = figure.get_tightbbox()
    page = figure.bbox_inches
    assert page.x0 <= drawn.x0 < drawn.x1 <= page.x1
    assert page.y0 <= drawn.y0 < drawn.y1 <= page.y1


def test_narrow_grid_repeats_for_more_replications_with_sharp_pixels(monkeypatch):
    checkerboard = np.indices((4, 4)).sum(0)[None] % 2 * 2.0 - 1
    columns = {name: dict.fromkeys(range(10), checkerboard) for name in ("measured", "a", "b", "truth")}
    monkeypatch.setattr(pictures, "collect_tensors_by_task", lambda log: dict.fromkeys("vwxyz", columns))
    (axis,) = pictures.draw_pictures(None).axes

    assert [label.get_text() for label in axis.get_xticklabels()] == [*columns] * 3
    assert axis.get_yticklabels()[0].get_text() == "v\nreplications 0, 1, 2"
    assert len(axis.images) == 5 * 12  # 5 tasks, 3 replications of 4 columns
    assert np.array_equal(axis.images[0].get_array(), np.kron((checkerboard[0] + 1) / 2, np.ones((32, 32))))
