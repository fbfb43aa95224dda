"""The compiler of one plain class: its methods as machine code, with all the functions that they call."""

from __future__ import annotations

import inspect
import logging
import random
import sys
import warnings
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import partial
from types import FunctionType, MemberDescriptorType
from typing import Any, TypeVar, cast

import numpy as np
from numba import types
from numba.core import ir
from numba.core.compiler_lock import global_compiler_lock
from numba.core.errors import NumbaError
from numba.core.registry import cpu_target

from .kinds import BOOL, INT, NUMBERS, OBJECT, Kind, join, normalise, strip_none, substitute
from .memory import store
from .numpy_c import check_interface
from .records import SIMPLE_KINDS, Field, Layout, Records
from .refusal import Location, NotCompilable
from .rules.containers import fit
from .source import find_definition
from .statements import rewrite_function
from .subset import LISTED_ON, OPERATIONS, NeedsWiderKind, apply, describe_unlisted, unwrap
from .terms import (
    Term,
    as_address,
    as_term,
    call,
    call_by_address,
    in_order,
    is_constant,
    make_dispatcher,
    make_intrinsic,
)

T = TypeVar("T")

_log = logging.getLogger(__name__)

NUMPY_GENERATOR = "np.random"  # fields of a `Scope`
PYTHON_GENERATOR = "random"
_LIBRARIES = {*sys.stdlib_module_names, "numpy", "scipy", "pandas", "sklearn", "torch", "cvxpy", "networkx", "numba"}
_MAX_WIDENINGS = 30  # a list that holds itself would widen for ever


class Scope:
    """The hidden first argument of all compiled functions: the globals that are no constants, as attributes."""

    def __init__(self, values: Mapping[str, object]) -> None:
        vars(self).update(values)


