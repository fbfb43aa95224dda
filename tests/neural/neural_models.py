"""Closed-form test problems in float64, and the smallest trials that use every diffusion method."""

from __future__ import annotations

import torch

from bandits import trial
from bandits.experiments.diffusion.constrained_series import METHOD_NAMES as ON_SERIES
from bandits.experiments.diffusion.restoration_trials import RestoreMixture
from bandits.experiments.diffusion.restore_images import RestoreDigits
from bandits.neural.methods.diffusion.inverse.operators import Matrix
from bandits.neural.methods.diffusion.models.analytic import GaussianEps, GMMEps, LinearCodec
from bandits.neural.methods.diffusion.models.sampler import Diffusion, play
from bandits.neural.noise import Noise
from bandits.neural.pipelines.schedule import Schedule, linear, scaled_linear

F64 = torch.float64
SD = scaled_linear()


def tensor(values) -> torch.Tensor:
    return torch.tensor(values, dtype=F64)


def noise(*samples: int, seed: int = 0) -> Noise:
    """Return a float64 noise source for the given replications (default: replication 0)."""
    return Noise(seed, samples or (0,), dtype=F64)


class Drawn:
    """A noise source with scripted draws: each call returns the next tensor of shape (B, ...)."""

    def __init__(self, *draws: torch.Tensor) -> None:
        self._draws = iter(draws)
        self.device = torch.device("cpu")
        self.dtype = F64
        self._size = len(draws[0]) if draws else 1

    def __len__(self) -> int:
        return self._size

    def normal(self, *shape: int) -> torch.Tensor:
        draw = next(self._draws)
        assert draw.shape[1:] == shape
        return draw


class Begun(Schedule):
    """A schedule of which samplers play the first step only."""

    def steps(self, count: int, offset: int = 0) -> list[tuple[int, int]]:
        return super().steps(count, offset)[:1]


# The worked instance: data in R^4, latents in R^2, three of four entries measured.
S = tensor([[1, 1], [1, -1], [1, 1], [1, -1]]) / 2
CODEC = LinearCodec(S)
TRUTH = tensor([[0.3, -1.2]])
INIT = tensor([[1.0, 0.5]])
ROWS = torch.eye(4, dtype=F64)[:3]
THREE = Matrix(ROWS)
Y = THREE.A(CODEC.decode(TRUTH))


def standard_normal(schedule: Schedule = SD) -> GaussianEps:
    """Return the exact noise predictor for standard normal data in R^2."""
    return GaussianEps(torch.zeros(2, dtype=F64), torch.eye(2, dtype=F64), schedule)


def mixture_eps(schedule: Schedule = SD, size: int = 2) -> GMMEps:
    """A mixture of three Gaussians in R^size, one of them correlated."""
    means = torch.stack([torch.linspace(low, high, size, dtype=F64) for low, high in ((-1, 0.5), (0.8, 1), (0, -1))])
    covariances = 0.05 * torch.eye(size, dtype=F64).expand(3, size, size).clone()
    covariances[2] += 0.04
    return GMMEps(tensor([0.5, 0.3, 0.2]), means, covariances, schedule)


def sample_unguided(model, noise, steps=3):
    """Sample in R^4 by unguided DDIM steps."""
    diffusion = Diffusion(model, linear(), noise, steps=steps, eta_d=0.5)

    def update(z, t, earlier):
        eps, clean = diffusion.denoise(z, t)
        return diffusion.step(clean, eps, t, earlier)

    with torch.no_grad():
        return play(diffusion, noise.normal(4), update)


def written_day(day: int) -> torch.Tensor:
    """Return the 24 hourly values of a synthetic day, standardised as in the file of power demand."""
    hours = torch.sin(torch.arange(24, dtype=F64) * 0.26 + day) + 0.3 * torch.cos(torch.arange(24, dtype=F64) * day)
    return (hours - hours.mean()) / hours.std()


# Every method of the trials of diffusion, with networks that are trained in a second.
DIGITS = {"operator": "motion_blur", "steps": 5, "training": 0.004}
MNIST = {"operator": "random", "steps": 2, "training": 0.002, "precision": "float64"}
SERIES = {"models": 2, "train_steps": 5, "samples": 2, "steps": 5}
# With a barely trained network, COP's descent is chaotic at the default settings.
METHOD_OVERRIDES = {"cop": {"realism": 0.1, "prior": "ts_eps"}}
TRIALS = [
    *(trial("restore_digits", method=method, **DIGITS) for method in RestoreDigits.methods),
    trial("restore_mnist", method="psld", **MNIST),
    *(trial("restore_mixture", method=method, steps=5, chains=4) for method in RestoreMixture.methods),
    *(
        trial("constrained_series", method=method, **SERIES, **METHOD_OVERRIDES.get(method, {}))
        for method in ON_SERIES
        if method != "exact"
    ),
    *(trial("digit_ddim", network=network, steps=5, training=0.001) for network in ("pix_eps", "unet_eps")),
]


def make_test_id(spec) -> str:
    """Return a short test id for a trial."""
    return "-".join([spec.name, *map(str, spec.parameters.values())][:3])
