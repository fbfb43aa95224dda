"""The usual tables and figures of a paper agree with pandas on the log's rows."""

import os
from dataclasses import replace

import numpy as np
import pytest

from bandits import Experiment, agent, environment, load, register_environment, run, simulate
from bandits.analysis.report import write_report
from bandits.analysis.results.log import Log
from bandits.analysis.statistics.comparison import note_rare_failures
from bandits.errors import BadParameter, NotLogged
from bandits.runs import start
from bandits.scheduler import Settings
from bandits.store.run_folder import RunFolder
from bandits.text.comparisons import describe_winners
from bandits.text.numbers import format_with_interval

HERE = Settings(backend="serial")
COINS = environment("bernoulli", means=[0.2, 0.7])


class Adverts:
    def __init__(self, rng, size=3, M=1.0):
        self.rng, self.n_arms = rng, size
        self.rates = M * np.linspace(0.2, 0.7, size)

    def step(self, arm):
        return float(self.rng.random() < self.rates[arm]), self.rates.max() - self.rates[arm]


@pytest.fixture(scope="module")
def adverts() -> Log:
    return simulate(Adverts, ["uniform", "ucb1"], horizon=200, replications=21, extras=["pulls"])


@pytest.fixture(scope="module")
def teams_run(tmp_path_factory) -> str:
    teams = [environment("collaborative", n_learners=n, n_arms=5, n_bandits=m) for n in (4, 8) for m in (1, 2, 4)]
    study = Experiment(name="teams", environments=teams, agents=["uniform", "ucb1"], horizon=30, replications=4)
    return start(study, tmp_path_factory.mktemp("teams") / "run", HERE).place


def group_final(log: Log, column: str = "regret"):
    return log.to_pandas(at=log.cells[0].horizon).groupby("agent", observed=True, sort=False)[column]


def read_heatmaps(figure) -> dict[str, np.ndarray]:
    panels = [panel for panel in figure.axes if panel.get_visible() and panel.get_label() != "<colorbar>"]
    return {" ".join(panel.get_title().split()): panel.collections[0].get_array().filled(np.nan) for panel in panels}


# Bands, columns and tables


def test_quartiles_are_those_of_pandas_in_curves_and_figures(adverts):
    expected = group_final(adverts).quantile([0.5, 0.25, 0.75])
    np.testing.assert_allclose(adverts.curves(band="quartiles").iloc[-1, 1:], expected)

    figure = adverts.plot(band="quartiles")
    assert figure.axes[0].lines[0].get_ydata()[-1] == pytest.approx(expected.iloc[0])
    assert "Median regret; bands: the 25 to 75 % range of 21 replications" in figure.get_label()
    assert "25 to 75 %" in adverts.plot("difference", band="quartiles").get_label()


@pytest.mark.parametrize(("band", "method", "words"), [("sd", "std", "deviation"), ("se", "sem", "error")])
def test_table_shows_the_spread_and_keeps_the_bold_type_of_the_tests(adverts, band, method, words):
    table = adverts.table(band=band)
    entries, usual = (each.to_pandas().droplevel(0, axis="columns") for each in (table, adverts.table()))

    np.testing.assert_allclose(entries["half_width"], group_final(adverts).agg(method))
    assert entries[["mean", "best"]].equals(usual[["mean", "best"]])
    assert f"± one standard {words} over 21 replications" in table.caption


def test_table_refuses_a_band_of_the_median(adverts):
    with pytest.raises(BadParameter, match="must be t, sd or se, got 'quartiles'"):
        adverts.table(band="quartiles")


def test_summarised_log_has_the_spread_of_single_replications(tmp_path):
    study = Experiment(name="blocks", environments=[COINS], agents=["uniform"], horizon=50, replications=400)
    full = load(start(study, tmp_path / "full", HERE))
    blocks = load(start(study.replace(block=10), tmp_path / "blocks", HERE))

    (result,) = next(iter(blocks.table(band="sd", column="regret_per_sqrt_t").rows.values()))
    assert result.half_width == pytest.approx(group_final(full).std().item() / np.sqrt(50))
    assert blocks.table(column="seconds").to_pandas().iloc[0, 0] == pytest.approx(blocks.cells[0].seconds)


@pytest.mark.parametrize(("column", "divide"), [("regret_per_log_t", np.log), ("regret_per_sqrt_t", np.sqrt)])
def test_normalised_regret_needs_no_bound(adverts, column, divide):
    rows = adverts.to_pandas(columns=["regret", column])
    later = rows[rows["t"] > 1]
    np.testing.assert_allclose(later[column], later["regret"] / divide(later["t"]))
    assert rows[column].isna().any() == (column == "regret_per_log_t")

    np.testing.assert_allclose(adverts.summary(column=column)[column], group_final(adverts).mean() / divide(200))
    assert adverts.compare(column=column)["line"].item().startswith("ucb1 is better than uniform")
    for band in ("t", "bootstrap", "quartiles", "median"):
        assert np.isfinite(adverts.plot(column=column, band=band).axes[0].get_ylim()).all()


