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

MEAN, VARIANCE = tensor([2.0]), tensor([0.25])
IMAGE, TARGET = tensor([[2.7]]), tensor([[-0.4]])


def flow(steps: int) -> Flow:
    return Flow(GaussianFlow(MEAN, VARIANCE), even_times(steps))


class Impulses(Noise):
    """Noise for the exact moments of an affine sampler: rows 0 and 1 draw zeros, and row k + 2 draws 1 at draw k."""

    def __init__(self, draws: int) -> None:
        self.device, self.dtype, self._rows, self._draw = torch.device("cpu"), F64, draws + 2, 0

    def __len__(self) -> int:
        return self._rows

    def normal(self, *shape: int) -> torch.Tensor:
        drawn = torch.zeros(self._rows, *shape, dtype=F64)
        drawn[self._draw + 2] = 1
        self._draw += 1
        return drawn


def moments(sampler, draws: int, mean: float, variance: float) -> tuple[float, float]:
    """Mean and variance of what an affine sampler makes of a start with these: no Monte Carlo."""
    start = torch.zeros(draws + 2, 1, dtype=F64)
    start[1] = 1
    end = sampler(start, Impulses(draws))[:, 0]
    slopes = end[1:] - end[0]
    return float(end[0] + slopes[0] * mean), float(slopes[0] ** 2 * variance + slopes[1:].square().sum())


def test_velocity_and_score_are_those_of_the_normal_law():
    t, y = 0.4, tensor([[1.3]])
    u = GaussianFlow(MEAN, VARIANCE).u(y, tensor([t]))
    score = -y / t - (1 - t) / t * u
    assert float(u) == pytest.approx(-1.9)
    assert float(score) == pytest.approx(-0.4)
    assert float(-(y + t * score) / (1 - t)) == pytest.approx(-1.9)


@pytest.mark.parametrize(("steps", "inverted", "returned"), [(28, 1.327789, 2.629651), (100, 1.379407, 2.679559)])
def test_the_plain_ode_inverts_to_first_order(steps, inverted, returned):
    result = invert(flow(steps), IMAGE, TARGET, gamma=0.0)
    assert float(result) == pytest.approx(inverted, abs=1e-6)
    assert float(edit(flow(steps), result, IMAGE, noise(), eta=0.0)) == pytest.approx(returned, abs=1e-6)
    assert float(ode_inversion(flow(steps), IMAGE, noise())) == pytest.approx(returned, abs=1e-6)


@pytest.mark.parametrize(("gamma", "inverted"), [(0.5, -0.272843), (1.0, -0.4)])
def test_inversion_is_pulled_towards_the_draw(gamma, inverted):
    assert float(invert(flow(28), IMAGE, TARGET, gamma=gamma)) == pytest.approx(inverted, abs=1e-6)


@pytest.mark.parametrize(
    ("eta", "stop", "edited"), [(0.0, 1.0, 1.870615), (0.9, 7 / 28, 1.970465), (0.5, 1.0, 2.611516), (1.0, 1.0, 2.7)]
)
def test_editing_is_as_faithful_as_the_pull(eta, stop, edited):
    result = edit(flow(28), tensor([[-0.272843]]), IMAGE, noise(), eta=eta, stop=stop)
    assert float(result) == pytest.approx(edited, abs=2e-6)


@pytest.mark.parametrize(
    ("gamma", "eta", "missed"),
    [(0.0, 0.0, 0.0780), (0.5, 0.0, 4.132), (0.0, 0.5, 0.0656), (0.5, 0.5, 0.195), (1, 1, 0)],
)
def test_round_trips_in_ten_dimensions(gamma, eta, missed):
    """N(10, I) and 100 steps, as in Table 5 of the paper, which has 0.092, 4.777, 1.219 and 0.628."""
    draws = noise().normal(2, 2000, 10)[0]
    image, target, ten = draws[0] + 10, draws[1], GaussianFlow(tensor([10.0]), tensor([1.0]))
    there = invert(Flow(ten, even_times(100)), image, target, gamma=gamma)
    back = edit(Flow(ten, even_times(100)), there, image, noise(), eta=eta, stop=1.0)
    assert float((back - image).norm(dim=1).mean()) == pytest.approx(missed, rel=0.02, abs=1e-6)


# (gamma, t): mean and variance of the ODE as run, and of the SDE
MARGINALS = {
    (0.0, 0.5): ((1.0, 0.3125), (1.0, 0.3125)),
    (0.5, 0.5): ((0.873966, 0.139754), (0.9, 0.1875)),
    (0.5, 0.9): ((-0.109498, 0.045069), (0.02, 0.4075)),
    (1.0, 0.5): ((0.8, 0.0625), (0.8, 0.0625)),
}


def inverted_until(t: float, steps: int, gamma: float) -> torch.Tensor:
    """Where the images 0 and 1 are at time t of the inversion, (2,)."""
    partly = flow(steps)
    partly.times = partly.times[-round(t * steps) :]
    return invert(partly, tensor([[0.0], [1.0]]), TARGET.expand(2, 1), gamma=gamma)[:, 0]


