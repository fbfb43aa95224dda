"""Sweeps over parameters and sizes: no cell vanishes, and no entry misleads."""

from __future__ import annotations

from contextlib import nullcontext
from pathlib import Path

import networkx as nx
import numpy as np
import pyarrow as pa
import pytest
from small_study import SERIAL

from bandits import Experiment, Log, agent, environment, load, run
from bandits.analysis.report import write
from bandits.analysis.report.sweeps import list_report_axes
from bandits.errors import BadParameter, NotLogged
from bandits.runs.in_process import play_here

COINS = environment("bernoulli", means=[0.3, 0.6])


def declare(environments, agents="uniform", horizon=20, **options):
    return Experiment(
        name="study", environments=environments, agents=agents, horizon=horizon, replications=3, **options
    )


def play(*arguments, **options):
    return play_here(declare(*arguments, **options))


def make_team(n_learners=4, n_bandits=1, **parameters):
    return environment("collaborative", n_learners=n_learners, n_bandits=n_bandits, n_arms=5, **parameters)


def test_none_is_a_value_of_an_environment():
    log = play([make_team(budget=budget) for budget in (4, None, 1)])

    assert list(log.pivot("budget").columns) == [1, 4, None]
    assert log.pivot("budget")[None].item() == pytest.approx(log.summary()["regret"][1])
    assert log.table("budget").columns == ["1", "4", "None"]
    assert [tick.get_text() for tick in log.plot(against="budget").axes[0].get_xticklabels()] == ["1", "4", "None"]
    assert log.parameters()["environment.budget"].dtype == "Int64"


def test_none_and_infinity_are_values_of_an_agent():
    class Switch:
        def __init__(self, n_arms, *, after=None):
            self.remaining = after or 0

        def select_arm(self):
            return int(self.remaining <= 0)

        def update(self, arm, reward):
            self.remaining -= 1

    log = play(COINS, [agent(Switch, after=after) for after in (None, np.inf, 10, 2)])

    assert log.pivot("after").iloc[0].to_dict() == pytest.approx({2: 0.6, 10: 3, np.inf: 6, None: 0})
    np.testing.assert_array_equal(log.parameters()["agent.after"], [np.nan, np.inf, 10, 2])
    figure = log.plot(against="after", agents=[label for label in log.agent_labels if "inf" not in label], bound=False)
    assert {text.get_text() for text in figure.legends[0].get_texts()} == {"switch", "switch, after = None"}


def test_teams_whose_bandits_grow_in_steps_are_one_row():
    log = play([make_team(*sizes) for sizes in ((2, 1), (4, 2), (6, 2), (9, 3))])

    table = log.pivot("n_learners")

    assert table.index.tolist() == [("collaborative(n_bandits=[1, 2, 2, 3])", "uniform")]
    np.testing.assert_allclose(table.iloc[0], log.summary()["regret"])
    np.testing.assert_allclose(log.pivot("N", column="regret_per_learner"), table / [2, 4, 6, 9])
    assert list_report_axes(log.cells)[0] == "n_learners"


def test_environment_outside_the_sweep_has_a_row_or_a_warning():
    gaps = [environment("bernoulli", n_arms=k, best=0.6, gap=gap) for k, gap in ((3, 0.1), (3, 0.2), (4, 0.4))]

    with pytest.warns(UserWarning, match=r"Not shown.*means=\[0.3, 0.6\]"):
        table = play([*gaps, COINS]).pivot("gap")

    assert table.notna().to_numpy().tolist() == [[True, True, False], [False, False, True]]


@pytest.mark.parametrize("name", ["K", "n_arms", "environment.n_arms", "gaussian.n_arms"])
def test_number_of_arms_is_an_axis_for_lists_of_means(name):
    log = play([environment("gaussian", means=list(range(k)), sd=sd) for sd in (1, 3) for k in (10, 3)], "ucb1")

    table = log.pivot(name)

    assert list(table.columns) == [3, 10]
    np.testing.assert_allclose(table, log.summary()["regret"].to_numpy().reshape(2, 2)[:, ::-1])


@pytest.mark.parametrize("is_stored", [True, False])
def test_number_of_features_is_stored_or_read_from_the_parameters(is_stored):
    linear = [
        environment("linear", n_arms=4, n_features=3),
        environment("linear", features=[[1, 0], [0, 1], [0.6, 0.6]]),
    ]
    study = declare([*linear, COINS])
    cells = pa.Table.from_pylist(*study.describe(study.cells()))
    cells = cells.select([name for name in cells.column_names if is_stored or name != "n_features"])

    assert Log.in_memory(cells, {}).parameters()["n_features"].fillna(0).tolist() == [3, 2, 0]