def test_users_column_keeps_its_meaning_and_is_not_derived_for_other_agents():
    class Own:
        def __init__(self, n_arms):
            pass

        def select_arm(self, t):
            return 0

        def update(self, arm, reward):
            pass

        def log(self, t):
            return {"regret_per_log_t": 7.0}

    log = simulate(COINS, [Own, "uniform"], horizon=20, replications=3)
    np.testing.assert_array_equal(log.summary(column="regret_per_log_t")["regret_per_log_t"], [7, np.nan])


# Running time


def test_seconds_make_a_table_and_a_figure_without_intervals_or_tests(teams_run):
    log = load(teams_run).select(environments=["n_bandits=2"])
    expected = np.reshape([cell.seconds for cell in log.cells], (2, 2)).T

    table = log.table("N", column="seconds")
    assert [[result.mean for result in row] for row in table.rows.values()] == expected.tolist()
    assert not any(result.best or result.half_width >= 0 for row in table.rows.values() for result in row)
    assert "over 4 replications. Seconds are the processor time" in table.caption
    assert "including the environment" in table.caption

    figure = log.plot(against="N", column="seconds")
    np.testing.assert_allclose([bars.lines[0].get_ydata().tolist() for bars in figure.axes[0].containers], expected)
    assert "interval" not in figure.get_label()
    np.testing.assert_allclose(log.pivot("N", column="seconds"), expected)
    np.testing.assert_allclose(log.curves("N", column="seconds")[["uniform", "ucb1"]].T, expected)
    assert log.summary(column="seconds")[["low", "high", "sd", "median"]].isna().all(axis=None)


@pytest.mark.parametrize(
    "call",
    [
        lambda log: log.compare(column="seconds"),
        lambda log: log.best(column="seconds"),
        lambda log: log.plot(column="seconds"),
        lambda log: log.plot("distribution", column="seconds"),
        lambda log: log.plot(against="N", column="seconds", band="sd"),
        lambda log: log.table(column="seconds", band="se"),
        lambda log: log.table(column="seconds", at=10),
    ],
)
def test_seconds_have_no_curve_spread_or_test(teams_run, call):
    with pytest.raises((NotLogged, BadParameter), match="seconds is measured once"):
        call(load(teams_run))


def test_seconds_of_an_older_run_come_with_a_warning(tmp_path):
    study = Experiment(name="old", environments=[COINS], agents=["uniform"], horizon=20, replications=2)
    folder = RunFolder.open(start(study, tmp_path / "run", HERE).place)
    record = folder.read_record()
    record.timing = {key: {"seconds": 8.0, "replications": 2} for key in record.timing}
    folder.write_record(record)

    log = load(folder.place)
    assert "The seconds of uniform are wall time" in log.table(column="seconds").caption
    with pytest.warns(UserWarning, match="wall time with checks"):
        assert log.pareto("seconds")["seconds"].item() == 4


# Figures


def test_heat_map_has_the_means_of_pandas_and_one_colour_scale(teams_run):
    log = load(teams_run)
    means = log.parameters().assign(regret=log.summary()["regret"])
    figure = log.plot("heatmap", against=["N", "M"], xlabel="team")

    for name, drawn in read_heatmaps(figure).items():
        rows = means[means["agent"] == name]
        np.testing.assert_allclose(drawn, rows.pivot_table("regret", "environment.n_bandits", "n_learners"))
    left, right, bar = figure.axes
    assert left.collections[0].get_clim() == right.collections[0].get_clim()
    assert left.collections[0].get_clim() == pytest.approx((means["regret"].min(), means["regret"].max()))
    assert (left.get_xlabel(), left.get_ylabel(), bar.get_xlabel()) == ("team", "number of bandits M", "")


def test_heat_map_splits_by_other_settings_repeats_an_unswept_agent_and_leaves_gaps():
    worlds = [
        environment(Adverts, size=size, M=m) for size, m in ((2, 0.5), (2, 1.0), (4, 0.5), (4, 1.0))
    ]  # 1 is the default
    log = simulate(worlds, [agent("ucb1", c=0.5), agent("ucb1", c=3), "uniform"], horizon=20, replications=3)
    regret = log.summary()["regret"].to_numpy().reshape(2, 2, 3)  # size, M, agent

    panels = read_heatmaps(log.plot("heatmap", against="M,c"))
    assert list(panels) == [f"{name} on adverts(size={size})" for size in (2, 4) for name in ("ucb1", "uniform")]
    np.testing.assert_allclose(panels["ucb1 on adverts(size=4)"], regret[1, :, :2].T)
    np.testing.assert_allclose(panels["uniform on adverts(size=2)"], [regret[0, :, 2]] * 2)

    assert len(log.select(environments=["size=4,M=1"]).cells) == 3

    three = log.select(["uniform"], ["size=2", "M=0.5"])
    (drawn,) = read_heatmaps(three.plot("heatmap", against="size,M")).values()
    np.testing.assert_allclose(drawn, [regret[:, 0, 2], [regret[0, 1, 2], np.nan]])


