"""Constrained posterior sampling (CPS) and baselines on Gaussian data: exact moments, batching and input checks.

With a Gaussian prior and equality constraints, a sampler is an affine map of the noise. The moments therefore need no
Monte Carlo: one lane without noise gives the mean, and one lane per unit impulse gives a term of the covariance.
"""

from __future__ import annotations

import math
from itertools import pairwise

import numpy as np
import pytest
import torch
from neural_models import F64, tensor

from bandits.errors import BadParameter
from bandits.neural.errors import ConstraintError, InfeasibleError, NumericalError, ScheduleError, ShapeError
from bandits.neural.methods.diffusion.constrained import constraints as sets
from bandits.neural.methods.diffusion.constrained.cop import cop
from bandits.neural.methods.diffusion.constrained.cps import cps, gamma_weights
from bandits.neural.methods.diffusion.constrained.diff_time import diff_time
from bandits.neural.methods.diffusion.constrained.pdm import pdm
from bandits.neural.methods.diffusion.constrained.projection import Constraints
from bandits.neural.methods.diffusion.constrained.rejection import rejection
from bandits.neural.methods.diffusion.constrained.unconstrained import unconstrained
from bandits.neural.methods.diffusion.models.analytic import GaussianEps, GMMEps
from bandits.neural.noise import Noise
from bandits.neural.pipelines.schedule import Schedule, linear

T = 200
SCHEDULE = linear(T)
CORRELATED = tensor([[1, 0.8], [0.8, 1]])
Z1_FIXED = Constraints((2,), [sets.equality((2,), [[1.0, 0]], [1.5])])


class Impulses:
    """Draws that are zero in lane 0; each other lane has a single 1, at a draw and coordinate of its own."""

    dtype = F64

    def __init__(self, size: int, draws: int) -> None:
        self.size = size
        self.lanes = 1 + size * draws
        self.used = 0

    def __len__(self) -> int:
        return self.lanes

    def normal(self, *shape: int) -> torch.Tensor:
        draw = torch.zeros(self.lanes, self.size, dtype=F64)
        lanes = 1 + self.size * self.used + torch.arange(self.size)
        draw[lanes, torch.arange(self.size)] = 1
        self.used += 1
        return draw.reshape(self.lanes, *shape)


def compute_exact_moments(method, model, constraints, eta_d=0.0, **parameters):
    """Return the exact mean and covariance of an affine sampler's output."""
    size = math.prod(constraints.shape)
    noise = Impulses(size, 1 + (T if eta_d else 0))
    x = method(model, constraints, noise, SCHEDULE, steps=T, eta_d=eta_d, **parameters).x.flatten(1)
    mean = x[0]
    impulse_responses = x[1:] - mean
    return mean, impulse_responses.T @ impulse_responses


def make_gaussian(covariance=CORRELATED):
    return GaussianEps(torch.zeros(len(covariance), dtype=F64), covariance, SCHEDULE)


def test_schedule_has_the_worked_values():
    assert SCHEDULE.alpha(0) == pytest.approx(0.999900, abs=5e-7)
    assert SCHEDULE.alpha(199) == pytest.approx(0.132183, abs=5e-7)


def test_penalty_weights_grow_as_noise_vanishes():
    times = SCHEDULE.steps(T)

    weights = gamma_weights("exp", SCHEDULE, times, cap=1e300)

    assert weights[0] == pytest.approx(3.176911, abs=5e-7)  # t = 200
    assert weights[100] == pytest.approx(12.867553, abs=5e-7)
    assert weights[190] == pytest.approx(4.97e96, rel=1e-3)
    assert weights[-1] == math.inf

    from_zero = gamma_weights("from_zero", SCHEDULE, times, cap=1e300)
    assert from_zero[:-1] == pytest.approx([weight - math.e for weight in weights[:-1]])

    capped = gamma_weights("exp", SCHEDULE, times)
    assert all(earlier <= later for earlier, later in pairwise(capped))
    assert max(weight for weight in capped if weight < math.inf) == 1e5

    assert gamma_weights("linear_k", SCHEDULE, times, k=0.5)[0] == pytest.approx(0.5e5 * 0.132183, rel=1e-5)
    assert gamma_weights("hard", SCHEDULE, times) == [math.inf] * T
    assert gamma_weights("final_only", SCHEDULE, times) == [0.0] * (T - 1) + [math.inf]


