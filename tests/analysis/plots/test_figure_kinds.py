"""Figures of distributions, paired differences and sweeps, against NumPy and SciPy; bands and the publication style."""

from __future__ import annotations

import numpy as np
import pytest
from matplotlib.colors import to_rgb
from scipy import stats

from bandits import Experiment, Log, agent, environment, simulate
from bandits.analysis.plots import draw, kinds_for, using
from bandits.analysis.plots.bands import BANDS
from bandits.analysis.plots.style import STYLES, bar_style, line_style, marker
from bandits.errors import BadParameter, NotLogged
from bandits.runs.in_process import play_here

GAPS = [0.02, 0.1, 0.8]
UCB_CONSTANTS = [0.5, 1.0, 2.0]
HORIZON = 400
REPLICATIONS = 30


@pytest.fixture(scope="module")
def log() -> Log:
    return play_here(
        Experiment(
            name="kinds",
            environments=[environment("gaussian", best=1.0, gap=0.5, n_arms=3)],
            agents=[agent("ucb1"), agent("thompson_gaussian"), agent("uniform").named("no thought")],
            horizon=HORIZON,
            replications=REPLICATIONS,
            seed=9,
        )
        .sweep("gaussian.gap", GAPS)
        .sweep("ucb1.c", UCB_CONSTANTS)
    )


def read_regret(log: Log, agent: str, environment: str) -> np.ndarray:
    """Regret of every replication, (R, C), as the log's rows have it."""
    rows = log.to_pandas()
    rows = rows[(rows.agent == agent) & (rows.environment == environment)]
    return rows.pivot(index="replication", columns="t", values="regret").to_numpy()


def compute_t_interval(values) -> tuple[float, float]:
    return stats.t.interval(0.95, len(values) - 1, np.mean(values, axis=0), stats.sem(values, axis=0))


def find_line(axes, label):
    (found,) = [line for line in axes.lines if line.get_label() == label]
    return found


def read_error_bars(axes) -> dict:
    """Error bars by label: the points, and the lower and upper end of each bar."""
    by_label = {}
    for container in axes.containers:
        points, _, (segments,) = container.lines
        ends = np.array([segment[:, 1] for segment in segments.get_segments()])
        by_label[container.get_label()] = points.get_xydata(), ends
    return by_label


NARROW, MIDDLE, WIDE = (f"gaussian(best=1, gap={gap}, n_arms=3)" for gap in GAPS)


# Distribution


@pytest.mark.slow
def test_distribution_rows_show_quantiles_mean_and_interval_best_first(log):
    (axes,) = draw(log, "distribution", environments=[WIDE]).axes

    rows = [text.get_text() for text in axes.get_yticklabels()]
    values = {name: read_regret(log, name, WIDE)[:, -1] for name in rows}
    assert rows == sorted(values, key=lambda name: values[name].mean())
    assert rows[-1] == "no thought"
    assert axes.get_ylim()[0] > axes.get_ylim()[1], "the first row is on top"
    for i, name in enumerate(rows):
        spans = [
            line.get_xdata() for line in axes.lines if len(line.get_xdata()) == 2 and line.get_ydata()[0] == i + 0.1
        ]
        for (low, high), levels in zip(spans, ((0, 1), (0.05, 0.95), (0.25, 0.75)), strict=True):
            assert (low, high) == pytest.approx(tuple(np.quantile(values[name], levels)))
        (median,) = [
            mark.get_xdata()[0] for mark in axes.lines if mark.get_marker() == "|" and mark.get_ydata() == [i + 0.1]
        ]
        assert median == pytest.approx(np.median(values[name]))
        points, _, (segments,) = axes.containers[i].lines
        assert points.get_xdata()[0] == pytest.approx(values[name].mean())
        assert segments.get_segments()[0][:, 0] == pytest.approx(compute_t_interval(values[name]))


