"""Construction of the objects of a plain class, one per replication, and the registered class that stands for them."""

from __future__ import annotations

import functools
import inspect
import math
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from inspect import Parameter
from itertools import pairwise
from typing import Any

import numpy as np

from ...errors import BadParameter, UnsupportedProblem
from ...io.plugins.sources import is_installed
from ...numerics.global_generators import GlobalGenerators
from ...protocol import method
from .binding import Call, by_position, is_name_of, is_required, named_roles, parameters_of, written_call

_COUNTS = ("n_arms", "horizon", "n_features")
_SHORT_FOR_SEED = re.compile(r"_.*|s|rs|key|rep|replication|run|unused|ignored")  # only in the seed's position
_HYPERPARAMETER = re.compile(r"c|eps|epsilon|alpha|beta|gamma|delta|eta|tau|sigma|lam|lambda_|lr|temperature|window")
_MISSING = {
    "horizon": "needs the horizon for its parameter '{}', but there is none: pass horizon=...",
    "n_features": "needs a context for its parameter '{}', but the environment has none: run it on classification",
    "observation_sd": "needs a feedback graph for its parameter '{}', but the environment has no side observations",
    "adjacency": "needs a feedback graph for its parameter '{}', but the environment has no side observations",
}


class Factory:
    """Calls a user's class or function for one replication, with its arguments bound by name.

    Parameters without a role become parameters of the agent or environment, which users set.

    Args:
        make: The class, or a function that returns an object.
        order: The roles of the documented form, which ends with the seed: ``("n_arms", "seed")``.
        others: Further roles, which it gets only by name.
        reserved: Names that cannot become parameters, unless they are keyword-only.

    Attributes:
        call: The roles of its parameters.
        parameters: Its parameters that users set.

    Raises:
        BadParameter: ``make`` is not callable.
    """

    def __init__(
        self, make: Callable[..., Any], order: Sequence[str], others: Sequence[str] = (), reserved: Collection[str] = ()
    ) -> None:
        if not callable(make):
            got = type(make).__name__
            raise BadParameter(
                f"make must be a function that returns a new object for each replication, got one {got}: give "
                f"lambda {', '.join(order)}: {got}(...)"
            )
        self.make = make
        parameters = parameters_of(make, order)
        self._is_documented = _has_documented_form(by_position(parameters), order, others)
        if self._is_documented:
            roles = _roles_by_position(parameters, order, others)
        else:
            parameters = parameters_of(make, ())
            parameters += _inherited(make, parameters, [*order, "rng", *others])
            roles = _roles_by_name(parameters, [*order, "rng", *others])
        self.call = Call.of(parameters, roles)
        self._unused_roles = [role for role in (*order, *others) if role not in self.call.names]
        self.parameters = [p for p in parameters if p.name not in roles and _can_be_set(p, reserved)]

    def __call__(
        self, facts: Mapping[str, Any], seed: int, parameters: Mapping[str, Any]
    ) -> tuple[Any, GlobalGenerators | None]:
        """Construct the object of a replication.

        Args:
            facts: The value of each role; None where the setting has none.
            seed: The replication's seed.
            parameters: The parameters that the user has set.

        Returns:
            The object, and the global generators under which its methods must run. These are None if it takes the seed
            and its constructor leaves the global generators alone, which saves their cost.

        Raises:
            UnsupportedProblem: It needs a fact that the setting does not have.
        """
        missing = [role for role in self.call.names if role in facts and facts[role] is None]
        for role in missing:
            if role in self.call.required:
                raise UnsupportedProblem(_MISSING[role].format(self.call.names[role]))
        generators = GlobalGenerators(seed)
        before = generators.position()
        with generators:
            made = self._construct(self.call.without(missing), {**facts, "seed": seed}, parameters)
            # Many classes set up their state in reset(). The documented form never had it called, and keeps its bits.
            if not self._is_documented and (reset := method(made, "reset")) and not parameters_of(reset, ()):
                reset()
        if self.call.names.keys() & {"seed", "rng"} and generators.position() == before:
            return made, None
        generators.seed(seed + 2**32)  # anew: np.random.seed(0) in a constructor must not make all replications alike
        return made, generators

    def _construct(self, call: Call, values: Mapping[str, Any], parameters: Mapping[str, Any]) -> Any:
        if "rng" in call.names:
            with suppress(TypeError):  # it may want a number under this name, as in random.Random(rng)
                return call(self.make, {**values, "rng": np.random.default_rng(values["seed"])}, **parameters)
        return call(self.make, {**values, "rng": values["seed"]}, **parameters)

    def check_given(self, given: Mapping[str, Any]) -> Mapping[str, Any]:
        """Ask for a required parameter that the user has not set: it may be a role under an unknown name."""
        for parameter in by_position(self.parameters):
            if is_required(parameter) and (name := parameter.name) not in given:
                remedy = f"pass {name}=..."
                if self._unused_roles:
                    remedy += f", or rename it if it is one of {', '.join(self._unused_roles)}"
                raise ValueError(f"{written_call(self.make)} needs the parameter '{name}': {remedy}")
        return given

    def wrapping_class(self, kind: str, name: str, base: type, **attributes: Any) -> type:
        """Return the class to register, whose keyword-only parameters are those that users set.

        Args:
            kind: "agent" or "environment".
            name: The name that it is registered under.
            base: Its base class, which plays the objects.
            **attributes: Further attributes of the class.
        """
        summary = (inspect.getdoc(self.make) or f"{name}, an external {kind}").split("\n")[0]
        leading = ("problem", "streams") if kind == "agent" else ("streams",)
        parameters = [Parameter(each, Parameter.POSITIONAL_ONLY) for each in leading]
        parameters += [p.replace(kind=p.KEYWORD_ONLY) for p in self.parameters]
        attributes |= {
            "__doc__": f"{summary} (external: one Python object per replication, slow).",
            "__module__": _module_of(self.make),
            "__signature__": inspect.Signature(parameters),
            # Up to 0.3.0 only keyword-only ones could be set. Cells that leave the others alone keep their keys.
            "later_parameters": tuple(p.name for p in by_position(self.parameters) if not is_required(p)),
            "resolve": staticmethod(self.check_given),
        }
        return type(name, (base,), attributes)


