"""A neural run answers the claim that it tries: in a sentence, by its most telling metric, and before all tables."""

from __future__ import annotations

import json
import re
import shutil
from dataclasses import replace
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from bandits import NeuralExperiment, load, trial
from bandits.analysis.plots.trials.quality import draw_quality
from bandits.analysis.results.trials.claims import Outcome, evaluate_claim, summarise_outcomes
from bandits.analysis.statistics.comparison import Gain
from bandits.errors import BadParameter
from bandits.io.plugins import load_plugin
from bandits.io.store.parts import encode
from bandits.runs import start, verify

CURES = '''
from bandits import register_trial

@register_trial("cure")
class Cure:
    """A method helps by its strength, but not where the illness is a cold."""

    task = ("illness",)
    headline = ("health",)
    larger_is_better = ("appetite", "health")
    counts = ("visits",)

    def __init__(self, *, method: str = "new", illness: str = "flu", visits: float = 4) -> None:
        self.method, self.illness, self.visits = method, illness, visits

    @property
    def control(self):
        return self.method in ("none", "harm")

    def run(self, batch) -> None:
        helps = {"harm": -20.0, "none": -9.0, "old": 0.0, "new": 1.0, "odd": 0.2}[self.method] * (self.illness == "flu")
        noise = batch.noise(self.method).normal(1)[:, 0].double()
        truth = batch.noise("truth").normal(1, 3, 3)
        batch.log(1, "health", helps + 0.1 * noise)
        batch.log(1, "appetite", noise)
        batch.log(1, "debts", 0.0)
        batch.log(1, "visits", float(self.visits))
        batch.keep("truth", truth)
        batch.keep("seen", truth / 2)
        batch.keep("answer", truth + helps)
'''
CLAIM = "The new cure beats the old one <everywhere> (Author et al., 2020)."
ILLNESSES = ("flu", "cold")


def experiment(**changes) -> NeuralExperiment:
    declared = {
        "name": "cures",
        "trials": [trial("cure", method=m, illness=i) for i in ILLNESSES for m in ("none", "old", "new", "odd")],
        "replications": 12,
        "claim": CLAIM,
        "about": [trial("cure", method="new", illness=illness) for illness in ILLNESSES],
        "against": [trial("cure", method="old", illness=illness) for illness in ILLNESSES],
    }
    return NeuralExperiment(**declared | changes)


@pytest.fixture(scope="module")
def finished(shared):
    """A run of the experiment, which no test changes."""
    with shared() as here:
        load_plugin(here.plugin(CURES, "cures.py"))
        start(experiment(), here.path / "run")
        return here.path


@pytest.fixture
def folder(finished, tmp_path):
    """A copy of the run, with its trial at hand."""
    load_plugin(finished / "cures.py")
    return Path(shutil.copytree(finished / "run", tmp_path / "run"))


def test_the_claim_comes_first_and_what_came_out_says_where_nothing_is_separated(bandits, folder):
    claim, outcome, *rest = bandits("compare", folder).out.splitlines()
    assert claim == f"Claim: {CLAIM}"
    flu, cold = outcome.removeprefix("This run: ").split("; ")
    assert re.fullmatch(r"illness=flu: new is better than old by (0.9|1.0)\d* \[0.\d+, 1.\d+\] health", flu)
    assert cold.startswith("illness=cold: new and old are not separated: difference ")
    assert rest[0] == "illness=flu, health: 3 of 3 pairs separated"
    assert rest[4:6] == [
        "illness=cold, health: 0 of 3 pairs separated",
        "Other metrics (--column NAME shows their pairs):",
    ]
    assert rest[6] == "  appetite: 0 of 6 pairs separated", "and no line for debts, which nobody has"
    everything = bandits("compare", folder, "--all").out
    assert everything.count("old") > 18
    assert "the same debts" in everything


def test_a_run_ends_with_its_answer(bandits, folder):
    lines = bandits("resume", folder).out.splitlines()
    claim = lines.index(f"Claim: {CLAIM}")
    assert lines[claim + 1].startswith("This run: illness=flu: new is better")
    assert [line.split("   ")[0] for line in lines if ", illness=flu   " in line] == [
        f"{metric}, illness=flu" for metric in ("health", "appetite", "debts")
    ]


@pytest.mark.slow
def test_the_report_is_verdict_claim_quality_pictures_and_then_folded_tables(bandits, folder):
    assert bandits("report", folder).code == 0
    page = (folder / "report.html").read_text()
    order = ["new is better than old by", "beats the old one &lt;everywhere&gt;", 'alt="figure: quality"']
    order += ['alt="figure: pictures"', "<summary>health</summary>", "<summary>appetite</summary>"]
    order += [
        "The same for every trial of a task: debts",
        "<summary>What it cost</summary>",
        "How to run it again</h2>",
    ]
    places = [page.index(one) for one in order]
    assert places == sorted(places)
    assert "<summary>debts</summary>" not in page


