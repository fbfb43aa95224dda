"""Trial: features learnt from many tasks on images of digits, tested with a few labelled images."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from bandits import checks, register_trial
from bandits.errors import BadParameter

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch
    from bandits.neural.methods.representations.multitask_relu import Draw
    from bandits.neural.noise import Noise

METHODS = ("multitask", "single_task", "random", "pixels")
_OLD_IMAGES = 2500  # of MNIST's 5000; the others are for the new task


@register_trial("multitask_digits", source="after Collins et al. (2024), ICML; this project's own check on real images")
class MultitaskDigits:
    """Multi-task representation learning on MNIST, in one round: logs the few-shot accuracy on a new task.

    A round is one gradient step of the heads, and then one of the features. Each old (pre-training) task asks whether
    an image shows one of a random half of the digits. The theory covers Gaussian inputs only, so the result here is an
    observation.

    Args:
        method: "multitask"; "single_task"; "random" features; or "pixels", a head on the images themselves.
        labelled: Labelled images of the new task.
        unseen: Number of digits that no old task uses, from 9 down. The new task is to tell the unseen digits apart, or
            all ten if there are none. The theory promises nothing for unseen digits: the new task depends on other
            things.
        tasks: Number of tasks to learn features from. "single_task" uses only the first, with the samples of all.
        samples: Images for each step of a task.
        neurons: Number of features.
    """

    gpus: ClassVar = 0.25
    at_once: ClassVar = 10
    counts: ClassVar = ("images",)  # the x-axis of the plots; not a measure of work here
    headline: ClassVar = ("accuracy",)
    task: ClassVar = ("unseen",)

    def __init__(
        self,
        *,
        method: str = "multitask",
        labelled: int = 100,
        unseen: int = 0,
        tasks: int = 50,
        samples: int = 500,
        neurons: int = 200,
    ) -> None:
        checks.choice("method", method, METHODS)
        checks.whole("labelled", labelled, 2, 400, "the others are for the test")
        checks.whole("unseen", unseen, 0, 8, "old tasks tell at least two digits apart")
        if unseen == 1:
            raise BadParameter("unseen must be 0 or at least 2, got 1: a task needs two classes")
        checks.count("tasks", tasks, 1)
        checks.count("samples", samples, 1)
        checks.count("neurons", neurons, 1)

        self.method = method
        self.labelled = labelled
        self.unseen = unseen
        self.tasks = tasks
        self.samples = samples
        self.neurons = neurons

    def run(self, batch: Batch) -> None:
        """Log the ``accuracy`` on images that were not labelled."""
        import torch

        from bandits.neural.methods.representations.images import images
        from bandits.neural.methods.representations.multitask_relu import learn_features, probe, relu_features

        noise = partial(batch.noise, dtype=torch.float64)

        pixels, labels = images("mnist")
        x = pixels.flatten(1).to(batch.device)
        digit = torch.from_numpy(labels).to(batch.device)
        x = (x - x.mean(0)) / x.std(0).mean()
        is_known = digit < 10 - self.unseen
        in_old_tasks = is_known & (torch.arange(len(x), device=x.device) < _OLD_IMAGES)
        in_new_task = ~in_old_tasks if self.unseen == 0 else ~is_known

        features = x.expand(batch.size, *x.shape)
        if self.method != "pixels":
            W = noise("weights").normal(self.neurons, x.shape[1])
            if self.method != "random":
                W = learn_features(W, self._draw_old_tasks(x[in_old_tasks], digit[in_old_tasks], noise("tasks")))
            features = relu_features(W, noise("bias").normal(self.neurons), features)

        order = noise("new task").permutation(int(in_new_task.sum()))
        train_rows = order[:, : self.labelled]
        test_rows = order[:, self.labelled :]
        one_hot = torch.nn.functional.one_hot(digit[in_new_task], 10).to(x.dtype)
        rows = torch.arange(batch.size, device=x.device)[:, None]
        features = features[:, in_new_task]
        predicted = probe(features[rows, train_rows], one_hot[train_rows] - 0.1, features[rows, test_rows])
        batch.log(1, "images", self.labelled)
        batch.log(1, "accuracy", (predicted.argmax(-1) == digit[in_new_task][test_rows]).double().mean(1))

    def _draw_old_tasks(self, x: Tensor, digit: Tensor, noise: Noise) -> Iterator[Draw]:
        """Yield tasks that label a random half of the digits 1, the rest -1. Heads and features get disjoint images."""
        import torch

        halves = noise.permutation(len(x)).tensor_split(2, dim=1)
        n_digits = 10 - self.unseen
        task_signs = [
            torch.where(noise.permutation(n_digits) < n_digits // 2, 1, -1).to(x.dtype) for _ in range(self.tasks)
        ]
        if self.method == "single_task":
            task_signs = task_signs[:1] * self.tasks

        for signs in task_signs:
            parts = iter(halves)

            def draw(signs: Tensor = signs, parts: Iterator[Tensor] = parts) -> tuple[Tensor, Tensor]:
                half = next(parts)
                rows = half.gather(1, noise.permutation(half.shape[1])[:, : self.samples])
                return x[rows], signs.gather(1, digit[rows])

            yield draw
