"""Trial: machine unlearning of a few passages from a fine-tuned adapter of a language model."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial
from bandits.errors import BadParameter
from bandits.neural.errors import NumericalError
from bandits.neural.methods.unlearning.methods import CLASSIFICATION, Method, candidates

from ..language.reads_text import ReadsText

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch
    from bandits.neural.methods.unlearning.deletion import Deletion, Left
    from bandits.neural.training.networks import Networks

_CONTROLS = ("oracle", "nothing")
_RATES = (1e-3, 0.01, 0.03)  # to choose from
_WORDS = 400  # that the small model knows


@register_trial("unlearning_text", source="after Block et al. (2025); this project's own check on language models")
class UnlearningText(ReadsText):
    """Machine unlearning of passages from a LoRA adapter: logs its distance from one that never saw them.

    ``memory`` is how much better the adapter predicts these passages than new ones. ``harm`` is how much worse it
    predicts the passages to keep. Both are in nats per token, relative to an adapter that never saw the forgotten
    passages. ``distance`` combines them. Each method first tries several hyperparameter settings on another adapter
    with other passages. The best one is used and logged.

    Args:
        method: One of `methods.METHODS`. "retrain" trains a new adapter for as many steps as the others take, "oracle"
            for as long as the first one was trained. "nothing" leaves the adapter as it is.
        steps: Steps that the method may take.
        tries: Hyperparameter settings that every method tries, at most twelve.
        kept: Passages to keep (the retain set).
        forgotten: Passages to forget (the forget set). There are as many new ones.
        training: Steps of AdamW for each adapter before unlearning.
        lr: Learning rate of these steps.
        rank: Rank of the adapters, which are on every linear layer.
        length: Tokens in a passage.
        text: Folder with a file or subfolder for each subject; ``--text`` sets it. Without it, the documentation of
            Python and SciPy functions.
        text_digest: Digest that the text must have, filled in where the trial is declared.
        model: Folder of a causal or masked language model; ``--model`` sets it. Without it, a small model is trained on
            half of the text.
        weights: Digest that the model must have; ``--model`` fills it in.
    """

    gpus: ClassVar = 0.5
    headline: ClassVar = ("distance", "memory", "harm")
    smaller_is_better: ClassVar = ("distance",)
    task: ClassVar = ("kept", "forgotten", "length", "text_digest", "weights")

    def __init__(
        self,
        *,
        method: str = "minnorm_og",
        steps: int = 30,
        tries: int = 6,
        kept: int = 30,
        forgotten: int = 20,
        training: int = 300,
        lr: float = 0.01,
        rank: int = 8,
        length: int = 16,
        text: str = "",
        text_digest: str = "",
        model: str = "",
        weights: str = "",
    ) -> None:
        checks.choice("method", method, (*CLASSIFICATION, *_CONTROLS))
        counts = {"steps": steps, "kept": kept, "forgotten": forgotten, "training": training}
        for field, count in counts.items():
            checks.count(field, count, 1)
        checks.whole("tries", tries, 1, 12)
        checks.positive("lr", lr, most=checks.FLOAT32_MAX)
        checks.at_least("lr", lr, 0, most=checks.HUGE)
        self._read(length, text, text_digest, model, weights, rank)
        self.method = method
        self.steps = steps
        self.tries = tries
        self.kept = kept
        self.forgotten = forgotten
        self.training = training
        self.lr = lr

    @property
    def control(self) -> bool:
        """Whether this is a control, which does nothing or never saw the forget set."""
        return self.method in _CONTROLS

    def check(self) -> None:
        """Refuse a model that predicts no words, too, and a text that is too short."""
        super().check()
        if self.model:
            from bandits.neural.methods.language.predictors import check_predicts

            check_predicts(self.model)
        self._drawn_from(len(self._read_text()[1]) // (1 if self.model else 2))

    def run(self, batch: Batch) -> None:
        """Practise on one request, and log what is left after another."""
        practice, request = batch.model(self._key(batch), lambda: self._deletions(batch))

        def after(deletion: Deletion, options: dict[str, float]) -> Left:
            method = Method(self.method, (self.method,), options, "unlearning_text")
            return deletion.after(method, batch.noise("method"), self.steps)

        best = {} if self.control else self.choose(lambda options: float(after(practice, options).distance))
        left = after(request, best)
        for name in self.headline:
            batch.log(self.steps, name, getattr(left, name))
        for name, value in best.items():
            batch.log(self.steps, name, value)

    def choose(self, distance: Callable[[dict[str, float]], float]) -> dict[str, float]:
        """The setting that comes closest. One whose steps are too long, so that training diverges, is out."""

        def or_never(options: dict[str, float]) -> float:
            try:
                return distance(options)
            except NumericalError:
                return math.inf

        return min(self._settings(), key=or_never)

    def _settings(self) -> list[dict[str, float]]:
        """The candidate hyperparameters; MinNorm-OG simplifies twice, and sees the gradients of eight passages."""
        simplify = {"every": max(1, self.steps // 3), "last": 1 / 3, "samples": 8}
        every = candidates(self.method, self.steps, _RATES, **(simplify if self.method == "minnorm_og" else {}))
        apart = (len(every) - 1) / max(1, self.tries - 1)
        if self.tries > 1:
            return [every[round(apart * i)] for i in range(self.tries)]
        return [every[len(every) // 2]]

    def _key(self, batch: Batch) -> tuple[Any, ...]:
        """The cache key of the adapters, which all methods share."""
        sizes = (self.kept, self.forgotten, self.training, self.lr, self.rank, self.length)
        return ("unlearning_text", batch.seed, tuple(batch.replications), sizes, self.text_digest, self.weights)

    def _deletions(self, batch: Batch) -> list[Deletion]:
        """Two requests that share no passage."""
        import torch

        from bandits.neural.methods.language.predictors import questions
        from bandits.neural.methods.unlearning.deletion import Deletion

        key = ("adapted", self.text_digest, self.weights, self.length, self.rank)
        nets, passages, mask, vocabulary = batch.model(key, lambda: self._adapted(batch))
        self._drawn_from(len(passages))

        def deletion(rows: Tensor, number: int) -> Deletion:
            return Deletion(
                nets,
                *(questions(group[None], mask) for group in torch.split(passages[rows], self._groups)),
                vocabulary=vocabulary,
                noise=batch.noise("adapters", number),
                training=self.training,
                lr=self.lr,
            )

        order = batch.noise("passages").permutation(len(passages))[0, : 2 * sum(self._groups)]
        return [deletion(rows, number) for number, rows in enumerate(order.chunk(2))]

    @property
    def _groups(self) -> list[int]:
        """Passages to keep, to forget, and new ones."""
        return [self.kept, self.forgotten, self.forgotten]

    def _drawn_from(self, passages: int) -> None:
        """Refuse a text with too few passages for two requests."""
        if passages < 2 * sum(self._groups):
            raise BadParameter(
                f"text: {passages} different passages are left for requests, expected {2 * sum(self._groups)}: add "
                "text, or lower kept, forgotten or length"
            )

    def _read_text(self) -> tuple[Any, Tensor]:
        """The tokenizer, and all different passages."""
        from bandits.neural.methods.language.predictors import read_passages

        return read_passages(self.text, self.text_digest, self.model, self.length, _WORDS)

    def _adapted(self, batch: Batch) -> tuple[Networks, Tensor, int | None, int]:
        """The language model with adapters, passages for requests, the mask if it has one, and its number of tokens."""
        import torch

        from bandits.neural.methods.language.encoders import with_lora
        from bandits.neural.methods.language.predictors import Predictor, finds_hidden_words, load_model, small_model
        from bandits.neural.training.networks import Networks

        tokenizer, passages = self._read_text()
        passages = passages.to(batch.device)
        if self.model:
            model = load_model(self.model)
        else:
            first, passages = passages[torch.randperm(len(passages))].chunk(2)
            model = small_model(first, len(tokenizer))
        mask = tokenizer.mask_token_id if finds_hidden_words(model.config) else None
        vocabulary = len(model.get_output_embeddings().weight)
        nets = Networks(lambda: Predictor(with_lora(model, self.rank), mask), batch.noise("weights"))
        return nets, passages, mask, vocabulary
