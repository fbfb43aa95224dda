"""Unlearning methods in the registry, with their options and tuning grids. Nothing here needs torch."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import cycle, product
from typing import TYPE_CHECKING, Any, ClassVar, overload

import numpy as np

from bandits import checks
from bandits.errors import BadParameter
from bandits.errors.doubts import add_doubt
from bandits.registry import Entry, find, lookup

from ..registration import (
    LazyFunction,
    MethodTrial,
    RegisteredMethod,
    accepts_arguments,
    describe_unknown,
    list_loaded_targets,
    name_function,
    register_method,
)
from .tuned_parameters import TUNED

if TYPE_CHECKING:
    from .request import Request


Grid = Sequence[Mapping[str, Any]]

_MAX_FITTED_LOSS = 0.01  # loss up to which a network is said to fit its data
_RATES = (1e-4, 1e-3, 5e-3, 0.03, 0.1)
_GRID_SIZE = 4  # candidates for each learning rate, so that all methods have the same tuning budget
_OPTIMISER_OPTIONS = ("lr", "weight_decay")


@dataclass(frozen=True, kw_only=True)
class Unlearner(RegisteredMethod):
    """An unlearning method. A control takes no step: its trial prepares the control's networks.

    Attributes:
        grid, classification_only: See `register_unlearner`.
    """

    grid: Grid = ()
    classification_only: bool = False
    shared_options: ClassVar = _OPTIMISER_OPTIONS

    def list_candidates(self, parameters: Mapping[str, Any]) -> Grid:
        """List the options that ``unlearning_tuning`` tries."""
        return candidates(self.name, parameters["steps"])


@overload
def register_unlearner[F: Callable[..., Any]](function: F) -> F: ...


@overload
def register_unlearner[F: Callable[..., Any]](
    *, grid: Grid = (), classification_only: bool = False
) -> Callable[[F], F]: ...


def register_unlearner(function: Any = None, *, grid: Grid = (), classification_only: bool = False) -> Any:
    """Register an unlearning method under the function's name, for ``bandits run STUDY --agents +NAME``.

    Args:
        function: Takes a `Request` and the number t of the step, from 0, and returns the loss of each network, (B,),
            on which AdamW takes a step. Keyword-only parameters are options, beside ``lr`` and ``weight_decay``.
        grid: Up to four settings of the options, which tuning combines with learning rates.
        classification_only: Leave the method out of regression tasks.

    Returns:
        The function, unchanged; without a function, a decorator.
    """
    if function is None:
        return partial(register_unlearner, grid=grid, classification_only=classification_only)

    name = name_function("unlearner", function)
    if name in ("retrain", *_CONTROLS):
        raise BadParameter(f"'{name}' is a control of the studies: give your method another name")
    if not accepts_arguments(function, 2):
        raise BadParameter(f"{name} must take (request, t): put its options after a *")
    if not isinstance(grid, Sequence) or len(grid) > _GRID_SIZE:
        raise BadParameter(f"grid must list at most {_GRID_SIZE} settings, as for every method, got {grid!r:.60}")

    unlearner = Unlearner(name=name, function=function, grid=tuple(grid), classification_only=classification_only)
    if clash := set(unlearner.options) & set(_OPTIMISER_OPTIONS):
        raise BadParameter(f"{name} has the parameter {min(clash)}, which is an option of AdamW: rename or remove it")
    for setting in grid:
        unlearner.check_options(setting)
    register_method("unlearner", unlearner)
    return function


def candidates(method: str, steps: int, rates: Sequence[float] = _RATES, **fixed: float) -> list[dict[str, float]]:
    """List the hyperparameter candidates of a method: four per learning rate, each including ``fixed``.

    Rates increase and the other options rotate, so an evenly spaced subset covers as many values of both as possible.
    """
    unlearner: Unlearner = lookup("unlearner", method).target
    plans = unlearner.grid
    if unlearner.built_in and method == "minnorm_og":
        # Project a little in every second step of the first half, in every step, or all at once.
        gradual = [{"g": 0.1, "every": 2, "last": 0.5}, {"g": 0.1, "decay": 0.97}, {"g": 0.3}]
        plans = [*gradual, {"g": 1.0, "every": steps}]

    if len(plans) < _GRID_SIZE:  # finer learning rates use up the budget
        fine_rates = np.geomspace(rates[0], rates[-1], _GRID_SIZE * len(rates)).tolist()
        return [{"lr": float(f"{lr:.2g}"), **plan, **fixed} for lr, plan in zip(fine_rates, cycle(plans or [{}]))]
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
        name: One of ``known``, or a method that the user has registered.
        known: Built-in methods that the study can run.
        options: Such as ``{"lr": 0.01}``; None selects the study's tuned values.
        study: Registered name of the trial.
    """

    def __init__(self, name: str, known: Sequence[str], options: Mapping[str, float] | None, study: str) -> None:
        entry = find("unlearner", str(name))
        if entry is None or (entry.built_in and name not in known):
            raise describe_unknown("method", "unlearner", name, known)
        if options is not None and not isinstance(options, Mapping):
            raise BadParameter(f"options must be parameters of the method, such as {{'lr': 0.01}}, got {options!r:.60}")

        self.name = name
        self._unlearner: Unlearner = entry.target
        if options is None:
            options = TUNED.get(study, {}).get(name, {}) if entry.built_in else {}
        self.options = {"lr": 0.001, **options}
        self._unlearner.check_options(self.options)
        for option, value in self.options.items():
            if not entry.built_in and option not in _OPTIMISER_OPTIONS:
                continue
            checks.at_least(option, value, 0, most=checks.HUGE)
            if option in _CHECKS:
                _CHECKS[option](option, value)

    def __call__(self, request: Request) -> None:
        """Apply the method to the request's networks, in place."""
        if self._unlearner.control:
            return
        from .request import unlearn

        if self.name == "minnorm_og" and float(request.loss(request.kept).detach().max()) > _MAX_FITTED_LOSS:
            add_doubt(
                f"the networks do not fit the retain set (loss over {_MAX_FITTED_LOSS}), which the theory of "
                "MinNorm-OG assumes"
            )

        unlearn(request, self._unlearner.function, **self.options)


