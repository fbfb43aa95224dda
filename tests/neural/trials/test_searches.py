"""Hyperparameter searches over neural trials, with early stopping (ASHA)."""

from __future__ import annotations

import json
import math
from pathlib import Path

import pytest

from bandits import load
from bandits.analysis.plots.trials.quality import draw_quality
from bandits.analysis.report.again import list_reproduction_steps
from bandits.errors import RunFolderError
from bandits.runs import resume
from bandits.store.run_folder import RunFolder

BOWL = '''
import math
import os

from bandits import NeuralExperiment, register_listener, register_trial, trial


def write(file, line):
    with open(file, "a") as stream:
        print(line, file=stream)


@register_trial("bowl")
class Bowl:
    """The best rate is 0.01, at every step. Rates above 0.3 diverge."""

    at_once = 1
    smaller_is_better = ("loss",)

    def __init__(self, *, lr: float = 0.1, kind: str = "plain", size: int = 1, saves: bool = False):
        if size > 4:
            raise ValueError(f"size must be at most 4, got {size}")
        self.lr, self.kind, self.saves = lr, kind, saves

    def run(self, batch):
        if self.kind == "broken":
            raise RuntimeError("no such layer")
        for step in range((batch.resume() or 0) + 1, 17):
            if os.environ.get("INTERRUPT") == str(os.path.exists("steps") and os.path.getsize("steps")):
                raise KeyboardInterrupt
            write("steps", "")
            loss = math.nan if self.lr > 0.3 else abs(math.log10(self.lr) + 2) + 1 / step
            try:
                batch.log(step, "accuracy", 1 / (1 + loss * (1 + batch.replications[0])))
                batch.log(step, "loss", loss)
            except Exception:  # as careless trials do, which must not swallow a stop
                pass
            if self.saves:
                batch.checkpoint(step)
        (batch.folder() / "rate.txt").write_text(str(self.lr))


@register_listener("ends")
class Ends:
    def begin(self, *_): ...
    def log(self, *_): ...
    def end(self, status): write("ends", status)


EXPERIMENT = NeuralExperiment(name="bowls", trials=[trial("bowl")], replications=2)
'''
RATES = "bowl.lr=0.0001..1"
UNEVEN = '''
import math

from bandits import NeuralExperiment, register_trial, trial


@register_trial("uneven")
class Uneven:
    """The loss is x plus the number of the replication."""

    at_once = 1
    smaller_is_better = ("loss",)

    def __init__(self, *, x: float = 1.0, kind: str = "plain", model: str = "mine"):
        self.x, self.kind = x, kind

    def run(self, batch):
        (r,) = batch.replications
        (batch.folder() / str(self.x)).mkdir()
        (batch.folder() / str(self.x) / "weights").write_text("w" * (r + 1))
        try:
            for step in range(1 + r * (self.kind == "late"), 17):
                diverges = self.kind == "diverges" and r == 1 and self.x == 1
                batch.log(step, "loss", math.nan if diverges else self.x + r)
                batch.log(step, "other", self.x * r)
        except BaseException as error:
            if self.kind == "raises":
                raise RuntimeError("training failed") from error
            if self.kind == "penalty":
                batch.log(16, "loss", math.inf)
            raise


EXPERIMENT = NeuralExperiment(name="unevens", trials=[trial("uneven")], replications=3, keep=1)
'''
KINDS = ("plain", "broken")


@pytest.fixture
def search(bandits, plugin, no_workers, own_cache, monkeypatch):
    """Tune the bowl in this process."""
    monkeypatch.setattr("bandits.neural.trials.job._QUICK_S", 0.0)  # no batch runs twice
    file = plugin(BOWL)

    def run(*options, sweep=RATES, by="asha", budget=12, out="run", metric="loss"):
        arguments = ("--sweep", sweep, "--metric", metric, "--budget", budget, "--out", out, "--backend", "serial")
        return bandits("tune", file, *arguments, *(("--by", by) if by else ()), *options)

    return run


