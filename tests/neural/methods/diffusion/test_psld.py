"""PSLD and its controls on a linear codec with a Gaussian prior, where every step is known in closed form.

The worked instance has data in R^4, latents in R^2 and 3 observed entries. In formulas, a is the cumulative alpha
before a step and p the cumulative alpha after the step.
"""

from __future__ import annotations

import math

import pytest
import torch
from neural_models import CODEC, INIT, ROWS, SD, THREE, TRUTH, S, Y, mixture_eps, noise, standard_normal, tensor

from bandits.errors import BadParameter
from bandits.neural.methods.diffusion.inverse.dps import dps
from bandits.neural.methods.diffusion.inverse.gml_dps import gml_dps
from bandits.neural.methods.diffusion.inverse.latent_dps import latent_dps
from bandits.neural.methods.diffusion.inverse.operators import Matrix
from bandits.neural.methods.diffusion.inverse.psld import psld
from bandits.neural.methods.diffusion.models.analytic import LinearCodec
from bandits.neural.methods.diffusion.models.sampler import Diffusion
from bandits.neural.pipelines.schedule import Schedule

ONE_STEP = Schedule((0.5,), final_alpha=0.7)


def run_psld(omega, gamma, loss="sq", schedule=SD, operator=THREE, y=Y, steps=1000, **options):
    parameters = dict(omega=omega, gamma=gamma, loss=loss, init=INIT, steps=steps, **options)
    return psld(standard_normal(schedule), CODEC, operator, y, noise(), schedule, **parameters)


@pytest.mark.parametrize(
    ("loss", "omega", "expected"), [("sq", 0.5, [0.370000, -0.565316]), ("norm", 1.0, [0.610958, -0.162705])]
)
def test_psld_step_matches_worked_numbers(loss, omega, expected):
    assert run_psld(omega, 0.1, loss, ONE_STEP, steps=1).z[0].tolist() == pytest.approx(expected, abs=5e-7)


def test_psld_step_with_squared_loss_is_affine():
    """z_p = c z - 2 sqrt(a) M (sqrt(a) z - z*), with M = omega H + gamma H^2."""
    H = (ROWS @ S).T @ (ROWS @ S)
    assert torch.allclose(H, tensor([[0.75, 0.25], [0.25, 0.75]]))

    a = 0.5
    p = 0.7
    omega = 0.37
    gamma = 0.21
    c = math.sqrt(a * p) + math.sqrt((1 - a) * (1 - p))
    M = omega * H + gamma * H @ H
    expected = c * INIT - 2 * math.sqrt(a) * (math.sqrt(a) * INIT - TRUTH) @ M

    assert torch.allclose(run_psld(omega, gamma, schedule=ONE_STEP, steps=1).z, expected, atol=1e-12)


def test_matched_weights_recover_an_eigendirection_in_one_step():
    """omega h + gamma h^2 = 1 / (2 sqrt(a)) in the direction (1, -1) / sqrt(2), which has the eigenvalue h = 0.5."""
    a = 0.5
    gamma = 0.1
    omega = (1 / (2 * math.sqrt(a)) - gamma * 0.25) / 0.5
    schedule = Schedule((a,), final_alpha=a)  # the unconditional step is the identity

    z = run_psld(omega, gamma, schedule=schedule, steps=1).z

    error = math.sqrt(0.5) * (z - TRUTH)[0] @ tensor([1.0, -1.0])
    start = math.sqrt(0.5) * INIT[0] @ tensor([1.0, -1.0])
    assert float(error) == pytest.approx(float(start * (1 - math.sqrt(a))), abs=1e-12)  # z - zhat0 remains