class UnlearningTrial(MethodTrial):
    """Base of trials that play registered unlearning methods.

    Attributes:
        _controls: The controls whose networks the trial can prepare.
        _is_regression: Whether the networks predict numbers.
    """

    method_kind: ClassVar = "unlearner"
    _controls: ClassVar[tuple[str, ...]] = ()
    _is_regression: ClassVar[bool] = False
    _has_stored_tuning = False

    @classmethod
    def accept_entry(cls, entry: Entry) -> Unlearner | None:
        """Accept the trial's controls, and every method that suits the trial's kind of prediction."""
        unlearner: Unlearner = entry.target
        if unlearner.control and entry.name not in cls._controls:
            return None
        return None if unlearner.classification_only and cls._is_regression else unlearner

    def _configure_method(self, name: str, options: Mapping[str, float] | None, study: str) -> Method:
        self.require_method(name)
        self._has_stored_tuning = options is None and name in TUNED.get(study, {})
        method = Method(name, (name,), options, study)
        self._method_options = method.options
        return method

    def _override_defaults(self, defaults: dict[str, Any]) -> dict[str, Any]:
        return defaults | {"weight_decay": 0.0} | self._method_options

    def has_stored_tuning(self) -> bool:
        """Return whether the options are those of `TUNED`."""
        return self._has_stored_tuning


def _register_built_in(name: str, address: str, options: str, summary: str, **traits: Any) -> None:
    function = LazyFunction(f"{__package__}.{address}", tuple(options.split()), summary)
    register_method("unlearner", Unlearner(name=name, function=function, **traits))


def _vary(option: str, *values: float) -> Grid:
    return [{option: value} for value in values]


_CONTROLS = {
    "oracle": "Control: networks that were trained as long as all others, on the retain set alone.",
    "zero": "Control: predicts 0 everywhere.",
    "nothing": "Control: the trained networks, unchanged.",
}
_RIDGE_GRID = [*_vary("weight", 0.01, 0.1), {"weight": 0.3, "decay": 0.97}, {"weight": 1.0, "decay": 0.97}]
_register_for_labels = partial(_register_built_in, classification_only=True)

_register_built_in("minnorm_og", "minnorm_og:minnorm_og", "g decay every last samples stale", "MinNorm-OG.")
_register_built_in(
    "neg_grad_plus", "baselines:neg_grad_plus", "weight", "NegGrad+.", grid=_vary("weight", 0.01, 0.03, 0.1, 0.3)
)
_register_built_in("gd", "baselines:gradient_descent", "", "Gradient descent on the retain set.")
_register_built_in("ga", "baselines:gradient_ascent", "", "Gradient ascent on the forget set.")
_register_built_in(
    "ngd", "baselines:noisy_descent", "noise_std", "Noisy descent.", grid=_vary("noise_std", 0.01, 0.03, 0.1, 1.0)
)
_register_built_in("ridge", "baselines:ridge", "weight decay", "Descent with a ridge penalty.", grid=_RIDGE_GRID)
_register_built_in("l1", "baselines:l1_sparse", "weight", "L1-sparse.", grid=_vary("weight", 0.0001, 0.001, 0.01, 0.1))
_register_for_labels(
    "scrub", "baselines:scrub", "weight near last", "SCRUB.", grid=_vary("weight", 0.01, 0.1, 0.3, 1.0)
)
_register_for_labels(
    "npo", "baselines:npo", "beta", "Negative preference optimisation.", grid=_vary("beta", 0.1, 1.0, 10.0, 100.0)
)
_register_for_labels(
    "salun", "baselines:salun", "weight", "Saliency unlearning.", grid=_vary("weight", 0.1, 0.3, 1.0, 3.0)
)
_register_built_in("retrain", "baselines:gradient_descent", "", "Descent on the retain set, from fresh weights.")
for _name, _summary in _CONTROLS.items():
    _register_built_in(_name, "baselines:gradient_descent", "", _summary, control=True)

# The methods that the package's studies compare.
BUILT_IN: dict[str, Unlearner] = list_loaded_targets("unlearner")
CLASSIFICATION = tuple(name for name, unlearner in BUILT_IN.items() if not unlearner.control)
REGRESSION = tuple(name for name in CLASSIFICATION if not BUILT_IN[name].classification_only)
