"""Gaussian mixtures, linear codecs and noise schedules, against closed forms, quadrature and autograd."""

from __future__ import annotations

import math

import numpy as np
import pytest
import torch
from neural_models import CODEC, ROWS, SD, TRUTH, S, Y, mixture_eps, noise, standard_normal, tensor

from bandits.errors import BadParameter
from bandits.neural.errors import ScheduleError, ShapeError
from bandits.neural.methods.diffusion.models.analytic import GaussianEps, GMMEps, LinearCodec, Mixture
from bandits.neural.pipelines.schedule import Schedule, scaled_linear, tweedie

PRIOR = standard_normal().law


@pytest.mark.parametrize(
    ("sigma_y", "mean", "covariance"),
    [
        (0.5, [0.14, -0.86], [[0.266667, -0.066667], [-0.066667, 0.266667]]),
        (0.05, [0.297391, -1.195146], [[0.003734, -0.001241], [-0.001241, 0.003734]]),
    ],
)
def test_gaussian_posterior_matches_worked_numbers_and_closed_form(sigma_y, mean, covariance):
    posterior = PRIOR.given(ROWS @ S, Y, sigma_y)

    assert posterior.mean()[0] == pytest.approx(mean, abs=1e-6)
    assert posterior.covariance()[0].numpy() == pytest.approx(np.array(covariance), abs=1e-6)

    H = (ROWS @ S).T @ (ROWS @ S)
    assert torch.allclose(posterior.covariance()[0], torch.linalg.inv(torch.eye(2) + H / sigma_y**2), atol=1e-12)


def test_codec_decodes_truth_and_posterior_mean_to_worked_numbers():
    assert CODEC.decode(TRUTH)[0].tolist() == pytest.approx([-0.45, 0.75, -0.45, 0.75])

    posterior = PRIOR.given(ROWS @ S, Y, 0.5)
    assert CODEC.decode(posterior.mean())[0].tolist() == pytest.approx([-0.36, 0.5, -0.36, 0.5])


def test_scaled_linear_schedule_matches_stable_diffusion():
    assert SD.alpha(0) == pytest.approx(0.999150, abs=5e-7)
    assert SD.alpha(999) == pytest.approx(0.00466010, abs=5e-9)
    assert SD.final_alpha == SD.alpha(0)
    assert scaled_linear(set_alpha_to_one=True).final_alpha == 1.0


@pytest.mark.parametrize(("steps", "times"), [(1, [999]), (4, [999, 749, 499, 249]), (30, range(989, 0, -33))])
def test_few_steps_can_start_from_the_noisiest_index(steps, times):
    pairs = SD.steps(steps, SD.largest_offset(steps))

    assert [t for t, _ in pairs] == list(times)
    assert pairs[-1][1] == -1


def test_score_and_hessian_are_the_derivatives_of_the_density():
    law = mixture_eps().law.noised(tensor(0.6))
    z = noise(*range(5)).normal(2).requires_grad_()

    (score,) = torch.autograd.grad(law.log_prob(z).sum(), z, create_graph=True)
    hessian_rows = [torch.autograd.grad(score[:, i].sum(), z, retain_graph=True)[0] for i in range(2)]

    assert torch.allclose(law.score(z), score, atol=1e-12)
    assert torch.allclose(law.hessian(z), torch.stack(hessian_rows, 1), atol=1e-10)


def test_density_integrates_to_one():
    law = mixture_eps().law
    axis = torch.linspace(-4, 4, 401, dtype=torch.float64)
    grid = torch.cartesian_prod(axis, axis)
    cell_area = (axis[1] - axis[0]) ** 2

    assert float(law.log_prob(grid).exp().sum() * cell_area) == pytest.approx(1, abs=1e-6)


def test_posterior_is_prior_times_likelihood():
    law = mixture_eps().law
    matrix = tensor([[1.0, -0.5]])
    y = tensor([[0.3]])
    sd = 0.4

    posterior = law.given(matrix, y, sd)

    z = noise(*range(6)).normal(2)
    misfit = (z @ matrix.T - y)[:, 0] / sd
    log_joint = law.log_prob(z) - misfit**2 / 2 - math.log(sd * math.sqrt(2 * math.pi))
    log_evidence = law.measured(matrix, sd).log_prob(y)
    assert torch.allclose(posterior.log_prob(z), log_joint - log_evidence, atol=1e-10)


def test_batched_posterior_equals_single_posteriors():
    law = mixture_eps().law
    matrices = tensor([[[1.0, 0.0]], [[0.3, 2.0]]])
    y = tensor([[0.1], [-0.7]])

    batched = law.given(matrices, y, 0.2)

    for i in range(2):
        single = law.given(matrices[i], y[i : i + 1], 0.2)
        assert torch.allclose(batched.mean()[i], single.mean()[0], atol=1e-12)
        assert torch.allclose(batched.covariance()[i], single.covariance()[0], atol=1e-12)