def test_heat_map_takes_a_size_and_averages_over_draws():
    graphs = [
        environment("gaussian_side_observations", graph="random", n_arms=n_arms, density=density, draw=draw)
        for density in (0.2, 0.8)
        for n_arms in (3, 4)
        for draw in range(2)
    ]
    log = simulate(graphs, "uniform", horizon=10, replications=2)
    (drawn,) = read_heatmaps(log.plot("heatmap", against=["K", "density"], over="draw")).values()
    np.testing.assert_allclose(drawn, log.summary()["regret"].to_numpy().reshape(2, 2, 2).mean(axis=2))


@pytest.mark.parametrize(
    ("kind", "against", "message"),
    [
        ("heatmap", None, "needs two swept parameters"),
        ("heatmap", "N", "needs two swept parameters"),
        ("heatmap", ["N", "n_learners"], "two different parameters"),
        ("regret", ["N", "M"], "choose the kind 'heatmap'"),
    ],
)
def test_wrong_number_of_axes_is_refused(teams_run, kind, against, message):
    with pytest.raises(BadParameter, match=message):
        load(teams_run).plot(kind, against=against)


def test_m_is_the_number_of_bandits_unless_a_parameter_has_that_name(teams_run):
    log = load(teams_run)
    np.testing.assert_array_equal(log.pivot("M"), log.pivot("n_bandits"))
    assert log.plot(against="M").axes[0].get_xlabel() == "number of bandits M"

    own = simulate([environment(Adverts, M=m) for m in (0.5, 0.9)], "uniform", horizon=10, replications=2)
    assert own.pivot("M").columns.tolist() == [0.5, 0.9]
    assert own.plot(against="M").axes[0].get_xlabel() == "M of adverts"


def test_m_is_counted_where_no_parameter_states_it():
    means = [[0.1, 0.9], [0.9, 0.1], [0.4, 0.6]]
    teams = [environment("collaborative", n_learners=6, means=means[:m]) for m in (2, 3)]
    assert simulate(teams, "uniform", horizon=10, replications=2).pivot("M").columns.tolist() == [2, 3]


def test_allocation_without_a_bound_shows_the_pulls_of_every_arm(adverts):
    bars = [bar.get_height() for bar in adverts.plot("allocation").axes[0].patches]
    np.testing.assert_allclose(bars, adverts.allocation()["plays"])

    known = simulate(COINS, "ucb1", horizon=50, replications=3, extras="pulls")
    bars = [bar.get_height() for bar in known.plot("allocation", bound=False).axes[0].patches]
    np.testing.assert_allclose(bars, known.allocation()["plays"])


def test_allocation_pools_the_least_played_of_many_arms():
    log = simulate(environment(Adverts, size=40), "uniform", horizon=100, replications=3, extras="pulls")
    *single, pooled = (bar.get_height() for bar in log.plot("allocation").axes[0].patches)
    plays = np.sort(log.allocation()["plays"])
    np.testing.assert_allclose([*sorted(single), pooled], [*plays[16:], plays[:16].sum()])


@pytest.mark.parametrize(("style", "per_row", "shape"), [("publication", 6, (1, 6)), ("default", 4, (2, 4))])
def test_panels_per_row_sets_the_layout(teams_run, style, per_row, shape):
    log = load(teams_run)
    assert log.plot(style=style, panels_per_row=per_row).axes[0].get_gridspec().get_geometry() == shape
    with pytest.raises(BadParameter, match="panels_per_row must be a whole number of at least 1"):
        log.plot(panels_per_row=0)


# Selections and the command line


@pytest.mark.parametrize("text", ["n_learners=8,n_bandits=2", "collaborative(n_bandits=2, n_learners=8)"])
def test_several_settings_select_the_environments_that_have_all(teams_run, text):
    cells = load(teams_run).select(environments=[text]).cells
    assert {(cell.n_learners, cell.n_bandits) for cell in cells} == {(8, 2)}


@pytest.mark.parametrize(
    "text", ["n_learners=8,n_learners=4", "n_learners=8,", "other(n_learners=8)", "n_learners=8,x=1"]
)
def test_settings_that_no_environment_has_are_refused(teams_run, text):
    with pytest.raises(BadParameter, match="no environment of this run is called"):
        load(teams_run).select(environments=[text])


