"""The compiler of one plain class: its methods as machine code, with all the functions that they call."""

import inspect
import logging
import random
import sys
import warnings
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import cached_property, partial
from types import BuiltinMethodType, FunctionType, MemberDescriptorType, MethodType
from typing import Any, cast

import numpy as np
from numba.core.compiler_lock import global_compiler_lock
from numba.core.registry import cpu_target

from ..fast_paths import is_built_in
from ..problem import Problem
from ..system.signatures import read_signature
from . import allocation  # noqa: F401 - it registers
from .callback import BUILT_INS, perform
from .cases import by_cases
from .kinds import NONE, OBJECT, UNKNOWN, Kind, is_container, join, list_parts, strip_none, substitute
from .numpy_c import check_interface
from .operations import Operations
from .origins import ANY_ORIGIN, Flows
from .pure_functions import is_distribution, is_pure_function
from .records import SIMPLE_KINDS, Field, Layout, Records
from .refusal import Location, NeedsWiderKind, NotCompilable
from .rewriter import DISPLAYS, INNER_CONTAINERS, name_variable
from .rules.containers import fit
from .source import find_definition
from .statements import rewrite_function
from .subset import OPERATIONS, REMEDIES, UNEXPECTED_NONE, apply, describe_obstacle, describe_unlisted, unwrap
from .terms import NOTHING, Term, as_term, call_by_address, is_constant, make_dispatcher, stop
from .unions import UnionPipeline

_log = logging.getLogger(__name__)

