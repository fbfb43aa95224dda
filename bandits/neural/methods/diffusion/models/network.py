"""The network that a sampler gets, which counts its evaluations; a fine ODE solver; and diffusers' sampling loop.

Samplers use the coordinates of Karras et al. (2022): ``x = clean + sigma eps``, so that the probability-flow ODE is
``dx / dsigma = eps``. The model's own input is ``z = x / sqrt(1 + sigma^2)``.
"""

import math
import warnings
from collections.abc import Callable, Mapping
from itertools import pairwise
from typing import Any

import numpy as np
import torch
from torch import Tensor

from bandits import checks
from bandits.errors.doubts import add_doubt
from bandits.neural.errors import ScheduleError, ShapeError
from bandits.neural.pipelines.schedule import Schedule, respace

from .....system.signatures import read_signature
from ..samplers import SPACINGS, check_scheduler_options, find_scheduler_class
from .interfaces import EpsModel

_RHO = 7  # the exponent of Karras et al.
_MIN_BETA = 1e-5  # schedulers compute in float32, where a smaller beta would make two noise levels equal
_MAX_STRIDE = 1.02  # DDIM rounds its stride down. Up to this ratio, that matters less than the error of its method


class Network:
    """A noise model with guidance, which counts each sample of a forward pass, backward pass or Jacobian product.

    Attributes:
        scale: Weight of classifier-free guidance from ``uncond`` to ``cond``: 0 is unconditional, and 1 conditional.
        guided: Whether a call costs two evaluations, because ``scale`` is neither 0 nor 1.
        spacing: The spacing of `sigmas` and `run_scheduler`.
        unet: A pipeline's UNet, for hooks; None if there is none. Direct calls are not counted.
        prepared: What the sampler's ``setup`` has returned; None without one.
        prompts: The prompt of each sample; empty if all samples share their condition.
        generators: The generators of `run_scheduler`: one for each replication whose samples pass the network together.
        evaluated: Number of samples that have passed the model.
        has_paired: Whether `pair` was called, which makes the sampler a guidance rule.
        after_pass: Is called after each pass, and may raise an error.
        metrics: The values of `log`, by ``evaluated`` and metric.
    """

    def __init__(
        self, model: EpsModel, schedule: Schedule, scale: float = 0, cond: Any = None, uncond: Any = None
    ) -> None:
        self.schedule = schedule
        self.scale = scale
        self.guided = scale not in (0, 1)
        self.spacing = "trailing"
        self.unet = getattr(model, "unet", None)
        self.prepared: Any = None
        self.prompts: tuple[str, ...] = ()
        self.generators = [torch.default_generator]  # seeded for each replication, and the same on all devices
        self.evaluated = 0
        self.has_paired = False
        self.after_pass: Callable[[], None] = lambda: None
        self.metrics: dict[tuple[int, str], float] = {}
        self._model = model
        self._cond = cond
        self._uncond = uncond
        self._indices = np.arange(len(schedule))
        self._log_sigmas = np.log(1 / np.array(schedule.alphas) - 1) / 2

    def __call__(self, x: Tensor, sigma: float) -> Tensor:
        """Predict the noise in x (n, ...) at the noise level sigma, with guidance."""
        return self.eps(x / math.hypot(1, sigma), self._find_index(sigma))

    def pair(self, x: Tensor, sigma: float) -> tuple[Tensor, Tensor]:
        """Predict the noise with and without the condition, in one call. Unless ``guided``, both are the same."""
        self.has_paired = True
        z = x / math.hypot(1, sigma)
        t = self._find_index(sigma)
        if not self.guided:
            eps = self.eps(z, t)
            return eps, eps
        return self._evaluate(z, t, self._cond), self._evaluate(z, t, self._uncond)

    def eps(self, z: Tensor, t: Tensor | float, cond: None = None) -> Tensor:
        """Predict the noise in z at the index t, which may be fractional, with guidance: an `EpsModel`."""
        if not self.guided:
            return self._evaluate(z, t, self._cond if self.scale else self._uncond)
        unconditional = self._evaluate(z, t, self._uncond)
        return unconditional + self.scale * (self._evaluate(z, t, self._cond) - unconditional)

    def sigma(self, t: float) -> float:
        """Return the noise level at an index."""
        return math.exp(np.interp(float(t), self._indices, self._log_sigmas))

    def sigmas(self, steps: int, spacing: str | None = None) -> list[float]:
        """Return ``steps`` noise levels from the highest on, and then 0."""
        spacing = checks.choice("spacing", spacing or self.spacing, SPACINGS)
        if spacing == "karras":
            highest, lowest = np.exp(self._log_sigmas[[-1, 0]] / _RHO)
            return [*(np.linspace(highest, lowest, steps) ** _RHO).tolist(), 0.0]
        if spacing == "linspace":
            return [*map(self.sigma, np.linspace(self._indices[-1], 0, steps)), 0.0]
        return [*(self.sigma(t) for t, _ in respace(self.schedule, spacing).steps(steps)), 0.0]

    def start(self, z: Tensor) -> Tensor:
        """Scale standard normal noise z to x at the highest noise level."""
        return z * math.hypot(1, self.sigma(self._indices[-1]))

    def log(self, metric: str, value: Tensor | float) -> None:
        """Log a number, or the mean of a tensor. The step is the number of evaluations so far, for each sample."""
        self.metrics[self.evaluated, metric] = float(torch.as_tensor(value, dtype=torch.float64).detach().mean())

    def _find_index(self, sigma: float) -> float:
        low, high = np.exp(self._log_sigmas[[0, -1]])
        if not 0.999 * low <= float(sigma) <= 1.001 * high:
            raise ScheduleError(f"the network knows noise levels from {low:.4g} to {high:.4g}, got {float(sigma):.4g}")
        return float(np.interp(math.log(sigma), self._log_sigmas, self._indices))

    def _evaluate(self, z: Tensor, t: Tensor | float, cond: Any) -> Tensor:
        if self.prompts and self.scale and len(z) != len(self.prompts):
            raise ShapeError(
                f"each of the {len(self.prompts)} samples has its own prompt, but the network got {len(z)} samples: "
                "pass all samples in each call, in their order"
            )

        times = t if isinstance(t, Tensor) else z.new_full((), t, dtype=torch.float64)
        z = z.view_as(z)  # only gradients through the model reach this view, of any order
        eps = self._model.eps(z, times.expand(len(z)), cond)
        self._count(eps)
        if torch.autograd.forward_ad.unpack_dual(eps).tangent is not None:
            self._count(eps)
        if eps.requires_grad:
            (z if z.requires_grad else eps).register_hook(self._count)
        return eps

    def _count(self, samples: Tensor) -> None:
        unwrapped = torch.func.debug_unwrap(samples)  # shows the axes that vmap hides
        self.evaluated += unwrapped.numel() // math.prod(samples.shape[1:])
        self.after_pass()


