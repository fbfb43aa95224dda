"""A stand-in for flan-t5-small and its questions, so that docs/best-arm.md runs without a model hub."""

from __future__ import annotations

from pathlib import Path

import pytest


def save(folder: Path) -> None:
    """Write a random T5 that answers in one token into ``folder``, and cities.csv into the working directory."""
    transformers = pytest.importorskip("transformers", reason="transformers is not installed: the extra neural has it")
    tokenizer = transformers.ByT5Tokenizer()
    config = transformers.T5Config(
        vocab_size=len(tokenizer), d_model=8, d_kv=8, d_ff=8, num_layers=1, num_heads=1, decoder_start_token_id=0
    )
    model = transformers.T5ForConditionalGeneration(config)
    model.generation_config.forced_bos_token_id = tokenizer.eos_token_id
    model.save_pretrained(folder)
    tokenizer.save_pretrained(folder)
    Path("cities.csv").write_text("text,label\nLima,Peru\nOslo,Norway\nPune,India\n")
