"""Updating a neural run in place: no finished training is repeated."""

from __future__ import annotations

from pathlib import Path

import pytest

from bandits import load
from bandits.runs.tracking import provenance
from bandits.store.weights import read_weights

pytest.importorskip("torch")
pytestmark = pytest.mark.slow

STUDY = """
import time
from pathlib import Path
import torch
from bandits import NeuralExperiment, register_trial, trial

@register_trial("fit")
class Fit:
    at_once = 1
    smaller_is_better = ("loss",)

    def __init__(self, *, rank: int = 1):
        self.rank = rank

    def run(self, batch, stem="data"):
        level = batch.model("data", lambda: Path(stem + ".txt").read_text())
        with open("trained.txt", "a") as notes:
            print(f"{self.rank}/{batch.replications[0]}", file=notes)
        time.sleep(0.02)
        torch.save(torch.rand(1), stem + ".pt")
        batch.log(1, "loss", float(level) / self.rank + torch.load(stem + ".pt").item())
        batch.log(1, "clock", time.time())
        (batch.folder() / "model.safetensors").write_text(level)

EXPERIMENT = NeuralExperiment(name="fit", trials=[trial("fit")], replications=2)
"""
QUIET = ("--backend", "serial", "--quiet")


def test_sweep_trains_only_new_or_stale_replications_and_keeps_replaced_weights(bandits, plugin, monkeypatch):
    def list_trained(ranks: list[int], replications: int) -> set[str]:
        """Run the sweep, and return the trainings that took place, as rank/replication."""
        Path("trained.txt").write_text("")
        sizes = ("--sweep", f"fit.rank={ranks}", "--replications", replications)
        assert bandits("run", study, *sizes, "--out", "run", *QUIET).code == 0
        return set(Path("trained.txt").read_text().split())

    study = plugin(STUDY, "study.py")
    Path("data.txt").write_text("1")
    assert list_trained([1, 2], 2) == {"1/0", "1/1", "2/0", "2/1"}

    monkeypatch.setattr(provenance, "_engine_at_start", "upgraded")
    assert list_trained([1, 2, 4], 3) == {"1/2", "2/2", "4/0", "4/1", "4/2"}
    assert list_trained([1, 2], 2) == set()

    before = load("run")
    rows = load("run").to_pandas()
    Path("data.txt").write_text("5")
    assert "data.txt changed" in bandits("resume", "run", "--replications", 3, *QUIET).err
    assert list_trained([1, 2], 2) == {"1/0", "1/1", "2/0", "2/1"}
    assert [read_weights(f"{run}/fit(rank=2)/1") for run in ("run", "run/replaced/2")] == [b"5", b"1"]
    assert before.to_pandas().equals(rows)

    pairs = bandits("compare", "run", "run/replaced/2", "--agents", "fit(rank=2)", "--column", "loss", "--json")
    assert [abs(pair["gain"]) for pair in pairs.json["pairs"]] == [pytest.approx(2)]  # 5 / 2 - 1 / 2

    Path("data.txt").write_text("1")
    assert list_trained([1, 2, 4], 3) == set()
    assert read_weights("run/fit(rank=4)/2") == b"1"


def test_checkpoint_from_other_data_is_not_resumed(bandits, plugin, monkeypatch, tmp_path):
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path / "cache"))
    failing = 'level = (batch.resume() or {"x": level})["x"]; batch.checkpoint({"x": level}); 1 / int(level)'
    study = plugin(STUDY.replace("time.sleep(0.02)", failing), "study.py")

    for level, code in (("0", 1), ("5", 0)):
        Path("data.txt").write_text(level)
        assert bandits("run", study, "--replications", 1, "--out", "run", *QUIET).code == code

    assert read_weights("run") == b"5"