def test_tweedie_formulas_give_posterior_mean_and_covariance():
    law = mixture_eps().law
    alpha = tensor(0.3)
    z = noise(*range(4)).normal(2)
    noised = law.noised(alpha)

    posterior = law.given(alpha.sqrt() * torch.eye(2, dtype=torch.float64), z, math.sqrt(0.7))  # 0.7 = 1 - alpha

    tweedie_covariance = 0.7 / 0.3 * (torch.eye(2) + 0.7 * noised.hessian(z))
    assert torch.allclose(posterior.covariance(), tweedie_covariance, atol=1e-12)
    tweedie_mean = (z + 0.7 * noised.score(z)) / alpha.sqrt()
    assert torch.allclose(posterior.mean(), tweedie_mean, atol=1e-12)


def test_gaussian_noise_prediction_matches_closed_form():
    mean = tensor([0.5, -1.0])
    covariance = tensor([[0.5, 0.2], [0.2, 0.3]])
    model = GaussianEps(mean, covariance, SD)
    z = noise(0, 1, 2).normal(2)
    t = torch.tensor([5, 400, 999])

    for i, index in enumerate(t.tolist()):
        alpha = SD.alpha(index)
        noised_covariance = alpha * covariance + (1 - alpha) * torch.eye(2)
        expected = math.sqrt(1 - alpha) * torch.linalg.solve(noised_covariance, z[i] - math.sqrt(alpha) * mean)
        assert torch.allclose(model.eps(z, t)[i], expected, atol=1e-12)


def test_predicted_noise_is_finite_far_from_every_component():
    z = torch.full((1, 2), 1e4, dtype=torch.float64)

    assert mixture_eps().eps(z, torch.tensor([0])).isfinite().all()


def test_predicted_noise_in_single_precision_keeps_small_noise():
    """1 - alpha is taken before rounding: at index 0 it is 1e-3 and would lose half its digits."""
    z = noise(0).normal(2)
    t = torch.tensor([0])
    law = mixture_eps().law
    single = GMMEps(law.weights.float(), law.means.float(), law.covariances.float(), SD)

    assert torch.allclose(single.eps(z.float(), t).double(), mixture_eps().eps(z, t), rtol=2e-5)


@pytest.mark.slow
def test_samples_have_the_moments_of_the_mixture():
    law = mixture_eps().law

    draws = law.sample(noise(*range(20_000)))

    z_scores = (draws.mean(0) - law.mean()) / (law.covariance().diagonal() / len(draws)).sqrt()
    assert z_scores.abs().max() < 4
    assert torch.allclose(draws.T.cov(), law.covariance(), atol=0.02)


def test_batched_mixture_draws_each_sample_from_the_matching_row():
    law = mixture_eps().law
    posterior = law.given(torch.eye(2, dtype=torch.float64), tensor([[-1, 0.5], [0.8, 1.0]]), 0.01)

    assert torch.allclose(posterior.sample(noise(0, 1)), posterior.mean(), atol=0.05)


def test_ddim_step_scales_a_standard_normal_by_the_closed_form():
    schedule = Schedule((0.9, 0.5, 0.1), final_alpha=0.95)
    model = standard_normal(schedule)
    z = tensor([[1.0, -2.0]])

    for t, earlier in schedule.steps(3):
        eps = model.eps(z, torch.tensor([t]))
        alpha = schedule.alpha(t)
        alpha_prev = schedule.alpha(earlier)
        expected = (math.sqrt(alpha * alpha_prev) + math.sqrt((1 - alpha) * (1 - alpha_prev))) * z
        z = math.sqrt(alpha_prev) * tweedie(z, eps, alpha) + math.sqrt(1 - alpha_prev) * eps
        assert torch.allclose(z, expected, atol=1e-12)


def test_schedule_that_adds_noise_in_the_last_step_is_rejected():
    with pytest.raises(ScheduleError, match=r"final_alpha 0.4 .*0.9"):
        Schedule((0.9, 0.5), final_alpha=0.4)


def test_invalid_mixtures_and_codecs_are_rejected():
    eye = torch.eye(2, dtype=torch.float64)

    with pytest.raises(BadParameter, match="sum to 1"):
        Mixture.of(tensor([0.5, 0.6]), tensor([[0.0, 0], [1, 1]]), eye.expand(2, 2, 2))
    with pytest.raises(BadParameter, match="positive semi-definite"):
        Mixture.of(tensor([1.0]), tensor([[0.0, 0]]), -eye.unsqueeze(0))
    with pytest.raises(ShapeError, match="do not fit"):
        Mixture.of(tensor([1.0]), tensor([[0.0, 0, 0]]), eye.unsqueeze(0))
    with pytest.raises(BadParameter, match="orthonormal"):
        LinearCodec(2 * S)
    with pytest.raises(BadParameter, match="sd must be positive"):
        PRIOR.given(ROWS @ S, Y, 0.0)
