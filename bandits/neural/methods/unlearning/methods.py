"""Unlearning methods by name, and the options of each."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import product
from typing import TYPE_CHECKING, Any

import numpy as np

from bandits import checks
from bandits.errors import BadParameter, did_you_mean

from .tuned_parameters import TUNED

if TYPE_CHECKING:
    from .request import Request


METHODS: Mapping[str, tuple[str, Sequence[str]]] = {  # the function in `minnorm_og` or `baselines`, and its options
    "minnorm_og": ("minnorm_og", ("g", "decay", "every", "last", "samples", "stale")),
    "neg_grad_plus": ("neg_grad_plus", ("weight",)),
    "gd": ("gradient_descent", ()),
    "ga": ("gradient_ascent", ()),
    "ngd": ("noisy_descent", ("noise_std",)),
    "ridge": ("ridge", ("weight", "decay")),
    "l1": ("l1_sparse", ("weight",)),
    "scrub": ("scrub", ("weight", "near", "last")),
    "npo": ("npo", ("beta",)),
    "salun": ("salun", ("weight",)),
    "retrain": ("gradient_descent", ()),  # from fresh weights
    "oracle": ("", ()),  # does nothing: the networks were trained as long as all others, on the retain set alone
    "zero": ("", ()),  # does nothing: it predicts 0 everywhere
    "nothing": ("", ()),  # does nothing: the trained network stays as it is
}
CLASSIFICATION = tuple(name for name, (function, _) in METHODS.items() if function)
REGRESSION = tuple(name for name in CLASSIFICATION if name not in ("scrub", "npo", "salun"))

_MAX_FITTED_LOSS = 0.01  # loss up to which a network is said to fit its data
_RATES = (1e-4, 1e-3, 5e-3, 0.03, 0.1)
_OPTION_GRIDS: Mapping[str, Sequence[Mapping[str, float]]] = {  # four for each rate
    "neg_grad_plus": [{"weight": weight} for weight in (0.01, 0.03, 0.1, 0.3)],
    "ngd": [{"noise_std": noise_std} for noise_std in (0.01, 0.03, 0.1, 1.0)],
    "ridge": [{"weight": 0.01}, {"weight": 0.1}, {"weight": 0.3, "decay": 0.97}, {"weight": 1.0, "decay": 0.97}],
    "l1": [{"weight": weight} for weight in (0.0001, 0.001, 0.01, 0.1)],
    "scrub": [{"weight": weight} for weight in (0.01, 0.1, 0.3, 1.0)],
    "npo": [{"beta": beta} for beta in (0.1, 1.0, 10.0, 100.0)],
    "salun": [{"weight": weight} for weight in (0.1, 0.3, 1.0, 3.0)],
}


def candidates(method: str, steps: int, rates: Sequence[float] = _RATES, **fixed: float) -> list[dict[str, float]]:
    """List the hyperparameter candidates of a method: four per learning rate, each including ``fixed``.

    Rates increase and the other options rotate, so an evenly spaced subset covers as many values of both as possible.
    """
    plans = _OPTION_GRIDS.get(method)
    if method == "minnorm_og":  # project a little in every second step of the first half, in every step, or all at once
        gradual = [{"g": 0.1, "every": 2, "last": 0.5}, {"g": 0.1, "decay": 0.97}, {"g": 0.3}]
        plans = [*gradual, {"g": 1.0, "every": steps}]

    if plans is None:  # the learning rate is the only hyperparameter
        fine_rates = np.geomspace(rates[0], rates[-1], 4 * len(rates)).tolist()
        return [{"lr": float(f"{lr:.2g}"), **fixed} for lr in fine_rates]
    grid = product(enumerate(rates), range(len(plans)))
    return [{"lr": lr, **plans[(i + j) % len(plans)], **fixed} for (i, lr), j in grid]


_CHECKS: Mapping[str, Callable[[str, Any], object]] = {  # any other option is a non-negative number
    "lr": partial(checks.positive, most=checks.FLOAT32_MAX),
    "beta": partial(checks.positive, most=checks.FLOAT32_MAX),
    "g": partial(checks.within, interval="[0, 1]"),
    "last": partial(checks.within, interval="[0, 1]"),
    "decay": partial(checks.within, interval="(0, 1]", why="it is a fraction of what is left each time"),
    "every": partial(checks.count, least=1),
    "samples": partial(checks.count, least=1),
}


class Method:
    """A method with its options.

    Args:
        name: One of ``known``.
        known: Methods that the study can run.
        options: Such as ``{"lr": 0.01}``; None selects the study's tuned values.
        study: Registered name of the trial.
    """

    def __init__(self, name: str, known: Sequence[str], options: Mapping[str, float] | None, study: str) -> None:
        checks.choice("method", name, known)
        if options is not None and not isinstance(options, Mapping):
            raise BadParameter(f"options must be parameters of the method, such as {{'lr': 0.01}}, got {options!r:.60}")

        self.name = name
        (self._function, accepted) = METHODS[name]
        self.options = {"lr": 0.001, **(TUNED.get(study, {}).get(name, {}) if options is None else options)}
        for option, value in self.options.items():
            if option not in ("lr", "weight_decay", *accepted):
                known_options = ", ".join(("lr", "weight_decay", *accepted))
                raise BadParameter(
                    f"{name} takes no option '{option}'.{did_you_mean(option, accepted)} It takes {known_options}"
                )
            checks.at_least(option, value, 0, most=checks.HUGE)
            if option in _CHECKS:
                _CHECKS[option](option, value)

    def __call__(self, request: Request) -> None:
        """Apply the method to the request's networks, in place."""
        if not self._function:
            return
        from . import baselines, minnorm_og
        from .request import unlearn

        if self.name == "minnorm_og" and float(request.loss(request.kept).detach().max()) > _MAX_FITTED_LOSS:
            warnings.warn(
                f"the networks do not fit the retain set (loss over {_MAX_FITTED_LOSS}), which the theory of "
                "MinNorm-OG assumes",
                stacklevel=2,
            )

        function = getattr(minnorm_og if self.name == "minnorm_og" else baselines, self._function)
        unlearn(request, function, **self.options)