def test_distribution_histogram_counts_every_replication(log):
    (axes,) = draw(log, "distribution", environments=[WIDE], agents=["thompson_gaussian"]).axes

    (histogram,) = axes.collections[-1].get_paths()
    values = read_regret(log, "thompson_gaussian", WIDE)[:, -1]
    low, high = axes.get_xlim()
    edges = np.linspace(low, high, 121)  # 120 bins
    counts = np.histogram(values, edges)[0]
    assert counts.sum() == REPLICATIONS
    heights = -0.06 - histogram.vertices[:, 1]  # the histogram rises from y = -0.06, and the y-axis points down
    assert heights.max() == pytest.approx(0.5), "the fullest bin is half a row high"
    fullest = histogram.vertices[np.isclose(heights, 0.5), 0]
    assert edges[counts.argmax()] == pytest.approx(fullest.min())
    assert (low, high) < (values.min(), np.inf)
    assert high > values.max()


def test_distribution_uses_the_requested_round(log):
    at = int(log.cells[0].checkpoints[50])

    figure = draw(log, "distribution", environments=[WIDE], at=at)

    assert f"t = {at}" in figure.get_suptitle()
    (axes,) = figure.axes
    values = read_regret(log, "no thought", WIDE)[:, 50]
    row = [text.get_text() for text in axes.get_yticklabels()].index("no thought")
    assert axes.containers[row].lines[0].get_xdata()[0] == pytest.approx(values.mean())

    with pytest.raises(BadParameter, match="round 7777 was not recorded"):
        draw(log, "distribution", at=7777)


def test_distribution_axis_is_logarithmic_if_medians_differ_tenfold():
    gaussian = environment("gaussian", means=[10.0, 0.0, 9.0])
    agents = [agent("thompson_gaussian"), agent("uniform")]

    wide = play_here(Experiment(name="e", environments=[gaussian], agents=agents, horizon=400, replications=9))

    medians = [np.median(wide.values(cell, "regret", 400)[1]) for cell in wide.cells]
    assert medians[1] > 10 * medians[0]
    assert draw(wide, "distribution").axes[0].get_xscale() == "log"
    assert draw(wide, "distribution", log="none").axes[0].get_xscale() == "linear"

    with_oracle = play_here(
        Experiment(name="e", environments=[gaussian], agents=[*agents, agent("oracle")], horizon=50, replications=9)
    )
    assert draw(with_oracle, "distribution").axes[0].get_xscale() == "linear"

    with pytest.raises(BadParameter, match=r"log x.*oracle.*positive"):
        draw(with_oracle, "distribution", log="x")


# Paired difference


def test_difference_curve_and_band_are_paired(log):
    (axes,) = draw(log, "difference", environments=[WIDE], reference="thompson_gaussian", log="none").axes

    differences = read_regret(log, "no thought", WIDE) - read_regret(log, "thompson_gaussian", WIDE)
    t, drawn = find_line(axes, "no thought").get_data()
    assert t.tolist() == log.cells[0].checkpoints.tolist()
    assert drawn == pytest.approx(differences.mean(axis=0))

    labels = [line.get_label() for line in axes.lines if not line.get_label().startswith("_")]
    band = axes.collections[labels.index("no thought")].get_paths()[0].vertices
    low, high = compute_t_interval(differences[:, -1])
    final_band = band[band[:, 0] == HORIZON, 1]
    assert (final_band.min(), final_band.max()) == pytest.approx((low, high))
    assert "thompson_gaussian" not in labels
    assert all(fact in axes.get_ylabel() for fact in ("regret minus", "thompson_gaussian", "above 0: worse"))


@pytest.mark.parametrize("band", BANDS)
def test_difference_axis_stays_finite_with_infinite_bands(band):
    """Three replications bound no median, and hardly a studentised mean: these ends are infinite."""
    players = [agent("ucb1"), agent("kl_ucb")]
    log = simulate(environment("bernoulli", means=[0.5, 0.6]), players, horizon=60, replications=3, seed=1)

    (panel,) = log.plot("difference", band=band).axes

    assert np.isfinite(panel.get_ylim()).all()


def test_default_reference_is_the_best_agent(log):
    figure = draw(log, "difference")

    assert "least mean regret at the end" in figure.get_suptitle()
    panels = [axes for axes in figure.axes if axes.get_visible()]
    for axes, name in zip(panels, (NARROW, MIDDLE, WIDE), strict=True):
        final = {cell.agent: log.curve(cell).mean[-1] for cell in log.cells if cell.environment == name}
        best = min(final, key=final.get)
        assert f"minus that of {best}\n" in axes.get_ylabel()
        drawn = {line.get_label(): line.get_ydata()[-1] for line in axes.lines if not line.get_label().startswith("_")}
        assert drawn == {other: pytest.approx(v - final[best]) for other, v in final.items() if other != best}