@pytest.mark.slow
@pytest.mark.parametrize(
    ("steps", "offset", "omega", "gamma", "expected", "error"),
    [
        (1000, 0, 0.5, 0.1, [0.300383, -1.200714], 8.10469e-4),
        (50, 1, 0.0, 0.0, [0.973614, 0.486807], None),
        (50, 1, 0.5, 0.0, None, 9.03784e-3),
        (50, 1, 0.5, 0.1, None, 7.04808e-3),
    ],
)
def test_psld_run_matches_worked_numbers(steps, offset, omega, gamma, expected, error):
    run = run_psld(omega, gamma, steps=steps, offset=offset)

    if expected:
        assert run.z[0].tolist() == pytest.approx(expected, abs=6e-7)
    if error:
        assert float((run.z - TRUTH).norm()) == pytest.approx(error, rel=1e-5)
    assert torch.allclose(run.x, run.z @ S.T)
    assert (run.forward, run.backward) == (steps, steps)


@pytest.mark.slow
def test_psld_recovers_only_the_measured_direction():
    one_entry = Matrix(ROWS[:1])

    run = run_psld(0.5, 0.1, operator=one_entry, y=one_entry.A(CODEC.decode(TRUTH)))

    error = (run.z - TRUTH)[0]
    assert float((error[0] + error[1]) / math.sqrt(2)) == pytest.approx(-4.65602e-4, rel=1e-5)
    assert float((error[0] - error[1]) / math.sqrt(2)) == pytest.approx(-0.707613, abs=1e-6)


@pytest.mark.slow
@pytest.mark.parametrize("loss", ["sq", "norm"])
def test_gml_dps_is_latent_dps_where_the_codec_is_perfect(loss):
    parameters = {"omega": 0.3, "loss": loss, "steps": 100, "init": INIT}

    gml = gml_dps(standard_normal(), CODEC, THREE, Y, noise(), SD, gamma=0.7, **parameters)
    plain = latent_dps(standard_normal(), CODEC, THREE, Y, noise(), SD, **parameters)

    assert torch.equal(gml.z, plain.z)


def test_gml_dps_differs_from_latent_dps_with_a_lossy_codec():
    class Lossy(LinearCodec):
        def encode(self, x):
            return 0.9 * super().encode(x)

    gml = gml_dps(standard_normal(), Lossy(S), THREE, Y, noise(), SD, steps=20, init=INIT)
    plain = latent_dps(standard_normal(), Lossy(S), THREE, Y, noise(), SD, steps=20, init=INIT)

    assert not torch.allclose(gml.z, plain.z, atol=1e-3)


def test_gluing_with_an_identity_codec_only_adds_to_the_dps_weight():
    """On pixels the gluing residual is A^T r, so that PSLD with squares is DPS with omega + gamma for a mask."""
    model = mixture_eps(size=4)
    data = tensor([[0.3, -0.5, 0.2, 0.1]])
    codec = LinearCodec(torch.eye(4, dtype=torch.float64))
    parameters = {"loss": "sq", "steps": 30}

    glued = psld(model, codec, THREE, THREE.A(data), noise(), SD, omega=0.2, gamma=0.1, **parameters)
    plain = dps(model, THREE, THREE.A(data), noise(), SD, omega=0.3, **parameters)

    assert torch.allclose(glued.x, plain.x, atol=1e-10)


def test_psld_with_fixed_weights_collapses_to_least_squares():
    """The posterior's covariance at sigma_y = 0.5 is 0.27 on the diagonal; PSLD's samples do not spread at all."""
    lanes = range(64)
    y = Y + 0.5 * noise(*[0] * 64, seed=9).normal(3)  # the same noisy measurement for all

    run = psld(standard_normal(), CODEC, THREE, y, noise(*lanes), SD, omega=0.5, gamma=0.1, loss="sq", steps=200)

    posterior = standard_normal().law.given(ROWS @ S, y[:1], 0.5)
    sample_variance = float(run.z.var(0).max())
    posterior_variance = float(posterior.covariance().diagonal(dim1=1, dim2=2).min())
    assert sample_variance < 1e-3 < 0.1 * posterior_variance

    bias = (run.z.mean(0) - posterior.mean()[0]).norm()
    assert bias > 0.2
    least_squares = torch.linalg.lstsq(ROWS @ S, y[0]).solution
    assert torch.allclose(run.z.mean(0), least_squares, atol=0.03)


