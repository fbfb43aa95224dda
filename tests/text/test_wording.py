"""Formatting of durations, numbers, spelling suggestions and sentences about winners."""

from __future__ import annotations

import math
import re

import pytest

from bandits.errors import did_you_mean
from bandits.text.comparisons import describe_winners, gain_text, pair_line
from bandits.text.numbers import number
from bandits.text.wording import duration


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(119, "119 s"), (720, "12 minutes"), (18_000, "5 hours"), (1_000_276, "12 days")],
)
def test_duration_has_the_unit_that_suits(seconds, text):
    assert duration(seconds) == text


@pytest.mark.parametrize(
    ("typed", "meant"), [("thompson", "thompson_beta"), ("UCB2", "ucb1"), ("thompson_bta", "thompson_beta")]
)
def test_suggestion_prefers_a_prefix_to_a_substring(typed, meant):
    assert f"'{meant}'" in did_you_mean(typed, ["lp_thompson", "thompson_gaussian", "thompson_beta", "ucb1"])


def test_winner_sentence_names_the_winner_and_the_probability():
    clear = {"a": 0.001, "b": 0.999}
    close = {"a": 0.3, "b": 0.6, "c": 0.1}
    alone = {"a": 1.0}

    assert re.match("b won.*regret.*99.9 %", describe_winners({"x": clear}, "regret"))
    assert re.match("No agent won.* b .*60.0 %, a .*30.0 %", describe_winners({"x": close}, "regret"))

    several = {"w": clear, "x": clear, "y": {"a": 0.97, "b": 0.03}, "z": close}
    assert re.match("b won on 2 of 4 .* a won on 1.*at least 9\\d %.* 1 no agent", describe_winners(several, "regret"))
    assert re.match(
        "No agent won.* b is most likely the best on 2", describe_winners({"x": close, "y": close}, "regret")
    )

    apart = describe_winners({"x": {"a": 1.0, "b": 0.0}, "y": {"c": 0.0, "d": 1.0}}, "regret")
    assert apart == "Winners, each on its own environment: a, d; at least 99 % sure."
    assert describe_winners({"x": alone}, "regret") == ""
    assert describe_winners({"x": {"a": math.nan, "b": math.nan}}, "regret") == ""


def test_one_item_gives_no_interval():
    no_interval = {"low": math.nan, "high": math.nan}

    assert gain_text({"mean": 2.5, **no_interval}) == "2.5 (no interval)"
    pair = {"agent": "a", "other": "b", "replications": 2, "pairs": "2 pairs (1 item, 1 network)", "when": "step 3"}
    text = pair_line(pair | {"column": "psnr", "gain": 2.5, **no_interval})
    assert re.match("a and b cannot be compared.*1 item", text)


def test_infinities_are_signed_and_nan_is_a_dash():
    assert [number(value) for value in (math.inf, -math.inf, math.nan)] == ["inf", "-inf", "-"]
