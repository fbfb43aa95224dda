"""Means over instances: `Log.over`, and replications that draw an instance of their own."""

import json
from pathlib import Path

import numpy as np
import pytest
from scipy import stats

from bandits import Experiment, agent, environment, load, simulate
from bandits.analysis.results.shared_noise import widening
from bandits.analysis.statistics.intervals import linearised_ratio, mean_interval
from bandits.errors import BadParameter, NotLogged
from bandits.runs import start
from bandits.scheduler.settings import Settings

pytestmark = pytest.mark.filterwarnings("ignore:Careful")  # few replications keep these tests quick

AGENTS = [agent("ucb1"), agent("uniform")]


def graphs(draws, **parameters):
    fixed = {"graph": "random", "n_arms": 4, "density": 0.3, "sigma": 0.5} | parameters
    return [environment("gaussian_side_observations", **fixed, draw=draw) for draw in draws]


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    study = Experiment(name="draws", environments=graphs(range(6)), agents=AGENTS, horizon=60, replications=3)
    return start(study, tmp_path_factory.mktemp("draws") / "run", Settings(backend="serial"))


@pytest.fixture(scope="module")
def log(run):
    return load(run)


def instance_means(log, at=60):
    return log.to_pandas(at=at).groupby(["environment", "agent"])["regret"].mean().unstack()


@pytest.mark.parametrize("at", [60, 10])
def test_the_interval_is_that_of_the_instances_means(log, at):
    means = instance_means(log, at)["ucb1"]
    row = log.over("draw").summary(at).iloc[0]
    low, high = stats.t.interval(0.95, 5, means.mean(), stats.sem(means))
    assert (row.replications, row.unit) == (6, "instance")
    assert [row.regret, row.low, row.high] == pytest.approx([means.mean(), low, high])
    assert row.environment == "gaussian_side_observations(graph=random, n_arms=4, density=0.3, sigma=0.5)"


def test_agents_are_paired_by_instance(log):
    means = instance_means(log)
    (pair,) = log.over("environment.draw").comparisons()
    assert pair.p == pytest.approx(stats.ttest_rel(means["ucb1"], means["uniform"]).pvalue)
    assert "6 paired instances" in pair.line


def test_the_bound_is_the_mean_of_the_instances_bounds(log):
    single = log.select(["ucb1"]).summary()
    row = log.over("draw").summary().iloc[0]
    assert row.bound == pytest.approx(single["bound"].mean())
    assert row.ratio == pytest.approx(single["regret"].mean() / single["bound"].mean())


def test_a_ratio_of_means_has_no_spread_where_every_instance_has_that_ratio():
    bounds = np.array([1.0, 5.0, 30.0])
    assert linearised_ratio(2 * bounds, bounds) == pytest.approx(2)


def test_the_interval_of_a_ratio_of_means_covers_the_truth():
    rng = np.random.default_rng(1)
    bounds = rng.uniform(1, 9, (50, 2000))
    interval = mean_interval(linearised_ratio(2 * bounds + rng.normal(size=bounds.shape), bounds))
    assert np.mean((interval.low < 2) & (interval.high > 2)) == pytest.approx(0.95, abs=0.02)


def test_another_swept_parameter_keeps_its_families_apart():
    log = simulate(graphs(range(2)) + graphs(range(2), density=0.9), agent("ucb1"), horizon=20, replications=2)
    pivot = log.over("draw").pivot("environment.density")
    assert pivot.to_numpy().ravel() == pytest.approx(log.summary()["regret"].to_numpy().reshape(2, 2).mean(axis=1))


def test_a_setting_selects_an_instance_and_a_bare_name_is_a_parameter(log):
    assert [facts.environment_parameters["draw"] for facts in log.select(environments=["draw=3"]).cells] == [3, 3]
    assert log.table("draw").columns == log.table("environment.draw").columns == list("012345")


def test_one_draw_under_several_settings_is_one_instance():
    log = simulate(graphs(range(3)) + graphs(range(3), sigma=2.0), agent("ucb1"), horizon=20, replications=2)
    by_draw = log.summary()["regret"].to_numpy().reshape(2, 3).mean(axis=0)
    row = log.over("draw", "sigma").summary().iloc[0]
    assert [row.replications, row.regret, row.sd] == pytest.approx([3, by_draw.mean(), by_draw.std(ddof=1)])


