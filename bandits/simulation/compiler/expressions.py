"""Rewriting of expressions: each operation becomes the call of an intrinsic that applies a rule of the subset.

``self.count[arm] + 1`` becomes ``add((getitem((read_count((scope, self)), arm)),))``. Constants stay inside the
intrinsics. numba itself sees only variables, tuples, control flow and list comprehensions.
"""

from __future__ import annotations

import ast
import builtins
import inspect
import operator
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import count, pairwise
from types import FunctionType
from typing import Any, Protocol

import numpy as np

from .kinds import BOOL, NAMED, strip_none
from .refusal import Location, NotCompilable
from .rules.containers import build_list, iterate, pick_by_key
from .rules.indexing import ELLIPSIS
from .subset import LISTED_ON, apply
from .terms import NOTHING, Term, as_term, convert, is_constant, mark_new, tag

Operand = ast.expr | Term  # rewritten code, or a constant

SCOPE = ast.Name("scope·", ast.Load())  # generated names end in a dot, so that they differ from the user's
OPERATORS: dict[type, str] = {
    ast.Add: "add", ast.Sub: "sub", ast.Mult: "mul", ast.Div: "truediv", ast.FloorDiv: "floordiv", ast.Mod: "mod",
    ast.Pow: "pow", ast.MatMult: "matmul", ast.BitAnd: "and_", ast.BitOr: "or_", ast.BitXor: "xor",
    ast.LShift: "lshift", ast.RShift: "rshift", ast.USub: "neg", ast.UAdd: "pos", ast.Invert: "invert", ast.Eq: "eq",
    ast.NotEq: "ne", ast.Lt: "lt", ast.LtE: "le", ast.Gt: "gt", ast.GtE: "ge", ast.Is: "is_", ast.IsNot: "is_",
}  # fmt: skip  # a table
_REMEDIES: dict[type, str] = {
    **dict.fromkeys([ast.Import, ast.ImportFrom], "import at the top of the file"),
    **dict.fromkeys([ast.Global, ast.Nonlocal, ast.Yield, ast.YieldFrom], "keep the state in attributes"),
    **dict.fromkeys([ast.Lambda, ast.FunctionDef], "write a method"),
    **dict.fromkeys([ast.Set, ast.SetComp], "use a list, or an array of bool"),
    **dict.fromkeys([ast.Try, ast.Match], "test the condition with if"),
    ast.GeneratorExp: "use a list comprehension",
    ast.NamedExpr: "assign in a statement of its own",
    ast.Starred: "name each item",
}
_CONSUMERS = (sum, min, max, any, all, list, dict, sorted, enumerate, zip)
_ITERATORS = (enumerate, zip, reversed)
_UNRESOLVED: Any = object()


class Host(Protocol):
    """The methods of `ClassCompiler` that a rewriter uses."""

    def watch(self, read: Callable[[], Any]) -> Any:
        """Read a value on which the code depends."""

    def add_operation(self, rule: Callable[..., Term], location: Location, variables: Sequence[str]) -> object:
        """Return the intrinsic of a rule."""

    def widen_variable(self, variable: str, value: Term) -> Term:
        """Return a new list or dict for a variable."""

    def read_global(self, name: str, value: object, scope: Term) -> Term:
        """Return a global that is no constant."""

    def read_attribute(self, name: str, scope: Term, owner: Term) -> Term:
        """Return ``owner.name``."""

    def write_attribute(self, name: str, value: Term, owner: Term) -> Term:
        """Return ``owner.name = value``."""

    def call_method(self, name: str, after: type | None, scope: Term, owner: Term, /, *arguments: Term) -> Term:
        """Return ``owner.name(...)``."""

    def call_function(self, function: object, scope: Term, /, *arguments: Term) -> Term:
        """Return ``function(...)``."""


