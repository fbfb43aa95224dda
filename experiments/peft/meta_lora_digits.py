"""Trial: LoRA-ML and its controls on tasks made of scikit-learn's digits."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial
from bandits.errors import BadParameter
from bandits.neural import tensor_checks
from bandits.neural.methods.peft.retrainers import RetrainingTrial, list_built_in
from bandits.neural.training.kept_weights import save_kept_weights

if TYPE_CHECKING:
    from bandits.neural.batch import Batch

METHODS = tuple(list_built_in("digits"))
_MAX_SHOTS = {  # the largest number of shots in each suite, and the reason
    "conflicting": (1200, "there are 1200 images to learn from"),
    "pairs": (200, "of the 354 images of an 8 or a 9 about 236, drawn at random, are for training"),
}


@register_trial("meta_lora_digits", source="after Meta-Learning Adaptable Foundation Models, vision study; in small")
class MetaLoraDigits(RetrainingTrial):
    """Few-shot LoRA fine-tuning on digit tasks, after retraining by LoRA-ML or a baseline: logs the accuracy.

    The network has layers 64-64-64-2. "conflicting" tasks are this project's own: each asks whether a digit is in the
    task's five of the ten classes. "pairs" is like the paper's CIFAR-10 study, but too easy to tell the methods apart:
    "random_base" does as well as any. Always run that control.

    Args:
        method: "lora_ml"; "standard_retraining"; "last_layer_ml", a last layer per task instead of an adapter;
            "reptile"; or "random_base", no retraining at all.
        suite: "conflicting" or "pairs".
        tasks: Number of "conflicting" tasks to retrain on. "pairs" has four.
        shots: Numbers of samples of a new task. Fine-tuning starts anew for each. At most 1200, for "pairs" 200.
        rank: Rank of the adapters, on every layer.
        epochs: Full-batch steps of retraining.
        outer: Outer steps of Reptile, each with 20 inner steps for every task.
        steps: Steps of fine-tuning.
        options: Options of a method that you have registered.
    """

    _task_kind: ClassVar = "digits"
    filled_from: ClassVar = {"steps": "epochs"}
    filled_options: ClassVar = ("noise", "rank", "steps", "outer")
    gpus: ClassVar = 0.5
    at_once: ClassVar = 10
    task: ClassVar = ("suite", "tasks", "shots", "rank")

    def __init__(
        self,
        *,
        method: str = "lora_ml",
        suite: str = "conflicting",
        tasks: int = 10,
        shots: Sequence[int] = (20, 50, 100),
        rank: int = 2,
        epochs: int = 400,
        outer: int = 100,
        steps: int = 200,
        options: Mapping[str, Any] | None = None,
    ) -> None:
        self._choose_retrainer(method, options)
        checks.choice("suite", suite, ("conflicting", "pairs"))
        tensor_checks.rank(rank, 64, 2)
        checks.whole("tasks", tasks, 1, 252, "there are 252 ways to choose five of ten classes")
        for field, count in {"epochs": epochs, "outer": outer, "steps": steps}.items():
            checks.count(field, count, 1)
        if isinstance(shots, str) or not isinstance(shots, Sequence) or not shots:
            raise BadParameter(f"shots must list the numbers of samples of a new task, got {shots!r}")
        for n in shots:
            checks.whole("shots", n, 1, *_MAX_SHOTS[suite])

        self.method = method
        self.suite = suite
        self.tasks = tasks
        self.shots = tuple(shots)
        self.rank = rank
        self.epochs = epochs
        self.outer = outer
        self.steps = steps

    @property
    def larger_is_better(self) -> tuple[str, ...]:
        """An accuracy for each number of samples."""
        return tuple(f"accuracy_{n}" for n in self.shots)

    def run(self, batch: Batch) -> None:
        """Log ``accuracy_n``, the mean over the new tasks after learning from n samples, by step of fine-tuning."""
        import torch

        from bandits.neural.methods.peft.digit_retraining import digit_networks, fine_tune
        from bandits.neural.methods.peft.digit_tasks import draw_conflicting_tasks, draw_pair_tasks, few_shot

        noise = partial(batch.noise, dtype=torch.float64)

        if self.suite == "pairs":
            data = draw_pair_tasks(noise("tasks"))
        else:
            data = draw_conflicting_tasks(noise("tasks"), tasks=self.tasks)
        settings = {"noise": noise("adapters"), "rank": self.rank, "steps": self.epochs, "outer": self.outer}
        base = self._call_retrainer(digit_networks(noise("start")), data.train, **settings)
        save_kept_weights(batch, base.weights)

        record = sorted({self.steps * i // 10 for i in range(11)})
        for n in self.shots:
            few_shot_set = few_shot(noise("few"), data.new, n)
            start = noise("fine-tuning")
            path = fine_tune(base, few_shot_set, data.test, start, rank=self.rank, steps=self.steps, record=record)
            for step, accuracy in path.items():
                batch.log(step, f"accuracy_{n}", accuracy.mean(1))
