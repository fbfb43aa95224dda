"""Fast copies of the state of Python's global generator, the one behind the module ``random``.

``random.getstate`` and ``setstate`` convert 625 integers, which takes ten times as long as a round of a simple agent.
CPython keeps these integers in the generator object itself, so its bytes can be copied instead. That layout is checked
at import against ``getstate``; on any other Python, the two public functions give the same numbers more slowly.
"""

import ctypes
import random
import struct
import sys
from typing import Any

State = tuple[Any, ...]

_LAYOUT = struct.Struct("i624I")  # the position, and the words of the Mersenne Twister


def _map_memory(generator: object) -> memoryview | None:
    """Return a writable view of a generator's state; None unless the memory holds exactly what ``getstate`` says."""
    if sys.implementation.name != "cpython" or type(generator) is not random.Random:
        return None
    header = object.__basicsize__
    if header + _LAYOUT.size > random.Random.__basicsize__:
        return None

    memory = memoryview((ctypes.c_ubyte * _LAYOUT.size).from_address(id(generator) + header)).cast("B")
    *words, position = generator.getstate()[1]
    if _LAYOUT.unpack(memory) == (position, *words):
        return memory
    return None


_generator: Any = getattr(random.getstate, "__self__", None)  # this reference keeps the memory alive
_memory = _map_memory(_generator)


def make_state(seed: str) -> State:
    """Return the state that ``random.seed(seed)`` would set."""
    state = random.Random(seed).getstate()
    if _memory is None:
        return state
    *words, position = state[1]
    return _LAYOUT.pack(position, *words), None


def read_state() -> State:
    """Return a copy of the global generator's state, with the spare number that ``gauss`` keeps."""
    if _memory is None:
        return random.getstate()
    return _memory.tobytes(), _generator.gauss_next


def write_state(state: State) -> None:
    """Set the global generator to a result of `make_state` or `read_state`."""
    if _memory is None:
        random.setstate(state)
    else:
        _memory[:], _generator.gauss_next = state


def exchange_state(state: State) -> State:
    """Set the global generator to a state, and return the state that it had. One call is faster than two."""
    if _memory is None:
        previous = read_state()
        write_state(state)
    else:
        previous = _memory.tobytes(), _generator.gauss_next
        _memory[:], _generator.gauss_next = state
    return previous
