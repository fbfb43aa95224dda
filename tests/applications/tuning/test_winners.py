"""Ranking of settings in a search, and resumption of search folders."""

from __future__ import annotations

import math
from collections import Counter
from functools import partial

import numpy as np
import pytest

from bandits import external_optimiser, load, search
from bandits.applications.tuning.command import Command
from bandits.applications.tuning.ranges import parse_ranges
from bandits.errors import BadParameter, RunFolderError
from bandits.numerics.ranking import rank_settings
from bandits.store.run_folder import RunFolder

RATES = {"a": 0.5, "b": 0.5, "c": 0.9, "d": 0.5, "e": 0.5}
GRID = {"depth": (2, 8), "width": (4, 16)}


def score(prompt, seed):
    return float(np.random.default_rng(seed).random() < RATES[prompt])


def bowl(depth, width):
    return (depth - 5) ** 2 + (width - 12) ** 2


@pytest.mark.parametrize("by", ["random_search", "ucb1", "sequential_halving"])
def test_best_mean_wins(by):
    for seed in (0, 1000, 2000):
        result = search(score, {"prompt": list(RATES)}, tries=150, by=by, goal="max", seed=seed, at_once=4)
        values = [attempt.value for attempt in result.tries if attempt.settings["prompt"] == "c"]
        assert (result.best.settings, result.best.n, len(result.tries)) == ({"prompt": "c"}, len(values), 150)
        assert result.best.value == pytest.approx(np.mean(values))


def test_one_lucky_try_does_not_beat_many_good_tries():
    mostly_zero = [0] * 90 + [1] * 10
    coin = [0, 1] * 5

    assert rank_settings([[0], coin, mostly_zero, coin, coin])[0] == 2
    assert rank_settings([[1.1] * 50, [1.0], [3.0]]) == [1, 0, 2], "without noise, one try is enough"
    assert rank_settings([[2, 2.1] * 9, [1], [5, 1e200], [math.nan], [0, math.nan]]) == [1, 0, 2, 4]


@pytest.mark.parametrize(("goal", "value"), [("min", -math.inf), ("max", math.inf), ("min", math.nan)])
def test_diverged_try_never_wins(goal, value):
    result = search(lambda x: value if x else 1.0, {"x": [1, 0]}, tries=2, by="random_search", goal=goal)

    assert result.best.settings == {"x": 0}


def test_failures_of_the_winner_with_new_seeds_are_reported():
    def fail_on_even_new_seeds(x, seed):
        return x if seed < 9 or seed % 2 else math.nan

    result = search(fail_on_even_new_seeds, {"x": (0.0, 1.0)}, tries=3, by="random_search")

    assert "failed with 3 of 5 new seeds" in str(result)


def test_bandit_spends_the_budget_on_the_best_setting_in_any_unit(tmp_path):
    def count_tries(unit, tries=120, out=None):
        noisy = lambda n, seed: unit * (50 + abs(n - 2) + np.random.default_rng(seed).normal() / 2)
        result = search(noisy, {"n": (0, 4)}, tries=tries, by="ucb1", out=out)
        return Counter(attempt.settings["n"] for attempt in result.tries)

    count_tries(1.0, 13, tmp_path)

    assert count_tries(1.0, out=tmp_path) == count_tries(2.0**-20) == count_tries(2.0**20)
    assert count_tries(1.0)[2] > 60

    with pytest.raises(BadParameter, match="x is an interval of real numbers"):
        search(lambda x: x, {"x": (0.0, 1.0)}, tries=9, by="ucb1")
    with pytest.raises(BadParameter, match="each of 91 settings"):
        search(bowl, GRID, tries=100, by="ucb1")


@pytest.mark.slow
@pytest.mark.parametrize(("by", "at_once"), [("random_search", 3), ("nelder_mead", 1), ("cma", 4), ("tpe", 2)])
def test_deterministic_objective_is_never_repeated_even_after_a_resume(by, at_once, tmp_path):
    pytest.importorskip({"cma": "cma", "tpe": "optuna"}.get(by, "scipy"))
    calls = []
    space = {"depth": (4, 6), "width": [11, 12, 13, 14]}

    def counted(depth, width):
        calls.append((depth, width))
        return bowl(depth, width)

    search(counted, space, tries=7, by=by, at_once=at_once, out=tmp_path)
    result = search(counted, space, tries=40, by=by, at_once=at_once, out=tmp_path)

    assert sorted(calls) == [(depth, width) for depth in (4, 5, 6) for width in (11, 12, 13, 14)]
    assert result.best.value == 0
    assert "Every setting was tried" in str(result)


