"""scikit-learn estimators as text, such as ``make_pipeline(StandardScaler(), Ridge(alpha=3))``.

An agent's parameters are plain data: they are hashed into the key of a cell, stored, and sent to workers. So an
estimator is written as a call with those of its parameters that are not defaults, and built again from that. The text
is parsed, not evaluated. It can name only literals, ufuncs such as ``np.log1p``, and these classes:

- estimators, kernels of Gaussian processes and splitters of scikit-learn, and its functions that score features;
- estimators of an installed package that depends on scikit-learn, by their path: ``lightgbm.LGBMRegressor``;
- subclasses of ``BaseEstimator`` that the program or a plug-in has defined.
"""

from __future__ import annotations

import ast
import inspect
from collections.abc import Iterator
from functools import cache
from importlib import import_module, metadata
from typing import Any

import numpy as np

from bandits.errors import did_you_mean, in_one_line
from bandits.text.installing import import_of_extra

__all__ = ["estimator_of", "text_of"]

_EXAMPLE = "such as RandomForestRegressor(n_estimators=20)"
_CONSTANTS = {"inf": np.inf, "-inf": -np.inf, "nan": np.nan, "true": True, "false": False, "null": None}


def text_of(oracle: Any) -> str:
    """The one spelling of an estimator, or of a text for it. What it has been fitted to is left out.

    Raises:
        ValueError: It is no regressor or classifier, or has a part that cannot be written.
    """
    if not isinstance(oracle, str):
        _check(oracle)
        oracle = _written(oracle)
    return _written(estimator_of(oracle))


def estimator_of(text: str) -> Any:
    """Build the regressor or classifier that a text names. A class without brackets has its defaults.

    Raises:
        ValueError: It names none.
    """
    try:
        tree = ast.parse(text.strip(), mode="eval").body
    except (SyntaxError, RecursionError, MemoryError):
        raise ValueError(f"oracle must be an estimator, {_EXAMPLE}, got {text!r:.80}") from None
    _check(estimator := _read(tree))
    return estimator


def _check(oracle: Any) -> None:
    base = import_of_extra("sklearn.base", "data")
    if isinstance(oracle, type) and issubclass(oracle, base.BaseEstimator):
        raise ValueError(f"oracle must be an estimator, got the class {oracle.__name__}: write {oracle.__name__}()")
    if not isinstance(oracle, base.BaseEstimator) or not (base.is_regressor(oracle) or base.is_classifier(oracle)):
        raise ValueError(f"oracle must be a scikit-learn regressor or classifier, {_EXAMPLE}, got {oracle!r:.80}")


def _written(value: Any) -> str:
    """A value as `_read` reads it."""
    match value.tolist() if isinstance(value, np.ndarray | np.generic) else value:
        case float(number) if not np.isfinite(number):
            return str(number)
        case (None | bool() | int() | float() | str()) as plain:
            return repr(plain)
        case list(items):
            return f"[{', '.join(map(_written, items))}]"
        case tuple(items):
            return f"({', '.join(map(_written, items))}{',' * (len(items) == 1)})"
        case dict(entries):
            return f"{{{', '.join(sorted(f'{_written(key)}: {_written(item)}' for key, item in entries.items()))}}}"
    if inspect.isroutine(value) or isinstance(value, np.ufunc):
        return _name_of(value)
    name = _name_of(type(value))
    given = _changed(value)
    if name == "Pipeline" and given.keys() == {"steps"}:
        steps = [step for _, step in value.steps]
        if [key for key, _ in _named("make_pipeline")(*steps).steps] == [key for key, _ in value.steps]:
            return f"make_pipeline({', '.join(map(_written, steps))})"
    return f"{name}({', '.join(f'{key}={_written(given[key])}' for key in sorted(given))})"


def _changed(value: Any) -> dict[str, Any]:
    """The parameters of an estimator, kernel or splitter that are not its defaults."""
    usual = {name: parameter.default for name, parameter in inspect.signature(type(value)).parameters.items()}
    has_getter = hasattr(value, "get_params")
    given = value.get_params(deep=False) if has_getter else {name: getattr(value, name, usual[name]) for name in usual}
    return {name: item for name, item in given.items() if repr(item) != repr(usual.get(name))}


