"""Trial: fine-tuning a diffusion model without copying its images, by MemControl's search of masks or by a control."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import agent, checks, register_trial
from bandits.errors import BadParameter, PlayError
from bandits.neural.experiment import Training
from bandits.neural.methods.diffusion.models.recipe_settings import SETTINGS
from bandits.simulation.specs import Spec

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch

METHODS = ("searched_masks", "random_masks", "early_stopping", "deduplicated", "lora", "full")
RECIPE = "mnist_residual"
BLOCKS = tuple(range(SETTINGS[RECIPE]["depth"]))
SPLIT = (100, 700, 700)  # sizes of the training, validation and test sets
REPEATED = 5  # training images that are duplicated
ADAPTER_RATES = [0.004, 0.01, 0.02]  # methods without a search use the last rate
FULL_RATES = [0.0002, 0.0006, 0.002]
SHOWN = 4  # the report shows a grid of SHOWN x SHOWN samples


@register_trial(
    "memcontrol", version=2, source="after Dutt et al. (2025); the model, data and metrics are this project's own"
)
class MemControl:
    """MemControl: a multi-objective search for the blocks of a diffusion model to fine-tune, against memorisation.

    A model of MNIST learns 100 of scikit-learn's digits, of which five are repeated. Two metrics are minimised:
    ``copies``, the share of samples that copy a training image, and ``frechet``, the squared Frechet distance of the
    samples' pixels to other digits. A method that searches takes from the Pareto front the setting with the least
    distance to the validation digits within the limit on copies. That choice is trained anew with another seed, and
    judged on the test digits. Each replication has a separate split of the digits.

    Args:
        method: "searched_masks" searches the blocks that get a LoRA adapter, and the learning rate; "random_masks"
            draws both. "early_stopping" searches rate and steps of training all weights; "deduplicated" does so without
            the repetitions. "lora" adapts the blocks of ``mask``, and "full" trains all weights, without a search.
        mask: For "lora": numbers of the blocks that get an adapter, from 0 to 9.
        rank: Rank of the adapters.
        steps: Steps of a fine-tuning, unless stopped early.
        tries: Budget of a search, in fine-tunings.
        by: Optimiser of the search: "nsga2" or "tpe".
        most_copies: The limit on ``copies``. If no try meets the limit, the try with the fewest copies is chosen.
        repeats: How often each of the five digits occurs.
        samples: Images that are drawn for the metrics.
        training: Fraction of the pre-training's steps.
    """

    gpus: ClassVar = 0.25
    at_once: ClassVar = 1
    libraries: ClassVar = ("optuna",)
    headline: ClassVar = ("copies", "frechet")
    smaller_is_better: ClassVar = ("copies", "frechet")
    counts: ClassVar = ("total_steps", "chosen_steps", "chosen_blocks")

    def __init__(
        self,
        *,
        method: str = "searched_masks",
        mask: Sequence[int] = BLOCKS,
        rank: int = 4,
        steps: int = 150,
        tries: int = 96,
        by: str = "nsga2",
        most_copies: float = 0.03,
        repeats: int = 20,
        samples: int = 1000,
        training: float = 1.0,
    ) -> None:
        checks.choice("method", method, METHODS)
        if isinstance(mask, str) or not isinstance(mask, Sequence):
            raise BadParameter(f"mask must be a list of blocks, such as [0,9], got {mask!r:.60}")
        for block in mask:
            checks.whole("mask", block, 0, BLOCKS[-1])
        checks.whole("rank", rank, 1, SETTINGS[RECIPE]["width"])
        checks.count("steps", steps, 2)
        checks.count("tries", tries, 1)
        checks.choice("by", by, ("nsga2", "tpe"))
        checks.within("most_copies", most_copies, "[0, 1]")
        checks.count("repeats", repeats, 1)
        checks.count("samples", samples, SHOWN**2)
        checks.within("training", training, "(0, 1]")

        self.method = method
        self.mask = sorted(set(mask))
        self.rank = rank
        self.steps = steps
        self.tries = tries
        self.by = by
        self.most_copies = most_copies
        self.repeats = 1 if method == "deduplicated" else repeats
        self.samples = samples
        self.training = training

    def needs(self) -> Sequence[Training]:
        """List the network to train: the base model of MNIST."""
        return [Training(RECIPE, 0, {"steps": max(1, round(SETTINGS[RECIPE]["steps"] * self.training))})]

    def _choose_optimiser(self) -> Spec:
        return agent("random_search" if self.method == "random_masks" else self.by)

    def run(self, batch: Batch) -> None:
        """Log both metrics on the test and validation digits, and the choice; keep samples, and the search's tries."""
        import torch

        from bandits.neural.methods.diffusion.constrained.series_metrics import frechet_distance
        from bandits.neural.methods.diffusion.memorisation import FineTuning, copy_rate, sample_images
        from bandits.neural.methods.diffusion.models.data import load_digits

        (training,) = self.needs()
        base = batch.trained(training.recipe, training.seed, **training.settings)
        digits = load_digits().train.flatten(1).to(batch.device)
        train, validation, test = digits[batch.noise("split").permutation(len(digits))[0]].split(SPLIT)
        images = torch.cat([train[REPEATED:], train[:REPEATED].repeat(self.repeats, 1)])
        steps_spent: list[int] = []

        def draw(settings: Mapping[str, Any], stage: str) -> Tensor:
            """Fine-tune and sample. All tries and methods have the same random numbers in one stage."""
            tuning = FineTuning(base, self._blocks(settings), self.rank, settings["rate"], settings["steps"])
            steps_spent.append(tuning.steps)
            (seed,) = batch.noise(stage, "training").seeds()
            return sample_images(tuning.fit(images, seed), batch.noise(stage, "sampling"), self.samples)

        def score(drawn: Tensor, held_out: Tensor) -> dict[str, float]:
            return {"copies": copy_rate(drawn, train), "frechet": frechet_distance(drawn, held_out)}

        def validate(**settings: Any) -> dict[str, float]:
            return score(draw({"steps": self.steps} | settings, "search"), validation)

        settings, validation_scores = self._choose_settings(validate, batch)
        settings = {"steps": self.steps} | settings
        drawn = draw(settings, "test")

        for metric, value in score(drawn, test).items():
            batch.log(self.steps, metric, value)
            batch.log(self.steps, f"validation_{metric}", validation_scores[metric])
        batch.log(self.steps, "total_steps", sum(steps_spent))
        batch.log(self.steps, "chosen_steps", settings["steps"])
        if (blocks := self._blocks(settings)) is not None:
            batch.log(self.steps, "chosen_blocks", len(blocks))

        framed = torch.nn.functional.pad(drawn[: SHOWN**2].reshape(SHOWN, SHOWN, 8, 8), (1, 1, 1, 1), value=-1.0)
        batch.keep("samples", framed.transpose(1, 2).reshape(1, 1, 10 * SHOWN, 10 * SHOWN))

    def _choose_settings(
        self, validate: Callable[..., dict[str, float]], batch: Batch
    ) -> tuple[dict[str, Any], dict[str, float]]:
        """Return the method's settings, and the metrics on the validation digits."""
        from bandits.applications.tuning.search import search

        if self.method in ("lora", "full"):
            fixed = {"rate": (ADAPTER_RATES if self.method == "lora" else FULL_RATES)[-1]}
            return fixed, validate(**fixed)

        space: dict[str, Any] = {"rate": FULL_RATES, "steps": (max(1, self.steps // 100), self.steps)}
        if self.method in ("searched_masks", "random_masks"):
            space = {"rate": ADAPTER_RATES} | {f"block_{block}": [0, 1] for block in BLOCKS}
        optimiser = self._choose_optimiser()
        result = search(
            validate, space, tries=self.tries, goal={"copies": "min", "frechet": "min"}, by=optimiser, seed=batch.seed32
        )
        if failed := [attempt for attempt in result.tries if attempt.error]:  # failures would shrink the budget
            raise PlayError(f"the try {failed[0].label} has failed: {failed[0].error}")

        result.table.drop(columns="seconds").to_csv(batch.folder() / "tries.csv", index=False)
        chosen = min(
            result.front,
            key=lambda attempt: (max(attempt.values["copies"], self.most_copies), attempt.values["frechet"]),
        )
        return chosen.settings, chosen.values

    def _blocks(self, settings: Mapping[str, Any]) -> list[int] | None:
        """Return the blocks that get an adapter; None if all weights are trained."""
        if self.method == "lora":
            return self.mask
        if self.method in ("searched_masks", "random_masks"):
            return [block for block in BLOCKS if settings[f"block_{block}"]]
        return None
