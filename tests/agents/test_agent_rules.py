"""The checks of the agent contract, on agents that break one rule each and on correct agents."""

from __future__ import annotations

import numpy as np
import pytest
from agent_rules import (
    CHECKS,
    assert_no_leak,
    assert_only_looks_at_what_it_is_lent,
    assert_regret_and_global_randomness_not_used,
    assert_same_log_for_any_batch,
    assert_survives_pickling,
    cell_of,
    keeps,
)

from bandits import agent, environment, register_agent
from bandits.simulation.cells import probing


class Follower:
    """Chooses an arm from the last reward. Each subclass breaks one rule."""

    def __init__(self, problem, streams) -> None:
        self.n_arms = problem.n_arms
        self.streams = streams
        self.score = np.zeros(streams.size)

    def act(self, t, context=None):
        return (np.floor(np.abs(self.score) * 7.0).astype(np.int64) + t) % self.n_arms

    def update(self, t, action, feedback):
        self.score = feedback.reward + 0.3 * action


class Leaks(Follower):
    def update(self, t, action, feedback):
        self.score = np.full(action.size, feedback.reward.mean())


class ReadsRegret(Follower):
    def update(self, t, action, feedback):
        self.score = np.nan_to_num(feedback.regret, nan=9.0)


class KeepsReference(Follower):
    def update(self, t, action, feedback):
        self.score = feedback.reward


class ChangesReward(Follower):
    def update(self, t, action, feedback):
        feedback.reward += 1.0


class ChangesAction(Follower):
    def update(self, t, action, feedback):
        action[:] = 0


class FollowsContext(Follower):
    """Adds the first features of the round to what it follows."""

    def act(self, t, context=None):
        self.first = context[0].sum(axis=0) if context.ndim == 3 else context[0]
        self.score = self.score + self.first
        return super().act(t)


class LeaksContext(FollowsContext):
    def act(self, t, context=None):
        return super().act(t, np.full_like(context, context.mean()))


class KeepsContext(FollowsContext):
    """Looks at the context of the round before."""

    def act(self, t, context=None):
        before = getattr(self, "kept", context)
        self.kept = context
        return super().act(t, before)


class ChangesContext(FollowsContext):
    def act(self, t, context=None):
        action = super().act(t, context)
        context *= 0.5
        return action


class GlobalRandomness(Follower):
    def act(self, t, context=None):
        return np.random.randint(self.n_arms, size=self.score.size)


class UnseededRandomness(Follower):
    def act(self, t, context=None):
        return np.random.default_rng().integers(self.n_arms, size=self.score.size)


class BatchRandomness(Follower):
    """Seeded, but by the batch."""

    def act(self, t, context=None):
        return np.random.default_rng(t).integers(self.n_arms, size=self.score.size)


class ForgetsInPickle(Follower):
    def __getstate__(self):
        return {**vars(self), "score": np.zeros_like(self.score)}


BROKEN = [
    (Leaks, assert_no_leak),
    (Leaks, assert_same_log_for_any_batch),
    (ReadsRegret, assert_regret_and_global_randomness_not_used),
    (KeepsReference, assert_only_looks_at_what_it_is_lent),
    (ChangesReward, assert_only_looks_at_what_it_is_lent),
    (ChangesAction, assert_only_looks_at_what_it_is_lent),
    (GlobalRandomness, assert_regret_and_global_randomness_not_used),
    (UnseededRandomness, assert_same_log_for_any_batch),
    (BatchRandomness, assert_same_log_for_any_batch),
    (ForgetsInPickle, assert_survives_pickling),
]
BROKEN_IN_CONTEXT = [
    (LeaksContext, assert_no_leak),
    (LeaksContext, assert_same_log_for_any_batch),
    (KeepsContext, assert_only_looks_at_what_it_is_lent),
    (ChangesContext, assert_only_looks_at_what_it_is_lent),
]


@pytest.fixture
def no_probe(monkeypatch):
    """Disable the engine's own probe, which would find the fault before the check does."""
    monkeypatch.setattr(probing, "probe", lambda *_: None)


@pytest.mark.parametrize(("broken", "check"), BROKEN, ids=lambda x: x.__name__)
def test_check_finds_an_agent_that_breaks_the_rule(no_probe, broken, check):
    register_agent("broken")(broken)

    with pytest.raises(AssertionError):
        keeps(cell_of(environment("gaussian", prior="normal", n_arms=5), agent("broken")), check)


@pytest.mark.parametrize(("broken", "check"), BROKEN_IN_CONTEXT, ids=lambda x: x.__name__)
def test_check_finds_an_agent_that_breaks_the_rule_with_a_context(no_probe, broken, check):
    register_agent("broken")(broken)

    with pytest.raises(AssertionError):
        keeps(cell_of(environment("linear", n_arms=5, n_features=3), agent("broken")), check)


def test_agent_that_breaks_no_rule_with_a_context_passes_every_check(no_probe):
    register_agent("sound")(FollowsContext)
    keeps(cell_of(environment("linear", n_arms=5, n_features=3), agent("sound")), *CHECKS)


def test_agent_that_breaks_no_rule_passes_every_check(no_probe):
    register_agent("sound")(Follower)
    keeps(cell_of(environment("gaussian", prior="normal", n_arms=5), agent("sound")), *CHECKS)
