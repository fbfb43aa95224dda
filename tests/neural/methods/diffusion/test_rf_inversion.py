"""Inversion and editing with rectified flows against closed forms: data N(2, 0.25), for which all fields are known."""

from __future__ import annotations

import math

import numpy as np
import pytest
import torch
from neural_models import F64, noise, tensor
from scipy.integrate import solve_ivp

from bandits.errors import BadParameter
from bandits.neural.errors import ScheduleError
from bandits.neural.methods.diffusion.flows.bdia import bdia
from bandits.neural.methods.diffusion.flows.ddim_inversion import ddim_inversion
from bandits.neural.methods.diffusion.flows.flow import Flow, even_times
from bandits.neural.methods.diffusion.flows.ode_inversion import ode_inversion
from bandits.neural.methods.diffusion.flows.rf_inversion import diffuse, edit, invert, pull, rf_inversion
from bandits.neural.methods.diffusion.flows.sdedit import sdedit
from bandits.neural.methods.diffusion.models.analytic import GaussianEps, GaussianFlow
from bandits.neural.noise import Noise
from bandits.neural.pipelines.denoisers import FlowEps
from bandits.neural.pipelines.schedule import scaled_linear

MEAN = tensor([2.0])
VARIANCE = tensor([0.25])
IMAGE = tensor([[2.7]])
TARGET = tensor([[-0.4]])


def make_flow(steps: int) -> Flow:
    return Flow(GaussianFlow(MEAN, VARIANCE), even_times(steps))


class Impulses(Noise):
    """Noise for the exact moments of an affine sampler: rows 0 and 1 draw zeros, and row k + 2 draws 1 at draw k."""

    def __init__(self, draws: int) -> None:
        self.device = torch.device("cpu")
        self.dtype = F64
        self._rows = draws + 2
        self._draw = 0

    def __len__(self) -> int:
        return self._rows

    def normal(self, *shape: int) -> torch.Tensor:
        drawn = torch.zeros(self._rows, *shape, dtype=F64)
        drawn[self._draw + 2] = 1
        self._draw += 1
        return drawn


def compute_exact_moments(sampler, draws: int, mean: float, variance: float) -> tuple[float, float]:
    """Return the mean and variance of an affine sampler's output, given the mean and variance of the input."""
    start = torch.zeros(draws + 2, 1, dtype=F64)
    start[1] = 1
    end = sampler(start, Impulses(draws))[:, 0]
    slopes = end[1:] - end[0]
    end_mean = end[0] + slopes[0] * mean
    end_variance = slopes[0] ** 2 * variance + slopes[1:].square().sum()
    return float(end_mean), float(end_variance)


def test_gaussian_velocity_and_score_match_worked_numbers():
    t = 0.4
    y = tensor([[1.3]])

    u = GaussianFlow(MEAN, VARIANCE).u(y, tensor([t]))
    score = -y / t - (1 - t) / t * u

    assert float(u) == pytest.approx(-1.9)
    assert float(score) == pytest.approx(-0.4)
    assert float(-(y + t * score) / (1 - t)) == pytest.approx(-1.9)


@pytest.mark.parametrize(("steps", "inverted", "returned"), [(28, 1.327789, 2.629651), (100, 1.379407, 2.679559)])
def test_plain_ode_inverts_to_first_order(steps, inverted, returned):
    result = invert(make_flow(steps), IMAGE, TARGET, gamma=0.0)

    assert float(result) == pytest.approx(inverted, abs=1e-6)
    assert float(edit(make_flow(steps), result, IMAGE, noise(), eta=0.0)) == pytest.approx(returned, abs=1e-6)
    assert float(ode_inversion(make_flow(steps), IMAGE, noise())) == pytest.approx(returned, abs=1e-6)


@pytest.mark.parametrize(("gamma", "inverted"), [(0.5, -0.272843), (1.0, -0.4)])
def test_gamma_pulls_the_inversion_towards_the_target_noise(gamma, inverted):
    assert float(invert(make_flow(28), IMAGE, TARGET, gamma=gamma)) == pytest.approx(inverted, abs=1e-6)


