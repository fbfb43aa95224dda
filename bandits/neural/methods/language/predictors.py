"""Pre-trained language models: causal ones, such as GPT-2, and masked ones, such as BERT."""

from __future__ import annotations

import math
from collections.abc import Sequence
from functools import lru_cache
from typing import Any

import torch
from torch import Tensor, nn
from torch.optim import AdamW

from bandits.errors import BadParameter, in_one_line
from bandits.neural.errors import AdapterError, TokenError
from bandits.neural.pipelines.folder import from_transformers, quiet
from bandits.neural.training.networks import descend

from .encoders import WIDTH, word_tokenizer
from .passages import cut
from .subjects import subjects

_APART = 4  # of every so many tokens one is hidden


class Predictor(nn.Module):
    """A language model of the library transformers as a function of tokens, which answers `questions`.

    Args:
        model: It predicts the next token, or hidden ones.
        mask: The token that hides others; None if the model predicts the next one.
    """

    def __init__(self, model: nn.Module, mask: int | None = None) -> None:
        super().__init__()
        self.model = model
        self.mask = mask

    def forward(self, tokens: Tensor) -> Tensor:
        """Logits of the tokens asked for, (N, K, vocabulary)."""
        if self.mask is None:
            return self.model(input_ids=tokens, use_cache=False).logits
        logits: Tensor = self.model(input_ids=tokens).logits.unflatten(1, (-1, _APART))
        first = (tokens == self.mask).int().argmax(-1)
        return logits.take_along_dim(first[:, None, None, None], 2)[:, :, 0]


def questions(passages: Tensor, mask: int | None = None) -> tuple[Tensor, Tensor]:
    """Queries to a model about passages (..., N, L): tokens, and the right ones, (..., N, K, 1).

    Where a mask hides tokens, there are four questions for each passage, each about another quarter of its tokens; up
    to three tokens at the end are left out.
    """
    if mask is None:
        return passages[..., :-1], passages[..., 1:, None]
    passages = passages[..., : passages.shape[-1] // _APART * _APART]
    position = torch.arange(passages.shape[-1], device=passages.device) % _APART
    hidden = position == torch.arange(_APART, device=passages.device)[:, None]
    asked = torch.where(hidden, mask, passages[..., None, :])
    targets = passages.reshape(*passages.shape[:-1], -1, _APART).mT
    return asked.flatten(-3, -2), targets.flatten(-3, -2)[..., None]


def finds_hidden_words(config: Any) -> bool:
    """Whether a model predicts hidden tokens, and not the next one."""
    return any(name.endswith("MaskedLM") for name in config.architectures or ())


def check_predicts(folder: str) -> None:
    """Refuse a transformer that has no layer to predict tokens with, such as one that only embeds text.

    Raises:
        BadParameter: With what it is.
    """
    try:
        known = from_transformers("AutoConfig", folder).architectures or ["transformer"]
    except Exception as error:  # whatever the library makes of a file that is no configuration of its own
        raise BadParameter(f"the model in {folder} cannot be loaded: {in_one_line(error, 200)}") from error
    if not any(name.endswith(("MaskedLM", "CausalLM", "LMHeadModel")) for name in known):
        raise BadParameter(
            f"the model in {folder} is a {known[0]}, which has no language-model head: give a causal or masked "
            "language model"
        )


def check_tokens(passage: Sequence[int], tokenizer: Any, config: Any, around: int = 0) -> None:
    """Refuse what a model would fail at, or take for a hidden word; ``around`` more tokens stand around a passage.

    Raises:
        TokenError: The passage is empty or too long, or has a token that the model does not know, or the mask.
    """
    longest = min(getattr(config, "max_position_embeddings", math.inf), tokenizer.model_max_length) - around
    if not 0 < len(passage) <= longest:
        raise TokenError(f"a passage has {len(passage)} tokens, expected 1 to {longest}: change the length")
    if max(passage) >= config.vocab_size:
        raise TokenError(
            f"the tokenizer gives token {max(passage)}, but the model's vocabulary has {config.vocab_size}: use the "
            "model's own tokenizer"
        )
    if finds_hidden_words(config) and tokenizer.mask_token_id in passage:
        raise TokenError(f"the text contains {tokenizer.mask_token}, which is the mask token: remove it")


@lru_cache(maxsize=1)
def read_passages(text: str, digest: str, model: str, length: int, words: int) -> tuple[Any, Tensor]:
    """A tokenizer, and the different passages of a text (N, length).

    Args:
        text: Folder, as for `subjects`.
        digest: Of the text, so that a changed one is read again.
        model: Folder of the model whose tokenizer to take. Without it, one is made for the most frequent words.
        length: Tokens of a passage.
        words: How many words that is.
    """
    texts = subjects(text)
    tokenizer = load_tokenizer(model) if model else word_tokenizer(texts.values(), words)
    passages = torch.unique(torch.cat(cut(texts, tokenizer, length)), dim=0)
    if model:
        config = from_transformers("AutoConfig", model)
        for passage in passages.tolist():
            check_tokens(passage, tokenizer, config)
    return tokenizer, passages


def small_model(passages: Tensor, tokens: int, *, steps: int = 200, width: int = WIDTH) -> Any:
    """A GPT-2 of one layer that has learnt passages (N, L) for a few seconds, with torch's random numbers."""
    from transformers import GPT2Config, GPT2LMHeadModel

    config = GPT2Config(
        vocab_size=tokens,
        n_positions=passages.shape[1],
        n_embd=width,
        n_layer=1,
        n_head=4,
        activation_function="relu",
        resid_pdrop=0.0,
        embd_pdrop=0.0,
        attn_pdrop=0.0,
        bos_token_id=0,
        eos_token_id=0,
    )
    model = Predictor(GPT2LMHeadModel(config)).to(passages.device)

    def loss() -> Tensor:
        asked, targets = questions(passages[torch.randint(len(passages), (32,), device=passages.device)])
        return nn.functional.cross_entropy(model(asked).flatten(0, 1), targets.flatten())

    descend(loss, AdamW(model.parameters(), lr=5e-3), steps)
    return model.model.eval()


def load_model(folder: str) -> Any:
    """The model that ``save_pretrained`` has written."""
    kind = "MaskedLM" if finds_hidden_words(from_transformers("AutoConfig", folder)) else "CausalLM"
    with quiet():
        return from_transformers(f"AutoModelFor{kind}", folder, dtype=torch.float32)


def load_tokenizer(folder: str) -> Any:
    """Its tokenizer.

    Raises:
        AdapterError: There is none, or it cannot be used.
    """
    try:
        return from_transformers("AutoTokenizer", folder)
    except Exception as error:  # whatever the library makes of files that are missing or do not fit together
        raise AdapterError(f"the tokenizer in {folder} cannot be loaded: {in_one_line(error, 300)}") from error
