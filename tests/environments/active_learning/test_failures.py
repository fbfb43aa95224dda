"""Failure discovery in a pool of predictions."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest

from bandits import Streams, agent, environment, simulate
from bandits.errors import BadParameter


def test_each_prediction_is_checked_once_and_each_error_is_rewarded():
    env = environment("failures").build(Streams(3, 4))
    order = np.random.default_rng(0).permuted(np.tile(np.arange(600), (4, 1)), axis=1).T
    total = np.zeros(4)

    for t, action in enumerate(order, start=1):
        assert not env.problem.absent(t)[action, np.arange(4)].any()
        total += env.step(t, action).reward
        if t == 50:
            early_patterns = env.log(t)["patterns"]

    assert (total == env.wrong.sum(axis=0)).all()
    assert (early_patterns == 0).all()
    assert set(env.log(600)["patterns"]) == {3, 4}  # four groups of 25 fail; two of them can lie side by side


@pytest.mark.slow
def test_neighbour_search_finds_more_errors_than_uniform():
    """Without learning, a fifth of the checks finds a fifth of the errors: 20 of about 100."""
    spec = environment("failures", batch_every=25)
    log = simulate(spec, [agent("ask_neighbours"), agent("uniform")], horizon=120, replications=30)

    near, uniform = log.summary(column="reward")["reward"]

    assert uniform == pytest.approx(0.2 * 100, abs=3)  # 90 % of 100 answers, and 2 % of the other 500
    assert near > 2.5 * uniform


def test_unchecked_table_rows_are_left_out():
    table = pd.DataFrame({"x": range(40), "right": [1, 0, None, 1] * 10})
    env = environment("failures", data=table, right="right").build(Streams(0, 2))

    assert env.problem.arm_values.shape == (30, 1)
    assert env.wrong.sum(axis=0).tolist() == [10, 10]

    with pytest.raises(BadParameter, match="no error among 10 checked predictions"):
        environment("failures", data=table[table.right == 1][:10], right="right").build(Streams(0, 2))


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"data": "shapes"}, "data must be made, digits or a file"),
        ({"label": "truth"}, "label applies only to a file"),
        ({"neighbours": 0}, "neighbours must be at least 1"),
    ],
)
def test_invalid_pool_parameters_are_rejected(parameters, message):
    with pytest.raises(BadParameter, match=message):
        environment("failures", **parameters).build(Streams(0, 2))