NUMPY_GENERATOR = "np.random"  # fields of a `Scope`
PYTHON_GENERATOR = "random"
_NUMPY_GLOBAL = np.random.random.__self__  # type: ignore[attr-defined]  # the owner of the module's functions
_PYTHON_GLOBAL = random.random.__self__  # type: ignore[attr-defined]  # likewise
_LIBRARIES = {*sys.stdlib_module_names, "numpy", "scipy", "pandas", "sklearn", "torch", "cvxpy", "networkx", "numba"}
_NO_MEMBER = object()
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
        operations: The operations in the compiled functions.
        flows: The assignments in these functions.
    """

    def __init__(self, examples: Iterable[object], sources: Mapping[str, str]) -> None:
        check_interface()
        self.records = Records(examples)
        self.scope_kind = self.records.find_object_kind(Scope)
        self.shared: dict[str, object] = {}
        self.operations = Operations()
        self.flows: Flows = self.records.flows
        self._sources = sources

        self._entries: dict[Hashable, Callable[[], object]] = {}
        self._kernels: dict[Hashable, object] = {}
        self._members: dict[Hashable, object] = {}  # of classes
        self._guards: list[tuple[Callable[[], object], object]] = []
        self._guards_of_data: list[tuple[Callable[[], object], object]] = []
        self._functions: dict[object, Any] = {}  # a dispatcher or a refusal, by function and kinds of arguments
        self._failed_operations: list[int] = []  # of the functions that have a refusal
        self._widenings: list[tuple[str, Kind, Kind]] = []
        self._version = 0  # counts how often all functions were dropped
        self._is_outdated = False  # whether all functions must be compiled again

    def add_entries(self, entries: Mapping[Hashable, Callable[[], object]]) -> bool:
        """Compile the methods that the engine calls, and return whether earlier code or records are outdated.

        Args:
            entries: Functions that compile a method each, by a key for the method and the kinds of its arguments.
        """
        if entries.keys() <= self._entries.keys() and not self._is_outdated:
            return False

        version = self._version
        size = self.records.count_bytes()
        with global_compiler_lock, warnings.catch_warnings(action="ignore"):
            cpu_target.target_context.refresh()
            earlier, self._entries = self._entries, {}  # a refusal may leave earlier methods uncompiled
            self._settle([*earlier.values(), *entries.values()])
            self._entries = {**earlier, **entries}
        return self._version != version or self.records.count_bytes() != size

    def _settle(self, entries: Sequence[Callable[[], object]]) -> None:
        """Compile all methods until no kind widens. A method may show the kind that an earlier method has lacked."""
        for _ in range(_MAX_WIDENINGS):
            if self._is_outdated:
                self._drop_functions()
            n_widenings = len(self._widenings)
            refusals = []
            for compile_method in entries:
                try:
                    compile_method()
                except NotCompilable as refusal:
                    refusals.append(refusal)

            self._is_outdated |= self.flows.is_trust_broken()
            if self._is_outdated or len(self._widenings) > n_widenings:
                self._drop_refusals()
                continue
            if not refusals:
                return

            # The container may be an attribute under another name, as in ``for rewards in self.rewards``.
            for request in refusals:
                if isinstance(request, NeedsWiderKind):
                    self._widen_fields(None, request.old, request.new)
            if not self._is_outdated:
                raise refusals[0]
        raise NotCompilable("the types of its attributes do not settle: give each attribute one type")

    def _drop_functions(self) -> None:
        self._functions.clear()
        self._kernels.clear()
        self.operations.forget_refusals(range(len(self.operations)))
        self.flows.forget_trust()
        self._version += 1
        self._is_outdated = False

    def _drop_refusals(self) -> None:
        self._functions = {key: f for key, f in self._functions.items() if not isinstance(f, NotCompilable)}
        self.operations.forget_refusals(self._failed_operations)
        self._failed_operations.clear()

    def outdate_code(self) -> None:
        """Make the next call of `add_entries` compile all methods again."""
        self._is_outdated = True

    def build_once[T](self, build: Callable[..., T], *arguments: Hashable) -> T:
        """Return ``build(self, *arguments)``, such as a kernel around a method, which holds until a kind widens."""
        key = (build, *arguments)
        if key not in self._kernels:
            self._kernels[key] = build(self, *arguments)
        return cast(T, self._kernels[key])

    def fits(self, examples: Iterable[object]) -> bool:
        """Return whether other examples would give the same records, as the cells of a sweep mostly do."""
        return self.records.have_same_kinds([*examples, *self.shared.values()])

    def watch[T](self, read: Callable[[], T]) -> T:
        """Return a value on which the machine code depends, such as a method or a global, and remember it."""
        value = read()
        self._guards.append((read, value))
        if not _is_from_library(value):
            self._guards_of_data.append((read, value))
        return value

    def is_current(self) -> bool:
        """Return whether all methods, helpers and globals are still those that were compiled."""
        return all(_is_unchanged(read(), value) for read, value in self._guards)

    def has_same_data(self) -> bool:
        """Like `is_current`, and quicker, for the globals and class attributes other than methods and libraries."""
        return all(_is_unchanged(read(), value) for read, value in self._guards_of_data)

    def add_operation(self, rule: Callable[..., Term], location: Location, variables: Sequence[str]) -> Any:
        """Return the intrinsic of one operation, which may widen the containers in some variables and attributes."""
        return self.operations.add(rule, location, lambda request: self._widen(variables, request.old, request.new))

    def _widen(self, variables: Sequence[str], old: Kind, new: Kind) -> None:
        for variable in variables:
            if (variable, old, new) not in self._widenings:
                self._widenings.append((variable, old, new))
            self._widen_fields(variable, old, new)

        if is_container(old) and is_container(new):  # as when [[] for _ in arms] gets a float in an inner list
            for inner in zip(list_parts(old), list_parts(new), strict=False):
                if is_container(inner[0]) and inner[0] != inner[1]:
                    self._widen([INNER_CONTAINERS], inner[0], strip_none(inner[1]))

    def _widen_fields(self, name: str | None, old: Kind, new: Kind) -> None:
        """Replace a kind in the attributes of a name, or in all attributes."""
        for layout in self.records.layouts:
            for own_name, field in list(layout.fields.items()):
                if name in (None, own_name):
                    self._change_field(layout, own_name, substitute(field.kind, old, new))

    def _change_field(self, layout: Layout, name: str, kind: Kind) -> None:
        if kind != layout.fields[name].kind:
            layout.set_field(name, kind)
            self._is_outdated = True

    def widen_variable(self, variable: str, value: Term) -> Term:
        """Give a new list or dict the kind that later operations on its variable need."""
        kind = value.kind
        for widened, old, new in self._widenings:
            if widened == variable:
                kind = substitute(kind, old, new)
        return fit(value, kind)

    def read_global(self, name: str, value: object, scope: Term) -> Term:
        """Read a global that is no constant, such as an array."""
        if isinstance(value, list | dict | set) and not value:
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

    def read_attribute(self, name: str, scope: Term, owner: Term, *, allows_property: bool = True) -> Term:
        """Return ``owner.name``. A property may draw or change the state, so the caller can forbid it."""
        return by_cases(partial(self._read_attribute, name, allows_property), scope, owner)

    def _read_attribute(self, name: str, allows_property: bool, scope: Term, owner: Term) -> Term:
        if unwrap(owner).family != OBJECT:
            return apply(f"{unwrap(owner).family}.{name}", owner)

        owner = unwrap(owner)
        layout = self.records.get_layout(owner.kind)
        member = self._find_member(layout.cls, name)
        if isinstance(member, property):
            if not allows_property:
                raise NotCompilable(f"the property {name} is not compiled here: assign it to a variable first")
            self.flows.add(name, ANY_ORIGIN)
            return self.call_function(member.fget, scope, owner)
        _require_plain_attribute(name, member)
        return self.records.find_field(layout, name).read(owner)

    def write_attribute(self, name: str, value: Term, owner: Term) -> Term:
        """Return ``owner.name = value``."""
        self.flows.add(name, value.list_sources())
        return by_cases(partial(self._write_attribute, name), owner, value, n_split=1)

    def _write_attribute(self, name: str, owner: Term, value: Term) -> Term:
        owner = unwrap(owner)
        if owner.kind == UNKNOWN:
            return stop(UNEXPECTED_NONE)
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

        def call_on(owner: Term, scope: Term, *given: Term) -> Term:
            named = dict(zip(keywords, given[len(arguments) :], strict=True))
            return self._call_method(name, after, scope, owner, given[: len(arguments)], named)

        return by_cases(call_on, owner, scope, *arguments, *keywords.values(), n_split=1)

    def _call_method(
        self,
        name: str,
        after: type | None,
        scope: Term,
        owner: Term,
        arguments: Sequence[Term],
        keywords: Mapping[str, Term],
    ) -> Term:
        if unwrap(owner).family != OBJECT:
            return perform(f"{unwrap(owner).family}.{name}()", owner, *arguments, **keywords)

        owner = unwrap(owner)
        layout = self.records.get_layout(owner.kind)
        member = self._find_member(layout.cls, name, after)
        if layout.cls is Problem and not inspect.isfunction(member):
            argument = {"graph_at": "adjacency", "adjacency_at": "adjacency", "absent": "absent"}.get(name)
            remedy = f"let the method take the argument {argument}" if argument else "leave out compiled=True"
            raise NotCompilable(f"the call of problem.{name} is not compiled: {remedy}")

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
            read = partial(_look_up_member, bases, name)
            member = self._members[bases, name] = read()
            if member is _NO_MEMBER or hasattr(member, "__get__"):  # a method, or an attribute of the objects
                self._guards.append((read, member))
            else:
                self.watch(read)
        return self._members[bases, name]

    def call_function(self, function: Any, scope: Term, /, *arguments: Term, **keywords: Term) -> Term:
        """Call a listed function, a function of a global generator, or a function of the user."""
        owner = getattr(function, "__self__", None)
        if owner is _NUMPY_GLOBAL or owner is _PYTHON_GLOBAL:
            generator = self._read_global_generator(owner, scope)
            return self.call_method(function.__name__, None, scope, generator, *arguments, **keywords)
        if is_distribution(owner) and function.__name__ == "rvs" and keywords.get("random_state", NOTHING).kind == NONE:
            if self.watch(lambda: owner.random_state) is not _NUMPY_GLOBAL:  # type: ignore[union-attr]  # not None
                raise NotCompilable("a distribution with a generator of its own is not compiled: pass random_state")
            keywords["random_state"] = self._read_global_generator(_NUMPY_GLOBAL, scope)

        if isinstance(function, Hashable) and (
            function in OPERATIONS or function in BUILT_INS or is_pure_function(function)
        ):
            return perform(function, *arguments, **keywords)
        is_known_obstacle = is_built_in(function) and function.__name__ in REMEDIES  # an attempt would take seconds
        if not isinstance(function, FunctionType) or _is_from_library(function) or is_known_obstacle:
            name = getattr(function, "__name__", type(function).__name__)
            raise NotCompilable(describe_unlisted(getattr(function, "__qualname__", name)))

        with self.operations.enter_function(function) as engine_call:
            bound = _bind_arguments(function, arguments, keywords)
            for name, argument in bound.items():
                variable = name_variable(function.__code__, name)
                self.flows.add(variable, argument.list_sources())
                if argument.is_new:
                    bound[name] = self.widen_variable(variable, argument)

            operands = [scope, *bound.values()]
            kinds = tuple(operand.kind for operand in operands)
            key = (function, kinds, str(engine_call))  # each call of the engine stops at its own line
            if key not in self._functions:
                self._functions[key] = NotCompilable("recursion is not compiled: write a loop")
                self._functions[key] = self._compile(function, kinds)
            if isinstance(compiled := self._functions[key], NotCompilable):
                raise compiled
        return call_by_address(compiled, operands)

    def _read_global_generator(self, generator: object, scope: Term) -> Term:
        name = NUMPY_GENERATOR if generator is _NUMPY_GLOBAL else PYTHON_GENERATOR
        layout = self.records.get_layout(self.scope_kind)
        if name not in layout.fields:
            layout.set_field(name, SIMPLE_KINDS[type(generator)])
        return layout.fields[name].read(scope)

    def _compile(self, function: FunctionType, kinds: tuple[Kind, ...]) -> Any:
        """Return the dispatcher of a user's function, or the refusal."""
        for part in ("__code__", "__defaults__", "__kwdefaults__"):
            self._guards.append((partial(getattr, function, part), getattr(function, part)))
        code = function.__code__
        first_operation = len(self.operations)
        try:
            rewritten = rewrite_function(self, function, find_definition(code, self._sources), kinds[1:])
        except NotCompilable as refusal:
            return refusal

        own_operations = range(first_operation, len(self.operations))
        dispatcher = make_dispatcher(rewritten)
        merged: list[tuple[Kind, Kind]] = []
        dispatcher._compiler.pipeline_class = partial(UnionPipeline, merged)
        try:
            dispatcher.compile(kinds)
        except Exception as error:  # numba fails in many ways
            _log.debug("numba refuses %s", code.co_qualname, exc_info=True)
            self._failed_operations += own_operations
            if request := self.operations.find_widening(own_operations):
                return request

            line = getattr(getattr(error, "loc", None), "line", None) or code.co_firstlineno
            reason = "a variable or result whose type differs between branches is not compiled: give it one type"
            for old, new in merged:  # as for ``return []`` beside ``return [arm]``
                self._widen([name_variable(code, DISPLAYS)], old, new)
            failure = NeedsWiderKind(reason, *merged[0]) if merged else NotCompilable(reason)
            return failure.locate(Location(code.co_filename, line, code.co_name))
        return dispatcher


