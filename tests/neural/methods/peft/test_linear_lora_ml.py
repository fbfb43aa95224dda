"""LoRA-ML on linear tasks: the published setting at its measured numbers, and what must hold of any batch."""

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


def noise(stream: int, samples=range(3), seed=0) -> Noise:
    return Noise(seed, samples, dtype=torch.float64, salt=(stream,))


def squared_error(M, target):
    return (M - target).square().sum((-2, -1))


def setting(samples=range(3), *, d=10, k=1, tasks=3, n_train=5000):
    truth = draw_tasks(noise(1, samples), d=d, k=k, tasks=tasks)
    data = observe(noise(2, samples), truth.targets[:, :-1], samples=n_train)
    new = observe(noise(3, samples), truth.targets[:, -1], samples=100)
    return truth, data, new


@pytest.mark.slow
def test_three_tasks_recover_the_base_and_beat_standard_retraining():
    """Published constants, but a third of the steps: later ones change nothing.

    Reference medians: 0.0017, 31.3, 0.0129 and |A - A*| = 0.0095.
    """
    seeds = range(5)
    truth, data, new = setting(seeds)
    base = lora_ml(data, noise(4, seeds), k=1, outer=1000)
    ours, _ = fine_tune(base.A, new, noise(5, seeds), rank=1)
    standard, _ = fine_tune(standard_retraining(data), new, noise(5, seeds), rank=1)
    target = truth.targets[:, -1]
    error, control = squared_error(ours, target), squared_error(standard, target)
    assert (control / error > 1000).all()
    assert ((error - 0.0019).abs() < 0.003).all()
    result = [error, control, squared_error(least_squares(new), target), (base.A - truth.A).square().sum((1, 2)).sqrt()]
    for value, expected in zip(result, [0.0017, 31.3, 0.0129, 0.0095], strict=True):
        assert expected / 2 < value.median() < 2 * expected


@pytest.mark.slow
def test_after_two_tasks_rank_3k_is_needed_and_standard_retraining_is_as_good():
    seeds = range(5)
    truth, data, new = setting(seeds, tasks=2)
    assert fine_tuning_rank(k=1, tasks=2) == 3
    with pytest.warns(UserWarning, match="tasks=2: .* fine-tune at rank 3k = 3"):
        base = lora_ml(data, noise(4, seeds), k=1, outer=600)
    target = truth.targets[:, -1]
    at = {rank: squared_error(fine_tune(base.A, new, noise(5, seeds), rank=rank)[0], target) for rank in (1, 3)}
    standard = squared_error(fine_tune(standard_retraining(data), new, noise(5, seeds), rank=3)[0], target)
    assert at[1].mean() > 10 * at[3].mean()
    assert 0.0116 / 2 < at[3].median() < 2 * 0.0116
    assert 0.0062 / 2 < standard.median() < 2 * 0.0062


def test_the_best_of_several_restarts_is_kept():
    seeds = range(2)
    _, data, _ = setting(seeds, d=3)
    result = lora_ml(data, noise(4, seeds), k=1, restarts=4, **QUICK)
    assert result.loss.shape == (2, 4)
    assert result.loss.std(1).min() > 0
    again = data.loss(result.A[:, None] + result.U @ result.U.mT).sum(1)
    assert torch.allclose(again, result.loss.min(1).values)


def test_loss_from_statistics_is_the_loss_over_samples():
    X, Y = noise(1).normal(7, 4), noise(2).normal(7, 4)
    data = Statistics(X.mT @ X / 7, Y.mT @ X / 7, Y.square().sum((1, 2)) / 7)
    M = noise(3).normal(4, 4)
    expected = (Y - X @ M.mT).square().sum(2).mean(1) / 2
    assert torch.allclose(data.loss(M), expected)


def test_fine_tuning_takes_the_step_by_hand():
    data = Statistics(torch.tensor([[[2.0]]]), torch.tensor([[[3.0]]]), torch.zeros(1))
    stream = Noise(0, [0])
    u, v = (0.1 * stream.normal(1, 1)).item(), (0.1 * stream.normal(1, 1)).item()
    M, path = fine_tune(torch.ones(1, 1, 1), data, Noise(0, [0]), rank=1, steps=1, lr=0.5, record=[0, 1])
    e = (1 + u * v) * 2 - 3
    assert path[0].item() == pytest.approx(1 + u * v)
    assert M.item() == path[1].item() == pytest.approx(1 + (u - 0.5 * e * v) * (v - 0.5 * e * u))


def test_retraining_is_the_loop_over_replications_tasks_and_steps():
    _, data, _ = setting(range(2), d=4)
    result = lora_ml(data, noise(4, range(2)), k=1, outer=3, inner=2, inner_lr=0.02, outer_lr=0.1, init=0.5)
    start = 0.5 * noise(4, range(2)).normal(1, 3, 4, 1)
    for b in range(2):
        A, U = torch.zeros(4, 4, dtype=torch.float64), list(start[b, 0])
        for _ in range(3):
            for t in range(3):
                for _ in range(2):
                    E = (A + U[t] @ U[t].T) @ data.S[b, t] - data.C[b, t]
                    U[t] = U[t] - 0.02 * (E + E.T) @ U[t]
            A = A - 0.1 * sum((A + U[t] @ U[t].T) @ data.S[b, t] - data.C[b, t] for t in range(3)) / 3
        assert torch.allclose(result.A[b], A, atol=1e-12)
        assert torch.allclose(result.U[b], torch.stack(U), atol=1e-12)


