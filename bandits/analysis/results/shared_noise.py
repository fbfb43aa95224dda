"""The noise that instances share, which an interval over instances does not measure.

Replication r has the same random numbers on every instance of a seed. So instances and replications are crossed, and a
lucky replication moves all instances' means together. With the mean squares of a two-way analysis of variance, N
instances and R replications, the variance of the overall mean is estimated by

    (MS_instances + MS_replications - MS_residual) / (N R).

The interval over instances has the first term alone. The rest matters where N is large and R is small.
"""

from __future__ import annotations

import math
from functools import reduce

import numpy as np

from ...numerics.arrays import FloatArray
from ...text.wording import count
from .cells import CellInfo, unfolded
from .records import Records

NOTABLE = 1.2  # an interval that is too narrow by this factor covers 90 % of the time, not 95 %
_REMEDY = "Run more replications, or draw an instance for each replication (prior='uniform')."


def widening(values: FloatArray) -> float:
    """Return the standard error of the mean of crossed values, (N, R), over that from the means of their rows."""
    n_instances, n_replications = values.shape
    rows = values.mean(axis=1, keepdims=True)
    columns = values.mean(axis=0)
    residual = np.sum((values - rows - columns + values.mean()) ** 2) / ((n_instances - 1) * (n_replications - 1))
    of_instances = n_replications * float(rows.var(ddof=1))
    excess = n_instances * float(columns.var(ddof=1)) - residual
    if not (excess > 0 and of_instances > 0):
        return 1.0
    return math.sqrt(1 + excess / of_instances)


def shared_noise_notes(log: Records, column: str, at: int | None = None) -> list[str]:
    """Return a warning if intervals over instances are too narrow because of the noise that these share; else none."""
    factors = []
    for facts in log.cells:
        values = _crossed_values(log, facts, column, at)
        if len(values) < 2 or not np.isfinite(values).all():
            continue
        replications = values.shape[1] * unfolded([facts])[0].block
        if replications == 1:
            return [f"Careful: all instances have the noise of one replication, so intervals are too narrow. {_REMEDY}"]
        if values.shape[1] > 1:
            factors.append((widening(values), replications, facts.agent))
    factor, replications, agent = max(factors, default=(1.0, 0, ""))
    if factor < NOTABLE:
        return []
    return [
        f"Careful: all instances share the noise of {count(replications, 'replication')}, which intervals and tests "
        f"over instances leave out. With it, the interval of {agent} would be about {factor:.1f} times as wide. "
        f"{_REMEDY}"
    ]


def _crossed_values(log: Records, facts: CellInfo, column: str, at: int | None) -> FloatArray:
    """The values of each instance in the replications that all have finished, (N, R); none unless they share noise."""
    single = unfolded([facts])
    if not facts.instances or len({instance.noise for instance in single}) > 1 or not log.logs(facts, column):
        return np.zeros((0, 0))
    read = {instance.cell: log.evidence(instance, column, facts.checkpoint(at)) for instance in single}
    common = reduce(np.intersect1d, (numbers for numbers, _ in read.values()))
    shared = {cell: values[np.isin(numbers, common)] for cell, (numbers, values) in read.items()}
    units = [unfolded([instance]) for instance in facts.instances.values()]
    return np.array([np.mean([shared[instance.cell] for instance in unit], axis=0) for unit in units])