def test_reference_need_not_be_among_the_agents_drawn(log):
    (axes,) = draw(log, "difference", environments=[WIDE], agents=["no thought"], reference="thompson_gaussian").axes

    assert [line.get_label() for line in axes.lines if not line.get_label().startswith("_")] == ["no thought"]


def test_difference_needs_two_agents_and_an_unambiguous_reference(log):
    with pytest.raises(BadParameter, match="reference ucb1 is ambiguous: choose one of ucb1"):
        draw(log, "difference", reference="ucb1")
    with pytest.raises(BadParameter, match="'ucb7'"):
        draw(log, "difference", reference="ucb7")
    with pytest.raises(NotLogged, match="two of the agents"):
        draw(log, "difference", agents=["thompson_gaussian"])
    assert "difference" in kinds_for(log)
    assert "difference" not in kinds_for(log.select(["thompson_gaussian"]))


# Against a parameter


def test_environment_sweep_shows_regret_and_bound_at_every_value(log):
    (axes,) = draw(log, "regret", against="environment.gap").axes

    assert axes.get_xscale() == "log", "0.02 to 0.8 are 1.6 decades"
    assert axes.get_xlabel() == "gap of gaussian"
    assert [text.get_text() for text in axes.get_xticklabels()] == ["0.02", "0.1", "0.8"]

    points, ends = read_error_bars(axes)["no thought"]
    values = [read_regret(log, "no thought", name)[:, -1] for name in (NARROW, MIDDLE, WIDE)]
    assert points[:, 0].tolist() == GAPS
    assert points[:, 1] == pytest.approx([v.mean() for v in values])
    assert ends == pytest.approx(np.array([compute_t_interval(v) for v in values]))

    x, bound = find_line(axes, "Lai-Robbins bound (asymptotic), C ln T").get_data()
    assert list(x) == GAPS
    assert bound == pytest.approx([2 * 2 / gap * np.log(HORIZON) for gap in GAPS])  # two arms, 2 sd^2 / gap each
    assert len(read_error_bars(axes)) == 5  # ucb1 with three constants, and two other agents


def test_agent_sweep_has_a_panel_per_environment_and_flat_lines_for_other_agents(log):
    figure = draw(log, "regret", against="agent.c", at=int(log.cells[0].checkpoints[80]))

    assert [axes.get_title() for axes in figure.axes if axes.get_visible()] == [NARROW, MIDDLE, WIDE]
    axes = figure.axes[2]
    points, _ = read_error_bars(axes)["ucb1"]
    assert points[:, 0].tolist() == UCB_CONSTANTS
    means = [read_regret(log, f"ucb1(c={c:g})", WIDE)[:, 80].mean() for c in UCB_CONSTANTS]
    assert points[:, 1] == pytest.approx(means)
    level = find_line(axes, "thompson_gaussian").get_ydata()
    assert list(level) == pytest.approx([read_regret(log, "thompson_gaussian", WIDE)[:, 80].mean()] * 2)
    assert axes.get_xlabel() == "c of ucb1"

    by_agent_name = draw(log, "regret", against="ucb1.c", at=int(log.cells[0].checkpoints[80])).axes[2]
    assert read_error_bars(by_agent_name)["ucb1"][0] == pytest.approx(points)


def test_ratio_against_a_parameter_is_regret_over_the_bound(log):
    (axes,) = draw(log, "ratio", against="gaussian.gap", log="none").axes

    points, _ = read_error_bars(axes)["thompson_gaussian"]
    means = [read_regret(log, "thompson_gaussian", name)[:, -1].mean() for name in (NARROW, MIDDLE, WIDE)]
    # C = 4 / gap: two suboptimal arms, 2 / gap each
    assert points[:, 1] == pytest.approx([m * gap / (4 * np.log(HORIZON)) for m, gap in zip(means, GAPS, strict=True)])
    assert list(find_line(axes, "the asymptotic bound: ratio 1").get_ydata()) == [1, 1]


