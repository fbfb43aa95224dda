"""Plain classes without a ledger, which the class compiler accepts, for the twin with ``compiled=True``.

The twin keeps a case's layers, delays and options. The classes are the nearest of those below.
"""

import warnings
from dataclasses import replace

import numpy as np

from bandits import Context, Problem

from .playing import declare_experiment, play_in_memory, register_classes
from .spies import N_ARMS
from .twins import list_changed_columns


class Bandit:
    """Each play of an arm lowers its mean, and costs a fee."""

    may_skip_steps = True
    n_arms = N_ARMS
    regret_is_gap = False

    def __init__(self, rng, world_rng):
        self.rng = rng
        self.means = world_rng.random(N_ARMS)

    def outcomes(self):
        return self.means, self.means + self.rng.random(N_ARMS)

    def adjacency(self, t):
        return self.rng.random((N_ARMS, N_ARMS)) < 0.4

    def step(self, arm, reward):
        self.means[arm] -= reward / 16
        return reward - 1 / 64, self.means.max() - self.means[arm]


class OptionalFeeBandit(Bandit):
    def outcomes(self):
        return self.means, self.means + self.rng.random(N_ARMS)

    def step(self, arm, reward=None):
        paid = self.means[arm] if reward is None else reward
        self.means[arm] -= paid / 16
        return paid - 1 / 64, self.means.max() - self.means[arm]


class ContextualBandit(Bandit):
    problem = Problem(n_arms=N_ARMS, context=Context(n_features=2, per_arm=False))

    def observe(self):
        context = self.rng.random(2)
        self.means[0] = context[0]
        return context


class Agent:
    """Its choices depend on all that it was told."""

    learns_any_arm = True

    def __init__(self, n_arms, rng):
        self.rng = rng
        self.totals = np.zeros(n_arms)

    def select_arm(self, available):
        return available[int(1000 * (self.totals.sum() + self.rng.random())) % len(available)]

    def update(self, arm, reward):
        self.totals[arm] += (arm + 1) * reward


class ContextualAgent(Agent):
    def update(self, arm, reward, context):
        self.totals[arm] += (arm + 1) * reward * context[1]


class Learner:
    def __init__(self, view):
        self.rng = view.rng
        self.total = 0.0
        self.last_sent = 0

    def act(self, t):
        return int(1000 * (self.total + self.rng.random())) % N_ARMS

    def update(self, t, arm, reward):
        self.total += (arm + 1) * reward

    def send(self, t):
        if self.last_sent == t:
            return None
        self.last_sent = t
        return self.total

    def receive(self, t, sender, message):
        self.total += message / (8 + sender)


def choose_classes(case):
    environment_class = OptionalFeeBandit if case.outcomes == "optional fee" else Bandit
    agent_class = Agent
    if case.context:
        environment_class, agent_class = ContextualBandit, ContextualAgent
    return environment_class, Learner if case.agent == "learner" else agent_class


def make_compilable(case):
    """Return the case without the features that the classes above lack."""
    return replace(
        case,
        action=None,
        learners=case.learners or ("all" if case.is_team else None),
        own_share=None,
        graph=case.graph if case.graph in (None, "each round") else "given",
        exchanges=None if case.messages == "late" else case.exchanges,
        wrapper=None if case.wrapper == "fixed_budget" else case.wrapper,
        messages="prompt" if case.messages == "server" else case.messages,
    )


def compare_compiled(case):
    """Return the columns that ``compiled=True`` changes, and whether a class stays in Python."""
    logs = []
    with warnings.catch_warnings(record=True, action="always") as caught:
        for compiled in (False, True):
            experiment = declare_experiment(case, *register_classes(*choose_classes(case), compiled))
            logs.append(play_in_memory(experiment))

    fallbacks = {str(line.message) for line in caught if "plays in Python" in str(line.message)}
    if case.has_arrivals:  # the copy of an agent is constructed when its learner arrives, as the reference says
        fallbacks = {note for note in fallbacks if "constructed during a run" not in note}
    return list_changed_columns(*logs) | fallbacks
