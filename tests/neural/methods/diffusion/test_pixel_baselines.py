"""DPS, MCG, DDRM and the controls on pixels, against loops written out coordinate by coordinate."""

from __future__ import annotations

import math

import pytest
import torch
from neural_models import SD, mixture_eps, noise, tensor

from bandits.errors import BadParameter
from bandits.neural.methods.diffusion.inverse.controls import codec_ceiling, zero_fill
from bandits.neural.methods.diffusion.inverse.ddrm import ddrm
from bandits.neural.methods.diffusion.inverse.degradations import random_mask
from bandits.neural.methods.diffusion.inverse.dps import dps
from bandits.neural.methods.diffusion.inverse.mcg import mcg
from bandits.neural.methods.diffusion.inverse.operators import AveragePool, Inpainting, Matrix
from bandits.neural.methods.diffusion.models.analytic import GaussianEps, LinearCodec
from bandits.neural.pipelines.schedule import linear, tweedie

MODEL = mixture_eps(size=4)
X = tensor([[0.3, -0.5, 0.2, 0.1], [-0.9, -0.4, 0.0, 0.4]])
A = tensor([[2.0, 1.0, 0.0, 0.5], [0.0, 0.3, -0.2, 0.1]])


def test_dps_matches_the_reference_loop():
    """x_p = DDIM step - omega grad ||y - A xhat0||, with the gradient by finite differences."""
    operator = Matrix(A)
    steps = 3
    y = operator.A(X)
    x = noise(0, 1).normal(4)

    run = dps(MODEL, operator, y, noise(0, 1), SD, steps=steps, omega=0.7, clip=False)

    for t, earlier in SD.steps(steps):
        alpha = SD.alpha(t)
        alpha_prev = SD.alpha(earlier)
        index = torch.full((2,), t)

        def misfit(x, alpha=alpha, index=index):
            return (operator.A(tweedie(x, MODEL.eps(x, index), alpha)) - y).norm(dim=1)

        offsets = 1e-6 * torch.eye(4, dtype=torch.float64)
        gradient = torch.stack([(misfit(x + offset) - misfit(x - offset)) / 2e-6 for offset in offsets], 1)
        eps = MODEL.eps(x, index)
        unguided = math.sqrt(alpha_prev) * tweedie(x, eps, alpha) + math.sqrt(1 - alpha_prev) * eps
        x = unguided - 0.7 * gradient

    assert torch.allclose(run.x, x, atol=1e-6)


def run_reference_ddrm(y, sigma_y, eta, eta_b, steps):
    """Run DDRM coordinate by coordinate in the singular basis V; noise is drawn on pixels and rotated to V."""
    U, s, Vt = torch.linalg.svd(A)
    s = [*s.tolist(), 0.0, 0.0]
    draws = noise(0, 1)
    y_bar = torch.zeros(2, 4, dtype=torch.float64)
    y_bar[:, :2] = (y @ U) / tensor(s[:2])

    def sigma(t):
        return math.sqrt((1 - SD.alpha(t)) / SD.alpha(t))

    times = SD.steps(steps)
    xi = draws.normal(4) @ Vt.T
    x = torch.zeros(2, 4, dtype=torch.float64)
    sigma_max = sigma(times[0][0])
    for i in range(4):
        if s[i] > 0 and sigma_max >= sigma_y / s[i]:
            x[:, i] = y_bar[:, i] + math.sqrt(sigma_max**2 - sigma_y**2 / s[i] ** 2) * xi[:, i]
        else:
            x[:, i] = sigma_max * xi[:, i]

    for t, earlier in times:
        z = math.sqrt(SD.alpha(t)) * x @ Vt
        x0 = tweedie(z, MODEL.eps(z, torch.full((2,), t)), SD.alpha(t)) @ Vt.T
        xi = draws.normal(4) @ Vt.T
        x_prev = torch.zeros_like(x)
        sigma_t = sigma(t)
        sigma_prev = sigma(earlier)

        for i in range(4):
            if s[i] == 0:  # not measured
                direction = (x[:, i] - x0[:, i]) / sigma_t
                mean = x0[:, i] + math.sqrt(1 - eta**2) * sigma_prev * direction
                sd = eta * sigma_prev
            elif sigma_prev < sigma_y / s[i]:  # the measurement is noisier than the state
                direction = (y_bar[:, i] - x0[:, i]) / (sigma_y / s[i])
                mean = x0[:, i] + math.sqrt(1 - eta**2) * sigma_prev * direction
                sd = eta * sigma_prev
            else:
                mean = (1 - eta_b) * x0[:, i] + eta_b * y_bar[:, i]
                sd = math.sqrt(sigma_prev**2 - eta_b**2 * sigma_y**2 / s[i] ** 2)
            x_prev[:, i] = mean + sd * xi[:, i]
        x = x_prev
    return math.sqrt(SD.final_alpha) * x @ Vt