def test_categorical_sweep_has_a_tick_per_value_and_panels_for_other_parameters():
    experiment = Experiment(
        name="e",
        environments=[environment("gaussian", prior="normal", n_arms=3)],
        agents=[agent("thompson_gaussian"), agent("uniform")],
        horizon=50,
        replications=4,
    )
    log = play_here(experiment.sweep("gaussian.prior", ["uniform", "normal"]).sweep("gaussian.n_arms", [2, 5]))

    figure = draw(log, against="environment.prior")

    assert [axes.get_title() for axes in figure.axes] == ["gaussian(n_arms=2)", "gaussian(n_arms=5)"]
    assert [text.get_text() for text in figure.axes[0].get_xticklabels()] == ["uniform", "normal"]

    points, _ = read_error_bars(figure.axes[1])["uniform"]
    final = {cell.environment: log.curve(cell).mean[-1] for cell in log.cells if cell.agent == "uniform"}
    assert points.tolist() == [
        [0, pytest.approx(final["gaussian(prior=uniform, n_arms=5)"])],
        [1, pytest.approx(final["gaussian(prior=normal, n_arms=5)"])],
    ]

    with pytest.raises(NotLogged, match="positive lower bound"):
        draw(log, "ratio", against="environment.prior")


@pytest.mark.parametrize(
    ("against", "message"),
    [
        ("environment.gapp", r"has the parameter 'environment.gapp'. Did you mean 'environment.gap'\? Those that vary"),
        ("gaps", r"has the parameter 'gaps'.* Those that vary: environment.gap, agent.c"),
        ("environment.n_arms", r'is 3 throughout: run with --sweep "gaussian.n_arms=\[...\]" to vary it; what varies'),
        ("environment.prior", "environment.prior is null throughout"),
        ("uniform.c", "no environment or agent of this run has the parameter 'uniform.c'"),
    ],
)
def test_unknown_or_constant_sweep_parameter_is_rejected(log, against, message):
    with pytest.raises(BadParameter, match=message):
        draw(log, against=against)


def test_parameter_with_one_value_per_agent_is_no_sweep():
    env = environment("gaussian", means=[1.0, 0.0])
    agents = [agent("epsilon_greedy", epsilon=0.1), agent("ucb1", c=1.0), agent("ucb_alpha", alpha=2.0)]
    log = play_here(Experiment(name="e", environments=[env], agents=agents, horizon=20, replications=3))

    with pytest.raises(BadParameter, match=r"agent\.c .*one value.*--sweep"):
        draw(log, against="agent.c")
    with pytest.raises(BadParameter, match="Those that vary: none"):
        draw(log, against="agent.cc")


# Bands, axes and choices


@pytest.mark.parametrize("band", BANDS)
def test_regret_figure_draws_the_band_of_the_log(log, band):
    figure = draw(log, environments=[WIDE], agents=["thompson_gaussian"], band=band)

    (axes,) = figure.axes
    (cell,) = log.select(["thompson_gaussian"], [WIDE]).cells
    expected = log.band(cell, "t" if band == "none" else band)
    assert find_line(axes, "thompson_gaussian").get_ydata() == pytest.approx(expected.middle)
    assert ("Median" if band in ("median", "quantiles", "quartiles") else "Mean") in figure.get_suptitle()
    if band == "none":
        assert not axes.collections
        assert "bands" not in figure.get_suptitle()
        return

    vertices = axes.collections[0].get_paths()[0].vertices
    final_band = vertices[vertices[:, 0] == HORIZON, 1]
    assert (final_band.min(), final_band.max()) == pytest.approx((expected.low[-1], expected.high[-1]))


@pytest.mark.parametrize(
    ("kind", "options", "message"),
    [
        ("regret", {"band": "bootstap"}, "band must be .* got 'bootstap'. Did you mean 'bootstrap'"),
        ("regret", {"log": "z"}, "log must be auto, x, y, xy or none, got 'z'"),
        ("regret", {"at": 100}, "at needs against"),
        ("difference", {"log": "y"}, "cannot be logarithmic, differences have both signs"),
        ("difference", {"at": 100}, "at does not apply to a figure of kind 'difference': it is for regret, ratio, "),
        ("distribution", {"log": "xy"}, "cannot be logarithmic, its rows are agents"),
        ("distribution", {"band": "median"}, "this figure always shows the median and quantiles"),
        ("distribution", {"against": "agent.c"}, "against does not apply to .* it is for regret, ratio"),
        ("allocation", {"log": "x"}, "log does not apply to a figure of kind 'allocation'"),
        ("regret", {"reference": "uniform"}, "reference does not apply .* it is for difference"),
        ("regret", {"style": "publikation"}, "style must be default or publication, .* Did you mean 'publication'"),
        ("regret", {"width": "120mm"}, "width needs style publication, got style 'default'"),
        ("regret", {"style": "publication", "width": "3"}, "width must be one-column .* such as 120mm, got '3'"),
        ("regret", {"style": "publication", "width": "3mm"}, "width must be one-column"),
    ],
)
def test_invalid_figure_option_is_rejected_in_one_line(log, kind, options, message):
    with pytest.raises(BadParameter, match=message) as refused:
        draw(log, kind, **options)
    assert "\n" not in str(refused.value)


