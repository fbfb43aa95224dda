"""PiGDM, RED-diff, ILVR, ADMM-TV and Poisson noise, against plain computations with matrices."""

import math
from types import SimpleNamespace

import cvxpy
import pytest
import torch

from bandits import NeuralExperiment, trial
from bandits.errors import BadParameter
from bandits.neural.added_methods import identify_task
from bandits.neural.batch import Batch
from bandits.neural.errors import RangeError
from bandits.neural.methods.diffusion.inverse.admm_tv import admm_tv
from bandits.neural.methods.diffusion.inverse.ilvr import ilvr
from bandits.neural.methods.diffusion.inverse.operators import Inpainting, Matrix, measure
from bandits.neural.methods.diffusion.inverse.pigdm import pigdm
from bandits.neural.methods.diffusion.inverse.red_diff import red_diff
from bandits.neural.noise import Noise
from bandits.neural.pipelines.schedule import linear
from bandits.neural.plugins import register_denoiser

SHAPE = (1, 4, 4)
SCHEDULE = linear()
LEVELS = [(SCHEDULE.alpha(t), SCHEDULE.alpha(t - 200)) for t in range(800, -1, -200)]


def make_noise(samples=(0, 1), seed=0):
    return Noise(seed, samples, dtype=torch.float64)


A = make_noise([0], 1).normal(6, 16)[0] / 4
Y = make_noise(seed=2).normal(6) / 4


def shrink(alpha):
    """Return the factor of the posterior mean, for data with a variance of 1/4."""
    return math.sqrt(alpha) / (alpha + 4 * (1 - alpha))


def predict_noise(x, alpha):
    return (1 - math.sqrt(alpha) * shrink(alpha)) * x / math.sqrt(1 - alpha)


def step_ancestrally(x, alpha, earlier, fresh):
    beta = 1 - alpha / earlier
    mean = (math.sqrt(earlier) * beta * shrink(alpha) + math.sqrt(1 - beta) * (1 - earlier)) * x / (1 - alpha)
    return mean + math.sqrt(beta * (1 - earlier) / (1 - alpha)) * fresh


def solve(solver, **options):
    model = SimpleNamespace(eps=lambda x, t, cond: predict_noise(x, SCHEDULE.alpha(int(t[0]))))
    restored = solver(model, Matrix(A, SHAPE), Y, make_noise(), SCHEDULE, steps=5, **options)
    return restored.x.flatten(1), (restored.forward, restored.backward)


@pytest.mark.parametrize("sigma_y", [0.0, 0.2])
def test_pigdm_equals_a_plain_loop(sigma_y):
    def invert(residual, alpha):
        return residual @ torch.linalg.inv(A @ A.T + sigma_y**2 / (1 - alpha) * torch.eye(6).double()) @ A

    noise = make_noise()
    first = LEVELS[0][0]
    x = math.sqrt(first) * invert(Y, first) + math.sqrt(1 - first) * noise.normal(16)
    for alpha, earlier in LEVELS:
        guidance = shrink(alpha) * invert(Y - shrink(alpha) * x @ A.T, alpha)
        x = step_ancestrally(x, alpha, earlier, noise.normal(16)) + 0.7 * math.sqrt(alpha * earlier) * guidance

    torch.testing.assert_close(solve(pigdm, sigma_y=sigma_y, omega=0.7), (x, (5, 5)))


def test_red_diff_equals_a_plain_loop():
    noise = make_noise()
    mu = Y @ torch.linalg.pinv(A).T
    optimiser = torch.optim.Adam([mu], 0.2, betas=(0.9, 0.99))
    for alpha, _ in LEVELS:
        fresh = noise.normal(16)
        error = predict_noise(math.sqrt(alpha) * mu + math.sqrt(1 - alpha) * fresh, alpha) - fresh
        mu.grad = (mu @ A.T - Y) @ A / 6 + 0.5 * math.sqrt((1 - alpha) / alpha) * error / 16
        optimiser.step()

    torch.testing.assert_close(solve(red_diff, weight=0.5, lr=0.2), (mu, (5, 0)))


