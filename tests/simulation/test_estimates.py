"""An environment's log gets the agent's estimate, in the environment's order of arms and in its unit."""

import numpy as np
import pytest

from bandits import agent, environment, simulate
from bandits.errors import BanditsError, BindingWarning

MEANS = np.array([2.0, 4.5, 3.0, 1.5])


class Noiseless:
    n_arms = 4
    reward_range = (1, 5)

    def outcomes(self):
        return MEANS, MEANS

    def log(self, estimate):
        return {"estimate": estimate}


class RoundRobin:
    """Estimates twice the last reward of each arm."""

    def __init__(self, n_arms):
        self.last = np.zeros(n_arms)

    def select_arm(self, t):
        return t % 4

    def update(self, arm, reward):
        self.last[arm] = reward

    def estimate(self):
        return 2 * self.last


def read_estimates(world, player, horizon=40, **options):
    rows = simulate(world, player, horizon=horizon, replications=3, **options).to_pandas(at=horizon)
    return np.stack(rows["estimate"])


@pytest.mark.parametrize("shuffle_arms", [False, True])
@pytest.mark.parametrize(("player", "factor"), [(RoundRobin, 2), ("kl_ucb", 1), ("uniform", 1)])  # kl_ucb is rescaled
def test_estimate_has_the_order_and_unit_of_the_environment(player, factor, shuffle_arms):
    estimates = read_estimates(Noiseless, player, shuffle_arms=shuffle_arms)

    np.testing.assert_allclose(estimates, [factor * MEANS] * 3)


def test_estimate_passes_a_feedback_graph_and_delays():
    graph = environment("graph_feedback", of=environment(Noiseless), graph="cycle", delay=2)

    assert (
        read_estimates(graph, RoundRobin, horizon=4).tolist() == [[0.0, 9.0, 6.0, 0.0]] * 3
    )  # two rewards are pending


def test_sample_means_are_named_and_unknown_for_unplayed_arms():
    with pytest.warns(BindingWarning, match="gets the sample means"):
        estimates = read_estimates(Noiseless, agent("always", arm=1))

    np.testing.assert_equal(estimates, [[np.nan, 4.5, np.nan, np.nan]] * 3)


@pytest.mark.parametrize(
    ("world", "message"),
    [
        (lambda: environment(Noiseless, delay=3), "sample means do not fit delays"),
        (lambda: environment("multi_agent", of=environment(Noiseless), n_learners=2), "needs a single learner"),
    ],
)
def test_missing_estimate_is_refused(world, message):
    class Silent(RoundRobin):
        estimate = None

    with pytest.raises(BanditsError, match=message):
        read_estimates(world(), Silent)
