"""Samplers in the registry: the user's functions, and the schedulers of diffusers by name. Nothing here needs torch."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, partial
from typing import Any, ClassVar, TypeVar

from bandits.errors import BadParameter

from ..registration import (
    LazyFunction,
    LibraryMethod,
    RegisteredMethod,
    accepts_arguments,
    name_function,
    register_method,
)

F = TypeVar("F", bound=Callable[..., Any])

SPACINGS = ("trailing", "linspace", "karras")  # all begin at the highest noise level
_CONTROLS = {"exact": "Control: exact samples.", "converged": "Control: a fine solution of the ODE."}
_SCHEDULERS = {  # short names; other schedulers go by the name of their class
    "ddim": "DDIMScheduler",
    "ddpm": "DDPMScheduler",
    "euler": "EulerDiscreteScheduler",
    "heun": "HeunDiscreteScheduler",
    "dpm_solver": "DPMSolverMultistepScheduler",
    "unipc": "UniPCMultistepScheduler",
}
_STEP_ARGUMENTS = ("self", "model_output", "timestep", "sample")
# Arguments of schedulers that the model or the engine decides.
_FILLED = (*_STEP_ARGUMENTS, "generator", "variance_noise", "return_dict", "prediction_type", "use_flow_sigmas")
_FILLED_SCHEDULE = ("num_train_timesteps", "trained_betas", "beta_start", "beta_end", "beta_schedule")


@dataclass(frozen=True, kw_only=True)
class Sampler(RegisteredMethod):
    """A sampler of a diffusion model. Its option ``spacing`` places the noise levels."""

    shared_options: ClassVar = ("spacing",)

    @property
    def spacings(self) -> tuple[str, ...]:
        """The values of the option ``spacing``."""
        return SPACINGS

    def list_candidates(self, parameters: Mapping[str, Any]) -> Sequence[Mapping[str, Any]]:
        """List the spacings, unless the trial's options place the noise levels already."""
        options = parameters.get("options") or ()
        if self.control or any(name.endswith(("spacing", "_sigmas", "_lambdas")) for name in options):
            return [{}]
        return [{"spacing": spacing} for spacing in self.spacings]


@dataclass(frozen=True, kw_only=True)
class Scheduler(LibraryMethod, Sampler):
    """A scheduler of diffusers, with the options of its constructor and of its step."""

    @property
    def spacings(self) -> tuple[str, ...]:
        """Three values, as for every sampler: "leading" replaces "karras" where the scheduler lacks those levels."""
        return SPACINGS if "use_karras_sigmas" in self.options else (*SPACINGS[:2], "leading")


def register_sampler(function: F) -> F:
    """Register a sampler or guidance rule under the function's name, for ``bandits run sampling --agents +NAME``.

    Args:
        function: Takes ``(network, z, noise, *, calls)``, and returns samples in the shape of the standard normal
            ``z``. It may call the `Network` ``calls`` times on all samples, and draws random numbers from ``noise``.
            Other keyword-only parameters are options.

    Returns:
        The function, unchanged.
    """
    sampler = Sampler(name=name_function("sampler", function), function=function)
    if sampler.name in _CONTROLS:
        raise BadParameter(f"'{sampler.name}' is a control of the study: give your sampler another name")
    if not accepts_arguments(function, 3) or "calls" not in sampler.options:
        raise BadParameter(f"{sampler.name} must take (network, z, noise, *, calls): put its options after calls")
    register_method("sampler", sampler)
    return function


def find_scheduler_class(name: str) -> Any:
    """Return the class of diffusers if it is a scheduler that samples a model of noise, and otherwise None."""
    import diffusers

    cls = getattr(diffusers, name, None) if name.endswith("Scheduler") and "Inverse" not in name else None
    if cls is None or not {"trained_betas", "prediction_type"} <= inspect.signature(cls.__init__).parameters.keys():
        return None
    return cls if tuple(inspect.signature(cls.step).parameters)[:4] == _STEP_ARGUMENTS else None


@cache
def read_scheduler_options(name: str) -> dict[str, inspect.Parameter]:
    """Return the parameters of a scheduler's constructor and step that a user may set."""
    cls = find_scheduler_class(name)
    if cls is None:
        raise BadParameter(f"expected a scheduler of diffusers for a model of noise, such as DDIMScheduler, got {name}")
    parameters = {**inspect.signature(cls.step).parameters, **inspect.signature(cls.__init__).parameters}
    return {key: parameter for key, parameter in parameters.items() if key not in (*_FILLED, *_FILLED_SCHEDULE)}


@cache
def load_schedulers() -> dict[str, Scheduler]:
    """Return the schedulers of diffusers by the names of their classes."""
    import diffusers

    return {name: _wrap_scheduler(name, name) for name in dir(diffusers) if find_scheduler_class(name)}


def _wrap_scheduler(name: str, class_name: str) -> Scheduler:
    def sample(network: Any, z: Any, noise: Any, *, calls: int, **options: Any) -> Any:
        from .models.network import run_scheduler

        return run_scheduler(class_name, network, z, calls=calls, **options)

    sample.__doc__ = f"{class_name} of diffusers."
    return Scheduler(name=name, function=sample, list_options=partial(read_scheduler_options, class_name))


for _name, _class_name in _SCHEDULERS.items():
    register_method("sampler", _wrap_scheduler(_name, _class_name))
for _name, _summary in _CONTROLS.items():  # the trial supplies the samples of a control
    register_method("sampler", Sampler(name=_name, function=LazyFunction("", (), _summary), control=True))