# Publication style


def compute_lightness(colour: str) -> float:
    """Return the CIE L* of a colour in greyscale: 0 is black, 100 white."""
    linear = [c / 12.92 if c <= 0.04045 else ((c + 0.055) / 1.055) ** 2.4 for c in to_rgb(colour)]
    luminance = float(np.dot([0.2126, 0.7152, 0.0722], linear))
    return 116 * luminance ** (1 / 3) - 16


def test_publication_lines_differ_in_greyscale():
    """Among 20 agents, two lines with equal dashes differ by at least 10 in L*. No line is near white or black."""
    with using("publication"):
        styles = [(compute_lightness(line_style(i)["color"]), str(line_style(i)["linestyle"])) for i in range(20)]
        marks = [(styles[i % 20], str(marker(i))) for i in range(140)]
        hatches = [(round(compute_lightness(bar_style(i)["facecolor"])), bar_style(i)["hatch"]) for i in range(30)]

    assert all(15 < grey < 75 for grey, _ in styles)
    for i, (grey, dashes) in enumerate(styles):
        for other_grey, other_dashes in styles[:i]:
            assert dashes != other_dashes or abs(grey - other_grey) >= 10

    assert len(set(marks)) == 140
    assert len(set(hatches)) == 30


def test_publication_figure_has_requested_width_and_a_caption_instead_of_titles(log):
    default = draw(log, environments=[WIDE])
    figure = draw(log, environments=[WIDE], style="publication", width="88mm")

    assert figure.get_figwidth() == pytest.approx(88 / 25.4)  # in inches
    assert figure.get_suptitle() == ""
    assert [axes.get_title() for axes in figure.axes] == [""]

    caption = figure.get_label()
    assert caption.startswith(default.get_suptitle())
    assert WIDE in caption
    assert "C = 5" in caption

    (axes,) = figure.axes
    assert find_line(axes, "thompson_gaussian").get_ydata() == pytest.approx(
        find_line(default.axes[0], "thompson_gaussian").get_ydata()
    )
    assert find_line(axes, "thompson_gaussian").get_marker() not in ("", "None")
    assert find_line(default.axes[0], "thompson_gaussian").get_marker() == "None"

    sizes = {text.get_fontsize() for text in figure.legends[0].get_texts()}
    assert sizes == {STYLES["publication"].sizes["legend"]}


@pytest.mark.slow
def test_publication_panels_and_legend_fit_the_page_without_overlap(log):
    """Boxes may exceed the page by two pixels."""
    for width, kinds in (
        ("one-column", ("regret", "ratio", "distribution", "difference")),
        ("two-column", ("regret",)),
    ):
        for kind in kinds:
            figure = draw(log, kind, style="publication", width=width)
            with using("publication", width):
                figure.draw_without_rendering()
                renderer = figure.canvas.get_renderer()
                boxes = [axes.get_tightbbox(renderer) for axes in figure.axes if axes.get_visible()]
                legend = figure.legends[0].get_tightbbox(renderer)
            page = figure.bbox
            for box in (*boxes, legend):
                assert box.x0 >= -2, (kind, width)
                assert box.x1 <= page.x1 + 2, (kind, width)
                assert box.y0 >= -2, (kind, width)
                assert box.y1 <= page.y1 + 2, (kind, width)
            for i, box in enumerate(boxes):
                assert not any(box.overlaps(other) for other in boxes[:i]), (kind, width)
                assert not box.overlaps(legend), (kind, width)