class ClassCompiler:
    """Compiles functions on demand, for the kinds of their arguments.

    Args:
        examples: Objects of the plain classes, both new and after some rounds in Python.
        sources: Texts of files that this process may lack, by name.

    Attributes:
        records: The layouts of all classes.
        scope_kind: The kind of a `Scope`.
        shared: The values of the globals in a `Scope`, other than the global generators.
    """

    def __init__(self, examples: Iterable[object], sources: Mapping[str, str]) -> None:
        check_interface()
        self.records = Records(examples)
        self.scope_kind = self.records.find_object_kind(Scope)
        self.shared: dict[str, object] = {}
        self._sources = sources

        self._entries: dict[Hashable, Callable[[], object]] = {}
        self._kernels: dict[Hashable, object] = {}
        self._members: dict[Hashable, object] = {}  # of classes
        self._guards: list[tuple[Callable[[], object], object]] = []
        self._functions: dict[object, Any] = {}  # a dispatcher or a refusal, by function and kinds of arguments
        self._refusals: dict[int, NotCompilable] = {}  # by operation
        self._locations: list[Location | None] = [None]  # by operation
        self._running = np.zeros(1, dtype=np.int64)  # the operation that compiled code has reached
        self._widenings: list[tuple[str, Kind, Kind]] = []
        self._has_wider_fields = False

    def add_entries(self, entries: Mapping[Hashable, Callable[[], object]]) -> bool:
        """Compile the methods that the engine calls, and return whether the layout of some record has changed.

        Args:
            entries: Functions that compile a method each, by a key for the method and the kinds of its arguments.
        """
        if entries.keys() <= self._entries.keys():
            return False

        size = self.records.count_bytes()
        with global_compiler_lock, warnings.catch_warnings(action="ignore"):
            cpu_target.target_context.refresh()
            earlier, self._entries = self._entries, {}  # a refusal may leave earlier methods uncompiled
            self._settle([*earlier.values(), *entries.values()])
            self._entries = {**earlier, **entries}
        return self.records.count_bytes() != size

    def _settle(self, entries: Sequence[Callable[[], object]]) -> None:
        """Compile all methods until no kind widens. A method may show the kind that an earlier method has lacked."""
        for _ in range(_MAX_WIDENINGS):
            n_widenings = len(self._widenings)
            refusals = []
            for compile_method in entries:
                try:
                    compile_method()
                except NotCompilable as refusal:
                    refusals.append(refusal)

            if self._has_wider_fields:
                self._functions.clear()
                self._kernels.clear()
                self._has_wider_fields = False
            elif len(self._widenings) > n_widenings:
                self._functions = {key: f for key, f in self._functions.items() if not isinstance(f, NotCompilable)}
            elif refusals:
                raise refusals[0]
            else:
                return
        raise NotCompilable("the types of its attributes do not settle: give each attribute one type")

    def build_once(self, build: Callable[..., T], *arguments: Hashable) -> T:
        """Return ``build(self, *arguments)``, such as a kernel around a method, which holds until a kind widens."""
        key = (build, *arguments)
        if key not in self._kernels:
            self._kernels[key] = build(self, *arguments)
        return cast(T, self._kernels[key])

    def fits(self, examples: Iterable[object]) -> bool:
        """Return whether other examples would give the same records, as the cells of a sweep mostly do."""
        return self.records.have_same_kinds([*examples, *self.shared.values()])

    def watch(self, read: Callable[[], T]) -> T:
        """Return a value on which the machine code depends, such as a method or a global, and remember it."""
        self._guards.append((read, value := read()))
        return value

    def is_current(self) -> bool:
        """Return whether all methods, helpers and globals are still those that were compiled."""
        return all(_is_unchanged(read(), value) for read, value in self._guards)

    def leave(self) -> Term:
        """Return the term that marks the end of a call by the engine."""
        return self._mark_operation(0)

    def _mark_operation(self, number: int) -> Term:
        return call(store, as_address(self._running.ctypes.data), INT, number)

    def take_stop(self) -> Location | None:
        """Return the line at which this compiler's code has stopped since the last call, if it has."""
        location = self._locations[int(self._running[0])]
        self._running[0] = 0
        return location

    def add_operation(self, rule: Callable[..., Term], location: Location, variables: Sequence[str]) -> Any:
        """Return the intrinsic of one operation in a user's code.

        numba tries an operation with provisional types, so a refusal only counts if it is the last answer.

        Args:
            rule: Returns the term of the operation.
            location: The operation's line.
            variables: The variables and attributes whose kinds the operation may widen.
        """
        number = len(self._locations)
        self._locations.append(location)

        def try_rule(*operands: Term) -> Term | None:
            self._refusals.pop(number, None)
            try:
                result = _require_wide_number(rule(*operands))
                return in_order(self._mark_operation(number), result)
            except NotCompilable as refusal:
                if isinstance(refusal, NeedsWiderKind):
                    self._widen(variables, refusal.old, refusal.new)
                self._refusals[number] = NotCompilable(refusal.reason, refusal.location or location)
            except NumbaError:
                _log.debug("numba refuses an operation at %s", location, exc_info=True)
                self._refusals[number] = NotCompilable(f"these types are not compiled: use what {LISTED_ON}", location)
            return None

        return make_intrinsic(try_rule)

    def _widen(self, variables: Sequence[str], old: Kind, new: Kind) -> None:
        for variable in variables:
            if (variable, old, new) not in self._widenings:
                self._widenings.append((variable, old, new))
            for layout in self.records.layouts:
                if variable in layout.fields:
                    self._change_field(layout, variable, substitute(layout.fields[variable].kind, old, new))

    def _change_field(self, layout: Layout, name: str, kind: Kind) -> None:
        if kind != layout.fields[name].kind:
            layout.set_field(name, kind)
            self._has_wider_fields = True

    def widen_variable(self, variable: str, value: Term) -> Term:
        """Give a new list or dict the kind that later operations on its variable need."""
        kind = value.kind
        for widened, old, new in self._widenings:
            if widened == variable:
                kind = substitute(kind, old, new)
        return fit(value, kind)

    def read_global(self, name: str, value: object, scope: Term) -> Term:
        """Read a global that is no constant, such as an array."""
        if isinstance(value, list | dict) and not value:
            raise NotCompilable(f"filling the global {name} is not compiled: keep it in self, or use log(t)")

        layout = self.records.get_layout(self.scope_kind)
        key = next((key for key, known in self.shared.items() if known is value), f"{name} {len(self.shared)}")
        if key not in layout.fields:
            try:
                layout.set_field(key, self.records.find_kind([value]))
            except NotCompilable as refusal:
                raise NotCompilable(f"in the global {name}, {refusal.reason}") from None
            self.shared[key] = value
        return layout.fields[key].read(scope)

    def find_scope_field(self, name: str) -> Field | None:
        """Return the field of a global generator, if the compiled code uses that generator."""
        return self.records.get_layout(self.scope_kind).fields.get(name)

    def read_attribute(self, name: str, scope: Term, owner: Term) -> Term:
        """Return ``owner.name``."""
        owner = unwrap(owner)
        if owner.family != OBJECT:
            return apply(f"{owner.family}.{name}", owner)

        layout = self.records.get_layout(owner.kind)
        member = self._find_member(layout.cls, name)
        if isinstance(member, property):
            return self.call_function(member.fget, scope, owner)
        _require_plain_attribute(name, member)
        return self.records.find_field(layout, name).read(owner)

    def write_attribute(self, name: str, value: Term, owner: Term) -> Term:
        """Return ``owner.name = value``."""
        owner = unwrap(owner)
        layout = self.records.get_layout(owner.kind) if owner.family == OBJECT else None
        if layout is None or inspect.isfunction(layout.cls.__setattr__):
            raise NotCompilable(f"setting {name} of this object is not compiled: keep the value in self")
        _require_plain_attribute(name, self._find_member(layout.cls, name))

        kind = join([self.records.find_field(layout, name).kind, value.kind])
        self._change_field(layout, name, kind)
        return layout.fields[name].write(owner, value)

    def call_method(
        self, name: str, after: type | None, scope: Term, owner: Term, /, *arguments: Term, **keywords: Term
    ) -> Term:
        """Return ``owner.name(...)``. For ``super()``, the search for the method starts ``after`` a class."""
        owner = unwrap(owner)
        if owner.family != OBJECT:
            return apply(f"{owner.family}.{name}()", owner, *arguments, **keywords)

        layout = self.records.get_layout(owner.kind)
        member = self._find_member(layout.cls, name, after)
        layout.methods.add(name)
        if isinstance(member, staticmethod):
            return self.call_function(member.__func__, scope, *arguments, **keywords)
        if not inspect.isfunction(member):
            raise NotCompilable(f"the call of {name} is not compiled: make {name} an ordinary method")
        if member in OPERATIONS:
            return apply(member, self.read_attribute("n_arms", scope, owner), *arguments, **keywords)
        return self.call_function(member, scope, owner, *arguments, **keywords)

    def _find_member(self, cls: type, name: str, after: type | None = None) -> object:
        bases = cls.__mro__[cls.__mro__.index(after) + 1 :] if after else cls.__mro__
        if (bases, name) not in self._members:
            self._members[bases, name] = self.watch(
                lambda: next((vars(b)[name] for b in bases if name in vars(b)), None)
            )
        return self._members[bases, name]

    def call_function(self, function: Any, scope: Term, /, *arguments: Term, **keywords: Term) -> Term:
        """Call a listed function, a function of a global generator, or a function of the user."""
        generator = getattr(function, "__self__", None)
        for name, draw in ((NUMPY_GENERATOR, np.random.random), (PYTHON_GENERATOR, random.random)):
            if generator is getattr(draw, "__self__", draw):
                layout = self.records.get_layout(self.scope_kind)
                if name not in layout.fields:
                    layout.set_field(name, SIMPLE_KINDS[type(generator)])
                source = layout.fields[name].read(scope)
                return self.call_method(function.__name__, None, scope, source, *arguments, **keywords)

        if isinstance(function, Hashable) and function in OPERATIONS:
            return apply(function, *arguments, **keywords)
        if not isinstance(function, FunctionType) or str(function.__module__).partition(".")[0] in _LIBRARIES:
            name = getattr(function, "__name__", type(function).__name__)
            raise NotCompilable(describe_unlisted(getattr(function, "__qualname__", name)))

        operands = [scope, *_bind_arguments(function, arguments, keywords)]
        key = (function, *(operand.kind for operand in operands))
        if key not in self._functions:
            self._functions[key] = NotCompilable("recursion is not compiled: write a loop")
            self._functions[key] = self._compile(function, key[1:])
        if isinstance(compiled := self._functions[key], NotCompilable):
            raise compiled
        return call_by_address(compiled, operands)

    def _compile(self, function: FunctionType, kinds: tuple[Kind, ...]) -> Any:
        """Return the dispatcher of a user's function, or the refusal."""
        for part in ("__code__", "__defaults__", "__kwdefaults__"):
            self.watch(partial(getattr, function, part))
        code = function.__code__
        first_operation = len(self._locations)
        try:
            rewritten = rewrite_function(self, function, find_definition(code, self._sources), kinds[1:])
        except NotCompilable as refusal:
            return refusal

        own_operations = range(first_operation, len(self._locations))
        dispatcher = make_dispatcher(rewritten)
        try:
            dispatcher.compile(kinds)
        except Exception as error:  # numba fails in many ways
            _log.debug("numba refuses %s", code.co_qualname, exc_info=True)
            line = getattr(getattr(error, "loc", None), "line", None) or code.co_firstlineno
            reason = "a variable or result whose type differs between branches is not compiled: give it one type"
            unexplained = NotCompilable(reason, Location(code.co_filename, line, code.co_name))
            return next((self._refusals[number] for number in own_operations if number in self._refusals), unexplained)

        if line := _find_widened_bool(dispatcher.overloads[kinds].type_annotation):
            reason = "a variable that is a bool at times and a number at others is not compiled: convert it with int()"
            return NotCompilable(reason, Location(code.co_filename, line, code.co_name))
        return dispatcher


