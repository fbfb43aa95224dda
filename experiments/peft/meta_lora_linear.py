"""Trial: LoRA-ML and its controls on linear tasks that share a matrix (the paper's synthetic linear study)."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial
from bandits.neural import tensor_checks
from bandits.neural.methods.peft.retrainers import RetrainingTrial, list_built_in
from bandits.neural.training.kept_weights import save_kept_weights

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch

METHODS = tuple(list_built_in("linear"))


@register_trial("meta_lora_linear", source="Meta-Learning Adaptable Foundation Models, linear study; released code")
class MetaLoraLinear(RetrainingTrial):
    """LoRA fine-tuning on a new linear task, after retraining on T tasks by LoRA-ML or a baseline.

    Logs |A + U V^T - A* - U* U*^T|^2 during fine-tuning.

    Adapters of the new task have rank k, or 3k after two tasks, as in the released code: two tasks do not determine the
    base. At rank 3k standard retraining is as good as LoRA-ML, so two tasks show no benefit.

    Args:
        method: "lora_ml"; "standard_retraining", one matrix for all tasks; or "least_squares", a full matrix from the
            new task's samples alone.
        d: Dimension.
        k: Rank of each task's own part.
        tasks: Number of tasks to retrain on, T.
        samples: Samples of each retraining task.
        new_samples: Samples of the new task.
        noise_std: Standard deviation of the noise.
        outer: Steps of the base in LoRA-ML. The adapters take 10 steps before each.
        restarts: Starts of LoRA-ML. The start with the lowest loss is kept.
        steps: Steps of fine-tuning.
        options: Options of a method that you have registered.
    """

    _task_kind: ClassVar = "linear"
    filled_from: ClassVar = {"steps": "outer"}
    filled_options: ClassVar = ("noise", "rank", "steps", "restarts")
    at_once: ClassVar = 64
    headline: ClassVar = ("test_error",)
    smaller_is_better: ClassVar = ("test_error", "base_error")
    task: ClassVar = ("d", "k", "tasks", "samples", "new_samples", "noise_std")

    def __init__(
        self,
        *,
        method: str = "lora_ml",
        d: int = 10,
        k: int = 1,
        tasks: int = 3,
        samples: int = 5000,
        new_samples: int = 100,
        noise_std: float = 0.1,
        outer: int = 3000,
        restarts: int = 1,
        steps: int = 3000,
        options: Mapping[str, Any] | None = None,
    ) -> None:
        self._choose_retrainer(method, options)
        checks.count("d", d, 1)
        checks.count("tasks", tasks, 1, "retraining needs a task")
        tensor_checks.rank(k, d, d, field="k")
        tensor_checks.rank((3 if tasks == 2 else 1) * k, d, d, field="the rank of the new task's adapter")
        checks.count("samples", samples, d, "least squares needs d samples")
        checks.count("new_samples", new_samples, d, "least squares needs d samples")
        checks.at_least("noise_std", noise_std, 0, most=checks.HUGE)
        for field, count in {"outer": outer, "restarts": restarts, "steps": steps}.items():
            checks.count(field, count, 1)

        self.method = method
        self.d = d
        self.k = k
        self.tasks = tasks
        self.samples = samples
        self.new_samples = new_samples
        self.noise_std = noise_std
        self.outer = outer
        self.restarts = restarts
        self.steps = steps

    def run(self, batch: Batch) -> None:
        """Log ``test_error`` by step of fine-tuning, and ``base_error`` |A - A*|_F of the retrained base."""
        import torch

        from bandits.neural.methods.peft.linear_lora_ml import fine_tune, fine_tuning_rank, least_squares
        from bandits.neural.methods.peft.linear_tasks import draw_tasks, observe

        noise = partial(batch.noise, dtype=torch.float64)

        truth = draw_tasks(noise("tasks"), d=self.d, k=self.k, tasks=self.tasks)
        targets = truth.targets
        new_task = observe(noise("new task"), targets[:, -1], samples=self.new_samples, noise_std=self.noise_std)

        def log(step: int, M: Tensor) -> None:
            batch.log(step, "test_error", (M - targets[:, -1]).square().sum((1, 2)))

        if self._retrainer.control:
            log(self.steps, least_squares(new_task))
            return

        data = observe(noise("data"), targets[:, :-1], samples=self.samples, noise_std=self.noise_std)
        settings = {"noise": noise("adapters"), "rank": self.k, "steps": self.outer, "restarts": self.restarts}
        A = self._call_retrainer(torch.zeros_like(truth.A), data, **settings)
        save_kept_weights(batch, {"A": A})
        batch.log(0, "base_error", (A - truth.A).square().sum((1, 2)).sqrt())

        rank = fine_tuning_rank(k=self.k, tasks=self.tasks)
        record = sorted({0, *(self.steps * i // 20 for i in range(1, 21))})
        _, path = fine_tune(A, new_task, noise("fine-tuning"), rank=rank, steps=self.steps, record=record)
        for step, M in path.items():
            log(step, M)