@pytest.mark.slow
def test_horizon_is_an_axis_of_tables_figures_and_the_report(tmp_path, monkeypatch):
    studies = [declare(COINS, ["moss", "uniform"], horizon, seed=horizon) for horizon in (200, 1000)]
    regret = [run(study, tmp_path / f"t{study.horizon}", settings=SERIAL).summary()["regret"] for study in studies]
    log = load(tmp_path / "t*")

    np.testing.assert_allclose(log.pivot("T").T, regret)
    np.testing.assert_allclose(log.curves("T")[["moss", "uniform"]], regret)
    assert log.relabel({"moss": "M"}).table("horizon").to_pandas()["1000", "best"].to_dict() == {
        "M": True,
        "uniform": False,
    }
    np.testing.assert_allclose(
        log.plot(against="T").axes[0].lines[0].get_xydata(), [[200, regret[0][0]], [1000, regret[1][0]]]
    )

    shares = []
    monkeypatch.setattr(write, "progress_line", lambda: nullcontext(lambda share, step: shares.append(share)))
    assert "Regret against horizon" in Path(write.write_report(tmp_path / "t*")).read_text(encoding="utf-8")
    assert len(shares) > len(log.cells)
    assert shares == sorted(shares)


def test_errors_name_the_option_that_helps():
    log = play(COINS, checkpoints=[5])

    with pytest.raises(BadParameter, match="T is 20 throughout: make a run for each --horizon"):
        log.pivot("T")
    with pytest.raises(BadParameter, match=r"--every 10 .*checkpoints=\[10"):
        log.summary(at=10)
    with pytest.raises(BadParameter, match="--horizon 30"):
        log.summary(at=30)


@pytest.mark.slow
def test_uncounted_bits_have_no_number():
    log = play([make_team(2), make_team(4)], ["uniform", "centralised"])

    assert log.pivot("N", column="bits").isna().all(axis=1).tolist() == [False, True]
    assert log.curves("N", column="messages")["centralised"].isna().all()
    assert "Not counted: the bits of centralised" in log.table(column="bits").caption
    for options in ({}, {"against": "N"}, {"kind": "distribution"}):
        assert "Not shown: centralised" in log.plot(column="bits", **options).get_label()
    assert len(log.plot("bits", against="N").axes[0].containers[0].lines[0].get_xdata()) == 2
    with pytest.raises(NotLogged, match="whose bits are counted"):
        log.compare(column="bits")


def test_rows_of_learners_keep_the_learner():
    log = play([make_team(3), COINS], extras=["learners"])

    rows = log.to_pandas(at=20, columns=["regret_per_learner", "bits"])

    assert rows["learner"].fillna(-1).tolist() == [0, 1, 2] * 3 + [-1] * 3
    assert rows["bits"].isna().sum() == 3
    means = rows.groupby("cell", sort=False)["regret_per_learner"].mean()
    np.testing.assert_allclose(means, log.summary()["regret"] / [3, 1])
    with pytest.raises(NotLogged, match="no column 'bit'"):
        log.to_pandas(columns=["bit"])


@pytest.mark.slow
def test_regret_per_learner_counts_honest_learners():
    log = play(make_team(4, malicious=[1]))

    assert 3 * log.curve(log.cells[0], "regret_per_learner").mean[-1] == pytest.approx(log.summary()["regret"][0])


def test_mean_over_fewer_instances_is_marked_and_never_bold():
    groups = {0.3: "easy", 0.4: "easy", 30: "hard"}
    instances = [environment("gaussian", means=[0, gap]).in_group(group) for gap, group in groups.items()]
    log = play(instances, [agent("uniform").in_group("easy"), agent("ucb1").in_group("easy", "hard")]).over("means")

    table = log.table()

    assert table.to_pandas()["gaussian", "partial"].to_dict() == {"uniform": "2 of 3 instances", "ucb1": ""}
    assert not table.to_pandas()["gaussian", "best"]["uniform"]
    assert "†" in table.to_markdown().splitlines()[2]
    assert r"^{\dagger}" in table.to_latex()
    assert "uniform on gaussian has 2 of 3 instances" in log.plot().get_label()


def test_graphs_have_short_distinct_labels():
    log = play([make_team(9, network=graph) for graph in (nx.path_graph(9), nx.star_graph(8))])

    assert list(log.pivot("network").columns) == ["[9 x 9] #1", "[9 x 9] #2"]
    assert "network=[9 x 9] #2" in log.cells[1].environment
    assert len(log.select(environments=[log.cells[1].declared_as["environment"]]).cells) == 1


@pytest.mark.parametrize(("sizes", "axes"), [((2, 5), []), ((2, 5, 9), ["n_arms"])])
def test_report_takes_two_unrelated_instances_for_no_sweep(sizes, axes):
    log = play([environment("gaussian", means=list(range(k))) for k in sizes])

    assert list_report_axes(log.cells) == axes