def _find_widened_bool(inferred: Any) -> int | None:
    """Return a line where numba merges a bool into a number. In Python, that may be NumPy's bool, whose + is "or"."""
    for block in getattr(inferred, "blocks", {}).values():  # code from the disk has no operation, and no blocks
        for step in block.find_insts(ir.Assign):
            if isinstance(step.value, ir.Var):
                source, target = (normalise(strip_none(inferred.typemap[x.name])) for x in (step.value, step.target))
                if source == BOOL != target:
                    return step.loc.line
    return None


def _bind_arguments(function: FunctionType, arguments: Sequence[Term], keywords: Mapping[str, Term]) -> list[Term]:
    """Return a term for each parameter of a function."""
    signature = inspect.signature(function, follow_wrapped=False)
    location = Location(function.__code__.co_filename, function.__code__.co_firstlineno, function.__code__.co_name)
    if function.__code__.co_flags & (inspect.CO_VARARGS | inspect.CO_VARKEYWORDS):
        raise NotCompilable(
            "*args and **kwargs are not compiled: name the parameters, or remove the decorator", location
        )
    try:
        bound = signature.bind(*arguments, **keywords)
    except TypeError as error:
        raise NotCompilable(f"the call of {function.__name__} would fail, so correct it: {error}") from None

    bound.apply_defaults()
    for name, value in bound.arguments.items():
        if not isinstance(value, Term) and not is_constant(value):
            raise NotCompilable(f"the default of {name} is not compiled: use a number, a text or None", location)
    return [as_term(value) for value in bound.arguments.values()]


def _require_wide_number(result: Term) -> Term:
    """Refuse a single narrow number, which would lose its type in a variable that also holds an int."""
    if isinstance(result.kind, types.Number) and result.kind not in NUMBERS:
        raise NotCompilable(f"a single number of type {result.kind} is not compiled: give the array dtype=int")
    return result


def _require_plain_attribute(name: str, member: object) -> None:
    if hasattr(member, "__get__") and not isinstance(member, MemberDescriptorType):
        raise NotCompilable(f"this use of the {type(member).__name__} {name} is not compiled: use a plain attribute")


def _is_unchanged(now: object, before: object) -> bool:
    return now is before or (is_constant(before) and type(now) is type(before) and repr(now) == repr(before))