def test_the_widening_by_shared_noise_is_that_of_the_variance_components():
    rng = np.random.default_rng(0)
    values = rng.normal(size=(900, 1)) + rng.normal(size=300) + rng.normal(size=(900, 300))
    assert widening(values) == pytest.approx(np.sqrt(1 + 900 / 300), rel=0.1)


def test_instances_with_one_replication_get_a_warning():
    log = simulate(graphs(range(5)), agent("ucb1"), horizon=20, replications=1)
    assert "noise of one replication" in repr(log)
    with pytest.warns(UserWarning, match="noise of one replication"):
        log.over("draw")


def test_an_agent_that_lacks_an_instance_is_paired_on_the_others():
    environments = [one.in_group("all" if k else "first") for k, one in enumerate(graphs(range(4)))]
    log = simulate(environments, [agent("ucb1"), agent("uniform").in_group("all")], horizon=60, replications=2)
    means = instance_means(log).dropna()
    (pair,) = log.over("draw").comparisons()
    assert (pair.replications, pair.gain) == (3, pytest.approx(abs((means["ucb1"] - means["uniform"]).mean())))


def test_a_sweep_of_a_number_or_of_few_draws_is_not_averaged_unasked():
    noises = [environment("gaussian", means=[0, 1], sd=1 + k) for k in range(12)]
    gaps = [environment("gaussian", means=[1, 1 - 0.1 * k, 1 - 0.1 * k]) for k in range(12)]
    for environments in (noises, gaps, graphs(range(3))):
        log = simulate(environments, agent("uniform"), horizon=5, replications=2)
        assert log.over("auto") is log


def test_many_lists_of_means_are_averaged_unasked():
    coins = [environment("bernoulli", means=[k**2 / 100, k / 20]).named(f"coin {k}") for k in range(10)]
    log = simulate(coins, agent("uniform"), horizon=5, replications=2)
    assert "coin   T = 5, 10 instances" in repr(log)
    assert len(log.summary()) == 10


@pytest.mark.parametrize(
    ("parameters", "message"),
    [(["drew"], "Did you mean 'draw'"), (["sigma"], "differ in: draw"), (["ucb1.c"], "cannot average"), ([], "name")],
)
def test_a_wrong_parameter_gets_one_line(log, parameters, message):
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


def test_the_report_names_one_winner_over_all_instances(run, bandits):
    page = Path(bandits("report", run.place).out.strip()).read_text()
    assert "ucb1 won: " in page and "6 instances averaged into 1 environment" in page
    assert page.count("<section class=environment") == 1 and "figure: constant" in page


def test_a_figure_shows_the_mean_unless_an_instance_is_meant(log):
    (panel,) = log.plot(bound=False).axes
    assert panel.lines[0].get_ydata()[-1] == pytest.approx(instance_means(log)["ucb1"].mean())
    assert "over 6 instances" in log.plot("difference").get_label()
    assert "over 3 replications" in log.plot(environments=[log.cells[0].environment]).get_label()
    assert len(log.plot(against="environment.draw").axes[0].lines[0].get_xdata()) == 6


def test_a_family_takes_a_label_as_one_environment(log):
    figure = log.plot(style="publication", labels={"gaussian_side_observations": "Random graphs"})
    assert "Random graphs (C = " in figure.get_label()


def test_the_figure_of_the_constant_has_a_point_for_each_instance(log):
    rows = log.select(["ucb1"]).summary()
    (panel,) = log.plot("constant").axes
    assert panel.lines[0].get_xdata() == pytest.approx(rows["bound"] / np.log(60))
    assert panel.lines[0].get_ydata() == pytest.approx(rows["regret"] / np.log(60))


@pytest.mark.slow
def test_a_report_keeps_the_figures_of_environments_beside_a_family(tmp_path, bandits):
    environments = [*graphs(range(5)), environment("bernoulli", means=[0.3, 0.6])]
    study = Experiment(name="mixed", environments=environments, agents=AGENTS, horizon=20, replications=2)
    run = start(study.replace(extras=("pulls",)), tmp_path / "run", Settings(backend="serial"))
    page = Path(bandits("report", run.place).out.strip()).read_text()
    assert "figure: allocation" in page and "mean over replications or instances" in page
