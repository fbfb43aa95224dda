"""One round of multi-task learning: the expected step in closed form, and which directions it finds."""

from __future__ import annotations

import math

import pytest
import torch

from bandits import trial
from bandits.neural.experiment import TrialCell
from bandits.neural.methods.representations.multitask_relu import PENALTIES, alignment, learn_features, probe
from bandits.neural.noise import Noise
from bandits.neural.trials.job import TrialJob

pytestmark = pytest.mark.slow

F64 = torch.float64


def noise(salt="x"):
    return Noise(0, [0], dtype=F64, salt=(salt,))


def test_the_step_of_one_feature_is_the_closed_form():
    """W = (0.6, 0.8, 0) and labels sign(x1): G = (0.6 / (2 pi), 0, 0)."""
    draws = noise()

    def draw():
        x = draws.normal(2_000_000, 3)
        return x, x[..., 0].sign()

    G = learn_features(torch.tensor([[[0.6, 0.8, 0.0]]], dtype=F64), [draw])
    assert G[0, 0].tolist() == pytest.approx([0.6 / (2 * math.pi), 0, 0], abs=5e-4)


def step(tasks, samples, d=50):
    """The step on tasks sign(theta.z), its expectation W S / 4, and the hidden coordinates."""
    draws, theta = noise(), torch.nn.functional.normalize(noise("theta").normal(tasks, 3)[0], dim=-1)
    M = torch.linalg.qr(noise("hidden").normal(d, 3))[0].mT
    W = noise("weights").normal(100, d) / d**0.5

    def draw(i):
        x = draws.normal(samples, d)
        return x, (x @ M.mT @ theta[i]).sign()

    m = math.sqrt(2 / math.pi) * theta @ M[0]
    return learn_features(W, [lambda i=i: draw(i) for i in range(tasks)]), W @ (m.T @ m / tasks) / 4, M


def test_one_task_teaches_one_direction_and_many_teach_all():
    one, _, M = step(tasks=1, samples=4000)
    many, expected, _ = step(tasks=50, samples=4000)
    first, second = (torch.linalg.svdvals(G @ M.mT)[0] for G in (one, many))
    assert first[1] / first[0] < 0.05
    assert second[2] / second[0] > 0.3
    assert torch.linalg.matrix_norm(many - expected) < 0.1 * torch.linalg.matrix_norm(expected)
    assert float(alignment(many, M)) > 8


def test_the_head_is_ridge_regression_with_the_penalty_of_the_least_error_on_samples_left_out():
    H, y = noise().normal(12, 5)[0], noise("y").normal(12, 1)[0]

    def ridge(rows, penalty):
        return torch.linalg.solve(H[rows].T @ H[rows] + penalty * torch.eye(5, dtype=F64), H[rows].T @ y[rows])

    every = list(range(12))
    errors = {
        penalty: sum(float((H[i] @ ridge([j for j in every if j != i], penalty) - y[i]) ** 2) for i in every)
        for penalty in PENALTIES
    }
    expected = H @ ridge(every, min(errors, key=errors.get))
    assert torch.allclose(probe(H[None], y[None], H[None])[0], expected)


def logged(name, metric="accuracy", **parameters):
    rows = TrialJob(TrialCell(trial(name, **parameters), 1, 3)).run(0, 3).rows.to_pandas()
    return rows[rows["metric"] == metric]["value"]


def accuracy(name, **parameters):
    return logged(name, **parameters).mean()


@pytest.mark.parametrize(("tasks", "shown"), [(1, 1), (2, 2), (20, 3)])
def test_each_task_shows_a_direction_until_all_are_known(tasks, shown):
    """Two tasks that are nearly alike show one, as they do in a replication here."""
    directions = logged("multitask_directions", "directions", dimension=10, tasks=tasks, samples=300)
    assert directions.max() == shown
    assert directions.median() == shown


def test_features_of_many_tasks_serve_a_new_one_like_the_hidden_coordinates():
    small = {"dimension": 30, "tasks": 30}
    by_method = {m: accuracy("multitask_directions", method=m, **small) for m in ("multitask", "random", "oracle")}
    assert by_method["multitask"] > max(by_method["oracle"] - 0.05, by_method["random"] + 0.25)


def test_on_images_they_serve_a_new_task_on_the_same_digits():
    assert accuracy("multitask_digits", tasks=20, samples=300) > accuracy("multitask_digits", method="random") + 0.05
