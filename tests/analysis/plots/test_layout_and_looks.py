"""The start of the time axis, rows of panels, wrapped legends, fixed colours, and bands of sd and se."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import environment, simulate
from bandits.errors import BadParameter

ARMS = [environment("bernoulli", n_arms=k, best=0.6, gap=0.1) for k in (10, 5, 3)]


@pytest.fixture(scope="module")
def log():
    return simulate(ARMS[0], ["ucb1", "moss"], horizon=5000, replications=5)


@pytest.fixture(scope="module")
def sweep():
    return simulate(ARMS, ["uniform", "moss", "ucb1"], horizon=40, replications=5)


def find_line(figure, label):
    return next(line for line in figure.axes[0].lines if line.get_label() == label)


def test_time_axis_starts_where_the_curves_rise(log):
    line = find_line(log.plot(), "ucb1")

    x, y = (line.axes.transData - line.axes.transAxes).transform(line.get_xydata()).T

    assert 0 < x[y > 0.05].min() < 1 / 3
    assert log.plot(xlim=(None, 30)).axes[0].get_xlim() == (1, 30)
    assert log.plot(log="xy").axes[0].get_xlim()[0] == 1


@pytest.mark.parametrize(
    ("low", "high", "labels"), [(20, 1000, []), (20, 600, ["20", "50", "200", "500"]), (250, 450, ["300", "400"])]
)
def test_short_time_axis_has_few_minor_labels(log, low, high, labels):
    ticks = log.plot(xlim=(low, high)).axes[0].get_xticklabels(minor=True)

    assert [tick.get_text() for tick in ticks if tick.get_text() and low <= tick.get_position()[0] <= high] == labels


@pytest.mark.parametrize(("width", "shape"), [("two-column", (1, 3)), ("5.5in", (1, 3)), ("one-column", (3, 1))])
def test_three_panels_leave_no_hole(sweep, width, shape):
    assert sweep.plot(style="publication", width=width).axes[0].get_gridspec().get_geometry() == shape


@pytest.mark.slow
@pytest.mark.parametrize("label", ["WIDE WORDS " * 9 + "END", "w" * 120, "rate $c = 2 \\ln t$, " * 8 + "tuned"])
def test_long_legend_wraps_within_the_figure(log, label):
    figure = log.plot(style="publication", labels={"ucb1": label}, math=True)
    figure.draw_without_rendering()

    box = figure.legends[0].get_window_extent()
    text = figure.legends[0].get_texts()[0].get_text()
    assert 0 <= box.x0 < box.x1 <= figure.bbox.width
    assert "".join(text.split()) == "".join(label.split())
    assert all(line.count("$") % 2 == 0 for line in text.splitlines())


def test_fixed_colours_give_the_same_look_in_different_runs(log, sweep):
    colours = {"absent": "green", "ucb1": "#332288"}  # the first colour of the palette
    figures = [run.plot(style="publication", colours=colours) for run in (log, sweep)]

    lines = [find_line(figure, "ucb1") for figure in figures]

    assert {(line.get_color(), line.get_marker()) for line in lines} == {("#332288", "s")}
    assert len({find_line(figures[1], label).get_color() for label in sweep.agent_labels}) == 3


def test_wrong_colours_are_reported(log):
    with pytest.raises(BadParameter, match="colour of ucb1"):
        log.plot(colours={"ucb1": "rde"})
    with pytest.warns(UserWarning, match="names no agent"):
        log.plot(colours={"ubc1": "red"})


@pytest.mark.parametrize(("band", "divisor", "word"), [("sd", 1, "deviation"), ("se", np.sqrt(5), "error")])
def test_band_is_one_standard_deviation_or_error(sweep, band, divisor, word):
    regret = sweep.values(sweep.cells[0], at=40)[1]
    expected = regret.mean() + np.array([-1, 1]) * regret.std(ddof=1) / divisor

    curve = sweep.band(sweep.cells[0], band)
    figure = sweep.plot(against="K", band=band)

    np.testing.assert_allclose([curve.low[-1], curve.high[-1]], expected)
    np.testing.assert_allclose(figure.axes[0].collections[0].get_segments()[-1][:, 1], expected)
    assert f"one standard {word}" in figure.get_label()


def test_standard_error_over_instances_includes_the_shared_noise(sweep):
    regret = np.array([sweep.values(cell, at=40)[1] for cell in sweep.select(["uniform"]).cells])
    averaged = sweep.over("n_arms")

    band = averaged.band(averaged.cells[0], "se")

    variance = regret.mean(axis=1).var(ddof=1) / 3 + regret.mean(axis=0).var(ddof=1) / 5
    assert band.high[-1] - band.middle[-1] == pytest.approx(np.sqrt(variance))
