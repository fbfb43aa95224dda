"""Trial: in-context regression, on low-rank functions and on the diabetes data set."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, ClassVar

from bandits import checks, register_trial

if TYPE_CHECKING:
    from torch import Tensor
    from torch.nn import Module

    from bandits.neural.batch import Batch
    from bandits.neural.methods.attention.contexts import Context
    from bandits.neural.noise import Noise

_RATES = {"softmax": 0.05, "linear": 0.05, "gpt2": 2e-3}  # Adam's learning rate for each trained method
METHODS = (*_RATES, "least_squares", "cross_validated")
_SLOPES = {"linear": 1.0, "cosine": 3.0}
_TEST_CONTEXTS = 500  # held-out contexts for evaluation


@register_trial("attention_regression", source="Collins et al. (2024), Section 4; the real data are this project's own")
class AttentionRegression:
    """In-context regression with attention: logs the share of unexplained variance in new contexts.

    Args:
        method: "softmax" or "linear" attention; "gpt2", a GPT-2 with two small blocks, which needs 1000 steps;
            "least_squares", a linear fit to each context; or "cross_validated", a kernel smoother whose bandwidth is
            chosen for each context. The last two learn nothing across contexts.
        data: "linear" or "cosine": functions of a direction w in a plane that all contexts of a replication share.
            "linear" has slope 1, "cosine" is cos(3 w.x). "diabetes": 442 real patients, of whom 142 are held out.
        examples: Examples in a context.
        d: Input dimension of the functions. Patients have 10 measurements.
        noise_std: Standard deviation of the noise in the functions' labels.
        contexts: Contexts in a training step.
        steps: Steps of Adam.
    """

    gpus: ClassVar = 0.25
    at_once: ClassVar = 10
    headline: ClassVar = ("unexplained",)
    smaller_is_better: ClassVar = ("unexplained", "projection_error")
    task: ClassVar = ("data", "examples", "d", "noise_std")

    def __init__(
        self,
        *,
        method: str = "softmax",
        data: str = "linear",
        examples: int = 50,
        d: int = 10,
        noise_std: float = 0.05,
        contexts: int = 64,
        steps: int = 1500,
    ) -> None:
        checks.choice("method", method, METHODS)
        checks.choice("data", data, (*_SLOPES, "diabetes"))
        checks.whole("examples", examples, 2, 299, "there are 299 training patients besides the query")
        checks.whole("d", d, 3, 100)
        checks.at_least("noise_std", noise_std, 0, most=1000)
        checks.count("contexts", contexts, 1)
        checks.count("steps", steps, 1)
        self.method = method
        self.data = data
        self.examples = examples
        self.d = d
        self.noise_std = noise_std
        self.contexts = contexts
        self.steps = steps

    def run(self, batch: Batch) -> None:
        """Log ``unexplained``; for functions in a plane, also the ``projection_error`` of the learnt weights."""
        import torch

        from bandits.neural.methods.attention.controls import cross_validated, least_squares

        draw = self._make_context_sampler(batch)
        test = draw(batch.noise("test", dtype=torch.float64), _TEST_CONTEXTS, True)
        if self.method == "least_squares":
            predicted = least_squares(test)
        elif self.method == "cross_validated":
            predicted = cross_validated(test)
        else:
            predicted = self._train_and_predict(draw, test, batch)

        error = (predicted - test.target).square().mean(1)
        batch.log(self.steps, "unexplained", error / test.target.var(1, unbiased=False))

    def _make_context_sampler(self, batch: Batch) -> Callable[[Noise, int, bool], Context]:
        """Return ``draw(noise, contexts, new)``, where ``new`` selects held-out patients as queries."""
        import torch

        from bandits.neural.methods.attention.contexts import draw_contexts
        from bandits.neural.methods.attention.patients import Patients

        if self.data == "diabetes":
            patients = Patients(batch.noise("split", dtype=torch.float64))
            return lambda noise, contexts, new: patients.draw(noise, contexts, self.examples, new=new)

        basis = self._draw_plane(batch)
        slope = _SLOPES[self.data]
        return lambda noise, contexts, new: draw_contexts(
            noise,
            contexts,
            function=self.data,
            examples=self.examples,
            basis=basis,
            lipschitz=slope,
            noise_std=self.noise_std,
        )

    def _draw_plane(self, batch: Batch) -> Tensor:
        import torch

        from bandits.neural.methods.attention.contexts import subspace

        return subspace(batch.noise("plane", dtype=torch.float64), self.d, 2)

    def _train_and_predict(self, draw: Callable[[Noise, int, bool], Context], test: Context, batch: Batch) -> Tensor:
        """Train an attention layer on contexts from ``draw``, and return the predictions for ``test``."""
        import torch

        from bandits.neural.methods.attention.prompts import Prompted, small_gpt2
        from bandits.neural.methods.attention.window import LinearAttention, SoftmaxAttention, learn, projection_error
        from bandits.neural.training.networks import Networks

        build: dict[str, Callable[[int], Module]] = {
            "softmax": SoftmaxAttention,
            "linear": LinearAttention,
            "gpt2": lambda d: Prompted(small_gpt2(), d),
        }
        dtype = torch.float32 if self.method == "gpt2" else torch.float64
        layers = Networks(lambda: build[self.method](test.x.shape[-1]), batch.noise("weights", dtype=dtype))

        noise = batch.noise("contexts", dtype=torch.float64)
        learn(layers, lambda: draw(noise, self.contexts, False), steps=self.steps, lr=_RATES[self.method])

        with torch.no_grad():
            if self.data != "diabetes" and self.method != "gpt2":
                batch.log(
                    self.steps, "projection_error", projection_error(layers.weights["M"], self._draw_plane(batch))
                )
            return layers(test.x, test.y, test.q)
