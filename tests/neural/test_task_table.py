"""The paper table of several data sets: a row for each method, a column for each task, and the average."""

import math
from pathlib import Path

import numpy as np
import pytest
from scipy import stats

from bandits import NeuralExperiment, load, register_trial, run, trial
from bandits.analysis.report import write_report
from bandits.scheduler.settings import Settings
from bandits.store.run_folder import RunFolder

SERIAL = Settings("serial", debug=True)
BEST_RATES = {"CoLA": 0.1, "MNLI": 1.0, "wiki": 1.0}
METRICS = {"CoLA": "matthews", "MNLI": "accuracy", "wiki": "loss"}


class Scored:
    """At the best rate, scores rank (1 + replication^2 / 8). MNLI's two files score 2 and 6 times as much."""

    task = ("text",)
    counts = ("trainable",)
    larger_is_better = ("accuracy", "matthews")
    smaller_is_better = ("loss",)

    def __init__(self, *, method="lora", text="", text_digest="", options=None, lr=1.0):
        self.name = Path(text).name
        self.rank = options["r"]
        self.lr = lr

    @property
    def headline(self):
        return (METRICS[self.name], "loss")

    def run(self, batch):
        score = self.rank + batch.replications[0] ** 2 * self.rank / 8 - abs(self.lr - BEST_RATES[self.name])
        factors = {"accuracy@matched": 2, "accuracy@mismatched": 6} if self.name == "MNLI" else {}
        for metric, factor in (dict.fromkeys(METRICS.values(), 1) | factors).items():
            batch.log(1, metric, factor * score)
        batch.log(1, "trainable", 1000 * self.rank + len(factors))


@pytest.fixture(autouse=True, scope="module")
def registered_trial():
    register_trial("scored")(Scored)


def play(out, tasks, ranks=(2, 8), replications=3):
    data = [{"text": f"/{out.name}/glue/{task}", "text_digest": task.encode().hex()} for task in tasks]
    trials = [trial("scored", options={"r": rank}, **each) for each in data for rank in ranks]
    study = NeuralExperiment(name="glue", trials=trials, replications=replications)
    return run(study.sweep("*.lr", [0.1, 1.0]), out, tune=1, settings=SERIAL)


def test_tuned_methods_have_one_row_with_each_task_and_the_average(tmp_path):
    table = play(tmp_path / "run", ["CoLA", "MNLI"]).table()

    assert table.columns == [
        "trainable",
        "CoLA matthews",
        "MNLI matched accuracy",
        "MNLI mismatched accuracy",
        "average",
    ]
    assert [name for _, name in table.rows] == ["lora(r=2)", "lora(r=8)"]
    scores = 8 + np.array([0, 1, 4])
    small, large = table.rows.values()
    assert [entry.mean for entry in large] == pytest.approx([8002, *(k * scores.mean() for k in (1, 2, 6, 3))])
    assert large[-1].half_width == pytest.approx(stats.t.ppf(0.975, 2) * stats.sem(3 * scores))
    assert (small[-1].best, large[-1].best) == (False, True)
    assert "glue" not in table.to_latex()
    assert r"lora(r=8) & $8{,}002$ & $\mathbf{9.7_{\pm 5.2}}$" in table.to_latex()
    assert "Chosen for each task: lr." in table.caption


@pytest.mark.slow
def test_runs_together_average_only_complete_methods_and_one_direction(tmp_path):
    cola, mnli, wiki = (tmp_path / name for name in "abc")
    play(cola, ["CoLA"])
    play(mnli, ["MNLI"], ranks=[8], replications=2)
    play(wiki, ["wiki"], ranks=[8])

    small, large = load([cola, mnli]).table().rows.values()

    assert math.isnan(small[-1].mean)
    assert large[-1].mean == pytest.approx((8 + 5 / 3 + 8 * 8.5) / 3)
    assert math.isnan(large[-1].half_width), "the tasks have different replications"
    assert load([cola, mnli]).table("text").columns == ["CoLA", "MNLI"]
    assert load([cola, wiki]).table().columns == ["trainable", "CoLA matthews", "wiki loss"]


def test_titled_sweeps_of_two_seeds_are_named_by_their_runs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    ours = trial("scored", options={"r": 2}, text="CoLA").named("Ours")
    for seed in (0, 1):
        study = NeuralExperiment(name="glue", trials=[ours], replications=2, seed=seed)
        run(study.sweep("*.lr", [0.1, 1.0]), f"s{seed}", settings=SERIAL)

    assert [row for _, row in load(["s0", "s1"]).table("lr", column="loss").rows] == ["Ours of s0", "Ours of s1"]


def test_mean_of_a_trial_that_has_failed_later_is_marked_and_not_averaged(tmp_path):
    log = play(tmp_path / "run", ["MNLI"])
    facts = log.trials[1]
    folder = RunFolder.open(facts.run)
    record = folder.read_record()
    record.failures = [{"cell": facts.key, "label": "", "first": 2, "count": 1, "cause": "out of memory"}]
    folder.write_record(record)
    log = load(facts.run)
    rows = log.rows(facts)
    log._read[facts.run, facts.key] = rows.filter(rows["replication"].to_numpy() < 2)

    table = log.table()

    _, matched, _, average = table.rows["", "lora(r=8)"]
    assert (matched.partial, matched.best, math.isnan(average.mean)) == ("2 of 3 replications", False, True)
    assert "Failed: lora(r=8)." in table.caption


@pytest.mark.slow
def test_report_of_several_runs_has_the_table(tmp_path):
    runs = [play(tmp_path / task, [task]).folder.place for task in ("CoLA", "MNLI")]

    assert "<th scope=col>MNLI mismatched accuracy</th>" in Path(write_report(runs)).read_text(encoding="utf-8")
