"""Instances of the information LP for side observations, worked and random, and checks of solutions."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits.theory.information_lp import lower_bound, precisions

INF = math.inf


def standard(*sd):
    """Return the noise matrix of a standard bandit: each arm reveals no other arm."""
    sigma = np.full((len(sd), len(sd)), INF)
    np.fill_diagonal(sigma, sd)
    return sigma


def graph(n, *edges, loops=True):
    """Return the noise matrix of an undirected feedback graph with unit noise."""
    sigma = standard(*[1.0 if loops else INF] * n)
    for i, j in edges:
        sigma[i, j] = sigma[j, i] = 1.0
    return sigma


def revealing(n, best_sees_it=False):
    """Return a noise matrix in which arm 0 reveals all arms. With ``best_sees_it``, all arms also reveal arm 0."""
    sigma = standard(*[1.0] * n)
    sigma[0] = 1.0
    if best_sees_it:
        sigma[:, 0] = 1.0
    return sigma


STEPS = [0.9, 0.7, 0.5, 0.3]
SIGMA_E6 = [
    [1, 2, INF, INF, 3],
    [2, 0.5, 1.5, INF, INF],
    [INF, 1, 1, 2, INF],
    [4, INF, 1, 1, 0.8],
    [INF, INF, 2, 1, 1.2],
]
SIGMA_E10 = [
    [1, INF, INF, INF, 2],
    [INF, 1, 2, 1, INF],
    [INF, 0.5, 1, INF, 1],
    [1, INF, 0.8, 0.5, INF],
    [INF, 1.5, INF, 1, 1],
]
BLIND = [[INF, INF, INF], [1, 1, 1], [1, 1, 1]]
BLIND_E11 = [[INF, INF, INF], [1, 0.5, 2], [2, 1, 0.5]]
CYCLE_6 = graph(6, *[(i, (i + 1) % 6) for i in range(6)])
CLIQUES = graph(6, (0, 1), (2, 4), (3, 5))
PENTAGON = graph(6, *[(1 + i, 1 + (i + 1) % 5) for i in range(5)])
PRODUCT = np.array([INF, 1.0, 2**-0.5, 2**0.5])[:, None] * np.ones(4)

# name: sigma, means, kind, value, allocation or None, dual or None (None: not unique, or not given)
WORKED = {
    "E1": (standard(1, 1, 1, 1), STEPS, "lp", 18.33333333, [0, 50, 12.5, 5.55555556], [0, 0.2, 0.4, 0.6]),
    "E1b": (standard(0.5, 1, 2, 1.5), STEPS, "lp", 37.5, [0, 50, 50, 12.5], [0, 0.2, 1.6, 1.35]),
    "E2": (np.ones((4, 4)), STEPS, "lp", 0.0, [0, 0, 0, 0], [0, 0, 0, 0]),
    "E3": (CYCLE_6, [1, 0.8, 0.5, 0.6, 0.3, 0.7], "lp", 5.0, [0, 0, 0, 12.5, 0, 0], [0, 0, 0, 0.4, 0, 0]),
    "E4": (CLIQUES, [1, 0.9, 0.8, 0.7, 0.5, 0.2], "lp", 16.66666667, [0, 0, 50, 22.22222222, 0, 0], None),
    "E5": (
        revealing(5),
        [0.2, 1, 0.8, 0.6, 0.4],
        "lp",
        16.11111111,
        [5.55555556, 0, 44.44444444, 6.94444444, 0],
        [0, 0, 0.2, 0.4, 0.2],
    ),
    "E5b": (
        revealing(5),
        [0.2, 1, 0.9, 0.85, 0.8],
        "lp",
        44.42708333,
        [3.125, 0, 196.875, 85.76388889, 46.875],
        [0.35, 0, 0.1, 0.15, 0.2],
    ),
    "E5c": (revealing(5, True), [0.2, 1, 0.9, 0.85, 0.8], "lp", 43.33333333, [0, 0, 200, 88.88888889, 50], None),
    "E5d": (revealing(5, True), [1, 0.2, 0.9, 0.85, 0.8], "lp", 0.0, [0, 0, 0, 0, 0], None),
    "E9": (PENTAGON, [1, *[0.5] * 5], "lp", 6.66666667, [0, *[2.66666667] * 5], [0, *[1 / 6] * 5]),
    "E12": (revealing(32), [0.5, 1, *[0.8] * 30], "lp", 25.0, [50, *[0] * 31], None),
    "E10": (
        SIGMA_E10,
        [1, 0.8, 0.7, 0.5, 0.6],
        "lp",
        6.72916667,
        [0, 0, 19.09722222, 2, 0],
        [0, 0, 0.3, 0.0078125, 0],
    ),
    "E6": (SIGMA_E6, [1, 0.8, 0.7, 0.4, 0.55], "lp", 6.66666667, [0, 0, 22.22222222, 0, 0], None),
    "E6b": (SIGMA_E6, [0.5, 0.8, 0.7, 1, 0.55], "lp", 2.5, [0, 12.5, 0, 0, 0], None),
    "E7b": (BLIND, [1, 0.7, 0.5], "lp", 6.66666667, [0, 22.22222222, 0], None),
    "E7b exact": (BLIND, [1, 0.7, 0.5], "graves_lai", 13.33333333, [0, 44.44444444, 0], None),
    "E11": (BLIND_E11, [1, 0.7, 0.5], "lp", 6.93051146, [0, 22.0670194, 0.62081129], None),
    "E11 exact": (BLIND_E11, [1, 0.7, 0.5], "graves_lai", 8.79654400, [0, 27.50530091, 1.08990746], None),
    "E7c": ([[INF, 1], [1, INF]], [1, 0.6], "lp", 5.0, [0, 12.5], None),
    "E7c exact": ([[INF, 1], [1, INF]], [1, 0.6], "graves_lai", 5.0, [0, 12.5], None),
    "E8": (PRODUCT, [1, 0.8, 0.5, 0.6], "lp", 10.0, [0, 50, 0, 0], None),
    "E8 exact": (PRODUCT, [1, 0.8, 0.5, 0.6], "graves_lai", 20.0, [0, 100, 0, 0], None),
}


def random_instance(rng, n, *, density=0.4, spread=1.0, blind=False):
    """Draw means and a noise matrix. With ``blind``, the best arm has no self-loop."""
    sigma = np.exp(rng.normal(0, spread, (n, n)))
    sigma[rng.random((n, n)) > density] = INF
    np.fill_diagonal(sigma, np.exp(rng.normal(0, spread, n)))
    means = rng.random(n)
    best = means.argmax()
    if blind:
        sigma[best, best] = INF
        sigma[(best + 1) % n, best] = 1.0
    return means, sigma


def check_feasible(means, sigma, c, tolerance=1e-9):
    """Check that allocation c gives the information 2 / gap^2 about each arm that the best arm does not reveal."""
    precision = precisions(sigma)
    best = means.argmax()
    gap = means.max() - means
    gap[best] = np.delete(gap, best).min()
    is_constrained = precision[best] == 0

    assert (c >= 0).all()
    information = (c @ precision)[is_constrained]
    assert (information * gap[is_constrained] ** 2 / 2 >= 1 - tolerance).all()


def check_certificate(means, sigma):
    """Check that primal and dual are feasible, of equal value, and complementary."""
    bound = lower_bound(means, sigma)
    precision = precisions(sigma)
    check_feasible(means, sigma, bound.allocation)

    best = means.argmax()
    gap = means.max() - means
    required_information = 2 / np.where(np.arange(gap.size) == best, np.delete(gap, best).min(), gap) ** 2
    assert gap @ bound.allocation == pytest.approx(bound.value, rel=1e-12, abs=0)
    assert bound.dual @ required_information == pytest.approx(bound.value, rel=1e-8, abs=0)

    information_value = precision @ bound.dual
    others = np.arange(gap.size) != best
    assert (bound.dual >= 0).all()
    assert (information_value[others] <= gap[others] * (1 + 1e-8)).all()

    played = bound.allocation * gap > 1e-6 * bound.value
    assert information_value[played] == pytest.approx(gap[played], rel=1e-5, abs=0)
