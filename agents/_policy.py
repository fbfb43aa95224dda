"""Base classes of agents: parameters shared within a family, and selection of the arm with the largest score."""

from __future__ import annotations

import inspect
import re
from typing import Any, Literal, get_type_hints

import numpy as np

from bandits.numerics.arrays import empty, zeros
from bandits.numerics.kernels import HUGE, argmax, argmax_random, kernel
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, FloatArray, IntArray, Problem

__all__ = ["Family", "ScorePolicy", "Tie", "leave_out"]

Tie = Literal["first", "random"]

_ARGS = "\n\nArgs:\n"


class Family:
    """Agents that share parameters.

    A constructor that ends with ``**shared`` also has the keyword-only parameters of its base class, and passes them
    on. A class explains under "Args" only what is its own. Its signature and its docstring get the rest from its base
    classes, so that the engine, ``help`` and the reference know every parameter of every agent.
    """

    def __init_subclass__(cls) -> None:
        if "**shared" in str(inspect.signature(cls)):
            _spell_out_shared(vars(cls)["__init__"], super(cls, cls).__init__)
        own = _explained(cls)
        inherited = {name: lines for base in cls.__mro__[:0:-1] for name, lines in _explained(base).items()}
        keywords = [name for name, p in inspect.signature(cls).parameters.items() if p.kind is p.KEYWORD_ONLY]
        missing = [inherited[name] for name in keywords if name in inherited.keys() - own]
        if cls.__doc__ and missing:
            description, _, sections = inspect.cleandoc(cls.__doc__).partition(_ARGS)
            _, gap, others = sections.partition("\n\n")
            cls.__doc__ = description + _ARGS + "\n".join([*own.values(), *missing]) + gap + others


def _spell_out_shared(constructor: Any, base: Any) -> None:
    """Replace ``**shared`` in the signature of a constructor by the keyword-only parameters of its base class."""
    signature = inspect.signature(constructor)
    own = [p for p in signature.parameters.values() if p.kind is not p.VAR_KEYWORD]
    of_base = inspect.signature(base).parameters
    shared = [p for name, p in of_base.items() if p.kind is p.KEYWORD_ONLY and name not in signature.parameters]
    constructor.__signature__ = signature.replace(parameters=own + shared)
    constructor.__annotations__ |= {p.name: get_type_hints(base).get(p.name, Any) for p in shared}


def _explained(cls: type) -> dict[str, str]:
    """The entries under "Args" of a class's docstring, by the name of their parameter."""
    args = inspect.cleandoc(cls.__doc__ or "").partition(_ARGS)[2].partition("\n\n")[0]
    return {entry.partition(":")[0].strip(): entry for entry in re.split(r"\n(?= {4}\S)", args) if entry}


@kernel
def _lowest_where(absent: BoolArray, index: FloatArray) -> None:
    for k in range(index.shape[0]):
        for b in range(index.shape[1]):
            index[k, b] = -HUGE if absent[k, b] else index[k, b]


def leave_out(problem: Problem, t: int, index: FloatArray) -> None:
    """Give arms that are not there in round t an index (K, B) below all others."""
    if problem.absent is None:
        return
    if (absent := problem.absent(t)).shape == index.shape:
        _lowest_where(absent, index)  # NumPy would branch on every entry
    else:
        np.copyto(index, -HUGE, where=absent)


class ScorePolicy(Family):
    """Plays the arm with the largest score.

    Args:
        tie: Tie-breaking rule: play the "first" of equally good arms, or a "random" one.
    """

    def __init__(self, problem: Problem, streams: Streams, tie: Tie = "first") -> None:
        self._problem = problem
        self._tie = streams.ties if tie == "random" else None
        self._action = zeros(streams.size, np.int64)
        self._best = empty(streams.size)

    def largest(self, t: int, index: FloatArray) -> IntArray:
        """The arm with the largest score, of those that are there: (K, B) to (B,)."""
        leave_out(self._problem, t, index)
        if self._tie is None:
            argmax(index, self._action, self._best)
        else:
            argmax_random(index, self._tie.uniforms(t, index.shape[0]), self._action, self._best)
        return self._action

    def largest_number(self, t: int, scores: FloatArray) -> IntArray:
        """Like `largest`, and refuse scores that are not numbers: features can be anything."""
        action = self.largest(t, scores)
        if np.isnan(self._best).any():
            raise FloatingPointError(
                "an arm's score is NaN: remove NaN and infinite features and rewards, and rescale large ones"
            )
        return action
