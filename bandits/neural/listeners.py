"""Whoever wants to hear of metrics while a trial runs: TensorBoard, MLflow, a file of one's own.

    @register_listener("printer")
    def printer(batch, step, metric, values):
        print(batch.label, batch.replications, step, metric, values)

Listeners are called in the worker process that runs the batch. They hear of no pilot and no replay.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ..errors import in_one_line
from ..registry import listeners

if TYPE_CHECKING:
    from ..numerics.arrays import FloatArray
    from .batch import Batch

__all__ = ["Listeners"]


class Listeners:
    """Calls every registered listener; one that breaks hears no more, and the run goes on.

    Args:
        notes: Where to write down that one broke.
    """

    def __init__(self, notes: list[str]) -> None:
        self._notes, self._listeners = notes, {entry.name: entry.target for entry in listeners()}

    def __call__(self, batch: Batch, step: int, metric: str, values: FloatArray) -> None:
        """Hand on what was logged."""
        for name, listener in list(self._listeners.items()):
            try:
                listener(batch, step, metric, values)
            except Exception as error:
                del self._listeners[name]
                self._notes.append(f"the listener '{name}' broke and hears no more: {in_one_line(error)}")
