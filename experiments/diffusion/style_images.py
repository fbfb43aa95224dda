"""Stylisation of digits in the colours of a reference image. The trial trains its own networks.

Nothing here imports torch until a trial runs.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial
from bandits.neural.experiment import Training
from bandits.neural.methods.diffusion.models.recipe_settings import SETTINGS

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch
    from bandits.neural.methods.diffusion.styles.painted import PaintedDigits

__all__ = ["TAKES", "StyleMnist", "check_options"]

_STEERED = ("inner", "rate", "optimiser", "until")
TAKES: Mapping[str, tuple[str, ...]] = {  # the parameters of each method
    "copy": (),
    "none": (),
    "guidance": ("weight",),
    "proximal": (*_STEERED, "anchor"),
    "exact": _STEERED,
}
_COUNTS = {"test": 500, "validation": 300}


@register_trial("style_mnist", source="Rout et al. (ICLR 2025), in small")
class StyleMnist:
    """Stylisation on coloured MNIST: generates a digit in the style of a reference that shows another digit.

    Images are 3 x 32 x 32. A style is one of five pairs of colours. Replication r uses image r of ``part`` as the
    reference. A method sees only the reference's features, from a network that classifies styles. Other networks, which
    no method sees, judge the result.

    Args:
        method: none (ignores the reference); copy (returns the reference); guidance (uses the gradient of the feature
            distance through the model, as DPS does); proximal or exact (the two controls of RB-Modulation).
        steps: Steps of the sampler.
        options: Parameters of the method, such as ``{"rate": 0.1}``. Omitted parameters keep the defaults.
        scale: Weight of classifier-free guidance by the digit.
        part: "test", or "validation" for choosing parameters.
        model_seed: Seed of the generating network.
        training: Fraction of the recipes' training steps. Less than 1 is faster but worse.
    """

    gpus: ClassVar = 0.25
    at_once: ClassVar = 64
    headline: ClassVar[tuple[str, ...]] = ("style_score",)
    larger_is_better: ClassVar = ("style_score", "in_style", "recognised")
    smaller_is_better: ClassVar = ("leaked", "colour_error")
    counts: ClassVar = ("nfe_forward", "nfe_backward")
    pooled: ClassVar = ("model_seed",)
    task: ClassVar[tuple[str, ...]] = ("part", "training")
    takes: ClassVar = TAKES
    flow: ClassVar = "mnist_flow"  # recipe of the network that draws digits
    longer: int = 1  # factor on that recipe's training steps
    rescaled: float = 0.0  # strength of guidance rescaling, see `Diffusion`

    def __init__(
        self,
        *,
        method: str = "proximal",
        steps: int = 20,
        options: Mapping[str, Any] | None = None,
        scale: float = 2.0,
        part: str = "test",
        model_seed: int = 0,
        training: float = 1.0,
    ) -> None:
        checks.choice("method", method, tuple(self.takes))
        checks.whole("steps", steps, 1, 1000)
        checks.at_least("scale", scale, 0, most=checks.HUGE)
        checks.choice("part", part, tuple(_COUNTS))
        checks.count("model_seed", model_seed, 0)
        checks.within("training", training, "(0, 1]", "it is a fraction of the recipes' steps")

        self.method = method
        self.steps = steps
        self.scale = scale
        self.options = check_options(method, options, self.takes[method])
        self.part = part
        self.model_seed = model_seed
        self.training = training

    @property
    def items(self) -> int:
        """The number of reference images that replications use in turn."""
        return _COUNTS[self.part]

    @property
    def control(self) -> bool:
        """Whether the method is the control, which copies the reference and so gives a bound."""
        return self.method == "copy"

    @property
    def steering(self) -> str:
        """The method of `generate_in_style` that guides the sampler."""
        return self.method

    def model(self, *parts: Any) -> PaintedDigits:
        """Build the generative model from a flow, a codec, the shape of latents, a schedule and a device."""
        from bandits.neural.methods.diffusion.styles.painted import PaintedDigits

        return PaintedDigits(*parts)

    def prompts(self, asked: Tensor, unknown: Tensor, reference: Tensor) -> tuple[Any, Any]:
        """Return the conditional and the empty prompt for digits (B,). This model ignores references (B, size)."""
        return asked, unknown

    def needs(self) -> Sequence[Training]:
        """List the autoencoder, the flow, the style feature network, and the classifiers that judge style and digit."""

        def plan_training(name: str, seed: int, times: int = 1, **more: int) -> Training:
            steps = max(1, round(SETTINGS[name]["steps"] * self.training * times))
            return Training(name, seed, {"steps": steps, **more})

        codec = plan_training("mnist_codec", self.model_seed)
        return [
            codec,
            plan_training(self.flow, self.model_seed, self.longer, codec_steps=codec.settings["steps"]),
            plan_training("style_classifier", 0),
            plan_training("style_classifier", 1),
            plan_training("painted_classifier", 0),
        ]

    def run(self, batch: Batch) -> None:
        """Log whether the result has the reference's style and the target digit; keep the result and the reference.

        in_style is 1 where the judge sees the reference's style, recognised where the other judge sees the digit asked
        for, and leaked where that judge sees the reference's digit. style_score is in_style times recognised.
        colour_error is the root mean square distance to the reference's true colours. This is stricter than in_style,
        which accepts any shade of the right colour.
        """
        import torch

        from bandits.neural.methods.diffusion.inverse.image_metrics import classifier_agreement
        from bandits.neural.methods.diffusion.models.data import STYLES, load_images
        from bandits.neural.methods.diffusion.models.sampler import Diffusion
        from bandits.neural.methods.diffusion.styles.steered import features_cost, generate_in_style
        from bandits.neural.pipelines.schedule import scaled_linear

        codec, flow, features, style_judge, digit_judge = (
            batch.trained(training.recipe, training.seed, **training.settings) for training in self.needs()
        )

        chosen = [r % self.items for r in batch.replications]
        labels = f"{self.part}_labels"
        grey, reference, reference_digit, style = (
            getattr(load_images(source), name)[chosen].to(batch.device)
            for source, name in (("mnist", self.part), ("painted", self.part), ("painted", labels), ("styles", labels))
        )
        offset = torch.tensor(batch.replications, device=batch.device) % 9
        target_digit = (reference_digit + 1 + offset) % 10  # never the reference's digit
        x = reference
        target_colours = colours = torch.tensor(STYLES, device=batch.device)[style]

        with torch.no_grad():
            latents = codec.encode(grey)
        schedule = scaled_linear()
        noise = batch.noise("sampling")
        model = self.model(flow, codec, tuple(latents.shape[1:]), schedule, batch.device)
        unknown = torch.full_like(target_digit, SETTINGS[self.flow]["classes"])
        cond, uncond = self.prompts(
            target_digit, unknown, torch.cat([latents.flatten(1), target_colours.flatten(1)], 1)
        )
        guidance = {"cond": cond, "uncond": uncond, "scale": self.scale, "rescaled": self.rescaled}
        diffusion = Diffusion(model, schedule, noise, steps=self.steps, **guidance)

        if self.method != "copy":
            cost = features_cost(features, reference)
            z = generate_in_style(
                self.steering, diffusion, noise.normal(model.size), lambda z: cost(model.paint(z)), **self.options
            )
            x, colours = model.paint(z).clamp(-1, 1), model.colours(z).clamp(-1, 1)  # what a screen can show

        in_style = classifier_agreement(style_judge, x, style)
        recognised = classifier_agreement(digit_judge, x, target_digit)
        batch.log(self.steps, "in_style", in_style)
        batch.log(self.steps, "recognised", recognised)
        batch.log(self.steps, "leaked", classifier_agreement(digit_judge, x, reference_digit))
        batch.log(self.steps, "style_score", in_style * recognised)
        batch.log(self.steps, "colour_error", (colours - target_colours).square().mean((1, 2)).sqrt())
        batch.log(self.steps, "nfe_forward", float(diffusion.forward))
        batch.log(self.steps, "nfe_backward", float(diffusion.backward))
        batch.keep("reference", reference)
        batch.keep("drawn", x)


def check_options(method: str, options: Mapping[str, Any] | None, takes: Sequence[str]) -> dict[str, Any]:
    """Check the options against ``takes``, the names that the method accepts, and return a copy."""
    if options is not None and not isinstance(options, Mapping):
        raise ValueError(f"options must be parameters of the method, such as {{'rate': 0.1}}, got {options!r}")
    for name, value in (options or {}).items():
        if name not in takes:
            raise ValueError(f"{method} takes no option '{name}': it takes {', '.join(takes) or 'none'}")
        _check_option(name, value)
    return dict(options or {})


def _check_option(name: str, value: Any) -> None:
    """Validate an option of the method before any model is trained."""
    if name == "inner":
        checks.count(name, value, 1)
    elif name == "rate":
        checks.positive(name, value, most=checks.FLOAT32_MAX)
    elif name == "until":
        checks.within(name, value, "[0, 1]")
    elif name == "optimiser":
        checks.choice(name, value, ("gd", "adam"))
    else:
        checks.at_least(name, value, 0, most=checks.HUGE)
