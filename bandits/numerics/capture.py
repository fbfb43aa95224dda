"""Capture of kernel launches: a method's calls of kernels are recorded once, and fused into one kernel.

The round of a linear agent is some twenty kernels, chosen by the shape of the agent's models. For a small batch, the
Python code between the kernels takes longer than the kernels themselves. So methods call kernels through `launch`:

    def score(self, t, x, out):
        launch(inner_products, x, self.models.theta, out)

This is an ordinary call, except inside a `Capture`, which only records the call, as the capture of a CUDA graph does.
So the Python loop and the compiled loop run the same kernels in the same order, and the algorithm is written once.

A method that is captured runs once, with `ROUND` in place of t. Therefore such a method:

- Writes arrays only through `launch`, unless it writes the same numbers in every round. An array that the method
  creates is kept for all rounds.
- Branches on the contents of arrays only through `launch_if` and `interpret_if`.
- Replaces an array, or changes a number that it passes to a kernel, only through `recapture_if`.
- Only passes on t and the results of `evaluate`. These are placeholders, so arithmetic on them raises.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextvars import ContextVar
from dataclasses import dataclass
from functools import cache, partial
from typing import Any, cast

import numpy as np

from .addresses import Use, get_kernel_address, holds_at, number_at, real_at, run_at
from .arrays import BoolArray, IntArray
from .kernels import any_true, inline, kernel
from .numba_internals import optional

ROUND: Any = object()  # stands for t in a capture

Condition = partial[bool] | partial[int]  # a kernel with all its arguments; true unless the kernel returns False or 0


@dataclass(frozen=True, eq=False)
class _Launch:
    """A recorded call of a kernel. If it returns true, the launches of ``body`` follow, or ``in_python`` does."""

    function: Callable[..., Any]
    arguments: tuple[Any, ...]
    body: Sequence[_Launch] = ()
    in_python: Callable[[], object] | None = None
    needs_recapture: bool = False  # whether ``in_python`` replaces arguments of launches

    def resolve_arguments(self, t: int) -> list[Any]:
        """Return the arguments of round t."""
        return [_resolve_argument(t, argument) for argument in self.arguments]


def _resolve_argument(t: int, argument: Any) -> Any:
    """Return an argument's value in round t. An argument that is itself a launch comes from `evaluate`."""
    if isinstance(argument, _Launch):
        return argument.function(*argument.resolve_arguments(t))
    return t if argument is ROUND else argument


_recording: ContextVar[list[_Launch] | None] = ContextVar("recording", default=None)


def launch(function: Callable[..., object], *arguments: Any) -> None:
    """Call a kernel that writes its results into its arguments; in a capture, record the call."""
    launches = _recording.get()
    if launches is None:
        function(*arguments)
    else:
        launches.append(_Launch(function, arguments))


def evaluate(function: Callable[..., float], *arguments: float) -> float:
    """Call a kernel of t and constants, such as an exploration level; in a capture, return a placeholder."""
    if _recording.get() is None:
        return function(*arguments)
    return cast(float, _Launch(function, arguments))


def launch_each(function: Callable[..., object], items: Sequence[Any], *shared: Any) -> None:
    """Launch ``function(item, position, *shared)`` for one or more items of one type; ``shared`` cannot include t.

    Unlike with a loop of launches, the time to compile the fused kernel does not grow with the number of items.
    """
    if _recording.get() is None:
        for position, item in enumerate(items):
            function(item, position, *shared)
        return
    from .typed_lists import run_for_each, typed_list

    address, _ = get_kernel_address(function, (items[0], 0, *shared), "statement")
    launch(run_for_each, address, typed_list(items), shared)


def launch_if(condition: Condition, function: Callable[[], object]) -> None:
    """Call a function that only launches kernels, if the condition holds."""
    launches = _recording.get()
    if launches is not None:
        with Capture() as body:
            function()
        launches.append(_Launch(condition.func, condition.args, body.launches))
    elif condition():
        function()


def interpret_if(condition: Condition, function: Callable[[], object]) -> None:
    """Like `launch_if` for any function, in rare rounds: a fused kernel stops there, and leaves the rest to Python."""
    launches = _recording.get()
    if launches is not None:
        launches.append(_Launch(condition.func, condition.args, in_python=function))
    elif condition():
        function()


def recapture_if(condition: Condition, function: Callable[[], object]) -> None:
    """Like `interpret_if` for a function that replaces arguments of launches, such as a table that is full.

    This call must be the last launch of a round. The next round is captured anew, which takes a few milliseconds.
    """
    launches = _recording.get()
    if launches is not None:
        launches.append(_Launch(condition.func, condition.args, in_python=function, needs_recapture=True))
    elif condition():
        function()