class ExpressionRewriter:
    """Rewrites the expressions of one function.

    Attributes:
        namespace: The globals of the rewritten function: its intrinsics.
        assigned: The variables that have a value on every path to the current statement.
        doubtful: The variables that are read where they may have no value.
        always_none: The parameters that are None, such as ``observations`` without a graph.
    """

    def __init__(self, compiler: Host, function: FunctionType) -> None:
        self.compiler = compiler
        self.namespace: dict[str, Any] = {"__name__": __name__}
        self.assigned: set[str] = set()
        self.doubtful: set[str] = set()
        self.always_none: set[str] = set()
        self._function = function
        self._code = function.__code__
        self._renamed: dict[str, str] = {}  # the variables of the enclosing comprehensions
        self._new_containers: list[Operand] = []
        self._counter = count()

    def refuse(self, node: ast.expr | ast.stmt, remedy: str | None = None) -> NotCompilable:
        """Return the refusal of a piece of syntax."""
        text = ast.unparse(node).partition("\n")[0]
        remedy = remedy or _REMEDIES.get(type(node), f"use what {LISTED_ON}")
        return NotCompilable(f"`{text:.60}` is not compiled: {remedy}", self._locate(node))

    def _locate(self, node: ast.expr | ast.stmt) -> Location:
        return Location(self._code.co_filename, node.lineno, self._code.co_name)

    def make_name(self) -> str:
        """Return a new name."""
        return f"n{next(self._counter)}·"

    def operate(
        self,
        node: ast.expr | ast.stmt,
        rule: Callable[..., Term],
        *operands: Operand,
        keywords: Mapping[str, Operand] | None = None,
        widens: Sequence[ast.expr] = (),
    ) -> ast.expr:
        """Return the code that applies a rule. The operation may widen the containers in the original ``widens``."""
        named = keywords or {}
        everything = [*operands, *named.values()]

        def apply_rule(*variables: Term) -> Term:
            rest = iter(variables)
            terms = [x if isinstance(x, Term) else next(rest) for x in everything]
            terms = [mark_new(term) if self.is_new(x) else term for x, term in zip(everything, terms, strict=True)]
            return rule(*terms[: len(operands)], **dict(zip(named, terms[len(operands) :], strict=True)))

        name = self.make_name()
        self.namespace[name] = self.compiler.add_operation(
            apply_rule, self._locate(node), [*map(self.name_root, widens)]
        )
        packed = ast.Tuple([x for x in everything if not isinstance(x, Term)], ast.Load())
        return ast.copy_location(ast.Call(ast.Name(name, ast.Load()), [packed], []), node)

    def name_root(self, node: ast.expr) -> str:
        """Return the attribute or variable that holds a container, such as "rewards" for ``self.rewards[arm]``."""
        while isinstance(node, ast.Subscript):
            node = node.value
        if isinstance(node, ast.Attribute):
            return node.attr
        return f"{self._code.co_qualname} {getattr(node, 'id', '')}"

    def is_new(self, operand: Operand) -> bool:
        """Return whether an operand, if it is a list or dict, is one to which no other name refers."""
        return operand in self._new_containers

    def resolve(self, node: ast.expr) -> Any:
        """Return the value of a global, or of an attribute of a module or class, such as ``np.linalg.inv``."""
        if isinstance(node, ast.Attribute):
            owner = self.resolve(node.value)
            if inspect.ismodule(owner) or isinstance(owner, type | np.ufunc):
                return self.compiler.watch(partial(getattr, owner, node.attr, _UNRESOLVED))
        elif isinstance(node, ast.Name) and not self._is_variable(node.id):
            return self.compiler.watch(partial(_look_up, self._function, node.id))
        return _UNRESOLVED

    def _is_variable(self, name: str) -> bool:
        return name in self._renamed or name in self._code.co_varnames or name in self._code.co_cellvars

    def rewrite(self, node: ast.expr) -> Operand:
        """Rewrite an expression."""
        value = node.value if isinstance(node, ast.Constant) else self.resolve(node)
        if value is ...:
            return ELLIPSIS
        if is_constant(value):
            try:
                return as_term(value)
            except NotCompilable as refusal:
                raise NotCompilable(refusal.reason, self._locate(node)) from None
        if value is not _UNRESOLVED:
            return self.operate(node, partial(self.compiler.read_global, ast.unparse(node), value), SCOPE)

        result = self._rewrite_operation(node)
        if isinstance(node, ast.List | ast.ListComp | ast.Dict | ast.DictComp | ast.BinOp):
            self._new_containers.append(result)
        return result

    def rewrite_to_code(self, node: ast.expr) -> ast.expr:
        """Rewrite an expression whose value numba itself handles, as in an assignment."""
        return self.as_code(node, self.rewrite(node))

    def as_code(self, node: ast.expr, operand: Operand) -> ast.expr:
        """Return an operand as code."""
        return self.operate(node, as_term, operand) if isinstance(operand, Term) else operand

    def rewrite_test(self, node: ast.expr) -> ast.expr:
        """Rewrite an expression of which only the truth counts."""
        match node:  # Python's compiler drops the branch behind a constant, so that numba need not type that branch
            case ast.BoolOp(connective, values):
                return ast.BoolOp(connective, [self.rewrite_test(value) for value in values])
            case ast.Constant(value):
                return ast.Constant(bool(value))
            case ast.Name(name) if name in self.always_none:
                return ast.Constant(False)
            case ast.Compare(ast.Name(name), [ast.Is() | ast.IsNot()], [ast.Constant(None)]) if (
                name in self.always_none
            ):
                return ast.Constant(isinstance(node.ops[0], ast.Is))
        return self.operate(node, partial(apply, bool), self.rewrite(node))

    def rewrite_iterable(self, node: ast.expr) -> ast.expr:
        """Rewrite what a loop runs over."""
        return self.operate(node, iterate, self._rewrite_consumed(node))

    def _rewrite_consumed(self, node: ast.expr) -> Operand:
        """Rewrite an expression that may be an iterator. numba's iterators cannot outlive their function."""
        return self._rewrite_call(node) if isinstance(node, ast.Call) else self.rewrite(node)

    def _apply(self, node: ast.expr, operation: Callable[..., Any], *operands: ast.expr | None) -> ast.expr:
        return self.operate(node, partial(apply, operation), *(self.rewrite(x) if x else NOTHING for x in operands))

    def _rewrite_operation(self, node: ast.expr) -> Operand:
        match node:
            case ast.Name(name) if self._is_variable(name):
                return self._read_variable(node)
            case ast.Name():
                raise self.refuse(node, "define this name")
            case ast.Attribute(owner, name):
                return self.operate(node, partial(self.compiler.read_attribute, name), SCOPE, self.rewrite(owner))
            case ast.Subscript(container, index):
                return self._apply(node, operator.getitem, container, index)
            case ast.Slice(start, stop, step):
                return self._apply(node, slice, start, stop, step)
            case ast.Call(function) if _is_among(self.resolve(function), _ITERATORS):
                raise self.refuse(node, "put it into a loop, or into list()")
            case ast.Call():
                return self._rewrite_call(node)

            case ast.UnaryOp(ast.USub(), ast.Constant(int() | float() as number)):
                return self.rewrite(ast.copy_location(ast.Constant(-number), node))
            case ast.UnaryOp(ast.Not(), operand):
                return ast.UnaryOp(ast.Not(), self.rewrite_test(operand))
            case ast.UnaryOp(sign, operand):
                return self._apply(node, getattr(operator, OPERATORS[type(sign)]), operand)
            case ast.BinOp(left, symbol, right):
                return self._apply(node, getattr(operator, OPERATORS[type(symbol)]), left, right)
            case ast.Compare():
                return self._rewrite_comparison(node)
            case ast.BoolOp(connective, values):
                return ast.BoolOp(connective, [self.operate(x, _require_bool, self.rewrite(x)) for x in values])
            case ast.IfExp(test, if_true, if_false):
                return ast.IfExp(self.rewrite_test(test), self.rewrite_to_code(if_true), self.rewrite_to_code(if_false))

            case ast.Tuple(items):
                return self.operate(node, _build_tuple, *map(self.rewrite, items))
            case ast.List(items):
                return self.operate(node, build_list, *map(self.rewrite, items))
            case ast.Dict(keys, values) if all(keys):
                parts = [self.rewrite(part) for pair in zip(keys, values, strict=True) for part in pair if part]
                return self.operate(node, _build_dict, *parts)
            case ast.ListComp(item, loops):
                return self._rewrite_comprehension(item, loops)
            case ast.DictComp(key, value, loops):
                pair = ast.copy_location(ast.Tuple([key, value], ast.Load()), node)
                return self.operate(node, partial(apply, dict), self._rewrite_comprehension(pair, loops))
        raise self.refuse(node)

    def _read_variable(self, node: ast.Name) -> ast.expr:
        variable = ast.Name(self._renamed.get(node.id, node.id), ast.Load())
        if node.id in self._renamed or node.id in self.assigned:
            return variable
        self.doubtful.add(node.id)
        return self.operate(node, require_value, variable)

    def _rewrite_comparison(self, node: ast.Compare) -> ast.expr:
        if any(map(_has_call, node.comparators[:-1])):  # the middle is evaluated twice
            raise self.refuse(node, "assign the middle of the chain to a variable")

        tests = []
        for symbol, (left, right) in zip(node.ops, pairwise([node.left, *node.comparators]), strict=True):
            if isinstance(symbol, ast.In | ast.NotIn):
                test = self.operate(node, _test_membership, self.rewrite(left), self.rewrite(right))
            else:
                test = self._apply(node, getattr(operator, OPERATORS[type(symbol)]), left, right)
            tests.append(ast.UnaryOp(ast.Not(), test) if isinstance(symbol, ast.NotIn | ast.IsNot) else test)

        if len(tests) == 1:
            return tests[0]
        return ast.BoolOp(ast.And(), [self.operate(node, _require_bool, test) for test in tests])

    def _rewrite_comprehension(self, item: ast.expr, loops: Sequence[ast.comprehension]) -> ast.expr:
        enclosing = self._renamed.copy()
        rewritten = []
        for loop in loops:
            iterable = self.rewrite_iterable(loop.iter)
            target = self._rename_target(loop.target)
            rewritten.append(ast.comprehension(target, iterable, [self.rewrite_test(test) for test in loop.ifs], 0))

        comprehension = ast.ListComp(self.rewrite_to_code(item), rewritten)
        self._renamed = enclosing
        return comprehension

    def _rename_target(self, target: ast.expr) -> ast.expr:
        if isinstance(target, ast.Tuple):
            return ast.Tuple([self._rename_target(part) for part in target.elts], ast.Store())
        if not isinstance(target, ast.Name):
            raise self.refuse(target)
        self._renamed[target.id] = self.make_name()
        return ast.Name(self._renamed[target.id], ast.Store())

    def _rewrite_call(self, node: ast.Call) -> ast.expr:
        function = self.resolve(node.func)
        named = {keyword.arg: keyword.value for keyword in node.keywords if keyword.arg}
        if len(named) < len(node.keywords):
            raise self.refuse(node, "name each argument")

        key = named.pop("key", None) if _is_among(function, (max, min, sorted)) else None
        keywords = {name: self.rewrite(value) for name, value in named.items()}
        if key is not None:
            return self.operate(
                node, partial(pick_by_key, function), self._pair_with_keys(node, key), keywords=keywords
            )

        arguments = [self._rewrite_argument(function, argument) for argument in node.args]
        if function is not _UNRESOLVED:
            result = self.operate(
                node, partial(self.compiler.call_function, function), SCOPE, *arguments, keywords=keywords
            )
            if _is_among(function, (list, dict, sorted)):
                self._new_containers.append(result)
            return result
        if not isinstance(node.func, ast.Attribute):
            raise self.refuse(node, "call a method, or a function by its global name")

        owner = node.func.value
        after = None
        if isinstance(owner, ast.Call) and self.resolve(owner.func) is super:
            after = self.resolve(owner.args[0] if owner.args else ast.Name("__class__", ast.Load()))
            owner = owner.args[-1] if owner.args else ast.Name(self._code.co_varnames[0], ast.Load())
        rule = partial(self.compiler.call_method, node.func.attr, after)
        return self.operate(
            node, rule, SCOPE, self.rewrite(owner), *arguments, keywords=keywords, widens=[owner, *node.args]
        )

    def _rewrite_argument(self, function: object, node: ast.expr) -> Operand:
        if isinstance(node, ast.List) and _is_among(function, (np.concatenate, np.hstack)):  # the types may differ
            return self.operate(node, _build_tuple, *map(self.rewrite, node.elts))
        if not _is_among(function, _CONSUMERS):
            return self.rewrite(node)
        if not isinstance(node, ast.GeneratorExp):
            return self._rewrite_consumed(node)

        calls = [self.resolve(part.func) for part in ast.walk(node) if isinstance(part, ast.Call)]
        is_pure = all(_is_among(called, (range, len, abs, *_CONSUMERS)) for called in calls)
        if function in _ITERATORS or (function in (any, all) and not is_pure):  # Python may skip some calls
            raise self.refuse(node, "write a loop")
        return self._rewrite_comprehension(node.elt, node.generators)

    def _pair_with_keys(self, node: ast.Call, key: ast.expr) -> ast.expr:
        """Turn ``max(items, key=lambda x: f(x))`` into the list ``[(f(x), x) for x in items]``."""
        allowed = ("key", "reverse") if self.resolve(node.func) is sorted else ("key",)
        if len(node.args) != 1 or any(keyword.arg not in allowed for keyword in node.keywords):
            raise self.refuse(node, "pass one list and the key")

        item = ast.Name(self.make_name(), ast.Load())
        value: ast.expr = ast.copy_location(ast.Call(key, [item], []), key)
        if isinstance(key, ast.Lambda) and ast.unparse(key.args).isidentifier():
            item.id = ast.unparse(key.args)
            value = key.body
        elif isinstance(key, ast.Lambda) or _has_call(key):
            raise self.refuse(key, "pass a lambda with one parameter as the key")
        pair = ast.copy_location(ast.Tuple([value, item], ast.Load()), key)
        return self._rewrite_comprehension(pair, [ast.comprehension(item, node.args[0], [], 0)])


