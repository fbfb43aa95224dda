"""The examples of the gallery and the reference that download a model."""

from __future__ import annotations

import re
import subprocess
import sys

import example_calls
import lora_page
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
    fetch("distilbert/distilbert-base-uncased")
    code = (make_gallery.EXAMPLES / "lora_sentiment.py").read_text()
    lora_page.download_sentences(code, tmp_path)
    (tmp_path / "short.py").write_text(re.sub(r"replications=\d+", "replications=1", code))

    printed = subprocess.check_output([sys.executable, "short.py"], cwd=tmp_path, text=True)

    assert read_numbers(printed.partition("LoRA of rank 4")[2])[0] < 0.62, "guessing has a loss of 0.69"
    assert (tmp_path / "lora_sentiment.png").exists()


def test_glue_script_has_a_column_for_each_task_of_the_folder(fetch, tmp_path):
    fetch("google/bert_uncased_L-2_H-128_A-2")
    layouts = {"CoLA": ("", "ab01\t{1}\t*\tThis is sentence {0}.\n"), "SST-2": ("sentence\tlabel\n", "film {0}\t{1}\n")}
    for task, (header, row) in layouts.items():
        (tmp_path / "glue" / task).mkdir(parents=True)
        for split, numbers in {"train": range(40), "dev": range(40, 60)}.items():
            (tmp_path / f"glue/{task}/{split}.tsv").write_text(header + "".join(row.format(k, k % 2) for k in numbers))
    code = (make_gallery.EXAMPLES / "glue.py").read_text()
    (tmp_path / "short.py").write_text(re.sub(r'"(steps|tries)": \d+', r'"\1": 2', code))

    printed = subprocess.check_output([sys.executable, "short.py"], cwd=tmp_path, text=True)

    assert re.search("trainable +CoLA matthews +SST-2 accuracy +average", printed)


def test_example_of_lora_linucb_learns_the_topics(fetch, tmp_path, monkeypatch, capsys):
    fetch("sentence-transformers/all-MiniLM-L6-v2")
    monkeypatch.chdir(tmp_path)

    exec(example_calls.SCRIPTS["lora_linucb"], {})

    regret = re.search(r"^ *lora_linucb\S* +([\d.]+)", capsys.readouterr().out, flags=re.M)[1]
    assert float(regret) < 15, "guessing makes 30 errors in 60 rounds"
