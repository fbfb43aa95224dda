"""The records of one batch, filled from Python's objects. Arrays and NumPy's generators are shared, not copied."""

from __future__ import annotations

import ctypes
import operator
from collections.abc import Callable, Iterable, Sequence
from contextlib import closing
from functools import cache, partial
from typing import Any

import numpy as np
from numba import types

from ...numerics.arrays import IntArray
from ...numerics.kernels import kernel
from ...protocol import Feedback
from ..plain.messages import Arm
from .kinds import (
    BOOL,
    FEEDBACK,
    FEEDBACK_FIELDS,
    FLOAT,
    INT,
    MAX_WHOLE,
    NAMED,
    NONE,
    OBJECT,
    ROW,
    TEXT,
    UNKNOWN,
    Kind,
    Tagged,
    describe,
    erase_tags,
    get_family,
    list_parts,
    number_text,
    strip_none,
    texts,
)
from .memory import WORD, load, make_null, measure, store
from .records import SIMPLE_KINDS, Records
from .refusal import NotCompilable
from .rules.container_kernels import collect_dict
from .rules.samplers import GENERATORS, make_source

_C_TYPES: dict[Kind, Any] = {BOOL: ctypes.c_bool, INT: ctypes.c_int64, FLOAT: ctypes.c_double}
_CONTAINERS: dict[type, str] = {list: "list", dict: "dict", tuple: ROW, range: ROW}
_UNSET = object()


