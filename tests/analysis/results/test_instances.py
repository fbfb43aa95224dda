"""Means over instances: `Log.over`, and replications that draw an instance of their own."""

import json
from pathlib import Path

import numpy as np
import pytest
from scipy import stats

from bandits import Experiment, agent, environment, load, simulate
from bandits.analysis.statistics.crossed import Margins
from bandits.analysis.statistics.intervals import linearised_ratio, mean_interval
from bandits.errors import BadParameter, NotLogged
from bandits.runs import start
from bandits.scheduler.settings import Settings

AGENTS = [agent("ucb1"), agent("uniform")]


def make_graphs(draws, **parameters):
    fixed = {"graph": "random", "n_arms": 4, "density": 0.3, "sigma": 0.5} | parameters
    return [environment("gaussian_side_observations", **fixed, draw=draw) for draw in draws]


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    study = Experiment(name="draws", environments=make_graphs(range(6)), agents=AGENTS, horizon=60, replications=3)
    return start(study, tmp_path_factory.mktemp("draws") / "run", Settings(backend="serial"))


@pytest.fixture(scope="module")
def log(run):
    return load(run)


def read_instance_means(log, at=60):
    return log.to_pandas(at=at).groupby(["environment", "agent"])["regret"].mean().unstack()


def read_regret_matrix(log, name, at=60):
    """Regret of an agent, by instance and replication."""
    rows = log.select([name]).to_pandas(at=at)
    return rows.pivot(index="environment", columns="replication", values="regret").to_numpy()


def compute_half_width(values, level=0.95):
    """Combine the t intervals over instances (rows) and over replications (columns) in quadrature."""
    n_instances, n_replications = values.shape
    quantile = (1 + level) / 2
    over_instances = stats.t.ppf(quantile, n_instances - 1) * stats.sem(values.mean(axis=1))
    over_replications = stats.t.ppf(quantile, n_replications - 1) * stats.sem(values.mean(axis=0))
    return np.hypot(over_instances, over_replications)


@pytest.mark.parametrize("at", [60, 10])
def test_interval_counts_instances_and_replications(log, at):
    means = read_instance_means(log, at)["ucb1"]

    row = log.over("draw").summary(at).iloc[0]

    low, high = means.mean() + np.array([-1, 1]) * compute_half_width(read_regret_matrix(log, "ucb1", at))
    assert (row.replications, row.unit) == (6, "instance")
    assert [row.regret, row.low, row.high] == pytest.approx([means.mean(), low, high])
    assert row.environment == "gaussian_side_observations(graph=random, n_arms=4, density=0.3, sigma=0.5)"


def test_agents_are_paired_by_instance(log):
    gap = read_regret_matrix(log, "uniform") - read_regret_matrix(log, "ucb1")
    (pair,) = log.over("environment.draw").comparisons()

    assert pair.high - pair.gain == pytest.approx(compute_half_width(gap))
    assert compute_half_width(gap, 1 - pair.p) == pytest.approx(gap.mean())
    assert "6 paired instances" in pair.line


def test_tables_curves_and_figures_have_the_interval_of_the_summary(log):
    def read_final_band(figure):
        x, y = figure.axes[0].collections[0].get_paths()[0].vertices.T
        return [y[x == 60].min(), y[x == 60].max()]

    family = log.over("draw")
    row = family.summary().iloc[0]
    (pair,) = family.comparisons()

    assert family.table().to_pandas().iloc[0, 1] == pytest.approx(row.high - row.regret)
    assert family.band(family.cells[0]).high[-1] == pytest.approx(row.high)
    assert read_final_band(family.plot()) == pytest.approx([row.low, row.high])
    assert read_final_band(family.plot("ratio")) == pytest.approx([row.ratio_low, row.ratio_high])
    assert read_final_band(family.plot("difference")) == pytest.approx([pair.low, pair.high])
    assert np.isnan(family.band(family.cells[0], "median").low).all()


def test_bound_is_the_mean_of_the_instances_bounds(log):
    single = log.select(["ucb1"]).summary()
    row = log.over("draw").summary().iloc[0]

    assert row.bound == pytest.approx(single["bound"].mean())
    assert row.ratio == pytest.approx(single["regret"].mean() / single["bound"].mean())


def test_ratio_of_means_has_no_spread_where_every_instance_has_that_ratio():
    bounds = np.array([1.0, 5.0, 30.0])

    assert linearised_ratio(2 * bounds, bounds) == pytest.approx(2)


