"""The network that a sampler gets, which counts its evaluations; a fine ODE solver; and diffusers' sampling loop.

Samplers use the coordinates of Karras et al. (2022): ``x = clean + sigma eps``, so that the probability-flow ODE is
``dx / dsigma = eps``. The model's own input is ``z = x / sqrt(1 + sigma^2)``.
"""

from __future__ import annotations

import inspect
import math
import warnings
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from itertools import pairwise
from typing import Any, Literal, get_args, get_origin

import numpy as np
import torch
from torch import Tensor
from torch.autograd import forward_ad

from bandits import checks
from bandits.errors import BadParameter, did_you_mean
from bandits.neural.errors import ScheduleError
from bandits.neural.pipelines.schedule import Schedule, respace

from ..samplers import SPACINGS, find_scheduler_class, read_scheduler_options
from .interfaces import EpsModel

_RHO = 7  # the exponent of Karras et al.
_MIN_BETA = 1e-5  # schedulers compute in float32, where a smaller beta would make two noise levels equal
_STRIDE_TOLERANCE = 0.02  # a relative error of DDIM's stride that stays below the error of its method


class CountedModel:
    """A noise model that counts each sample of a forward pass, a backward pass or a Jacobian-vector product.

    Other attributes are those of the model, such as ``unet`` for hooks. Direct calls of such parts are not counted.

    Attributes:
        evaluated: Number of samples that have passed the model.
    """

    def __init__(self, model: EpsModel, after_pass: Callable[[int], None] | None = None) -> None:
        self.evaluated = 0
        self._model = model
        self._after_pass = after_pass

    def __getattr__(self, name: str) -> Any:
        """Return an attribute of the model."""
        return getattr(object.__getattribute__(self, "_model"), name)

    def eps(self, z: Tensor, t: Tensor, cond: Any = None) -> Tensor:
        """Predict the noise in z (n, ...) at the indices t (n,)."""
        if z.requires_grad:
            z = z.view_as(z)  # only gradients through the model reach this view, of any order
        eps = self._model.eps(z, t, cond)

        self._count(eps)
        if forward_ad.unpack_dual(eps).tangent is not None:
            self._count(eps)
        if eps.requires_grad:
            (z if z.requires_grad else eps).register_hook(self._count)
        return eps

    def _count(self, samples: Tensor) -> None:
        unwrap = getattr(torch.func, "debug_unwrap", torch.as_tensor)  # shows the axes that vmap hides, from torch 2.7
        self.evaluated += unwrap(samples).numel() // math.prod(samples.shape[1:])
        if self._after_pass is not None:
            self._after_pass(self.evaluated)


class Network:
    """A noise model with the task's guidance, as a sampler gets it.

    Args:
        model: The model.
        schedule: The model's noise schedule.
        scale: Weight of classifier-free guidance: 0 is unconditional, and 1 conditional.
        cond: The condition.
        uncond: The empty condition.
        spacing: The default of `sigmas` and `run_scheduler`.
        after_pass: Gets the number of evaluated samples after each pass, and may raise an error.

    Attributes:
        model: The `CountedModel`.
        schedule, scale, spacing: As given.
        guided: Whether a call costs two evaluations, because ``scale`` is neither 0 nor 1.
        metrics: The values of `log`, by the number of evaluated samples and the metric.
    """

    def __init__(
        self,
        model: EpsModel,
        schedule: Schedule,
        scale: float = 0.0,
        cond: Any = None,
        uncond: Any = None,
        *,
        spacing: str = "trailing",
        after_pass: Callable[[int], None] | None = None,
    ) -> None:
        self.model = CountedModel(model, after_pass)
        self.schedule = schedule
        self.scale = scale
        self.spacing = spacing
        self.guided = scale not in (0, 1)
        self.metrics: dict[tuple[int, str], float] = {}
        self._cond = cond
        self._uncond = uncond
        self._indices = np.arange(len(schedule))
        self._log_sigmas = np.log(1 / np.array(schedule.alphas) - 1) / 2

    @property
    def evaluated(self) -> int:
        """Number of samples that have passed the model."""
        return self.model.evaluated

    def __call__(self, x: Tensor, sigma: float) -> Tensor:
        """Predict the noise in x (n, ...) at the noise level sigma, with guidance."""
        return self.eps(x / math.hypot(1, sigma), self._find_index(sigma))

    def pair(self, x: Tensor, sigma: float) -> tuple[Tensor, Tensor]:
        """Predict the noise with and without the condition. That is one call of a ``guided`` network."""
        z = x / math.hypot(1, sigma)
        t = self._find_index(sigma)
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
        if not isinstance(t, Tensor):
            t = z.new_full((), t, dtype=torch.float64)
        return self.model.eps(z, t.expand(len(z)), cond)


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


