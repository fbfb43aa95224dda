"""A seeded sample of the laws, and proof that the laws find faults."""

from __future__ import annotations

import random

import pytest

from bandits import agent
from laws.instances import MILD_SCALES, SCALES
from laws.verdicts import AGENTS, SEED, SLOW_AGENTS, judge, list_instances, list_silent_breaches

SAMPLE = random.Random(SEED).sample([player for player in AGENTS if player.name not in SLOW_AGENTS], 10)


@pytest.mark.slow
@pytest.mark.parametrize("player", SAMPLE, ids=lambda player: player.label)
def test_sampled_agent_keeps_each_law_or_the_run_says_why_not(player):
    verdicts = [verdict for name in list_instances(player) for verdict in judge(player, name)]

    assert verdicts
    assert list_silent_breaches(verdicts) == []


@pytest.mark.slow
def test_cover_of_ucb_lp_does_not_depend_on_the_numbering():
    (verdict,) = judge(agent("ucb_lp"), "dense noise matrix")

    assert verdict.holds


def test_laws_find_a_width_that_ignores_the_unit():
    breaches = list_silent_breaches(list(judge(agent("ucb1", scale=0.5), "Gaussian")))

    assert "times 0.01" in {verdict.law for verdict in breaches} <= {*SCALES, *MILD_SCALES}
