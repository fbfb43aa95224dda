"""Text encoders: models that are partly downloaded, and texts that are too long."""

from __future__ import annotations

import json
import warnings
from types import SimpleNamespace

import numpy as np
import pytest

from bandits.environments.contextual._tables.embeddings import embed_texts
from bandits.errors import BadParameter
from bandits.io.tables import encoders

NAME = "someone/tiny"
COMMIT = "a" * 40


class ThreeTokenModel:
    """Stands in for a SentenceTransformer that reads 3 words."""

    max_seq_length = 3

    def __init__(self, *arguments, **options):
        pass

    def double(self):
        return self

    def tokenizer(self, texts, truncation, max_length):
        return {"input_ids": [text.split()[:max_length] for text in texts]}

    def encode(self, texts, **options):
        return SimpleNamespace(numpy=lambda: np.ones((len(texts), 2)))


@pytest.fixture
def download(tmp_path, monkeypatch):
    """A function that adds a file of the model to the hub's cache, which begins as transformers leaves it."""
    monkeypatch.setattr(pytest.importorskip("huggingface_hub.constants"), "HF_HUB_CACHE", str(tmp_path))
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path / "cache"))
    logging = SimpleNamespace(is_progress_bar_enabled=lambda: False, disable_progress_bar=lambda: None)
    library = SimpleNamespace(SentenceTransformer=ThreeTokenModel, logging=logging)
    monkeypatch.setattr(encoders, "import_optional", lambda module, extra: library)

    def add(name, content="{}", folder=f"snapshots/{COMMIT}"):
        file = tmp_path / "models--someone--tiny" / folder / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(content)

    add("main", COMMIT, "refs")
    add("config.json")
    yield add
    encoders._load_model.cache_clear()


def test_partly_downloaded_model_is_refused(download):
    kinds = {"": "Transformer", "1_Pooling": "Pooling", "2_Normalize": "Normalize"}
    modules = [{"path": path, "type": f"sentence_transformers.models.{kind}"} for path, kind in kinds.items()]
    files = {"modules.json": json.dumps(modules), "sentence_bert_config.json": "{}", "1_Pooling/config.json": "{}"}

    for name, content in files.items():
        with pytest.raises(BadParameter, match="only partly downloaded"):
            encoders.load(NAME)
        download(name, content)

    assert encoders.load(NAME)(["a b"]).shape == (1, 2)


def test_truncation_warning_is_repeated_for_cached_embeddings(download):
    download("modules.json", "", f".no_exist/{COMMIT}")  # a plain transformer
    for _ in range(2):
        with pytest.warns(UserWarning, match="first 3 tokens of a text, which cuts 1 of 2"):
            embed_texts(NAME, ["a b c", "a b c d"])
    with warnings.catch_warnings(action="error"):
        embed_texts(NAME, ["a b c"])
