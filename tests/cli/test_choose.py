"""``bandits choose``: what somebody types who has a problem and no algorithm yet."""

from __future__ import annotations

import re

import pytest

from bandits.applications.algorithm_selection import Situation, verdict

SMALL = ("--visitors", 300, "--replications", 40, "--backend", "serial", "--quiet")


def test_the_best_comes_first_and_words_say_what_may_be_as_good(bandits, tmp_path):
    agents = "uniform,thompson_beta,thompson_beta(a=1.01)"
    asked = ("choose", "--arms", 3, "--rates", "10%,90%", *SMALL, "--agents", agents)
    reply = bandits(*asked, "--out", tmp_path / "a", "--json").json
    best, close, last = reply["algorithms"]
    assert last["algorithm"] == "uniform"
    assert best["low"] < best["lost"] < best["high"] < last["low"]
    assert 0.8 < best["reached"] < 1
    assert best["lost"] < best["worst"]
    assert verdict(reply).startswith(f"{best['algorithm']} loses least")
    assert f"{close['algorithm']} may be as good" in verdict(reply)
    assert "may be as good" not in verdict({**reply, "algorithms": [best, last]})
    assert verdict({**reply, "pairs": []}).startswith("No algorithm")
    printed = bandits(*asked, "--out", tmp_path / "b").out
    assert "3 arms, clicked by 10 % to 90 % of 300 visitors" in printed


def test_agents_that_play_alike_need_infinitely_many_replications(bandits):
    """In two rounds both try each arm once: infinitely many replications would be needed to separate them."""
    printed = bandits("choose", "--arms", 2, "--rates", "1%,5%", *SMALL, "--visitors=2", "--agents=ucb1,moss", "--json")
    (pair,) = printed.json["pairs"]
    assert pair["replications_90"] == float("inf")


def test_the_best_possible_play_is_tried_where_it_can_be_planned():
    few, many = (Situation(2, [0.1, 0.2], visitors).algorithms for visitors in (200, 201))
    assert [row.name for row in few if row not in many] == ["bayes_optimal"]


@pytest.mark.parametrize("rates", ["5%", "5%,1%", "1%,2%,3%"])
def test_rates_are_the_lowest_and_the_highest(bandits, rates):
    reply = bandits("choose", "--arms", 3, "--rates", rates, *SMALL)
    assert reply.code == 2
    assert reply.err.startswith("error: --rates: ")
    assert "1%,5%" in reply.err


def test_a_named_agent_that_cannot_play_is_said_even_if_quiet(bandits):
    reply = bandits("choose", "--arms", 2, "--rates", "1%,5%", *SMALL, "--agents", "thompson_beta,bayes_optimal")
    assert re.search("bayes_optimal.*200 rounds, got 300", reply.err)


BROKEN = """
from bandits import register_agent

@register_agent("broken")
class Broken:
    def __init__(self, problem, streams): pass
    def act(self, t, context=None): raise KeyError("arm")
    def update(self, t, action, feedback): pass
"""


def test_what_fails_is_said_in_the_form_asked_for(bandits, plugin):
    tried = ("--agents", "ucb1,broken", "--plugin", plugin(BROKEN), "--json")
    reply = bandits("choose", "--arms", 2, "--rates", "1%,5%", *SMALL, *tried)
    assert reply.code == 1
    assert [failure["label"].partition(" ")[0] for failure in reply.json["failures"]] == ["broken"]


def test_an_agent_that_stops_is_refused(bandits):
    reply = bandits("choose", "--arms", 3, "--rates", "1%,5%", *SMALL, "--agents", "thompson_beta,lucb")
    assert reply.code == 2
    assert "lucb is for best-arm identification" in reply.err
