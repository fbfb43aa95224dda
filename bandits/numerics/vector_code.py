"""LLVM code of `vectors`, through numba's public extension interface. Imported only once numba is loaded."""

from __future__ import annotations

import operator
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from llvmlite import ir
from numba import types
from numba.extending import lower_builtin, models, register_model, type_callable

from .vectors import load, prefetch, read_block, store, write_block

_LLVM_VECTOR = ir.VectorType(ir.DoubleType(), 8)
_INDEX = ir.IntType(32)


class _Vector(types.Type):  # type: ignore[misc]  # numba has no types for mypy
    """numba's type of eight floats."""


_VECTOR = _Vector("float64x8")
_ARRAY = types.float64[::1]
_STARTS = types.UniTuple(types.intp, 8)
register_model(_Vector)(lambda manager, kind: models.PrimitiveModel(manager, kind, _LLVM_VECTOR))


def _define(function: Any, signatures: Sequence[Any], code: Callable[..., Any]) -> None:
    """Let kernels call a function with exactly these types; ``code(builder, *arguments)`` gets arrays as pointers."""

    def result(*arguments: Any) -> Any:
        argument_types = tuple(map(types.unliteral, arguments))
        return next((signature for signature in signatures if signature.args == argument_types), None)

    def lower(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        values = []
        for kind, value in zip(signature.args, arguments, strict=True):
            if kind == _ARRAY:
                value = context.make_array(kind)(context, builder, value).data
            values.append(value)
        return code(builder, *values) or context.get_dummy_value()

    typers = {2: lambda a, b: result(a, b), 3: lambda a, b, c: result(a, b, c)}  # numba reads their signatures
    typer = typers.get(len(signatures[0].args), lambda a, b, c, d: result(a, b, c, d))
    type_callable(function)(lambda context: typer)
    for signature in signatures:
        lower_builtin(function, *signature.args)(lower)


def _load(builder: Any, array: Any, offset: Any) -> Any:
    return builder.load(builder.bitcast(builder.gep(array, [offset]), _LLVM_VECTOR.as_pointer()), align=8)


def _store(builder: Any, array: Any, offset: Any, vector: Any) -> None:
    builder.store(vector, builder.bitcast(builder.gep(array, [offset]), _LLVM_VECTOR.as_pointer()), align=8)


def _prefetch(builder: Any, array: Any, offset: Any) -> None:
    kind = ir.FunctionType(ir.VoidType(), [ir.IntType(8).as_pointer(), _INDEX, _INDEX, _INDEX])
    hint = builder.module.declare_intrinsic("llvm.prefetch.p0", fnty=kind)
    for line in range(0, 64, 8):
        address = builder.bitcast(builder.gep(array, [builder.add(offset, offset.type(line))]), kind.args[0])
        builder.call(hint, [address, _INDEX(0), _INDEX(2), _INDEX(1)])  # flags: read, L2 cache, data


def _shuffle_vectors(builder: Any, left: Any, right: Any, order: Sequence[int]) -> Any:
    return builder.shuffle_vector(left, right, ir.VectorType(_INDEX, 8)(list(order)))


def _emit_arithmetic(instruction: str, builder: Any, *operands: Any) -> Any:
    """Emit one instruction without fast-math flags. A scalar operand is broadcast to a vector."""

    def vector(value: Any) -> Any:
        if value.type == _LLVM_VECTOR:
            return value
        first = builder.insert_element(_LLVM_VECTOR(None), value, _INDEX(0))
        return _shuffle_vectors(builder, first, first, [0] * 8)

    return getattr(builder, instruction)(*map(vector, operands))


def _transpose_block(builder: Any, rows: list[Any]) -> list[Any]:
    """Transpose an 8 x 8 block by swapping the off-diagonal parts of all sub-blocks of size 2, then 4, then 8."""
    for half in (1, 2, 4):
        upper = [8 + k - half if k & half else k for k in range(8)]
        lower = [8 + k if k & half else k + half for k in range(8)]
        rows = [
            _shuffle_vectors(builder, rows[r & ~half], rows[r | half], lower if r & half else upper) for r in range(8)
        ]
    return rows


def _read_block(builder: Any, matrix: Any, starts: Any, j: Any, block: Any) -> None:
    rows = [_load(builder, matrix, builder.add(builder.extract_value(starts, r), j)) for r in range(8)]
    for k, column in enumerate(_transpose_block(builder, rows)):
        _store(builder, block, j.type(8 * k), column)


def _write_block(builder: Any, matrix: Any, starts: Any, j: Any, block: Any) -> None:
    rows = _transpose_block(builder, [_load(builder, block, j.type(8 * k)) for k in range(8)])
    for r in reversed(range(8)):
        _store(builder, matrix, builder.add(builder.extract_value(starts, r), j), rows[r])


_define(load, [_VECTOR(_ARRAY, types.intp)], _load)
_define(store, [types.void(_ARRAY, types.intp, _VECTOR)], _store)
_define(prefetch, [types.void(_ARRAY, types.intp)], _prefetch)
_define(read_block, [types.void(_ARRAY, _STARTS, types.intp, _ARRAY)], _read_block)
_define(write_block, [types.void(_ARRAY, _STARTS, types.intp, _ARRAY)], _write_block)
_OPERANDS = [_VECTOR(_VECTOR, _VECTOR), _VECTOR(types.float64, _VECTOR), _VECTOR(_VECTOR, types.float64)]
_INSTRUCTIONS = {operator.add: "fadd", operator.sub: "fsub", operator.mul: "fmul", operator.truediv: "fdiv"}
for _function, _name in _INSTRUCTIONS.items():
    _define(_function, _OPERANDS, partial(_emit_arithmetic, _name))
