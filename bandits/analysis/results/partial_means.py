"""Partial means: an agent lacks instances that others have finished, or has failed in some replications.

The missing results may be the worst ones, so such a mean cannot be compared with the others.
"""

from __future__ import annotations

from ...text.wording import count
from .cells import by_environment, expand_instances
from .records import Records


def find_partial_means(log: Records) -> dict[str, str]:
    """Return a text such as "5 of 7 instances" for each cell with a partial mean, by key."""
    failures = log.failures if not any(cell.is_trial for cell in log.cells) else {}
    partial = {}
    for cells in by_environment(log.cells).values():
        finished = {
            cell.key: {part.environment for part in expand_instances([cell]) if log.curve(part, log.total).replications}
            for cell in cells
            if cell.instances
        }
        n_instances = len(set().union(*finished.values()))
        for cell in cells:
            if 0 < len(finished.get(cell.key, ())) < n_instances:
                partial[cell.key] = f"{len(finished[cell.key])} of {count(n_instances, 'instance')}"
            elif shortfall := cell.describe_shortfall():
                partial[cell.key] = shortfall
            elif cell.key in failures:
                parts = expand_instances([cell])
                n_declared = sum(part.replications for part in parts)
                n_finished = sum(log.curve(part, log.total).replications for part in parts)
                if 0 < n_finished < n_declared:
                    partial[cell.key] = f"{n_finished:,} of {count(n_declared, 'replication')}"
    return partial


def describe_partial_means(log: Records) -> list[str]:
    """Return a line that names the partial means, if there are any."""
    partial = find_partial_means(log)
    clauses = [
        f"{cell.agent} on {cell.environment} has {partial[cell.key]}" for cell in log.cells if cell.key in partial
    ]
    return [f"Not comparable: {'; '.join(clauses)}."] if clauses else []
