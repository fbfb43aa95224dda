"""A bandit that spends a budget of replications: on whom, and on what."""

from __future__ import annotations

import json
import math
from pathlib import Path

import pytest

from bandits import NeuralExperiment, agent, load, trial
from bandits.analysis.report.again import list_reproduction_steps
from bandits.analysis.results.trials.claims import evaluate_claim
from bandits.applications.tuning.trials import tune
from bandits.errors import BadParameter, NotLogged, RunFolderError, UsageError
from bandits.io.store.run_folder import RunFolder
from bandits.registry import lookup
from bandits.runs import start
from bandits.scheduler.settings import Settings

torch = pytest.importorskip("torch", reason="torch is not installed")

METHODS = ["zero_fill", "exact", "dps", "ddrm"]
STUDY = NeuralExperiment(
    name="methods", trials=[trial("restore_mixture", method=m, steps=2, chains=4) for m in METHODS], replications=99
)
HERE = Settings("serial")


def let_trials(run, monkeypatch):
    """Replace what trials do by something that takes no time."""
    monkeypatch.setattr(lookup("trial", "restore_mixture").target, "run", run)


@pytest.fixture(autouse=True)
def _quick(monkeypatch):
    """The method "exact" is the best, with noise."""

    def run(it, batch):
        distance = {"exact": 0.0, "ddrm": 1.5, "dps": 3.0, "zero_fill": 4.5}[it.method]
        batch.log(1, "energy_distance", distance + batch.noise("start").normal(1)[:, 0])

    let_trials(run, monkeypatch)


@pytest.mark.slow
def test_sequential_halving_spends_its_budget_on_the_better_half(tmp_path):
    tuned = tune(STUDY, "energy_distance", 48, out=tmp_path / "tuned", settings=HERE)
    assert tuned.best == STUDY.cells()[1]
    assert tuned.spent == [6, 18, 6, 18]
    log = load(tmp_path / "tuned")
    fixed = start(STUDY.replace(replications=18), tmp_path / "fixed", HERE)
    for ours, theirs, spent in zip(log.trials, load(fixed.place).trials, tuned.spent, strict=True):
        same = load(fixed.place).values(theirs, "energy_distance")[2][:spent]
        assert log.values(ours, "energy_distance")[2].tolist() == same.tolist()
    with pytest.raises(RunFolderError, match="is not empty"):
        tune(STUDY.replace(seed=1), "energy_distance", 48, out=tmp_path / "tuned", settings=HERE)
    with RunFolder.open(tmp_path / "tuned").locked(), pytest.raises(RunFolderError, match="another process is writing"):
        tune(STUDY, "energy_distance", 48, out=tmp_path / "tuned", settings=HERE)


def test_a_finished_search_goes_on_with_a_larger_budget(tmp_path):
    """As if it had had that budget from the beginning; what the first search found is in the log, too."""
    short, longer = (tune(STUDY, "energy_distance", n, out=tmp_path / "tuned", settings=HERE) for n in (16, 48))
    assert short.spent == [2, 6, 2, 6]
    assert longer.best == STUDY.cells()[1]
    assert longer.spent == tune(STUDY, "energy_distance", 48, out=tmp_path / "whole", settings=HERE).spent


@pytest.mark.slow
def test_a_search_that_is_repeated_runs_nothing_again(tmp_path, monkeypatch):
    """The agent sees again what it saw the first time, though there is more in the log. Here, noise is larger later."""

    def run(it, batch):
        noise = torch.tensor([(-1.0) ** r * (0.1 if r < 2 else 5.0) for r in batch.replications])
        batch.log(1, "energy_distance", METHODS.index(it.method) + noise)

    let_trials(run, monkeypatch)
    chosen = {"player": agent("thompson_gaussian"), "out": tmp_path / "tuned", "settings": HERE}
    first, again = (tune(STUDY, "energy_distance", 40, **chosen) for _ in range(2))
    assert sum(first.spent) == 40
    assert again.spent == first.spent


def test_an_agent_that_gives_no_answer_finds_the_best_mean(tmp_path):
    """Here every trial ran equally often."""
    tuned = tune(STUDY, "energy_distance", 8, agent("thompson_gaussian"), tmp_path / "tuned", HERE)
    assert tuned.spent == [2, 2, 2, 2]
    assert tuned.best == STUDY.cells()[1]
    with pytest.raises(BadParameter, match="7 replications is too small: thompson_gaussian needs at least 8"):
        tune(STUDY, "energy_distance", 7, agent("thompson_gaussian"), settings=HERE)


@pytest.mark.parametrize("player", ["sequential_halving", "thompson_gaussian"])
def test_a_trial_that_fails_or_diverges_is_the_worst(player, tmp_path, monkeypatch):
    def run(it, batch):
        later = batch.replications[0] > 0
        if it.method == "zero_fill" or (it.method == "ddrm" and later):
            raise RuntimeError("out of memory")
        for step in range(1, 3 if later else 2):  # some replications end earlier than others
            batch.log(step, "energy_distance", math.nan if it.method == "dps" else 1.0)

    let_trials(run, monkeypatch)
    tuned = tune(STUDY, "energy_distance", 40, agent(player), tmp_path / "tuned", HERE)
    assert tuned.best == STUDY.cells()[1]
    assert tuned.spent[0] == 0
    assert {failure.cell for failure in tuned.run.failures} == {STUDY.cells()[i].key for i in (0, 3)}
    assert load(tmp_path / "tuned").folder.facts()["status"] == "failed"


