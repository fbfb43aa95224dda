"""Stylisation of digits with a network that attends to the reference image.

Nothing here imports torch until a trial runs.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial

from .style_images import TAKES, StyleMnist

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.methods.diffusion.styles.painted import PromptedDigits

__all__ = ["METHODS", "ReferenceMnist"]

METHODS: Mapping[str, tuple[str, str]] = {  # how the network attends to the reference, and how the sampler is steered
    "none": ("hidden", "none"),
    "concat": ("together", "none"),
    "afa": ("aggregated", "none"),
    "control": ("hidden", "proximal"),
    "concat+control": ("together", "proximal"),
    "afa+control": ("aggregated", "proximal"),
}


@register_trial("reference_mnist", source="Rout et al. (ICLR 2025), in small")
class ReferenceMnist(StyleMnist):
    """Stylisation and content leakage on coloured MNIST, with a network that attends to the reference image.

    The task is that of `style_mnist`. In training, each image was its own reference, as in Stable Cascade. So the digit
    of a reference can leak, and not only the colours. The trial measures both.

    Args:
        method: none (no reference); concat (one attention to the tokens of image, digit and reference); afa (attention
            feature aggregation); control (the proximal control of RB-Modulation, without attention to the reference);
            concat+control; or afa+control (RB-Modulation).
        steps: Steps of the sampler.
        options: Parameters of the control, such as ``{"rate": 0.1}``. Omitted parameters keep the defaults.
        scale: Weight of classifier-free guidance.
        guided_by: "digit" keeps the reference in the empty prompt. "prompt" leaves the reference out, and rescales the
            guided noise towards the standard deviation without guidance, as the authors' code does.
        part: "test", or "validation" for choosing parameters.
        model_seed: Seed of the generating network.
        training: Fraction of the recipes' training steps. Less than 1 is faster but worse.
        longer: Factor on the training steps of the generating network.
    """

    headline: ClassVar = ("leaked", "style_score")
    task: ClassVar = ("part", "training", "longer", "guided_by")
    takes: ClassVar = {name: TAKES[steering] for name, (_, steering) in METHODS.items()}
    flow: ClassVar = "prompted_flow"

    def __init__(
        self,
        *,
        method: str = "afa+control",
        steps: int = 20,
        options: Mapping[str, Any] | None = None,
        scale: float = 2.0,
        guided_by: str = "digit",
        part: str = "test",
        model_seed: int = 0,
        training: float = 1.0,
        longer: int = 1,
    ) -> None:
        shared: dict[str, Any] = {"steps": steps, "scale": scale, "part": part, "model_seed": model_seed}
        super().__init__(method=method, options=options, training=training, **shared)
        checks.choice("guided_by", guided_by, ("digit", "prompt"))
        checks.whole("longer", longer, 1, 100)
        self.attention, self._steering = METHODS[method]
        self.guided_by = guided_by
        self.longer = longer
        self.rescaled = 0.7 if guided_by == "prompt" else 0.0

    @property
    def steering(self) -> str:
        """The method of `generate_in_style` that guides the sampler."""
        return self._steering

    def model(self, *parts: Any) -> PromptedDigits:
        """Build the generative model from a flow, a codec, the shape of latents, a schedule and a device."""
        from bandits.neural.methods.diffusion.styles.painted import PromptedDigits

        return PromptedDigits(*parts)

    def prompts(self, asked: Tensor, unknown: Tensor, reference: Tensor) -> tuple[Any, Any]:
        """Return the conditional and the empty prompt, for digits (B,) and references (B, size)."""
        from bandits.neural.methods.diffusion.models.prompted import Prompt
        from bandits.neural.methods.diffusion.styles.aggregation import aggregate, together

        mix = aggregate if self.attention == "aggregated" else together
        visible_reference = reference * (self.attention != "hidden")
        conditional = Prompt(asked, visible_reference, mix)
        empty = Prompt(unknown, visible_reference * (self.guided_by == "digit"), mix)
        return conditional, empty