@pytest.mark.slow
@pytest.mark.parametrize(("eta_d", "variance"), [(0.0, 0.992645), (1.0, 0.980845)])
@pytest.mark.parametrize("gamma", ["exp", "linear_k", "hard"])
def test_cps_conditions_an_isotropic_prior_up_to_discretisation(gamma, eta_d, variance):
    normal = tensor([2, -1, 2]) / 3
    constraints = Constraints((3,), [sets.equality((3,), normal[None], [1.5])])

    mean, covariance = compute_exact_moments(
        cps, make_gaussian(torch.eye(3, dtype=F64)), constraints, eta_d, gamma_schedule=gamma
    )

    torch.testing.assert_close(mean, 1.5 * normal)
    expected = variance * (torch.eye(3, dtype=F64) - normal[:, None] * normal)
    torch.testing.assert_close(covariance, expected, atol=5e-7, rtol=0)


def test_unconstrained_coordinate_is_scaled_by_the_product_of_ddim_factors():
    alphas = [SCHEDULE.alpha(t) for t in range(-1, T)]
    factors = [math.sqrt(p * a) + math.sqrt((1 - p) * (1 - a)) for p, a in pairwise(alphas)]
    assert math.prod(factors) ** 2 == pytest.approx(0.992645, abs=5e-7)

    _, covariance = compute_exact_moments(cps, make_gaussian(torch.eye(2, dtype=F64)), Z1_FIXED)

    assert covariance[1, 1].item() == pytest.approx(math.prod(factors) ** 2, rel=1e-10)


MOMENTS_OF_Z2 = {  # (gamma schedule, eta_d): (mean, variance)
    ("hard", 0.0): (0.917463, 0.392588),
    ("final_only", 0.0): (0.000000, 0.919397),
    ("hard", 1.0): (1.126407, 0.355571),
    ("final_only", 1.0): (0.000000, 0.964053),
}


@pytest.mark.slow
@pytest.mark.parametrize(("gamma", "eta_d"), MOMENTS_OF_Z2)
def test_cps_bias_on_a_correlated_prior_matches_the_moment_recursion(gamma, eta_d):
    """The exact conditional of z_2 given z_1 = 1.5 has mean 1.2 and variance 0.36."""
    mean, covariance = compute_exact_moments(cps, make_gaussian(), Z1_FIXED, eta_d, gamma_schedule=gamma)

    assert mean[0].item() == pytest.approx(1.5, abs=1e-12)
    assert covariance[0, 0].item() < 1e-24

    moments = mean[1].item(), covariance[1, 1].item()
    assert moments == pytest.approx(MOMENTS_OF_Z2[gamma, eta_d], abs=6e-7)
    assert moments == pytest.approx(propagate_cps_moments(gamma, eta_d), abs=1e-9)


def propagate_cps_moments(gamma: str, eta_d: float) -> tuple[float, float]:
    """Return the mean and variance of z_2 under CPS. Each step is a matrix that acts on z."""
    alphas = np.cumprod(1 - np.linspace(1e-4, 0.02, T))
    mean = np.zeros(2)
    covariance = np.eye(2)
    prior = np.array([[1, 0.8], [0.8, 1]])

    for t in range(T, 0, -1):
        alpha = alphas[t - 1]
        alpha_prev = alphas[t - 2] if t > 1 else 1.0
        to_eps = np.sqrt(1 - alpha) * np.linalg.inv(alpha * prior + (1 - alpha) * np.eye(2))
        to_clean = (np.eye(2) - np.sqrt(1 - alpha) * to_eps) / np.sqrt(alpha)

        projected = 1.0 if t == 1 or gamma == "hard" else 0.0
        keep = np.diag([1 - projected, 1.0])
        sigma = eta_d * np.sqrt((1 - alpha_prev) / (1 - alpha)) * np.sqrt(1 - alpha / alpha_prev)
        step = np.sqrt(alpha_prev) * keep @ to_clean + np.sqrt(max(1 - alpha_prev - sigma**2, 0)) * to_eps

        mean = step @ mean + np.sqrt(alpha_prev) * projected * np.array([1.5, 0])
        covariance = step @ covariance @ step.T + sigma**2 * np.eye(2)
    return mean[1], covariance[1, 1]


