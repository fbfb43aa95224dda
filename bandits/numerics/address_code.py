"""LLVM code of `addresses`. This module is imported only once numba is loaded."""

from __future__ import annotations

from typing import Any

from numba import types
from numba.core import cgutils
from numba.extending import lower_builtin, type_callable

from .addresses import holds_at, number_at, real_at, run_at


def _emit_call(context: Any, builder: Any, signature: Any, values: Any) -> Any:
    """Call an address as numba calls its own functions, and pass an exception on."""
    address, packed = values
    argument_types = tuple(signature.args[1])
    convention = context.call_conv
    function_type = convention.get_function_type(signature.return_type, argument_types)
    function = builder.inttoptr(address, function_type.as_pointer())
    arguments = cgutils.unpack_tuple(builder, packed)
    status, result = convention.call_function(builder, function, signature.return_type, argument_types, arguments)
    with cgutils.if_unlikely(builder, status.is_error):
        convention.return_status_propagate(builder, status)
    return result


def _define(function: Any, return_type: Any) -> None:
    """Register ``function(address, arguments)`` with numba, so that kernels can call it."""
    type_callable(function)(lambda context: lambda address, arguments: return_type)
    lower_builtin(function, types.Integer, types.BaseTuple)(_emit_call)


_define(run_at, types.none)
_define(holds_at, types.boolean)
_define(number_at, types.int64)
_define(real_at, types.float64)