def _roles_by_position(parameters: Sequence[Parameter], order: Sequence[str], others: Sequence[str]) -> dict[str, str]:
    """Return the roles of a constructor in the documented form, as a dict from name to role."""
    positional = by_position(parameters)
    roles = {p.name: role for p, role in zip(positional, order, strict=False)}
    if is_name_of("rng", seed := positional[len(order) - 1].name):
        roles[seed] = "rng"
    # In this form, a default or a star marks a parameter that users set, whatever its name.
    return named_roles([p for p in positional[len(order) :] if is_required(p)], others) | roles


def _roles_by_name(parameters: Sequence[Parameter], offered: Sequence[str]) -> dict[str, str]:
    """Return the roles of any other constructor, as a dict from name to role."""
    roles = named_roles(parameters, offered)
    for parameter in parameters:
        if roles.get(parameter.name) in _COUNTS and not _may_be_count(parameter):  # T=0.1 is a temperature
            del roles[parameter.name]
    return roles


def _inherited(make: Callable[..., Any], own: Sequence[Parameter], offered: Sequence[str]) -> list[Parameter]:
    """Return the parameters of base classes that a class passes on with ``**kwargs``, if they add a role."""
    found: list[Parameter] = []
    constructors = [vars(cls)["__init__"] for cls in getattr(make, "__mro__", ()) if "__init__" in vars(cls)]
    for constructor, of_base in pairwise(filter(inspect.isfunction, constructors)):
        if not inspect.getfullargspec(constructor).varkw:
            break
        known = [*own, *found]
        missing = [role for role in offered if role not in _roles_by_name(known, offered).values()]
        candidates = [p for p in parameters_of(of_base, ()) if p.name not in {each.name for each in known}]
        found += [p.replace(kind=p.KEYWORD_ONLY) for p in candidates if p.name in _roles_by_name(candidates, missing)]
    return found


def _has_documented_form(positional: Sequence[Parameter], order: Sequence[str], others: Sequence[str]) -> bool:
    """Return whether the first parameters are those of the documented form, perhaps under other names."""
    if len(positional) < len(order):
        return False
    *before, seed = positional[: len(order)]
    is_seed = is_name_of("seed", seed.name) or is_name_of("rng", seed.name)
    is_short = _SHORT_FOR_SEED.fullmatch(seed.name) and (is_required(seed) or seed.default in (None, 0))
    if not is_seed and not is_short:
        return False
    named = named_roles(positional, [*order, *others])
    if not is_seed and "seed" in named.values():
        return False
    for parameter, role in zip(before, order, strict=False):
        if parameter.name in named:
            fits = named[parameter.name] == role
        else:
            is_other = _HYPERPARAMETER.fullmatch(parameter.name) or not _may_be_count(parameter)
            fits = not is_other and not any(named.get(p.name) == role and is_required(p) for p in positional)
        if not fits:
            return False
    return True


def _may_be_count(parameter: Parameter) -> bool:
    default = parameter.default
    is_whole = isinstance(default, int) or (isinstance(default, float) and default >= 100 and default.is_integer())
    return is_required(parameter) or default is None or is_whole


def _can_be_set(parameter: Parameter, reserved: Collection[str]) -> bool:
    """Return whether a parameter without a role can be one of a `Spec`, whose values are plain data."""
    if parameter.kind is parameter.KEYWORD_ONLY:
        return True
    if parameter.kind is parameter.POSITIONAL_ONLY or parameter.name in ("problem", "streams"):
        return False
    return is_required(parameter) or (parameter.name not in reserved and _is_plain(parameter.default))


def _is_plain(value: Any) -> bool:
    if isinstance(value, list | tuple):
        return all(map(_is_plain, value))
    if isinstance(value, float):
        return not math.isnan(value)
    return isinstance(value, int | str | None)


def _module_of(make: Callable[..., Any]) -> str:
    """Return the module from which worker processes get the registration.

    That is the one of ``make``, unless it is installed: importing a library registers nothing, so then it is the
    caller's.
    """
    while isinstance(make, functools.partial):
        make = make.func
    module = str(make.__module__)
    frame = inspect.currentframe()
    while frame is not None and str(frame.f_globals.get("__name__")).startswith("bandits."):
        frame = frame.f_back
    if frame is None or not is_installed(module):
        return module
    return str(frame.f_globals.get("__name__", module))


def call_method(
    call: Call, function: Callable[..., Any], values: Mapping[str, Any], generators: GlobalGenerators | None
) -> Any:
    """Call a method of an object from a `Factory`, under its global generators if it has some."""
    if generators is None:
        return call(function, values)
    with generators:
        return call(function, values)