@pytest.mark.parametrize(
    ("eta", "stop", "edited"), [(0.0, 1.0, 1.870615), (0.9, 7 / 28, 1.970465), (0.5, 1.0, 2.611516), (1.0, 1.0, 2.7)]
)
def test_eta_and_stop_pull_the_edit_towards_the_image(eta, stop, edited):
    result = edit(make_flow(28), tensor([[-0.272843]]), IMAGE, noise(), eta=eta, stop=stop)

    assert float(result) == pytest.approx(edited, abs=2e-6)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("gamma", "eta", "error"),
    [(0.0, 0.0, 0.0780), (0.5, 0.0, 4.132), (0.0, 0.5, 0.0656), (0.5, 0.5, 0.195), (1, 1, 0)],
)
def test_round_trip_error_in_ten_dimensions_matches_worked_numbers(gamma, eta, error):
    """N(10, I) and 100 steps, as in Table 5 of the paper, which has 0.092, 4.777, 1.219 and 0.628."""
    draws = noise().normal(2, 2000, 10)[0]
    image = draws[0] + 10
    target = draws[1]
    model = GaussianFlow(tensor([10.0]), tensor([1.0]))

    inverted = invert(Flow(model, even_times(100)), image, target, gamma=gamma)
    restored = edit(Flow(model, even_times(100)), inverted, image, noise(), eta=eta, stop=1.0)

    assert float((restored - image).norm(dim=1).mean()) == pytest.approx(error, rel=0.02, abs=1e-6)


# (gamma, t): mean and variance of the ODE as run, and of the SDE
MARGINALS = {
    (0.0, 0.5): ((1.0, 0.3125), (1.0, 0.3125)),
    (0.5, 0.5): ((0.873966, 0.139754), (0.9, 0.1875)),
    (0.5, 0.9): ((-0.109498, 0.045069), (0.02, 0.4075)),
    (1.0, 0.5): ((0.8, 0.0625), (0.8, 0.0625)),
}


def invert_until(t: float, steps: int, gamma: float) -> torch.Tensor:
    """Return the states of the images 0 and 1 at time t of the inversion, shape (2,)."""
    truncated = make_flow(steps)
    truncated.times = truncated.times[-round(t * steps) :]
    return invert(truncated, tensor([[0.0], [1.0]]), TARGET.expand(2, 1), gamma=gamma)[:, 0]


@pytest.mark.parametrize(("gamma", "t"), MARGINALS)
def test_ode_and_sde_marginals_agree_only_at_gamma_zero_and_one(gamma, t):
    """The algorithm has the network's score, not the controlled process's: for gamma = 0.5 the marginals differ."""
    coarse, fine = (invert_until(t, steps, gamma) for steps in (400, 800))
    end = 2 * fine - coarse  # Richardson extrapolation of Euler's method
    slope = float(end[1] - end[0])
    ode, sde = MARGINALS[gamma, t]

    ode_mean = float(end[0]) + 2 * slope
    ode_variance = slope**2 * 0.25
    assert (ode_mean, ode_variance) == pytest.approx(ode, abs=2e-5)

    sde_moments = compute_exact_moments(
        lambda x, impulses: diffuse(x, TARGET.expand(len(x), 1), impulses, t, gamma=gamma),
        draws=1,
        mean=2.0,
        variance=0.25,
    )
    assert sde_moments == pytest.approx(sde, abs=1e-12)


def test_sde_leaves_no_noise_in_sharp_data():
    """Eight steps to data with a standard deviation of 0.01: noise of the last step would leave one of 0.38."""
    sd = {}

    for sampler in ("sde", "official_sde"):
        sharp = Flow(GaussianFlow(MEAN, tensor([1e-4])), even_times(8))
        _, variance = compute_exact_moments(
            lambda x, impulses, sharp=sharp, sampler=sampler: edit(sharp, x, x, impulses, eta=0.0, sampler=sampler),
            draws=7,
            mean=0.0,
            variance=1.0,
        )
        sd[sampler] = math.sqrt(variance)

    assert sd == pytest.approx({"sde": 0.002, "official_sde": 0.38}, rel=0.2)


def test_closed_form_of_the_forward_sde_matches_euler_maruyama():
    """Euler-Maruyama's moments, step by step, against the formula of `diffuse`."""
    gamma = 0.5
    mean = 2.0
    variance = 0.25
    steps = 20_000
    h = 0.9 / steps

    for i in range(steps):
        t = i * h
        mean -= h * (mean - gamma * -0.4) / (1 - t)
        variance = variance * (1 - h / (1 - t)) ** 2 + h * 2 * (1 - gamma) * t / (1 - t)

    assert (mean, variance) == pytest.approx(MARGINALS[0.5, 0.9][1], abs=1e-4)


