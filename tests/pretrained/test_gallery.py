"""The examples of the gallery and the reference that download a model."""

from __future__ import annotations

import re
import subprocess
import sys

import example_calls
import make_gallery
import pytest


def read_numbers(text):
    return [float(number) for number in re.findall(r"\d+(?:\.\d+)?", text)]


def test_diffusion_script_prints_the_numbers_of_the_gallery(fetch, tmp_path):
    fetch("google/ddpm-cifar10-32")

    make_gallery.run_example(make_gallery.EXAMPLES / "diffusion_editing.py", tmp_path)

    printed, saved = ((folder / "diffusion_editing.txt").read_text() for folder in (tmp_path, make_gallery.OUTPUT))
    assert read_numbers(printed) == pytest.approx(read_numbers(saved), abs=0.2)


def test_lora_script_learns_sentiment_in_one_replication(fetch, tmp_path):
    pytest.importorskip("gensim")
    fetch("distilbert/distilbert-base-uncased")
    code = (make_gallery.EXAMPLES / "lora_sentiment.py").read_text()
    (tmp_path / "short.py").write_text(re.sub(r"replications=\d+", "replications=1", code))

    printed = subprocess.check_output([sys.executable, "short.py"], cwd=tmp_path, text=True)

    assert read_numbers(printed.partition("LoRA of rank 4")[2])[0] < 0.62, "guessing has a loss of 0.69"
    assert (tmp_path / "lora_sentiment.png").exists()


def test_example_of_lora_linucb_learns_the_topics(fetch, tmp_path, monkeypatch, capsys):
    fetch("sentence-transformers/all-MiniLM-L6-v2")
    monkeypatch.chdir(tmp_path)

    exec(example_calls.SCRIPTS["lora_linucb"], {})

    regret = re.search(r"^ *lora_linucb\S* +([\d.]+)", capsys.readouterr().out, flags=re.M)[1]
    assert float(regret) < 15, "guessing makes 30 errors in 60 rounds"
