"""Information-directed sampling against integrals by SciPy, and its mixture against all mixtures."""

import numpy as np
import pytest
from scipy import stats

from bandits.agents.stochastic._information import draw_from_best_mixture, weigh_best

POSTERIORS = {
    "beta": (stats.beta(1, 1), stats.beta(3, 9), stats.beta(20, 30)),
    "normal": (stats.norm(0.3, 0.5), stats.norm(0.1, 0.1), stats.norm(-1, 1)),
}


def by_scipy(posteriors):
    """Probability that each arm is the best, and the mean of each arm given that: 20,000 cells from end to end."""
    edges = np.linspace(min(p.ppf(1e-14) for p in posteriors), max(p.isf(1e-14) for p in posteriors), 20_001)
    x = (edges[1:] + edges[:-1]) / 2
    mass, below = np.array([np.diff(p.cdf(edges)) for p in posteriors]), np.array([p.cdf(x) for p in posteriors])
    under = np.cumsum(mass * x, axis=1) / np.maximum(np.cumsum(mass, axis=1), 1e-300)
    chance, mean_if_best = np.empty(3), np.empty((3, 3))
    for a in range(3):
        best = mass[a] * np.delete(below, a, axis=0).prod(axis=0)
        chance[a] = best.sum()
        for k in range(3):
            mean_if_best[a, k] = best @ (x if k == a else under[k]) / chance[a]
    return chance, mean_if_best


@pytest.mark.parametrize("family", POSTERIORS)
def test_what_it_expects_is_the_integral(family):
    posteriors = POSTERIORS[family]
    mean, width = (np.array([getattr(p, name)() for p in posteriors]) for name in ("mean", "std"))
    shapes = np.array([p.args for p in posteriors], float).T if family == "beta" else np.zeros((2, 3))
    regret, chance, mean_if_best = weigh_best(mean[:, None], width[:, None], shapes[..., None].copy(), 0)
    assert chance.sum() == pytest.approx(1, abs=1e-12), "else it matters where zero lies"
    by_hand, means = by_scipy(posteriors)
    assert chance == pytest.approx(by_hand, rel=0.01)
    assert mean_if_best == pytest.approx(means, abs=0.01 * width.max())
    assert regret == pytest.approx(by_hand @ (np.diag(means)[:, None] - means), rel=0.01)


def test_no_mixture_of_two_arms_has_a_smaller_ratio():
    rng, share = np.random.default_rng(0), np.linspace(0, 1, 501)
    for _ in range(50):
        regret, gain = rng.exponential(size=(2, 4))
        drawn = [draw_from_best_mixture(regret, gain, u) for u in (share[1:] + share[:-1]) / 2]
        ours = np.bincount(drawn, minlength=4) / len(drawn)
        mixtures = [share * values[:, None] + (1 - share) * values[:, None, None] for values in (regret, gain)]
        assert (ours @ regret) ** 2 / (ours @ gain) <= (mixtures[0] ** 2 / mixtures[1]).min() * 1.001
