"""Searches on shared items: allocation, winner, comparison with the runner-up, and resumption."""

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


def search_prompts(function, tries=120, **options):
    return search(function, PROMPTS, tries=tries, **{"goal": "max", "items": range(40)} | options)


def test_survivors_share_items_and_are_compared_in_pairs():
    model = Model()

    result = search_prompts(model)

    items_of = {prompt: [item for called, item in model.calls if called == prompt] for prompt in SKILL}
    assert len(set(model.calls)) == len(model.calls) == 120
    assert all(items == items_of["=c"][: len(items)] for items in items_of.values())
    assert (result.best.settings, result.best.value, result.best.n) == ({"prompt": "=c"}, 34 / 40, 40)

    runner_up = result.runner_up
    gap = 34 - SKILL[result.runner_up.settings["prompt"]]
    assert (runner_up.n, runner_up.wins, runner_up.losses, runner_up.lead) == (40, gap, 0, gap / 40)
    assert [entry.n for entry in result.ranking] == sorted(map(len, items_of.values()), reverse=True)
    assert f"better on {gap} and worse on 0" in str(result)
    assert "higher is better" in str(result)


def test_lowest_wins_by_default_and_a_large_budget_is_not_spent():
    result = search(Model(), PROMPTS, tries=1000, items=range(40))

    # 5 prompts on 40 items
    assert (result.best.settings, len(result.tries), result.exhausted) == ({"prompt": "e"}, 200, True)


@pytest.mark.slow
def test_equal_settings_win_equally_often():
    results = [search_prompts(lambda prompt, item: item % 2, 10, seed=seed) for seed in range(100)]

    wins = Counter(result.best.settings["prompt"] for result in results)
    assert stats.chisquare([wins[prompt] for prompt in SKILL]).pvalue > 0.01
    assert "choice was random" in str(results[0])
    assert not results[0].runner_up.significant


@pytest.mark.slow
@pytest.mark.parametrize("at_once", [1, 7])
def test_resumed_or_extended_search_repeats_no_evaluation(tmp_path, at_once):
    def interrupt(number, attempt):
        if number == 50:
            raise KeyboardInterrupt

    uninterrupted = search_prompts(Model())

    with pytest.raises(KeyboardInterrupt):
        search_prompts(first := Model(), out=tmp_path, tell=interrupt)

    resumed = search_prompts(second := Model(), out=tmp_path, at_once=at_once)
    assert (str(resumed), len(second.calls)) == (str(uninterrupted), 70)  # 120 - 50 tries remained

    larger = search_prompts(third := Model(), 170, out=tmp_path, at_once=at_once)
    assert str(larger) == str(search_prompts(Model(), 170))
    assert max(Counter(first.calls + second.calls + third.calls).values()) == 1

    with pytest.raises(RunFolderError, match="holds another search"):
        search_prompts(Model(), out=tmp_path, items=range(1, 41))


class Question:
    def __init__(self, text):
        self.text = text


@pytest.mark.parametrize(
    "make", [Question, make_dataclass("Slots", ["text"], slots=True), Path, set, lambda text: np.array([*text])]
)
def test_folder_identifies_items_by_content(tmp_path, make):
    def score(prompt, item):
        return len(prompt)

    equal_lists = [[make("one"), make("two")] for _ in range(2)]  # at other addresses
    for items in equal_lists:
        search_prompts(score, items=items, out=tmp_path)

    with pytest.raises(RunFolderError, match="holds another search"):
        search_prompts(score, items=[make("one"), make("six")], out=tmp_path)


def test_rows_of_a_data_frame_are_items_and_each_has_one_seed():
    seeds = set()

    def score(prompt, item, seed):
        seeds.add((item["n"], seed))
        return item["n"] < SKILL[prompt]

    assert search_prompts(score, items=pd.DataFrame({"n": range(40)})).best.settings == {"prompt": "=c"}
    assert len(seeds) == len({seed for _, seed in seeds}) == 40


def test_failures_lose_and_one_bad_item_does_not_end_the_search():
    bad_item = search_prompts(Model()).tries[0].settings["item"]
    # Dividing by zero fails a try: the bad item for all prompts, and even items for all but "d".
    result = search_prompts(lambda prompt, item: 1 / (item != bad_item and (prompt == "d" or item % 2)))

    assert (result.best.settings, len(result.tries)) == ({"prompt": "d"}, 120)
    assert "ZeroDivisionError" in str(result)
    assert str(search_prompts(lambda prompt, item: 1 / 0)).startswith("All 10 tries failed")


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
def test_significance_of_few_differences_follows_the_exact_sign_test(wins):
    leads = np.array([1.0] * wins + [0.0] * (60 - wins))

    assert compare_with_runner_up({}, leads, 2).significant == (stats.binomtest(wins, wins).pvalue < 0.05)


def test_runner_up_test_corrects_for_selection():
    """Of ten equal settings, the best against the worst: an uncorrected test finds a lead in more than half."""
    ranked = [scores[np.argsort(scores.sum(axis=1))] for scores in np.random.default_rng(0).normal(size=(300, 10, 40))]

    # 5 % of 300
    assert sum(compare_with_runner_up({}, scores[-1] - scores[0], 10).significant for scores in ranked) <= 15


@pytest.mark.skipif(sys.platform == "win32", reason="needs expr")
def test_command_gets_the_lines_of_a_file_as_items(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("items.txt").write_bytes(b"1\r\n2\r\n\r\n6\r\n")
    tune = ["tune", "expr {k} + {item}", "--sweep", "k=[10,30,20]", "--goal", "max", "--budget", "9", "--quiet"]

    assert "add --items FILE" in call(tune, fails=True)
    assert "cannot read none.txt" in call([*tune, "--items", "none.txt"], fails=True)

    result = json.loads(call([*tune, "--items", "items.txt", "--out", "search", "--json"]))
    assert (result["best"]["settings"], result["best"]["value"]) == ({"k": 30}, 33)  # 30 plus the mean item
    assert (result["runner_up"]["settings"], result["runner_up"]["lead"]) == ({"k": 20}, 10)
    assert "\nRunner-up: k='20'. On 3 shared" in call([*tune, "--items", "items.txt", "--out", "search"])
