"""The kinds of value in a snapshot: how each kind is taken apart, created, and filled.

No constructor or pickling method of a user's class is called. A value of any other kind is *external*: the snapshot
only refers to it. Such values are code, such as classes and modules, and objects whose state Python does not show.
"""

import array
import datetime
import random
import sys
from collections import OrderedDict, defaultdict, deque
from collections.abc import Mapping, Sequence
from contextlib import suppress
from decimal import Decimal
from functools import lru_cache, partial
from logging import Logger
from types import BuiltinMethodType, CellType, FunctionType, MemberDescriptorType, MethodType, SimpleNamespace
from typing import Any, NamedTuple

import numpy as np

from ....feedback_graph import FeedbackGraph
from ....protocol import Problem
from ....simulation.state import is_opaque
from ....structure import Structure
from .generators import is_generator, make_generator, read_generator
from .set_layout import fill_set, read_layout

PROBLEM_TYPES = (Problem, FeedbackGraph, Structure)
# The stubs of both libraries show these bound methods as functions, without `__self__`.
GLOBAL_GENERATORS = (getattr(random.random, "__self__"), getattr(np.random.random, "__self__"))  # noqa: B009
HASHED_KINDS = ("dict", "OrderedDict", "defaultdict", "set")  # filled last, when their keys have their attributes

# The built-in classes from which a class of objects may derive
BASES: dict[str, Any] = {
    cls.__name__: cls for cls in (object, SimpleNamespace, tuple, list, deque, dict, OrderedDict, defaultdict, set)
}
# Classes whose constructor takes the whole value as numbers and texts
_TIME_TYPES = (datetime.date, datetime.time, datetime.datetime, datetime.timedelta, datetime.timezone)
_VALUE_TYPES: dict[str, Any] = {
    cls.__name__: cls for cls in (range, slice, complex, Decimal, bytearray, array.array, *_TIME_TYPES)
}
_ARRAY_TYPES = (np.ndarray, np.matrix)
_METHOD_OWNERS = (random.Random, np.random.Generator, np.random.RandomState, list, deque, dict, set, np.ndarray)
_IMMUTABLE_TYPE = 1 << 8  # a flag of CPython, which no class in Python has


class Parts(NamedTuple):
    """A value, taken apart.

    Attributes:
        kind: The kind of the value.
        data: JSON data or an array, which refers to no other value.
        arguments: The values that are needed to create this value, by name.
        items: The values that are filled in afterwards, and so may refer back. A dict has keys and values in turn.
        attributes: The attributes, which are also set afterwards.
    """

    kind: str
    data: Any = None
    arguments: Mapping[str, Any] = {}
    items: Sequence[Any] = ()
    attributes: Mapping[str, Any] = {}


def take_apart(value: Any) -> Parts | None:
    """Return the parts of a value; None if the value is external."""
    cls: type = type(value)
    if _is_always_external(value):
        return None
    if cls in _ARRAY_TYPES:
        return _take_array_apart(value)
    if isinstance(value, np.dtype) and not value.hasobject:
        return Parts("dtype", np.empty(0, value))
    if is_generator(value):
        return Parts("generator", read_generator(value))
    if cls is np.random.Generator:
        return Parts("Generator", arguments={"bit_generator": value.bit_generator})
    if cls is np.random.RandomState:
        state = value.get_state(legacy=False)
        return Parts("RandomState", [state["has_gauss"], state["gauss"]], {"bit_generator": value._bit_generator})
    if _VALUE_TYPES.get(cls.__name__) is cls:
        return Parts("value", cls.__name__, _number(_list_constructor_arguments(value)))
    if cls is frozenset:
        return _take_frozenset_apart(value)
    if is_tensor(value):
        return _take_tensor_apart(value)
    if (base := _find_base(cls)) is not None:
        return _take_object_apart(value, base)
    return _take_callable_apart(value)


def create(kind: str, data: Any, arguments: Mapping[str, Any]) -> Any:
    """Return a new value, which still lacks its items and attributes."""
    values = [*arguments.values()]
    array_type = np.matrix if arguments.get("is_matrix") is True else np.ndarray
    match kind:
        case "array":
            return data.transpose(arguments["axes"]).view(array_type).copy(order="K")
        case "view":
            memory = np.asarray(arguments["base"]).ravel("K").view(np.uint8)
            layout = arguments["offset"], arguments["strides"]
            return np.ndarray.__new__(array_type, arguments["shape"], data.dtype, memory, *layout)
        case "dtype":
            return data.dtype
        case "object array":
            return np.empty(data, dtype=object)
        case "tensor":
            return _create_tensor(data, **arguments)
        case "generator":
            return make_generator(data)
        case "Generator":
            return np.random.Generator(*values)
        case "RandomState":
            legacy = np.random.RandomState(*values)
            legacy.set_state(legacy.get_state(legacy=False) | {"has_gauss": data[0], "gauss": data[1]})
            return legacy
        case "value":
            return _VALUE_TYPES[data](*values)
        case "frozenset":
            return _create_frozenset(values, data)
        case "tuple":
            return tuple.__new__(values[0], values[1:])
        case "function":
            return FunctionType(values[0], values[1], closure=tuple(values[2:]))
        case "cell":
            return CellType()
        case "partial":
            return partial(values[0], *values[1:])
        case "method":
            return MethodType(*values)
        case "built-in method" if isinstance(values[0], _METHOD_OWNERS) and not data.startswith("_"):
            return getattr(values[0], data)
    return BASES[kind].__new__(values[0])


