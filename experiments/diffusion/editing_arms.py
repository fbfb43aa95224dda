"""The methods that `rf_inversion` compares on MNIST, with twelve hyperparameter candidates each and the chosen ones.

Guidance is among the candidates of every method: it decides more than the choice of a method does. `editing_tuning`
tries them on validation images. Steps are such that all methods call the network about equally often: a method that
inverts has spent a call for each step before it begins to generate.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from bandits import trial
from bandits.simulation.specs import Spec

from .editing_parameters import TUNED
from .tuned_methods import TunedMethod

__all__ = [
    "CALLS",
    "EDITS",
    "METHODS",
    "TUNED_CALLS",
    "candidates",
    "contenders",
    "control",
    "published",
    "round_trip",
    "tuned",
]

EDITS = ("digit", "strokes")
CALLS = (12, 24, 48)  # of the network, for each method
TUNED_CALLS = 24  # with which parameters are chosen
SCALES = (1.5, 3.0, 5.0)


def _grid(*settings: Mapping[str, float]) -> list[dict[str, float]]:
    """Four settings with each weight of guidance."""
    return [{**setting, "scale": scale} for scale in SCALES for setting in settings]


_DEPTHS = _grid(*({"depth": depth} for depth in (0.4, 0.55, 0.7, 0.85)))
_BDIA_DEPTHS = _grid(*({"depth": depth} for depth in (0.7, 0.8, 0.9, 1.0)))
_PULLS = _grid(
    {"gamma": 0.5, "eta": 0.9, "stop": 0.25},  # the paper's
    {"gamma": 0.0, "eta": 0.9, "stop": 0.1},
    {"gamma": 0.0, "eta": 0.5, "stop": 0.25},
    {"gamma": 0.0, "eta": 0.3, "stop": 0.5},
)


METHODS: Mapping[str, TunedMethod] = {  # a method that inverts spends a call for each step before it generates
    "SDEdit": TunedMethod("sdedit", _grid(*({"strength": s} for s in (0.4, 0.55, 0.7, 0.85)))),
    "ODE inversion": TunedMethod("ode_inversion", _DEPTHS, calls=2),
    "DDIM inversion": TunedMethod("ddim_inversion", _DEPTHS, calls=2),
    "BDIA": TunedMethod("bdia", _BDIA_DEPTHS, calls=2),
    "null-text": TunedMethod("null_text", _grid(*({"rate": r} for r in (0.01, 0.03, 0.1, 0.3))), calls=6),
    "no pull": TunedMethod(
        "rf_inversion",
        [{"scale": 0.5 * k} for k in range(2, 14)],  # from 1 to 6.5
        calls=2,
        fixed={"gamma": 0.0, "eta": 0.0},
    ),
    "RF-Inversion": TunedMethod("rf_inversion", _PULLS, calls=2),
    "RF-Inversion, SDE": TunedMethod("rf_inversion", _PULLS, calls=2, fixed={"sampler": "sde"}),
}


def contenders(edit: str) -> list[str]:
    """The methods that can do it: null-text inversion must know what the image shows."""
    return [title for title in METHODS if edit == "digit" or title != "null-text"]


def _task(edit: str) -> Spec:
    return trial("edit_mnist", edit=edit)


def control(name: str, edit: str, **more: Any) -> Spec:
    """A result that needs no sampler: the image itself, or the nearest image of the digit asked for."""
    return trial("edit_mnist", method=name, edit=edit, **more)


def candidates(title: str, edit: str, calls: int, **more: Any) -> list[Spec]:
    """Every candidate of a method, with about so many calls of the network, on validation images."""
    return METHODS[title].candidates(_task(edit), calls, **more)


def tuned(title: str, edit: str, calls: int, **more: Any) -> Spec:
    """A method with the parameters that validation images chose."""
    method = METHODS[title]
    return method.with_calls(_task(edit), calls, TUNED.get(edit, {}).get(title, method.grid[0]), **more)


def published(edit: str, calls: int, **more: Any) -> Spec:
    """RF-Inversion with the pulls of its authors, and the middle one of the weights of guidance."""
    pulls = {"gamma": 0.5, "eta": 0.9, "stop": 0.25, "scale": 3.0}
    return METHODS["RF-Inversion"].with_calls(_task(edit), calls, pulls, **more)


def round_trip(title: str, calls: int, **more: Any) -> Spec:
    """A method that inverts and comes back under the empty condition, without any pull."""
    method = METHODS[title]
    plain = {"eta": 0.0} if method.name == "rf_inversion" else {}
    return method.with_steps(_task("round trip"), calls // 2, plain, **more)