def test_standard_retraining_is_least_squares_over_all_samples():
    X, Y = noise(1).normal(2, 50, 4), noise(2).normal(2, 50, 4)
    data = Statistics(X.mT @ X / 50, Y.mT @ X / 50, torch.zeros(3, 2))
    expected = torch.linalg.lstsq(X.flatten(1, 2), Y.flatten(1, 2)).solution.mT
    assert torch.allclose(standard_retraining(data), expected)


@pytest.mark.slow
def test_identical_tasks_leave_standard_retraining_optimal_and_ours_no_worse_than_noise():
    truth, _, new = setting(range(3), d=6)
    same = truth.targets[:, -1:].expand(-1, 3, -1, -1)
    base = lora_ml(population(same), noise(4), k=1, outer=600)
    ours, _ = fine_tune(base.A, new, noise(5), rank=1)
    standard, _ = fine_tune(standard_retraining(population(same)), new, noise(5), rank=1)
    excess = squared_error(ours, same[:, 0]) - squared_error(standard, same[:, 0])
    assert (excess < 0.1**2 * 11 / 100 * 3).all()  # three times what rank-1 least squares costs at n = 100


@pytest.mark.parametrize("k", [1, 2])
def test_standard_retraining_leaves_a_new_task_more_than_its_own_rank(k):
    """With infinite data U_new U_new^T - (1/T) sum_t U_t U_t^T, of rank k (T + 1); its own part has rank k."""
    truth = draw_tasks(noise(1), k=k)
    residual = truth.targets[:, -1] - standard_retraining(population(truth.targets[:, :-1]))
    own = truth.U @ truth.U.mT
    assert torch.allclose(residual, own[:, -1] - own[:, :-1].mean(1), atol=1e-9)
    assert (torch.linalg.matrix_rank(residual, rtol=1e-9) == 4 * k).all()


def test_least_squares_costs_what_the_formula_says():
    """noise_std^2 d^2 / (n - d - 1) in expectation, exactly: the inputs are Gaussian."""
    seeds = range(400)
    target = draw_tasks(noise(1, seeds)).targets[:, -1]
    error = squared_error(least_squares(observe(noise(2, seeds), target, samples=100)), target)
    assert error.mean().item() == pytest.approx(0.1**2 * 10**2 / (100 - 10 - 1), abs=4 * error.std().item() / 20)


@pytest.mark.parametrize("samples", [[1], [0, 1, 2], [4, 1, 0, 2, 3, 5, 6, 7]])
def test_a_replication_does_not_depend_on_its_batch(samples):
    def play(samples):
        _, data, new = setting(samples, d=5, n_train=1500)
        base = lora_ml(data, noise(4, samples), k=1, restarts=2, **QUICK)
        return fine_tune(base.A, new, noise(5, samples), rank=1, steps=100)[0][list(samples).index(1)]

    assert (play(samples) - play([1, 9])).abs().max() < 1e-5


def test_remarks_say_where_recovery_is_not_promised():
    assert list_theory_warnings(d=10, k=1, tasks=3) == []
    assert "use at least 3 tasks" in list_theory_warnings(d=10, k=1, tasks=1)[0]
    (remark,) = list_theory_warnings(d=5, k=2, tasks=3)
    assert "d=5" in remark and "3k = 6" in remark


def test_what_diverges_says_so_and_names_the_sample():
    _, data, _ = setting(range(2))
    with pytest.raises(NumericalError, match=r"diverged in sample 0.*inner_lr"):
        lora_ml(data, noise(4, range(2)), k=1, inner_lr=10.0, outer=20)


def wrong(data, **parameters):
    return lambda: lora_ml(data, noise(4), **{"k": 1, **QUICK, **parameters})


def test_bad_input_is_refused_in_one_line_that_names_the_field():
    truth, data, new = setting()
    nan = Statistics(data.S, data.C.clone(), data.power)
    nan.C[1, 0, 2, 3] = torch.nan
    none = Statistics(data.S[:, :0], data.C[:, :0], data.power[:, :0])
    cases = {
        "k must lie between 1 and 10": wrong(data, k=0),
        "k .*1 and 10": wrong(data, k=11),
        "inner_lr .*positive and finite, got -1": wrong(data, inner_lr=-1),
        "outer_lr .*positive and finite": wrong(data, outer_lr=float("nan")),
        "init .*positive and finite": wrong(data, init=0),
        "restarts .*least 1": wrong(data, restarts=0),
        r"C\[1, 0, 2, 3\] = nan is not finite": wrong(nan),
        "tasks .*least 1, got 0": wrong(none),
        "rank must lie between 1 and 10": lambda: fine_tune(data.C[:, 0], new, noise(5), rank=0),
        "lr must be": lambda: fine_tune(data.C[:, 0], new, noise(5), rank=1, lr=0),
        "init must be ": lambda: fine_tune(data.C[:, 0], new, noise(5), rank=1, init=0.0),
        "the first axis is the batch": lambda: fine_tune(data.C[:2, 0], new, noise(5), rank=1),
        "tasks must be": lambda: draw_tasks(noise(1), tasks=0),
        "samples must be": lambda: observe(noise(1), truth.targets, samples=0),
        "noise_std .*least 0": lambda: observe(noise(1), truth.targets, samples=9, noise_std=-0.1),
        "samples: too few": lambda: least_squares(observe(noise(1), truth.targets, samples=9)),
        "noise is for 2 replications": lambda: lora_ml(data, noise(4, range(2)), k=1, **QUICK),
    }
    for message, call in cases.items():
        with pytest.raises(ValueError, match=message) as caught:
            call()
        assert "\n" not in str(caught.value)
    with pytest.raises(AdapterError):
        wrong(data, k=0)()
    with pytest.raises(RangeError):
        wrong(nan)()
