"""A callback for the ``Trainer`` of Hugging Face transformers, which logs its metrics to a batch."""

from __future__ import annotations

from collections.abc import Callable
from numbers import Real
from typing import Any

from transformers import TrainerCallback

from .early_stopping import Stopped

_TIMES = ("_runtime", "_per_second", "_time")  # they differ between runs


class MetricCallback(TrainerCallback):  # type: ignore[misc]  # mypy skips transformers
    """Logs what a ``Trainer`` reports, by its optimiser step: ``loss``, ``eval_loss``, ``eval_accuracy`` and so on.

    Times are left out, and so is the epoch. Of a metric that comes twice in one step, the first value is kept.

    Args:
        log: Receives step, metric and value.
    """

    def __init__(self, log: Callable[[int, str, float], None]) -> None:
        self._log = log
        self._logged: set[tuple[int, str]] = set()

    def on_log(self, args: Any, state: Any, control: Any, logs: dict[str, Any] | None = None, **_: Any) -> None:
        """Log the numbers among ``logs``: all of them, even if one stops the trial."""
        stopped = False
        for metric, value in (logs or {}).items():
            wanted = isinstance(value, Real) and metric != "epoch" and not metric.endswith(_TIMES)
            if wanted and (state.global_step, metric) not in self._logged:
                self._logged.add((state.global_step, metric))
                try:
                    self._log(state.global_step, metric, float(value))
                except Stopped:
                    stopped = True
        if stopped:
            raise Stopped
