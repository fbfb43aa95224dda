"""Multi-objective searches over functions and commands: Pareto fronts, failures, resumption and invalid goals."""

from __future__ import annotations

import csv
import math
import random
import sys
from itertools import count, product

import numpy as np
import pytest

from bandits import search
from bandits.analysis.statistics.intervals import pareto_mask
from bandits.errors import BadParameter, RunFolderError, UsageError

GOAL = {"accuracy": "max", "size": "min"}
MODELS = {"a": (0.9, 30), "b": (0.8, 10), "twin": (0.8, 10), "larger": (0.8, 20), "poor": (0.5, 10), "tiny": (0.1, 1)}
SQUARE = {"x": (0.0, 1.0), "y": (0.0, 1.0)}
COSTS = {"first": "min", "second": "min"}


def search_models(models, goal=GOAL, **options):
    options = {"tries": 50, "by": "random_search"} | options
    return search(lambda name: models[name], {"name": list(models)}, goal=goal, **options)


def list_names(front):
    return [member.settings["name"] for member in front]


def compute_linear_costs(x, y):
    """The Pareto set is y = 0."""
    return {"first": x + y, "second": 1 - x + y, "ignored": "text"}


def test_front_has_all_undominated_settings_with_ties_sorted_by_the_first_metric():
    result = search_models(MODELS)

    first, *tied, last = list_names(result.front)
    assert (first, set(tied), last) == ("a", {"b", "twin"}, "tiny")
    assert result.front[0].values == {"accuracy": 0.9, "size": 30}
    assert (len(result.tries), result.exhausted) == (len(MODELS), True)
    assert list(result.table) == ["name", "accuracy", "size", "seconds"]

    with pytest.raises(UsageError, match="no best setting"):
        _ = result.best


def test_third_objective_keeps_a_setting_that_two_would_drop():
    models = {"a": (0.9, 10, 5), "fast": (0.8, 20, 1), "b": (0.8, 20, 5)}

    assert list_names(search_models(models, GOAL | {"latency": "min"}).front) == ["a", "fast"]


@pytest.mark.parametrize("objectives", [1, 2, 3])
def test_pareto_mask_agrees_with_a_comparison_of_all_pairs(objectives):
    points = np.random.default_rng(0).integers(5, size=(40, objectives)).astype(float)
    dominated = {
        i for i, j in product(range(40), repeat=2) if all(points[j] <= points[i]) and any(points[j] < points[i])
    }

    assert set(np.flatnonzero(~pareto_mask(points))) == dominated


@pytest.mark.parametrize(
    ("returned", "error"),
    [
        ((math.nan, 0), "accuracy is nan"),
        ((1.0, -math.inf), "size is -inf"),
        ((1.0, math.inf), ""),
        (1.0, "expected a dict or a tuple of accuracy, size"),
        ((1.0, 0, 0), "expected a dict or a tuple of accuracy, size"),
        ({"accuracy": 1.0, "sizes": 0}, "it returned no 'size'"),
    ],
)
def test_try_without_a_finite_value_of_each_metric_is_not_on_the_front(returned, error):
    result = search_models({"good": (0.5, 5), "bad": returned})

    assert list_names(result.front) == ["good"]
    assert error in next(attempt.error for attempt in result.tries if attempt.settings["name"] == "bad")


def test_repeated_setting_counts_once_by_mean_with_failures_as_worst():
    calls = {name: count() for name in ("lucky", "flaky", "steady")}
    values = {"lucky": [(1.0, 1), (0.0, 1)], "flaky": [(0.7, 1), None], "steady": [(0.6, 1), (0.7, 1)]}

    def run(name, seed):
        return values[name][next(calls[name]) % 2]

    result = search(run, {"name": list(calls)}, tries=60, goal=GOAL, by="random_search", repeats=0)

    (member,) = result.front
    assert member.settings == {"name": "steady"}
    assert member.n == sum(attempt.settings == member.settings for attempt in result.tries)
    assert member.values["accuracy"] == pytest.approx(0.65, abs=0.005)


def test_new_seeds_show_the_selection_bias_of_a_front_and_at_most_double_the_cost():
    def noise(x, y, seed):
        rng = random.Random(f"{x} {seed}")
        return rng.gauss(0, 1), rng.gauss(0, 1)

    result = search(noise, SQUARE, tries=200, goal=COSTS, by="random_search", repeats=1000)

    fresh = [sum(attempt.values.values()) for repeats in result.again for attempt in repeats]
    assert 150 < len(fresh) <= 200
    assert np.mean([sum(member.values.values()) for member in result.front]) < -2
    assert abs(np.mean(fresh)) < 0.3
    assert "new first" in str(result)


@pytest.mark.slow
@pytest.mark.parametrize("by", ["tpe", "nsga2"])
def test_sampler_optimises_both_objectives_in_the_given_directions(by):
    pytest.importorskip("optuna", reason="optuna is not installed")

    def trade_off(x, **others):
        return -x - np.mean([*others.values()]), 1 - x + np.mean([*others.values()])

    late = search(trade_off, dict.fromkeys("xabcde", (0.0, 1.0)), tries=60, goal=GOAL, by=by).table[30:]

    assert late[list("abcde")].mean(axis=1).median() < 0.4, "the Pareto set has 0, and random points 0.5"
    assert late["x"].min() < 0.3 < 0.7 < late["x"].max(), "one objective alone would lead to one end"


