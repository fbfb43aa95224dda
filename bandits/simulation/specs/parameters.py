"""Store, validate and complete the parameters of a specification, and restore them for the constructor.

Each value is stored as plain data and a *form*, which records the original types: see `typed_values`. A user's class
gets each value as it was given. A value without a form arrives as plain data, with a tuple for the outermost list.
Parameters of built-in classes have no form, and neither have the parameters of old stored runs.
"""

import inspect
import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import asdict
from functools import cached_property
from typing import Any

import numpy as np

from ...errors import BadParameter, did_you_mean
from ...interfaces import SupportsResolve, supports
from ...plugins.callables import Code, Reference
from ...registry import Entry, LaterParameter
from ...system.signatures import read_signature
from ..delays.schedule import Arrivals
from ..value_copies import copy_value
from .classes import FUNCTION_REMEDY, list_inherited_parameters, read_parameters, read_type_hints
from .hints import asks_for_list, asks_for_tuple, coerce_value, convert_whole_numbers
from .large_defaults import describe_large
from .receivers import find_receivers
from .typed_values import Form, Typed, join_value, list_references, split_value
from .values import to_json_data, to_plain_data

_LIST_FORM = {"type": "list"}
_TUPLE_FORM = {"type": "tuple"}
_FLOAT_FORM = {"type": "float"}
_INTEGER_FORM = {"type": "float", "given": "int"}  # counts in a key: a study may have both c=1 and the default 1.0
DELAY_DEFAULTS = asdict(Arrivals())  # immediate feedback
_DEFAULT_MARKER = "a former default"  # in place of a module, in the reference to code that is a default


class Resolved:
    """The complete parameters of a specification. Cached, because every cell reads them several times.

    Attributes:
        values: Data and form of each parameter.
        data: The data alone.
        is_built_in: Whether the class is built in. A notebook may register a user's class anew, or change its defaults.
    """

    def __init__(self, entry: Entry, values: dict[str, Typed]) -> None:
        self.values = values
        self.data = {name: value.data for name, value in values.items()}
        self.is_built_in = entry.built_in
        self._definition = _list_class_and_defaults(entry)
        _check_writable(entry, self.data)

    def is_current(self, entry: Entry) -> bool:
        """Return whether the class and its defaults are unchanged since the parameters were completed."""
        return list(map(id, self._definition)) == list(map(id, _list_class_and_defaults(entry)))

    @cached_property
    def json_data(self) -> dict[str, Any]:
        """The data as JSON holds it."""
        return dict(to_json_data(self.data))

    def __getstate__(self) -> dict[str, Any]:
        """Pickle without the cached JSON copy of the data."""
        return {name: value for name, value in vars(self).items() if name != "json_data"}


def _list_class_and_defaults(entry: Entry) -> list[object]:
    if entry.built_in:
        return []
    return [entry.target, *(p.default for p in read_parameters(entry.target).values())]


def store_given(entry: Entry, arguments: Mapping[str, Any], forms: Mapping[str, Form]) -> dict[str, Typed]:
    """Apply the class's ``resolve``, if it has one, and turn the given values into data.

    Args:
        entry: The class.
        arguments: The parameters that were given.
        forms: The forms of the parameters that are data already.

    Raises:
        BadParameter: A file cannot be read, or a value cannot be stored.
    """
    accepted = read_parameters(entry.target)
    typed = {name: Typed(value, forms[name]) for name, value in arguments.items() if forms.get(name)}
    values = dict(arguments) | {name: restore_value(entry, name, value) for name, value in typed.items()}
    _replace_aliases(entry, values)
    try:
        resolved: Mapping[str, Any] = values
        if supports(entry.target, SupportsResolve):
            resolved = entry.target.resolve(dict(values))
        if entry.kind == "environment" and "delay" not in accepted:  # else `delay` is the class's own parameter
            resolved = Arrivals.resolve(resolved)
    except (ValueError, TypeError, OverflowError) as error:
        raise BadParameter(f"{entry.kind} '{entry.name}': {error}") from error

    stored = {}
    for name, value in resolved.items():
        is_plain = entry.built_in or name not in accepted or (name in forms and name not in typed)
        with _locate_errors(entry, name):
            if name in typed and value is values[name]:
                stored[name] = typed[name]
            elif is_plain:
                stored[name] = Typed(to_plain_data(value))
            else:
                stored[name] = _store_with_floats(entry, name, _adapt_sequence(entry, name, value))
    return stored


def _replace_aliases(entry: Entry, values: dict[str, Any]) -> None:
    """Rename the values that were given under a second name, as the class lists them in ``parameter_aliases``."""
    for alias, name in getattr(entry.target, "parameter_aliases", ()):
        if alias in values and alias not in read_parameters(entry.target):
            if name in values:
                raise BadParameter(
                    f"{entry.kind} '{entry.name}': {name} and {alias} are one parameter: give only {name}"
                )
            values[name] = values.pop(alias)


