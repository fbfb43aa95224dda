"""A stand-in for a sentence-transformers model, which needs neither torch nor the hub: hashed counts of words."""

from __future__ import annotations

import re
import zlib

import numpy as np


def hashed_words(texts, salt=""):
    """Return unit-length embeddings, (n, 32). Another salt stands for another model."""
    vectors = np.zeros((len(texts), 32))
    for vector, text in zip(vectors, texts, strict=True):
        for word in ["", *re.findall(r"[a-z]+", text.lower())]:
            vector[zlib.crc32((salt + word).encode()) % 32] += 1
    return vectors / np.linalg.norm(vectors, axis=1, keepdims=True)


def substitute(monkeypatch, folder):
    """Let every name of a model stand for `hashed_words`, whose embeddings are cached in this folder."""
    monkeypatch.setattr("bandits.io.tables.encoders._load_model", lambda name, files: hashed_words)
    monkeypatch.setattr("bandits.environments.contextual._tables.embeddings.cache_folder", lambda: folder)


def tiny_transformer(folder, texts, seed=0):
    """Save a sentence-transformers model with random weights, which reads 12 of these texts' words; needs torch."""
    import torch
    from sentence_transformers import SentenceTransformer

    from bandits.neural.methods.language.encoders import small_transformer, word_tokenizer

    tokenizer = word_tokenizer(texts)
    tokenizer.add_special_tokens({"pad_token": "[PAD]"})
    tokenizer.model_max_length = 12
    with torch.random.fork_rng():
        torch.manual_seed(seed)
        small_transformer(len(tokenizer), length=12, width=8).save_pretrained(folder)
        tokenizer.save_pretrained(folder)
        SentenceTransformer(str(folder), device="cpu").save(str(folder), create_model_card=False)
    return str(folder)
