"""The window of softmax attention in in-context regression: closed forms, learnt windows, and linear attention."""

from __future__ import annotations

import numpy as np
import pytest
import torch

from bandits import trial
from bandits.neural.experiment import TrialCell
from bandits.neural.methods.attention.contexts import draw_contexts, subspace
from bandits.neural.methods.attention.controls import cross_validated, least_squares
from bandits.neural.methods.attention.window import SoftmaxAttention, Window, projection_error
from bandits.neural.methods.attention.window_theory import best_kappa, compute_resultant_length, exponent, variance
from bandits.neural.noise import Noise
from bandits.neural.trials.job import TrialJob

pytestmark = pytest.mark.slow

F64 = torch.float64


def make_noise(samples=1, salt="contexts"):
    return Noise(0, range(samples), dtype=F64, salt=(salt,))


@pytest.mark.parametrize(
    ("d", "kappa", "value"),
    [(3, 1, 0.3130352855), (3, 2, 0.5373147207), (3, 5, 0.8000908040), (2, 2, 0.6977746580), (5, 10, 0.8111111061)],
)
def test_attention_flattens_a_slope_by_the_bessel_ratio(d, kappa, value):
    assert compute_resultant_length(d, kappa) == pytest.approx(value, abs=1e-9)


def test_long_context_is_flattened_and_averaged_as_the_closed_forms_say():
    x = torch.nn.functional.normalize(make_noise().normal(1, 100_000, 3), dim=-1)
    weights = torch.softmax(2 * x[0, 0, :, 0], 0)

    assert float(weights @ x[0, 0, :, 0]) == pytest.approx(compute_resultant_length(3, 2), abs=0.01)
    assert 100_000 * float(weights.square().sum()) == pytest.approx(variance(3, 2), rel=0.01)
    assert variance(3, 2) == pytest.approx(2 / np.tanh(2), abs=1e-9)  # kappa coth kappa where d = 3


@pytest.mark.parametrize(
    ("examples", "lipschitz", "noise_std", "kappa"),
    [(200, 1, 1, 3.493), (200, 1, 0.3, 7.904), (200, 3, 0.3, 16.44), (1000, 1, 0.3, 13.52), (1000, 10, 0.3, 62.74)],
)
def test_best_kappa_matches_known_values_and_the_asymptotic_exponent(examples, lipschitz, noise_std, kappa):
    setting = {"d": 3, "lipschitz": lipschitz, "noise_std": noise_std}
    digits = 3 if kappa < 10 else 2

    assert round(best_kappa(examples=examples, **setting), digits) == kappa

    slope = np.log(best_kappa(examples=10**8, **setting) / best_kappa(examples=10**7, **setting)) / np.log(10)
    assert slope == pytest.approx(exponent(3), abs=0.01)


@pytest.mark.parametrize(
    ("examples", "lipschitz", "noise_std", "affine", "relu"),
    [(20, 1, 0.1, 5.48, 5.48), (100, 0.3, 0.1, 5.48, 5.48), (100, 3, 0.1, 11.34, 11.34), (100, 1, 1, 2.65, 1.84)],
)
def test_empirical_best_window_matches_known_values(examples, lipschitz, noise_std, affine, relu):
    """Errors are means of 2400 contexts in five dimensions. The tolerance is one step of the grid."""
    grid = 5.48 * 1.2 ** np.arange(-8.0, 7)

    for function, expected in {"affine": affine, "relu": relu}.items():
        x, y, q, target = draw_contexts(
            make_noise(),
            2400,
            function=function,
            examples=examples,
            basis=torch.eye(5, dtype=F64)[None],
            lipschitz=lipschitz,
            noise_std=noise_std,
        )
        similarity = torch.einsum("bcnd,bcd->bcn", x, q)
        predictions = [((kappa * similarity).softmax(-1) * y).sum(-1) for kappa in grid]
        errors = [float((prediction - target).square().mean()) for prediction in predictions]
        assert 1 / 1.21 < grid[np.argmin(errors)] / expected < 1.21


def learn_kappa(lipschitz, noise_std):
    parameters = {"lipschitz": lipschitz, "noise_std": noise_std, "examples": 50, "contexts": 32, "steps": 120}
    rows = TrialJob(TrialCell(trial("attention_window", **parameters), 1, 2)).run(0, 2).rows.to_pandas()
    return rows[rows["metric"] == "kappa"]["value"].to_numpy()


def test_learnt_window_is_the_best_one_and_depends_on_steepness_over_noise():
    for lipschitz in (1.0, 4.0):
        best = best_kappa(d=3, examples=50, lipschitz=lipschitz, noise_std=1.0)
        assert learn_kappa(lipschitz, 1.0) == pytest.approx(best, rel=0.1)

    assert learn_kappa(4.0, 1.0) == pytest.approx(learn_kappa(1.0, 0.25), rel=1e-3)


def test_prediction_is_equivariant_under_affine_maps_of_labels():
    basis = torch.eye(3, dtype=F64)[None]

    x, y, q, target = draw_contexts(
        make_noise(), 50, function="relu", examples=20, basis=basis, lipschitz=1.0, noise_std=0.1
    )

    layer = Window().double()
    small, large = (
        layer(x[0], scale * y[0] + shift, q[0]) - scale * target[0] - shift for scale, shift in ((1, 0), (10, 3))
    )
    assert (large.square().sum() / small.square().sum()).item() == pytest.approx(100, rel=1e-12)
    assert torch.allclose(SoftmaxAttention(3).double()(x[0], y[0], q[0]), layer(x[0], y[0], q[0]))


def run_regression(method, data):
    cell = TrialCell(trial("attention_regression", method=method, data=data, contexts=32, steps=150), 1, 2)
    rows = TrialJob(cell).run(0, 2).rows.to_pandas()
    return rows.groupby("metric")["value"].mean()


def test_linear_attention_wins_on_linear_functions_and_fails_on_cosines():
    """On lines 0.0044 against 0.0093 of 0.1, on cosines 0.57 against 0.10 of 0.16."""
    softmax, linear = (run_regression(method, "linear") for method in ("softmax", "linear"))

    assert 0.03 < linear["unexplained"] < 0.07 < softmax["unexplained"] < 0.13
    assert softmax["projection_error"] < 0.25
    assert (
        run_regression("softmax", "cosine")["unexplained"] < 0.8 < 2 < run_regression("linear", "cosine")["unexplained"]
    )


def test_projection_error_is_one_for_the_identity_and_zero_for_the_projector():
    basis = subspace(make_noise(2), 5, 2)

    assert projection_error(torch.eye(5, dtype=F64).expand(2, 5, 5), basis) == pytest.approx(1)
    assert projection_error(basis @ basis.mT, basis).max() < 1e-12


def test_controls_fit_noiseless_affine_functions():
    basis = torch.eye(3, dtype=F64)[None]
    line = draw_contexts(make_noise(), 50, function="affine", examples=50, basis=basis, lipschitz=1.0, noise_std=0.0)

    assert (least_squares(line) - line.target).abs().max() < 1e-5
    assert (cross_validated(line) - line.target).square().mean() < 0.1 * line.target.var()
