"""Pool-based active learning: the spring simulation and label tables."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest
from scipy.integrate import solve_ivp

from bandits import Streams, agent, environment, simulate
from bandits.environments.active_learning.labels import simulate_springs
from bandits.errors import BadParameter


def test_spring_labels_match_an_ode_solver():
    items, labels = simulate_springs(4)

    for (k, w), label in zip(items[[0, 6, 15]], labels[[0, 6, 15]], strict=True):
        solution = solve_ivp(
            lambda t, x, k=k, w=w: [x[1], 0.5 * np.cos(w * t) - k * x[0] - 0.5 * x[1]],
            (0, 20),
            [0.5, 0.0],
            rtol=1e-9,
            atol=1e-9,
            t_eval=np.linspace(0, 20, 20_001),
        )
        assert label == pytest.approx(solution.y[0].max(), abs=1e-4)


@pytest.mark.slow
def test_spread_leverage_sampling_has_the_lowest_error():
    """With 54 labels, the errors of another program were 0.35, 0.030 and 0.0072."""
    variants = [{"draw": "independent", "scores": "equal"}, {"draw": "independent"}, {}]
    agents = [agent("leverage_sampling", degree=7, **variant) for variant in variants]

    log = simulate(environment("labels"), agents, horizon=54, replications=20, checkpoints=[54]).to_pandas()

    equal, independent, spread = (log[log.agent == one.label].error.median() for one in agents)
    assert equal > 3 * independent > 6 * spread
    assert 0.0029 < spread < 0.011  # the floor is the error with all 2,500 labels


def test_table_needs_labels():
    table = pd.DataFrame({"x": range(12), "y": [1.0, 2.0] * 6})

    assert environment("labels", data=table, label="y").build(Streams(0, 2)).problem.arm_values.shape == (12, 1)

    with pytest.raises(BadParameter, match="label is missing"):
        environment("labels", data=table).build(Streams(0, 2))


def test_features_may_be_one_column_of_lists(tmp_path):
    points = np.random.default_rng(0).random((9, 2))
    pd.DataFrame({"x": points[:, 0], "y": points[:, 1], "z": range(9)}).to_parquet(tmp_path / "apart.parquet")
    pd.DataFrame({"xy": points.tolist(), "z": range(9)}).to_parquet(tmp_path / "lists.parquet")
    apart, lists = (
        environment("labels", data=str(tmp_path / f"{name}.parquet"), label="z").build(Streams(0, 2)).problem
        for name in ("apart", "lists")
    )

    assert (apart.arm_values == lists.arm_values).all()
