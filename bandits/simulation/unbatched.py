"""Recognise an environment that is written for one replication, but registered as one that plays a batch."""

from __future__ import annotations

import inspect
import traceback
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Any

import numpy as np

from ..errors import BadParameter
from ..numerics.streams import Streams
from ..protocol import Problem, method
from ..registry import lookup
from .specs import Spec

REMEDY = "For a class that plays one replication, use external_environment(name, cls), not @register_environment"


def build_batched(spec: Spec, streams: Streams) -> Any:
    """Construct an environment, and check that it has what the protocol needs.

    Raises:
        BadParameter: It cannot be constructed, or lacks a part.
    """
    try:
        environment = spec.build(streams)
    except BadParameter as error:
        entry = lookup("environment", spec.name)
        if error.__cause__ is None or "streams" in inspect.signature(entry.target).parameters:
            raise
        raise BadParameter(f"{error}. {REMEDY}") from error
    if not isinstance(getattr(environment, "problem", None), Problem):
        raise BadParameter(f"environment {spec.label} has no attribute 'problem' of type Problem. {REMEDY}")
    for name, arguments in (("step", ("t", "action")), ("observe", ("t",))):
        try:
            with suppress(ValueError):  # compiled, without a signature
                inspect.signature(method(environment, name)).bind(*arguments)
        except TypeError:
            needs = f"needs a method {name}({', '.join(arguments)}) for all replications at once"
            raise BadParameter(f"environment {spec.label} {needs}. {REMEDY}") from None
    return environment


def takes_array_for_number(environment: Any, error: BaseException) -> bool:
    """Whether the error arose because the environment's code used an array as a single number."""
    frames = traceback.walk_tb(error.__traceback__)
    return str(error) in _complaints() and any(frame.f_locals.get("self") is environment for frame, _ in frames)


def has_one_number(feedback: Any) -> bool:
    """Whether a step returned a single reward, in any wrapping."""
    reward = feedback[0] if isinstance(feedback, tuple) and feedback else getattr(feedback, "reward", feedback)
    return isinstance(reward, int | float | np.number | np.bool_)


@cache
def _complaints() -> set[str]:
    """The messages for an array that is used as a condition, number, index or key; they vary with NumPy's version."""
    uses: list[Callable[[Any], object]] = [bool, float, range, hash, {0: 0}.get, np.ndarray.item]
    messages = set()
    for use in uses:
        try:
            use(np.arange(2))
        except (TypeError, ValueError) as error:
            messages.add(str(error))
    return messages
