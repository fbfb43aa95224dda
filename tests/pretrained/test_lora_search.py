"""The LoRA example of docs/neural.md with the real DistilBERT: from the model's name to an adapter that peft loads."""

from __future__ import annotations

import math
from pathlib import Path

import lora_page
import pytest

from bandits import load

MODEL = "distilbert/distilbert-base-uncased"


def test_guide_search_finds_an_adapter_that_classifies_sentiment(bandits, fetch):
    fetch(MODEL)

    lora_page.download_sentences(lora_page.PAGE.read_text(), Path.cwd())
    result = lora_page.tuned(bandits, "--model", MODEL, "--workers", 2)

    best, *others = result["trials"]
    assert sum(trial["state"] == "stopped" for trial in others) >= 4
    assert best["mean"] < math.log(2) - 0.05, "guessing has a loss of log 2"
    means = load("results/lora").summary(metric="accuracy").set_index("cell")["mean"]
    assert means[best["cell"]] >= 0.7, "of 80 rows, guessing gets so many right with probability 0.0002"
    assert f"Best settings: lr={result['settings']['lr']}" in Path("results/lora/report.html").read_text()

    assert lora_page.held_out_loss() == pytest.approx(best["mean"], rel=1e-3)
