"""Listeners: callbacks that receive metrics while a trial runs, for TensorBoard, MLflow or a file of your own.

A function receives the metrics of whole batches. A class with the method ``begin`` has one object for each
replication, which is what an experiment tracker calls a run (see `bandits.register_listener`).

Listeners are called in the worker process that runs the batch. They are not called for pilots or replays, and what they
draw from the global random generators changes no result.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from ...errors import in_one_line
from ...registry import listeners

if TYPE_CHECKING:
    from ...numerics.arrays import FloatArray
    from ..batch import Batch


class Listeners:
    """Calls every registered listener. One that raises an error is disabled, and the run continues.

    Args:
        notes: List that receives a note when a listener is disabled.
    """

    def __init__(self, notes: list[str]) -> None:
        self._notes = notes
        self._listeners = {entry.name: entry.target for entry in listeners()}
        self._begun: dict[str, list[Any]] = {}  # of each class, an object for each replication of the batch

    @contextmanager
    def following(self, batch: Batch) -> Iterator[None]:
        """Tell the listeners when the replications of a batch begin and end, however they end."""
        status = "failed"
        try:
            for name, listener in list(self._listeners.items()):
                if isinstance(listener, type) and hasattr(listener, "begin"):
                    self._begin(name, batch)
            yield
            status = "finished"
        finally:
            status = "stopped" if batch.stopped else status
            begun, self._begun = self._begun, {}
            for name, objects in begun.items():
                for each in objects:
                    with self._guarded(name):  # one that was disabled has missed metrics
                        each.end(status if name in self._listeners else "failed")

    def _begin(self, name: str, batch: Batch) -> None:
        objects = self._begun[name] = []
        with self._guarded(name):
            for replication in batch.replications:
                each = self._listeners[name]()
                each.begin(batch, replication)
                objects.append(each)

    def __call__(self, batch: Batch, step: int, metric: str, values: FloatArray) -> None:
        """Pass a logged metric to every listener."""
        from ..randomness import randomness_kept  # it imports torch

        for name, listener in list(self._listeners.items()):
            with self._guarded(name), randomness_kept(batch.device):
                if name in self._begun:
                    for each, value in zip(self._begun[name], values.tolist(), strict=True):
                        each.log(step, metric, value)
                else:
                    listener(batch, step, metric, values)

    @contextmanager
    def _guarded(self, name: str) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            if self._listeners.pop(name, None) is not None:
                self._notes.append(f"listener '{name}' raised an error and was disabled: {in_one_line(error)}")
