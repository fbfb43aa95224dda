"""LoRA-ML on linear tasks: the published setting, reference loops, batch independence and input checks."""

from __future__ import annotations

import pytest
import torch

from bandits.neural.errors import AdapterError, NumericalError, RangeError
from bandits.neural.methods.peft.linear_lora_ml import (
    fine_tune,
    fine_tuning_rank,
    least_squares,
    list_theory_warnings,
    lora_ml,
    standard_retraining,
)
from bandits.neural.methods.peft.linear_tasks import Statistics, draw_tasks, observe, population
from bandits.neural.noise import Noise

QUICK = {"outer": 150, "inner": 3}


def make_noise(stream: int, samples=range(3), seed=0) -> Noise:
    return Noise(seed, samples, dtype=torch.float64, salt=(stream,))


def squared_error(M, target):
    return (M - target).square().sum((-2, -1))


def make_problem(samples=range(3), *, d=10, k=1, tasks=3, n_train=5000):
    """Return the true tasks, the data of the training tasks, and the data of the new task."""
    truth = draw_tasks(make_noise(1, samples), d=d, k=k, tasks=tasks)
    data = observe(make_noise(2, samples), truth.targets[:, :-1], samples=n_train)
    new = observe(make_noise(3, samples), truth.targets[:, -1], samples=100)
    return truth, data, new


@pytest.mark.slow
def test_three_tasks_recover_the_base_and_beat_standard_retraining():
    """Published constants, but a third of the steps: later ones change nothing.

    Reference medians: 0.0017, 31.3, 0.0129 and |A - A*| = 0.0095.
    """
    seeds = range(5)
    truth, data, new = make_problem(seeds)

    base = lora_ml(data, make_noise(4, seeds), k=1, outer=1000)
    meta_learnt, _ = fine_tune(base.A, new, make_noise(5, seeds), rank=1)
    standard, _ = fine_tune(standard_retraining(data), new, make_noise(5, seeds), rank=1)

    target = truth.targets[:, -1]
    error = squared_error(meta_learnt, target)
    control_error = squared_error(standard, target)
    assert (control_error / error > 1000).all()
    assert ((error - 0.0019).abs() < 0.003).all()

    least_squares_error = squared_error(least_squares(new), target)
    base_error = (base.A - truth.A).square().sum((1, 2)).sqrt()
    result = [error, control_error, least_squares_error, base_error]
    for value, expected in zip(result, [0.0017, 31.3, 0.0129, 0.0095], strict=True):
        assert expected / 2 < value.median() < 2 * expected


@pytest.mark.slow
def test_after_two_tasks_rank_3k_is_needed_and_standard_retraining_is_as_good():
    seeds = range(5)
    truth, data, new = make_problem(seeds, tasks=2)
    assert fine_tuning_rank(k=1, tasks=2) == 3

    with pytest.warns(UserWarning, match="tasks=2: .* fine-tune at rank 3k = 3"):
        base = lora_ml(data, make_noise(4, seeds), k=1, outer=600)
    target = truth.targets[:, -1]
    error_at_rank = {
        rank: squared_error(fine_tune(base.A, new, make_noise(5, seeds), rank=rank)[0], target) for rank in (1, 3)
    }
    standard = squared_error(fine_tune(standard_retraining(data), new, make_noise(5, seeds), rank=3)[0], target)

    assert error_at_rank[1].mean() > 10 * error_at_rank[3].mean()
    assert 0.0116 / 2 < error_at_rank[3].median() < 2 * 0.0116
    assert 0.0062 / 2 < standard.median() < 2 * 0.0062


def test_best_of_several_restarts_is_kept():
    seeds = range(2)
    _, data, _ = make_problem(seeds, d=3)

    result = lora_ml(data, make_noise(4, seeds), k=1, restarts=4, **QUICK)

    assert result.loss.shape == (2, 4)
    assert result.loss.std(1).min() > 0

    kept_loss = data.loss(result.A[:, None] + result.U @ result.U.mT).sum(1)
    assert torch.allclose(kept_loss, result.loss.min(1).values)


