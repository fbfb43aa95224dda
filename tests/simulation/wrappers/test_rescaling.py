"""An agent for rewards in [0, 1] makes the same choices on any affine image of these rewards."""

import numpy as np
import pytest

from bandits import Feedback, Policy, Problem, agent, environment, simulate
from bandits.errors import BanditsError, NeedsUnitRewards, UnsupportedProblem
from bandits.feedback_graph import FeedbackGraph
from bandits.simulation.wrappers.rescaling import Rescaled, RewardScale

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
        pytest.param("sharing_ucb", with_learners, marks=slow),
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


NOISE = np.array([[2.0, 4.0, np.inf], [np.inf, 1.0, np.inf], [6.0, np.inf, 2.0]])


def make_scale(player=None, **fields):
    """Return the map from [-3, 5] to [0, 1]."""
    problem = Problem(n_arms=3, reward_range=(-3.0, 5.0), **fields)
    return RewardScale.of(problem, player or agent("exp3"), NeedsUnitRewards("needs rewards in [0, 1]"))


def test_noise_levels_are_divided_by_the_width():
    scale = make_scale(
        noise_sd=NOISE.diagonal(), observation_sd=NOISE, graph_at=lambda t: FeedbackGraph.of_matrix(t * NOISE)
    )

    problem = scale.rescale_problem()

    assert problem.noise_sd.tolist() == [0.25, 0.125, 0.25]
    assert problem.graph_at(2).sd.tolist() == [0.5, 1.0, 0.25, 1.5, 0.5]


def test_rewards_of_learners_in_turn_are_rescaled():
    scale = make_scale(n_learners=2, play_in_turn=lambda t, learners, arm: t - learners + 2.0 * arm)

    rewards = scale.rescale_problem().play_in_turn(1, np.array([0, 1]), np.array([1, 0]))

    assert rewards.tolist() == [6 / 8, 3 / 8]


def test_reward_of_slate_is_shifted_once_for_each_filled_position():
    slates = np.array([[0, 2], [1, -1]])
    feedback = Feedback(np.array([4.0, -1.0]), np.zeros(2), np.array([[1.0, -1.0], [3.0, 0.0]]))

    rescaled = make_scale(n_places=2).rescale_feedback(slates, feedback)

    assert rescaled.reward.tolist() == [10 / 8, 2 / 8]
    assert rescaled.observations[slates >= 0].tolist() == [4 / 8, 2 / 8, 6 / 8]


def test_unobserved_arms_keep_zero_in_a_negative_range():
    observations = np.array([[1.0, 0.0], [0.0, -1.0], [0.0, 0.0]])
    feedback = Feedback(np.array([1.0, -1.0]), np.zeros(2), observations)

    rescaled = make_scale(observation_sd=NOISE).rescale_feedback(np.array([0, 1]), feedback)

    assert rescaled.observations.tolist() == [[4 / 8, 0], [3 / 8, 2 / 8], [0, 0]]


def test_rescaled_agent_keeps_the_recommendation():
    class Decided:
        def answer(self):
            return np.array([2, 1])

    assert Rescaled(Decided(), make_scale()).answer().tolist() == [2, 1]


def test_agent_with_epsilon_is_not_rescaled():
    with pytest.raises(UnsupportedProblem, match="epsilon has their unit"):
        make_scale(agent("lucb", epsilon=0.1))
