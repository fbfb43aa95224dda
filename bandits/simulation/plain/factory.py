"""Construction of the objects of a plain class, one per replication, and the registered class that wraps them."""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import nullcontext, suppress
from inspect import Parameter
from itertools import pairwise
from typing import Any

import numpy as np

from ...errors import BadParameter, UnsupportedProblem
from ...interfaces import find_optional_methods
from ...io.plugins.sources import is_installed
from ...numerics.global_generators import GeneratorSwitch, GlobalGenerators, torch_generator
from ..declaring.typed_values import copy_parameters
from .binding import Call, format_signature, is_required, list_parameters, match_roles_by_name, select_positional
from .roles import is_name_for_role
from .seed_names import may_be_seed

_COUNT_ROLES = ("n_arms", "horizon", "n_features")
_SHORT_FOR_SEED = re.compile(r"_.*|s|rs|key|rep|replication|run|unused|ignored")  # only in the seed's position
_HYPERPARAMETER = re.compile(r"c|eps|epsilon|alpha|beta|gamma|delta|eta|tau|sigma|lam|lambda_|lr|temperature|window")
_MISSING_ROLE_MESSAGES = {
    "horizon": "needs the horizon for its parameter '{}', but there is none: pass horizon=...",
    "n_features": "needs a context for its parameter '{}', but the environment has none: run it on classification",
    "observation_sd": "needs a feedback graph for its parameter '{}', but the environment has no side observations",
    "adjacency": "needs a feedback graph for its parameter '{}', but the environment has no side observations",
}


