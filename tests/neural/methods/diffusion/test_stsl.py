"""STSL: the second-order surrogate against exact values, on two Gaussians in one dimension, and in the loop.

The worked instance: weights 1/2, means -1 and 1, variance 0.04; alpha 0.5, z = 0.4, sigma 0.5, y = 1.2.
"""

from __future__ import annotations

import math
from itertools import pairwise

import numpy as np
import pytest
import torch
from neural_models import CODEC, INIT, SD, THREE, TRUTH, Y, mixture_eps, noise, standard_normal, tensor

from bandits.errors import BadParameter
from bandits.neural.methods.diffusion.inverse.operators import Matrix
from bandits.neural.methods.diffusion.inverse.stsl import stsl, stsl_biased
from bandits.neural.methods.diffusion.models.analytic import GaussianEps, GMMEps, IdentityCodec, Mixture
from bandits.neural.methods.diffusion.models.sampler import Diffusion
from bandits.neural.pipelines.schedule import Schedule, ddim_step, tweedie

LAW = Mixture.of(tensor([0.5, 0.5]), tensor([[-1.0], [1.0]]), tensor([[[0.04]], [[0.04]]]))
ALPHA = 0.5
SIGMA = 0.5
MEASURED = 1.2
NOISED = LAW.noised(tensor(ALPHA))
Z = tensor([[0.4]])
GRID = torch.linspace(-1.5, 1.5, 61, dtype=torch.float64).unsqueeze(1)


def hessian(z):
    return NOISED.hessian(z)[:, 0, 0]


def tweedie_mean(z):
    return ((z + (1 - ALPHA) * NOISED.score(z)) / math.sqrt(ALPHA))[:, 0]


def tweedie_variance(z):
    return (1 - ALPHA) / ALPHA * (1 + (1 - ALPHA) * hessian(z))


def posterior(z):
    return LAW.given(tensor([[math.sqrt(ALPHA)]]), z, math.sqrt(1 - ALPHA))


def exact_log_likelihood(z):
    return posterior(z).measured(tensor([[1.0]]), SIGMA).log_prob(torch.full_like(z, MEASURED))


def first_order(z):
    return -0.5 * math.log(2 * math.pi * SIGMA**2) - (MEASURED - tweedie_mean(z)) ** 2 / (2 * SIGMA**2)


def jensen_bound(z):
    return first_order(z) - tweedie_variance(z) / (2 * SIGMA**2)


def moment_matched(z):
    variance = tweedie_variance(z) + SIGMA**2
    return -0.5 * (2 * math.pi * variance).log() - (MEASURED - tweedie_mean(z)) ** 2 / (2 * variance)


def with_trace(eta):
    return lambda z: first_order(z) - eta * hessian(z)


def differentiate(f, z):
    z = z.clone().requires_grad_()
    return torch.autograd.grad(f(z).sum(), z)[0][:, 0]


def integrate_gauss_hermite(f, nodes=80):
    """E[f(xi)] for xi ~ N(0, 1)."""
    x, w = np.polynomial.hermite_e.hermegauss(nodes)
    return float((torch.tensor(w / w.sum()) * f(torch.tensor(x))).sum())


def integrate_trace_estimator(delta):
    """Return the expectation of Hutchinson's trace estimator at Z, with finite differences of step ``delta``."""
    return integrate_gauss_hermite(
        lambda x: x * (NOISED.score(Z + delta * x.unsqueeze(1)) - NOISED.score(Z))[:, 0] / delta
    )


def test_score_hessian_and_tweedie_moments_match_worked_numbers():
    assert float(NOISED.score(Z)) == pytest.approx(-0.0948198, abs=5e-8)
    assert float(hessian(Z)) == pytest.approx(-0.528795, abs=5e-7)
    assert float(differentiate(hessian, Z)) == pytest.approx(-1.880638, abs=5e-7)
    assert float(tweedie_mean(Z)) == pytest.approx(0.498638, abs=5e-7)
    assert float(posterior(Z).mean()) == pytest.approx(float(tweedie_mean(Z)), abs=1e-12)
    assert float(tweedie_variance(Z)) == pytest.approx(0.735603, abs=5e-7)
    assert float(posterior(Z).covariance()) == pytest.approx(float(tweedie_variance(Z)), abs=1e-12)


def test_trace_estimator_tends_to_the_hessian_as_delta_shrinks():
    """The Hessian at Z is -0.528795."""
    assert integrate_trace_estimator(1.0) == pytest.approx(-1.060981, abs=1e-5)
    assert integrate_trace_estimator(0.1) == pytest.approx(-0.535889, abs=1e-6)
    assert integrate_trace_estimator(0.01) == pytest.approx(-0.528862, abs=1e-6)

    smoothed = integrate_gauss_hermite(lambda x: hessian(Z + x.unsqueeze(1)))
    assert integrate_trace_estimator(1.0) == pytest.approx(smoothed, abs=1e-5), "Stein's identity"