@pytest.mark.slow
@pytest.mark.parametrize("eta_d", [0.0, 1.0])
def test_cps_samples_match_the_moment_recursion_within_four_standard_errors(eta_d):
    size = 1500
    options = {"steps": T, "eta_d": eta_d, "gamma_schedule": "hard"}

    x = cps(make_gaussian(), Z1_FIXED, Noise(5, range(size), dtype=F64), SCHEDULE, **options).x

    mean, variance = MOMENTS_OF_Z2["hard", eta_d]
    assert (x[:, 0] - 1.5).abs().max() < 1e-12
    assert abs(x[:, 1].mean().item() - mean) < 4 * math.sqrt(variance / size)
    assert abs(x[:, 1].var().item() - variance) < 4 * variance * math.sqrt(2 / size)
    assert abs(x[:, 1].mean().item() - 1.2) > 4 * math.sqrt(variance / size), "the bias shows"


def test_bias_is_smallest_with_fresh_noise_and_largest_with_only_a_final_projection():
    """The tests above tie the table to the sampler. The exact conditional mean is 1.2."""
    bias = {key: abs(mean - 1.2) for key, (mean, _) in MOMENTS_OF_Z2.items()}

    assert bias["hard", 1.0] < 0.3 * bias["hard", 0.0] < 0.3 * 0.3 * bias["final_only", 0.0]


# Baselines


def test_pdm_meets_the_constraint_and_matches_the_moment_recursion():
    mean, covariance = compute_exact_moments(pdm, make_gaussian(), Z1_FIXED)

    assert mean[0].item() == pytest.approx(1.5, abs=1e-12)
    # PDM sets z_1 = 1.5 at every step, so the correlation also acts while the noise is strong.
    assert (mean[1].item(), covariance[1, 1].item()) == pytest.approx(propagate_pdm_moments(), abs=1e-9)


def propagate_pdm_moments() -> tuple[float, float]:
    """Return the mean and variance of z_2 under PDM, which projects the state after each DDIM step."""
    alphas = np.cumprod(1 - np.linspace(1e-4, 0.02, T))
    mean = np.zeros(2)
    covariance = np.eye(2)
    prior = np.array([[1, 0.8], [0.8, 1]])
    keep = np.diag([0.0, 1.0])

    for t in range(T, 0, -1):
        alpha = alphas[t - 1]
        alpha_prev = alphas[t - 2] if t > 1 else 1.0
        to_eps = np.sqrt(1 - alpha) * np.linalg.inv(alpha * prior + (1 - alpha) * np.eye(2))
        to_clean = (np.eye(2) - np.sqrt(1 - alpha) * to_eps) / np.sqrt(alpha)
        step = keep @ (np.sqrt(alpha_prev) * to_clean + np.sqrt(1 - alpha_prev) * to_eps)
        mean = step @ mean + [1.5, 0]
        covariance = step @ covariance @ step.T
    return mean[1], covariance[1, 1]


