"""Memory check: reject a cell that does not fit before the run starts, so that no worker is killed during it."""

from __future__ import annotations

from typing import Any

import numpy as np

from ..errors import BadParameter
from ..numerics.memory import memory
from ..protocol import Agent, Environment
from ..text.wording import file_size
from .state import leaves

_FEW = 1000  # arms times learners times features: with fewer, it is not worth the time to count memory
_SHARE = 0.8  # of the memory, for the arrays of all workers: the rest is for Python, logs and what a round needs


def check_memory(label: str, environment: Environment, agent: Agent, workers: int) -> None:
    """Refuse a cell if so many workers cannot each hold what was built for the least batch.

    Raises:
        BadParameter: They cannot.
    """
    problem = environment.problem
    if problem.n_arms * (problem.n_learners or 1) * (problem.context.n_features if problem.context else 1) < _FEW:
        return
    needed = _bytes_of((environment, agent))
    there = memory()
    needs = f"{label} needs {file_size(needed)} of memory"
    remedy = "use fewer arms, features or learners"
    if needed > there:
        raise BadParameter(f"{needs}, but this machine has {file_size(there)}: {remedy}")
    if workers > (fit := max(1.0, _SHARE * there / max(needed, 1))):
        raise BadParameter(
            f"{needs} in each of {workers} workers, but this machine has {file_size(there)}: use --workers "
            f"{int(fit)}, or {remedy}"
        )


def _bytes_of(holder: Any) -> int:
    """Of the arrays below an object. Views of one array count once, and files that are mapped not at all."""
    arrays = (leaf.value for leaf in leaves(holder) if isinstance(leaf.value, np.ndarray))
    owners = (array.base if isinstance(array.base, np.ndarray) else array for array in arrays)
    return sum({id(owner): owner.nbytes for owner in owners if not isinstance(owner, np.memmap)}.values())
