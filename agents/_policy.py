"""Base classes of agents: parameters shared within a family, and selection of the arm with the largest score."""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable
from functools import partial
from typing import Any, Literal, get_type_hints

import numpy as np

from bandits.fast_paths import is_built_in
from bandits.numerics.arrays import empty, zeros
from bandits.numerics.capture import interpret_if, launch
from bandits.numerics.kernels import HUGE, argmax, argmax_random, kernel
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, FloatArray, IntArray, Problem

__all__ = ["Family", "ScorePolicy", "Tie", "leave_out"]

Tie = Literal["first", "random"]

_UNWRITTEN = -3.0 * HUGE  # no formula gives this index
_ARGS_HEADING = "\n\nArgs:\n"
_BEFORE_ENTRY = r"\n(?= {4}\S)"  # an entry under "Args" is indented by four spaces, and its further lines by more


class Family:
    """Base of agents that inherit parameters, so that each is declared and documented once.

    A constructor that ends with ``**shared`` accepts the keyword-only parameters of its base class, and passes them on.
    When such a class is defined, these parameters are added to its signature and to the "Args" of its docstring, where
    the engine, ``help`` and the reference read them. For example, if the base class takes ``*, delta=0.05``, then
    ``__init__(self, problem, streams, *, c=2.0, **shared)`` gets the signature ``(..., *, c=2.0, delta=0.05)``.
    """

    def __init_subclass__(cls) -> None:
        if "**shared" in str(inspect.signature(cls)):
            _inherit_parameters(vars(cls)["__init__"], super(cls, cls).__init__)
        _inherit_descriptions(cls)


def _inherit_parameters(constructor: Any, base_constructor: Any) -> None:
    """Replace ``**shared`` in the signature of a constructor by the keyword-only parameters of its base class."""
    signature = inspect.signature(constructor)
    parameters = [
        parameter for parameter in signature.parameters.values() if parameter.kind is not parameter.VAR_KEYWORD
    ]
    for inherited in _list_keyword_parameters(base_constructor):
        if inherited.name not in signature.parameters:
            parameters.append(inherited)
            constructor.__annotations__[inherited.name] = get_type_hints(base_constructor).get(inherited.name, Any)
    constructor.__signature__ = signature.replace(parameters=parameters)


def _inherit_descriptions(cls: type) -> None:
    """Add to a class's docstring the descriptions of the keyword-only parameters that only a base class describes."""
    declared = _read_descriptions(cls)
    inherited: dict[str, str] = {}
    for base in reversed(cls.__mro__[1:]):  # the nearest base class comes last, and wins
        inherited.update(_read_descriptions(base))

    missing = []
    for parameter in _list_keyword_parameters(cls):
        if parameter.name in inherited and parameter.name not in declared:
            missing.append(inherited[parameter.name])

    if cls.__doc__ and missing:
        before, _, after = _split_docstring(cls)
        cls.__doc__ = before + _ARGS_HEADING + "\n".join([*declared.values(), *missing]) + after


def _list_keyword_parameters(function: Callable[..., Any]) -> list[inspect.Parameter]:
    """Return the keyword-only parameters of a function or class."""
    parameters = inspect.signature(function).parameters.values()
    return [parameter for parameter in parameters if parameter.kind is parameter.KEYWORD_ONLY]


def _read_descriptions(cls: type) -> dict[str, str]:
    """Return the entries under "Args" in a class's docstring, by the name of their parameter."""
    _, entries, _ = _split_docstring(cls)
    descriptions = {}
    for entry in re.split(_BEFORE_ENTRY, entries):
        if entry:
            name, _, _ = entry.partition(":")
            descriptions[name.strip()] = entry
    return descriptions


def _split_docstring(cls: type) -> tuple[str, str, str]:
    """Split a class's docstring into the text before "Args", the entries of that section, and the text after it."""
    before, _, rest = inspect.cleandoc(cls.__doc__ or "").partition(_ARGS_HEADING)
    entries, blank_line, after = rest.partition("\n\n")
    return before, entries, blank_line + after


@kernel
def _mask_indices(absent: BoolArray, index: FloatArray) -> None:
    """Set the index (K, B) to the lowest number where ``absent`` (K, B) is true."""
    for k in range(index.shape[0]):
        for b in range(index.shape[1]):
            index[k, b] = -HUGE if absent[k, b] else index[k, b]


def leave_out(problem: Problem, t: int, index: FloatArray) -> None:
    """Mask the sleeping arms of round t: set their index (K, B) below all others, in place."""
    if problem.absent is None:
        return
    absent = problem.absent(t)
    if absent.shape == index.shape:
        _mask_indices(absent, index)  # faster than NumPy, which would branch on every entry
    else:  # the mask has to be broadcast
        np.copyto(index, -HUGE, where=absent)


@kernel
def _has_nan(values: FloatArray) -> bool:
    has_nan = False
    for b in range(values.size):
        has_nan |= np.isnan(values[b])
    return has_nan


def _refuse_nan() -> None:
    raise FloatingPointError(
        "an arm's score is NaN: remove NaN and infinite features and rewards, and rescale large ones"
    )


def fill_index(index: Callable[[int, FloatArray], object], t: int, out: FloatArray, count: FloatArray) -> None:
    """Call an agent's method ``index``. Once any ``count`` is positive, check that a user's method fills ``out``.

    Raises:
        TypeError: The method returned its result, or rebound the name ``out``.
    """
    if is_built_in(index):
        index(t, out)
        return

    out.fill(_UNWRITTEN)
    index(t, out)
    if (out == _UNWRITTEN).all() and count.any():
        raise TypeError("index(t, out) must write into the array out: use out[:] = ..., not return or out = ...")


class ScorePolicy(Family):
    """Base of index policies: a subclass scores the arms, and `largest` selects the one with the largest score.

    Args:
        tie: Tie-breaking rule: play the "first" of equally good arms, or a "random" one.
    """

    def __init__(self, problem: Problem, streams: Streams, tie: Tie = "first") -> None:
        self._problem = problem
        self._tie = streams.ties if tie == "random" else None
        self._action = zeros(streams.size, np.int64)
        self._best = empty(streams.size)

    def largest(self, t: int, index: FloatArray) -> IntArray:
        """Return the available arm with the largest score in each replication: (K, B) to (B,)."""
        leave_out(self._problem, t, index)
        if self._tie is None:
            launch(argmax, index, self._action, self._best)
        else:
            launch(argmax_random, index, self._tie.uniforms(t, index.shape[0]), self._action, self._best)
        return self._action

    def largest_number(self, t: int, scores: FloatArray) -> IntArray:
        """Select as `largest` does, from scores that depend on a user's features and so may be NaN.

        Raises:
            FloatingPointError: A score is NaN.
        """
        action = self.largest(t, scores)
        interpret_if(partial(_has_nan, self._best), _refuse_nan)
        return action
