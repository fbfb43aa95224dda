"""A log with a row for each block of replications: small, the same bits however it was played, and as telling."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from bandits import Experiment, agent, environment, load
from bandits.errors import BadParameter, UsageError
from bandits.runs import resume, start, verify
from bandits.runs.merge import merge
from bandits.scheduler.settings import Settings
from bandits.simulation.job import SimulationJob
from bandits.simulation.recording.blocks import choose_block_size

STUDY = Experiment(
    name="coins",
    environments=[environment("bernoulli", means=[0.9, 0.7, 0.6])],
    agents=[agent("ucb1"), agent("moss")],
    horizon=60,
    replications=4000,
    checkpoints=(5, 20, 60),
    extras=("pulls",),
)
ONE = Settings(backend="serial", workers=1)


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    """The same study with each replication in its log, and summarised."""
    place = tmp_path_factory.mktemp("runs")
    return [start(study, place / name, ONE).place for name, study in (("all", STUDY), ("few", STUDY.summarised()))]


def rows(place):
    """Every column of a log, in order of replications."""
    table = load(place).to_pandas()
    return table.sort_values(["cell", "replication", "t"]).reset_index(drop=True)


@pytest.mark.parametrize(
    ("replications", "block"), [(1, 1), (200, 1), (201, 2), (1000, 5), (10**6, 5000), (3 * 10**6, 20_000)]
)
def test_blocks_have_round_sizes(replications, block):
    assert choose_block_size(replications) == block


def test_a_row_has_the_mean_the_spread_and_a_quantile_of_its_block(runs):
    full, few = (load(place) for place in runs)
    for one, other in zip(full.cells, few.cells, strict=True):
        single = full.values(one, "reward")[1].reshape(200, 20, 3)
        numbers, means = few.evidence(other, "reward")
        assert numbers.tolist() == list(range(0, 4000, 20))
        np.testing.assert_allclose(means, single.mean(axis=1), rtol=1e-12)
        quantiles = few.values(other, "reward")[1]
        golden = (5**0.5 - 1) / 2
        for k in (0, 1, 199):
            rank = int((k + 0.5) * golden % 1 * 20)
            assert quantiles[k].tolist() == np.sort(single[k], axis=0)[rank].tolist()


def test_tables_say_the_same_as_of_the_full_log(runs):
    full, few = (load(place) for place in runs)
    a, b = full.summary(), few.summary()
    assert b["replications"].tolist() == [4000, 4000]
    np.testing.assert_allclose(b[["regret", "sd"]], a[["regret", "sd"]], rtol=1e-9)
    np.testing.assert_allclose(b["high"] - b["low"], a["high"] - a["low"], rtol=0.15)  # from 200 means
    assert (abs(b["median"] - a["median"]) < 0.1 * a["sd"]).all()
    np.testing.assert_allclose(few.slope()["slope"], full.slope()["slope"], rtol=1e-9)
    np.testing.assert_allclose(few.allocation()["plays"], full.allocation()["plays"], rtol=1e-9)
    one, other = full.compare().iloc[0], few.compare().iloc[0]
    assert (one["agent"], one["gain"]) == (other["agent"], pytest.approx(other["gain"]))
    assert other["high"] - other["low"] == pytest.approx(one["high"] - one["low"], rel=0.15)
    assert "200 blocks of 20 replications" in other["line"]
    middle = [log.band(log.cells[0], "quantiles") for log in (full, few)]
    sd = full.curve(full.cells[0]).sd
    assert (abs(middle[1].low - middle[0].low) < 0.3 * sd).all()
    assert (abs(middle[1].high - middle[0].high) < 0.5 * sd).all()


def test_figures_are_drawn_or_say_what_is_missing(runs):
    log = load(runs[1])
    for kind in ("regret", "ratio", "distribution", "difference", "allocation"):
        assert "4,000 replications" in log.plot(kind).get_suptitle()
    for kind, band in (("regret", "median"), ("difference", "quantiles"), ("allocation", "quantiles")):
        with pytest.raises(BadParameter, match="a summarised log has no"):
            log.plot(kind, band=band)


@pytest.mark.slow
def test_no_split_changes_a_bit(runs, tmp_path):
    study = STUDY.summarised()
    parts = [
        start(study, tmp_path / str(k), Settings(backend="serial", part=(k, 3)), batch=7 * k).place for k in (1, 2, 3)
    ]
    whole = merge(parts, tmp_path / "whole")
    assert whole.missing == 0
    assert rows(whole.place).equals(rows(runs[1]))


def test_a_longer_run_goes_on_between_blocks(tmp_path):
    short = STUDY.replace(replications=400, block=20)
    place = start(short, tmp_path / "run", ONE).place
    with pytest.raises(UsageError, match="block size 20, got 410: use 400 or 420"):
        resume(place, ONE, replications=410)
    resume(place, ONE, replications=420)
    straight = start(short.replace(replications=420), tmp_path / "straight", ONE).place
    assert rows(place).equals(rows(straight))
    assert all(finding.ok and not finding.missing for finding in verify(place))


def test_tasks_end_between_blocks():
    (cell, _) = STUDY.summarised().cells()
    assert SimulationJob(cell).estimate().grain == 20


def test_what_needs_each_replication_is_refused(tmp_path):
    stops = STUDY.replace(agents=[agent("track_and_stop")], extras=()).summarised()
    with pytest.raises(BadParameter, match=r"answers .* --log summary"):
        start(stops, tmp_path / "run", ONE)
    assert not Path(tmp_path / "run").exists()
