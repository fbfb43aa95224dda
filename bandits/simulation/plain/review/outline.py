"""What the source of a user's class shows: the results of its methods, and the attributes that they set and use."""

import ast
import inspect
from collections.abc import Iterator
from types import FunctionType

from ....errors import is_library
from ...checking.used_names import is_package_code, parse_function


class Outline:
    """The methods of a class and of its parents, apart from those of other libraries.

    Attributes:
        methods: The function that each name stands for.
        trees: The syntax tree of each definition that has a source, overridden ones included.
    """

    def __init__(self, cls: type) -> None:
        self.methods: dict[str, FunctionType] = {}
        self.trees: list[ast.FunctionDef] = []
        for base in cls.__mro__:
            is_same_package = base.__module__.partition(".")[0] == cls.__module__.partition(".")[0]
            for name, member in vars(base).items():
                function = inspect.unwrap(member) if isinstance(member, FunctionType) else None
                if not isinstance(function, FunctionType) or is_package_code(function):
                    continue
                if is_same_package or not is_library(function.__code__.co_filename):
                    self.methods.setdefault(name, function)
                    self.trees += parse_function(function)

    def walk(self, *names: str) -> Iterator[ast.AST]:
        """Yield the nodes of all definitions of some methods; without a name, of all methods."""
        return (node for tree in self.trees if not names or tree.name in names for node in ast.walk(tree))

    def list_results(self, name: str) -> list[ast.expr] | None:
        """Return the expressions that a method returns; None without a source."""
        trees = parse_function(self.methods[name]) if name in self.methods else []
        return list(_find_results(trees[0])) if trees else None

    def list_assignments(self) -> Iterator[tuple[str, str, ast.expr]]:
        """Yield the method, the attribute and the value of each statement ``self.attribute = value``."""
        for tree in self.trees:
            for node in ast.walk(tree):
                if isinstance(node, ast.Assign | ast.AnnAssign) and node.value is not None:
                    targets = node.targets if isinstance(node, ast.Assign) else [node.target]
                    parts = (part for target in targets for part in getattr(target, "elts", [target]))
                    yield from ((tree.name, name, node.value) for part in parts if (name := read_attribute(part)))


def read_attribute(node: ast.AST) -> str | None:
    """Return the x of ``self.x``; None for any other node."""
    is_own = isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id == "self"
    return node.attr if is_own and isinstance(node, ast.Attribute) else None


def _find_results(node: ast.AST) -> Iterator[ast.expr]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.Return) and child.value is not None:
            yield child.value
        elif not isinstance(child, ast.FunctionDef | ast.ClassDef):
            yield from _find_results(child)
