"""Unconditional DDIM sampling of digits in pixel space: the basis of guided samplers, and a speed benchmark.

`bandits bench --neural` runs this trial in batches and one replication at a time.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar

from bandits import checks, register_trial
from bandits.neural.experiment import Training
from bandits.neural.methods.diffusion.models.recipe_settings import SETTINGS

if TYPE_CHECKING:
    from bandits.neural.batch import Batch

__all__ = ["DigitDDIM"]

_STEPS = {name: SETTINGS[name]["steps"] for name in ("unet_eps", "pix_eps")}  # training steps


@register_trial("digit_ddim", source="Song et al. (2021), Eq. 12")
class DigitDDIM:
    """DDIM sampling with a trained noise predictor: one digit of 8 x 8 pixels per replication.

    Args:
        network: unet_eps (convolutional) or pix_eps (a perceptron).
        steps: Steps of the sampler, from 1 to 1000.
        eta: 0 is deterministic, 1 is ancestral.
        training: Fraction of the recipe's training steps. 0 keeps the initial weights, which does not affect the speed
            of sampling.
        model_seed: Seed of the training.
        precision: float64 or float32. With float64 a digit does not depend on the batch (1e-10). With float32 a digit
            varies a little (1e-5), but `unet_eps` is three times as fast on a CPU.
    """

    gpus: ClassVar = 0.25
    pilot: ClassVar = {"steps": 2}
    smaller_is_better: ClassVar = ("nearest",)
    counts: ClassVar = ("nfe_forward",)
    pooled: ClassVar = ("model_seed",)

    def __init__(
        self,
        *,
        network: str = "unet_eps",
        steps: int = 200,
        eta: float = 0.0,
        training: float = 1.0,
        model_seed: int = 0,
        precision: str = "float64",
    ) -> None:
        checks.choice("network", network, list(_STEPS))
        checks.whole("steps", steps, 1, 1000)
        checks.within("eta", eta, "[0, 1]")
        checks.within("training", training, "[0, 1]")
        checks.count("model_seed", model_seed, 0)
        checks.choice("precision", precision, ("float64", "float32"))

        self.network = network
        self.steps = steps
        self.eta = eta
        self.precision = precision
        self.training = training
        self.model_seed = model_seed

    def needs(self) -> Sequence[Training]:
        """List the network to train; nothing if ``training`` is 0."""
        steps = max(1, round(_STEPS[self.network] * self.training))
        if self.training:
            return [Training(self.network, self.model_seed, {"steps": steps})]
        return []

    def run(self, batch: Batch) -> None:
        """Log the root mean square distance to the nearest test digit, and the network evaluations; keep the digits."""
        import torch

        from bandits.neural.methods.diffusion.models.data import load_digits
        from bandits.neural.methods.diffusion.models.recipes import RECIPES, schedule_of
        from bandits.neural.methods.diffusion.models.sampler import Diffusion, play
        from bandits.neural.training.loop import untrained

        recipe = RECIPES[self.network]
        digits = load_digits()
        dtype = torch.float64 if self.precision == "float64" else torch.float32
        if self.training:
            (training,) = self.needs()
            model = batch.trained(training.recipe, training.seed, dtype=dtype, **training.settings)
        else:
            key = ("untrained", self.network, self.precision)
            model = batch.model(key, lambda: untrained(recipe, recipe.settings, digits.train).to(dtype))

        noise = batch.noise("sampling", dtype=dtype)
        schedule = schedule_of(recipe.settings)
        diffusion = Diffusion(model, schedule, noise, steps=self.steps, eta_d=self.eta)

        def update(z: torch.Tensor, t: int, earlier: int) -> torch.Tensor:
            eps, clean = diffusion.denoise(z, t)
            return diffusion.step(clean, eps, t, earlier)

        with torch.no_grad():
            x = play(diffusion, noise.normal(*digits.train.shape[1:]), update)

        distances = (x.flatten(1)[:, None] - digits.test.to(x).flatten(1)).square().mean(2).sqrt()
        batch.log(self.steps, "nearest", distances.min(1).values)
        batch.log(self.steps, "nfe_forward", float(diffusion.forward))
        batch.keep("digit", x)
