"""Listeners: callbacks that receive metrics while a trial runs, for TensorBoard, MLflow or a file of your own.

    @register_listener("printer")
    def printer(batch, step, metric, values):
        print(batch.label, batch.replications, step, metric, values)

Listeners are called in the worker process that runs the batch. They are not called for pilots or replays.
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
    """Calls every registered listener. One that raises an error is disabled, and the run continues.

    Args:
        notes: List that receives a note when a listener is disabled.
    """

    def __init__(self, notes: list[str]) -> None:
        self._notes, self._listeners = notes, {entry.name: entry.target for entry in listeners()}

    def __call__(self, batch: Batch, step: int, metric: str, values: FloatArray) -> None:
        """Pass a logged metric to every listener."""
        for name, listener in list(self._listeners.items()):
            try:
                listener(batch, step, metric, values)
            except Exception as error:
                del self._listeners[name]
                self._notes.append(f"listener '{name}' raised an error and was disabled: {in_one_line(error)}")