@pytest.mark.parametrize(
    ("steps", "ode", "official_sde", "sde"), [(28, 0.224875, 0.25049, 0.250587), (100, 0.2427, 0.250036, 0.250038)]
)
def test_generated_samples_have_the_worked_mean_and_variance(steps, ode, official_sde, sde):
    """With few steps the stochastic samplers are more accurate, on data of such a spread.

    ``official_sde`` takes Euler steps to the end; ``sde`` draws no noise in the last step.
    """
    for sampler, variance in (("ode", ode), ("sde", sde), ("official_sde", official_sde)):
        result = compute_exact_moments(
            lambda x, impulses, sampler=sampler: edit(make_flow(steps), x, x, impulses, eta=0.0, sampler=sampler),
            draws=steps - 1,
            mean=0.0,
            variance=1.0,
        )
        assert result == pytest.approx((2.0, variance), abs=1e-6)


def test_both_sdes_have_the_worked_drift_and_diffusion():
    """At t = 0.6. ``sde`` follows the theorem, and ``official_sde`` the authors' script."""
    x = tensor([[0.9]] * 3)
    h = 1e-6
    one_step = make_flow(5)
    one_step.times = [(0.6, 0.6 - h)]

    for sampler, drift, diffusion in (("sde", 2.85, 0.547723), ("official_sde", 3.525, 1.732051)):
        end = edit(one_step, x, IMAGE.expand(3, 1), Impulses(1), eta=0.9, stop=1.0, sampler=sampler)[:, 0]
        assert float(end[0] - 0.9) / h == pytest.approx(drift, abs=1e-6)
        assert float(end[2] - end[0]) / math.sqrt(h) == pytest.approx(diffusion, abs=1e-6)


@pytest.mark.parametrize("weight", [0.3, 5.0, math.inf])
def test_pull_solves_the_riccati_equation(weight):
    """``c = -P (x - target)`` with ``P' = P^2`` and the weight at the end; its inverse has ``(1 / P)' = -1``."""
    time_left = 0.7
    solution = solve_ivp(lambda _, inverse: [-1.0], (1, 1 - time_left), [1 / weight], rtol=1e-10, atol=1e-12)
    inverse_gain = solution.y[0, -1]

    if math.isfinite(weight):
        gain = solve_ivp(lambda _, p: p**2, (1, 1 - time_left), [weight], rtol=1e-10, atol=1e-12).y[0, -1]
        assert gain == pytest.approx(1 / inverse_gain, rel=1e-8)
    assert float(pull(tensor([[0.9]]), IMAGE, time_left, weight)) == pytest.approx((2.7 - 0.9) / inverse_gain, rel=1e-8)


def test_pull_is_the_optimal_control():
    """The reference is a quadratic program over 50 controls, solved as least squares."""
    weight = 3.0
    n = 50
    x = 0.9
    rows = np.vstack([np.eye(n) / math.sqrt(n), np.full((1, n), math.sqrt(weight) / n)])
    controls = np.linalg.lstsq(rows, np.append(np.zeros(n), math.sqrt(weight) * (2.7 - x)), rcond=None)[0]

    np.testing.assert_allclose(controls, float(pull(tensor([[x]]), IMAGE, 1.0, weight)), rtol=1e-10)


def make_random_network(seed: int = 0):
    """Return an untrained velocity field."""
    torch.manual_seed(seed)
    net = torch.nn.Sequential(torch.nn.Linear(4, 32), torch.nn.Tanh(), torch.nn.Linear(32, 3)).to(F64)

    class Network:
        def u(self, y, t, cond=None):
            with torch.no_grad():
                return net(torch.cat([y, t[:, None]], 1)) * (1 if cond is None else cond)

    return Network()


def test_full_pull_returns_the_image_for_any_network():
    images = noise(0, 1, 2).normal(3)
    random_flow = Flow(make_random_network(), even_times(9))

    assert torch.allclose(rf_inversion(random_flow, images, noise(0, 1, 2), eta=1.0, stop=1.0), images, atol=1e-14)