def test_interval_of_a_ratio_of_means_covers_the_truth():
    rng = np.random.default_rng(1)
    bounds = rng.uniform(1, 9, (50, 2000))

    interval = mean_interval(linearised_ratio(2 * bounds + rng.normal(size=bounds.shape), bounds))

    assert np.mean((interval.low < 2) & (interval.high > 2)) == pytest.approx(0.95, abs=0.02)


def test_averaging_over_draws_keeps_other_sweeps_apart():
    log = simulate(
        make_graphs(range(2)) + make_graphs(range(2), density=0.9), agent("ucb1"), horizon=20, replications=2
    )
    pivot = log.over("draw").pivot("environment.density")

    assert pivot.to_numpy().ravel() == pytest.approx(log.summary()["regret"].to_numpy().reshape(2, 2).mean(axis=1))


def test_setting_selects_an_instance_and_a_bare_name_is_a_parameter(log):
    assert [cell.environment_parameters["draw"] for cell in log.select(environments=["draw=3"]).cells] == [3, 3]
    assert log.table("draw").columns == log.table("environment.draw").columns == list("012345")


@pytest.mark.slow
def test_parameters_of_a_nested_environment_are_averaged_and_swept():
    teams = [
        environment("multi_agent", of=one, n_learners=2) for k in (3, 5) for one in make_graphs(range(2), n_arms=k)
    ]
    log = simulate(teams, agent("uniform"), horizon=20, replications=2)
    means = log.summary()["regret"].to_numpy().reshape(2, 2).mean(axis=1)

    for name in ("of.n_arms", "n_arms", "multi_agent.of.n_arms", "gaussian_side_observations.n_arms"):
        assert log.over("of.draw").pivot(name).to_numpy().ravel() == pytest.approx(means)

    assert log.over("draw").table().columns == ["of.n_arms=3", "of.n_arms=5"]


def test_one_draw_under_several_settings_is_one_instance():
    log = simulate(make_graphs(range(3)) + make_graphs(range(3), sigma=2.0), agent("ucb1"), horizon=20, replications=2)

    by_draw = log.summary()["regret"].to_numpy().reshape(2, 3).mean(axis=0)
    row = log.over("draw", "sigma").summary().iloc[0]

    assert [row.replications, row.regret, row.sd] == pytest.approx([3, by_draw.mean(), by_draw.std(ddof=1)])


@pytest.mark.parametrize("method", ["t", "normal", "bootstrap"])
def test_copies_of_one_instance_add_no_evidence(method):
    fixed = make_graphs(range(5), n_arms=None, means=[0, 0.3, 0.6])
    log = simulate(fixed, AGENTS, horizon=60, replications=8)  # neither agent looks at the graph
    family = log.over("draw")
    single = log.select(environments=["draw=0"])

    for read in (lambda log: log.summary(method=method), lambda log: log.slope(), lambda log: log.compare()):
        assert read(family)[["low", "high"]].to_numpy() == pytest.approx(read(single)[["low", "high"]].to_numpy())

    assert family.compare()["p"][0] == pytest.approx(single.compare()["p"][0])
    assert family.best()["chance_best_mean"][0] == pytest.approx(single.best()["chance_best_mean"][0], abs=0.01)


@pytest.mark.parametrize("shape", [(30, 2), (2, 30), (30, 5)])
def test_crossed_intervals_cover_the_truth(shape):
    rng = np.random.default_rng(0)
    n_instances, n_replications = shape
    # instance and replication effects of 4000 studies, with mean 0
    values = rng.normal(size=(n_instances, 1, 4000)) + rng.normal(size=(n_replications, 4000))
    noise = (values.mean(axis=0) - values.mean(axis=(0, 1))) / n_replications
    interval = Margins(values.mean(axis=1), noise, np.arange(n_replications), n_replications).estimate_mean()

    assert 0.94 < np.mean((interval.low < 0) & (interval.high > 0)) < 0.98


def test_instances_with_one_replication_have_no_interval_and_no_winner():
    log = simulate(make_graphs(range(5)), AGENTS, horizon=20, replications=1)

    assert "--replications 5" in repr(log)

    with pytest.warns(UserWarning, match="noise of one replication"):
        family = log.over("draw")
    assert family.summary()["low"].isna().all()
    assert family.best()["chance_best_mean"].isna().all()
    assert "cannot be compared" in family.compare()["line"][0]

    text = family.table().to_markdown()
    assert "±" not in text
    assert "**" not in text
    assert "No intervals" in text


