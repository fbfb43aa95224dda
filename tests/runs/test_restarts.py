"""Jobs of an array die before their run has begun, and are restarted with the same command."""

from pathlib import Path

import pytest

from bandits import Experiment, agent, environment, load
from bandits.errors import RunFolderError
from bandits.runs import start
from bandits.runs.merge import merge
from bandits.runs.tracking import provenance
from bandits.scheduler.settings import Settings

COINS = environment("bernoulli", means=[0.6, 0.5])
STUDY = Experiment(name="again", environments=[COINS], agents=[agent("ucb1")], horizon=50, replications=10)
FIRST_PART = Settings("serial", part=(1, 2))


@pytest.fixture(autouse=True)
def known_code(tmp_path, monkeypatch):
    """As in a new process: what other tests have registered lies in no file, and could not be compared."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(provenance, "definitions", list)
    monkeypatch.setattr(provenance, "engine_digest", lambda: provenance._engine_at_start)


@pytest.mark.parametrize("settings", [FIRST_PART, Settings("serial")], ids=["part", "requeued"])
def test_restarted_job_plays_only_missing_parts(settings, monkeypatch):
    if settings.part is None:
        monkeypatch.setenv("SLURM_RESTART_COUNT", "1")
    expected = load(start(STUDY, "run", settings).place).to_pandas()

    assert start(STUDY, "run", settings).wall_s == 0

    next(Path("run/log").glob("*/*.parquet")).unlink()
    assert load(start(STUDY, "run", settings).place).to_pandas().equals(expected)


def test_restart_with_another_study_part_or_code_is_refused(monkeypatch):
    start(STUDY, "run", FIRST_PART)
    start(STUDY, "plain", Settings("serial"))

    for other in [
        (STUDY.replace(seed=1), "run", FIRST_PART),
        (STUDY, "run", Settings("serial", part=(2, 2))),
        (STUDY, "plain", Settings("serial")),
    ]:
        with pytest.raises(RunFolderError, match="is not empty"):
            start(*other)

    monkeypatch.setattr(provenance, "_engine_at_start", "edited")
    with pytest.raises(RunFolderError, match="is not empty"):
        start(STUDY, "run", FIRST_PART)


@pytest.mark.parametrize("leftovers", [[], [".lock", "cells.parquet", ".run.json.0a1b2c3d.tmp"]])
def test_part_without_run_json_is_skipped_with_a_remark(bandits, leftovers):
    start(STUDY, "part-1", FIRST_PART)
    Path("part-2").mkdir()
    for name in leftovers:
        Path("part-2", name).touch()

    result = bandits("merge", "part-2", "part-1", "--out", "whole")

    assert result.code == 0
    assert "(1 part, 5 replications" in result.out
    assert "part-2 is skipped" in result.err
    assert "5 replications are missing" in result.err


def test_merge_refuses_a_path_that_is_no_run():
    start(STUDY, "part-1", FIRST_PART)
    Path("empty").mkdir()
    Path("thesis").mkdir()
    Path("thesis/main.tex").touch()

    for paths in (["part-1", "misspelt"], ["part-1", "thesis"], ["part-1", "thesis/main.tex"], ["empty"]):
        with pytest.raises(RunFolderError, match=f"{paths[-1]} is not a run folder"):
            merge(paths, "whole")
