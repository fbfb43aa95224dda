"""Ranking of settings in a search, and resumption of search folders, also from earlier releases."""

from __future__ import annotations

import json
import math
from collections import Counter
from functools import partial

import numpy as np
import pytest

from bandits import agent, external_optimiser, load, search
from bandits.applications.tuning.command import Command
from bandits.applications.tuning.ranges import parse_ranges
from bandits.applications.tuning.ranking import rank_settings
from bandits.errors import BadParameter, RunFolderError
from bandits.io.store.run_folder import RunFolder

RATES = {"a": 0.5, "b": 0.5, "c": 0.9, "d": 0.5, "e": 0.5}
GRID = {"depth": (2, 8), "width": (4, 16)}
OLD_TRIES = """\
depth,width,value,seconds,error
8,14,13.0,0.0,
8,14,13.0,0.0,
8,14,13.0,0.0,
8,13,10.0,0.0,
8,13,10.0,0.0,
"""


def score(prompt, seed):
    return float(np.random.default_rng(seed).random() < RATES[prompt])


def copy_as_earlier_release(run, former, **changes):
    """Copy a search into the two files of version 0.5.0."""
    metadata = RunFolder.open(run).facts()["experiment"] | {"format": 2, "versions": {"bandits": "0.5.0"}}
    former.mkdir()
    (former / "search.json").write_text(json.dumps(metadata | changes))
    (former / "tries.csv").write_bytes((run / "tries.csv").read_bytes())
    return former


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


def test_csv_escapes_formulas_and_the_search_resumes(tmp_path):
    options = {"settings": {"v": ["=1+1", "-O2", "-3", "a\nb"]}, "tries": 4, "by": "random_search", "out": tmp_path}

    first = search(lambda v: -1.0, **options)

    lines = (tmp_path / "tries.csv").read_bytes().decode().split("\r\n")[1:-1]
    assert {tuple(line.split(",")[:2]) for line in lines} == {(v, "-1.0") for v in ("'=1+1", "'-O2", "-3", r"a\nb")}
    options["out"] = copy_as_earlier_release(tmp_path, tmp_path / "former")
    assert search(lambda v: 1 / 0, **options).tries == first.tries


def test_old_csv_resumes_despite_other_line_ends_and_a_truncated_line(tmp_path):
    options = {"tries": 4, "by": "random_search"}
    values = [attempt.value for attempt in search(bowl, GRID, out=tmp_path, **options).tries]
    file = copy_as_earlier_release(tmp_path, tmp_path / "torn") / "tries.csv"
    file.write_bytes(file.read_bytes().replace(b"\r\n", b"\n")[:-7])

    for _ in range(2):
        assert [attempt.value for attempt in search(bowl, GRID, out=file.parent, **options).tries] == values

    assert load(file.parent).to_pandas().value.tolist() == values

    file = copy_as_earlier_release(tmp_path, tmp_path / "damaged") / "tries.csv"
    file.write_text("depth,width,value,seconds,error\n1,2\n")
    with pytest.raises(RunFolderError, match="damaged at try 1"):
        search(bowl, GRID, out=file.parent, **options)


def test_folder_records_the_objective_and_the_optimiser_version(tmp_path):
    options = {"settings": {"width": (4, 16)}, "tries": 3, "by": "random_search", "out": tmp_path}
    search(partial(bowl, depth=1), **options)

    for other in (partial(bowl, depth=2), lambda width: 0.0):
        with pytest.raises(RunFolderError, match=r"objective 'bowl\(depth=1\)'"):
            search(other, **options)

    assert RunFolder.open(tmp_path).facts()["versions"]["optuna"] == pytest.importorskip("optuna").__version__

    options["out"] = copy_as_earlier_release(tmp_path, tmp_path / "former", versions={"optuna": "4.0.0"})
    (options["out"] / "tries.csv").write_text("width,value,seconds,error\n99,1,1,\n")
    with pytest.raises(RunFolderError, match=r"began with optuna 4\.0\.0"):
        search(partial(bowl, depth=1), **options)


def test_folder_of_0_2_0_resumes_without_further_repetitions(tmp_path):
    """The files are as version 0.2.0 wrote them, with five tries of two settings."""
    metadata = {"settings": {"depth": "2 to 8", "width": "4 to 16"}, "by": "nelder_mead", "goal": "min"}
    (tmp_path / "search.json").write_text(json.dumps(metadata | {"seed": 0, "at_once": 1}))
    (tmp_path / "tries.csv").write_text(OLD_TRIES)

    for tries in (9, 12):
        result = search(bowl, GRID, tries=tries, by="nelder_mead", out=tmp_path)

    labels = [attempt.label for attempt in result.tries]
    assert len(set(labels)) == len(set(labels[:5])) + 7 < 12


def test_search_that_followed_the_defaults_of_optuna_4_goes_on(tmp_path):
    pytest.importorskip("optuna")
    options = {"settings": {"depth": (2.0, 8.0), "width": (4.0, 16.0)}, "tries": 13, "out": tmp_path}
    first = search(bowl, by=agent("tpe", multivariate=False, constant_liar=False), **options)
    options["out"] = copy_as_earlier_release(tmp_path, tmp_path / "later", by="tpe")

    with pytest.raises(RunFolderError, match="proposes different points"):
        search(bowl, **options)

    old_versions = {"bandits": "0.3.0", "optuna": "4.2.0"}
    options["out"] = copy_as_earlier_release(tmp_path, tmp_path / "former", by="tpe", versions=old_versions)
    assert search(bowl, **options).tries == first.tries


def test_search_of_0_5_0_keeps_the_linear_scale_and_untyped_tpe(tmp_path, monkeypatch):
    pytest.importorskip("optuna")

    def search_labels(tries, out=None, scale=()):
        space = {"lr": (3e-6, 3e-4, *scale), "kind": list("abc")}
        return [attempt.label for attempt in search(lambda lr, kind: lr, space, tries=tries, out=out).tries]

    with monkeypatch.context() as patch:
        patch.setattr("bandits.agents.optimisers.tpe.TPE.begin_ranges", lambda self, ranges: None)
        search_labels(5, tmp_path, ["linear"])
        old_labels = search_labels(13, scale=["linear"])
    former = copy_as_earlier_release(tmp_path, tmp_path / "former")

    assert search_labels(8, former) == old_labels[:8]
    assert search_labels(13, former) == old_labels != search_labels(13)


def test_folder_of_an_earlier_release_warns_of_edited_code(tmp_path):
    search(bowl, GRID, tries=1, by="random_search", out=tmp_path)
    former = copy_as_earlier_release(tmp_path, tmp_path / "former", code={"bowl()": "another hash"})
    with pytest.warns(UserWarning, match=r"bowl\(\) has changed"):
        search(bowl, GRID, tries=2, by="random_search", out=former)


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