@pytest.mark.parametrize(
    ("surrogate", "value", "derivative"),
    [
        (exact_log_likelihood, -0.668992, 0.725964),
        (first_order, -1.209610, 2.918507),
        (jensen_bound, -2.680815, 4.799145),
        (moment_matched, -1.161235, 0.979230),
    ],
)
def test_likelihood_surrogates_match_worked_values_and_derivatives(surrogate, value, derivative):
    assert float(surrogate(Z)) == pytest.approx(value, abs=6e-7)
    assert float(differentiate(surrogate, Z)) == pytest.approx(derivative, abs=6e-7)


@pytest.mark.parametrize(
    ("surrogate", "rms_error"),
    [
        (first_order, 2.819280),
        (with_trace(0.02), 2.813313),
        (with_trace(0.1), 2.791632),
        (with_trace(0.25), 2.760628),
        (jensen_bound, 2.801858),
        (moment_matched, 1.318668),
    ],
)
def test_gradient_error_of_surrogates_matches_worked_numbers(surrogate, rms_error):
    """The trace at the paper's eta of 0.02 moves the gradient the right way, by 0.2 %."""
    difference = differentiate(surrogate, GRID) - differentiate(exact_log_likelihood, GRID)

    assert float(difference.square().mean().sqrt()) == pytest.approx(rms_error, abs=6e-7)


def test_jensen_bound_is_below_the_log_likelihood_on_the_whole_grid():
    assert float((jensen_bound(GRID) - exact_log_likelihood(GRID)).max()) == pytest.approx(-0.138285, abs=6e-7)


def test_moment_matching_is_exact_for_a_gaussian():
    law = Mixture.of(tensor([1.0]), tensor([[0.3]]), tensor([[[0.7]]]))
    conditional = law.given(tensor([[math.sqrt(ALPHA)]]), GRID, math.sqrt(1 - ALPHA))
    noised = law.noised(tensor(ALPHA))

    mean = (GRID + (1 - ALPHA) * noised.score(GRID))[:, 0] / math.sqrt(ALPHA)
    variance = (1 - ALPHA) / ALPHA * (1 + (1 - ALPHA) * noised.hessian(GRID)[:, 0, 0]) + SIGMA**2
    matched = -0.5 * (2 * math.pi * variance).log() - (MEASURED - mean) ** 2 / (2 * variance)

    likelihood = conditional.measured(tensor([[1.0]]), SIGMA).log_prob(torch.full_like(GRID, MEASURED))
    assert torch.allclose(matched, likelihood, atol=1e-12)


# The sampling loop


ONE_STEP = Schedule((ALPHA,), final_alpha=0.7)
MIXTURE = GMMEps(LAW.weights, LAW.means, LAW.covariances, ONE_STEP)
IDENTITY = Matrix(tensor([[1.0]]))


def run_one_step(**parameters):
    y = tensor([[MEASURED]])
    return stsl(MIXTURE, IdentityCodec(), IDENTITY, y, noise(), ONE_STEP, steps=1, init=Z, loss="sq", **parameters)


def run_reference_step(eta, delta, inner, omega):
    """The loop of the paper in scalars, with the mixture's exact score."""
    draws = noise()
    z = Z
    for _ in range(inner):
        xi = draws.normal(1)

        def loss(z, xi=xi):
            misfit = (MEASURED - tweedie_mean(z)) ** 2
            score_difference = NOISED.score(z + delta * xi) - NOISED.score(z)
            trace = (xi * score_difference / delta).sum(1)
            return omega * misfit + eta * trace

        z = z - differentiate(loss, z).unsqueeze(1)

    eps = -math.sqrt(1 - ALPHA) * NOISED.score(z)
    return ddim_step(tweedie(z, eps, ALPHA), eps, ALPHA, 0.7)


@pytest.mark.parametrize(("trace_mode", "delta"), [("paper", 1.0), ("small_delta", 0.1 * math.sqrt(0.5))])
def test_stsl_step_matches_the_reference(trace_mode, delta):
    parameters = {"omega": 0.05, "eta": 0.1, "inner": 3, "trace_mode": trace_mode}

    for trace_weight, weight in (("const", 0.1), ("kappa", 0.1 * 0.5**2 / 0.5)):
        run = run_one_step(trace_weight=trace_weight, **parameters)
        assert torch.allclose(run.z, run_reference_step(weight, delta, 3, 0.05), atol=1e-12)
        assert run.flags["trace_mode"] == trace_mode
        assert run.flags["trace_weight"] == trace_weight