def test_agent_that_lacks_an_instance_is_paired_on_the_others():
    environments = [one.in_group("all" if k else "first") for k, one in enumerate(make_graphs(range(4)))]

    log = simulate(environments, [agent("ucb1"), agent("uniform").in_group("all")], horizon=60, replications=2)

    means = read_instance_means(log).dropna()
    (pair,) = log.over("draw").comparisons()
    assert (pair.replications, pair.gain) == (3, pytest.approx(abs((means["ucb1"] - means["uniform"]).mean())))


def test_auto_does_not_average_numeric_sweeps_or_few_draws():
    noises = [environment("gaussian", means=[0, 1], sd=1 + k) for k in range(12)]
    gaps = [environment("gaussian", means=[1, 1 - 0.1 * k, 1 - 0.1 * k]) for k in range(12)]

    for environments in (noises, gaps, make_graphs(range(3))):
        log = simulate(environments, agent("uniform"), horizon=5, replications=2)
        assert log.over("auto") is log


def test_repr_averages_many_lists_of_means():
    coins = [environment("bernoulli", means=[k**2 / 100, k / 20]).named(f"coin {k}") for k in range(10)]

    log = simulate(coins, agent("uniform"), horizon=5, replications=2)

    assert "coin   T = 5, 10 instances" in repr(log)
    assert len(log.summary()) == 10


@pytest.mark.parametrize(
    ("parameters", "message"),
    [(["drew"], "Did you mean 'draw'"), (["sigma"], "differ in: draw"), (["ucb1.c"], "cannot average"), ([], "name")],
)
def test_invalid_parameter_to_average_over_is_rejected(log, parameters, message):
    with pytest.raises(BadParameter, match=message):
        log.over(*parameters)


def test_arms_are_not_averaged_over_instances(log):
    with pytest.raises(NotLogged, match="no common mean"):
        log.over("draw").allocation()


def test_show_and_compare_open_with_the_mean_over_instances(run, bandits):
    assert bandits("show", run.place).out.count("mean regret") == 1
    assert bandits("show", run.place, "--over", "none").out.count("mean regret") == 6
    assert "6 paired instances" in bandits("compare", run.place).out


def test_json_has_each_instance_unless_asked(run, bandits):
    assert len(json.loads(bandits("show", run.place, "--json").out)) == 12
    assert len(json.loads(bandits("show", run.place, "--json", "--over", "draw").out)) == 2


def test_report_names_one_winner_over_all_instances(run, bandits):
    page = Path(bandits("report", run.place).out.strip()).read_text()

    assert "ucb1 won: " in page
    assert "6 instances averaged into 1 environment" in page
    assert page.count("<section class=environment") == 1
    assert "figure: constant" in page


def test_figure_averages_instances_unless_selected_or_swept(log):
    (panel,) = log.plot(bound=False).axes

    assert panel.lines[0].get_ydata()[-1] == pytest.approx(read_instance_means(log)["ucb1"].mean())
    assert "over 6 instances" in log.plot("difference").get_label()
    assert "over 3 replications" in log.plot(environments=[log.cells[0].environment]).get_label()
    assert len(log.plot(against="environment.draw").axes[0].lines[0].get_xdata()) == 6


def test_family_takes_a_label_as_one_environment(log):
    figure = log.plot(style="publication", labels={"gaussian_side_observations": "Random graphs"})

    assert "Random graphs (C = " in figure.get_label()


def test_figure_of_the_constant_has_a_point_for_each_instance(log):
    rows = log.select(["ucb1"]).summary()

    (panel,) = log.plot("constant").axes

    assert panel.lines[0].get_xdata() == pytest.approx(rows["bound"] / np.log(60))
    assert panel.lines[0].get_ydata() == pytest.approx(rows["regret"] / np.log(60))


@pytest.mark.slow
def test_report_keeps_the_figures_of_environments_beside_a_family(tmp_path, bandits):
    environments = [*make_graphs(range(5)), environment("bernoulli", means=[0.3, 0.6])]
    study = Experiment(name="mixed", environments=environments, agents=AGENTS, horizon=20, replications=2)
    run = start(study.replace(extras=("pulls",)), tmp_path / "run", Settings(backend="serial"))

    page = Path(bandits("report", run.place).out.strip()).read_text()

    assert "figure: allocation" in page
    assert "mean over replications or instances" in page