def test_ilvr_equals_a_plain_loop():
    noise = make_noise()
    reference = Y @ torch.linalg.pinv(A).T
    x = noise.normal(16)
    for alpha, earlier in LEVELS:
        x = step_ancestrally(x, alpha, earlier, noise.normal(16))
        if earlier < 1:
            noised = math.sqrt(earlier) * reference + math.sqrt(1 - earlier) * noise.normal(16)
            x = x + (noised - x) @ torch.linalg.pinv(A) @ A

    torch.testing.assert_close(solve(ilvr, clip=False), (x, (5, 0)))


@pytest.mark.slow
def test_admm_tv_finds_the_minimum_of_a_convex_solver():
    x = cvxpy.Variable((4, 4))
    differences = torch.eye(4).roll(1, 1).sub(torch.eye(4)).mul(torch.arange(4)[:, None] < 3).numpy()
    slopes = cvxpy.vstack([(differences @ x).flatten("C"), (x @ differences.T).flatten("C")])
    misfit = cvxpy.sum_squares(A.numpy() @ x.flatten("C") - Y[1].numpy()) / 2
    problem = cvxpy.Problem(cvxpy.Minimize(misfit + 0.02 * cvxpy.sum(cvxpy.norm(slopes, axis=0))))
    least = problem.solve()

    x.value = admm_tv(Matrix(A, SHAPE), Y, weight=0.02).x[1, 0].numpy()

    assert problem.objective.value == pytest.approx(least, rel=1e-3)


def test_poisson_noise_counts_photons_for_each_image_and_spares_hidden_pixels():
    x = torch.tensor([-1.0, 0.0, 1.0, 0.5], dtype=torch.float64).view(1, 1, 4, 1).expand(2, 1, 4, 5000)
    operator = Inpainting(torch.tensor([1, 1, 1, 0]).view(1, 1, 4, 1), (1, 4, 5000))

    y = measure(operator, x, 0.1, make_noise(), kind="poisson")

    assert y.mean((0, 1, 3)).tolist() == pytest.approx([-1, 0, 1, 0], abs=0.005)
    assert y.var((0, 1, 3)).tolist() == pytest.approx([0, 0.01, 0.02, 0], rel=0.05)
    torch.testing.assert_close(100 * y, (100 * y).round())
    assert torch.equal(y[1:], measure(operator, x[1:], 0.1, make_noise([1]), kind="poisson"))


def test_poisson_noise_refuses_negative_light():
    with pytest.raises(RangeError, match="at least -1, which is black, got -2"):
        measure(Matrix(2 * torch.eye(2)), -torch.ones(1, 2), 0.1, make_noise([0]), kind="poisson")


@pytest.mark.parametrize("method", ["pigdm", "red_diff", "ilvr", "admm_tv"])
def test_poisson_noise_is_another_task_of_the_trial(method):
    @register_denoiser(shape=(3, 8, 8))
    def gaussian(x, sigma):
        return x / (1 + 4 * sigma.view(-1, 1, 1, 1) ** 2)

    options = {"iterations": 3} if method == "admm_tv" else {}
    spec = trial("restore_photographs", method=method, model="gaussian", steps=3, options=options)
    specs = (
        NeuralExperiment(name="noises", trials=[spec], replications=1).sweep("*.noise", ["gaussian", "poisson"]).trials
    )
    batches = [Batch(1, [0], torch.device("cpu")) for _ in specs]
    for each, batch in zip(specs, batches, strict=True):
        each.build().run(batch)

    assert identify_task(specs[0]) == identify_task(spec) != identify_task(specs[1])
    assert (batches[0].tensors["measured"] != batches[1].tensors["measured"]).any()
    with pytest.raises(BadParameter, match="sigma_y of Poisson noise"):
        specs[1].with_parameters(sigma_y=0).build()
