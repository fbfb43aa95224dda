"""`Log.assign`, against the same computation in pandas."""

import numpy as np
import pytest
from scipy import stats

from bandits import Experiment, environment, load, run, simulate
from bandits.errors import BadParameter
from bandits.scheduler import Settings

COINS = environment("bernoulli", means=[0.3, 0.6])
SIZES = {"horizon": 50, "replications": 6, "checkpoints": 4}


class Averager:
    def __init__(self, n_arms):
        self.sums = np.zeros(n_arms)
        self.counts = np.zeros(n_arms)

    def select_arm(self):
        return int(self.counts.argmin())

    def update(self, arm, reward):
        self.sums[arm] += reward
        self.counts[arm] += 1

    def log(self):
        return {"estimate": self.sums / np.maximum(self.counts, 1)}


def square(rows):
    return rows["regret"] ** 2 / rows["t"]


@pytest.fixture(scope="module")
def log():
    return simulate(COINS, ["ucb1", "uniform"], **SIZES)


def test_summary_paired_test_table_and_figure_take_the_column(log):
    rows = log.to_pandas(at=50).assign(squared=square)
    ucb, uniform = (rows.query("agent == @name")["squared"].to_numpy() for name in ("ucb1", "uniform"))

    extended = log.assign(squared=square, goal="max")

    assert extended.summary(column="squared")["squared"].tolist() == pytest.approx([ucb.mean(), uniform.mean()])
    assert extended.comparisons(column="squared")[0].p == pytest.approx(stats.ttest_rel(ucb, uniform).pvalue)
    assert extended.best(column="squared").set_index("agent")["chance_best_mean"].idxmax() == "uniform"
    assert "squared" in extended.table(column="squared").to_markdown()
    assert extended.plot(column="squared").axes[0].lines[0].get_ydata()[-1] == pytest.approx(ucb.mean())
    assert "squared" not in log.to_pandas()


def test_function_gets_whole_vectors_and_other_agents_get_nan():
    log = simulate(COINS, [Averager, "ucb1"], goal={"miss": "min"}, **SIZES)
    estimates = np.stack(log.select("averager").to_pandas(at=50)["estimate"])

    extended = log.assign(miss=lambda rows: np.linalg.norm(np.stack(rows.estimate) - [0.3, 0.6], axis=1))

    mean, missing = extended.summary(column="miss")["miss"]
    assert mean == pytest.approx(np.linalg.norm(estimates - [0.3, 0.6], axis=1).mean())
    assert np.isnan(missing)
    assert extended.to_pandas(at=50)["miss"].notna().sum() == 6
    assert extended.cells[0].find_cost_sign("miss") == 1


def test_stored_seeds_are_read_in_pieces_and_stay_unchanged(tmp_path, monkeypatch):
    monkeypatch.setattr("bandits.analysis.results.reading.own_columns._PIECE_ROWS", 9)
    for seed in (1, 2):
        study = Experiment(name="study", environments=[COINS], agents=["ucb1"], seed=seed, **SIZES)
        run(study, tmp_path / str(seed), settings=Settings(backend="serial"))
    files = {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    log = load([tmp_path / "1", tmp_path / "2"])
    sizes = []

    def number(rows):
        sizes.append(len(rows))
        return rows["replication"] + rows["squared"]

    extended = log.assign(squared=square, number=number)

    expected = log.to_pandas().assign(squared=square, number=lambda rows: rows["replication"] + rows["squared"])
    assert extended.to_pandas()["number"].tolist() == expected["number"].tolist()
    assert extended.summary(column="number")["number"][0] == pytest.approx(expected.query("t == 50")["number"].mean())
    assert max(sizes) == 8
    assert files == {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}


def test_column_is_averaged_over_instances():
    worlds = [environment("bernoulli", means=[0.6, mean]) for mean in (0.1, 0.3, 0.5)]
    log = simulate(worlds, "uniform", **SIZES)

    summary = log.over("means").assign(squared=square).summary(column="squared")

    assert summary["squared"][0] == pytest.approx(square(log.to_pandas(at=50)).mean())


@pytest.mark.parametrize(
    ("columns", "message"),
    [
        ({"regret": square}, "has a column 'regret' already"),
        ({"x": 3}, "needs a function"),
        ({"x": lambda rows: rows["agent"]}, "one number for each"),
        ({"x": lambda rows: rows["regret"] - rows["regret"].mean()}, "no other replication"),
        ({"x": square, "goal": {"y": "min"}}, "no new column"),
    ],
)
def test_column_without_one_meaning_is_refused(log, columns, message):
    with pytest.raises(BadParameter, match=message):
        log.assign(**columns)


def test_function_whose_variable_changes_later_is_refused(log):
    power = 2
    extended = log.assign(x=lambda rows: rows["regret"] ** power)
    power = 3

    with pytest.raises(BadParameter, match="changes later"):
        extended.summary(column="x")