def _store_value(value: object) -> Typed:
    """Split a value into data and form. If that fails, store the reason, to be raised when parameters are checked."""
    try:
        return _mark_outer_list(split_value(value))
    except ValueError as error:
        return Typed(type(value).__name__, {"type": "refused", "reason": str(error)})


def _adapt_sequence(entry: Entry, name: str, value: Any) -> Any:
    """Turn a list or array into a tuple where the constructor, or a built-in parent's, expects a tuple.

    A class may hash the value, or use it as an array index. So the outermost list stays a list only if the
    annotation or the default is a list.
    """
    is_array = (isinstance(value, np.ndarray) and value.ndim > 0) or hasattr(value, "to_numpy")
    if not is_array and type(value) not in (list, tuple, range):
        return value
    if name in list_inherited_parameters(entry.target):
        return tuple(to_plain_data(value))

    hints = read_type_hints(entry.target)
    parameter = read_parameters(entry.target)[name]
    hint = hints.get(name, parameter.annotation)
    if asks_for_tuple(hint):
        return tuple(to_plain_data(value) if is_array else value)
    if type(value) is list and type(parameter.default) is not list and not asks_for_list(hint):
        return tuple(value)
    return value


def _store_with_floats(entry: Entry, name: str, value: Any) -> Typed:
    """Store a value with the floats that an annotation asks for, if `complete_parameters` does not check it."""
    for receiver in (receiver for receiver in find_receivers(entry, name) if not receiver.is_checked):
        widened = convert_whole_numbers(value, receiver.hint)
        are_numbers = isinstance(widened, float) and type(receiver.default) in (int, float)
        is_default = are_numbers and receiver.default == widened
        # Without a form, the default 1 would take the place of a given 1.0.
        needs_form = is_default and receiver.hint is float and type(receiver.default) is int
        if needs_form or widened is not value:
            is_omitted = name in getattr(entry.target, "later_parameters", ())  # from the key, at its default
            if is_default and type(receiver.default) is float and not is_omitted:
                return Typed(widened, _INTEGER_FORM)
            return Typed(float(widened), _FLOAT_FORM) if needs_form else _store_value(widened)
    return _store_value(value)


def _mark_outer_list(value: Typed) -> Typed:
    """Mark an outermost list with a form. A tuple needs no form, because tuples are the default."""
    if value.form is None and isinstance(value.data, list):
        return Typed(value.data, _LIST_FORM)
    return Typed(value.data) if value.form == _TUPLE_FORM else value


def normalise_form_for_key(form: Form) -> Form:
    """Return a form as it counts in a cell's key. That of a list or an infinite number does not count."""
    return None if form in (_LIST_FORM, _FLOAT_FORM) else form


def complete_parameters(
    entry: Entry, arguments: Mapping[str, Typed], defaults: Mapping[str, Typed]
) -> dict[str, Typed]:
    """Check the given parameters against the constructor's keyword-only arguments, and add the defaults.

    Args:
        entry: The class.
        arguments: The parameters that were given.
        defaults: Defaults from a stored run, which replace the constructor's defaults.

    Raises:
        BadParameter: A parameter is unknown, missing, or of the wrong type.
    """
    accepted = read_parameters(entry.target)
    hints = read_type_hints(entry.target)
    if entry.kind == "environment":  # arrivals are listed only where they are given: other cells keep their keys
        delay_parameters = {
            name: p for name, p in read_parameters(Arrivals).items() if name not in accepted and name in arguments
        }
        accepted = accepted | delay_parameters
        hints = read_type_hints(Arrivals) | hints
    for name in arguments:
        if name not in accepted:
            raise _describe_unknown(entry, name, list(accepted))

    later_parameters = getattr(entry.target, "later_parameters", ())  # omitted at their defaults, so that old keys stay
    complete = {}
    for name, parameter in accepted.items():
        value = arguments.get(name) or defaults.get(name)
        if value is None and parameter.default is parameter.empty:
            message = f"{entry.kind} '{entry.name}' needs the parameter '{name}'"
            raise BadParameter(message + format_example(entry, name), parameter=name, missing=True)
        is_later = name in later_parameters or isinstance(parameter, LaterParameter)
        if value is None and is_later:
            continue

        if value is None:
            value = _store_default(entry, parameter)
        elif name not in arguments and _is_default(entry, parameter, value):
            value = value if value.form else Typed(to_plain_data(parameter.default))  # a file has "inf" for infinity
        else:
            subject = f"{entry.kind} '{entry.name}': {name}"
            value = Typed(coerce_value(value.data, hints.get(name, Any), subject, name), value.form)
        if not is_later or not _is_default(entry, parameter, value):
            complete[name] = value
    return complete