@pytest.fixture
def search_uneven(bandits, plugin, no_workers, own_cache):
    """Tune the uneven trial in this process."""
    file = plugin(UNEVEN)

    def run(kind="plain", sweep="uneven.x=[1,2,3,4]", by="asha(steps=16)", budget=4):
        arguments = ("--sweep", sweep, "--set", f"uneven.kind={kind}", "--by", by, "--budget", budget, "--out", "run")
        return bandits("tune", file, *arguments, "--metric", "loss", "--backend", "serial", "--json")

    run.file = file
    return run


def count_steps_run():
    """Return the number of steps so far: the bowl appends one byte to a file in each step."""
    return Path("steps").stat().st_size


@pytest.mark.slow
def test_asha_finds_best_rate_in_half_the_steps_and_commands_handle_stopped_trials(search, bandits):
    report = search("--json", "--report", budget=16).json

    rates = [trial["settings"]["lr"] for trial in report["trials"]]
    assert len(set(rates)) == 16

    best = min(rates, key=lambda lr: abs(math.log10(lr) + 2))
    assert report["settings"] == {"lr": best}
    assert report["steps"] == count_steps_run() <= 16 * 16 / 2
    assert Path("run/best/rate.txt").read_text() == str(best)

    for trial in report["trials"]:
        if trial["settings"]["lr"] > 0.3:
            assert (trial["state"], trial["step"]) == ("diverged", 1)
        else:
            assert (trial["state"], trial["step"]) in [("finished", 16), ("stopped", 4), ("stopped", 1)]

    finished = {trial["cell"] for trial in report["trials"] if trial["state"] == "finished"}
    ends = Path("ends").read_text().split()
    assert (ends.count("finished"), set(ends)) == (len(finished), {"finished", "stopped"})

    log = load("run")
    assert set(log.summary()["cell"]) == finished
    assert set(log.summary(at=4)["cell"]) == {trial["cell"] for trial in report["trials"] if trial["step"] >= 4}
    assert (log.folder.facts()["status"], report["failures"]) == ("complete", [])

    shown = bandits("show", "run")
    assert shown.out.startswith(f"Best settings: lr={best}\n")
    assert f"leave out {16 - len(finished)} trials" in shown.err
    assert "No test: each trial has one replication" in bandits("compare", "run").out
    assert f"<p class=winner>Best settings: lr={best}</p>" in Path("run/report.html").read_text()

    before = count_steps_run()
    assert bandits("resume", "run", "--json").json["trials"] == report["trials"]
    assert count_steps_run() == before

    with pytest.raises(RunFolderError, match="holds a search"):
        resume("run")
    assert bandits("verify", "run").out.count("every bit") == 16