def test_controls_far_below_the_others_are_named_once_and_below_each_other(shared):
    arms = [("none", 4), ("none", 8), ("harm", 4), ("old", 0.05), ("new", 0.1)]
    trials = [trial("cure", method=method, visits=visits) for method, visits in arms]
    with shared() as here:
        load_plugin(here.plugin(CURES, "cures.py"))
        start(NeuralExperiment(name="controls", trials=trials, replications=3), here.path / "run")
        (axes,) = draw_quality(load(here.path / "run")).axes
    assert re.fullmatch(r"none: -[89]\.\d+ ↓\nharm: -\d+\.\d ↓", "".join(text.get_text() for text in axes.texts))
    assert [label.get_text() for label in axes.get_xticklabels()] == ["0.05", "0.1"]


def test_without_a_declared_arm_the_best_contender_meets_the_next(finished):
    log = load(finished / "run")
    log.cells = [replace(facts, claimed=False, reference=False) for facts in log.cells]
    outcome, _ = evaluate_claim(log, log.comparisons())
    assert (outcome.about, outcome.other, outcome.metric) == ("new", "odd", "health")
    gap = log.to_pandas("health").pivot_table(index="replication", columns="trial", values="value")
    assert outcome.gain.mean == pytest.approx(
        (gap["cure(method=new, illness=flu)"] - gap["cure(method=odd, illness=flu)"]).mean()
    )


def test_the_sentence_names_what_tells_two_arms_apart(shared):
    """Not the parameters that they share, nor all those of their methods."""
    lines = {}
    for name, arms in {"methods": [("old", 1), ("new", 2)], "visits": [("new", 1), ("new", 2)]}.items():
        with shared() as here:
            load_plugin(here.plugin(CURES, "cures.py"))
            trials = [trial("cure", method=method, visits=visits) for method, visits in arms]
            start(NeuralExperiment(name="few", trials=trials, replications=3), here.path / "run")
            log = load(here.path / "run")
            (one,) = evaluate_claim(log, log.comparisons())
            lines[name] = set(one.methods)
    assert lines == {"methods": {"old", "new"}, "visits": {"visits=1.0", "visits=2.0"}}


def answer(mean: float, separated: bool, task: str) -> Outcome:
    return Outcome(task, "psnr", "a", "b", Gain(mean, mean - 1, mean + 1, 0.01, separated), ("a", "b"))


def test_many_tasks_are_counted():
    outcomes = [answer(2, True, "r"), answer(3, True, "s"), answer(-2, True, "t"), answer(0.1, False, "u")]
    counted = "a is better than b on 2 of 4 tasks, worse on 1, and not separated on 1"
    assert summarise_outcomes(outcomes) == (
        f"{counted}; psnr gained: 2.0 [1.0, 3.0] (r), 3.0 [2.0, 4.0] (s), -2.0 [-3.0, -1.0] (t), 0.1 [-0.9, 1.1] (u)"
    )
    undecided = [answer(0.1, False, task) for task in "opqrstu"]
    assert summarise_outcomes(undecided) == "a and b are not separated on any of 7 tasks"
    assert summarise_outcomes(outcomes[2:3]) == "t: a is worse than b by 2.0 [1.0, 3.0] psnr"
    assert summarise_outcomes([]) == ""


def test_a_claim_moves_no_key_and_survives_the_run_folder(folder):
    claiming, silent = experiment(), experiment(claim="", about=(), against=())
    assert [cell.key for cell in claiming.cells()] == [cell.key for cell in silent.cells()]
    declared = json.loads((folder / "run.json").read_text())["experiment"]
    assert NeuralExperiment.from_json(declared) == claiming
    older = {name: value for name, value in declared.items() if name not in ("claim", "about")}
    assert NeuralExperiment.from_json(older).claim == ""


def test_a_run_from_before_a_trial_said_more_of_its_metrics_is_verified(folder):
    table = pq.read_table(folder / "cells.parquet").drop_columns(["headline", "claimed"])
    i = table.column_names.index("larger_is_better")
    nothing = pa.array([[]] * table.num_rows, table.schema.field(i).type)
    (folder / "cells.parquet").write_bytes(encode(table.set_column(i, table.schema.field(i), nothing)))
    assert all(finding.ok for finding in verify(folder, 1))
    assert load(folder).trials[0].headline == ()


def test_a_count_is_no_headline(plugin):
    load_plugin(plugin(CURES.replace('headline = ("health",)', 'headline = ("visits",)'), "cures.py"))
    with pytest.raises(BadParameter, match=r"'visits'.*counts.*headline"):
        experiment().plan()


def test_tasks_with_the_same_outcomes_against_all_rivals_share_a_sentence():
    outcomes = [
        Outcome(task, "reward", "ours", other, Gain(mean, mean - 0.1, mean + 0.1, 0.01, True), ("ours", other))
        for task, gain in (("n=1", -1), ("n=2", 1), ("n=3", 1))
        for other, mean in (("a", gain), ("b", 1))
    ]
    assert summarise_outcomes(outcomes) == (
        "In reward with n=1, ours is better than b; worse than a. "
        "In reward with n=2 and n=3, ours is better than a and b"
    )
