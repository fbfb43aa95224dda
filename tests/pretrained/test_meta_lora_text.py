"""`meta_lora_text` with the real RoBERTa learns at the declared rates, on passages and on dialogues."""

from __future__ import annotations

import pytest
import torch

from bandits import load
from bandits.neural.methods.language.subjects import subjects

SETTINGS = {
    "tune": "false",
    "retraining_rates": [5e-5],
    "rates": [2e-4],
    "new": 2,
    "precision": "bfloat16" if torch.cpu.get_capabilities().get("avx512_bf16") else "float32",  # else it is emulated
}


@pytest.fixture
def measure_accuracy(bandits, fetch, tmp_path):
    def run_method(method, text, **sizes):
        changes = [word for name, value in (SETTINGS | sizes).items() for word in ("--set", f"*.{name}={value}")]
        model = ("--model", fetch("FacebookAI/roberta-base"), "--text", text, "--agents", method)
        options = ("--replications", 1, "--backend", "serial", "--out", tmp_path / "run")

        result = bandits("run", "meta_lora_text", *model, *changes, *options)
        assert result.code == 0, result.err

        log = load(tmp_path / "run").to_pandas()
        return float(log[log.metric == "accuracy"].value.iloc[0])

    return run_method


def test_retrained_roberta_learns_the_preferences_of_new_users(measure_accuracy, tmp_path):
    (tmp_path / "texts").mkdir()
    for name in ("asyncio", "matplotlib", "pandas", "scipy.stats"):
        (tmp_path / "texts" / name).write_text(subjects()[name])

    result = measure_accuracy("lora_ml", tmp_path / "texts", readers=3, retraining=20, steps=10)

    assert result > 0.62  # by chance 0.5 ± 0.03


def test_roberta_learns_the_replies_of_a_speaker_from_turns_of_any_length(measure_accuracy, tmp_path):
    """Made-up dialogues: each speaker has one topic."""
    topics = ["sailing", "my garden", "the violin", "football"]
    forms = ["i love {} .", "{} is my life", "today it was {} again , all day long .", "well , {}", "mostly {} for me"]
    forms += ["have you tried {} ?", "nothing beats {} !", "i am thinking about {} right now"]
    lines = []
    for topic in topics:
        for start in ("", "oh , "):
            lines += [f"1 your persona: i like {topic}."]
            for number, form in enumerate(forms[:4] if start else forms, start=2):
                replies = [start + form.format(candidate) for candidate in topics]
                lines += [f"{number} what is new ?\t{start + form.format(topic)}\t\t{'|'.join(replies)}"]
    (tmp_path / "dialogues.txt").write_text("\n".join(lines))

    result = measure_accuracy("lora", tmp_path / "dialogues.txt", readers=1, steps=12, length=24)

    assert result > 0.8  # by chance 0.25