def test_loss_from_statistics_is_the_loss_over_samples():
    X = make_noise(1).normal(7, 4)
    Y = make_noise(2).normal(7, 4)
    data = Statistics(X.mT @ X / 7, Y.mT @ X / 7, Y.square().sum((1, 2)) / 7)
    M = make_noise(3).normal(4, 4)
    expected = (Y - X @ M.mT).square().sum(2).mean(1) / 2

    assert torch.allclose(data.loss(M), expected)


def test_fine_tuning_step_matches_closed_form():
    data = Statistics(torch.tensor([[[2.0]]]), torch.tensor([[[3.0]]]), torch.zeros(1))
    stream = Noise(0, [0])
    u = (0.1 * stream.normal(1, 1)).item()
    v = (0.1 * stream.normal(1, 1)).item()

    M, path = fine_tune(torch.ones(1, 1, 1), data, Noise(0, [0]), rank=1, steps=1, lr=0.5, record=[0, 1])

    gradient = (1 + u * v) * 2 - 3
    assert path[0].item() == pytest.approx(1 + u * v)
    assert M.item() == path[1].item() == pytest.approx(1 + (u - 0.5 * gradient * v) * (v - 0.5 * gradient * u))


def test_lora_ml_matches_the_reference_loop():
    _, data, _ = make_problem(range(2), d=4)

    result = lora_ml(data, make_noise(4, range(2)), k=1, outer=3, inner=2, inner_lr=0.02, outer_lr=0.1, init=0.5)

    start = 0.5 * make_noise(4, range(2)).normal(1, 3, 4, 1)
    for b in range(2):
        A = torch.zeros(4, 4, dtype=torch.float64)
        U = list(start[b, 0])
        for _ in range(3):
            for t in range(3):
                for _ in range(2):
                    E = (A + U[t] @ U[t].T) @ data.S[b, t] - data.C[b, t]
                    U[t] = U[t] - 0.02 * (E + E.T) @ U[t]
            gradient = sum((A + U[t] @ U[t].T) @ data.S[b, t] - data.C[b, t] for t in range(3)) / 3
            A = A - 0.1 * gradient
        assert torch.allclose(result.A[b], A, atol=1e-12)
        assert torch.allclose(result.U[b], torch.stack(U), atol=1e-12)


def test_standard_retraining_is_least_squares_over_all_samples():
    X = make_noise(1).normal(2, 50, 4)
    Y = make_noise(2).normal(2, 50, 4)
    data = Statistics(X.mT @ X / 50, Y.mT @ X / 50, torch.zeros(3, 2))
    expected = torch.linalg.lstsq(X.flatten(1, 2), Y.flatten(1, 2)).solution.mT

    assert torch.allclose(standard_retraining(data), expected)


@pytest.mark.slow
def test_lora_ml_is_within_noise_of_standard_retraining_on_identical_tasks():
    truth, _, new = make_problem(range(3), d=6)
    targets = truth.targets[:, -1:].expand(-1, 3, -1, -1)

    base = lora_ml(population(targets), make_noise(4), k=1, outer=600)
    meta_learnt, _ = fine_tune(base.A, new, make_noise(5), rank=1)
    standard, _ = fine_tune(standard_retraining(population(targets)), new, make_noise(5), rank=1)

    excess = squared_error(meta_learnt, targets[:, 0]) - squared_error(standard, targets[:, 0])
    assert (excess < 0.1**2 * 11 / 100 * 3).all()  # three times what rank-1 least squares costs at n = 100


@pytest.mark.parametrize("k", [1, 2])
def test_residual_of_standard_retraining_has_rank_k_times_tasks_plus_one(k):
    """With infinite data the residual is U_new U_new^T - (1/T) sum_t U_t U_t^T. Here T = 3."""
    truth = draw_tasks(make_noise(1), k=k)

    residual = truth.targets[:, -1] - standard_retraining(population(truth.targets[:, :-1]))

    low_rank_parts = truth.U @ truth.U.mT
    assert torch.allclose(residual, low_rank_parts[:, -1] - low_rank_parts[:, :-1].mean(1), atol=1e-9)
    assert (torch.linalg.matrix_rank(residual, rtol=1e-9) == 4 * k).all()