class Heap:
    """Memory for compiled code.

    Args:
        records: The layouts of the classes.
    """

    def __init__(self, records: Records) -> None:
        self._records = records
        self._is_writing_argument = False
        self._memory: list[IntArray] = []
        self._kept: list[object] = []  # generators, with their words
        self._addresses: dict[int, int] = {}  # of objects and generators
        self._containers: dict[int, tuple[int, Kind]] = {}  # where each list or dict was first written
        self._erasers: list[Callable[[], None]] = []
        self._copied: dict[int, tuple[Callable[[], list[object]], list[object]]] = {}  # a reader, and what it has read

    def close(self) -> None:
        """Release all lists, dicts and arrays. The memory stays, in zeros, so a late call finds no attribute set."""
        while self._erasers:
            self._erasers.pop()()
        for memory in self._memory:
            memory.fill(0)
        self._kept.clear()
        self._copied.clear()

    def add_objects(self, objects: Iterable[object]) -> IntArray:
        """Copy objects into records, and return the addresses of the records."""
        return np.array([self._add_object(instance) for instance in objects], dtype=np.int64)

    def move_objects(self, objects: Sequence[object]) -> IntArray:
        """Like `add_objects`, and delete the attributes that would be outdated, so that no other code reads them."""
        addresses = self.add_objects(objects)
        for instance in objects:
            fields = self._records.get_layout(self._records.find_object_kind(type(instance))).fields
            attributes = getattr(instance, "__dict__", {})
            for name in fields.keys() & attributes.keys():
                if fields[name].is_assigned or isinstance(attributes[name], list | dict):
                    del attributes[name]
            self._watch(instance, partial(_list_attributes, instance, list(fields)))
        return addresses

    def has_copied(self, value: object) -> bool:
        """Return whether compiled code works on a copy of a list, a dict or an object."""
        return id(value) in self._copied

    def has_outside_change(self) -> bool:
        """Return whether Python has changed a list, a dict or an object since it was copied."""
        return any([*map(id, read())] != [*map(id, parts)] for read, parts in self._copied.values())

    def _watch(self, original: object, read: Callable[[], list[object]]) -> None:
        self._copied[id(original)] = read, read()

    def make_writer(self, address: int, kind: Kind) -> Callable[[Any], None]:
        """Return a function that writes an argument of exactly this kind, without taking any memory of the heap."""
        if kind == types.Optional(UNKNOWN):
            return lambda none: None
        if _is_numeric(kind):
            return partial(_compile(_build_writer, kind), address)
        if get_family(kind) == NAMED and _is_numeric(kind.content):
            write = self.make_writer(address, kind.content)
            return lambda values: write(tuple(values.values()))
        return partial(self._write_argument, address, kind)

    def _write_argument(self, address: int, kind: Kind, value: object) -> None:
        self._is_writing_argument = True
        if type(value) not in _CONTAINERS or get_family(kind) in ("tuple", NAMED):
            _write_plain(address, kind, self._encode(kind, value))
            return
        with closing(Heap(self._records)) as temporary:
            temporary._write(address, kind, value)
            if temporary._addresses:
                raise NotCompilable("a list of objects as an argument is not compiled: pass an array")

    def allocate(self, kind: Kind, count: int) -> int:
        """Return the address of room for some values of a kind."""
        address = self._allocate_bytes(count * measure(kind))
        self._release_later(address, kind, count)
        return address

    def _release_later(self, address: int, kind: Kind, count: int) -> None:
        if not _find_c_type(kind):
            self._erasers.append(partial(_compile(_build_eraser, kind), address, count))

    def _allocate_bytes(self, size: int) -> int:
        self._memory.append(memory := np.zeros(size // WORD + 1, dtype=np.int64))
        return memory.ctypes.data

    def _add_object(self, instance: object) -> int:
        if id(instance) in self._addresses:
            return self._addresses[id(instance)]

        layout = self._records.get_layout(self._records.find_object_kind(type(instance)))
        for name in layout.methods.intersection(getattr(instance, "__dict__", ())):
            raise NotCompilable(f"an attribute that replaces the method {name} is not compiled: branch in the method")

        address = self._addresses[id(instance)] = self._allocate_bytes(layout.size)
        self._watch(instance, partial(_list_attributes, instance, list(layout.fields)))
        for name, field in layout.fields.items():
            self._release_later(address + field.offset + WORD, field.kind, 1)
            if (value := getattr(instance, name, _UNSET)) is not _UNSET:
                _write_plain(address + field.offset, INT, 1)
                try:
                    self._write(address + field.offset + WORD, field.kind, value)
                except NotCompilable as refusal:
                    raise NotCompilable(f"in the attribute {name}, {refusal.reason}") from None
        return address

    def _write(self, address: int, kind: Kind, value: Any) -> None:
        if value is None and isinstance(kind, types.Optional):
            return  # None is zero
        if _CONTAINERS.get(type(value)) != get_family(strip_none(kind)):
            _write_plain(address, kind, self._encode(kind, value))
            return

        if id(value) in self._containers:
            first_address, first_kind = self._containers[id(value)]
            if first_kind != kind:
                raise NotCompilable("a list or dict that another attribute shares is not compiled here: copy it")
            _compile(_build_copier, kind)(address, first_address)
            return
        if isinstance(value, list | dict):
            self._containers[id(value)] = address, kind
            self._watch(value, partial(_list_items, value))

        container = strip_none(kind)
        item_kinds = list_parts(container.content if isinstance(container, Tagged) else container)
        columns = (value, value.values()) if isinstance(value, dict) else (value,)
        starts = [self.allocate(item_kind, len(value)) for item_kind in item_kinds]
        for start, item_kind, items in zip(starts, item_kinds, columns, strict=True):
            for i, item in enumerate(items):
                self._write(start + i * measure(item_kind), item_kind, item)
        _compile(_build_collector, kind)(address, starts[0], starts[-1], len(value))

    def _encode(self, kind: Kind, value: Any) -> object:
        """Return a value without lists and dicts in the form that numba takes for the kind without its tags."""
        if isinstance(kind, types.Optional):
            return None if value is None else self._encode(kind.type, value)

        own_kind = SIMPLE_KINDS.get(type(value))
        if own_kind is INT and abs(int(value)) >= MAX_WHOLE:
            raise NotCompilable("a whole number from 2**53 is not compiled: use a float, or math.inf")
        if type(value) is Arm:
            raise NotCompilable("an arm that the constructor marks is not compiled: call as_arm in send")
        if own_kind == kind or (own_kind, kind) == (INT, FLOAT):
            if type(value) in GENERATORS:
                return self._add_generator(value)
            return number_text(value) if kind == TEXT else value

        if isinstance(kind, types.Array) and type(value) is np.ndarray:
            if (value.dtype, value.ndim) == (kind.dtype.name, kind.ndim) and value.flags.aligned:
                return value
        elif isinstance(kind, types.BaseTuple) and type(value) is tuple and len(value) == len(kind):
            return tuple(map(self._encode, kind, value))
        elif get_family(kind) == NAMED and type(value) is dict and tuple(value) == kind.detail:
            if not self._is_writing_argument:
                self._watch(value, partial(_list_items, value))
            return self._encode(kind.content, tuple(value.values()))
        elif get_family(kind) == OBJECT and type(value) is self._records.get_layout(kind).cls:
            return self._add_object(value)
        elif get_family(kind) == _CONTAINERS.get(type(value)):
            raise NotCompilable("a list or dict inside a tuple or a dict by name is not compiled: use an array")
        raise NotCompilable(f"some replication has no {describe(kind)} like the first: give all replications one type")

    def _add_generator(self, generator: object) -> int:
        if id(generator) not in self._addresses:
            words, bits = make_source(generator)
            self._kept += [generator, words, bits]
            self._addresses[id(generator)] = words.ctypes.data
        return self._addresses[id(generator)]

    def find_difference(self, address: int, instance: object, seen: set[int] | None = None) -> str | None:
        """Return the name of an attribute whose value differs between a record and an object of Python."""
        seen = set() if seen is None else seen
        if address in seen:
            return None
        seen.add(address)

        layout = self._records.get_layout(self._records.find_object_kind(type(instance)))
        for name, field in layout.fields.items():
            is_set = bool(_read_plain(address + field.offset, INT))
            if is_set != hasattr(instance, name):
                return name
            if is_set:
                stored = _read_plain(address + field.offset + WORD, field.kind)
                if not self._are_equal(field.kind, stored, getattr(instance, name), seen):
                    return name
        return None

    def _are_equal(self, kind: Kind, stored: Any, value: Any, seen: set[int]) -> bool:
        if stored is None or value is None:
            return stored is value

        kind = strip_none(kind)
        family = get_family(kind)
        if family == OBJECT:
            is_same_class = type(value) is self._records.get_layout(kind).cls
            return is_same_class and self.find_difference(stored, value, seen) is None
        if family in (NAMED, ROW):
            return self._are_equal(kind.content, stored, list(value.values()) if family == NAMED else value, seen)
        if family == "dict":
            return self._are_equal(types.List(kind.keyvalue_type), list(dict(stored).items()), value.items(), seen)
        if family in ("list", "tuple"):
            kinds = kind if family == "tuple" else [kind.dtype] * len(stored)
            items = zip(kinds, stored, value, strict=False)
            return len(stored) == len(value) and all(self._are_equal(*item, seen) for item in items)
        if kind == TEXT:
            return bool(texts[stored] == value)
        return type(value) in GENERATORS or np.array_equal(stored, value, equal_nan=True)


def make_reader(address: int, kind: Kind) -> Callable[[], Any]:
    """Return a function that reads the result of a method as a value of Python."""
    if kind == NONE:
        return lambda: None
    read = _compile(_build_reader, kind)
    decode = _make_decoder(kind)
    return lambda: decode(read(address))


def _is_numeric(kind: Kind) -> bool:
    if isinstance(kind, types.BaseTuple):
        return all(map(_is_numeric, kind))
    return kind in _C_TYPES or isinstance(kind, types.Array)


def _make_decoder(kind: Kind) -> Callable[[Any], Any]:
    """Return a function that turns what numba returns for a kind without its tags into the value of Python."""
    if _is_numeric(kind) or kind in (NONE, UNKNOWN):
        return lambda stored: stored
    if kind == TEXT:
        return texts.__getitem__

    decoders = [_make_decoder(part) for part in list_parts(kind)]
    if isinstance(kind, types.Optional):
        return lambda stored: None if stored is None else decoders[0](stored)
    if isinstance(kind, types.BaseTuple):
        return lambda stored: tuple(map(operator.call, decoders, stored))
    if isinstance(kind, types.List):
        return lambda stored: list(map(decoders[0], stored))
    if isinstance(kind, types.DictType):
        return lambda stored: {key: decoders[1](item) for key, item in dict(stored).items()}
    if get_family(kind) == NAMED:
        return lambda stored: dict(zip(kind.detail, decoders[0](stored), strict=True))
    if get_family(kind) == FEEDBACK:
        return lambda stored: Feedback(**dict(zip(FEEDBACK_FIELDS, decoders[0](stored), strict=True)))
    raise NotCompilable(f"a result of type {describe(kind)} is not compiled: return numbers, arrays or lists")


def _write_plain(address: int, kind: Kind, value: object) -> None:
    if c_type := _find_c_type(kind):
        c_type.from_address(address).value = value
    else:
        _compile(_build_writer, kind)(address, value)


def _read_plain(address: int, kind: Kind) -> Any:
    if c_type := _find_c_type(kind):
        return c_type.from_address(address).value
    return _compile(_build_reader, kind)(address)


@cache
def _find_c_type(kind: Kind) -> Any:
    return _C_TYPES.get(erase_tags(kind))


def _list_attributes(instance: object, names: Iterable[str]) -> list[object]:
    return [getattr(instance, name, _UNSET) for name in names]


def _list_items(container: list[object] | dict[object, object]) -> list[object]:
    return [*container, *container.values()] if isinstance(container, dict) else container.copy()


Kernel = tuple[Callable[..., Any], tuple[Kind, ...]]  # a function, and the kinds of its arguments


@cache
def _compile(build: Callable[[Kind], Kernel], kind: Kind) -> Callable[..., Any]:
    """Return a kernel that takes its arguments as they are declared, without numba's look at their types."""
    function, signature = build(erase_tags(kind))
    dispatcher = kernel(function).machine_code  # type: ignore[attr-defined]  # of `Compiled`
    entry: Callable[..., Any] = dispatcher.compile(signature)
    return entry


def _build_writer(kind: Kind) -> Kernel:
    def write_value(address: int, value: object) -> None:
        store(address, kind, value)

    return write_value, (INT, kind)


def _build_reader(kind: Kind) -> Kernel:
    def read_value(address: int) -> object:
        return load(address, kind)

    def read_items(address: int) -> object:  # numba's dict takes seconds to compile its methods for Python
        return [item for item in load(address, kind).items()]  # noqa: C416 - as in `list_items`

    return read_items if isinstance(kind, types.DictType) else read_value, (INT,)


def _build_copier(kind: Kind) -> Kernel:
    def copy_value(address: int, source: int) -> None:
        store(address, kind, load(source, kind))

    return copy_value, (INT, INT)


def _build_eraser(kind: Kind) -> Kernel:
    size = measure(kind)

    def erase_values(address: int, count: int) -> None:
        for i in range(count):
            store(address + size * i, kind, make_null(kind))

    return erase_values, (INT, INT)


def _build_collector(kind: Kind) -> Kernel:
    item = list_parts(strip_none(kind))[-1]
    size = measure(item)

    def write_list(address: int, keys: int, items: int, count: int) -> None:
        store(address, kind, [load(items + size * i, item) for i in range(count)])

    def write_dict(address: int, keys: int, items: int, count: int) -> None:
        pairs = [(load(keys + WORD * i, INT), load(items + size * i, item)) for i in range(count)]
        store(address, kind, collect_dict(pairs, item))

    return write_list if isinstance(strip_none(kind), types.List) else write_dict, (INT,) * 4