class Factory:
    """Calls a user's class or function for one replication, with its arguments bound by name.

    Parameters without a role become parameters of the agent or environment, which users set.

    The parameter in the seed's position may be the seed under another name, such as ``run_id``. If the user sets that
    parameter, it is an ordinary parameter. Otherwise the parameter gets the seed if the constructor could not be called
    in any other way. If both readings work, an error asks the user to decide.

    Args:
        make: The class, or a function that returns an object.
        order: The roles of the documented form, which ends with the seed: ``("n_arms", "seed")``.
        named_roles: Further roles, which are bound only by name.
        reserved: Names that cannot become parameters, unless they are keyword-only.

    Attributes:
        call: The roles of the parameters of ``make``.
        parameters: The parameters that users set.

    Raises:
        BadParameter: ``make`` is not callable.
    """

    def __init__(
        self,
        make: Callable[..., Any],
        order: Sequence[str],
        named_roles: Sequence[str] = (),
        reserved: Collection[str] = (),
    ) -> None:
        if not callable(make):
            got = type(make).__name__
            raise BadParameter(
                f"make must be a function that returns a new object for each replication, got one {got}: give "
                f"lambda {', '.join(order)}: {got}(...)"
            )

        self.make = make
        parameters = list_parameters(make, order)
        documented = select_positional(parameters)[: len(order)]
        self._is_documented = _has_documented_form(select_positional(parameters), order, named_roles)
        self._by_position: Call | None = None  # the documented form, if the seed may have another name
        if self._is_documented:
            roles = _assign_roles_by_position(parameters, order, named_roles)
        else:
            if _may_have_documented_form(make, parameters, order, named_roles):
                self._by_position = Call.of(parameters, _assign_roles_by_position(parameters, order, named_roles))
            parameters = list_parameters(make, ())
            parameters += _list_inherited_parameters(make, parameters, [*order, "rng", *named_roles])
            roles = _assign_roles_by_name(parameters, [*order, "rng", *named_roles])

        roles |= {p.name: p.name for p in parameters if p.name == "world_rng" and p.name in named_roles}
        self.call = Call.of(parameters, roles)
        self._unused_roles = [role for role in (*order, *named_roles) if role not in (*self.call.names, "world_rng")]
        self.parameters = [p for p in parameters if p.name not in roles and _can_be_set(p, reserved)]
        # The parameters that have a role in the documented form only.
        self._ambiguous = {p.name: p for p in documented if self._by_position and p.name not in roles}

    def make_batch(
        self,
        get_values: Callable[[], Mapping[str, Any]],
        seeds: Iterable[int],
        parameters: Mapping[str, Any],
        *,
        isolate: bool = True,
    ) -> tuple[list[Any], GeneratorSwitch]:
        """Return an object for each seed, built from ``get_values()``, and the switch of their global generators."""
        objects = []
        generators = []
        uses_global_generators = False
        for seed in seeds:
            instance, global_generators = self(get_values(), seed, parameters, isolate=isolate)
            objects.append(instance)
            generators.append(global_generators)
            uses_global_generators |= global_generators is not None

        if not uses_global_generators:
            return objects, GeneratorSwitch([])
        return objects, GeneratorSwitch([global_generators or GlobalGenerators(0) for global_generators in generators])

    def __call__(
        self, role_values: Mapping[str, Any], seed: int, parameters: Mapping[str, Any], *, isolate: bool = True
    ) -> tuple[Any, GlobalGenerators | None]:
        """Construct the object of a replication.

        Args:
            role_values: The value of each role; None where the setting has none.
            seed: The replication's seed.
            parameters: The parameters that the user has set.
            isolate: False if the object is known not to use the global generators, which are slow to seed.

        Returns:
            The object, and the global generators under which its methods must run. To save time, the generators are
            None if the constructor takes the seed and does not use the global generators.

        Raises:
            UnsupportedProblem: The constructor needs a value that the setting does not have.
        """
        call = self.call
        is_documented = self._is_documented
        if self._by_position is not None and self._binds_by_position(parameters):
            call = self._by_position
            is_documented = True
            parameters = {name: value for name, value in parameters.items() if name not in call.names.values()}

        missing = [role for role in call.names if role in role_values and role_values[role] is None]
        for role in missing:
            if role in call.required:
                raise UnsupportedProblem(_MISSING_ROLE_MESSAGES[role].format(call.names[role]))

        generators = GlobalGenerators(seed) if isolate else None
        initial_position = generators and generators.position()
        with generators or nullcontext():
            instance = self._construct(
                call.without(missing), {**role_values, "seed": seed}, copy_parameters(parameters)
            )
            # Many classes set up their state in reset(). The documented form skips reset(), to keep its old results.
            reset = None if is_documented else find_optional_methods(instance, ["reset"]).get("reset")
            if reset and not list_parameters(reset, ()):
                reset()

        if generators is None:
            return instance, None
        if generators.torch is None and torch_generator() is not None:  # the constructor has imported torch
            return self(role_values, seed, parameters)
        if call.names.keys() & {"seed", "rng"} and generators.position() == initial_position:
            return instance, None
        generators.seed(seed + 2**32)  # anew: np.random.seed(0) in a constructor must not make all replications alike
        return instance, generators

    def find_documented_name(self, role: str, arguments: Mapping[str, Any]) -> str | None:
        """Return the parameter that gets a role; None unless the constructor is called in the documented form."""
        if self._by_position is not None and self._binds_by_position(arguments):
            return self._by_position.names[role]
        return self.call.names[role] if self._is_documented else None

    def _binds_by_position(self, arguments: Mapping[str, Any]) -> bool:
        """Return whether only the documented form fills the constructor: the user sets no ambiguous parameter."""
        return not self._ambiguous.keys() & arguments.keys() and any(map(is_required, self._ambiguous.values()))

    def _construct(self, call: Call, values: Mapping[str, Any], parameters: Mapping[str, Any]) -> Any:
        if "world_rng" in call.names:
            values = {**values, "world_rng": np.random.default_rng(values["world_rng"])}
        if "rng" in call.names:
            with suppress(TypeError, ValueError):  # make may want a number under this name, as in random.Random(rng)
                return call(self.make, {**values, "rng": np.random.default_rng(values["seed"])}, **parameters)
        return call(self.make, {**values, "rng": values["seed"]}, **parameters)

    def check_given(self, arguments: Mapping[str, Any]) -> Mapping[str, Any]:
        """Raise `ValueError` for a parameter that the user has not set, and that may be a role under another name."""
        positional = self._ambiguous if self._binds_by_position(arguments) else {}
        if self._by_position is not None and not positional and not self._ambiguous.keys() & arguments.keys():
            seed = self._ambiguous[self._by_position.names["seed"]]
            raise ValueError(
                f"'{seed.name}' of {format_signature(self.make)} may be the seed, which differs between replications, "
                f"or a parameter that they share: rename it seed, or pass {seed.name}={seed.default}"
            )

        for parameter in select_positional(self.parameters):
            name = parameter.name
            if is_required(parameter) and name not in arguments and name not in positional:
                remedy = f"pass {name}=..."
                if self._unused_roles:
                    remedy += f", or rename it if it is one of {', '.join(self._unused_roles)}"
                raise ValueError(f"{format_signature(self.make)} needs the parameter '{name}': {remedy}")
        return arguments

    def build_class(self, kind: str, name: str, base: type, **attributes: Any) -> type:
        """Return the class to register, which takes the user-settable parameters as keyword-only arguments.

        Args:
            kind: "agent" or "environment".
            name: The name to register.
            base: The base class, which plays the objects.
            **attributes: Further attributes of the class.
        """
        summary = (inspect.getdoc(self.make) or f"{name}, an external {kind}").split("\n")[0]
        leading = ("problem", "streams") if kind == "agent" else ("streams",)
        parameters = [Parameter(argument, Parameter.POSITIONAL_ONLY) for argument in leading]
        settable = [
            p.replace(default=None) if p.name in self._ambiguous and is_required(p) else p for p in self.parameters
        ]
        parameters += [p.replace(kind=p.KEYWORD_ONLY) for p in settable]

        attributes |= {
            "__doc__": f"{summary} (external: one Python object per replication, slow).",
            "__module__": _find_registering_module(self.make),
            "__signature__": inspect.Signature(parameters),
            # Up to 0.3.0 only keyword-only parameters could be set. Cells that set no others keep their keys.
            "later_parameters": tuple(p.name for p in select_positional(settable) if not is_required(p)),
            "resolve": staticmethod(self.check_given),
        }
        return type(name, (base,), attributes)


