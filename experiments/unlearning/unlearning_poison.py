"""Trial: a network learns a sine with some poisoned points and forgets the poison (the paper's first experiment)."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING, ClassVar

from bandits import checks, register_trial
from bandits.analysis.results.trials.verdict_rules import DeclaresVerdictRules, VerdictRules
from bandits.neural.methods.unlearning.methods import UnlearningTrial

if TYPE_CHECKING:
    from torch import Tensor, nn

    from bandits.neural.batch import Batch
    from bandits.neural.methods.unlearning.request import Samples
    from bandits.neural.training.networks import Networks

_HALF_WIDTH = 5 * math.pi  # inputs are uniform between minus and plus this value
_KEPT, _POISONED = 50, 5


@register_trial("unlearning_poison", source="Block et al. (2025), data poisoning")
class UnlearningPoison(UnlearningTrial, DeclaresVerdictRules):
    """Machine unlearning of poisoned points in a regression on a sine: logs the error against sin x.

    The network fits y = sin x at 50 points and y = 1.5 at 5 others, which must then be forgotten. Despite its name, the
    metric ``mean_error`` is the root mean square error.

    Args:
        method: A registered unlearner. "retrain" starts from fresh weights. The controls are "oracle", which never
            saw the poison, and "zero", which predicts 0 everywhere.
        steps: Steps that the method may take.
        options: Parameters of the method, such as ``{"lr": 0.001}``. The default comes from `unlearning_tuning`.
        width: Width of the two hidden layers.
        training: Steps of AdamW before unlearning.
    """

    gpus: ClassVar = 0.25
    _controls: ClassVar = ("oracle", "zero")
    _is_regression: ClassVar = True
    at_once: ClassVar = 10
    headline: ClassVar = ("mean_error", "largest_error")
    smaller_is_better: ClassVar = ("mean_error", "largest_error")
    task: ClassVar = ("steps",)

    def __init__(
        self,
        *,
        method: str = "minnorm_og",
        steps: int = 100,
        options: Mapping[str, float] | None = None,
        width: int = 300,
        training: int = 100_000,
    ) -> None:
        self.method = self._configure_method(method, options, "unlearning_poison")
        for field, count in {"steps": steps, "width": width, "training": training}.items():
            checks.count(field, count, 1)
        self.steps = steps
        self.width = width
        self.training = training

    @property
    def control(self) -> bool:
        """Whether the method is a control that never sees the poisoned points."""
        return self.method.name in ("oracle", "zero")

    def _declare_verdict_rules(self) -> VerdictRules:
        return VerdictRules(is_bound=self.method.name == "oracle")

    def run(self, batch: Batch) -> None:
        """Log the ``largest_error`` and the root mean square error (``mean_error``) on a grid.

        ``training_loss`` is the loss before unlearning. The largest error alone says little, because the constant
        prediction 0 already achieves 1.
        """
        import torch

        from bandits.neural.methods.unlearning.request import Numbers, Request

        retained, forgotten = self._draw_samples(batch)
        nets = self._prepare_networks(batch, retained, forgotten)
        request = Request(nets, retained, forgotten, Numbers(), batch.noise("method"), steps=self.steps)
        batch.log(0, "loss_gradient", request.loss_gradient())
        self.method(request)
        if self.method.name == "zero":
            request.move_to(0 * request.theta())

        grid = torch.linspace(-_HALF_WIDTH, _HALF_WIDTH, 1000, device=batch.device)[:, None]
        with torch.no_grad():
            error = nets(grid.expand(batch.size, -1, -1)) - grid.sin()
        batch.log(self.steps, "largest_error", error.abs().amax((1, 2)))
        batch.log(self.steps, "mean_error", error.square().mean((1, 2)).sqrt())

    def _draw_samples(self, batch: Batch) -> tuple[Samples, Samples]:
        noise = batch.noise("data")
        retained, poisoned = (_HALF_WIDTH * (2 * noise.uniform(count, 1) - 1) for count in (_KEPT, _POISONED))
        return (retained, retained.sin()), (poisoned, 1.5 + 0 * poisoned)

    def _prepare_networks(self, batch: Batch, kept: Samples, poisoned: Samples) -> Networks:
        """Return the networks before unlearning: trained on all data, except for the controls."""
        import torch
        from torch.optim import AdamW

        from bandits.neural.training.networks import Networks, descend

        def initialise_networks() -> Networks:
            return Networks(self._build_network, batch.noise("weights"))

        def train_networks() -> tuple[Networks, Tensor]:
            nets = initialise_networks()
            parts = [kept] if self.control else [kept, poisoned]
            x, y = (torch.cat(part, 1) for part in zip(*parts, strict=True))
            optimiser = AdamW(nets.parameters(), lr=1e-3, fused=True)
            return nets, descend(lambda: (nets(x) - y).square().mean((1, 2)), optimiser, self.training)

        if self.method.name in ("retrain", "zero"):
            return initialise_networks()
        key = (type(self).__name__, self.control, batch.seed, batch.replications, self.width, self.training)
        nets, loss = batch.model(key, train_networks)
        batch.log(0, "training_loss", loss)
        return nets.copy()

    def _build_network(self) -> nn.Module:
        from torch import nn

        first = nn.Linear(1, self.width)
        second = nn.Linear(self.width, self.width)
        return nn.Sequential(first, nn.SiLU(), second, nn.SiLU(), nn.Linear(self.width, 1))