def _bind_arguments(function: FunctionType, arguments: Sequence[Term], keywords: Mapping[str, Term]) -> dict[str, Term]:
    """Return a term for each parameter of a function, other than ``*args`` and ``**kwargs``, which must stay empty."""
    signature = read_signature(function, follow_wrapped=False)
    location = Location(function.__code__.co_filename, function.__code__.co_firstlineno, function.__code__.co_name)
    try:
        bound = signature.bind(*arguments, **keywords)
    except TypeError as error:
        raise NotCompilable(f"the call of {function.__name__} would fail, so correct it: {error}") from None

    terms = {}
    for name, parameter in signature.parameters.items():
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            if name in bound.arguments:
                reason = (
                    "*args and **kwargs that get values are not compiled: name the parameters, or remove the decorator"
                )
                raise NotCompilable(reason, location)
        elif name in bound.arguments:
            terms[name] = bound.arguments[name]
        elif is_constant(parameter.default):
            terms[name] = as_term(parameter.default)
        else:
            raise NotCompilable(f"the default of {name} is not compiled: use a number, a text or None", location)
    return terms


def _is_from_library(value: object) -> bool:
    """Return whether a value is a module, or a function or class of Python or of a library."""
    if inspect.ismodule(value):
        return True
    module = str(getattr(value, "__module__", type(value).__module__))
    return callable(value) and module.partition(".")[0] in _LIBRARIES


def _look_up_member(bases: Sequence[type], name: str) -> object:
    return next((vars(base)[name] for base in bases if name in vars(base)), _NO_MEMBER)


def _require_plain_attribute(name: str, member: object) -> None:
    if isinstance(member, cached_property) and is_built_in(member.func):  # a constant, such as ``view.network``
        return
    if hasattr(member, "__get__") and not isinstance(member, MemberDescriptorType):
        remedy = None if inspect.isfunction(member) else "use a plain attribute"
        raise NotCompilable(describe_obstacle(f"this use of the {type(member).__name__} {name}", remedy))


def _is_unchanged(now: object, before: object) -> bool:
    if isinstance(before, BuiltinMethodType | MethodType):  # each look at ``np.add.at`` gives a new object
        return now == before
    return now is before or (is_constant(before) and type(now) is type(before) and repr(now) == repr(before))
