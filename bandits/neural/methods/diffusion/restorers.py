"""Registry of methods for inverse problems: their parameters, and how a plug-in adds a method or an operator.

Nothing here needs torch.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from bandits.errors import BadParameter
from bandits.registry import warn_of_shadowing

if TYPE_CHECKING:
    from torch import Tensor

    from .models.sampler import Restored


F = TypeVar("F", bound=Callable[..., Any])

_GUIDED = ("steps", "omega", "loss", "eta_d")
_STSL = (*_GUIDED, "start_from", "projection")
TAKES: Mapping[str, tuple[str, ...]] = {  # the parameters of each method
    "zero_fill": ("projection", "as_measured"),
    "tikhonov": ("weight", "order", "chroma"),
    "codec_ceiling": (),
    "exact": (),
    "dps": (*_GUIDED, "clip", "spacing"),
    "mcg": (*_GUIDED, "clip", "projection", "spacing"),
    "ddrm": ("steps", "eta", "eta_b", "sigma_y", "spacing"),
    "latent_dps": _GUIDED,
    "gml_dps": (*_GUIDED, "gamma"),
    "psld": (*_GUIDED, "gamma", "projection", "renoise_prediction", "sigma_y", "paste"),
    "stsl": (*_STSL, "eta", "inner", "trace_mode", "trace_weight"),
    "stsl_biased": _STSL,
}
PIXEL = ("dps", "mcg", "ddrm")
CLASSICAL = ("zero_fill", "tikhonov")  # controls that need no network
OWN: dict[str, Callable[..., Restored]] = {}  # methods of plug-ins, all on pixels
OPERATORS = ("random", "box", "pool", "gaussian_blur", "motion_blur")
OWN_OPERATORS: dict[str, Callable[[Tensor], Tensor]] = {}  # registered by plug-ins


def register_restorer(function: F) -> F:
    """Register a restoration method, so that the image trials can select it by the function's name.

    The method is called as ``function(model, operator, y, noise, schedule, steps=100, **options)`` and returns
    `Restored`, as `inverse.dps.dps` does. The options are the function's keyword-only parameters.
    """
    if function.__name__ in ("zero_fill", "codec_ceiling"):
        raise BadParameter(f"'{function.__name__}' is a control of every study: give your method another name")
    if function.__name__ in TAKES and function.__name__ not in OWN:
        warn_of_shadowing("method", function.__name__)
    OWN[function.__name__] = function
    return function


def register_operator(function: F) -> F:
    """Register a linear measurement operator, which the image trials select as ``operator="function_name"``.

    The function maps images (B, C, H, W) to measurements (B, ...), and works with every method. Its matrix is built
    from one evaluation per pixel, so images should be small.
    """
    if function.__name__ in OPERATORS and function.__name__ not in OWN_OPERATORS:
        warn_of_shadowing("operator", function.__name__)
    OWN_OPERATORS[function.__name__] = function
    return function


def on_pixels(method: str) -> bool:
    """Return whether a method uses the network on pixels, and no codec."""
    return method in PIXEL or method in OWN


def list_options(method: str) -> tuple[str, ...]:
    """Return the parameters of a method."""
    if method not in OWN:
        return TAKES[method]
    parameters = inspect.signature(OWN[method]).parameters.values()
    return tuple(parameter.name for parameter in parameters if parameter.kind is parameter.KEYWORD_ONLY)
