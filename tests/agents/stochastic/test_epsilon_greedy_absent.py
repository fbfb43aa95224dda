"""Both forms of epsilon-greedy with sleeping arms."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Context, Policy, Problem, Streams, agent

SIZE = 20_000
CONTEXT = Context(n_features=1, per_arm=False)


@pytest.mark.parametrize("name", ["epsilon_greedy", "epsilon_greedy_linear"])
def test_exploration_is_uniform_over_the_arms_that_are_present(name):
    absent = np.array([[True], [False], [True], [False], [False]])
    problem = Problem(n_arms=5, reward_range=(0, 1), context=CONTEXT, absent=lambda t: absent)
    player = agent(name, epsilon=0.6).build(problem, Streams(0, SIZE))
    expected = [0, 0.6, 0, 0.2, 0.2]  # 0.6 / 3 for each present arm, and 0.4 more for the greedy arm

    np.testing.assert_allclose(np.bincount(player.act(1, np.ones((1, SIZE)))) / SIZE, expected, rtol=0.05)
    if name == "epsilon_greedy":
        np.testing.assert_allclose(player.propensities(1)[:, 0], expected)


def test_act_many_equals_single_requests():
    policies = [Policy(agent("epsilon_greedy_linear", epsilon=0.5), Problem(n_arms=5, context=CONTEXT)) for _ in "ab"]
    absent = [[i % 5, i % 3] if i % 4 else [] for i in range(100)]
    single = [policies[0].act([1.0], absent=away).arm for away in absent]

    assert policies[1].act_many(np.ones((100, 1)), absent=absent).arm.tolist() == single


def test_exploration_draws_every_slate():
    policy = Policy(agent("epsilon_greedy", epsilon=1.0), Problem(n_arms=4, n_places=3, reward_range=(0, 1)))

    assert len({policy.act().arm for _ in range(200)}) == 4 * 3 * 2