def fill(value: Any, kind: str, data: Any, items: Sequence[Any]) -> None:
    """Give a value its items, in place of those that it has."""
    match kind:
        case "list":
            list.__init__(value, items)
        case "deque":
            deque.__init__(value, items, data)
        case "set":
            fill_set(value, items, data)
        case "dict" | "OrderedDict" | "defaultdict":
            BASES[kind].clear(value)
            for key, item in zip(items[::2], items[1::2], strict=True):
                BASES[kind].__setitem__(value, key, item)
        case "object array":
            for index, item in zip(np.ndindex(value.shape), items, strict=True):
                value[index] = item
        case "tensor":
            (value.grad,) = items
        case "function":
            value.__defaults__, value.__kwdefaults__ = items
        case "cell" if items:
            (value.cell_contents,) = items
        case "partial":
            value.keywords.update(zip(data, items, strict=True))


def read_attributes(value: Any) -> dict[str, Any]:
    """Return the attributes of an object, also those in slots."""
    cls: type = type(value)
    attributes = {}
    for name, slot in _list_slots(cls).items():
        with suppress(AttributeError):  # the slot is empty
            attributes[name] = slot.__get__(value)
    return attributes | _get_dict(value)


def write_attributes(value: Any, attributes: Mapping[str, Any]) -> None:
    """Give an object exactly these attributes. No ``__setattr__`` and no property is called."""
    cls: type = type(value)
    slots = _list_slots(cls)
    for name, slot in slots.items():
        if name in attributes:
            slot.__set__(value, attributes[name])
        else:
            with suppress(AttributeError):  # the slot is already empty
                slot.__delete__(value)

    namespace = _get_dict(value)
    namespace.clear()
    namespace.update((name, item) for name, item in attributes.items() if name not in slots)


def is_tensor(value: object) -> bool:
    """Return whether a value is a tensor or a parameter of torch, and not of a subclass."""
    torch = sys.modules.get("torch")
    return torch is not None and type(value) in (torch.Tensor, torch.nn.Parameter)


def _is_always_external(value: object) -> bool:
    if isinstance(value, dict):
        return "__builtins__" in value  # the globals of a module
    is_global = any(value is generator for generator in GLOBAL_GENERATORS)
    return is_global or type(value) is object or isinstance(value, (Logger, *PROBLEM_TYPES)) or is_opaque(value)


def _number(values: Sequence[Any]) -> dict[str, Any]:
    return {str(position): value for position, value in enumerate(values)}


# --- Objects and containers


def _is_written_in_python(cls: type) -> bool:
    return not cls.__flags__ & _IMMUTABLE_TYPE and not isinstance(vars(cls).get("__new__"), BuiltinMethodType)


@lru_cache(maxsize=1024)
def _find_base(cls: type) -> str | None:
    """Return the name of the built-in class that a class extends; None if the class may have hidden state."""
    compiled = [base for base in cls.__mro__ if not _is_written_in_python(base) and base.__name__ != "Generic"]
    base = compiled[0]
    return base.__name__ if BASES.get(base.__name__) is base and {*compiled} <= {*base.__mro__} else None


@lru_cache(maxsize=1024)
def _list_slots(cls: type) -> dict[str, MemberDescriptorType]:
    classes = [base for base in reversed(cls.__mro__) if _is_written_in_python(base) or base is defaultdict]
    members = (member for base in classes for member in vars(base).items())
    return {name: member for name, member in members if isinstance(member, MemberDescriptorType)}


def _get_dict(value: object) -> dict[str, Any]:
    try:
        namespace: dict[str, Any] = object.__getattribute__(value, "__dict__")
    except AttributeError:
        return {}
    return namespace


def _take_object_apart(value: Any, kind: str) -> Parts:
    base = BASES[kind]
    parts = Parts(kind, arguments={"__class__": type(value)}, attributes=read_attributes(value))
    if base is tuple:
        return parts._replace(arguments={**parts.arguments, **_number([*tuple.__iter__(value)])})
    if issubclass(base, dict):
        return parts._replace(items=[part for entry in base.items(value) for part in entry])
    if base is deque:
        return parts._replace(data=value.maxlen, items=[*deque.__iter__(value)])
    if base is set:
        return parts._replace(data=read_layout(value), items=[*set.__iter__(value)])
    if base is list:
        return parts._replace(items=list.copy(value))
    return parts