def test_renoised_prediction_changes_the_result_only_with_positive_sigma_y():
    plain = run_psld(0.5, 0.1, steps=50)
    renoised = run_psld(0.5, 0.1, steps=50, renoise_prediction=True, sigma_y=0.05)
    zero_noise = run_psld(0.5, 0.1, steps=50, renoise_prediction=True, sigma_y=0.0)

    assert torch.allclose(plain.z, zero_noise.z, atol=1e-14)
    assert 1e-3 < float((plain.z - renoised.z).norm()) < 0.3


def test_classifier_free_guidance_extrapolates_two_network_calls():
    class Conditioned:
        """A Gaussian prior around the condition."""

        def eps(self, z, t, cond=None):
            alpha = torch.tensor(SD.alphas, dtype=z.dtype)[t].unsqueeze(1)
            return (1 - alpha).sqrt() * (z - alpha.sqrt() * cond)

    def run(**parameters):
        return latent_dps(Conditioned(), CODEC, THREE, Y, noise(), SD, omega=0.0, steps=50, init=INIT, **parameters)

    prompt = tensor([[1.0, 0.0]])
    empty_prompt = tensor([[0.0, 1.0]])

    guided = run(cond=prompt, uncond=empty_prompt, scale=3.0)

    assert (guided.forward, guided.backward) == (100, 100)
    assert torch.allclose(guided.z, run(cond=empty_prompt + 3 * (prompt - empty_prompt)).z, atol=1e-10)
    assert run(cond=prompt, uncond=empty_prompt).forward == 50


def test_guidance_rescaling_restores_the_conditional_sd():
    """As in the code of RB-Modulation, a share of 0.7 is rescaled to the standard deviation without guidance."""

    class Fixed:
        def eps(self, z, t, cond=None):
            return cond

    conditional = tensor([[1.0, 0.0, 2.0]])
    unconditional = tensor([[0.0, 1.0, 0.0]])
    schedule = Schedule((0.5,))
    guided = unconditional + 3 * (conditional - unconditional)
    diffusion = Diffusion(
        Fixed(), schedule, noise(), steps=1, cond=conditional, uncond=unconditional, scale=3.0, rescaled=0.7
    )
    expected = 0.7 * guided * conditional.std() / guided.std() + 0.3 * guided

    assert torch.allclose(diffusion.eps(conditional, 0), expected)


@pytest.mark.parametrize(
    ("conditions", "missing"), [({"cond": INIT}, "uncond"), ({"uncond": INIT}, "cond"), ({}, "cond")]
)
@pytest.mark.parametrize("scale", [7.5, 0.0])
def test_guidance_without_both_conditions_is_refused(scale, conditions, missing):
    with pytest.raises(BadParameter, match=f"scale {scale} .*, but {missing} is not given"):
        latent_dps(standard_normal(), CODEC, THREE, Y, noise(), SD, steps=2, scale=scale, **conditions)


def test_ancestral_steps_follow_the_variance_recursion():
    """From N(0, I): v <- (sqrt(p a) + sqrt((1 - p - sig^2)(1 - a)))^2 v + sig^2, less than 1 for long steps."""
    draws = latent_dps(
        standard_normal(), CODEC, THREE, Y.expand(4000, -1), noise(*range(4000)), SD, omega=0.0, eta_d=1.0, steps=20
    )

    v = 1.0
    for t, earlier in SD.steps(20):
        a = SD.alpha(t)
        p = SD.alpha(earlier)
        sig2 = (1 - p) / (1 - a) * (1 - a / p)
        v = (math.sqrt(p * a) + math.sqrt((1 - p - sig2) * (1 - a))) ** 2 * v + sig2

    assert 0.7 < v < 0.85
    assert torch.allclose(draws.z.T.cov(), v * torch.eye(2, dtype=torch.float64), atol=4 * v * math.sqrt(2 / 4000))
