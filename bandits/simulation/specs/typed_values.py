"""Lossless storage of parameter values: a value is split into plain data and a form, and joined again.

The data is what JSON can hold, and what labels and tables show. The form has all that the data lacks: that a list was a
tuple, the dtype of an array, the keys of a dict. A value that JSON holds without loss has the form None.

    >>> data, form = split_value({101: (0.5, 0.25)})
    >>> data
    {'101': [0.5, 0.25]}
    >>> join_value(data, form)
    {101: (0.5, 0.25)}
"""

import dataclasses
import math
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence, Set, ValuesView
from enum import Enum
from itertools import islice
from typing import Any, NamedTuple

import numpy as np

from ...plugins.callables import Code, Reference, declare_code, find_code, is_code
from ...plugins.sources import is_installed
from ..value_copies import copy_value
from .library_values import CODECS
from .values import MAX_DEPTH, SCALARS, TOO_DEEP, to_json_data

Form = dict[str, Any] | None

_MAX_ITEMS = 1_000_000  # of an iterator, which may never end
_COLLECTIONS = {"list": list, "tuple": tuple, "set": set, "frozenset": frozenset}


class Typed(NamedTuple):
    """A value as plain data, and the form that restores it."""

    data: Any
    form: Form = None


def split_value(value: object, make_reference: Callable[[Code], Reference] = declare_code) -> Typed:
    """Split a value into plain data and its form; ``make_reference`` turns each function or class into a reference.

    Raises:
        ValueError: The value, or a part of it, cannot be stored.
    """
    return _Splitter(make_reference).split(value)


class _Splitter:
    """Splits the values of one level of nesting."""

    def __init__(self, make_reference: Callable[[Code], Reference], depth: int = 0) -> None:
        if depth > MAX_DEPTH:
            raise ValueError(TOO_DEEP)
        self._make_reference = make_reference
        self._depth = depth

    def split(self, value: Any) -> Typed:
        if isinstance(value, np.number | np.bool_ | np.str_):
            value = value.item()
        if type(value) is float and not math.isfinite(value):
            return Typed("nan" if math.isnan(value) else value, {"type": "float"})
        if type(value) in SCALARS:
            return Typed(value)

        inner = _Splitter(self._make_reference, self._depth + 1)
        if type(value) in _COLLECTIONS.values():
            return inner._split_collection(value)
        if type(value) is dict:
            return inner._split_dict(value)
        if type(value) in (np.ndarray, np.memmap):
            return inner._split_array(value)
        return inner._split_object(value)

    def _split_collection(self, collection: Collection[Any]) -> Typed:
        items = [self.split(item) for item in collection]
        if isinstance(collection, set | frozenset):
            items.sort(key=lambda item: (repr(item.data), repr(item.form)))

        form: dict[str, Any] = {"type": type(collection).__name__}
        if any(item.form != items[0].form for item in items):
            form["items"] = [item.form for item in items]
        elif items and items[0].form:
            form["each"] = items[0].form
        data = [item.data for item in items]
        if form == {"type": "list"}:
            return Typed(data)
        return Typed(data, form)

    def _split_dict(self, mapping: dict[Hashable, Any]) -> Typed:
        keys = self._split_collection(list(mapping))
        values = self._split_collection(list(mapping.values()))
        names = _name_keys(keys.data)
        data = dict(zip(names, values.data, strict=True))
        if keys == Typed(sorted(names)) and values.form is None:  # cell keys sort dicts, so other orders need a form
            return Typed(data)
        return Typed(data, {"type": "dict", "keys": to_json_data(list(keys)), "values": values.form})

    def _split_array(self, array: np.ndarray) -> Typed:
        if array.dtype.names:
            raise ValueError("cannot store a structured array: pass a dict of its columns")
        form = {"type": "array", "dtype": array.dtype.str, "shape": list(array.shape)}
        if np.isfortran(array):  # sums round by the order in memory
            form["order"] = "F"

        if array.dtype.hasobject:
            items = self._split_collection(list(array.flat))
            return Typed(items.data, form | {"objects": items.form})
        if array.dtype.kind in "biuU" or (array.dtype.char in "efd" and not np.isnan(array).any()):
            return Typed(array.tolist(), form)
        return Typed(array.astype(str).tolist(), form)  # NaN, dates and complex numbers, which NumPy reads from text

    def _split_object(self, value: Any) -> Typed:
        for name, codec in CODECS.items():
            if codec.accepts(value):
                return self._split_parts(name, *codec.take_apart(value))
        if is_code(value):
            reference = self._make_reference(value)
            return Typed(reference.label, {"type": "code", "reference": list(reference)})

        cls = type(value)
        if isinstance(value, Enum):
            return self._split_parts("record", value.value, cls)
        if isinstance(value, tuple) and hasattr(cls, "_fields"):
            return self._split_parts("record", list(value), cls)
        if dataclasses.is_dataclass(value):
            fields = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
            return self._split_parts("record", fields | getattr(value, "__dict__", {}), cls)

        if is_installed(cls.__module__):  # generators, views, and the containers of configuration libraries
            if isinstance(value, Mapping):
                return self._split_dict(dict(value))
            if isinstance(value, Iterator | Sequence | Set | ValuesView) and not isinstance(value, str):
                return self._split_collection(_read_items(value))
        raise ValueError(
            f"cannot store an object of type {cls.__name__}. Pass numbers, texts, collections, arrays, graphs or "
            "dataclasses, or your own function that returns the object, and let the class call that function"
        )

    def _split_parts(self, name: str, content: object, *details: object) -> Typed:
        data, form = self.split(content)
        return Typed(data, {"type": name, "content": form, "details": to_json_data(list(self.split(list(details))))})


