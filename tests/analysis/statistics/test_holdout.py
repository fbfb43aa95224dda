"""The reusable holdout: a test set for adaptively chosen queries."""

from __future__ import annotations

import numpy as np
import pytest
from scipy.stats import norm

from bandits.analysis.statistics.holdout import Holdout
from bandits.errors import BadParameter

N = 1000


def select_signs(training, test):
    """Return the sign of each variable that is beyond a standard error on the same side in both sets, else 0."""
    standard_error = 1 / np.sqrt(N)
    return np.where(
        (np.abs(training) > standard_error) & (np.abs(test) > standard_error) & (training * test > 0),
        np.sign(training),
        0,
    )


@pytest.mark.slow
def test_reusable_holdout_does_not_overfit_pure_noise():
    """N variables without any signal. The formula is that of a sum of the normal variables that were selected."""
    rng = np.random.default_rng(5)
    plain_accuracies = []
    holdout_accuracies = []

    for seed in range(20):
        x_train = rng.standard_normal((N, N))
        y_train = rng.choice([-1.0, 1.0], N)
        x_test = rng.standard_normal((N, N))
        y_test = rng.choice([-1.0, 1.0], N)
        train_correlation = y_train @ x_train / N
        test_correlation = y_test @ x_test / N

        signs = select_signs(train_correlation, test_correlation)
        plain_accuracies.append((np.sign(x_test @ signs) == y_test).mean())

        holdout = Holdout(N, seed=seed)
        signs = select_signs(train_correlation, holdout.ask(train_correlation, test_correlation))
        train_accuracy = (np.sign(x_train @ signs) == y_train).mean()
        test_accuracy = (np.sign(x_test @ signs) == y_test).mean()
        holdout_accuracies.append(float(holdout.ask(train_accuracy, test_accuracy)))

    share_selected = 2 * norm.cdf(-1) ** 2
    tail_mean = norm.pdf(1) / norm.cdf(-1)  # E[Z | Z > 1]

    assert np.mean(plain_accuracies) == pytest.approx(norm.cdf(tail_mean * np.sqrt(share_selected)), abs=0.01)
    assert np.mean(plain_accuracies) > 0.62
    assert np.mean(holdout_accuracies) == pytest.approx(0.5, abs=0.03)


def test_holdout_returns_the_training_value_unless_the_test_value_differs():
    holdout = Holdout(10_000)

    assert holdout.ask([0.9, 0.8], [0.9, 0.8]).tolist() == [0.9, 0.8]
    assert holdout.ask(0.9, 0.5) == pytest.approx(0.5, abs=0.05)

    with pytest.raises(BadParameter):
        Holdout(0)
