"""A callback for the ``Trainer`` of Hugging Face transformers, which logs its metrics to a batch."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from numbers import Real
from typing import Any

from transformers import TrainerCallback

from .early_stopping import Stopped

_TIMES = ("_runtime", "_per_second", "_time")  # they differ between runs
_NOT_OF_THE_MODEL = ("learning_rate", "total_flos", "num_input_tokens_seen")


class MetricCallback(TrainerCallback):  # type: ignore[misc]  # mypy skips transformers
    """Logs what a ``Trainer`` reports, by its optimiser step: ``loss``, ``eval_loss``, ``eval_accuracy`` and so on.

    Times are left out, and so is the epoch. Of a metric that comes twice in one step, the first value is kept.

    Once training has diverged, the model's metrics are logged as NaN. The ``Trainer`` itself would report a loss of 0,
    because it leaves NaN out of its sums, and the accuracy of always predicting class 0.

    Args:
        log: Receives step, metric and value.
    """

    def __init__(self, log: Callable[[int, str, float], None]) -> None:
        self._log = log
        self._logged: set[tuple[int, str]] = set()
        self._diverged = False

    def on_train_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        """Forget the divergence of an earlier training."""
        self._diverged = False

    def on_log(
        self, args: Any, state: Any, control: Any, logs: dict[str, Any] | None = None, model: Any = None, **_: Any
    ) -> None:
        """Log the numbers among ``logs``: all of them, even if one stops the trial."""
        numbers = {metric: float(value) for metric, value in (logs or {}).items() if isinstance(value, Real)}
        self._diverged = self._diverged or _has_diverged(model, numbers)
        step = state.global_step
        stopped = False
        for metric, value in numbers.items():
            if metric == "epoch" or metric.endswith(_TIMES) or (step, metric) in self._logged:
                continue
            self._logged.add((step, metric))
            if self._diverged and metric not in _NOT_OF_THE_MODEL:
                value = math.nan
            try:
                self._log(step, metric, value)
            except Stopped:
                stopped = True
        if stopped:
            raise Stopped


def _has_diverged(model: Any, numbers: Mapping[str, float]) -> bool:
    """Whether a trained weight is not finite, or no loss was since the last report.

    In the second case the weights may stay finite: clipping, or the scaler of half precision, skips the updates. A
    single NaN loss or gradient is no divergence, since a batch without labels or an overflow gives one, too.
    """
    if numbers.get("loss") == 0 and not math.isfinite(numbers.get("grad_norm", 0.0)):
        return True
    weights = () if model is None else model.parameters()
    return not all(weight.isfinite().all() for weight in weights if weight.requires_grad)
