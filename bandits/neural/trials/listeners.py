"""Listeners: callbacks that receive metrics while a trial runs, for TensorBoard, MLflow or a file of your own.

A function receives the metrics of whole batches. A class with the method ``begin`` has one object for each
replication, which is what an experiment tracker calls a run (see `bandits.register_listener`).

Listeners are called in the worker process that runs the batch. Timing runs and replays call no listeners. A listener's
draws from the global random generators change no result, and its files are no inputs or outputs of the trial.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from ...errors import with_user_line
from ...plugins.recorder import pause_recording
from ...registry import listeners

if TYPE_CHECKING:
    from ...numerics.arrays import FloatArray
    from ..batch import Batch


class Listeners:
    """Calls every registered listener. A listener that raises an error is disabled, and the run continues.

    Args:
        notes: List that receives a note when a listener is disabled.
    """

    def __init__(self, notes: list[str]) -> None:
        self._notes = notes
        self._listeners = {entry.name: entry.target for entry in listeners()}
        self._trackers: dict[str, list[Any]] = {}  # of each class, an object for each replication of the batch

    @contextmanager
    def following(self, batch: Batch) -> Iterator[None]:
        """Tell the listeners when the replications of a batch begin and end, even after a failure or stop."""
        status = "failed"
        try:
            for name, listener in list(self._listeners.items()):
                if isinstance(listener, type) and hasattr(listener, "begin"):
                    self._begin(name, batch)
            yield
            status = "finished"
        finally:
            status = "stopped" if batch.stopped else status
            open_trackers, self._trackers = self._trackers, {}
            for name, objects in open_trackers.items():
                for tracker in objects:
                    with self._disable_on_error(name):  # a disabled listener has missed metrics
                        tracker.end(status if name in self._listeners else "failed")

    def _begin(self, name: str, batch: Batch) -> None:
        objects = self._trackers[name] = []
        with self._disable_on_error(name):
            for replication in batch.replications:
                tracker = self._listeners[name]()
                tracker.begin(batch, replication)
                objects.append(tracker)

    def __call__(self, batch: Batch, step: int, metric: str, values: FloatArray) -> None:
        """Pass a logged metric to every listener."""
        from ..randomness import randomness_kept  # late, as this imports torch

        for name, listener in list(self._listeners.items()):
            with self._disable_on_error(name), randomness_kept(batch.device):
                if name in self._trackers:
                    for tracker, value in zip(self._trackers[name], values.tolist(), strict=True):
                        tracker.log(step, metric, value)
                else:
                    listener(batch, step, metric, values)

    @contextmanager
    def _disable_on_error(self, name: str) -> Iterator[None]:
        try:
            with pause_recording():
                yield
        except Exception as error:
            if self._listeners.pop(name, None) is not None:
                self._notes.append(f"listener '{name}' raised an error and was disabled: {with_user_line(error)}")