def list_defaults(entry: Entry) -> dict[str, Any]:
    """Return the constructor's defaults as JSON data, if they can be stored. A large one is only described."""
    defaults = {}
    for name, parameter in read_parameters(entry.target).items():
        if parameter.default is not parameter.empty:
            with suppress(BadParameter, TypeError):
                data = describe_large(parameter.default) or to_json_data(_store_default(entry, parameter).data)
                defaults[name] = describe_large(data) or json.loads(json.dumps(data))
    return defaults


def _check_writable(entry: Entry, parameters: Mapping[str, Any]) -> None:
    """Refuse a parameter that JSON cannot hold."""
    for name, value in parameters.items():
        try:
            json.dumps(to_json_data(value))
        except (TypeError, ValueError) as error:
            expected = "a number, a string, a boolean, null or a list of them"
            message = f"{entry.kind} '{entry.name}': {name} must be {expected} ({error})"
            raise BadParameter(message, parameter=name) from error


def format_example(entry: Entry, parameter: str | None = None) -> str:
    """Return the end of an error message: a built-in environment's shortest example that has ``parameter``."""
    if entry.kind != "environment" or not entry.built_in or not hasattr(entry.target, "examples"):
        return ""
    example = min(entry.target.examples, key=lambda values: (parameter not in values, len(repr(values))))
    return f". For example: {entry.name}({', '.join(f'{name}={value!r}' for name, value in example.items())})"


def _describe_unknown(entry: Entry, name: str, accepted: list[str]) -> BadParameter:
    advice = f"It has: {', '.join(accepted) or 'none'}."
    if name in read_signature(entry.target).parameters.keys() - {"problem", "streams"}:
        advice = f"Write it after a star, as in __init__(self, ..., *, {name}): parameters are keyword-only."
        if entry.kind == "environment" and inspect.isfunction(entry.target):
            advice += f" {FUNCTION_REMEDY}."
    message = f"{entry.kind} '{entry.name}' has no parameter '{name}'.{did_you_mean(name, accepted)} {advice}"
    return BadParameter(message, parameter=name)


def _store_default(entry: Entry, parameter: inspect.Parameter) -> Typed:
    if entry.built_in:
        return Typed(to_plain_data(parameter.default))
    with _locate_errors(entry, parameter.name):
        if isinstance(parameter.default, Iterator):
            raise ValueError("its default is an iterator, which can be read only once: use a tuple")
        return _mark_outer_list(split_value(parameter.default, _refer_to_default))


def _refer_to_default(code: Code) -> Reference:
    """Name a function or class in a default. The name is never looked up, because the constructor has the default."""
    return Reference(_DEFAULT_MARKER, code.__name__)


def _is_default(entry: Entry, parameter: inspect.Parameter, value: Typed) -> bool:
    """Return whether a value is the constructor's present default."""
    if isinstance(parameter.default, Iterator):
        return False
    with suppress(BadParameter, TypeError):  # a default that cannot be stored equals no stored value
        default = _store_default(entry, parameter) if value.form else Typed(to_plain_data(parameter.default))
        return value.form == default.form and bool(to_json_data(value.data) == to_json_data(default.data))
    return False


def make_arguments(entry: Entry, parameters: Mapping[str, Typed]) -> dict[str, Any]:
    """Return the keyword arguments for one call of the constructor. A user's class gets new objects each time."""
    arguments = {}
    for name, parameter in read_parameters(entry.target).items():
        value = parameters.get(name)
        if value is None:
            if isinstance(parameter.default, list | dict | set | np.ndarray):
                arguments[name] = copy_value(parameter.default)
        elif _refers_to_default_code(value) and _is_default(entry, parameter, value):
            arguments[name] = copy_value(parameter.default)
        else:
            arguments[name] = restore_value(entry, name, value)
    return arguments


def _refers_to_default_code(value: Typed) -> bool:
    if value.form is None:
        return False
    return any(reference.module == _DEFAULT_MARKER for reference in list_references(value.form))


def restore_value(entry: Entry, name: str, value: Typed) -> Any:
    """Return a stored parameter as its constructor gets it."""
    restored = value.data
    if not entry.built_in:
        with _locate_errors(entry, name):
            restored = join_value(*value)
    if value.form is None and isinstance(restored, list):
        return tuple(restored)
    return restored


def outline_value(value: object) -> Any:
    """Return the data that a user's class would store for a value; a text if it cannot be stored."""
    try:
        return split_value(value).data
    except ValueError:  # reported when the value is used as a parameter
        return type(value).__name__


@contextmanager
def _locate_errors(entry: Entry, name: str) -> Iterator[None]:
    """Prefix errors about a value with the names of the class and the parameter."""
    try:
        yield
    except (ValueError, TypeError, LookupError, OverflowError) as error:
        raise BadParameter(f"{entry.kind} '{entry.name}': {name}: {error}", parameter=name) from error