@pytest.mark.parametrize(("gamma", "t"), MARGINALS)
def test_ode_and_sde_share_their_marginals_only_without_control_or_with_all(gamma, t):
    """The algorithm has the network's score, not the controlled process's: for gamma = 0.5 the marginals differ."""
    coarse, fine = (inverted_until(t, steps, gamma) for steps in (400, 800))
    end = 2 * fine - coarse  # of Euler's method, whose error halves with the steps
    slope = float(end[1] - end[0])
    ode, sde = MARGINALS[gamma, t]
    assert (float(end[0]) + 2 * slope, slope**2 * 0.25) == pytest.approx(ode, abs=2e-5)
    drawn = moments(lambda x, one: diffuse(x, TARGET.expand(len(x), 1), one, t, gamma=gamma), 1, 2.0, 0.25)
    assert drawn == pytest.approx(sde, abs=1e-12)


def test_the_sde_leaves_no_noise_in_sharp_data():
    """Eight steps to data with a standard deviation of 0.01: noise of the last step would leave one of 0.38."""

    spread = {}
    for sampler in ("sde", "official_sde"):
        sharp = Flow(GaussianFlow(MEAN, tensor([1e-4])), even_times(8))
        _, variance = moments(
            lambda x, one, sharp=sharp, sampler=sampler: edit(sharp, x, x, one, eta=0.0, sampler=sampler), 7, 0.0, 1.0
        )
        spread[sampler] = math.sqrt(variance)
    assert spread == pytest.approx({"sde": 0.002, "official_sde": 0.38}, rel=0.2)


def test_the_forward_sde_has_the_law_of_its_closed_form():
    """Euler-Maruyama's moments, step by step, against the formula of `diffuse`."""
    gamma, mean, variance, steps = 0.5, 2.0, 0.25, 20_000
    h = 0.9 / steps
    for i in range(steps):
        t = i * h
        mean -= h * (mean - gamma * -0.4) / (1 - t)
        variance = variance * (1 - h / (1 - t)) ** 2 + h * 2 * (1 - gamma) * t / (1 - t)
    assert (mean, variance) == pytest.approx(MARGINALS[0.5, 0.9][1], abs=1e-4)


@pytest.mark.parametrize(
    ("steps", "ode", "official_sde", "sde"), [(28, 0.224875, 0.25049, 0.250587), (100, 0.2427, 0.250036, 0.250038)]
)
def test_variance_of_what_is_generated(steps, ode, official_sde, sde):
    """With few steps the stochastic samplers are more accurate, on data of such a spread.

    The official one takes Euler's steps to the end, and ours draws nothing in the last.
    """
    for sampler, variance in (("ode", ode), ("sde", sde), ("official_sde", official_sde)):
        result = moments(
            lambda x, one, sampler=sampler: edit(flow(steps), x, x, one, eta=0.0, sampler=sampler), steps - 1, 0.0, 1.0
        )
        assert result == pytest.approx((2.0, variance), abs=1e-6)


def test_drift_and_diffusion_of_the_two_sdes():
    """At 0.4 on the way from noise, that is at t = 0.6: the theorem's, and those of the authors' script."""
    x, h = tensor([[0.9]] * 3), 1e-6
    short = flow(5)
    short.times = [(0.6, 0.6 - h)]
    for sampler, drift, diffusion in (("sde", 2.85, 0.547723), ("official_sde", 3.525, 1.732051)):
        end = edit(short, x, IMAGE.expand(3, 1), Impulses(1), eta=0.9, stop=1.0, sampler=sampler)[:, 0]
        assert float(end[0] - 0.9) / h == pytest.approx(drift, abs=1e-6)
        assert float(end[2] - end[0]) / math.sqrt(h) == pytest.approx(diffusion, abs=1e-6)


@pytest.mark.parametrize("weight", [0.3, 5.0, math.inf])
def test_the_pull_solves_the_riccati_equation(weight):
    """``c = -P (x - target)`` with ``P' = P^2`` and the weight at the end; its inverse has ``(1 / P)' = -1``."""
    left = 0.7
    solved = solve_ivp(lambda _, inverse: [-1.0], (1, 1 - left), [1 / weight], rtol=1e-10, atol=1e-12).y[0, -1]
    if math.isfinite(weight):
        direct = solve_ivp(lambda _, p: p**2, (1, 1 - left), [weight], rtol=1e-10, atol=1e-12).y[0, -1]
        assert direct == pytest.approx(1 / solved, rel=1e-8)
    assert float(pull(tensor([[0.9]]), IMAGE, left, weight)) == pytest.approx((2.7 - 0.9) / solved, rel=1e-8)


def test_the_pull_is_cheaper_than_any_other_control():
    """A quadratic programme over 50 controls, solved as least squares, finds the same."""
    weight, n, x = 3.0, 50, 0.9
    rows = np.vstack([np.eye(n) / math.sqrt(n), np.full((1, n), math.sqrt(weight) / n)])
    best = np.linalg.lstsq(rows, np.append(np.zeros(n), math.sqrt(weight) * (2.7 - x)), rcond=None)[0]
    np.testing.assert_allclose(best, float(pull(tensor([[x]]), IMAGE, 1.0, weight)), rtol=1e-10)


