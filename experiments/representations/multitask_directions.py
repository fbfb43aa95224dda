"""Trial: features learnt from tasks that depend on few directions, tested on a new task, in any dimension."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from bandits import checks, register_trial

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch
    from bandits.neural.methods.representations.multitask_relu import Draw
    from bandits.neural.noise import Noise

METHODS = ("multitask", "single_task", "random", "oracle")
_TEST_INPUTS = 2000  # held-out inputs for evaluation
_RANK_TOLERANCE = 0.05  # a singular value above this share of the largest counts as a direction, not as noise


@register_trial("multitask_directions", source="Collins et al. (2024), ICML; one step of its algorithm")
class MultitaskDirections:
    """Multi-task representation learning in one round: logs a linear head's accuracy on a new task.

    A round is one gradient step of the heads, and then one of the features. Inputs are Gaussian. Old (pre-training)
    tasks label an input by the sign of a random combination of r = 3 hidden coordinates z. The new task uses the sign
    of z1 z2 + z3 / 2, which is not linear in z.

    Args:
        method: "multitask"; "single_task"; "random" features; or "oracle", random features of the hidden coordinates.
        dimension: Dimension d of the inputs.
        tasks: Number of tasks to learn features from. With fewer than three, some hidden directions stay hidden.
            "single_task" uses only the first, with the samples of all.
        samples: Samples of each task and step, as a multiple of d.
        neurons: Number of features, m.
        labelled: Labelled samples of the new task.
    """

    gpus: ClassVar = 0.25
    at_once: ClassVar = 10
    counts: ClassVar = ("inputs",)  # the x-axis of the plots; not a measure of work here
    headline: ClassVar = ("accuracy",)
    task: ClassVar = ("labelled",)

    def __init__(
        self,
        *,
        method: str = "multitask",
        dimension: int = 50,
        tasks: int = 50,
        samples: int = 20,
        neurons: int = 200,
        labelled: int = 200,
    ) -> None:
        checks.choice("method", method, METHODS)
        checks.count("dimension", dimension, 4, "three directions matter, others do not")
        for field, count in {"tasks": tasks, "samples": samples, "labelled": labelled}.items():
            checks.count(field, count, 1)
        checks.count("neurons", neurons, 3, "there are three directions to find")

        self.method = method
        self.dimension = dimension
        self.tasks = tasks
        self.samples = samples
        self.neurons = neurons
        self.labelled = labelled

    def run(self, batch: Batch) -> None:
        """Log the ``accuracy`` on the new task, and the ``alignment`` of the features with the hidden coordinates.

        ``directions`` is how many of the three hidden directions the features show. One task shows one, and two tasks
        show two unless the tasks are nearly alike.
        """
        import torch

        from bandits.neural.methods.representations.multitask_relu import alignment, probe, relu_features

        noise = partial(batch.noise, dtype=torch.float64)

        d = self.dimension
        M = torch.linalg.qr(noise("hidden").normal(d, 3))[0].mT
        W = self._learn_weights(noise("weights").normal(self.neurons, d) / d**0.5, M, noise("tasks"))

        x = noise("new task").normal(self.labelled, d)
        x_test = noise("test").normal(_TEST_INPUTS, d)
        bias = noise("bias").normal(self.neurons)
        train_features, test_features = (relu_features(W, bias, points) for points in (x, x_test))
        predicted = probe(train_features, _label_new_task(x @ M.mT)[..., None], test_features)[..., 0]

        batch.log(1, "inputs", d)
        batch.log(1, "accuracy", (predicted.sign() == _label_new_task(x_test @ M.mT)).double().mean(1))
        if self.method != "oracle":
            batch.log(1, "alignment", alignment(W, M))
            batch.log(1, "directions", torch.linalg.matrix_rank(W @ M.mT, rtol=_RANK_TOLERANCE))

    def _learn_weights(self, W: Tensor, M: Tensor, noise: Noise) -> Tensor:
        from bandits.neural.methods.representations.multitask_relu import learn_features

        if self.method == "random":
            return W
        if self.method == "oracle":
            return W @ M.mT @ M
        return learn_features(W, self._draw_old_tasks(M, noise))

    def _draw_old_tasks(self, M: Tensor, noise: Noise) -> Iterator[Draw]:
        """Yield tasks with labels sign(theta.z)."""
        single = self.method == "single_task"
        theta = noise.normal(1 if single else self.tasks, 3)
        for i in range(self.tasks):

            def draw(i: int = 0 if single else i) -> tuple[Tensor, Tensor]:
                x = noise.normal(self.samples * self.dimension, self.dimension)
                return x, (x @ M.mT @ theta[:, i, :, None])[..., 0].sign()

            yield draw


def _label_new_task(z: Tensor) -> Tensor:
    return (z[..., 0] * z[..., 1] + z[..., 2] / 2).sign()