@pytest.mark.slow
def test_diff_time_is_unconstrained_at_zero_weight_and_nears_the_constraint_with_weight():
    plain = compute_exact_moments(unconstrained, make_gaussian(), Z1_FIXED)
    unguided = compute_exact_moments(diff_time, make_gaussian(), Z1_FIXED, rho=0.0, known=False)
    torch.testing.assert_close(unguided, plain)

    means = [
        compute_exact_moments(diff_time, make_gaussian(), Z1_FIXED, rho=rho, known=False)[0] for rho in (0.01, 0.1)
    ]
    assert 0.01 < means[0][0] < means[1][0] < 1.49, "the mean approaches the constraint but stays short of 1.5"
    assert means[1][1] > 0.1, "the correlation drew the other coordinate along"


def test_diff_time_step_matches_closed_form():
    """With a standard normal prior eps = 0.6 z and zhat0 = 0.8 z: eps gets 0.6 rho times the gradient."""
    schedule = Schedule((0.64,))
    model = GaussianEps(torch.zeros(2, dtype=F64), torch.eye(2, dtype=F64), schedule)
    noise = Noise(3, [0], dtype=F64)
    z = Noise(3, [0], dtype=F64).normal(2)[0]

    x = diff_time(model, Z1_FIXED, noise, schedule, rho=0.25, steps=1, known=False).x[0]

    gradient = tensor([2 * (0.8 * z[0] - 1.5) * 0.8, 0])  # of (zhat0_1 - 1.5)^2
    eps_shift = 0.6 * 0.25 * gradient
    expected = 0.8 * z - 0.6 / 0.8 * eps_shift
    torch.testing.assert_close(x, expected)

    imputed = diff_time(model, Z1_FIXED, Noise(3, [0], dtype=F64), schedule, rho=0.25, steps=1).x[0]
    torch.testing.assert_close(imputed, torch.stack([tensor(1.5), expected[1]]))

    projected = diff_time(model, Z1_FIXED, Noise(3, [0], dtype=F64), schedule, rho=0.25, steps=1, project_last=True)
    torch.testing.assert_close(projected.x[0], torch.stack([tensor(1.5), expected[1]]))
    assert (projected.forward, projected.backward) == (1, 1)


@pytest.mark.slow
def test_cop_ends_at_a_fixed_point_of_projected_gradient_descent():
    """With a Gaussian prior x - D(x) is linear, H (x - mu), so that the minimiser is that of a quadratic program."""
    t = 100
    realism = 3.0
    alpha = SCHEDULE.alpha(t)
    mu = tensor([0.2, -0.4])
    model = GaussianEps(mu, CORRELATED, SCHEDULE)
    seeds = tensor([[0.3, 2.0], [2.5, -1.0]])
    H = (1 - alpha) * torch.linalg.inv(alpha * CORRELATED + (1 - alpha) * torch.eye(2, dtype=F64))
    constraints = Constraints((2,), [sets.half_spaces((2,), [[1.0, 0]], [0.5]), sets.ball(torch.zeros(2), 1.2, (2,))])
    parameters = {"seeds": seeds, "realism": realism, "level": t, "iterations": 50}

    x = cop(model, constraints, Noise(0, [0, 1], dtype=F64), SCHEDULE, **parameters).x

    gradient = (x - seeds) + realism * (x - mu) @ (H @ H)
    torch.testing.assert_close(constraints.project(x - gradient), x, atol=1e-6, rtol=0)
    assert gradient.norm(dim=1).min() > 0.1, "vacuous: no constraint is active"


def test_cop_restarts_momentum_per_sample():
    loose_ball = Constraints((2,), [sets.ball(torch.zeros(2), 9.0, (2,))])
    seeds = tensor([[0.3, 2.0], [2.5, -1.0]])
    model = GaussianEps(tensor([0.2, -0.4]), CORRELATED, SCHEDULE)

    def run_cop(lanes):
        options = {"seeds": seeds[lanes], "realism": 3.0, "level": 100, "iterations": 12}
        return cop(model, loose_ball, Noise(0, lanes, dtype=F64), SCHEDULE, **options).x

    torch.testing.assert_close(run_cop([0, 1]), torch.cat([run_cop([0]), run_cop([1])]))


