"""Tables of trials: short labels that lose nothing, in the width of a terminal."""

from __future__ import annotations

import pandas as pd
import pytest

from bandits.cli.tables import print_metrics
from bandits.neural.experiment import NeuralExperiment
from bandits.registry import entries
from bandits.text.labels import format_values, round_labels, shorten_labels, split, wrap_label

EXPERIMENTS = [
    entry.target
    for entry in entries("experiment")
    if isinstance(entry.target, NeuralExperiment) and entry.name != "pretrained_language"  # which needs a model first
]
BOTH_SIZES = [one for declared in EXPERIMENTS for one in (declared, declared.smoked())]


def test_what_all_share_stands_once_and_what_differs_stays():
    labels = ["a(k=1, n=2, options={'gamma': 0.1, 'loss': 'sq'})", "a(k=1, n=3, options={})", "a(k=1, n=3, m=[1, 2])"]
    short = ["n=2, gamma=0.1, loss=sq", "n=3", "n=3, m=[1, 2]"]
    assert shorten_labels(labels) == (short, ["All are a(k=1)."])


def test_names_that_differ_stay():
    labels = ["a(k=1, n=2)", "a(k=1, n=3)", "b(k=1)", "b(n=2)", "c"]
    short = ["a(n=2)", "a(n=3)", "b(k=1)", "b(n=2)", "c"]
    assert shorten_labels(labels) == (short, ["All of a: k=1."])


@pytest.mark.parametrize(
    ("labels", "short", "shared"),
    [
        (["a(k=1)"], ["a(k=1)"], []),
        (["a(k=1)", "a"], ["k=1", "a"], ["All are a."]),
        (["long title", "another: title (of 3)"], ["long title", "another: title (of 3)"], []),
        (["a(x=None)", "a(y=None)"], ["a(x=None)", "a(y=None)"], []),  # they would not be told apart
        ([], [], []),
    ],
)
def test_labels_at_the_edge(labels, short, shared):
    assert shorten_labels(labels) == (short, shared)


def test_a_label_is_broken_between_its_parameters_only():
    label = "method=psld, shots=[20, 50, 100], gamma=0.1"
    assert wrap_label(label, 30).split("\n") == ["method=psld,", "  shots=[20, 50, 100],", "  gamma=0.1"]
    assert wrap_label(label, 35).split("\n") == ["method=psld, shots=[20, 50, 100],", "  gamma=0.1"]
    assert wrap_label(label, 80) == label
    assert wrap_label("a(k=1, n=2)", 6).split("\n") == ["a(k=1,", "  n=2)"]
    assert wrap_label("a(k=1, n=2)", 80) == "a(k=1, n=2)"


def test_names_between_commas_keep_their_brackets():
    assert split("lin_ts(ridge=1, sd=0.5), ucb1") == ["lin_ts(ridge=1, sd=0.5)", "ucb1"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "experiment", BOTH_SIZES, ids=lambda experiment: f"{experiment.name}-{experiment.replications}"
)
def test_tables_of_every_experiment_fit_and_tell_trials_apart(experiment, capsys):
    labels = [cell.label for cell in experiment.cells()]
    rows = [
        {"trial": label, "metric": "test_error", "mean": -1234.5, "low": -1300.25, "high": -1250.75, "median": -1234.5}
        | {"step": step, "replications": 600, "seconds": 1.5e-4, "task": "operator=random", "count": False}
        | {"items": 200, "networks": 3, "shared": True}
        for step, label in enumerate(labels, start=1000)
    ]
    print_metrics(pd.DataFrame(rows))
    lines = capsys.readouterr().out.splitlines()
    table = [line for line in lines if not line.startswith(("All ", "Intervals "))]
    assert max(map(len, table)) <= 120
    assert "replications 600" in table[0]
    short, _ = shorten_labels(labels)
    assert len(set(short)) == len(labels)
    assert len(table) <= 5 + 3 * len(labels), "no label takes more than three lines"


def test_of_many_metrics_the_most_telling_of_each_task_is_printed_and_the_others_are_named(capsys):
    figures = dict.fromkeys(("mean", "low", "high", "median", "seconds"), 1.0)
    rows = [
        {"trial": trial, "task": f"operator={task}", "metric": metric, "count": metric == "calls"}
        | {"step": 1, "replications": 2, "items": 2, "networks": 1, "shared": False, **figures}
        for task in "abc"
        for metric in ("agreement", "calls", "psnr", "ssim")
        for trial in ("one", "other")
    ]
    print_metrics(pd.DataFrame(rows), order=["psnr", "ssim", "agreement"])
    titles = [line for line in capsys.readouterr().out.splitlines() if "operator=" in line or "Other" in line]
    assert [title.split("   ")[0] for title in titles[:3]] == [f"psnr, operator={task}" for task in "abc"]
    assert titles[3].endswith(": ssim, agreement, calls")


@pytest.mark.parametrize(
    ("values", "texts"),
    [
        ([0.1 + 0.2, 10**-0.5, 10**-4.5, 10**3.5, 0.12345], ["0.3", "0.316", "3.16e-05", "3162", "0.12345"]),
        ([1 / 3, 1 / 3 + 1e-5], ["0.33333", "0.33334"]),
        ([0.3, 0.1 + 0.2, 1 / 3], ["0.3", "0.30000000000000004", "0.333"]),
        ([1 - 10**-3.5], ["0.999684"]),
        ([[0.5] * 5 + [k] for k in (1, 2)], [f"[0.5, 0.5, 0.5, 0.5, 0.5, {k}]" for k in (1, 2)]),
    ],
)
def test_values_have_the_digits_that_tell_them_apart(values, texts):
    assert format_values(values) == texts


def test_only_the_values_in_a_label_are_rounded():
    label = "arXiv 2305.14314(of=b(sd=0.30000000000000004), data=1.2345678.csv)"
    assert round_labels([label])[label] == "arXiv 2305.14314(of=b(sd=0.3), data=1.2345678.csv)"
