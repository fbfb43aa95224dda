"""The optional methods ``log`` and ``bound`` of a plain environment, whose objects each play one replication."""

from __future__ import annotations

import inspect
import warnings
from collections.abc import Mapping, Sequence

import numpy as np

from ...errors import PlayError
from ...numerics.arrays import FloatArray
from ...protocol import Bound, method

# With any other parameters, these methods are a user's helpers.
_HOOK_SIGNATURES: dict[str, list[list[str]]] = {
    "log": [[], ["t"]],
    "bound": [[]],
    "adjacency": [[]],
    "outcomes": [[], ["t"]],
}
_BATCH_ONLY_METHODS = (
    "begin", "refuse", "renewed", "watch", "remarks", "more_bounds", "fewest_samples", "gap_of", "best_single_arm",
    "informed_action",
)  # fmt: skip  # a list of names


def has_hook(instance: object, name: str) -> bool:
    """Return whether an object has an optional method, such as ``log``, in the form that the engine calls."""
    function = method(instance, name)
    return function is not None and list(inspect.signature(function).parameters) in _HOOK_SIGNATURES[name]


def list_ignored_hooks(instance: object) -> list[str]:
    """Return a warning for each method that has the name of an optional method, and is never called."""
    class_name = type(instance).__name__
    lines = []
    for name in ("log", "bound"):  # a layer that needs outcomes says so itself
        signatures = _HOOK_SIGNATURES[name]
        if inspect.ismethod(method(instance, name)) and not has_hook(instance, name):
            lines.append(
                f"{class_name}.{name} is ignored: the engine calls it only as {name}({', '.join(signatures[-1])})"
            )
    for name in _BATCH_ONLY_METHODS:
        if method(instance, name):
            lines.append(f"{class_name}.{name} is ignored: the engine calls it only for an environment on arrays")
    return [f"{line}. If it is your own helper, rename it" for line in lines]


def stack_columns(logs: Sequence[object]) -> dict[str, FloatArray]:
    """Join the results of ``log`` of all replications into columns whose last axis is the replication."""
    rows = [log for log in logs if isinstance(log, Mapping)]
    if not rows:  # releases up to 0.5.0 never called the method, so it may serve another purpose
        warnings.warn("log() of the environment adds no columns: return them as a dict, or rename it", stacklevel=1)
        return {}

    shapes = [{name: np.shape(value) for name, value in row.items()} for row in rows]
    if shapes != shapes[:1] * len(logs):
        raise PlayError("log() of the environment must return the same columns and lengths in every replication")

    columns = {}
    for name in rows[0]:
        values = np.stack([row[name] for row in rows], axis=-1)
        if values.dtype.kind not in "biuf" or values.ndim > 2:
            raise PlayError(f"log() of the environment must give '{name}' a number or a vector, got {rows[0][name]!r}")
        columns[name] = values.astype(np.float64)  # else an int 0 would make the type depend on the batch
    return columns


def find_common_bound(bounds: Sequence[object]) -> Bound | None:
    """Return the result of ``bound`` that all replications share; else None, with a warning."""
    if all(bound is None for bound in bounds):
        return None

    valid = [bound for bound in bounds if isinstance(bound, Bound)]
    distinct = {(np.asarray(bound.constants).tobytes(), tuple(bound.starts)) for bound in valid}
    if len(valid) == len(bounds) and len(distinct) == 1:
        return valid[0]

    reason = "it must return a Bound, or have another name"
    if valid:
        reason = "it differs between replications"
    warnings.warn(f"bound() of the environment is not shown: {reason}", stacklevel=1)
    return None