def test_rejection_sampling_reports_accepted_draws():
    """A half-plane of probability 1/2 under the centred prior; an equality is never met."""
    half_plane = Constraints((2,), [sets.half_spaces((2,), [[1.0, 0]], [0.0])])
    noise = Noise(1, range(200), dtype=F64)

    result = rejection(make_gaussian(), half_plane, noise, SCHEDULE, tries=5, steps=5)

    accepted_draws = result.flags["draws"].double()
    assert accepted_draws.mean().item() / 5 == pytest.approx(0.5, abs=4 * 0.5 / math.sqrt(1000))
    assert (result.x[:, 0] <= 1e-6).equal(result.flags["accepted"])
    assert result.flags["accepted"].equal(accepted_draws > 0)
    assert result.forward == 25  # 5 tries of 5 steps

    on_equality = rejection(make_gaussian(), Z1_FIXED, Noise(1, range(5), dtype=F64), SCHEDULE, tries=3, steps=5)
    assert not on_equality.flags["accepted"].any()


# Properties of all methods

SHAPE = (6, 4)


def make_price_model(dtype=torch.float32):
    """Return a mixture over series of six OHLC price bars, by default in single precision like a network."""
    n = math.prod(SHAPE)
    means = torch.randn(3, n, generator=torch.Generator().manual_seed(1)) / 2
    lags = (torch.arange(n)[:, None] - torch.arange(n)).abs()
    covariance = (0.3 * 0.8**lags).expand(3, n, n)
    return GMMEps(torch.tensor([0.5, 0.3, 0.2], dtype=dtype), means.to(dtype), covariance.to(dtype), SCHEDULE)


def make_price_constraints(samples):
    """Return OHLC constraints, plus a mean, a peak time and a peak value for each sample."""
    noise = Noise(3, samples, dtype=F64, salt=[9])
    mean = noise.normal(1)[:, 0] / 3
    times = noise.permutation(6)[:, 0]
    members = [sets.ohlc(SHAPE), sets.mean(SHAPE, mean, 3), sets.argmax_at(SHAPE, times, 1)]
    return Constraints(SHAPE, [*members, sets.value_at(SHAPE, times, mean + 0.5, 1)])


METHODS = {
    "cps": (cps, {}),
    "cps ancestral": (cps, {"eta_d": 1.0}),
    "cps linear": (cps, {"gamma_schedule": "linear_k"}),
    "hard": (cps, {"gamma_schedule": "hard"}),
    "final only": (cps, {"gamma_schedule": "final_only"}),
    "pdm": (pdm, {"eta_d": 0.5}),
    "guidance": (diff_time, {"project_last": True}),
    "cop": (cop, {}),
    "plain": (unconstrained, {}),
    "rejection": (rejection, {"tries": 2}),
}


def run_method(name, samples, schedule=SCHEDULE, model=None):
    method, parameters = METHODS[name]
    if name == "cop":
        parameters = {"seeds": Noise(8, samples).normal(*SHAPE), "iterations": 10}
    else:
        parameters = {"steps": 10, **parameters}
    return method(
        model or make_price_model(), make_price_constraints(samples), Noise(4, samples), schedule, **parameters
    )


@pytest.mark.slow
@pytest.mark.parametrize("name", METHODS)
def test_samples_do_not_depend_on_the_batch(name):
    full_batch = run_method(name, range(8))

    assert full_batch.x.flatten(1).unique(dim=0).shape[0] == 8, "all samples differ"
    for samples in ([0, 1, 2], [3], [7, 5, 6]):
        subset = run_method(name, samples)
        torch.testing.assert_close(subset.x, full_batch.x[list(samples)], atol=1e-5, rtol=0)
        assert (subset.forward, subset.backward) == (full_batch.forward, full_batch.backward)