def solve_finely(network: Network, z: Tensor, calls: int) -> Tensor:
    """Solve the ODE from the noise z by the classical Runge-Kutta method in log(sigma). The state is z, not x."""

    def compute_slope(z: Tensor, log_sigma: float) -> Tensor:
        sigma = math.exp(log_sigma)
        norm = math.hypot(1, sigma)
        return sigma / norm * (network(z * norm, sigma) - sigma / norm * z)

    lowest = network.sigma(0)
    highest = network.sigma(len(network.schedule) - 1)
    for start, end in pairwise(np.linspace(math.log(highest), math.log(lowest), (calls - 1) // 4 + 1).tolist()):
        h = end - start
        k1 = compute_slope(z, start)
        k2 = compute_slope(z + h / 2 * k1, start + h / 2)
        k3 = compute_slope(z + h / 2 * k2, start + h / 2)
        k4 = compute_slope(z + h * k3, end)
        z = z + h / 6 * (k1 + 2 * k2 + 2 * k3 + k4)

    x = z * math.hypot(1, lowest)
    return x - lowest * network(x, lowest)


def run_scheduler(name: str, network: Network, z: Tensor, *, calls: int, predict: Any = None, **options: Any) -> Tensor:
    """Sample with a new scheduler of diffusers, in as many steps as ``calls`` allows.

    Unlike diffusers' defaults, all schedulers have the network's ``spacing``, and none clips its samples. "karras"
    means ``use_karras_sigmas`` over all noise levels; a scheduler without that option gets "linspace".

    ``name`` is the scheduler's class, and ``options`` are arguments of its constructor or of its ``step``. For a
    guidance rule, ``predict(x, sigma)`` replaces ``network(x, sigma)``. Both predict noise, for any model.
    """
    check_scheduler_options(name, options)
    n = len(network.generators)  # each replication has its own scheduler, and so the draws that it would have alone

    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # NumPy's, about diffusers' code
        schedulers = [_build_scheduler(name, network, options) for _ in range(n)]
        for scheduler in schedulers:
            _set_most_steps(scheduler, calls)
        step_options = [_select_arguments(scheduler.step, options | {"generator": g}) for g in network.generators]

        parts = list((z * scheduler.init_noise_sigma).chunk(n))
        for t in scheduler.timesteps:
            scaled = torch.cat([schedulers[i].scale_model_input(parts[i], t) for i in range(n)])
            sigma = network.sigma(t)
            eps = predict(scaled * math.hypot(1, sigma), sigma) if predict else network.eps(scaled, float(t))
            for i, eps_part in enumerate(eps.chunk(n)):
                parts[i] = schedulers[i].step(eps_part, t, parts[i], **step_options[i]).prev_sample
    return torch.cat(parts)


def guide_plainly(network: Network, z: Tensor, noise: Any, *, calls: int) -> Tensor:
    """Sample by DDIM with classifier-free guidance, written as a guidance rule: the baseline of other rules."""

    def predict(x: Tensor, sigma: float) -> Tensor:
        conditional, unconditional = network.pair(x, sigma)
        return unconditional + network.scale * (conditional - unconditional)

    return run_scheduler("DDIMScheduler", network, z, calls=calls, predict=predict)


def _select_arguments(function: Callable[..., Any], arguments: Mapping[str, Any]) -> dict[str, Any]:
    return {name: arguments[name] for name in read_signature(function).parameters if name in arguments}


def _build_scheduler(name: str, network: Network, options: Mapping[str, Any]) -> Any:
    """Build a scheduler with the network's noise levels."""
    alphas = np.array([1.0, *network.schedule.alphas])
    settings = {
        "num_train_timesteps": len(network.schedule),
        "trained_betas": (1 - alphas[1:] / alphas[:-1]).clip(min=_MIN_BETA).tolist(),
        "timestep_spacing": "linspace" if network.spacing == "karras" else network.spacing,
        "use_karras_sigmas": network.spacing == "karras",
        "clip_sample": False,
    }
    cls = find_scheduler_class(name)
    return cls(**_select_arguments(cls.__init__, {**settings, **options}))


def _set_most_steps(scheduler: Any, calls: int) -> None:
    """Give a scheduler the most steps that need at most ``calls`` calls. Heun's n steps need 2 n - 1."""
    name = type(scheduler).__name__
    levels = scheduler.config.num_train_timesteps
    for steps in range(min(math.ceil(calls / scheduler.order), levels), 0, -1):
        scheduler.set_timesteps(steps)
        if len(scheduler.timesteps) <= calls and scheduler.timesteps[-1] >= 0:  # rounding may append the index -1
            break
    else:
        raise ScheduleError(f"{name} needs more than {calls} calls of the network: raise evaluations")

    strides = -scheduler.timesteps.diff().float()
    if name.startswith("DDIM") and strides.mean() > _MAX_STRIDE * (levels // steps):
        remedy = "use the sampler euler, which is DDIM without that error"
    elif name.startswith("PNDM") and (strides > levels // steps).any():  # at its order, any miss is the main error
        remedy = f"give it a budget whose steps divide {levels}; {steps} steps take {len(scheduler.timesteps)} calls"
    else:
        return
    cause = f"it rounds each step down to {levels // steps} of the {levels} levels"
    add_doubt(f"{name} misses its next noise levels, because {cause}: {remedy}")