def _take_frozenset_apart(value: frozenset[Any]) -> Parts | None:
    """Take a frozen set apart, with the layout of a set from which it can be made again in the same order."""
    members = [*value]
    for layout in (None, read_layout(value)):
        if [*_create_frozenset(members, layout)] == members:
            return Parts("frozenset", layout, _number(members))
    if any(isinstance(member, str) for member in members):  # their order differs between processes anyway
        return Parts("frozenset", None, _number(members))
    return None


def _create_frozenset(members: Sequence[Any], layout: Any) -> frozenset[Any]:
    if layout is None:
        return frozenset(members)
    source: set[Any] = set()
    fill_set(source, members, layout)
    return frozenset(source)


def _list_constructor_arguments(value: Any) -> Sequence[Any]:
    if isinstance(value, complex):
        return value.real, value.imag
    if isinstance(value, array.array):
        return value.typecode, tuple(value)
    arguments: Sequence[Any] = value.__reduce_ex__(4)[1]
    return arguments


# --- Arrays and tensors


def _take_array_apart(value: Any) -> Parts | None:
    """Take an array apart. A view stays a view, and the order in memory stays, because sums depend on that order."""
    if value.dtype == object and type(value) is np.ndarray:
        return Parts("object array", value.shape, items=[*value.flat])
    if value.dtype.hasobject:
        return None

    base = value
    while type(base.base) in _ARRAY_TYPES:
        base = base.base
    is_dense = base.flags.owndata or base.flags.forc
    if base is not value and is_dense and value.size and not base.dtype.hasobject:
        return _describe_view(value, base)
    parts = _describe_array(np.asarray(value))
    return parts._replace(arguments={**parts.arguments, "is_matrix": type(value) is np.matrix})


def _describe_array(value: Any) -> Parts:
    axes = sorted(range(value.ndim), key=lambda axis: -abs(value.strides[axis]))
    inverse = tuple(axes.index(axis) for axis in range(value.ndim))
    return Parts("array", value.transpose(axes).copy(), {"axes": inverse})


def _describe_view(view: Any, base: Any) -> Parts:
    offset = view.__array_interface__["data"][0] - base.__array_interface__["data"][0]
    arguments = {"base": base, "is_matrix": type(view) is np.matrix, "shape": view.shape}
    return Parts("view", np.empty(0, view.dtype), arguments | {"offset": offset, "strides": view.strides})


def _take_tensor_apart(tensor: Any) -> Parts | None:
    if tensor.grad_fn is not None:
        return None
    try:
        parts = _describe_array(tensor.detach().numpy())
    except TypeError:  # on a GPU, sparse, or of a type that NumPy lacks
        return None
    flags = {"is_parameter": type(tensor).__name__ == "Parameter", "requires_grad": tensor.requires_grad}
    return Parts("tensor", parts.data, {**parts.arguments, **flags}, [tensor.grad], _get_dict(tensor))


def _create_tensor(data: Any, axes: Sequence[int], is_parameter: bool, requires_grad: bool) -> Any:
    import torch

    tensor = torch.from_numpy(data.copy().transpose(axes)).clone()  # the clone has torch's own alignment
    return torch.nn.Parameter(tensor, requires_grad) if is_parameter else tensor.requires_grad_(requires_grad)


# --- Functions


def _take_callable_apart(value: Any) -> Parts | None:
    """Take apart what binds code to data: a method, a partial function, or an inner function with its variables."""
    cls = type(value)
    if cls is FunctionType and "<" in value.__qualname__:
        cells = dict(zip(value.__code__.co_freevars, value.__closure__ or (), strict=True))
        arguments = {"__code__": value.__code__, "__globals__": value.__globals__, **cells}
        return Parts("function", None, arguments, [value.__defaults__, value.__kwdefaults__], vars(value))
    if cls is CellType:
        with suppress(ValueError):  # the variable has no value yet
            return Parts("cell", items=[value.cell_contents])
        return Parts("cell")
    if cls is partial:
        arguments = _number([value.func, *value.args])
        return Parts("partial", [*value.keywords], arguments, [*value.keywords.values()], vars(value))

    owner = getattr(value, "__self__", None) if cls in (MethodType, BuiltinMethodType) else None
    is_users_own = cls is MethodType and _is_written_in_python(type(owner)) and type(owner) is not random.Random
    if isinstance(owner, _METHOD_OWNERS) and not is_users_own and getattr(owner, value.__name__, None) == value:
        return Parts("built-in method", value.__name__, {"__self__": owner})
    if cls is MethodType:
        return Parts("method", arguments={"__func__": value.__func__, "__self__": owner})
    return None
