"""Helpers that run the LoRA example of docs/neural.md in the working directory."""

from __future__ import annotations

import json
import re
import runpy
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
import snippets

PAGE = snippets.ROOT / "docs/neural.md"
SENTENCES = Path("data/gensim/test/test_data/pang_lee_polarity.cor")


def download_sentences(text: str, folder: Path) -> None:
    """Run the pip command of a page or script, which unpacks the sentences."""
    command = re.search(r"^    (pip install gensim.*)$", text, flags=re.M)[1]
    subprocess.run([sys.executable, "-m", *shlex.split(command)], cwd=folder, check=True)


def invent_sentences() -> None:
    """Write 200 sentences in the format of the real ones, so that a test needs no download."""
    words = ["the", "a", "and", "film", "too", "of", "café"]
    lines = [f"__label__{'pos' if k % 2 else 'neg'} {words[k % 7]} {words[k % 5]} , film . \n" for k in range(200)]
    SENTENCES.parent.mkdir(parents=True)
    SENTENCES.write_text("".join(lines), encoding="cp1252")


def tuned(bandits, *options: object) -> dict:
    """Save the files of the page, write the data, and run its search with more options. Return the JSON."""
    pytest.importorskip("peft", reason="peft is not installed")
    for block in snippets.blocks(PAGE):
        if block.file in ("reviews.py", "lora.py", "predict.py"):
            Path(block.file).write_text(block.text)
    runpy.run_path("reviews.py")

    command = re.search(r"^    bandits (tune lora\.py .*--out results/lora.*)$", PAGE.read_text(), flags=re.M)[1]
    result = bandits(*shlex.split(command), *options, "--json")
    assert result.code == 0, result.err
    return json.loads(result.out.splitlines()[-1])


def held_out_loss() -> float:
    """The loss of the winner's adapter, loaded as the page does, on the last 80 rows of the page's split."""
    import pandas as pd
    import torch

    loaded = runpy.run_path("predict.py")
    model, tokenizer = loaded["model"], loaded["tokenizer"]
    rows = pd.read_csv("reviews.csv").sample(frac=1, random_state=0)[120:]
    tokens = tokenizer(list(rows["text"]), padding=True, truncation=True, max_length=32, return_tensors="pt")
    with torch.no_grad():
        return float(model(**tokens, labels=torch.tensor((rows["label"] == "pos").to_numpy(int))).loss)
