"""The README's further runs. They need Ray and torch, so they are not among its fenced snippets."""

from __future__ import annotations

import json
import shlex
from pathlib import Path

import pytest
import snippets

from bandits import load

pytestmark = pytest.mark.slow

README = (snippets.ROOT / "README.md").read_text(encoding="utf-8")


def run_readme_command(bandits, experiment, *options):
    """Run the README's command for an experiment, and return the run's folder."""
    (command,) = [line for line in snippets.list_commands(README) if line.startswith(f"bandits run {experiment} ")]
    result = bandits(*shlex.split(command)[1:], *options)
    assert result.code == 0, result.err

    (folder,) = Path("results").glob(f"{experiment}-*")
    return folder


def test_lp_tracking_is_nearer_the_lower_bound_than_ucb1(bandits):
    summary = load(run_readme_command(bandits, "side_observations_quick")).summary()
    ratio = summary.groupby("agent").ratio.median()

    assert ratio["lp_tracking"] < ratio["ucb1: own rewards only"]


def test_gossip_has_less_regret_than_independent_learners(bandits):
    summary = load(run_readme_command(bandits, "collaborative_quick")).summary().set_index("agent")

    assert summary.high["gossip"] < summary.low["thompson_beta"]


def test_contextual_study_plays_on_ray(bandits):
    pytest.importorskip("ray", reason="the command starts Ray")
    folder = run_readme_command(bandits, "linear_contextual")

    assert json.loads((folder / "run.json").read_text())["backend"] == "ray"
    assert set(load(folder).summary().agent) == {"linucb_auto", "lin_ts"}


def test_peft_study_tunes_its_three_methods_equally(bandits):
    pytest.importorskip("peft", reason="LoRA needs the extra neural")
    folder = run_readme_command(bandits, "fine_tune", "--smoke")
    tuned = json.loads((folder / "run.json").read_text())["tuning"]["agents"]
    accuracy = load(folder).to_pandas().query("metric == 'accuracy'").groupby("trial").value.mean()

    assert len(accuracy) == len(tuned) == 3
    assert len({method["settings"] for method in tuned}) == 1
    assert (folder / "report.html").exists()


def test_sampling_study_reports_errors_that_fall_with_the_budget(bandits):
    pytest.importorskip("diffusers", reason="the schedulers need the extra neural")
    folder = run_readme_command(bandits, "sampling", "--smoke")
    errors = load(folder).to_pandas().query("metric == 'ode_error'").groupby("step").value.mean()

    assert errors[80] < errors[10]
    assert (folder / "report.html").exists()
