"""A plain copy of a built-in protocol has that agent's regret, within the error, under each fault and attack."""

from __future__ import annotations

import math
from typing import get_args

import numpy as np
import pytest

from bandits import agent, environment, simulate
from bandits.network.adversary import Attack
from bandits.simulation.plain.learner import LocalView
from laws.verdicts import SEED, STANDARD_ERRORS, compute_standard_error

N_LEARNERS = 4
# The malicious learner 3 keeps the second-best arm, which it would recommend on false rewards alone.
MEANS = [0.95, 0.1, 0.15, 0.05, 0.2, 0.1, 0.05, 0.15, 0.1, 0.85, 0.2, 0.1]
# Each learner asks only the next, so a learner that pushes its message plays the protocol of one that pulls.
RING = np.roll(np.eye(N_LEARNERS), 1, axis=1)
TEAM = environment("multi_agent", of=environment("bernoulli", means=MEANS), network=RING)
FAULTS = {
    "none": {},
    "loss": {"loss": 0.4},
    "delay": {"message_delay": 20},
    "budget": {"budget": 3},
    "away": {"away": [[3, 1, 70]]},
    "splits": {"splits": [[1, 70, 3]]},
    "active_links": {"active_links": 0.6},
    "a probability for each link": {"active_links": 0.2 + 0.1 * np.add.outer(range(4), range(4))},
    **{attack: {"malicious": [3], "attack": attack} for attack in get_args(Attack)},
}


class PlainGosine:
    def __init__(self, view):
        self.view = view
        size = math.ceil(view.n_arms / view.n_learners)
        self.active = [(view.number * size + slot) % view.n_arms for slot in range(size + 2)]
        self.pulls, self.sums, self.recent = np.zeros((3, view.n_arms)).tolist()
        self.phase = 1

    def act(self, t):
        def index(arm):
            n = self.pulls[arm]
            return self.sums[arm] / n + math.sqrt(0.5 * math.log(t) / n) if n else math.inf

        return max(self.active, key=index)

    def update(self, t, arm, reward):
        self.pulls[arm] += 1
        self.sums[arm] += reward
        self.recent[arm] += 1

    def send(self, t):
        if t < self.phase**3:
            return None
        favourite = max(self.active, key=self.recent.__getitem__)
        self.active[-2:] = sorted(self.active[-2:], key=lambda arm: -self.recent[arm])
        self.recent = [0.0] * self.view.n_arms
        self.phase += 1
        return self.view.as_arm(favourite)

    def receive(self, t, sender, message):
        if message not in self.active:
            self.active[-1] = int(message)


class PlainBroadcast:
    def __init__(self, view):
        self.rng = view.rng
        self.pulls, self.sums = np.zeros((2, view.n_arms))
        self.sample = None

    def act(self, t):
        pulls = np.maximum(self.pulls, 1e-9)
        index = self.sums / pulls + np.sqrt(0.5 * math.log(min(t, 1 + self.pulls.sum())) / pulls)
        best = np.flatnonzero(index == index.max())
        return best[int(self.rng.random() * best.size)]

    def update(self, t, arm, reward):
        self.sample = arm, reward  # no recommendation, so the arm is not marked
        self.receive(t, None, self.sample)

    def send(self, t):
        return self.sample

    def receive(self, t, sender, message):
        self.pulls[message[0]] += 1
        self.sums[message[0]] += message[1]


PROTOCOLS = {
    "gosine": (agent("gosine", alpha=0.5), PlainGosine),
    "broadcast_ucb": (agent("broadcast_ucb", c=0.5), PlainBroadcast),
}
FAST = ("gosine", "praise_worst")


def have_equal_regret(built_in, copy, fault):
    team = TEAM.with_parameters(**FAULTS[fault])
    first, second = (
        simulate(team, player, horizon=200, replications=24, checkpoints=1, seed=SEED).to_pandas()["regret"].to_numpy()
        for player in (built_in, copy)
    )
    return abs(first.mean() - second.mean()) <= STANDARD_ERRORS * compute_standard_error(first, second)


def list_cases():
    for protocol in PROTOCOLS:
        for fault in FAULTS:
            yield pytest.param(protocol, fault, marks=() if (protocol, fault) == FAST else pytest.mark.slow)


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(("protocol", "fault"), list(list_cases()))
def test_plain_copy_has_the_regret_of_the_built_in_agent(protocol, fault):
    assert have_equal_regret(*PROTOCOLS[protocol], fault)


@pytest.mark.filterwarnings("ignore")
def test_law_finds_an_attack_that_spares_the_copy(monkeypatch):
    monkeypatch.setattr(LocalView, "as_arm", lambda self, arm: int(arm))
    assert not have_equal_regret(PROTOCOLS["gosine"][0], agent(PlainGosine), "praise_worst")