def _name_of(target: Any) -> str:
    """The name by which `_named` finds a class or function."""
    name = target.__name__
    module = getattr(target, "__module__", None) or ""
    package = module.partition(".")[0]
    paths = (f"{package}.{name}", f"{module}.{name}") if _builds_on_scikit_learn(package) else ()
    for candidate in (*paths, f"np.{name}" if isinstance(target, np.ufunc) else name):
        try:
            if _named(candidate) is target:
                return str(candidate)
        except ValueError:
            continue
    raise ValueError(
        f"oracle has a part that cannot be stored, {name}: use numbers, words, lists and scikit-learn's classes, or "
        "put your code into a subclass of BaseEstimator with a name of its own"
    )


def _read(node: ast.expr) -> Any:
    """The value of an expression."""
    match node:
        case ast.List(items):
            return [_read(item) for item in items]
        case ast.Tuple(items):
            return tuple(_read(item) for item in items)
        case ast.Dict(keys, values) if all(isinstance(key, ast.Constant) for key in keys):
            return {_read(key): _read(value) for key, value in zip(keys, values, strict=True) if key}
        case ast.Name() | ast.UnaryOp() if ast.unparse(node) in _CONSTANTS:
            return _CONSTANTS[ast.unparse(node)]
        case ast.Name(word) if word.islower() and word not in _of_scikit_learn():
            return word  # as in the parameters of an agent, it needs no quotes
        case ast.Name() | ast.Attribute():
            target = _named(ast.unparse(node))
            return _read(ast.Call(node, [], [])) if isinstance(target, type) else target
        case ast.Call(ast.Name() | ast.Attribute() as callee, arguments, keywords):
            target = _named(ast.unparse(callee))
            positional = [*map(_read, arguments)]
            named = {str(key.arg): _read(key.value) for key in keywords}
            try:
                built = target(*positional, **named)
            except TypeError as error:
                raise ValueError(f"oracle cannot be built: {error}") from error
            if getattr(built, "memory", None) is not None:
                raise ValueError(f"oracle would load pickles from memory={built.memory!r}: leave that out")
            return built
    try:
        return ast.literal_eval(node)
    except (ValueError, TypeError):
        raise ValueError(f"oracle may hold only estimators and literals, got {ast.unparse(node):.80}") from None


def _named(name: str) -> Any:
    """The class or function of this name, if a text may name it."""
    if name in (known := _of_scikit_learn()):
        return known[name]
    base = import_module("sklearn.base").BaseEstimator
    module, _, last = name.rpartition(".")
    found: list[Any] = []
    if not module:
        found = [cls for cls in _subclasses(base) if cls.__name__ == name]
    elif "__" not in module and _builds_on_scikit_learn(module.partition(".")[0]):
        try:
            found = [getattr(import_module(module), last, None)]
        except ImportError as error:
            raise ValueError(f"oracle names {name}, which cannot be imported: {in_one_line(error)}") from error
    if found and isinstance(found[-1], type) and issubclass(found[-1], base):
        return found[-1]
    raise ValueError(
        f"oracle names '{name}', which is no known estimator.{did_you_mean(last, known)} Give one of another installed "
        "package by its path, and load a file with your own as a plug-in"
    )


@cache
def _of_scikit_learn() -> dict[str, Any]:
    """The classes and functions that are known by name."""
    import_of_extra("sklearn", "data")
    from sklearn import feature_selection, model_selection, pipeline, utils
    from sklearn.gaussian_process import kernels

    known: dict[str, Any] = {f"np.{name}": value for name, value in vars(np).items() if isinstance(value, np.ufunc)}
    known |= {name: getattr(feature_selection, name) for name in feature_selection.__all__}
    known |= {name: value for name, value in vars(model_selection).items() if hasattr(value, "get_n_splits")}
    known |= {cls.__name__: cls for cls in _subclasses(kernels.Kernel) if cls.__module__ == kernels.__name__}
    return known | dict(utils.all_estimators()) | {"make_pipeline": pipeline.make_pipeline}


@cache
def _builds_on_scikit_learn(package: str) -> bool:
    """Whether it is installed and depends on scikit-learn, also optionally. A stored text may import no other."""
    if package in ("sklearn", "numpy", "bandits"):
        return False
    required = (metadata.requires(name) or () for name in metadata.packages_distributions().get(package, ()))
    return any(line.replace("_", "-").startswith("scikit-learn") for lines in required for line in lines)


def _subclasses(base: Any) -> Iterator[Any]:
    for cls in base.__subclasses__():
        yield cls
        yield from _subclasses(cls)