def test_first_order_control_takes_one_inner_step_without_trace():
    y = tensor([[MEASURED]])

    run = stsl_biased(MIXTURE, IdentityCodec(), IDENTITY, y, noise(), ONE_STEP, steps=1, init=Z, loss="sq", omega=0.05)

    assert torch.allclose(run.z, run_reference_step(0.0, 1.0, 1, 0.05), atol=1e-12)
    assert (run.forward, run.backward, run.flags["trace_mode"]) == (2, 1, "none")


@pytest.mark.slow
@pytest.mark.parametrize("trace_mode", ["paper", "small_delta"])
@pytest.mark.parametrize("trace_weight", ["const", "kappa"])
def test_trace_term_has_no_effect_on_a_gaussian(trace_mode, trace_weight):
    """The Hessian of a Gaussian's log density is constant: a gain on a Gaussian toy would be a defect."""
    model = GaussianEps(tensor([0.2, -0.1]), tensor([[1.0, 0.3], [0.3, 0.5]]), SD)
    parameters = {"steps": 20, "omega": 0.1, "loss": "sq", "inner": 2}

    runs = [
        stsl(
            model, CODEC, THREE, Y, noise(), SD, eta=eta, trace_mode=trace_mode, trace_weight=trace_weight, **parameters
        )
        for eta in (0.0, 0.5)
    ]

    assert torch.allclose(runs[0].z, runs[1].z, atol=1e-10)


@pytest.mark.slow
def test_trace_term_changes_the_result_on_a_mixture():
    runs = [stsl(mixture_eps(), CODEC, THREE, Y, noise(), SD, eta=eta, steps=20, omega=0.1) for eta in (0.0, 0.02)]

    assert 1e-6 < float((runs[0].z - runs[1].z).norm()) < 0.5


def test_actual_network_calls_are_reported_beside_the_papers_count():
    run = stsl(mixture_eps(), CODEC, THREE, Y, noise(), SD, steps=10, inner=5, init=INIT)
    assert (run.forward, run.backward, run.flags["paper_nfe"]) == (10 * (2 * 5 + 1), 10 * 2 * 5, 50)

    run = stsl(mixture_eps(), CODEC, THREE, Y, noise(), SD, steps=10, inner=5, eta=0.0)
    assert (run.forward, run.backward) == (10 + 10 * (5 + 1), 10 * 5), "the start costs one evaluation per step"


@pytest.mark.slow
def test_unguided_sampling_undoes_the_inversion_of_the_measurement():
    """Inversion and sampling undo each other up to the discretisation, so that omega = eta = 0 gives E(A^T y) back."""
    round_trips = [
        stsl(mixture_eps(), CODEC, THREE, Y, noise(), SD, omega=0.0, eta=0.0, inner=1, steps=steps).z
        for steps in (20, 300)
    ]

    errors = [float((z - CODEC.encode(THREE.At(Y))).norm()) for z in round_trips]
    assert errors[1] < 0.1 * errors[0] < 0.05

    from_noise = stsl(mixture_eps(), CODEC, THREE, Y, noise(), SD, omega=0.0, eta=0.0, inner=1, start_from="gaussian")
    assert float((from_noise.z - round_trips[1]).norm()) > 0.1


def test_ddim_inversion_takes_every_step():
    """For standard normal latents the noise is ``sqrt(1 - alpha) z``, so each step multiplies z by a cosine."""
    diffusion = Diffusion(standard_normal(), SD, noise(), steps=4)
    angles = [math.acos(math.sqrt(SD.alpha(t))) for t in (-1, *(t for t, _ in reversed(diffusion.times)))]
    scale = math.prod(math.cos(after - before) for before, after in pairwise(angles))
    z = tensor([[1.0, -0.3]])

    torch.testing.assert_close(diffusion.invert(z), scale * z)


@pytest.mark.slow
def test_stsl_recovers_the_latents_of_a_noiseless_measurement():
    run = stsl(standard_normal(), CODEC, THREE, Y, noise(), SD, omega=0.5, loss="sq", steps=50, inner=5)

    assert torch.allclose(run.z, TRUTH, atol=0.05)


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"trace_mode": "large"}, "trace_mode .*paper, small_delta, got 'large'"),
        ({"trace_weight": "none"}, "trace_weight .*const, kappa"),
        ({"start_from": "noise"}, "start_from .*gaussian, ddim_forward"),
        ({"inner": 0}, "inner .*least 1, got 0"),
        ({"inner": 1.5}, "inner .*least 1, got 1.5"),
        ({"eta_d": 1.5}, r"eta_d must lie in \[0, 1\], got 1.5"),
        ({"eta": -0.1}, "eta .*least 0"),
    ],
)
def test_bad_parameters_are_refused(parameters, message):
    with pytest.raises(BadParameter, match=message):
        stsl(standard_normal(), CODEC, THREE, Y, noise(), SD, steps=10, **parameters)
