"""Private copies of the global generators of NumPy, Python and torch, for third-party code that draws from them.

A process has one set of global generators. So a lock lets one thread at a time install its copies.
"""

import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple

import numpy as np
from numpy.random.mtrand import get_bit_generator, set_bit_generator

from .python_generator import State, exchange_state, make_state, read_state, write_state

GENERATORS_LOCK = threading.RLock()

_do_nothing: Callable[[], object] = tuple  # the fastest call without an effect


def torch_generator() -> Any:
    """Return torch's global generator for the CPU; None unless other code has imported torch."""
    return getattr(sys.modules.get("torch"), "default_generator", None)


@dataclass(slots=True)
class _CallerState:
    """The global generators as the caller has left them."""

    numpy: np.random.BitGenerator
    python: State
    torch: Any

    @classmethod
    def read(cls, with_torch: bool) -> _CallerState:
        torch_state = torch_generator().get_state() if with_torch else None
        return cls(get_bit_generator(), read_state(), torch_state)


def _install_generators(generators: _CallerState | GlobalGenerators) -> None:
    set_bit_generator(generators.numpy)
    write_state(generators.python)
    if generators.torch is not None:
        torch_generator().set_state(generators.torch)


class GlobalGenerators:
    """The state of ``np.random``, ``random`` and torch for one replication, which is in force inside a ``with`` block.

    Code that draws from the global generators then has the same numbers in any batch, and the caller's own draws go on
    where they were.

    Args:
        seed: A whole number below 2^64.

    Attributes:
        numpy: NumPy's bit generator.
        python: The state of Python's generator.
        torch: The state of torch's generator; None if torch was not imported at the time of seeding.
    """

    def __init__(self, seed: int) -> None:
        self.seed(seed)

    def seed(self, seed: int) -> None:
        """Start all generators anew. Call this method outside the ``with`` block."""
        self.numpy = np.random.MT19937(seed)  # the kind that np.random.seed and get_state expect
        # Seed with a text, so that the draws differ from a random.Random(seed) that the same code may use.
        self.python = make_state(f"global {seed}")
        self.torch: Any = None
        generator = torch_generator()
        if generator is not None:
            hashed = int(np.random.SeedSequence(seed).generate_state(1)[0])  # torch reads only 32 bits of a seed
            self.torch = type(generator)().manual_seed(hashed).get_state()

    def position(self) -> tuple[object, ...]:
        """Return a value that changes whenever code draws from one of the generators, or seeds it."""
        state = self.numpy.state["state"]
        torch_state = None if self.torch is None else self.torch.numpy().tobytes()
        return np.asarray(state["key"]).tobytes(), state["pos"], self.python, torch_state

    def save_states(self) -> None:
        """Copy back the states of Python and torch, after draws. NumPy's bit generator is exchanged, not copied."""
        self.python = read_state()
        if self.torch is not None:
            self.torch = torch_generator().get_state()

    def drop_spare_normal(self) -> None:
        """Make ``np.random`` forget the second of two normal numbers, as a switch to these generators does."""
        set_bit_generator(self.numpy)

    def __enter__(self) -> None:
        with ExitStack() as stack:
            stack.enter_context(GENERATORS_LOCK)
            stack.callback(_install_generators, _CallerState.read(self.torch is not None))
            _install_generators(self)
            stack.callback(self.save_states)
            self._undo = stack.pop_all()

    def __exit__(self, *exception: object) -> None:
        vars(self).pop("_undo").close()


class GeneratorSwitch:
    """Switch between the global generators of a batch's lanes.

    Args:
        generators: The generators of each lane; empty if the code draws from none, and nothing is to be switched.

    Attributes:
        is_needed: Whether there are generators to switch.
    """

    def __init__(self, generators: Sequence[GlobalGenerators]) -> None:
        self.is_needed = bool(generators)
        self._generators = generators
        self._has_torch = any(lane.torch is not None for lane in generators)

    def reseed(self, seeds: Sequence[int]) -> None:
        """Start the generators of each lane anew."""
        for generators, seed in zip(self._generators, seeds, strict=False):
            generators.seed(seed)

    def list_generators(self, size: int) -> Sequence[GlobalGenerators | None]:
        """Return the generators of each of so many lanes; None where there are none."""
        return self._generators or [None] * size

    def collect[T](self, lanes: Iterable[int], calls: Iterator[T]) -> list[T]:
        """Take one result from a lazy iterator for each lane, while the lane's generators are in force.

        The caller's generators are put back afterwards, also after an error or Ctrl-C.
        """
        if not self.is_needed:
            return list(calls)

        results = []
        with GENERATORS_LOCK:
            caller_state = _CallerState.read(self._has_torch)
            try:
                for lane in lanes:
                    generators = self._generators[lane]
                    _install_generators(generators)
                    results.append(next(calls))
                    generators.save_states()
                _install_generators(caller_state)
            except BaseException:  # unlike `finally`, this also covers an interrupt of the line above
                _install_generators(caller_state)
                raise
        return results


class Turns(NamedTuple):
    """The functions to call between two methods of a replication. Each also drops NumPy's spare normal number."""

    agent_again: Callable[[], object]
    to_environment: Callable[[], object]
    to_agent: Callable[[], object]


class GeneratorTurns:
    """Lets the agent and the environment of one replication take turns with the global generators, in a block.

    An object without generators of its own runs under those of the caller, as it does under `GeneratorSwitch`. So if
    that object calls ``np.random.seed``, the numbers of the other object stay the same.

    Args:
        generators: All generators that may get a turn; None stands for those of the caller.
    """

    def __init__(self, generators: Sequence[GlobalGenerators | None]) -> None:
        self._is_needed = any(generators)
        self._has_torch = any(each is not None and each.torch is not None for each in generators)

    def __enter__(self) -> GeneratorTurns:
        with ExitStack() as stack:
            if self._is_needed:
                stack.enter_context(GENERATORS_LOCK)
                self._caller = _CallerState.read(self._has_torch)
                self._present: _CallerState | GlobalGenerators = self._caller
                stack.callback(_install_generators, self._caller)
            self._undo = stack.pop_all()
        return self

    def __exit__(self, error_class: object, *exception: object) -> None:
        with self._undo:
            if error_class is None:  # after Ctrl-C, a switch may be half done
                self.switch_to(None)

    def switch_to(self, generators: GlobalGenerators | None) -> None:
        """Put these generators in force."""
        if self._is_needed and (generators or self._caller) is not self._present:
            self._bind_switch(generators or self._caller)()

    def bind_turns(self, agent: GlobalGenerators | None, environment: GlobalGenerators | None) -> Turns:
        """Put the agent's generators in force, and return the functions that switch between the two."""
        self.switch_to(agent)
        restart = _do_nothing if agent is None else partial(set_bit_generator, agent.numpy)
        if agent is environment:
            return Turns(restart, _do_nothing, restart)
        return Turns(restart, self._bind_switch(environment or self._caller), self._bind_switch(agent or self._caller))

    def _bind_switch(self, generators: _CallerState | GlobalGenerators) -> Callable[[], None]:
        """Return a function that puts generators in force, in place of others."""

        def switch() -> None:
            present = self._present
            self._present = generators
            set_bit_generator(generators.numpy)
            present.python = exchange_state(generators.python)
            if self._has_torch:
                if present.torch is not None:
                    present.torch = torch_generator().get_state()
                if generators.torch is not None:
                    torch_generator().set_state(generators.torch)

        return switch
