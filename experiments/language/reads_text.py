"""Base class of the trials on text by subject: the source of the text, and the transformer to use."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks
from bandits.errors import BadParameter
from bandits.neural import tensor_checks

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch

__all__ = ["ReadsText", "check_model"]


def check_model(model: str, weights: str) -> None:
    """Check that the model is a text model with the declared digest."""
    from bandits.neural.pipelines.pretrained import examine

    examine(model, weights, ("encoder",))


class ReadsText:
    """A trial that reads passages with a small random transformer, or with your own from ``--model``."""

    least_subjects: ClassVar = 2
    libraries: ClassVar = ("transformers", "peft")
    at_once: ClassVar = 1
    where: ClassVar = {"model": "weights", "text": "text_digest"}  # in a key, each path is replaced by its digest

    def _store_text_parameters(
        self, length: int, text: str, text_digest: str, model: str, weights: str, rank: int
    ) -> None:
        """Validate and store the parameters of the text and the model."""
        checks.whole("length", length, 4, 512)
        checks.count("rank", rank, 1)
        for name, value in {"text": text, "text_digest": text_digest, "model": model, "weights": weights}.items():
            checks.text(name, value)
        self.length = length
        self.text = text
        self.text_digest = text_digest
        self.model = model
        self.weights = weights
        self.rank = rank

    @classmethod
    def resolve(cls, given: Mapping[str, Any]) -> dict[str, Any]:
        """Fill in the digest of the text when a trial is declared; `check` refuses a folder that is not there."""
        text = given.get("text")
        if not isinstance(text, str) or not Path(text).exists() or not text or given.get("text_digest"):
            return dict(given)
        folder = str(Path(text).absolute())
        return {**given, "text": folder, "text_digest": cls._digest(folder)}

    @staticmethod
    def _digest(text: str) -> str:
        """Return the hash that stands for the text in the key of a cell."""
        from bandits.neural.methods.language.subjects import hash_text_files

        return hash_text_files(text)

    def check(self) -> None:
        """Check that the model and the text exist, are large enough and have the declared digests."""
        if self.model:
            check_model(self.model, self.weights)
        if self.text and self._digest(self.text).partition("-")[0] != self.text_digest.partition("-")[0]:  # no marks
            raise BadParameter(f"the text in {self.text} has changed since the experiment was declared")
        width = self._width()
        tensor_checks.rank(self.rank, width, width)
        if self.text or self.model:
            self._passages(self._tokenizer())

    def _open(self, batch: Batch) -> tuple[Any, list[Tensor]]:
        """Load the transformer, and the passages of each subject."""
        from bandits.neural.methods.language.encoders import small_transformer

        if self.model:
            encoder = batch.pretrained(self.model, self.weights, family="encoder")
            return encoder.network, self._passages(encoder.tokenizer)
        tokenizer = self._tokenizer()
        return small_transformer(len(tokenizer), self.length).to(batch.device), self._passages(tokenizer)

    def _width(self) -> int:
        """Return the transformer's hidden size."""
        from bandits.neural.methods.language.encoders import WIDTH

        if not self.model:
            return WIDTH
        from bandits.neural.pipelines.folder import from_transformers

        config = from_transformers("AutoConfig", self.model)
        if config.is_encoder_decoder:
            raise BadParameter(f"the model in {self.model} is an encoder-decoder: give one like BERT or GPT-2")
        return int(config.get_text_config().hidden_size)

    def _tokenizer(self) -> Any:
        from bandits.neural.methods.language.encoders import word_tokenizer
        from bandits.neural.methods.language.predictors import load_tokenizer
        from bandits.neural.methods.language.subjects import texts_in

        if self.model:
            return load_tokenizer(self.model)
        return word_tokenizer(texts_in(self.text))

    def _passages(self, tokenizer: Any) -> list[Tensor]:
        """Return the passages of each subject, (N, length)."""
        from bandits.neural.methods.language.passages import cut
        from bandits.neural.methods.language.subjects import subjects

        texts = subjects(self.text)
        if len(texts) < self.least_subjects:
            raise BadParameter(f"text: there are {len(texts)} subjects, expected at least {self.least_subjects}")
        return cut(texts, tokenizer, self.length)
