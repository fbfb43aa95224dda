"""The names of attributes that code reads or writes, taken from its bytecode, so that no source file is needed."""

import ast
import dis
import inspect
from collections.abc import Collection, Iterator
from contextlib import suppress
from functools import cached_property, lru_cache, partial
from itertools import pairwise
from tokenize import TokenError
from types import CodeType, FunctionType, MethodType


def is_package_code(code: type | FunctionType) -> bool:
    """Return whether a class or function comes with the package."""
    module = code.__module__ if isinstance(code, type) else code.__globals__.get("__name__")
    return str(module).startswith("bandits.")


def list_functions(member: object) -> Iterator[FunctionType]:
    """Yield the functions behind a function, method, property or partial, and inside their decorators."""
    if isinstance(member, FunctionType):
        yield member
        yield from list_functions(getattr(member, "__wrapped__", None))
    elif isinstance(member, MethodType | staticmethod | classmethod):
        yield from list_functions(member.__func__)
    elif isinstance(member, property):
        yield from list_functions(member.fget)
        yield from list_functions(member.fset)
    elif isinstance(member, partial | cached_property):
        for part in (member.func, *getattr(member, "args", ())):
            yield from list_functions(part)


@lru_cache(maxsize=4096)
def list_names(code: CodeType) -> frozenset[str]:
    """Return the attributes and globals that code names, also in its inner functions, or as text for ``getattr``."""
    names = set(code.co_names)
    for constant in code.co_consts:
        if inspect.iscode(constant):
            names |= list_names(constant)
        elif isinstance(constant, str) and constant.isidentifier():
            names.add(constant)
    return frozenset(names)


def list_reachable_names(function: object, cls: type) -> set[str]:
    """Return the names in a function, and in the methods of a class and the user's functions that it may call."""
    names: set[str] = set()
    to_visit = list(list_functions(function))
    while to_visit:
        caller = to_visit.pop()
        namespaces = [vars(base) for base in cls.__mro__]
        for name in list_names(caller.__code__) - names:
            names.add(name)
            members = [namespace[name] for namespace in namespaces if name in namespace]
            if name in caller.__globals__ and not is_package_code(caller):
                members.append(caller.__globals__[name])
            to_visit += [callee for member in members for callee in list_functions(member)]
    return names


def list_class_functions(cls: type) -> list[FunctionType]:
    """Return the functions of a class and of its bases."""
    return [function for base in cls.__mro__ for member in vars(base).values() for function in list_functions(member)]


def list_inherited_names(cls: type) -> set[str]:
    """Return the attributes that the built-in parents of a user's class name, and so look after themselves."""
    bases = [base for base in cls.__mro__[1:] if is_package_code(base)]
    return {name for base in bases for function in list_class_functions(base) for name in list_names(function.__code__)}


def is_own_helper(holder: object, name: str, ignoring: Collection[str] = ()) -> bool:
    """Return whether another method of an object or class, except for some, names this method, and so may call it."""
    cls = holder if isinstance(holder, type) else type(holder)
    others = (function for function in list_class_functions(cls) if function.__name__ not in (name, *ignoring))
    return any(name in list_names(function.__code__) for function in others)


def can_return_value(function: object) -> bool:
    """Return whether a function may return something other than the constant None."""
    if not inspect.isfunction(function):
        return True

    for previous, step in pairwise(dis.get_instructions(function)):
        if step.opname == "RETURN_CONST" and step.argval is not None:
            return True
        follows_none = previous.opname == "LOAD_CONST" and previous.argval is None and not step.is_jump_target
        if step.opname == "RETURN_VALUE" and not follows_none:
            return True
    return False


def parse_function(function: FunctionType) -> list[ast.FunctionDef]:
    """Return the definition of a function in a list, which is empty if there is no source."""
    with suppress(OSError, SyntaxError, TokenError):  # no file, or the file was edited since its import
        source = inspect.getsource(function)
        module = ast.parse(f"if True:\n{source}" if source[0].isspace() else source)
        trees = (node for node in ast.walk(module) if isinstance(node, ast.FunctionDef))
        return [tree for tree in trees if tree.name == function.__name__][:1]
    return []
