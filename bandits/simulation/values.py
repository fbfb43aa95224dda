"""Parameter values as plain data, as JSON, in labels, and read from text such as ``ucb1(c=1.0)``."""

from __future__ import annotations

import ast
import hashlib
import json
import math
from collections.abc import Iterable, Mapping
from functools import singledispatch
from typing import Any

import numpy as np

from ..text.wording import shortened


def plain(value: Any) -> Any:
    """JSON-ready copy: arrays, tables of pandas and tuples to lists, NumPy scalars to Python's."""
    if hasattr(value, "to_numpy"):
        value = value.to_numpy()
    if isinstance(value, np.ndarray):
        return value.tolist()
    if isinstance(value, np.generic):
        return value.item()
    if isinstance(value, Mapping):
        return {str(k): plain(v) for k, v in value.items()}
    if isinstance(value, set | frozenset):
        return sorted((plain(v) for v in value), key=repr)
    if isinstance(value, Iterable) and not isinstance(value, str):
        return [plain(v) for v in value]
    return value


@singledispatch
def written(value: Any) -> Any:
    """Like `plain`, with the word "inf" for infinity, which JSON has no number for."""
    value = plain(value)
    if isinstance(value, dict):
        return {k: written(v) for k, v in value.items()}
    if isinstance(value, list):
        return [written(v) for v in value]
    return str(value) if isinstance(value, float) and math.isinf(value) else value


def alike(now: Any, then: Any) -> bool:
    """Whether two declarations say the same, as JSON; those of version 0.1.0 say nothing of defaults."""
    if isinstance(now, Mapping) and isinstance(then, Mapping):
        names = (now.keys() | then.keys()) - ({"defaults"} - then.keys())
        return all(alike(now.get(name), then.get(name)) for name in names)
    if isinstance(now, list) and isinstance(then, list):
        return len(now) == len(then) and all(map(alike, now, then))
    return bool(now == then)


def key_of(identity: Mapping[str, Any]) -> str:
    """Hash of plain data: a letter first, so that no reader takes it for a number."""
    text = json.dumps(identity, sort_keys=True, separators=(",", ":"))
    return "c" + hashlib.sha256(text.encode()).hexdigest()[:15]


def inside(parameters: Mapping[str, Any]) -> str:
    """Parameters as a label has them inside its brackets."""
    return ", ".join(f"{name}={short(plain(value))}" for name, value in parameters.items())


@singledispatch
def short(value: Any) -> str:
    """A value as labels show it: without trailing zeros, the ends of long lists and words, the shape of a matrix."""
    if isinstance(value, float):
        return repr(value).removesuffix(".0")
    if isinstance(value, list):
        widths = {len(row) if isinstance(row, list) else 0 for row in value}
        if len(widths) == 1 and max(widths) > 4:
            return f"[{len(value)} x {max(widths)}]"
        items = [short(v) for v in value]
        if len(items) > 4:
            items = [*items[:2], "...", items[-1]]
        return "[" + ", ".join(items) + "]"
    return shortened(value, 100) if isinstance(value, str) else str(value)


def read_call(text: str) -> tuple[str, dict[str, Any]]:
    """A name, and the parameters in brackets behind it.

    Raises:
        ValueError: The text has another form.
    """
    if "(" not in text:
        return text, {}
    try:
        match ast.parse(text, mode="eval").body:
            case ast.Call(func=ast.Name(id=name), args=[], keywords=keywords) if all(key.arg for key in keywords):
                return name, {str(key.arg): _literal(key.value) for key in keywords}
    except (SyntaxError, TypeError, RecursionError, MemoryError):  # the last two: nested too deeply
        pass
    raise ValueError(text)


def _literal(value: ast.expr) -> Any:
    """A number, a list and the like; a word, or a name with its own parameters, may stand without quotes."""
    if isinstance(value, ast.List):
        return [_literal(item) for item in value.elts]
    if isinstance(value, ast.Dict) and all(value.keys):
        return {_literal(key): _literal(item) for key, item in zip(value.keys, value.values, strict=True) if key}
    if isinstance(value, ast.Attribute) and isinstance(value.value, ast.Name):  # such as flowers.csv
        return ast.unparse(value)
    if isinstance(value, ast.Name) and value.id in ("true", "false", "null"):  # as in JSON, and in messages
        return json.loads(value.id)
    if isinstance(value, ast.Name | ast.Call):
        read_call(text := ast.unparse(value))
        return text
    return ast.literal_eval(value)
