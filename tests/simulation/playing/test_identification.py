"""Recommendations on contextual problems are judged by the best fixed arm, never by the last context."""

from __future__ import annotations

import pandas as pd
import pytest

from bandits import agent, environment, simulate

ROWS = pd.DataFrame({"x": range(10), "a": [1] * 2 + [0] * 8, "b": [0] * 4 + [1] * 6, "c": [1] * 6 + [0] * 4})


def simulate_recommendations(world, horizon: int) -> pd.DataFrame:
    return simulate(world, agent("sequential_halving"), horizon=horizon, replications=60).to_pandas(at=horizon)


@pytest.mark.filterwarnings("ignore:.*use correlated_halving")
@pytest.mark.parametrize("features", [[], ["x"]])
def test_any_arm_with_the_best_mean_score_is_a_correct_recommendation(features):
    rows = simulate_recommendations(environment("scored", data=ROWS, scores=["a", "b", "c"], features=features), 12)

    assert set(rows["answer"]) == {0, 1, 2}
    assert list(rows["wrong"]) == list(1 * (rows["answer"] == 0))


def test_any_most_frequent_class_is_a_correct_recommendation():
    rows = pd.DataFrame({"x": range(100), "kind": ["a"] * 20 + ["b", "c"] * 40})

    final = simulate_recommendations(environment("classification", data=rows, label="kind"), 12)

    assert set(final["answer"]) == {0, 1, 2}
    assert list(final["wrong"]) == list(1 * (final["answer"] == 0))


@pytest.mark.parametrize("fixed", [False, True])
def test_recommendation_is_judged_only_with_fixed_features(fixed):
    assert (
        "wrong" in simulate_recommendations(environment("linear", n_arms=3, n_features=2, fixed=fixed), 12)
    ) == fixed