@contextmanager
def _ignore_array_warnings() -> Iterator[None]:
    """Ignore NumPy's complaints about the tensors that schedulers give it, which a user cannot mend."""
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "__array", DeprecationWarning)
        yield


@_ignore_array_warnings()
def run_scheduler(
    name: str,
    network: Network,
    z: Tensor,
    *,
    calls: int,
    predict: Callable[[Tensor, float], Tensor] | None = None,
    **options: Any,
) -> Tensor:
    """Sample with a new scheduler of diffusers, in as many steps as ``calls`` allows.

    Unlike diffusers' defaults, all schedulers have the network's ``spacing``, and none clips its samples. "karras"
    means ``use_karras_sigmas`` over all noise levels; a scheduler without that option gets "linspace".

    Args:
        name: The scheduler's class, such as "DDIMScheduler".
        network: The network. Its adapter converts other predictions to noise, so the scheduler is not told of them.
        z: Standard normal noise (n, ...).
        calls: Most calls of the network.
        predict: Takes the place of ``network(x, sigma)``, for a guidance rule.
        **options: Arguments of the scheduler's constructor, or of its ``step``, such as ``eta``.
    """
    _check_options(name, options)
    scheduler = _build_scheduler(name, network, options)
    _set_most_steps(scheduler, calls)
    options["generator"] = torch.default_generator  # seeded for each replication, and the same on all devices
    step_options = _select_arguments(scheduler.step, options)

    z = z * scheduler.init_noise_sigma
    for t in scheduler.timesteps:
        model_input = scheduler.scale_model_input(z, t)
        if predict is None:
            eps = network.eps(model_input, float(t))
        else:
            sigma = network.sigma(t)
            eps = predict(model_input * math.hypot(1, sigma), sigma)
        z = scheduler.step(eps, t, z, **step_options).prev_sample
    return z


def _check_options(name: str, options: Mapping[str, Any]) -> None:
    """Refuse unknown options and words. diffusers ignores some of both."""
    known = read_scheduler_options(name)
    for key, value in options.items():
        if key not in known:
            raise BadParameter(f"{name} takes no option '{key}'.{did_you_mean(key, known)}")
        if isinstance(known[key].default, bool):
            checks.yes_or_no(key, value)
        elif get_origin(known[key].annotation) is Literal:
            checks.choice(key, value, get_args(known[key].annotation))


def _select_arguments(function: Callable[..., Any], arguments: Mapping[str, Any]) -> dict[str, Any]:
    parameters = inspect.signature(function).parameters
    return {name: value for name, value in arguments.items() if name in parameters}


def _build_scheduler(name: str, network: Network, options: Mapping[str, Any]) -> Any:
    """Build a scheduler with the network's noise levels."""
    alphas = np.array([1.0, *network.schedule.alphas])
    is_karras = network.spacing == "karras"
    settings = {
        "num_train_timesteps": len(network.schedule),
        "trained_betas": (1 - alphas[1:] / alphas[:-1]).clip(min=_MIN_BETA).tolist(),
        "timestep_spacing": "linspace" if is_karras else network.spacing,
        "use_karras_sigmas": is_karras,
        "clip_sample": False,
        **options,
    }
    cls = find_scheduler_class(name)
    scheduler = cls(**_select_arguments(cls.__init__, settings))
    if not np.allclose(scheduler.alphas_cumprod.tolist(), alphas[1:], rtol=0.01):
        raise ScheduleError(f"with these options, {name} has other noise levels than the model: change the options")
    return scheduler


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

    if name.startswith("DDIM") and scheduler.config.timestep_spacing != "leading" and steps > 1:
        stride = float(scheduler.timesteps[0] - scheduler.timesteps[-1]) / (steps - 1)
        if stride > (1 + _STRIDE_TOLERANCE) * (levels // steps):
            warnings.warn(
                f"{name} steps by {levels // steps} indices, but its time steps lie {stride:.4g} apart, which adds an "
                "error. The sampler euler is DDIM without that error",
                stacklevel=1,
            )
