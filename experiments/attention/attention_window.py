"""Trial: the window that softmax attention learns, compared with the best one in closed form."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch
    from bandits.neural.methods.attention.contexts import Context
    from bandits.neural.noise import Noise

_TEST_CONTEXTS = 2000  # held-out contexts for evaluation
_FIXED: dict[str, Any] = {"examples": 100, "lipschitz": 2.0, "noise_std": 1.0}


@register_trial("attention_window", source="Collins et al. (2024); the closed form is this project's own")
class AttentionWindow:
    """In-context learning of affine functions: logs the excess error of the learnt attention window kappa.

    Attention weights are softmax(kappa x.q) for a query q, so a larger kappa is a narrower window. Inputs x lie on the
    sphere, and the error is relative to the best window. `window_theory` finds the best window, and is exact for many
    examples. With few examples, a learnt window can be slightly better: then the ``excess_error`` is below 0.

    Args:
        method: "learnt"; or "fixed", the best window for L = 2, sigma = 1 and n = 100, whatever the functions are.
        lipschitz: Lipschitz constant (slope) of the functions, L.
        noise_std: Standard deviation of the label noise, sigma.
        examples: Examples in a context, n.
        d: Dimension.
        contexts: Contexts in a training step.
        steps: Steps of Adam, with learning rate 0.05 for log kappa.
    """

    gpus: ClassVar = 0.25
    at_once: ClassVar = 10
    headline: ClassVar = ("excess_error",)
    smaller_is_better: ClassVar = ("excess_error",)
    counts: ClassVar = ("signal",)  # the x-axis of the plots; not a measure of work here
    task: ClassVar = ("d",)

    def __init__(
        self,
        *,
        method: str = "learnt",
        lipschitz: float = 2.0,
        noise_std: float = 1.0,
        examples: int = 100,
        d: int = 3,
        contexts: int = 64,
        steps: int = 1500,
    ) -> None:
        checks.choice("method", method, ("learnt", "fixed"))
        for field, value in {"lipschitz": lipschitz, "noise_std": noise_std}.items():
            checks.positive(field, value, most=checks.FLOAT32_MAX)
            checks.at_least(field, value, 0, most=1000)
        checks.count("examples", examples, 2, "with one example the window has no effect")
        checks.whole("d", d, 2, 100)
        checks.count("contexts", contexts, 1)
        checks.count("steps", steps, 1)
        self.method = method
        self.d = d
        self.contexts = contexts
        self.steps = steps
        self.lipschitz = lipschitz
        self.noise_std = noise_std
        self.examples = examples

    def run(self, batch: Batch) -> None:
        """Log ``kappa``, ``signal`` = n L^2 / sigma^2, and ``excess_error``, relative to the best window's error."""
        import torch

        from bandits.neural.methods.attention.contexts import draw_contexts
        from bandits.neural.methods.attention.window import attend
        from bandits.neural.methods.attention.window_theory import best_kappa

        def compute_error(kappa: Tensor) -> Tensor:
            return (attend(test.x, test.y, kappa[:, None, None] * test.q) - test.target).square().mean(1)

        setting: dict[str, Any] = {"examples": self.examples, "lipschitz": self.lipschitz, "noise_std": self.noise_std}
        identity = torch.eye(self.d, dtype=torch.float64, device=batch.device).expand(batch.size, -1, -1)

        def draw(noise: Noise, contexts: int) -> Context:
            return draw_contexts(noise, contexts, function="affine", basis=identity, **setting)

        best = torch.full((batch.size,), best_kappa(d=self.d, **setting), dtype=identity.dtype, device=batch.device)
        if self.method == "learnt":
            noise = batch.noise("contexts", dtype=identity.dtype)
            kappa = self._learn_kappa(lambda: draw(noise, self.contexts), batch)
        else:
            kappa = torch.full_like(best, best_kappa(d=self.d, **_FIXED))

        test = draw(batch.noise("test", dtype=identity.dtype), _TEST_CONTEXTS)
        batch.log(self.steps, "kappa", kappa)
        batch.log(self.steps, "signal", self.examples * (self.lipschitz / self.noise_std) ** 2)
        batch.log(self.steps, "excess_error", compute_error(kappa) / compute_error(best) - 1)

    def _learn_kappa(self, draw: Callable[[], Context], batch: Batch) -> Tensor:
        import torch

        from bandits.neural.methods.attention.window import Window, learn
        from bandits.neural.training.networks import Networks

        layers = Networks(Window, batch.noise("weights", dtype=torch.float64))
        learn(layers, draw, steps=self.steps)
        kappa: Tensor = layers.weights["log_kappa"].detach().exp()
        return kappa
