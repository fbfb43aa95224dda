"""A test set that may be asked again and again."""

from __future__ import annotations

import numpy as np
import pytest
from scipy.stats import norm

from bandits.analysis.statistics.holdout import Holdout
from bandits.errors import BadParameter

N = 1000


def chosen_signs(training, test):
    """Of variables that lie beyond a standard error on the same side of 0 in both sets, the side."""
    beyond = 1 / np.sqrt(N)
    return np.where((np.abs(training) > beyond) & (np.abs(test) > beyond) & (training * test > 0), np.sign(training), 0)


def test_what_is_only_luck_is_found_out():
    """N variables without any signal. The formula is that of a sum of the normal variables that were selected."""
    draw = np.random.default_rng(5)
    plain, asked = [], []
    for seed in range(20):
        sets = [(draw.standard_normal((N, N)), draw.choice([-1.0, 1.0], N)) for _ in range(2)]
        training, test = (y @ x / N for x, y in sets)
        x, y = sets[1]
        accuracy = (np.sign(x @ chosen_signs(training, test)) == y).mean()
        plain.append(accuracy)
        holdout = Holdout(N, seed=seed)
        signs = chosen_signs(training, holdout.ask(training, test))
        on_training = (np.sign(sets[0][0] @ signs) == sets[0][1]).mean()
        asked.append(float(holdout.ask(on_training, (np.sign(x @ signs) == y).mean())))
    selected = 2 * norm.cdf(-1) ** 2  # of each variable
    assert np.mean(plain) == pytest.approx(norm.cdf(norm.pdf(1) / norm.cdf(-1) * np.sqrt(selected)), abs=0.01)
    assert np.mean(plain) > 0.62
    assert np.mean(asked) == pytest.approx(0.5, abs=0.03)


def test_what_holds_on_both_sets_is_told_as_it_is():
    holdout = Holdout(10_000)
    assert holdout.ask([0.9, 0.8], [0.9, 0.8]).tolist() == [0.9, 0.8]
    assert holdout.ask(0.9, 0.5) == pytest.approx(0.5, abs=0.05)
    with pytest.raises(BadParameter):
        Holdout(0)
