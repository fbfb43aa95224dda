"""Information-directed sampling against integrals by SciPy, and its mixture against all mixtures."""

import numpy as np
import pytest
from scipy import stats

from bandits import Feedback, Problem, Streams, agent
from bandits.agents._information import draw_from_best_mixture, weigh_best

POSTERIORS = {
    "beta": (stats.beta(1, 1), stats.beta(3, 9), stats.beta(20, 30)),
    "normal": (stats.norm(0.3, 0.5), stats.norm(0.1, 0.1), stats.norm(-1, 1)),
}


def integrate_with_scipy(posteriors):
    """Probability that each arm is the best, and the mean of each arm given that: 20,000 cells from end to end."""
    edges = np.linspace(min(p.ppf(1e-14) for p in posteriors), max(p.isf(1e-14) for p in posteriors), 20_001)
    x = (edges[1:] + edges[:-1]) / 2
    mass = np.array([np.diff(p.cdf(edges)) for p in posteriors])
    cdf = np.array([p.cdf(x) for p in posteriors])
    truncated_mean = np.cumsum(mass * x, axis=1) / np.maximum(np.cumsum(mass, axis=1), 1e-300)

    probability = np.empty(3)
    mean_if_best = np.empty((3, 3))
    for a in range(3):
        best = mass[a] * np.delete(cdf, a, axis=0).prod(axis=0)
        probability[a] = best.sum()
        for k in range(3):
            mean_if_best[a, k] = best @ (x if k == a else truncated_mean[k]) / probability[a]
    return probability, mean_if_best


@pytest.mark.parametrize("family", POSTERIORS)
def test_posterior_expectations_match_numerical_integration(family):
    posteriors = POSTERIORS[family]
    mean, width = (np.array([getattr(p, name)() for p in posteriors]) for name in ("mean", "std"))
    shapes = np.array([p.args for p in posteriors], float).T if family == "beta" else np.zeros((2, 3))

    regret, probability, mean_if_best = weigh_best(mean[:, None], width[:, None], shapes[..., None].copy(), 0)

    assert probability.sum() == pytest.approx(1, abs=1e-12), "else it matters where zero lies"
    expected_probability, means = integrate_with_scipy(posteriors)
    assert probability == pytest.approx(expected_probability, rel=0.01)
    assert mean_if_best == pytest.approx(means, abs=0.01 * width.max())
    assert regret == pytest.approx(expected_probability @ (np.diag(means)[:, None] - means), rel=0.01)


def test_no_mixture_of_two_arms_has_a_smaller_ratio():
    rng = np.random.default_rng(0)
    share = np.linspace(0, 1, 501)

    for _ in range(50):
        regret, gain = rng.exponential(size=(2, 4))
        drawn = [draw_from_best_mixture(regret, gain, u) for u in (share[1:] + share[:-1]) / 2]
        mixture = np.bincount(drawn, minlength=4) / len(drawn)
        mixtures = [share * values[:, None] + (1 - share) * values[:, None, None] for values in (regret, gain)]
        assert (mixture @ regret) ** 2 / (mixture @ gain) <= (mixtures[0] ** 2 / mixtures[1]).min() * 1.001


def test_prior_counts_as_earlier_successes_and_failures():
    """Beta(2, 6) is the uniform prior after one success and five failures."""
    size = 100
    problem = Problem(n_arms=3, reward_range=(0.0, 1.0))
    informed = agent("ids", a=2.0, b=6.0).build(problem, Streams(0, size))
    uniform = agent("ids").build(problem, Streams(0, size))
    for arm in range(3):
        for reward in [1.0] + [0.0] * 5:
            uniform.update(1, np.full(size, arm), Feedback(np.full(size, reward), np.zeros(size)))
    random = np.random.default_rng(0)

    for t in range(1, 11):
        action = random.integers(3, size=size)
        feedback = Feedback(1.0 * random.integers(2, size=size), np.zeros(size))
        informed.update(t, action, feedback)
        uniform.update(t, action, feedback)

    np.testing.assert_array_equal(informed.act(11), uniform.act(11))