def test_full_pull_for_some_steps_is_sdedit_with_inverted_noise():
    images = noise(0, 1).normal(3)
    target = noise(0, 1, seed=7).normal(3)
    all_steps = Flow(make_random_network(), even_times(10))

    result = edit(all_steps, target, images, noise(0, 1), eta=1.0, stop=0.4)

    last_steps = Flow(make_random_network(), even_times(10))
    last_steps.times = last_steps.times[4:]
    assert torch.allclose(result, last_steps.sample(torch.lerp(images, target, 0.6)), atol=1e-14)


@pytest.mark.parametrize("depth", [1.0, 0.6])
def test_bdia_inverts_exactly_for_any_network(depth):
    images = noise(0, 1, 2).normal(3)

    result = bdia(Flow(make_random_network(), even_times(12)), images, noise(0, 1, 2), depth=depth)

    assert torch.allclose(result, images, atol=1e-12)

    plain = ode_inversion(Flow(make_random_network(), even_times(12)), images, noise(0, 1, 2), depth=depth)
    assert float((plain - images).abs().max()) > 1e-3


def test_flow_converts_to_the_noise_predictor_of_the_same_data():
    schedule = scaled_linear()
    exact = GaussianEps(MEAN, VARIANCE[None], schedule)
    z = tensor([[0.3], [-1.0], [2.0]])
    t = torch.tensor([0, 400, 999])

    assert torch.allclose(FlowEps(make_flow(5).ask, schedule).eps(z, t), exact.eps(z, t), atol=1e-12)


def test_ddim_round_trip_error_is_first_order():
    errors = [abs(float(ddim_inversion(make_flow(steps), IMAGE, noise())) - 2.7) for steps in (25, 250)]

    assert errors[0] < 0.2
    assert errors[0] / errors[1] == pytest.approx(10, rel=0.2)


def test_sdedit_ranges_from_the_image_to_a_fresh_sample():
    images = tensor([[2.7]] * 2)

    weak, strong = (sdedit(make_flow(50), images, noise(0, 1), strength=strength) for strength in (0.01, 1.0))

    assert torch.allclose(weak, images, atol=0.05)
    assert torch.allclose(strong, make_flow(50).sample(noise(0, 1).normal(1)), atol=1e-12)


def test_classifier_free_guidance_extrapolates_two_network_calls():
    guided = Flow(make_random_network(), even_times(4), cond=3.0, uncond=1.0, scale=2.0)
    conditioned = Flow(make_random_network(), even_times(4), cond=5.0)  # 1 + 2 (3 - 1)
    x = noise(0).normal(3)

    assert torch.allclose(guided.sample(x), conditioned.sample(x), atol=1e-12)
    assert (guided.forward, conditioned.forward) == (8, 4)


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda: invert(make_flow(5), IMAGE, TARGET, gamma=1.5), r"gamma must lie in \[0, 1\], got 1.5"),
        (lambda: edit(make_flow(5), IMAGE, IMAGE, noise(), eta=-0.1), r"eta must lie in \[0, 1\], got -0.1"),
        (lambda: edit(make_flow(5), IMAGE, IMAGE, noise(), start=0.5, stop=0.2), "stop must be at least start"),
        (lambda: Flow(make_random_network(), even_times(5), scale=2.0), "cond is not given"),
        (lambda: even_times(0), "steps .*least 1, got 0"),
    ],
)
def test_invalid_parameters_are_rejected(call, message):
    with pytest.raises(BadParameter, match=message):
        call()


def test_times_must_decrease_strictly_from_one_to_zero():
    for times in ([0.0, 1.0], [1.0, 0.5, 0.5, 0.0], [0.9, 0.0], [1.0]):
        with pytest.raises(ScheduleError, match="decrease strictly from 1"):
            Flow(make_random_network(), times)


def test_official_grid_divides_network_times_by_steps_plus_one():
    """On an even grid the network is called at i / (N + 1) instead of i / N."""
    result = invert(make_flow(28), IMAGE, TARGET, gamma=0.0, grid="official")

    y = 2.7
    for i in range(28):
        t = i / 29
        y += float(GaussianFlow(MEAN, VARIANCE).u(tensor([[y]]), tensor([t]))) / 28

    assert float(result) == pytest.approx(y, abs=1e-12)
