"""Preference-based reinforcement learning: pairs of episodes, and `preference_psrl`."""

from __future__ import annotations

import numpy as np
import pytest
from scipy.optimize import minimize

from bandits import Feedback, Streams, agent, environment, simulate
from bandits.environments.episodic.mdp import best_values
from bandits.environments.episodic.river_swim import build_river

B = 2_000


def test_river_swim_has_the_known_optimal_value():
    transitions, rewards = (np.array(table) for table in build_river(4))

    assert best_values(transitions, rewards, 8)[0, 0].max() == pytest.approx(1.104648, abs=5e-7)


def test_preferences_follow_the_logistic_model():
    """One state, whose actions pay 0.3 and 0.6: after two rounds the second episode has 0.6 more."""
    process = {"transitions": [[[1.0], [1.0]]], "rewards": [[0.3, 0.6]], "episode": 2}
    env = environment("preferred_episodes", **process, sharpness=5.0).build(Streams(1, B))

    for t in (1, 2):
        env.observe(t)
        assert env.step(t, np.full(B, 1)).regret == pytest.approx(0.3)  # of the first episode

    env.observe(3)
    votes = env.step(3, np.arange(B) % 2)
    assert set(votes.reward[::2]) == {0.5}
    assert votes.reward[1::2].mean() == pytest.approx(1 / (1 + np.exp(3)), abs=0.02)
    assert env.log(3)["asked"].sum() == B / 2


def test_reward_parameter_is_the_posterior_mode():
    env = environment("preferred_episodes").build(Streams(3, 2))
    player = agent("preference_psrl", share=0.7).build(env.problem, Streams(3, 2).for_agent())
    visit_differences = []
    preferences = []

    for t in range(1, 9 * 30 + 1):
        action = player.act(t, env.observe(t))
        feedback = env.step(t, action)
        if t % 9 == 0 and action[0]:
            visit_differences.append(player.visits[0, :, 0] - player.visits[1, :, 0])
            preferences.append(feedback.reward[0])
        player.update(t, action, Feedback(feedback.reward, feedback.regret))

    assert 10 < len(visit_differences) < 30

    def loss(theta):
        log_odds = np.array(visit_differences) @ theta
        return np.logaddexp(0, log_odds).sum() - np.array(preferences) @ log_odds + theta @ theta / 2

    expected = minimize(loss, np.zeros(8), tol=1e-10).x
    np.testing.assert_allclose(player.theta[:, 0], expected, atol=1e-4)


@pytest.mark.parametrize(("rule", "asked"), [({"first": 5}, 5), ({"share": 0.0}, 0), ({"epsilon": 1e9}, 0)])
def test_number_of_queries_respects_the_rule(rule, asked):
    log = simulate(environment("preferred_episodes"), agent("preference_psrl", **rule), horizon=180, replications=4)

    assert log.to_pandas().asked.max() <= asked
