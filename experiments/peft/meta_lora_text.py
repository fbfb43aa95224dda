"""Trial: LoRA fine-tuning of a transformer for new users, after retraining on other users."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from copy import deepcopy
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial
from bandits.errors import BadParameter
from bandits.errors.doubts import add_doubt
from bandits.neural.methods.peft.retrainers import RetrainingTrial

from ..language.reads_text import ReadsText

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch
    from bandits.neural.methods.peft.reader_tasks import Group
    from bandits.neural.methods.peft.readers import Readers

__all__ = ["MetaLoraText"]

_TEST_PASSAGES = 200  # held-out passages
_SCALE = {"full": 0.1, "last_layer": 10.0}  # factors on learning rates: more weights need smaller steps


@register_trial("meta_lora_text", source="after Meta-Learning Adaptable Foundation Models, language study; in small")
class MetaLoraText(ReadsText, RetrainingTrial):
    """Personalisation by LoRA fine-tuning: learns which passages new users like from a few labels.

    Logs the accuracy on other passages. Each simulated user likes half of the subjects. Other users, who like other
    halves, have labelled the same text before. The transformer may first be retrained on the earlier users' labels.
    Every method tries the same number of learning rates on separate users. The best rates are used and logged.

    If ``text`` is a file of dialogues, such as ConvAI2, the users are the speakers. The task is to pick the speaker's
    reply among the candidates (20 in ConvAI2): see `dialogues`.

    The first ``keep`` replications save the retrained transformer, and each new user's weights and test set.

    Args:
        method: "lora_ml" retrains the transformer with an adapter for each user, "last_layer_ml" with a last layer
            for each, "standard_retraining" as if all were one user. "last_layer_first" trains only the last layers
            for half of the steps, then only the transformer, as `multitask_relu` does. New users then get an adapter.
            Without retraining, "lora" learns an adapter, "full" all weights, and "last_layer" only the last layer.
        readers: Number of users to retrain on.
        retraining: Steps of retraining. In each, every user labels eight passages.
        retraining_rates: Learning rates to choose from for retraining. A pre-trained transformer needs lower rates.
        new: Number of new users to test on.
        marked: Passages that a new user has labelled, or turns of a speaker to learn from.
        steps: Steps of AdamW for new users.
        rates: Learning rates to choose from for new users, with each of ``retraining_rates``. Methods without
            retraining try as many in the same range. The rates are multiplied by 0.1 for "full", and by 10 for
            "last_layer".
        head_rate: Learning rate of every last layer, which starts at zero and so needs larger steps than a pre-trained
            transformer can bear. If given, adapters are retrained at ten times the transformer's rate, and the rates of
            "last_layer" begin at this rate. By default, all per-user parts are retrained at 0.003.
        tune: False skips validation, and takes the only rate of each list, scaled as described under ``rates``.
        precision: "float32", or "bfloat16" for mixed precision: matrix products in bfloat16, weights in float32.
        rank: Rank of the adapters, which are on every linear layer.
        length: Tokens in a passage; for dialogues, the token limit for a reply with the most recent context.
        text: Folder with a file or subfolder for each subject, or a file of dialogues; set by ``--text``. By default,
            the documentation of Python and SciPy functions.
        text_digest: Digest that the text must have, filled in when the trial is declared.
        model: Folder of a transformer; set by ``--model``. By default, a small one with random weights.
        weights: Digest that the model must have; filled in by ``--model``.
        options: Options of a method that you have registered.
    """

    _task_kind: ClassVar = "text"
    filled_from: ClassVar = {"steps": "retraining"}
    filled_options: ClassVar = ("steps", "lr", "rank", "head_rate", "precision")
    least_subjects: ClassVar = 4  # users like different halves of the subjects
    gpus: ClassVar = 0.5
    headline: ClassVar = ("accuracy",)
    larger_is_better: ClassVar = ("accuracy",)
    task: ClassVar = ("marked", "length", "text_digest", "weights")
    later_parameters: ClassVar = ("head_rate", "tune", "precision", "options")

    def __init__(
        self,
        *,
        method: str = "lora_ml",
        readers: int = 8,
        retraining: int = 200,
        retraining_rates: Sequence[float] = (1e-3, 3e-3),
        new: int = 8,
        marked: int = 30,
        steps: int = 30,
        rates: Sequence[float] = (1e-3, 3e-3, 1e-2),
        rank: int = 8,
        length: int = 16,
        text: str = "",
        text_digest: str = "",
        model: str = "",
        weights: str = "",
        head_rate: float | None = None,
        tune: bool = True,
        precision: str = "float32",
        options: Mapping[str, Any] | None = None,
    ) -> None:
        self._choose_retrainer(method, options)
        counts = {"readers": readers, "retraining": retraining, "new": new, "marked": marked, "steps": steps}
        for field, count in counts.items():
            checks.count(field, count, 1)

        for field, candidates in {"retraining_rates": retraining_rates, "rates": rates}.items():
            if isinstance(candidates, str) or not isinstance(candidates, Sequence) or not candidates:
                raise BadParameter(f"{field} must list learning rates, got {candidates!r:.60}")
            for rate in candidates:
                checks.positive(field, rate, most=checks.FLOAT32_MAX)
                checks.within(field, rate, "[0, 1]")
        if head_rate is not None:
            checks.positive("head_rate", head_rate, most=checks.FLOAT32_MAX)
            checks.within("head_rate", head_rate, "[0, 1]")
        checks.yes_or_no("tune", tune)
        if not tune and len(rates) * len(retraining_rates) > 1:
            raise BadParameter(
                f"tune=False needs one rate in each of retraining_rates and rates, got {list(retraining_rates)} and "
                f"{list(rates)}: set both"
            )
        checks.choice("precision", precision, ("float32", "bfloat16"))

        self.head_rate = head_rate
        self.tune = tune
        self.precision = precision
        self._note = ""  # what was shortened or left out of dialogues
        self._store_text_parameters(length, text, text_digest, model, weights, rank)
        self.method = method
        self.readers = readers
        self.retraining = retraining
        self.retraining_rates = tuple(retraining_rates)
        self.rates = tuple(rates)
        self.new = new
        self.marked = marked
        self.steps = steps

    def run(self, batch: Batch) -> None:
        """Log the ``accuracy`` on held-out passages, the mean over new users."""
        import torch

        torch.manual_seed(batch.torch_seed)  # weights of the small transformer, adapters and the order of passages
        transformer, subjects = self._open(batch)
        if self._note:
            add_doubt(self._note)
        retraining_users, validation_users, new_users = self._draw_groups(subjects, batch)

        best_accuracy = -1.0
        chosen = (transformer, 0.0, 0.0)
        for retraining_lr, rates in self.candidates():
            retrained = self._retrain(transformer, retraining_users, retraining_lr)
            for lr in rates:
                accuracy = 0.0
                if self.tune:
                    accuracy = validation_users.known(self._fine_tune(retrained, validation_users, lr))
                if accuracy > best_accuracy:
                    best_accuracy = accuracy
                    chosen = (retrained, retraining_lr, lr)

        retrained, retraining_lr, lr = chosen
        readers = self._fine_tune(retrained, new_users, lr)
        batch.log(self.steps, "accuracy", new_users.known(readers))
        batch.log(self.steps, "lr", lr)
        if retraining_lr:
            batch.log(self.steps, "retraining_lr", retraining_lr)
        for replication in batch.kept_replications:
            self._save_models(batch.folder(replication), retrained, readers, new_users)

    def candidates(self) -> list[tuple[float, Sequence[float]]]:
        """List pairs of a retraining rate (0 without retraining) and the fine-tuning rates to try.

        Every method gets the same number of combinations.
        """
        if not self._retrainer.control:
            return [(retraining_lr, self.rates) for retraining_lr in self.retraining_rates]

        lowest_rate = min(self.rates)
        count = len(self.rates) * len(self.retraining_rates)
        factor = (max(self.rates) / lowest_rate) ** (1 / max(count - 1, 1))
        first = self.head_rate if self.method == "last_layer" else None
        return [(0.0, [(first or _SCALE.get(self.method, 1.0) * lowest_rate) * factor**i for i in range(count)])]

    def _draw_groups(self, subjects: list[Tensor], batch: Batch) -> Sequence[Group]:
        """Draw three groups of users: for retraining, for choosing learning rates, and for the test."""
        from bandits.neural.methods.language.passages import draw, split
        from bandits.neural.methods.peft.dialogues import draw_speakers
        from bandits.neural.methods.peft.reader_tasks import Likes, draw_readers

        if self._has_dialogues():
            return draw_speakers(batch.noise("readers"), subjects, self._list_group_sizes(max(map(len, subjects))))

        train, *held_out = split(subjects, batch.noise("passages"))
        validation, test = (draw(passages, _TEST_PASSAGES, batch.noise("asked"))[0] for passages in held_out)
        sizes = self._list_group_sizes(len(train.subject))
        marks = draw_readers(batch.noise("readers"), len(subjects), len(train.subject), sizes)
        return [
            Likes(mark, train, queries) for mark, queries in zip(marks, (validation, validation, test), strict=True)
        ]

    def _list_group_sizes(self, n_passages: int) -> list[tuple[int, int]]:
        """Return (number of users, labelled passages per user) for each group."""
        return [(self.readers, n_passages), (self.new // 2 or 1, self.marked), (self.new, self.marked)]

    def _has_dialogues(self) -> bool:
        """Return whether the text is dialogues."""
        return bool(self.text) and Path(self.text).is_file()

    @staticmethod
    def _digest(text: str) -> str:
        """Hash the text. The digest of dialogues, which stored runs hold, also names their division by speaker."""
        from bandits.neural.methods.language.subjects import hash_text, hash_text_files

        if Path(text).is_file():
            return hash_text(f"by speaker {hash_text_files(text)}")
        return hash_text_files(text)

    def _passages(self, tokenizer: Any) -> list[Tensor]:
        """Return the passages of each subject, (N, length), or the questions to each speaker, (n, C, length)."""
        from bandits.neural.methods.peft.dialogues import read_questions

        if not self._has_dialogues():
            return super()._passages(tokenizer)
        count = sum(count for count, _ in self._list_group_sizes(0))
        tokens, self._note = read_questions(self.text, tokenizer, self.length, count)
        return tokens

    def _retrain(self, transformer: Any, retraining_users: Group, lr: float) -> Any:
        """Return the transformer after retraining on users who have labelled every passage."""
        if not self._retrainer.built_in:  # every learning rate starts from the same weights
            transformer = deepcopy(transformer).requires_grad_()
        settings = {"rank": self.rank, "head_rate": self.head_rate, "precision": self.precision}
        retrained = self._call_retrainer(transformer, retraining_users, steps=self.retraining, lr=lr, **settings)
        retrained.zero_grad()
        return retrained.eval()

    def _fine_tune(self, transformer: Any, new_users: Group, rate: float) -> Readers:
        """Fine-tune on the new users' labelled passages."""
        from bandits.neural.methods.peft.readers import Readers

        readers = Readers(transformer, len(new_users), self._retrainer.fine_tuned, self.rank, self.precision)
        head_rate = None if self.method == "last_layer" else self.head_rate
        readers.fit(new_users.draw, steps=self.steps, lr=rate, head_lr=head_rate)
        return readers

    def _save_models(self, folder: Path, transformer: Any, readers: Readers, new_users: Group) -> None:
        """Save the transformer unless it is that of ``--model``, and the users' own weights with their test sets."""
        from bandits.neural.pipelines.folder import silence_libraries
        from bandits.neural.training.kept_weights import save_tensors

        if "transformer" in self._retrainer.fine_tuned:  # this baseline has a whole model for each user
            return
        if not (self.model and self._retrainer.control):
            with silence_libraries():
                transformer.save_pretrained(folder / "model")
                self._tokenizer().save_pretrained(folder / "model")

        for user, (tokens, labels) in enumerate(zip(*new_users.get_test_set(), strict=True)):
            readers.save_user(user, folder / f"user_{user}")
            save_tensors({"input_ids": tokens, "labels": labels}, folder / f"user_{user}" / "test.safetensors")