@pytest.mark.parametrize("name", [name for name in METHODS if name not in ("plain", "rejection")])
def test_single_precision_model_meets_constraints_in_double_precision(name):
    constraints = make_price_constraints(range(8))

    x = run_method(name, range(8)).x

    assert x.dtype == F64
    assert constraints.largest_violation(x).max() < 1e-12
    assert constraints.largest_violation(run_method("plain", range(8)).x).min() > 0.01, "plain samples are infeasible"


@pytest.mark.parametrize("name", ["cps", "final only", "pdm"])
def test_constraints_hold_when_the_schedule_ends_with_noise(name):
    schedule = linear(T, set_alpha_to_one=False)

    assert schedule.final_alpha < 1
    assert make_price_constraints(range(4)).largest_violation(run_method(name, range(4), schedule).x).max() < 1e-12


@pytest.mark.parametrize(
    ("name", "forward", "backward"), [("cps", 10, 0), ("guidance", 10, 10), ("cop", 10, 10), ("rejection", 20, 0)]
)
def test_network_evaluations_are_counted(name, forward, backward):
    result = run_method(name, [0])

    assert (result.forward, result.backward) == (forward, backward)


class UncallableModel:
    """A model that fails the test when called."""

    def eps(self, z, t, cond=None):
        raise AssertionError("the network was called before the input was checked")


@pytest.mark.parametrize("method", [cps, pdm, diff_time, unconstrained, rejection])
@pytest.mark.parametrize(
    ("constraints", "n_samples", "parameters", "error", "message"),
    [
        (
            lambda: Constraints((2,), [sets.box((2,), 0, 1), sets.equality((2,), [[1.0, 1]], [3.0])]),
            1,
            {},
            InfeasibleError,
            "exclude each other: box, row 3 of 4; box, row 4 of 4; equality",
        ),
        (
            lambda: Constraints((2, 1), [sets.value_at((2, 1), 1, 1.0), sets.value_at((2, 1), 1, 2.0)]),
            1,
            {},
            InfeasibleError,
            "exclude each other: value of channel 0 at time 1; value of channel 0 at time 1",
        ),
        (lambda: Constraints((2,), [sets.convex(lambda x: x[0] ** 2 >= 1)]), 1, {}, ConstraintError, "not convex"),
        (lambda: Constraints((2,), [sets.equality((2,), [[1.0, 0]], torch.zeros(3, 1))]), 2, {}, ShapeError, "3 samp"),
        (lambda: Z1_FIXED, 1, {"steps": 0}, ScheduleError, "steps"),
        (lambda: Z1_FIXED, 1, {"steps": T + 1}, ScheduleError, "steps"),
        (lambda: Z1_FIXED, 1, {"eta_d": 1.5}, BadParameter, "eta_d"),
    ],
)
def test_invalid_input_is_rejected_before_the_network_is_called(
    method, constraints, n_samples, parameters, error, message
):
    with pytest.raises(error, match=message):
        method(UncallableModel(), constraints(), Noise(0, range(n_samples)), SCHEDULE, **{"steps": 2, **parameters})


@pytest.mark.parametrize(
    ("method", "parameters", "message"),
    [
        (cps, {"gamma_schedule": "soft"}, "gamma_schedule must be"),
        (cps, {"gamma_schedule": "linear_k", "k": 0}, "k .*positive and finite"),
        (diff_time, {"rho": float("nan")}, "rho"),
        (cop, {"seeds": torch.zeros(2, 2), "realism": -1.0}, "realism"),
        (rejection, {"tries": 0}, "tries"),
    ],
)
def test_bad_parameters_are_refused(method, parameters, message):
    with pytest.raises(BadParameter, match=message):
        method(UncallableModel(), Z1_FIXED, Noise(0, [0, 1]), SCHEDULE, **parameters)


def test_non_finite_network_output_reports_the_step():
    class NanModel:
        def eps(self, z, t, cond=None):
            return z * (float("nan") if int(t[0]) < 100 else 1.0)

    with pytest.raises(NumericalError, match=r"model.* not finite.* step 6 of 10"):
        run_method("cps", [0], model=NanModel())
