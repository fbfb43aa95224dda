"""A search on shared items: who is evaluated on what, who wins, what is said of the runner-up, and how it goes on."""

from __future__ import annotations

import json
import sys
from collections import Counter
from dataclasses import make_dataclass
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import stats
from snippets import call

from bandits import agent, search
from bandits.applications.tuning.runner_up import compare_with_runner_up
from bandits.errors import BadParameter, RunFolderError

SKILL = {"a": 20, "b\nb": 24, "=c": 34, "d": 22, "e": 10}  # a prompt solves the items below this
PROMPTS = {"prompt": [*SKILL]}


class Model:
    def __init__(self):
        self.calls = []

    def __call__(self, prompt, item):
        self.calls.append((prompt, item))
        return item < SKILL[prompt]


def best_of(function, tries=120, **options):
    return search(function, PROMPTS, tries=tries, **{"goal": "max", "items": range(40)} | options)


def test_survivors_share_their_items_and_the_winner_is_compared_on_them():
    found = best_of(model := Model())
    met = {prompt: [item for own, item in model.calls if own == prompt] for prompt in SKILL}
    assert len(set(model.calls)) == len(model.calls) == 120
    assert all(own == met["=c"][: len(own)] for own in met.values())
    assert (found.best.settings, found.best.value, found.best.n) == ({"prompt": "=c"}, 34 / 40, 40)
    second, gap = found.runner_up, 34 - SKILL[found.runner_up.settings["prompt"]]
    assert (second.n, second.wins, second.losses, second.lead) == (40, gap, 0, gap / 40)
    assert [one.n for one in found.ranking] == sorted(map(len, met.values()), reverse=True)
    assert f"better on {gap} and worse on 0" in str(found)
    assert "higher is better" in str(found)


def test_the_lowest_wins_by_default_and_a_large_budget_is_not_spent():
    found = search(Model(), PROMPTS, tries=1000, items=range(40))
    assert (found.best.settings, len(found.tries), found.exhausted) == ({"prompt": "e"}, 200, True)


def test_equal_settings_win_equally_often():
    found = [best_of(lambda prompt, item: item % 2, 10, seed=seed) for seed in range(100)]
    assert stats.chisquare([Counter(one.best.settings["prompt"] for one in found)[p] for p in SKILL]).pvalue > 0.01
    assert "choice was random" in str(found[0])
    assert not found[0].runner_up.significant


@pytest.mark.parametrize("at_once", [1, 7])
def test_a_killed_search_goes_on_and_a_larger_budget_repeats_nothing(tmp_path, at_once):
    def interrupt(number, attempt):
        if number == 50:
            raise KeyboardInterrupt

    whole = best_of(Model())
    with pytest.raises(KeyboardInterrupt):
        best_of(first := Model(), out=tmp_path, tell=interrupt)
    resumed = best_of(second := Model(), out=tmp_path, at_once=at_once)
    assert (str(resumed), len(second.calls)) == (str(whole), 70)
    larger = best_of(third := Model(), 170, out=tmp_path, at_once=at_once)
    assert str(larger) == str(best_of(Model(), 170))
    assert max(Counter(first.calls + second.calls + third.calls).values()) == 1
    with pytest.raises(RunFolderError, match="holds another search"):
        best_of(Model(), out=tmp_path, items=range(1, 41))


class Question:
    def __init__(self, text):
        self.text = text


@pytest.mark.parametrize(
    "make", [Question, make_dataclass("Slots", ["text"], slots=True), Path, set, lambda text: np.array([*text])]
)
def test_a_folder_knows_its_items_by_their_content(tmp_path, make):
    def score(prompt, item):
        return len(prompt)

    kept = [[make("one"), make("two")] for _ in range(2)]  # at other addresses
    for items in kept:
        best_of(score, items=items, out=tmp_path)
    with pytest.raises(RunFolderError, match="holds another search"):
        best_of(score, items=[make("one"), make("six")], out=tmp_path)


def test_rows_of_a_data_frame_are_items_and_each_has_one_seed():
    seeds = set()

    def score(prompt, item, seed):
        seeds.add((item["n"], seed))
        return item["n"] < SKILL[prompt]

    assert best_of(score, items=pd.DataFrame({"n": range(40)})).best.settings == {"prompt": "=c"}
    assert len(seeds) == len({seed for _, seed in seeds}) == 40


def test_failures_lose_and_one_bad_item_does_not_end_the_search():
    first = best_of(Model()).tries[0].settings["item"]
    found = best_of(lambda prompt, item: 1 / (item != first and (prompt == "d" or item % 2)))
    assert (found.best.settings, len(found.tries)) == ({"prompt": "d"}, 120)
    assert "ZeroDivisionError" in str(found)
    assert str(best_of(lambda prompt, item: 1 / 0)).startswith("All 10 tries failed")


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"items": []}, "items is empty"),
        ({"items": 120}, "must be a list or a data frame"),
        ({"items": "questions.csv"}, "must be a list or a data frame"),
        ({"tries": 4}, "too small for 5 settings"),
        ({"by": "tpe"}, "use correlated_halving"),
        ({"by": agent("correlated_halving", budget=150)}, "more than the budget"),
        ({"function": lambda prompt: 1}, "add the argument item"),
        ({"settings": {"prompt": (0.0, 1.0)}}, "list its values"),
        ({"settings": {"prompt": ["a", "a"]}}, "only one setting"),
        ({"settings": {"item": [1, 2]}}, "cannot be called 'item'"),
    ],
)
def test_bad_input_is_refused(changes, message):
    with pytest.raises(BadParameter, match=message):
        search(**{"function": Model(), "settings": PROMPTS, "tries": 120, "items": range(40)} | changes)


@pytest.mark.parametrize("wins", range(1, 9))
def test_few_differences_are_significant_when_the_exact_sign_test_says_so(wins):
    leads = np.array([1.0] * wins + [0.0] * (60 - wins))
    assert compare_with_runner_up({}, leads, 2).significant == (stats.binomtest(wins, wins).pvalue < 0.05)


def test_the_interval_holds_for_the_pair_that_was_picked():
    """Of ten equal settings, the best against the worst: an uncorrected test finds a lead in more than half."""
    totals = [one[np.argsort(one.sum(axis=1))] for one in np.random.default_rng(0).normal(size=(300, 10, 40))]
    assert sum(compare_with_runner_up({}, one[-1] - one[0], 10).significant for one in totals) <= 15


@pytest.mark.skipif(sys.platform == "win32", reason="needs expr")
def test_a_command_gets_the_lines_of_a_file_as_items(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("items.txt").write_bytes(b"1\r\n2\r\n\r\n6\r\n")
    tune = ["tune", "expr {k} + {item}", "--sweep", "k=[10,30,20]", "--goal", "max", "--budget", "9", "--quiet"]
    assert "add --items FILE" in call(tune, fails=True)
    assert "cannot read items from none.txt" in call([*tune, "--items", "none.txt"], fails=True)
    found = json.loads(call([*tune, "--items", "items.txt", "--out", "search", "--json"]))
    assert (found["best"]["settings"], found["best"]["value"]) == ({"k": 30}, 33)
    assert (found["runner_up"]["settings"], found["runner_up"]["lead"]) == ({"k": 20}, 10)
    assert "\nRunner-up: k='20'. On 3 shared" in call([*tune, "--items", "items.txt", "--out", "search"])