def require_value(x: Term) -> Term:
    """Return a value; stop at None."""
    return convert(x, strip_none(x.kind))


def _require_bool(x: Term) -> Term:
    if x.kind != BOOL:
        raise NotCompilable("'and' and 'or' give a compiled value only for bools: write a if a else b")
    return x


def _test_membership(item: Term, container: Term) -> Term:
    return apply(operator.contains, container, item)


def _build_tuple(*items: Term) -> Term:
    return as_term(items)


def _build_dict(*parts: Term) -> Term:
    keys, values = parts[::2], parts[1::2]
    if not parts:
        return apply(dict)
    if all(isinstance(key.constant, str) for key in keys):
        by_name = {key.constant: value for key, value in zip(keys, values, strict=True)}
        return tag(as_term(tuple(by_name.values())), NAMED, tuple(by_name))
    return apply(dict, build_list(*map(_build_tuple, keys, values)))


def _look_up(function: FunctionType, name: str) -> object:
    """Return the value that a name from outside a function has now."""
    cells = dict(zip(function.__code__.co_freevars, function.__closure__ or (), strict=True))
    if name in cells:
        return cells[name].cell_contents
    return function.__globals__.get(name, getattr(builtins, name, _UNRESOLVED))


def _is_among(value: object, functions: Sequence[object]) -> bool:
    return any(value is function for function in functions)


def _has_call(node: ast.expr) -> bool:
    return any(isinstance(part, ast.Call) for part in ast.walk(node))