def test_label_that_looks_like_settings_keeps_its_meaning(teams_run):
    log = load(teams_run)
    text = "n_learners=8,n_bandits=2"
    renamed = log.relabel({log.cells[0].environment: text})
    assert {cell.n_learners for cell in renamed.select(environments=[text]).cells} == {4}


def test_commands_take_the_options(bandits, teams_run, tmp_path):
    drawn = bandits("plot", teams_run, "--against", "N,M", "--panels-per-row", 1, "--out", tmp_path)
    assert drawn.code == 0
    assert (tmp_path / "heatmap-against-N-M.png").is_file()

    one = ("--environment", "n_learners=8,n_bandits=2")
    table = bandits("export", teams_run, *one, "--table", "paper", "--band", "sd", "--format", "markdown").out
    assert "one standard deviation" in table
    assert "including the environment" in bandits("show", teams_run, "--against", "M", "--column", "seconds").out


# A noise matrix from one number


def build_matrix(level):
    sigma = np.where(np.eye(3), 1.0, np.inf)
    sigma[2, :2] = level
    return {"means": [1.0, 0.7, 0.2], "sigma": sigma}


def test_own_coordinate_gives_the_axis_that_the_error_beside_matrices_points_to():
    worlds = [environment("gaussian_side_observations", **build_matrix(level)) for level in (0.5, 2.0)]
    by_matrix = simulate(worlds, "uniform", horizon=10, replications=2)
    with pytest.raises(BadParameter, match=r"If a matrix is built from level, add .with_coordinates\(level="):
        by_matrix.pivot("level")

    worlds = [world.with_coordinates(level=level) for world, level in zip(worlds, (0.5, 2.0), strict=True)]
    log = simulate(worlds, "uniform", horizon=10, replications=2)
    assert log.pivot("level").columns.tolist() == [0.5, 2.0]
    assert log.summary()["bound"].tolist() == by_matrix.summary()["bound"].tolist()


@pytest.mark.parametrize(
    "function",
    [
        lambda *, level=1.0: COINS,
        lambda streams, *, level=1.0: COINS,
        lambda level=1.0: COINS,
        lambda level: COINS,
    ],
)
def test_function_that_returns_a_declaration_is_pointed_to_own_coordinates(function):
    with pytest.raises(BadParameter, match="with_coordinates"):
        register_environment("declared")(function)
        simulate(environment("declared", level=2.0), "uniform", horizon=10, replications=2)


# Verdicts


@pytest.mark.parametrize(
    ("ends", "texts"),
    [
        ((2.55, 0.43, 4.67), ("2.5", "0.4", "4.7")),
        ((2.2, -0.04, 4.44), ("2.20", "-0.04", "4.44")),
        ((-2.56, -4.7, -0.42), ("-2.6", "-4.7", "-0.4")),
        ((3.0, 2e-7, 6.0), ("3", "2e-07", "6")),
        ((3.0, 0.0, 6.0), ("3", "0", "6")),
        ((17.2, 13.1, 21.3), ("17", "13", "21")),
    ],
)
def test_no_end_of_an_interval_is_rounded_to_zero(ends, texts):
    assert format_with_interval(*ends) == texts


def test_heading_says_who_is_most_likely_the_best():
    chances = {"a": {"x": 0.6, "y": 0.4}, "b": {"x": 0.7, "y": 0.3}, "c": {"x": 0.2, "y": 0.8}}
    assert describe_winners(chances, "regret").endswith("x is most likely the best on 2, y on 1.")


def test_small_sample_that_separates_a_pair_gets_one_line_on_rare_failures(adverts, bandits, teams_run):
    (pair,) = adverts.comparisons()
    for n, percent in ((10, 26), (30, 10), (49, 6)):
        (line,) = note_rare_failures([replace(pair, replications=n)] * 2)
        assert f"{n} replications can miss rare failures. A failure in up to {percent} %" in line
    assert not note_rare_failures([replace(pair, replications=50), replace(pair, separated=False)])
    assert not note_rare_failures([replace(pair, pairs="21 blocks of 100 replications")])

    assert bandits("compare", teams_run).out.count("4 replications can miss rare failures") == 1


@pytest.mark.slow
def test_report_has_the_line_and_an_update_in_python_names_outdated_figures(tmp_path, capsys):
    study = Experiment(name="few", environments=[COINS], agents=["ucb1", "uniform"], horizon=200, replications=10)
    run(study, tmp_path / "run", settings=HERE)
    write_report(str(tmp_path / "run"))
    report = tmp_path / "run" / "report.html"
    assert report.read_text(encoding="utf-8").count("10 replications can miss rare failures") == 1

    run(study, tmp_path / "run", settings=HERE)
    assert "older than these results" not in capsys.readouterr().err
    os.utime(report, (0, 0))
    run(study.replace(replications=12), tmp_path / "run", settings=HERE)
    assert f"older than these results: {report}" in capsys.readouterr().err
