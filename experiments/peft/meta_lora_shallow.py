"""Trial: LoRA-ML and its controls on shallow networks (the paper's synthetic shallow study)."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial
from bandits.neural import tensor_checks
from bandits.neural.methods.peft.retrainers import RetrainingTrial, list_built_in
from bandits.neural.training.kept_weights import save_kept_weights

if TYPE_CHECKING:
    from bandits.neural.batch import Batch

METHODS = tuple(list_built_in("shallow"))


@register_trial("meta_lora_shallow", source="Meta-Learning Adaptable Foundation Models, shallow study; released code")
class MetaLoraShallow(RetrainingTrial):
    """LoRA fine-tuning of a shallow network on a new task, after retraining on T tasks by LoRA-ML or a baseline.

    The network is c^T sigmoid(A x). Logs the mean squared error on new samples.

    Args:
        method: "lora_ml", "standard_retraining", or "random_base", no retraining at all.
        d: Dimension.
        k: Rank of each task's own part.
        tasks: Number of tasks to retrain on, T. The new task's adapter has rank 3k after two tasks, else k.
        samples: Samples of each retraining task.
        new_samples: Samples of the new task.
        noise_std: Standard deviation of the noise.
        epochs: Steps of retraining.
        steps: Steps of fine-tuning.
        options: Options of a method that you have registered.
    """

    _task_kind: ClassVar = "shallow"
    filled_from: ClassVar = {"steps": "epochs"}
    filled_options: ClassVar = ("noise", "rank", "steps")
    gpus: ClassVar = 0.25
    at_once: ClassVar = 16
    smaller_is_better: ClassVar = ("test_loss",)
    task: ClassVar = ("d", "k", "tasks", "samples", "new_samples", "noise_std")

    def __init__(
        self,
        *,
        method: str = "lora_ml",
        d: int = 10,
        k: int = 1,
        tasks: int = 3,
        samples: int = 1000,
        new_samples: int = 100,
        noise_std: float = 0.1,
        epochs: int = 40_000,
        steps: int = 15_000,
        options: Mapping[str, Any] | None = None,
    ) -> None:
        self._choose_retrainer(method, options)
        checks.count("d", d, 1)
        tensor_checks.rank(k, d, d, field="k")
        counts = {"tasks": tasks, "samples": samples, "new_samples": new_samples, "epochs": epochs, "steps": steps}
        for field, count in counts.items():
            checks.count(field, count, 1)
        tensor_checks.rank((3 if tasks == 2 else 1) * k, d, d, field="the rank of the new task's adapter")
        checks.at_least("noise_std", noise_std, 0, most=checks.HUGE)

        self.method = method
        self.d = d
        self.k = k
        self.tasks = tasks
        self.samples = samples
        self.new_samples = new_samples
        self.noise_std = noise_std
        self.epochs = epochs
        self.steps = steps

    def run(self, batch: Batch) -> None:
        """Log ``test_loss``, against outputs without noise, by step of fine-tuning."""
        import torch

        from bandits.neural.methods.peft.linear_lora_ml import fine_tuning_rank
        from bandits.neural.methods.peft.shallow import draw_shallow, fine_tune, init_net, observe

        noise = partial(batch.noise, dtype=torch.float64)

        truth = draw_shallow(noise("tasks"), d=self.d, k=self.k, tasks=self.tasks)
        old_tasks = slice(0, self.tasks)
        last_task = slice(self.tasks, None)
        new_task_data = observe(noise("new task"), truth, last_task, samples=self.new_samples, noise_std=self.noise_std)
        test = observe(noise("test"), truth, last_task, samples=1000, noise_std=0.0)

        net = init_net(noise("start"), self.d)
        if not self._retrainer.control:
            data = observe(noise("data"), truth, old_tasks, samples=self.samples, noise_std=self.noise_std)
            net = self._call_retrainer(net, data, noise=noise("adapters"), rank=self.k, steps=self.epochs)
        save_kept_weights(batch, {"A": net.A, "c": net.c})

        record = sorted({self.steps * i // 10 for i in range(11)})
        _, path = fine_tune(
            net,
            new_task_data,
            noise("fine-tuning"),
            rank=fine_tuning_rank(k=self.k, tasks=self.tasks),
            steps=self.steps,
            record=record,
            measure=lambda low_rank: (net(test.x, low_rank) - test.y).square().mean((1, 2)),
        )
        for step, loss in path.items():
            batch.log(step, "test_loss", loss)
