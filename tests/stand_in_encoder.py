"""A stand-in for a sentence-transformers model, which needs neither torch nor the hub: hashed counts of words."""

from __future__ import annotations

import re
import zlib

import numpy as np


def hashed_words(texts, salt=""):
    """Embeddings of length 1, (n, 32); another salt is another model."""
    vectors = np.zeros((len(texts), 32))
    for vector, text in zip(vectors, texts, strict=True):
        for word in ["", *re.findall(r"[a-z]+", text.lower())]:
            vector[zlib.crc32((salt + word).encode()) % 32] += 1
    return vectors / np.linalg.norm(vectors, axis=1, keepdims=True)


def substitute(monkeypatch, folder):
    """Let every name of a model stand for `hashed_words`, whose embeddings are cached in this folder."""
    monkeypatch.setattr("bandits.io.tables.encoders._model", lambda name, files: hashed_words)
    monkeypatch.setattr("bandits.environments.contextual._embeddings.cache_folder", lambda: folder)