@pytest.mark.slow
@pytest.mark.parametrize("player", ["sequential_halving", "thompson_gaussian"])
@pytest.mark.parametrize("from_replication", [0, 13])
def test_a_trial_that_diverges_now_and_then_is_never_the_best(player, from_replication, tmp_path, monkeypatch):
    """It is better by far otherwise, and may begin to diverge when the agent has chosen it."""

    def run(it, batch):
        distance = 9.0 - 4.0 * (it.method == "dps") + batch.noise("start").normal(1)[:, 0]
        diverges = torch.tensor([r >= from_replication and r % 4 == 3 for r in batch.replications])
        batch.log(1, "energy_distance", torch.where(diverges & (it.method == "dps"), torch.nan, distance))

    let_trials(run, monkeypatch)
    tuned = tune(STUDY, "energy_distance", 64, agent(player), tmp_path / "tuned", HERE)
    assert tuned.spent[2] > from_replication
    assert tuned.best != STUDY.cells()[2]


def test_what_comes_out_is_said_of_the_metric_that_was_asked_for(tmp_path, monkeypatch):
    """Though it measures work and there is a headline."""

    def run(it, batch):
        batch.log(1, "accuracy", 0.5 + 0.1 * METHODS.index(it.method))
        batch.log(1, "seconds_per_image", METHODS.index(it.method) + batch.noise("start").normal(1)[:, 0])

    let_trials(run, monkeypatch)
    kind = lookup("trial", "restore_mixture").target
    for name, value in {"counts": ("seconds_per_image",), "smaller_is_better": ("seconds_per_image",)}.items():
        monkeypatch.setattr(kind, name, value)
    tuned = tune(STUDY, "seconds_per_image", 48, out=tmp_path / "tuned", settings=HERE)
    assert tuned.best == STUDY.cells()[0]
    log = load(tmp_path / "tuned")
    (said,) = evaluate_claim(log, log.comparisons())
    assert said.metric == "seconds_per_image"
    assert "zero_fill" in said.about


@pytest.mark.slow
@pytest.mark.parametrize(("metric", "declared", "best"), [("loss", (), 0), ("auc", (), 3), ("psnr", ("psnr",), 0)])
def test_the_direction_is_the_declared_one_or_else_that_of_the_name(metric, declared, best, tmp_path, monkeypatch):
    let_trials(lambda it, batch: batch.log(1, metric, METHODS.index(it.method)), monkeypatch)
    kind = lookup("trial", "restore_mixture").target
    monkeypatch.setattr(kind, "smaller_is_better", declared)
    monkeypatch.setattr(kind, "larger_is_better", (), raising=False)
    assert tune(STUDY, metric, 16, out=tmp_path / "tuned", settings=HERE).best == STUDY.cells()[best]


def test_a_winner_whose_loss_has_diverged_gets_a_warning(tmp_path, monkeypatch):
    def run(it, batch):
        batch.log(1, "accuracy", 0.9 if it.method == "dps" else 0.5)
        batch.log(1, "val_loss", math.nan if it.method == "dps" else 1.0)

    let_trials(run, monkeypatch)
    with pytest.warns(UserWarning, match="the winner's val_loss is NaN"):
        tune(STUDY, "accuracy", 16, out=tmp_path / "tuned", settings=HERE)


def test_no_trial_is_the_best_if_all_diverge(tmp_path, monkeypatch):
    let_trials(lambda it, batch: batch.log(1, "energy_distance", math.inf), monkeypatch)
    with pytest.raises(NotLogged, match=r"energy_distance .*NaN"):
        tune(STUDY, "energy_distance", 40, out=tmp_path / "tuned", settings=HERE)


@pytest.mark.parametrize(
    ("trials", "metric", "budget", "said"),
    [
        (STUDY.trials[:1], "energy_distance", 40, "there is only one trial to choose from"),
        (STUDY.trials, "energy_distance", 5, "needs at least 6 samples for 4 arms, got 5"),
        (STUDY.trials, "energy", 40, "whether to minimise or maximise energy: .* mean 'energy_distance'"),
    ],
)
def test_what_cannot_be_tuned_is_refused_before_anything_runs(trials, metric, budget, said, tmp_path):
    with pytest.raises(UsageError, match=said):
        tune(STUDY.replace(trials=trials), metric, budget, out=tmp_path / "tuned")
    assert not (tmp_path / "tuned").exists()


def test_the_report_says_how_to_search_again(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    tuned = tune(STUDY, "energy_distance", 16, agent("sequential_halving", keep_samples=True), "tuned", HERE)
    facts = RunFolder.open("tuned").facts()
    said = dict(list_reproduction_steps(facts, "tuned"))
    Path("declaration.json").write_text(json.dumps(facts["experiment"]))
    exec(next(code for what, code in said.items() if "declaration.json" in what), {"__name__": "__main__"})
    assert [len(load("again").values(trial, "energy_distance")[2]) for trial in load("again").trials] == tuned.spent


def test_the_command_line_says_who_is_best_and_who_got_how_much(bandits, tmp_path):
    chosen = ("--sweep", "restore_mixture.method=[zero_fill, exact]", "--set", "*.steps=2", "--set", "*.chains=4")
    options = ("--smoke", "--only", "restore_mixture", "--set", "*.operator=box", "--set", "*.options=null", *chosen)
    asked = ("--metric", "energy_distance", "--budget", 8, "--out", tmp_path / "tuned", "--json", "--backend", "serial")
    tuned = bandits("tune", "inverse_problems", *options, *asked).json
    assert "exact" in tuned["best"]
    assert sum(tuned["spent"].values()) == 8