@pytest.mark.parametrize(
    ("sigma_y", "eta", "eta_b"), [(0.0, 0.85, 1.0), (0.3, 0.85, 1.0), (0.3, 0.5, 0.7), (5.0, 1.0, 1.0)]
)
def test_ddrm_matches_the_reference_in_the_singular_basis(sigma_y, eta, eta_b):
    operator = Matrix(A)
    y = operator.A(X) + sigma_y * noise(0, 1, seed=5).normal(2)

    run = ddrm(MODEL, operator, y, noise(0, 1), SD, sigma_y=sigma_y, eta=eta, eta_b=eta_b, steps=8)

    assert torch.allclose(run.x, run_reference_ddrm(y, sigma_y, eta, eta_b, 8), atol=1e-8)
    assert (run.forward, run.backward) == (8, 0)


def test_ddrm_reproduces_a_noiseless_measurement():
    """The last step ends at alpha = 1, where no noise is left."""
    model = mixture_eps(linear(), size=4)
    operator = Matrix(A)
    y = operator.A(X)

    run = ddrm(model, operator, y, noise(0, 1), linear())

    assert torch.allclose(operator.A(run.x), y, atol=1e-9)


def test_mcg_ends_on_the_measurement_where_no_noise_is_left():
    schedule = linear()
    shape = (1, 2, 2)
    model = mixture_eps(schedule, size=4)
    x = X.view(2, *shape)

    for operator in (Inpainting(random_mask(noise(0, 1), shape, 0.5, 0.5), shape), AveragePool(2, shape)):
        y = operator.A(x)
        run = mcg(model, operator, y, noise(0, 1), schedule, steps=20, omega=0.3)
        assert torch.allclose(operator.A(run.x), y, atol=1e-12)
        plain = dps(model, operator, y, noise(0, 1), schedule, steps=20, omega=0.3)
        assert not torch.allclose(operator.A(plain.x), y, atol=1e-3)


def test_mcg_overwrites_observed_entries_with_the_noised_measurement():
    """One step from N(0, I) with omega = 0: observed entries are sqrt(p) y + sqrt(1 - p) xi; the rest follow DDIM."""
    schedule = SD
    model = GaussianEps(torch.zeros(4).double(), torch.eye(4).double(), schedule)
    operator = Matrix(torch.eye(4, dtype=torch.float64)[:2])
    y = operator.A(X)
    draws = noise(0, 1)

    run = mcg(model, operator, y, noise(0, 1), schedule, steps=1, omega=0.0)

    z = draws.normal(4)
    xi = draws.normal(4)
    a = schedule.alpha(0)
    p = schedule.final_alpha
    expected = (math.sqrt(a * p) + math.sqrt((1 - a) * (1 - p))) * z
    expected[:, :2] = math.sqrt(p) * y + math.sqrt(1 - p) * xi[:, :2]
    assert torch.allclose(run.x, expected, atol=1e-12)


def test_mcg_with_the_adjoint_misses_a_pooled_measurement():
    operator = AveragePool(2, (1, 2, 2))
    schedule = linear()
    y = operator.A(X.view(2, 1, 2, 2))

    run = mcg(mixture_eps(schedule, size=4), operator, y, noise(0, 1), schedule, steps=10, projection="adjoint")

    assert run.flags["projection"] == "adjoint"
    assert not torch.allclose(operator.A(run.x), y, atol=1e-3)


def test_zero_fill_and_codec_ceiling_match_closed_forms():
    operator = AveragePool(2, (1, 2, 2))
    x = X.view(2, 1, 2, 2)
    y = operator.A(x)

    assert torch.allclose(zero_fill(operator, y).x, y.expand(2, 1, 2, 2) / 4)
    assert torch.allclose(zero_fill(operator, y, projection="pinv").x, y.expand(2, 1, 2, 2))

    codec = LinearCodec(torch.eye(4, dtype=torch.float64)[:, :2])
    assert torch.equal(codec_ceiling(codec, X).x[:, 2:], torch.zeros(2, 2).double())
    assert torch.equal(codec_ceiling(codec, X).x[:, :2], X[:, :2])

    with pytest.raises(BadParameter, match=r"projection .*adjoint, pinv, got 'inverse'"):
        zero_fill(operator, y, projection="inverse")


def test_ddrm_rejects_invalid_parameters():
    for parameters in ({"eta": 1.1}, {"eta_b": -0.1}, {"sigma_y": float("nan")}):
        with pytest.raises(BadParameter):
            ddrm(MODEL, Matrix(A), A @ X[0] + torch.zeros(1, 2), noise(), SD, **parameters)