@pytest.mark.slow
@pytest.mark.parametrize("by", ["tpe", "nsga2"])
def test_resumed_and_extended_search_equals_an_uninterrupted_search(by, tmp_path):
    pytest.importorskip("optuna", reason="optuna is not installed")
    calls = []

    def function(x, y):
        calls.append(x)
        return compute_linear_costs(x, math.nan if y > 0.8 else y)

    def interrupt(number, attempt):
        if number == 12:
            raise KeyboardInterrupt

    options = {"goal": COSTS, "by": by, "at_once": 3}

    with pytest.raises(KeyboardInterrupt):
        search(function, SQUARE, tries=16, out=tmp_path, tell=interrupt, **options)

    search(function, SQUARE, tries=16, out=tmp_path, **options)
    resumed = search(function, SQUARE, tries=24, out=tmp_path, **options)
    assert len(calls) == 24

    uninterrupted = search(function, SQUARE, tries=24, **options)
    assert any(one.error for one in uninterrupted.tries)
    assert resumed.table.drop(columns="seconds").equals(uninterrupted.table.drop(columns="seconds"))
    assert str(resumed) == str(uninterrupted)


@pytest.mark.parametrize("goal", ["max", {"size": "min", "accuracy": "max"}, {"accuracy": "max", "size": "max"}])
def test_folder_refuses_other_objectives_and_another_order(goal, tmp_path):
    search_models(MODELS, out=tmp_path)

    with pytest.raises(RunFolderError, match="holds another search, with goal"):
        search_models(MODELS, goal, out=tmp_path)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"by": "sequential_halving"}, "sequential_halving ranks by one metric"),
        ({"by": "nelder_mead"}, "nelder_mead ranks by one metric"),
        ({"items": [1, 2]}, "a search on items ranks by one metric"),
        ({"goal": ["max", "min"]}, "two or more by name"),
        ({"goal": {"size": "min"}}, "two or more by name"),
        ({"goal": {"accuracy": "maximise", "size": "min"}}, "goal must be 'min' or 'max'"),
        ({"goal": {"name": "max", "size": "min"}}, "cannot be called 'name'"),
        ({"goal": {"error": "min", "size": "min"}}, "cannot be called 'error'"),
    ],
)
def test_single_objective_methods_and_invalid_goals_are_rejected_before_writing(options, message, tmp_path):
    with pytest.raises(BadParameter, match=message):
        search_models(MODELS, out=tmp_path / "run", **options)
    assert not (tmp_path / "run").exists()


@pytest.mark.skipif(sys.platform == "win32", reason="needs echo")
def test_metrics_of_a_command_may_have_different_units(bandits, tmp_path):
    command = (
        "tune",
        "echo accuracy: {a}% latency: {b}ms",
        "--sweep",
        "a=[80,90]",
        "--sweep",
        "b=[1,2]",
        "--budget",
        9,
    )
    command += ("--by", "random_search", "--out", tmp_path / "run")

    result = bandits(*command, "--metric", "accuracy,latency", "--goal", "max,min", "--json").json

    (member,) = result["front"]
    assert (member["settings"], member["values"]) == ({"a": 90, "b": 1}, {"accuracy": 90, "latency": 1})

    with (tmp_path / "run/tries.csv").open() as stream:
        assert next(csv.reader(stream)) == ["a", "b", "accuracy", "latency", "seconds", "error"]

    again = bandits(*command, "--metric", "accuracy", "--goal", "max", "--metric", "latency", "--goal", "min")
    assert again.out.startswith("Pareto front of accuracy (max), latency (min): 1 setting, after 4 tries.")


@pytest.mark.slow
def test_function_with_a_time_limit_returns_several_values(bandits, plugin, tmp_path):
    file = plugin("def run(x):\n    return {'loss': x, 'accuracy': x / 10}\n")
    options = ("--sweep", "x=[1,2]", "--metric", "accuracy,loss", "--by", "random_search", "--task-timeout", 60)

    result = bandits("tune", f"{file}:run", *options, "--budget", 2, "--out", tmp_path / "run", "--json").json

    assert [member["values"] for member in result["front"]] == [{"accuracy": x / 10, "loss": x} for x in (2, 1)]


@pytest.mark.parametrize(
    ("target", "options", "message"),
    [
        ("echo {x}", ("--metric", "loss,size"), "minimise or maximise size: add --goal"),
        ("echo {x}", ("--metric", "loss,size", "--goal", "min"), "--goal takes min or max for each metric"),
        ("echo {x}", ("--metric", "loss", "--goal", "least"), "--goal takes min or max for each metric"),
        ("echo {x}", ("--metric", "loss,loss"), "--metric takes different names"),
        ("quickstart", ("--metric", "regret,reward"), "agents are tuned by one metric"),
    ],
)
def test_command_line_refuses_metrics_and_goals_that_do_not_fit(bandits, target, options, message):
    result = bandits("tune", target, "--sweep", "x=0..9", "--budget", 5, *options)

    assert result.code == 2
    assert message in result.err