def test_optimiser_that_is_stuck_does_not_hold_up_the_search():
    external_optimiser("stuck", lambda box, seed: lambda function: box[:, 0])

    assert len({attempt.label for attempt in search(bowl, GRID, tries=6, by="stuck").tries}) == 6


@pytest.mark.slow
def test_nelder_mead_descends_on_whole_numbers():
    """25 random settings of 91 have the best one in 27 % of searches."""
    assert sum(search(bowl, GRID, tries=25, by="nelder_mead", seed=s).best.value == 0 for s in range(10)) >= 8


def test_values_stay_inside_a_narrow_interval():
    (narrow,) = parse_ranges({"beta": (0.9999991, 0.9999999)}).values()

    values = {narrow.at(share) for share in np.linspace(0, 1, 50).tolist()}
    assert (len(values), min(values), max(values)) == (50, 0.9999991, 0.9999999)


def test_texts_are_stored_as_they_are_and_only_the_csv_is_escaped(tmp_path):
    texts = ["=1+1", "'=1+1", "-O2", "a\nb", r"a\nb"]
    options = {"settings": {"v": texts}, "tries": 5, "by": "random_search", "out": tmp_path}

    first = search(lambda v: len(v), **options)

    assert sorted((trial.parameters["v"], trial.replications) for trial in load(tmp_path).trials) == [
        (text, 1) for text in sorted(texts)
    ]
    lines = (tmp_path / "tries.csv").read_bytes().decode().split("\r\n")[1:-1]
    assert {line.split(",")[0] for line in lines} == {"'=1+1", "'-O2", r"a\nb"}
    assert search(lambda v: len(v), **options).tries == first.tries


def test_folder_records_the_objective_and_the_optimiser_version(tmp_path):
    options = {"settings": {"width": (4, 16)}, "tries": 3, "by": "random_search", "out": tmp_path}
    search(partial(bowl, depth=1), **options)

    for other in (partial(bowl, depth=2), lambda width: 0.0):
        with pytest.raises(RunFolderError, match=r"objective 'bowl\(depth=1\)'"):
            search(other, **options)

    assert RunFolder.open(tmp_path).facts()["versions"]["optuna"] == pytest.importorskip("optuna").__version__

    folder = RunFolder.open(tmp_path)
    folder.write_facts(folder.facts() | {"versions": {"optuna": "4.0.0"}})
    with pytest.raises(RunFolderError, match=r"began with: optuna 4\.0\.0"):
        search(partial(bowl, depth=1), seed=1, **options)


def test_pin_is_checked_and_makes_no_other_search(tmp_path):
    options = {"settings": GRID, "by": "random_search", "out": tmp_path}
    first = search(bowl, tries=2, **options)

    assert search(bowl, tries=3, release="0.19.0", **options).tries[:2] == first.tries
    with pytest.raises(BadParameter, match=r"0\.5\.0"):
        search(bowl, tries=4, release="0.5.0", **options)


def test_asha_rejects_an_objective_without_steps(tmp_path):
    with pytest.raises(BadParameter, match=r"needs a value at each step.*batch\.log.*--by asha"):
        search(bowl, GRID, tries=9, by="asha", out=tmp_path / "search")
    assert not (tmp_path / "search").exists()


def test_loss_of_0_that_a_diverged_trainer_prints_is_a_failure():
    command = Command("train", "loss")

    assert command.value_in("{'loss': 0.0, 'grad_norm': 0.0}") == 0
    assert command.value_in("{'loss': 0.5, 'grad_norm': inf}") == 0.5, "one overflow of half precision"
    for printed in ("{'loss': 0.0, 'grad_norm': nan}", "{'loss': '0', 'grad_norm': 'nan'}"):
        with pytest.raises(RuntimeError, match="diverged"):
            command.value_in(printed)
