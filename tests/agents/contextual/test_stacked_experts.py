"""The experts of `stacked_ucb`, against dense formulas and slow recursions."""

from __future__ import annotations

import numpy as np
import pytest
from scipy.spatial.distance import cdist
from scipy.stats import rankdata

from bandits import Streams
from bandits.agents.contextual._stacked import forest as _forest
from bandits.agents.contextual._stacked.experts import Experts, Lane, _compute_metric, _draw_landmark_order, remember
from bandits.agents.contextual._stacked.forest import TREES, Draws, Forest, add_to_leaves, predict_by_forest
from bandits.agents.contextual._stacked.sparse_process import (
    LANDMARKS,
    SparseProcess,
    add_deviations,
    condition,
    predict_by_process,
)

DRAWS = Draws(Streams(3, 2).agent.key, 1, 50, 0)
METRIC = np.array([6.0, 4.0, 2.0])


def draw_rows(n: int):
    """Features, models and rewards; only the first two features matter."""
    random = np.random.default_rng(0)
    z = random.random((n, 3))
    model = random.integers(2, size=n)
    return z, model, np.sin(5 * z[:, 0] + 3 * model) + (z[:, 1] > 0.5) + 0.3 * random.normal(size=n)


def matern(a, b):
    distance = cdist(a, b)
    return (1 + distance) * np.exp(-distance)


def compute_projected_kernel(process: SparseProcess, m: int, a, b):
    """The kernel within the span of a model's landmarks."""
    landmarks = process.landmarks[m, :, : process.sizes[m]].T
    return matern(a * METRIC, landmarks) @ np.linalg.solve(matern(landmarks, landmarks), matern(landmarks, b * METRIC))


@pytest.mark.parametrize(("fitted", "n"), [(30, 75), (300, 400)], ids=["exact", "sparse"])
def test_process_has_the_posterior_of_the_dense_formulas(fitted, n):
    z, model, reward = draw_rows(n + 1)
    process = SparseProcess(2, 2, 3)
    process.fit(z[:fitted], model[:fitted], reward[:fitted], METRIC, low=0.0)
    means = np.empty(2)

    for i in range(fitted, n):
        predict_by_process(process.fields(), z[i : i + 1], means)
        assert condition(process.fields(), z[i], model[i], reward[i]) == pytest.approx(means[model[i]])

    assert process.sizes.tolist() == np.minimum(np.bincount(model[:n]), LANDMARKS).tolist()

    predict_by_process(process.fields(), z[n:], means)
    deviations = np.zeros(2)
    add_deviations(process.fields(), 1.0, deviations)
    for m in range(2):
        own = np.flatnonzero(model[:n] == m)
        k = compute_projected_kernel(process, m, z[own], z[n:])[:, 0]
        weights = np.linalg.solve(
            compute_projected_kernel(process, m, z[own], z[own]) + process.noise * np.eye(len(own)), k
        )
        assert means[m] == pytest.approx(process.level + weights @ (reward[own] - process.level))
        assert deviations[m] == pytest.approx(process.signal * np.sqrt(1 - weights @ k))


def test_noise_signal_and_level_maximise_the_marginal_likelihood():
    z, model, reward = draw_rows(80)
    process = SparseProcess(2, 2, 3)
    for _ in range(3):  # a step each
        process.fit(z, model, reward, METRIC, low=-1.0)

    def fit_at_noise(noise: float):
        covariance = matern(z * METRIC, z * METRIC) * (model == model[:, None]) + noise * np.eye(80)
        inverse = np.linalg.inv(covariance)
        level = (inverse @ reward).sum() / inverse.sum()
        variance = (reward - level) @ inverse @ (reward - level) / 80
        loss = 80 * np.log(variance) + np.linalg.slogdet(covariance)[1] + 0.5 * np.log(noise / 0.3) ** 2
        return loss, noise, np.sqrt(variance), (level - 1.0) / 2

    _, *expected = min(map(fit_at_noise, [0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0]))

    assert [process.noise, process.signal, process.level] == pytest.approx(expected)
    assert process.noise != 0.3


def test_deviations_that_are_left_out_change_no_choice():
    z, model, reward = draw_rows(60)
    process = SparseProcess(6, 6, 3)
    process.fit(z[:20], model[:20] + 2 * (np.arange(20) % 3), reward[:20], METRIC, low=0.0)
    left_out = 0

    for i in range(20, 60):
        scores = np.empty(6)
        deviations = np.zeros(6)
        predict_by_process(process.fields(), z[i : i + 1], scores)
        add_deviations(process.fields(), 2.0, deviations)
        predict_by_process(process.fields(), z[i : i + 1], scores)
        whole = scores + deviations
        add_deviations(process.fields(), 2.0, scores)
        assert scores.argmax() == whole.argmax()
        left_out += (scores < whole).sum()

    assert left_out > 0