def _read_items(iterable: Iterable[Any]) -> tuple[Any, ...]:
    items = tuple(islice(iterable, _MAX_ITEMS + 1))
    if len(items) > _MAX_ITEMS:
        raise ValueError(f"the iterator has more than {_MAX_ITEMS:,} items: pass an array, or a function")
    return items


def _name_keys(keys: Sequence[Any]) -> list[str]:
    """Return a distinct text for each key of a dict, even for a dict with both 1 and "1"."""
    names = [str(key) for key in to_json_data(keys)]
    if len(set(names)) == len(names):
        return names
    return [f"{name} ({i})" for i, name in enumerate(names)]


def join_value(data: Any, form: Form) -> Any:
    """Return a new value from the result of `split_value`, which may have been through JSON.

    Raises:
        ValueError: The value was refused, its code is not in this process, or this version does not know its form.
    """
    match form:
        case None:
            return copy_value(data)
        case {"type": "refused", "reason": reason}:
            raise ValueError(reason)
        case {"type": "float"}:
            return float(data)
        case {"type": "code", "reference": reference}:
            return find_code(Reference(*reference))
        case {"type": "array"}:
            return _join_array(data, form)
        case {"type": "dict", "keys": [keys, keys_form], "values": values_form}:
            values = join_value([data[name] for name in _name_keys(keys)], values_form)
            return dict(zip(join_value(keys, keys_form), values, strict=True))
        case {"type": name} if name in _COLLECTIONS:
            forms = form.get("items") or [form.get("each")] * len(data)
            return _COLLECTIONS[name](join_value(*item) for item in zip(data, forms, strict=True))
        case {"type": "record", "content": content, "details": details}:
            return _join_record(join_value(data, content), *join_value(*details))
        case {"type": name, "content": content, "details": details} if name in CODECS:
            return CODECS[name].assemble(join_value(data, content), *join_value(*details))
    raise ValueError(f"this version does not know the stored type {form!r:.60}")


def _join_array(data: Any, form: Mapping[str, Any]) -> np.ndarray:
    if "objects" in form:
        array = np.fromiter(join_value(data, form["objects"]), dtype=object)
    else:
        array = np.array(data, dtype=form["dtype"])
    return np.asarray(array.reshape(form["shape"]), order=form.get("order"))


def _join_record(content: Any, cls: type[Any]) -> object:
    """Return the member of an enum, a named tuple, or a dataclass. No ``__post_init__`` runs a second time."""
    if issubclass(cls, Enum):
        return cls(content)
    if issubclass(cls, tuple):
        return tuple.__new__(cls, content)
    if not dataclasses.is_dataclass(cls):
        raise ValueError(f"{cls.__name__} was stored as a dataclass, named tuple or enum, but is none of these now")

    record = object.__new__(cls)
    for name, value in content.items():
        object.__setattr__(record, name, value)
    return record


def list_forms(form: object, name: str) -> list[dict[str, Any]]:
    """Return all forms of one type within a form."""
    if isinstance(form, dict):
        if form.get("type") == name:
            return [form]
        return list_forms(list(form.values()), name)
    if isinstance(form, list):
        return [inner for part in form for inner in list_forms(part, name)]
    return []


def list_references(form: Form) -> list[Reference]:
    """Return the references to the functions and classes in a value."""
    return [Reference(*code_form["reference"]) for code_form in list_forms(form, "code")]