def test_least_squares_error_matches_closed_form():
    """noise_std^2 d^2 / (n - d - 1) in expectation, exactly: the inputs are Gaussian."""
    seeds = range(400)
    target = draw_tasks(make_noise(1, seeds)).targets[:, -1]

    error = squared_error(least_squares(observe(make_noise(2, seeds), target, samples=100)), target)

    assert error.mean().item() == pytest.approx(0.1**2 * 10**2 / (100 - 10 - 1), abs=4 * error.std().item() / 20)


@pytest.mark.parametrize("samples", [[1], [0, 1, 2], [4, 1, 0, 2, 3, 5, 6, 7]])
def test_replication_does_not_depend_on_the_batch(samples):
    def train_replication_1(samples):
        _, data, new = make_problem(samples, d=5, n_train=1500)
        base = lora_ml(data, make_noise(4, samples), k=1, restarts=2, **QUICK)
        return fine_tune(base.A, new, make_noise(5, samples), rank=1, steps=100)[0][list(samples).index(1)]

    assert (train_replication_1(samples) - train_replication_1([1, 9])).abs().max() < 1e-5


def test_theory_warnings_name_too_few_tasks_or_dimensions():
    assert list_theory_warnings(d=10, k=1, tasks=3) == []
    assert "use at least 3 tasks" in list_theory_warnings(d=10, k=1, tasks=1)[0]

    (warning,) = list_theory_warnings(d=5, k=2, tasks=3)
    assert "d=5" in warning
    assert "3k = 6" in warning


def test_divergence_error_names_the_sample():
    _, data, _ = make_problem(range(2))

    with pytest.raises(NumericalError, match=r"diverged in sample 0.*inner_lr"):
        lora_ml(data, make_noise(4, range(2)), k=1, inner_lr=10.0, outer=20)


def defer_lora_ml(data, **parameters):
    return lambda: lora_ml(data, make_noise(4), **{"k": 1, **QUICK, **parameters})


def test_bad_input_is_refused_in_one_line_that_names_the_field():
    truth, data, new = make_problem()
    with_nan = Statistics(data.S, data.C.clone(), data.power)
    with_nan.C[1, 0, 2, 3] = torch.nan
    no_tasks = Statistics(data.S[:, :0], data.C[:, :0], data.power[:, :0])
    cases = {
        "k must lie between 1 and 10": defer_lora_ml(data, k=0),
        "k .*1 and 10": defer_lora_ml(data, k=11),
        "inner_lr .*positive and finite, got -1": defer_lora_ml(data, inner_lr=-1),
        "outer_lr .*positive and finite": defer_lora_ml(data, outer_lr=float("nan")),
        "init .*positive and finite": defer_lora_ml(data, init=0),
        "restarts .*least 1": defer_lora_ml(data, restarts=0),
        r"C\[1, 0, 2, 3\] = nan is not finite": defer_lora_ml(with_nan),
        "tasks .*least 1, got 0": defer_lora_ml(no_tasks),
        "rank must lie between 1 and 10": lambda: fine_tune(data.C[:, 0], new, make_noise(5), rank=0),
        "lr must be": lambda: fine_tune(data.C[:, 0], new, make_noise(5), rank=1, lr=0),
        "init must be ": lambda: fine_tune(data.C[:, 0], new, make_noise(5), rank=1, init=0.0),
        "the first axis is the batch": lambda: fine_tune(data.C[:2, 0], new, make_noise(5), rank=1),
        "tasks must be": lambda: draw_tasks(make_noise(1), tasks=0),
        "samples must be": lambda: observe(make_noise(1), truth.targets, samples=0),
        "noise_std .*least 0": lambda: observe(make_noise(1), truth.targets, samples=9, noise_std=-0.1),
        "samples: too few": lambda: least_squares(observe(make_noise(1), truth.targets, samples=9)),
        "noise is for 2 replications": lambda: lora_ml(data, make_noise(4, range(2)), k=1, **QUICK),
    }

    for message, call in cases.items():
        with pytest.raises(ValueError, match=message) as caught:
            call()
        assert "\n" not in str(caught.value)

    with pytest.raises(AdapterError):
        defer_lora_ml(data, k=0)()
    with pytest.raises(RangeError):
        defer_lora_ml(with_nan)()