@pytest.mark.slow
def test_resumed_search_repeats_only_interrupted_segment(search, bandits, monkeypatch):
    pytest.importorskip("optuna", reason="optuna is not installed")
    whole = search("--json", by="asha(sampler=tpe)", budget=16, out="whole").json
    spent = count_steps_run()

    monkeypatch.setenv("INTERRUPT", str(spent + spent // 2))
    assert search(by="asha(sampler=tpe)", budget=16).code == 130
    assert bandits("show", "run").out.startswith("The search has no winner yet.")

    monkeypatch.delenv("INTERRUPT")
    resumed = bandits("resume", "run", "--backend", "serial", "--json").json
    assert (resumed["trials"], resumed["steps"]) == (whole["trials"], whole["steps"])
    assert count_steps_run() - 2 * spent < 16


@pytest.mark.slow
def test_search_is_reproduced_by_two_workers_and_by_report_code(search):
    serial = search("--json", budget=8).json
    parallel = search("--json", "--backend", "pool", "--workers", 2, budget=8, out="two").json

    assert parallel["trials"] == serial["trials"]

    facts = RunFolder.open("run").facts()
    Path("declaration.json").write_text(json.dumps(facts["tuned"]["declared"]))
    code = next(
        code for description, code in list_reproduction_steps(facts, "run") if "declaration.json" in description
    )
    exec(code.replace("Settings(", "Settings('serial', "), {"__name__": "__main__"})
    assert load("again").search == load("run").search


def test_promoted_trial_resumes_from_checkpoint(search, monkeypatch):
    """The trial saves after logging, so the step at which it was stopped runs again."""
    monkeypatch.setattr("bandits.neural.trials.checkpoints.Checkpoint.due", True)
    options = {"sweep": "bowl.lr=[0.01,0.1]", "by": "asha(steps=16,grace=8)"}

    report = search("--json", "--set", "bowl.saves=true", **options).json

    assert [(trial["step"], trial["mean"]) for trial in report["trials"]] == [(16, 1 / 16), (8, 1 + 1 / 8)]
    # two trials run to step 8, and the winner runs steps 8 to 16
    assert report["steps"] == count_steps_run() == 8 + 8 + 9


def test_finished_search_takes_a_larger_budget_and_no_other_change(search):
    first = search("--json", budget=4).json
    longer = search("--json", budget=6).json

    assert set(first["spent"]) < set(longer["spent"])
    assert longer["steps"] == count_steps_run()
    assert "can only be raised" in search(budget=4).err
    assert "another --sweep" in search(sweep="bowl.lr=0.001..1").err
    assert "another experiment, --set or --seed" in search("--seed", 1).err


def test_lists_and_intervals_mix_and_a_finite_space_is_tried_once(search):
    """Sizes 5 and 6 are refused by the trial, and one kind fails."""
    result = search("--json", "--sweep", "bowl.kind=[plain,broken]", sweep="bowl.size=3..6", by="random_search")
    states = {tuple(trial["settings"].values()): trial["state"] for trial in result.json["trials"]}

    assert states == {(n, kind): "failed" if kind == "broken" else "finished" for n in (3, 4) for kind in KINDS}
    assert result.code == 1
    assert "size must be at most 4" in result.err


def test_interval_defaults_to_tpe_and_takes_parameter_type(search):
    pytest.importorskip("optuna", reason="optuna is not installed")

    report = search("--json", sweep="bowl.lr=0..1", by=None, budget=6).json

    assert load("run").search["player"]["name"] == "tpe"
    assert len({trial["settings"]["lr"] for trial in report["trials"]}) == 6
    assert "stopped" not in {trial["state"] for trial in report["trials"]}


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"by": "sequential_halving"}, "bowl.lr is an interval"),
        ({"by": "asha(sampler=ucb1)"}, "must be an optimiser"),
        ({"sweep": "bowl.size=0.5..2.5"}, "whole number"),
        ({"sweep": "bowl.size=5..9"}, "size must be at most 4"),
        ({"sweep": "bowl.rate=1..2"}, "rate"),
        ({"sweep": "bowl.lr=1..0.1"}, "must be an interval"),
        ({"budget": 1}, "two trials need 2"),
    ],
)
def test_invalid_search_is_rejected_before_run(search, options, message):
    result = search(**options)

    assert result.code
    assert message in result.err
    assert not Path("run").exists()


def test_no_trial_wins_if_all_diverge_or_fail(search):
    assert "NaN or infinite in all trials" in search(sweep="bowl.lr=0.5..1", budget=3).err
    assert count_steps_run() == 3
    assert len(search("--json", "--set", "bowl.kind=broken", budget=100, out="broken").json["failures"]) == 8


@pytest.mark.parametrize("kind", ["penalty", "raises"])
def test_logs_and_errors_after_early_stop_are_ignored(search_uneven, kind):
    trials = [(trial["state"], trial["step"], trial["mean"]) for trial in search_uneven(kind).json["trials"]]

    assert trials == [("finished", 16, 1), ("stopped", 1, 2), ("stopped", 1, 3), ("stopped", 1, 4)]