def random_network(seed: int = 0):
    """A velocity that is no flow of anything."""
    torch.manual_seed(seed)
    net = torch.nn.Sequential(torch.nn.Linear(4, 32), torch.nn.Tanh(), torch.nn.Linear(32, 3)).to(F64)

    class Network:
        def u(self, y, t, cond=None):
            with torch.no_grad():
                return net(torch.cat([y, t[:, None]], 1)) * (1 if cond is None else cond)

    return Network()


def test_a_full_pull_returns_the_image_whatever_the_network_says():
    images = noise(0, 1, 2).normal(3)
    full = Flow(random_network(), even_times(9))
    assert torch.allclose(rf_inversion(full, images, noise(0, 1, 2), eta=1.0, stop=1.0), images, atol=1e-14)


def test_a_full_pull_for_some_steps_is_sdedit_with_inverted_noise():
    images, target = noise(0, 1).normal(3), noise(0, 1, seed=7).normal(3)
    full = Flow(random_network(), even_times(10))
    result = edit(full, target, images, noise(0, 1), eta=1.0, stop=0.4)
    rest = Flow(random_network(), even_times(10))
    rest.times = rest.times[4:]
    assert torch.allclose(result, rest.sample(torch.lerp(images, target, 0.6)), atol=1e-14)


@pytest.mark.parametrize("depth", [1.0, 0.6])
def test_bdia_comes_back_whatever_the_network_says(depth):
    images = noise(0, 1, 2).normal(3)
    result = bdia(Flow(random_network(), even_times(12)), images, noise(0, 1, 2), depth=depth)
    assert torch.allclose(result, images, atol=1e-12)
    plain = ode_inversion(Flow(random_network(), even_times(12)), images, noise(0, 1, 2), depth=depth)
    assert float((plain - images).abs().max()) > 1e-3


def test_a_flow_is_the_noise_predictor_of_the_same_data():
    schedule = scaled_linear()
    known = GaussianEps(MEAN, VARIANCE[None], schedule)
    z, t = tensor([[0.3], [-1.0], [2.0]]), torch.tensor([0, 400, 999])
    assert torch.allclose(FlowEps(flow(5).ask, schedule).eps(z, t), known.eps(z, t), atol=1e-12)


def test_ddim_inversion_comes_back_to_first_order():
    errors = [abs(float(ddim_inversion(flow(steps), IMAGE, noise())) - 2.7) for steps in (25, 250)]
    assert errors[0] < 0.2
    assert errors[0] / errors[1] == pytest.approx(10, rel=0.2)


def test_sdedit_forgets_the_image_as_it_is_stronger():
    images = tensor([[2.7]] * 2)
    weak, strong = (sdedit(flow(50), images, noise(0, 1), strength=strength) for strength in (0.01, 1.0))
    assert torch.allclose(weak, images, atol=0.05)
    assert torch.allclose(strong, flow(50).sample(noise(0, 1).normal(1)), atol=1e-12)


def test_guidance_and_its_calls():
    guided = Flow(random_network(), even_times(4), cond=3.0, uncond=1.0, scale=2.0)
    conditioned = Flow(random_network(), even_times(4), cond=5.0)  # 1 + 2 (3 - 1)
    x = noise(0).normal(3)
    assert torch.allclose(guided.sample(x), conditioned.sample(x), atol=1e-12)
    assert (guided.forward, conditioned.forward) == (8, 4)


@pytest.mark.parametrize(
    ("broken", "says"),
    [
        (lambda: invert(flow(5), IMAGE, TARGET, gamma=1.5), r"gamma must lie in \[0, 1\], got 1.5"),
        (lambda: edit(flow(5), IMAGE, IMAGE, noise(), eta=-0.1), r"eta must lie in \[0, 1\], got -0.1"),
        (lambda: edit(flow(5), IMAGE, IMAGE, noise(), start=0.5, stop=0.2), "stop must be at least start"),
        (lambda: Flow(random_network(), even_times(5), scale=2.0), "cond is not given"),
        (lambda: even_times(0), "steps .*least 1, got 0"),
    ],
)
def test_what_cannot_be_is_refused(broken, says):
    with pytest.raises(BadParameter, match=says):
        broken()


def test_times_lead_from_noise_to_data():
    for times in ([0.0, 1.0], [1.0, 0.5, 0.5, 0.0], [0.9, 0.0], [1.0]):
        with pytest.raises(ScheduleError, match="decrease strictly from 1"):
            Flow(random_network(), times)


def test_the_official_grid_is_the_exact_one_but_for_one_more_step_of_time():
    """On an even grid network times are i / (N + 1) for i / N."""
    result = invert(flow(28), IMAGE, TARGET, gamma=0.0, grid="official")
    y = 2.7
    for i in range(28):
        t = i / 29
        y += float(GaussianFlow(MEAN, VARIANCE).u(tensor([[y]]), tensor([t]))) / 28
    assert float(result) == pytest.approx(y, abs=1e-12)
