"""Trial: unlearning in linear models, where the simplest model that never saw the forgotten data is known."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, ClassVar

from bandits import checks, register_trial
from bandits.errors import BadParameter
from bandits.neural.methods.unlearning.methods import UnlearningTrial

if TYPE_CHECKING:
    from torch import Tensor, nn

    from bandits.neural.batch import Batch
    from bandits.neural.methods.unlearning.request import Request, Samples


@register_trial("unlearning_linear", source="Block et al. (2025), for linear models; the data are this project's own")
class UnlearningLinear(UnlearningTrial):
    """Machine unlearning of mislabelled samples in an overparameterised linear model: logs what is left of them.

    Inputs are Gaussian and have more dimensions than there are samples, so the model can fit all labels.

    Args:
        method: A registered unlearner. "retrain" is gradient descent on the kept samples, from weights of 0, and
            has no options.
        training: Steps of gradient descent before unlearning. More steps bring the loss gradients closer to zero.
        steps: Steps that the method may take.
        options: Parameters of the method, such as ``{"lr": 0.01}``. The default comes from `unlearning_tuning`.
        dimension: Dimension of the inputs.
        kept: Samples to keep (the retain set).
        forgotten: Samples to forget (the forget set), whose labels have the wrong sign.
    """

    _is_regression: ClassVar = True
    at_once: ClassVar = 20
    headline: ClassVar = ("distance",)
    smaller_is_better: ClassVar = ("distance",)
    counts: ClassVar = ("loss_gradient",)  # the x-axis of the plots; not a measure of work here
    task: ClassVar = ("steps",)

    def __init__(
        self,
        *,
        method: str = "minnorm_og",
        training: int = 200,
        steps: int = 100,
        options: Mapping[str, float] | None = None,
        dimension: int = 200,
        kept: int = 40,
        forgotten: int = 10,
    ) -> None:
        if method == "retrain" and options:
            raise BadParameter("retrain takes no options in this trial: it uses a step size that converges")
        self.method = self._configure_method(method, options, "unlearning_linear")
        for field, count in {"training": training, "steps": steps, "kept": kept, "forgotten": forgotten}.items():
            checks.count(field, count, 1)
        checks.count("dimension", dimension, kept + forgotten, "the model must be able to fit all samples")

        self.training = training
        self.steps = steps
        self.dimension = dimension
        self.kept = kept
        self.forgotten = forgotten

    def run(self, batch: Batch) -> None:
        """Log the relative ``distance`` to the minimum-norm model that fits the retain set."""
        import torch

        from bandits.neural.methods.unlearning.request import Numbers, Request
        from bandits.neural.training.networks import Networks

        retained, forgotten = self._draw_samples(batch)
        nets = Networks(self._build_model, batch.noise("weights", dtype=torch.float64))
        request = Request(
            nets, retained, forgotten, Numbers(), batch.noise("method", dtype=torch.float64), steps=self.steps
        )
        self._train(request, [retained, forgotten], self.training)

        retrains = self.method.name == "retrain"
        if retrains:
            request.move_to(0 * request.theta())
        batch.log(self.steps, "loss_gradient", request.loss_gradient())
        if retrains:
            self._train(request, [retained], self.steps)
        else:
            self.method(request)

        simplest = (torch.linalg.pinv(retained[0]) @ retained[1])[..., 0]
        distance: Tensor = (request.theta().detach() - simplest).norm(dim=1) / simplest.norm(dim=1)
        batch.log(self.steps, "distance", distance)

    def _draw_samples(self, batch: Batch) -> tuple[Samples, Samples]:
        import torch

        noise = batch.noise("data", dtype=torch.float64)
        x = noise.normal(self.kept + self.forgotten, self.dimension)
        truth = noise.normal(self.dimension)
        y = x @ truth[..., None] / self.dimension**0.5
        return (x[:, : self.kept], y[:, : self.kept]), (x[:, self.kept :], -y[:, self.kept :])

    def _build_model(self) -> nn.Module:
        """Build a model with zero weights, from which gradient descent finds the minimum-norm fit."""
        from torch import nn

        model = nn.Linear(self.dimension, 1, bias=False)
        nn.init.zeros_(model.weight)
        return model

    def _train(self, request: Request, parts: Sequence[Samples], steps: int) -> None:
        """Run gradient descent, with the best constant rate for Gaussian inputs."""
        import torch
        from torch.optim import SGD

        from bandits.neural.training.networks import descend

        x, y = (torch.cat(samples, 1) for samples in zip(*parts, strict=True))
        rate = 1 / (2 * (1 + self.dimension / x.shape[1]))
        descend(lambda: request.loss((x, y)), SGD(request.nets.parameters(), lr=rate), steps)
