"""An agent for rewards in [0, 1] makes the same choices on any affine image of these rewards."""

import numpy as np
import pytest

from bandits import Policy, Problem, agent, environment, simulate
from bandits.errors import BanditsError

slow = pytest.mark.slow


class Ratings:
    """Five levels between low and low + width. The width is a power of two, so rescaling is exact."""

    n_arms = 4

    def __init__(self, rng, *, low=0.0, width=1.0):
        self.rng = rng
        self.low = low
        self.width = width
        self.rates = np.array([0.3, 0.45, 0.7, 0.2])
        self.reward_range = (low, low + width)

    def outcomes(self):
        levels = self.rng.binomial(4, self.rates) / 4
        return self.low + self.width * self.rates, self.low + self.width * levels

    def step(self, arm):
        _, rewards = self.outcomes()
        return rewards[arm], self.width * (self.rates.max() - self.rates[arm])


def alone(ratings):
    return ratings


def with_delay(ratings):
    return ratings.with_parameters(delay=3)


def on_graph(ratings):
    return environment("graph_feedback", of=ratings, graph=[[0, 1], [1, 3]])


def with_learners(ratings):
    return environment("multi_agent", of=ratings, n_learners=3)


@pytest.mark.parametrize(("low", "width"), [(1.0, 4.0), (-3.0, 8.0)])
@pytest.mark.parametrize(
    ("player", "layer"),
    [
        ("thompson_beta", alone),
        ("exp3", with_delay),
        ("exp3_set", on_graph),
        ("thompson_beta", with_learners),
        pytest.param("kl_ucb", alone, marks=slow),
        pytest.param("exp3_g", on_graph, marks=slow),
        pytest.param("each_observation(learner=thompson_beta)", on_graph, marks=slow),
        pytest.param("centralised", with_learners, marks=slow),
        pytest.param("clustered_thompson", with_learners, marks=slow),
        pytest.param("consensus_thompson", with_learners, marks=slow),
    ],
)
def test_regret_scales_with_width_of_range(player, layer, low, width):
    problems = [layer(environment(Ratings)), layer(environment(Ratings, low=low, width=width))]

    unit, wide = (simulate(problem, player, horizon=60, replications=3).to_pandas() for problem in problems)

    assert unit["regret"].max() > 0
    np.testing.assert_allclose(wide["regret"], width * unit["regret"], rtol=1e-12)


def test_saved_policy_estimates_on_the_scale_of_the_ratings(tmp_path):
    policy = Policy(agent("thompson_beta"), Problem(n_arms=2, reward_range=(1.0, 5.0)))
    for arm, rating in [(0, 5.0), (0, 5.0), (1, 1.0)]:
        t, _ = policy.act(arm=arm)
        policy.update(t, rating)

    policy.save(tmp_path / "policy")

    posterior_means = np.array([3 / 4, 1 / 3])
    assert Policy.load(tmp_path / "policy").estimates() == pytest.approx(1 + 4 * posterior_means)


def test_conversion_window_refuses_shifted_rewards():
    censored = environment(Ratings, low=1.0, width=4.0, delay=1, window=3)

    with pytest.raises(BanditsError, match=r"needs rewards in \[0, 1\], got \[1, 5\]"):
        simulate(censored, "thompson_beta", horizon=10, replications=2)