def _assign_roles_by_position(
    parameters: Sequence[Parameter], order: Sequence[str], named_roles: Sequence[str]
) -> dict[str, str]:
    """Return the roles of a constructor in the documented form, as a dict from name to role."""
    positional = select_positional(parameters)
    roles = {p.name: role for p, role in zip(positional, order, strict=False)}
    seed = positional[len(order) - 1].name
    if is_name_for_role("rng", seed):
        roles[seed] = "rng"
    # In this form, a default or a star marks a parameter that users set, whatever its name.
    return match_roles_by_name([p for p in positional[len(order) :] if is_required(p)], named_roles) | roles


def _assign_roles_by_name(parameters: Sequence[Parameter], available_roles: Sequence[str]) -> dict[str, str]:
    """Return the roles of any other constructor, as a dict from name to role."""
    roles = match_roles_by_name(parameters, available_roles)
    for parameter in parameters:
        if roles.get(parameter.name) in _COUNT_ROLES and not _may_be_count(parameter):  # T=0.1 is a temperature
            del roles[parameter.name]
    return roles


def _list_inherited_parameters(
    make: Callable[..., Any], declared: Sequence[Parameter], available_roles: Sequence[str]
) -> list[Parameter]:
    """Return the parameters of base classes that a class passes on with ``**kwargs``, if they add a role."""
    inherited: list[Parameter] = []
    constructors = [vars(cls)["__init__"] for cls in getattr(make, "__mro__", ()) if "__init__" in vars(cls)]
    for constructor, base_constructor in pairwise(filter(inspect.isfunction, constructors)):
        if not inspect.getfullargspec(constructor).varkw:
            break
        known = [*declared, *inherited]
        assigned_roles = _assign_roles_by_name(known, available_roles).values()
        missing = [role for role in available_roles if role not in assigned_roles]
        candidates = [p for p in list_parameters(base_constructor, ()) if p.name not in {other.name for other in known}]
        inherited += [
            p.replace(kind=p.KEYWORD_ONLY) for p in candidates if p.name in _assign_roles_by_name(candidates, missing)
        ]
    return inherited


def _has_documented_form(positional: Sequence[Parameter], order: Sequence[str], named_roles: Sequence[str]) -> bool:
    """Return whether the first parameters match the documented form, perhaps under other names."""
    if len(positional) < len(order):
        return False
    seed = positional[len(order) - 1]
    is_seed = is_name_for_role("seed", seed.name) or is_name_for_role("rng", seed.name)
    is_short = _SHORT_FOR_SEED.fullmatch(seed.name) and (is_required(seed) or seed.default in (None, 0))
    if not is_seed and not is_short:
        return False

    role_by_name = match_roles_by_name(positional, [*order, *named_roles])
    if not is_seed and "seed" in role_by_name.values():
        return False
    return _fits_before_seed(positional, order, role_by_name)


def _may_have_documented_form(
    make: Callable[..., Any], parameters: Sequence[Parameter], order: Sequence[str], named_roles: Sequence[str]
) -> bool:
    """Return whether a constructor has the documented form if the parameter in the seed's position is the seed."""
    positional = select_positional(parameters)
    if len(positional) < len(order):
        return False
    seed = positional[len(order) - 1]
    role_by_name = _assign_roles_by_name(parameters, [*order, "rng", *named_roles])
    if seed.name in role_by_name or {"seed", "rng"} & set(role_by_name.values()):
        return False
    return _fits_before_seed(positional, order, role_by_name) and may_be_seed(make, seed)


def _fits_before_seed(positional: Sequence[Parameter], order: Sequence[str], role_by_name: Mapping[str, str]) -> bool:
    """Return whether the first parameters may have the roles that come before the seed in the documented form."""
    for parameter, role in zip(positional, order[:-1], strict=False):
        if parameter.name in role_by_name:
            fits = role_by_name[parameter.name] == role
        else:
            is_hyperparameter = _HYPERPARAMETER.fullmatch(parameter.name) or not _may_be_count(parameter)
            is_role_taken = any(role_by_name.get(p.name) == role and is_required(p) for p in positional)
            fits = not is_hyperparameter and not is_role_taken
        if not fits:
            return False
    return True


def _may_be_count(parameter: Parameter) -> bool:
    default = parameter.default
    is_whole = isinstance(default, int) or (isinstance(default, float) and default >= 100 and default.is_integer())
    return is_required(parameter) or default is None or is_whole


def _can_be_set(parameter: Parameter, reserved: Collection[str]) -> bool:
    """Return whether a parameter without a role can be set through a `Spec`."""
    if parameter.kind is parameter.KEYWORD_ONLY:
        return True
    if parameter.kind is parameter.POSITIONAL_ONLY or parameter.name in ("problem", "streams"):
        return False
    return is_required(parameter) or parameter.name not in reserved


def _find_registering_module(make: Callable[..., Any]) -> str:
    """Return the module from which worker processes get the registration.

    This is the module of ``make``. If ``make`` comes from an installed library, whose import registers nothing, the
    caller's module is used instead.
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
