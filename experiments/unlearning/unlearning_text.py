"""Trial: machine unlearning of a few passages from a fine-tuned adapter of a language model."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from functools import cache
from numbers import Real
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

from bandits import checks, register_trial
from bandits.analysis.results.trials.verdict_rules import DeclaresVerdictRules, VerdictRules
from bandits.errors import BadParameter
from bandits.neural.errors import NumericalError
from bandits.neural.methods.unlearning.methods import Method, UnlearningTrial, candidates

from ..language.reads_text import ReadsText

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch
    from bandits.neural.methods.unlearning.deletion import Deletion, UnlearningScores
    from bandits.neural.training.networks import Networks

_RATES = (1e-3, 0.01, 0.03)  # candidate learning rates
_WORDS = 400  # vocabulary size of the small model


class _AdaptedModel(NamedTuple):
    """A language model with adapters, and the passages that deletion requests are drawn from."""

    nets: Networks
    passages: Tensor
    mask_token: int | None  # None for a causal model
    vocabulary_size: int


@register_trial("unlearning_text", source="after Block et al. (2025); this project's own check on language models")
class UnlearningText(ReadsText, UnlearningTrial, DeclaresVerdictRules):
    """Machine unlearning of passages from a LoRA adapter: logs its distance from one that never saw them.

    ``memory`` is how much better the adapter predicts the forgotten passages than new passages. ``harm`` is how much
    worse the adapter predicts the passages to keep. Both are in nats per token, relative to an adapter that never saw
    the forgotten passages. ``distance`` is the Euclidean norm of (memory, max(harm, 0)). Each method first tries
    several hyperparameter settings on another adapter with other passages. The best setting is used and logged.

    Args:
        method: A registered unlearner, "oracle" or "nothing". "retrain" trains a new adapter for as many steps
            as the others take, "oracle" for as long as the first adapter was trained. "nothing" leaves the adapter
            unchanged.
        steps: Steps that the method may take.
        tries: Hyperparameter settings that every method tries, at most twelve.
        kept: Passages to keep (the retain set).
        forgotten: Passages to forget (the forget set). There are as many new passages.
        training: Steps of AdamW for each adapter before unlearning.
        lr: Learning rate of AdamW before unlearning.
        rank: Rank of the adapters, which are on every linear layer.
        length: Tokens in a passage.
        text: Folder with a file or subfolder for each subject; set by ``--text``. By default, the documentation of
            Python and SciPy functions.
        text_digest: Digest that the text must have, filled in when the trial is declared.
        model: Folder of a causal or masked language model; set by ``--model``. By default, a small model is trained on
            half of the text.
        weights: Digest that the model must have; filled in by ``--model``.
        options: Options of the method that are fixed, and so not tuned.
    """

    _controls: ClassVar = ("oracle", "nothing")
    later_parameters: ClassVar = ("options",)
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
        options: Mapping[str, Any] | None = None,
    ) -> None:
        self._is_built_in = self.require_method(method).built_in
        counts = {"steps": steps, "kept": kept, "forgotten": forgotten, "training": training}
        for field, count in counts.items():
            checks.count(field, count, 1)
        checks.whole("tries", tries, 1, 12)
        checks.positive("lr", lr, most=checks.FLOAT32_MAX)
        checks.at_least("lr", lr, 0, most=checks.HUGE)

        self._store_text_parameters(length, text, text_digest, model, weights, rank)
        self.method = method
        self.steps = steps
        self.tries = tries
        self.kept = kept
        self.forgotten = forgotten
        self.training = training
        self.lr = lr
        if not isinstance(options, Mapping | None):
            raise BadParameter(f"options must be parameters of the method, such as {{'lr': 0.01}}, got {options!r:.60}")
        self.options = dict(options or {})
        self._configure_method(method, self._settings()[0], "unlearning_text")  # checks the options

    @property
    def control(self) -> bool:
        """Whether this is a control, which does nothing or never saw the forget set."""
        return self.method in self._controls

    def _override_defaults(self, defaults: dict[str, Any]) -> dict[str, Any]:
        return {}  # each replication chooses its own options

    def _declare_verdict_rules(self) -> VerdictRules:
        return VerdictRules(is_bound=self.method == "oracle")

    def check(self) -> None:
        """Also refuse a model without a language modelling head, and a text that is too short."""
        super().check()
        if self.model:
            from bandits.neural.methods.language.predictors import check_predicts

            check_predicts(self.model)
        self._check_passage_count(len(self._read_text()[1]) // (1 if self.model else 2))

    def run(self, batch: Batch) -> None:
        """Tune the method on one deletion request, and log the metrics on a second request."""
        practice, request = batch.model(self._key(batch), lambda: self._draw_deletions(batch))

        def unlearn(deletion: Deletion, options: dict[str, float]) -> UnlearningScores:
            method = Method(self.method, (self.method,), options, "unlearning_text")
            return deletion.after(method, batch.noise("method"), self.steps)

        if self.control:
            best = {}
        else:
            best = self.choose(lambda options: float(unlearn(practice, options).distance))
        outcome = unlearn(request, best)
        for name in self.headline:
            batch.log(self.steps, name, getattr(outcome, name))
        for name, value in best.items():
            if isinstance(value, Real):  # a user's option may be a text
                batch.log(self.steps, name, value)

    def choose(self, distance: Callable[[dict[str, float]], float]) -> dict[str, float]:
        """Return the setting with the smallest distance. A setting whose training diverges ranks last."""

        def distance_or_infinity(options: dict[str, float]) -> float:
            try:
                return distance(options)
            except NumericalError:
                return math.inf

        return min(self._settings(), key=distance_or_infinity)

    def _settings(self) -> list[dict[str, float]]:
        """List the candidate settings. MinNorm-OG takes two projection steps, with the gradients of 8 passages."""
        simplify = {"every": max(1, self.steps // 3), "last": 1 / 3, "samples": 8}
        fixed = simplify if self._is_built_in and self.method == "minnorm_og" else {}
        grid = [setting | self.options for setting in candidates(self.method, self.steps, _RATES, **fixed)]
        stride = (len(grid) - 1) / max(1, self.tries - 1)
        if self.tries > 1:
            return [grid[round(stride * i)] for i in range(self.tries)]
        return [grid[len(grid) // 2]]

    def _key(self, batch: Batch) -> tuple[Any, ...]:
        """Return the cache key of the adapters, which all methods share."""
        sizes = (self.kept, self.forgotten, self.training, self.lr, self.rank, self.length)
        return ("unlearning_text", batch.seed, tuple(batch.replications), sizes, self.text_digest, self.weights)

    def _draw_deletions(self, batch: Batch) -> list[Deletion]:
        """Draw two deletion requests that share no passage."""
        import torch

        from bandits.neural.methods.language.predictors import make_inputs_and_targets
        from bandits.neural.methods.unlearning.deletion import Deletion

        key = ("adapted", self.text_digest, self.weights, self.length, self.rank)
        nets, passages, mask, vocabulary = batch.model(key, lambda: self._build_adapted_model(batch))
        self._check_passage_count(len(passages))

        def make_deletion(rows: Tensor, number: int) -> Deletion:
            return Deletion(
                nets,
                *(
                    make_inputs_and_targets(group[None], mask)
                    for group in torch.split(passages[rows], self._group_sizes)
                ),
                vocabulary=vocabulary,
                noise=batch.noise("adapters", number),
                training=self.training,
                lr=self.lr,
            )

        order = batch.noise("passages").permutation(len(passages))[0, : 2 * sum(self._group_sizes)]
        return [make_deletion(rows, number) for number, rows in enumerate(order.chunk(2))]

    @property
    def _group_sizes(self) -> list[int]:
        """The numbers of retained, forgotten and held-out passages."""
        return [self.kept, self.forgotten, self.forgotten]

    def _check_passage_count(self, passages: int) -> None:
        """Refuse a text with too few passages for two requests."""
        if passages < 2 * sum(self._group_sizes):
            raise BadParameter(
                f"text: {passages} different passages are left for requests, expected {2 * sum(self._group_sizes)}: "
                "add text, or lower kept, forgotten or length"
            )

    def _read_text(self) -> tuple[Any, Tensor]:
        """Return the tokenizer and all distinct passages."""
        from bandits.neural.methods.language.predictors import read_passages

        return read_passages(self.text, self.text_digest, self.model, self.length, _WORDS)

    def _build_adapted_model(self, batch: Batch) -> _AdaptedModel:
        """Load or train the language model, and add LoRA adapters."""
        import torch

        from bandits.neural.methods.language.encoders import refusing_architecture, supports_vmap, with_lora
        from bandits.neural.methods.language.predictors import (
            Predictor,
            is_masked_model,
            load_model,
            make_inputs_and_targets,
            small_model,
        )
        from bandits.neural.training.networks import LoopedNetworks, Networks

        tokenizer, passages = self._read_text()
        passages = passages.to(batch.device)
        if self.model:
            model = load_model(self.model)
        else:
            pretraining, passages = passages[torch.randperm(len(passages))].chunk(2)
            model = small_model(pretraining, len(tokenizer))

        mask = tokenizer.mask_token_id if is_masked_model(model.config) else None
        vocabulary = len(model.get_output_embeddings().weight)
        build = cache(lambda: Predictor(with_lora(model, self.rank), mask))  # adds the adapters in place, so only once
        nets = Networks(build, batch.noise("weights"))
        inputs = make_inputs_and_targets(passages[None, :1], mask)[0]
        with refusing_architecture(model, "it gives no logits for a passage"):
            if not supports_vmap(lambda: nets(inputs)):
                nets = LoopedNetworks(build, batch.noise("weights"))
        return _AdaptedModel(nets, passages, mask, vocabulary)