class Capture:
    """Records the launches of this thread inside a ``with`` block, and runs none of them.

    Attributes:
        is_outdated: Whether `resume` has called the function of a `recapture_if`.
    """

    def __init__(self) -> None:
        self.launches: list[_Launch] = []
        self.is_outdated = False
        self._stops: list[Sequence[_Launch]] = []

    def __enter__(self) -> Capture:
        self._token = _recording.set(self.launches)
        return self

    def __exit__(self, *exception: object) -> None:
        _recording.reset(self._token)

    def fuse(self, stop: IntArray, *placeholders: Any) -> partial[None]:
        """Return the launches as one kernel, with the arrays and numbers that they work on as its first arguments.

        Args:
            stop: Shape (1,). When the kernel stops for Python, it writes the argument of `resume` here, never 0.
            placeholders: One for each argument of a call, in order. The first is `ROUND`, which stands for t.
        """
        source = _SourceWriter(placeholders)
        body = [f"    {line}" for line in source.write_lines(self.launches)]
        self._stops = source.stops
        parameters = ", ".join(["stop", "addresses", *source.bound, *source.placeholder_names])
        fused = _compile("\n".join([f"def fused({parameters}):", *body, "    return"]))
        return partial(fused, stop, np.array(source.addresses, dtype=np.int64), *source.bound.values())

    def resume(self, stop: int, t: int) -> None:
        """Run in Python what the fused kernel has left undone in round t. No condition is tested a second time."""
        stopped, *rest = self._stops[stop - 1]
        self._run_branch(stopped, t)
        self._run(rest, t)

    def _run(self, launches: Sequence[_Launch], t: int) -> None:
        for recorded in launches:
            if recorded.function(*recorded.resolve_arguments(t)):
                self._run_branch(recorded, t)

    def _run_branch(self, condition: _Launch, t: int) -> None:
        """Run the Python function and the launches that a true condition guards."""
        self.is_outdated |= condition.needs_recapture
        if condition.in_python is not None:
            condition.in_python()
        self._run(condition.body, t)


class _SourceWriter:
    """Writes the body of a fused kernel, in lines such as ``run_at(addresses[2], (bound_0, later_0, bound_3,))``.

    Attributes:
        addresses: Addresses of the kernels that the fused kernel calls.
        bound: The arguments that are the same objects in every round, by their names.
        placeholder_names: The names of the other arguments.
        stops: For each point where the kernel may stop, the condition there and all later launches.
    """

    def __init__(self, placeholders: Sequence[Any]) -> None:
        self.addresses: list[int] = []
        self.bound: dict[str, Any] = {}
        self.placeholder_names = [f"later_{i}" for i in range(len(placeholders))]
        self.stops: list[Sequence[_Launch]] = []
        self._names = dict(zip(map(id, placeholders), self.placeholder_names, strict=True))

    def write_lines(self, launches: Sequence[_Launch], after: Sequence[_Launch] = ()) -> Iterator[str]:
        """Yield the source lines of these launches. ``after`` holds the launches after the enclosing condition."""
        for number, recorded in enumerate(launches, start=1):
            use: Use = "condition" if recorded.body or recorded.in_python else "statement"
            call = self._write_call(recorded, use)
            rest = [*launches[number:], *after]
            assert not (recorded.needs_recapture and rest), "these launches would get the arrays that were replaced"
            if recorded.in_python is not None:
                self.stops.append([recorded, *rest])
                yield from (f"if {call}:", f"    stop[0] = {len(self.stops)}", "    return")
            elif recorded.body:
                yield f"if {call}:"
                yield from (f"    {line}" for line in self.write_lines(recorded.body, rest))
            else:
                yield call

    def _write_call(self, recorded: _Launch, use: Use) -> str:
        address, caller = get_kernel_address(recorded.function, recorded.resolve_arguments(1), use)
        names = ", ".join(map(self._name_argument, recorded.arguments))
        self.addresses.append(address)
        return f"{caller.__name__}(addresses[{len(self.addresses) - 1}], ({names},))"

    def _name_argument(self, argument: Any) -> str:
        """Name an argument. Repeated arrays share a name; equal numbers do not, or values would alter the source."""
        if isinstance(argument, _Launch):
            return self._write_call(argument, "value")
        if id(argument) in self._names:
            return self._names[id(argument)]
        name = f"bound_{len(self.bound)}"
        self.bound[name] = argument
        if isinstance(argument, np.ndarray):
            self._names[id(argument)] = name
        return name


@cache
def _compile(text: str) -> Any:
    """Compile the source from `Capture.fuse`, which contains only generated names."""
    scope: dict[str, Any] = {caller.__name__: caller for caller in (run_at, holds_at, number_at, real_at)}
    scope["__name__"] = __name__
    exec(text, scope)
    return inline(scope["fused"])


@kernel
def _call_condition(address: int, flags: BoolArray) -> bool:
    return holds_at(address, (flags,))


@cache
def can_call_addresses() -> bool:
    """Try a call by address, which needs private names of numba."""
    with optional("calling kernels by their address"):
        flags = np.ones(1, dtype=np.bool_)
        address, _ = get_kernel_address(any_true, [flags], "condition")
        return _call_condition(address, flags)
    return False
