"""Tokenisation of your own text: by character, or by the tokenizer of a pre-trained model."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache, partial
from itertools import pairwise
from typing import Any

import numpy as np

from .predictors import load_tokenizer
from .subjects import whole_text
from .texts import Tokens, characters, manual


@lru_cache(maxsize=2)
def tokens_of(text: str, text_digest: str, model: str, weights: str) -> Tokens:
    """The tokens of a text.

    Args:
        text: A file, or a folder whose files are joined. Without it, the language reference that comes with Python.
        text_digest: Of the text, so that a changed one is read again.
        model: Folder of the model whose tokenizer to take. Without it, every character is a token.
        weights: Digest of the model.
    """
    whole = whole_text(text) if text else manual()
    if not model:
        return characters(whole)
    tokenizer = load_tokenizer(model)
    numbers = tokenizer(whole, add_special_tokens=False, verbose=False)["input_ids"]
    return Tokens(np.array(numbers, dtype=np.int64), len(tokenizer), partial(_spell, tokenizer))


def _spell(tokenizer: Any, part: Sequence[int]) -> list[str]:
    """The text that each token adds: blanks and ends of words are written by rules of each tokenizer."""
    so_far = [tokenizer.decode(part[:end], clean_up_tokenization_spaces=False) for end in range(len(part) + 1)]
    return [now[len(before) :] for before, now in pairwise(so_far)]
