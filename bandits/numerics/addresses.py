"""Calls of kernels by the address of their machine code.

A kernel that calls another by name gets a copy of the callee's code, which LLVM optimises again. For the thirty kernels
of a contextual round that takes twelve seconds, for each pair of agent and environment. A call by address copies
nothing. `address_code` has the machine code of `run_at`, `holds_at`, `number_at` and `real_at`.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from typing import Any, Literal

import numpy as np

Address = tuple[int, Callable[..., Any]]  # an address of machine code, and the function that can call it
Use = Literal["statement", "condition", "value"]  # what the caller does with the result of a kernel

_address_cache: dict[Hashable, Address] = {}


def run_at(address: int, arguments: tuple[Any, ...]) -> None:
    """From a kernel, call a kernel that returns nothing. Argument types must be as given to `get_kernel_address`."""
    raise TypeError("only a compiled kernel can call an address")


def holds_at(address: int, arguments: tuple[Any, ...]) -> bool:
    """Like `run_at`, for a kernel that returns a truth value."""
    raise TypeError("only a compiled kernel can call an address")


def number_at(address: int, arguments: tuple[Any, ...]) -> int:
    """Like `run_at`, for a kernel that returns an integer."""
    raise TypeError("only a compiled kernel can call an address")


def real_at(address: int, arguments: tuple[Any, ...]) -> float:
    """Like `run_at`, for a kernel that returns a real number."""
    raise TypeError("only a compiled kernel can call an address")


def get_kernel_address(function: Any, arguments: Sequence[Any], use: Use) -> Address:
    """Compile a kernel for the types of these arguments, and return the address of that code.

    Raises:
        TypeError: The return type does not fit the use: None for a statement, bool or int for a condition, else float.
    """
    key = (function.machine_code, _make_type_key(tuple(arguments)), use)
    if key not in _address_cache:
        _address_cache[key] = _find_address(function, arguments, use)
    return _address_cache[key]


def _make_type_key(value: Any) -> Hashable:
    """Return what decides numba's type of an argument. numba's own ``typeof`` takes fifty times as long."""
    if isinstance(value, np.ndarray):
        return value.dtype, value.ndim, value.flags.num
    if isinstance(value, tuple):
        return type(value), *map(_make_type_key, value)
    if isinstance(value, int):
        return type(value), value.bit_length() >= 64
    return type(value), getattr(value, "_numba_type_", None)


def _find_address(function: Any, arguments: Sequence[Any], use: Use) -> Address:
    from numba import typeof, types

    signature = tuple(map(typeof, arguments))
    function.machine_code.compile(signature)
    compiled = function.machine_code.overloads[signature]

    by_use: dict[Use, dict[Any, Callable[..., Any]]] = {
        "statement": {types.none: run_at},
        "condition": {types.boolean: holds_at, types.int64: number_at},
        "value": {types.float64: real_at},
    }
    callers = by_use[use]
    result = compiled.signature.return_type
    if result not in callers:
        raise TypeError(f"{function.__name__} must return {' or '.join(map(str, callers))}, got {result}")
    return int(compiled.library.get_pointer_to_function(compiled.fndesc.llvm_func_name)), callers[result]
