"""Multi-objective searches over neural trials: the front in every output, its files, resumption and refusals."""

from __future__ import annotations

import json
import shlex
from pathlib import Path

import pytest

from bandits import load
from bandits.analysis.plots.trials.front import draw_front
from bandits.analysis.report.again import list_reproduction_steps
from bandits.store.run_folder import RunFolder

ADAPTER = '''
import math
import os

from bandits import NeuralExperiment, register_trial, trial


@register_trial("adapter")
class Adapter:
    """Accuracy grows up to rank 3, and falls with the rate. Rank 5 diverges, and rank 6 fails."""

    at_once = 1
    smaller_is_better = ("parameters",)

    def __init__(self, *, rank: int = 1, lr: float = 0.0):
        self.rank, self.lr = rank, lr

    def run(self, batch):
        if os.environ.get("INTERRUPT") == str(os.path.exists("runs") and os.path.getsize("runs")):
            raise KeyboardInterrupt
        with open("runs", "a") as stream:
            stream.write(".")
        if self.rank == 6:
            raise RuntimeError("too large")
        batch.log(8, "accuracy", math.nan if self.rank == 5 else min(self.rank, 3) / 4 - self.lr)
        batch.log(0, "parameters", 1_000_000 * self.rank)
        batch.log(8, "speed", self.rank)
        (batch.folder() / "rank.txt").write_text(str(self.rank))


EXPERIMENT = NeuralExperiment(name="adapters", trials=[trial("adapter")], replications=2)
'''
RATES = ("--sweep", "adapter.lr=0.0..0.2")


@pytest.fixture
def tune(bandits, plugin, no_workers, own_cache, monkeypatch):
    """Tune the adapter in this process."""
    pytest.importorskip("optuna", reason="optuna is not installed")
    monkeypatch.setattr("bandits.neural.trials.job._QUICK_S", 0.0)  # no batch runs twice
    file = plugin(ADAPTER)

    def run(*options, ranks="[1,2,3,4,5]", metric="accuracy,parameters", budget=8, out="run"):
        arguments = ("--sweep", f"adapter.rank={ranks}", "--metric", metric, "--budget", budget, "--out", out)
        return bandits("tune", file, *arguments, "--backend", "serial", *options)

    run.file = file
    return run


def list_ranks(rows):
    return [row["settings"]["rank"] for row in rows]


def test_pareto_front_excludes_dominated_diverged_and_failed_trials_and_keeps_files(tune):
    report = tune("--json", ranks="[1,2,3,4,5,6]").json

    assert report["goal"] == {"accuracy": "max", "parameters": "min"}
    assert list_ranks(report["front"]) == [3, 2, 1]
    assert report["front"][0]["values"] == {"accuracy": 0.75, "parameters": 3e6}

    others = [(row["settings"]["rank"], row["state"], row["front"]) for row in report["trials"][3:]]
    assert others == [(4, "finished", None), (5, "diverged", None), (6, "failed", None)]
    assert [Path(f"run/front/{n}/rank.txt").read_text() for n in (1, 2, 3)] == ["3", "2", "1"]
    assert "best" not in report
    assert not Path("run/best").exists()


@pytest.mark.slow
def test_commands_show_pareto_front_and_printed_options_rerun_front(tune, bandits):
    title = "Pareto front of accuracy (max), parameters (min): 3 trials"

    printed = tune("--sweep", "adapter.lr=[0.0,0.1]", "--report", budget=10).out

    assert printed.startswith(title)
    assert "3,000,000" in printed
    assert "dominated" not in printed.partition("The front was selected")[0]
    assert bandits("show", "run").out.startswith(title)
    assert bandits("compare", "run").out.startswith(title)
    assert bandits("plot", "run", "--kind", "overview").code == 0
    assert f"<p class=winner>{title}</p>" in Path("run/report.html").read_text()

    _, front = draw_front(load("run")).axes[0].lines
    assert front.get_xydata().tolist() == [[3e6, 0.75], [2e6, 0.5], [1e6, 0.25]]

    options = shlex.split(printed.partition("of the search, and ")[2].splitlines()[0])
    assert bandits("run", tune.file, *options, "--out", "fresh", "--backend", "serial").code == 0
    assert [facts.parameters for facts in load("fresh").trials] == [{"rank": rank, "lr": 0} for rank in (3, 2, 1)]


@pytest.mark.slow
def test_three_objective_search_is_plotted_pairwise_and_reproduced_by_report_code(tune):
    report = tune("--goal", "max,min,max", "--json", metric="accuracy,parameters,speed").json

    assert list_ranks(report["front"]) == [3, 4, 2, 1]
    assert len(draw_front(load("run")).axes) == 3

    facts = RunFolder.open("run").facts()
    Path("declaration.json").write_text(json.dumps(facts["tuned"]["declared"]))
    code = next(
        code for description, code in list_reproduction_steps(facts, "run") if "declaration.json" in description
    )
    exec(code.replace("Settings(", "Settings('serial', "), {"__name__": "__main__"})
    assert load("again").search == load("run").search
    assert "another --goal" in tune("--goal", "max,min,min", metric="accuracy,parameters,speed").err


@pytest.mark.slow
@pytest.mark.parametrize("by", ["tpe", "nsga2(population=4)"])
def test_resumed_and_extended_search_equals_uninterrupted_search(tune, bandits, monkeypatch, by):
    options = (*RATES, "--by", by, "--json")
    monkeypatch.setenv("INTERRUPT", "7")
    assert tune(*options, budget=12).code == 130
    assert bandits("show", "run").out.startswith("The search has no Pareto front yet.")

    monkeypatch.delenv("INTERRUPT")
    assert bandits("resume", "run", "--backend", "serial").code == 0

    longer = tune(*options, budget=20).json
    assert Path("runs").stat().st_size <= 20 + 2, "each continuation repeats one trial, as a check of the code"
    assert longer["trials"] == tune(*options, budget=20, out="whole").json["trials"]

    kept = [file.read_text() for file in sorted(Path("run/front").glob("*/rank.txt"))]
    assert kept == [str(rank) for rank in list_ranks(longer["front"])]


@pytest.mark.parametrize(
    ("options", "metric", "message"),
    [
        (("--by", "asha"), "accuracy,parameters", "asha ranks by one metric"),
        (("--by", "sequential_halving", *RATES), "accuracy,parameters", "sequential_halving ranks by one metric"),
        (("--by", "nelder_mead"), "accuracy,parameters", "nelder_mead ranks by one metric"),
        ((), "accuracy,speed", "or give --goal for each metric"),
        (("--goal", "max,max"), "accuracy,parameters", "the trials declare the goal min for parameters"),
    ],
)
def test_single_objective_method_or_unclear_direction_is_rejected(tune, options, metric, message):
    result = tune(*options, metric=metric)

    assert result.code == 2
    assert message in result.err
    assert not Path("run").exists()


def test_unlogged_second_metric_is_rejected(tune):
    result = tune(metric="accuracy,loss")

    assert result.code != 0
    assert "has no metric 'loss'" in result.err
