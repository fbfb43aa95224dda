"""Statements of the manual that no snippet shows: provenance, common random numbers, and signatures."""

from __future__ import annotations

import re
import sys

import make_reference
import numpy as np
import pytest

from bandits import Log, environment, simulate
from bandits.registry import entries

UNCHECKED = re.compile(r"Provenance:.*(from memory|general knowledge|not from the text|only the abstract)")
DISCLOSED = re.compile(r"from memory|after |this project|its code")


def test_listed_source_says_if_an_agent_does_not_follow_the_text_of_its_paper():
    built_in = [entry for entry in entries("agent") if entry.built_in]
    unchecked = [entry for entry in built_in if UNCHECKED.search(sys.modules[entry.origin].__doc__)]

    assert "atsidakou" in [entry.name for entry in unchecked]
    assert [entry.name for entry in unchecked if not DISCLOSED.search(entry.source)] == []


class Counts:
    n_arms = 2

    def __init__(self, rng, *, draws_all_arms):
        self.rng = rng
        self.means = np.array([9.0, 0.5])
        self.draws_all_arms = draws_all_arms

    def step(self, arm):
        if self.draws_all_arms:
            return self.rng.poisson(self.means)[arm]
        return self.rng.poisson(self.means[arm])


class Steady:
    def select_arm(self, t):
        return 0

    def update(self, arm, reward):
        pass


class StraysOnce(Steady):
    def select_arm(self, t):
        return int(t == 1)


@pytest.mark.filterwarnings("ignore::UserWarning")  # both agents stay on arm 0
@pytest.mark.parametrize("draws_all_arms", [False, True])
def test_plain_poisson_arms_have_common_random_numbers_only_if_all_are_drawn(draws_all_arms):
    counts = environment(Counts, draws_all_arms=draws_all_arms)
    log = simulate(counts, [Steady, StraysOnce], horizon=8, replications=3, extras="trace")

    later = log.to_pandas(columns=["reward_per_round"]).query("t > 1")
    steady, strayed = later.groupby("agent").reward_per_round.agg(list)
    assert (steady == strayed) == draws_all_arms


def test_reference_omits_the_first_argument_of_a_method():
    text = make_reference.describe_member("Log.allocation", vars(Log)["allocation"])

    assert "Log.allocation(at: " in text
    assert "`at`" in text
    assert "`log`" not in text
