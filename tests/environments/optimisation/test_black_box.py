"""Functions to minimise: the values of the literature, and functions that users bring."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import agent, environment, register_function, simulate
from bandits.environments.optimisation.black_box import FUNCTIONS
from bandits.errors import BadParameter


@pytest.mark.parametrize(
    ("name", "lowest", "other_minimisers"),
    [
        ("branin", 0.397887, [(-np.pi, 12.275), (3 * np.pi, 2.475)]),  # its other two lowest points
        ("hartmann6", -3.32237, []),
    ],
)
def test_minima_match_the_literature(name, lowest, other_minimisers):
    values, box, best = FUNCTIONS[name]

    np.testing.assert_allclose(values(np.array([best, *other_minimisers]).T), lowest, atol=1e-5)

    low, high = np.array(list(box.values())).T
    rng = np.random.default_rng(0)
    assert (values(rng.uniform(low, high, size=(20_000, len(low))).T) > lowest).all()
    near = np.array(best)[:, None] + 1e-4 * rng.normal(size=(len(best), 1000))
    assert (values(near) >= values(np.array([best]).T)).all()


def test_function_of_a_user_is_searched_and_the_best_point_logged():
    @register_function("oven", heat=(150, 250), minutes=(5, 60))
    def burnt(heat, minutes):
        """How far a cake is from perfect."""
        return abs(heat - 180) / 10 + abs(minutes - 40) / 5

    assert burnt(180, 40) == 0

    log = simulate(environment("oven"), agent("random_search"), horizon=300, replications=3, checkpoints=[1, 300])
    last = log.to_pandas().query("t == 300")
    assert (last.lowest < 2).all()
    np.testing.assert_allclose(last.lowest, burnt(last.heat, last.minutes))
    assert "regret" not in last


def test_simple_regret_uses_the_true_value_of_the_best_noisy_point():
    noisy = simulate(
        environment("black_box", sd=50.0), agent("random_search"), horizon=50, replications=50, checkpoints=[50]
    ).to_pandas()
    exact = simulate(environment("black_box"), agent("random_search"), horizon=50, replications=50, checkpoints=[50])

    assert noisy.lowest.mean() < -20  # luck
    assert noisy.simple_regret.mean() > 5 * exact.to_pandas().simple_regret.mean()


def test_invalid_bounds_are_rejected():
    with pytest.raises(BadParameter, match=r"heat must have finite bounds \(low, high\)"):
        register_function("oven", heat=(250, 150))
    with pytest.raises(BadParameter, match="Bounds are required for each argument"):
        register_function("oven")
    with pytest.raises(BadParameter, match="do not match its bounds: missing a required argument: 'minutes'"):
        register_function("oven", heat=(0, 1))(lambda heat, minutes: 0.0)