@pytest.mark.parametrize(("kind", "means"), [("late", {1.5, 2.5, 3.5, 4.5}), ("diverges", {None, 2.5, 3.5, 4.5})])
def test_value_at_a_rung_is_the_mean_of_all_replications(search_uneven, kind, means):
    """One replication first logs after the rung, or diverges before it."""
    rung = 1 if kind == "late" else 4
    search_uneven(kind, by=f"asha(steps=16,grace={rung},replications=2)", budget=8)

    assert {values[str(rung)] for values in load("run").search["values"].values()} == means


def test_comparison_at_rung_uses_metrics_logged_by_that_step(search_uneven):
    search_uneven(by="asha(steps=16,grace=4,replications=2)", budget=8)

    with pytest.warns(UserWarning, match=r"Left out.*\(other, "):  # only the winner came to log the other metric
        assert len(load("run").compare(at=4)) == math.comb(4, 2)


def test_best_folder_holds_latest_winner_and_keeps_user_files(search_uneven):
    first = search_uneven(sweep="uneven.x=0..1", budget=2).json["settings"]["x"]
    Path("run/best/notes").touch()

    second = search_uneven(sweep="uneven.x=0..1", budget=4).json["settings"]["x"]

    assert second < first
    assert {path.name for path in Path("run/best").rglob("*")} == {"notes", str(second), "weights"}

    log = load("run")
    assert [bool(log.files(facts.cell)) for facts in log.trials] == [not log.is_stopped(facts) for facts in log.trials]


def test_files_of_all_replications_are_stored_and_oversized_files_stay_on_disk(
    search_uneven, bandits, monkeypatch, tmp_path
):
    bandits("run", search_uneven.file, "--out", "all", "--backend", "serial")
    assert load("all").files("uneven", 2) == {"1.0/weights": b"www"}

    monkeypatch.setattr("bandits.neural.trials.batch_tables.MAX_BYTES", 2)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    stderr = bandits("run", search_uneven.file, "--out", "large", "--backend", "serial").err
    assert (load("large").files("uneven", 0), load("large").files("uneven", 2)) == ({"1.0/weights": b"w"}, {})

    (kept,) = (path for path in tmp_path.glob("*/1.0/weights") if path.read_text() == "www")
    assert str(kept.parents[1]) in stderr


@pytest.mark.slow
@pytest.mark.parametrize(("by", "budget"), [("asha(steps=16)", 2), ("ucb1", 8)])
def test_search_resumes_after_edit_only_if_results_are_reproduced(search_uneven, by, budget):
    search_uneven(by=by, budget=budget)
    file = Path(search_uneven.file)

    file.write_text(UNEVEN + "# a comment")
    assert sum(search_uneven(by=by, budget=budget + 1).json["spent"].values()) == budget + 1

    file.write_text(UNEVEN.replace("self.x + r", "-self.x + r"))
    assert "does not reproduce its results" in search_uneven(by=by, budget=budget + 2).err
    assert load("run").search["budget"] == budget + 1


def test_model_without_a_digest_cannot_be_moved(search_uneven, bandits):
    bandits("run", search_uneven.file, "--model", "org/name", "--out", "run", "--backend", "serial")

    assert "only by the name 'org/name'" in bandits("verify", "run", "--model", "other").err


@pytest.mark.slow
def test_sequential_halving_prints_winner_first_and_legend_fits_figure(search):
    rates = [round(0.01 + 0.003 * n, 3) for n in range(14)]

    printed = search(sweep=f"bowl.lr={rates}", by=None, budget=112, metric="accuracy").out

    assert printed.startswith("Best settings: lr=0.01\naccuracy 0.")

    figure = draw_quality(load("run"))
    figure.draw_without_rendering()
    legend = figure.legends[0].get_window_extent()
    assert figure.bbox.contains(legend.x0, legend.y0)
    assert figure.bbox.contains(legend.x1, legend.y1)
    assert 0 <= figure.axes[0].get_ylim()[0] < figure.axes[0].get_ylim()[1] <= 1