@pytest.mark.parametrize("rivals", [False, True])
def test_values_shrink_along_the_path_and_follow_later_rewards(rivals):
    z, model, reward = draw_rows(121)
    forest = Forest(2, shrinkage=3.0, fewest=4, rivals=rivals)
    importance = forest.fit(z[:100], model[:100], reward[:100], 0.25, DRAWS)

    assert importance.argmin() == 2

    mean = reward[:100].mean()
    own = model[:, None] == np.arange(2)
    counts = own | (rivals & (reward > mean))[:, None]
    targets = np.where(own, reward[:, None], reward[:100][reward[:100] <= mean].mean())

    def value(node: int, inside, above, point, n: int):
        """The values at a point; the leaves have the first n rows, other nodes those of the fit."""
        is_leaf = forest.feature[node] < 0
        used = counts & (inside & (np.arange(121) < (n if is_leaf else 100)))[:, None]
        here = ((used * targets).sum(axis=0) + 3.0 * above) / (used.sum(axis=0) + 3.0)
        if is_leaf:
            return here
        assert inside[:100].sum() >= 4
        right = z[:, forest.feature[node]] > forest.cut[node]
        return value(node + forest.link[node] + right[point], inside & (right == right[point]), here, point, n)

    means = np.empty(2)
    for i in range(100, 121):
        predict_by_forest(forest.fields(), z[i : i + 1], means)
        if i % 10 == 0:
            assert means == pytest.approx(np.mean([value(root, z[:, 0] >= 0, 0.25, i, i) for root in forest.roots], 0))
        assert add_to_leaves(forest.fields(), z[i], model[i], reward[i]) == pytest.approx(means[model[i]])


@pytest.mark.parametrize("rivals", [False, True])
def test_split_is_the_best_of_four_random_cuts_and_importance_is_the_gain_beyond_noise(rivals, monkeypatch):
    monkeypatch.setattr(_forest, "MAX_NODES", 3)  # each tree has one split
    z, model, reward = draw_rows(60)
    forest = Forest(2, shrinkage=3.0, fewest=4, rivals=rivals)

    importance = forest.fit(z, model, reward, 0.25, DRAWS)

    is_played = model[:, None] == np.arange(2)
    is_counted = is_played | (rivals & (reward > reward.mean()))[:, None]
    targets = np.where(is_played, reward[:, None], reward[reward <= reward.mean()].mean())

    def sum_squared_errors(rows):
        samples = [targets[rows & is_counted[:, m], m] for m in range(2)]
        return sum(len(sample) * sample.var() for sample in samples if len(sample))

    root_error = sum_squared_errors(np.full(60, True))
    expected_importance = np.zeros(3)
    pairs_per_tree = 3 * 16  # room for 16 cuts in each node
    uniforms = Streams(3, 2).agent.uniforms(DRAWS.t, TREES * pairs_per_tree * 2)[:, DRAWS.lane]
    for root, pairs in zip(forest.roots, uniforms.reshape(TREES, pairs_per_tree, 2), strict=True):
        candidates = []
        for u_feature, u_cut in pairs[:4]:
            feature = int(3 * u_feature)
            cut = z[:, feature].min() + u_cut * np.ptp(z[:, feature])
            gain = root_error - sum_squared_errors(z[:, feature] <= cut) - sum_squared_errors(z[:, feature] > cut)
            candidates.append((gain, feature, cut))

        gain, feature, cut = max(candidates, key=lambda candidate: candidate[0])
        assert (forest.feature[root], forest.cut[root]) == pytest.approx((feature, cut), abs=1e-6)
        expected_importance[feature] += max(gain - 2 * root_error / 60, 0)

    assert importance == pytest.approx(expected_importance)


def test_metric_favours_important_features_and_gives_a_mean_squared_distance_of_4():
    z = draw_rows(40)[0] * [1.0, 0.3, 0.6]

    metric = _compute_metric(z, importance=np.array([4.0, 2.0, 0.0]))

    relative_importance = np.array([2.0, 1.0, 0.0])
    relative_variance = z.var(axis=0) / z.var(axis=0).mean()
    assert (metric / metric[2]) ** 2 == pytest.approx(1 + relative_importance / (relative_variance + 0.1))
    assert cdist(z * metric, z * metric, "sqeuclidean").mean() == pytest.approx(4)


def test_trees_differ_and_have_a_bounded_size(monkeypatch):
    monkeypatch.setattr(_forest, "MAX_NODES", 15)
    forest = Forest(2, shrinkage=1.0, fewest=2, rivals=False)
    forest.fit(*draw_rows(200), 0.0, DRAWS)

    assert len(forest.cut) == 15 * TREES
    assert len({*forest.cut[forest.roots]}) == TREES


def test_features_become_mid_ranks():
    random = np.random.default_rng(1)
    x = np.column_stack([random.lognormal(size=33), random.integers(2, size=33), np.ones(33)])
    experts = Experts(2, 2, 3)

    for i, row in enumerate(x):
        experts.make_room(i)
        remember(Lane(*experts.fields()), i + 1, row, i % 2, float(i), 0.0)
    experts.fit(33, 32.0, 0.0, np.ones(2), DRAWS.key, 0)
    ranks = (rankdata(x, axis=0) - 0.5) / 33

    assert experts.ranks(x) == pytest.approx(ranks)
    others = np.array([[-1e300, 0.5, 0.0], [1e300, 2.0, 2.0]])
    expected = [[0.5 / 33, np.unique(ranks[:, 1]).mean(), 0.5], [32.5 / 33, ranks[:, 1].max(), 0.5]]
    assert experts.ranks(others) == pytest.approx(np.array(expected))


def test_landmarks_are_drawn_where_the_stack_was_wrong():
    error = np.arange(4000) % 2 * 5.0
    first = _draw_landmark_order(error, DRAWS)[:300]

    assert (error[first] > 0).mean() == pytest.approx(2.3 / 2.6, abs=0.05)
