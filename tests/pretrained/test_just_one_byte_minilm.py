"""`just_one_byte` with the real MiniLM: learning at the declared rate, and agreement of replicas after an outage."""

from __future__ import annotations

from bandits import load
from bandits.neural.methods.language.subjects import subjects


def test_four_workers_fine_tune_minilm_through_an_outage(bandits, fetch, tmp_path):
    (tmp_path / "texts").mkdir()
    for name in ("scipy.optimize", "scipy.stats"):
        (tmp_path / "texts" / name).write_text(subjects()[name])
    model = fetch("sentence-transformers/all-MiniLM-L6-v2")
    inputs = ("--model", model, "--text", tmp_path / "texts", "--agents", "just_one_byte(away=[[1,31,60]])")
    small_run = ("--set", "*.steps=65", "--replications", 1, "--backend", "serial")

    result = bandits("run", "just_one_byte", *inputs, *small_run, "--out", tmp_path / "run")

    assert result.code == 0, result.err
    run = load(tmp_path / "run")
    logged = run.to_pandas().set_index(["metric", "step"]).value
    assert logged["accuracy", 0] > 0.6, "the names of the labels give a signal from the start"
    assert logged["loss", 65] < logged["loss", 0]
    assert [step for step, drift in logged["drift"].items() if drift] == list(range(31, 61))
    assert "adapter/adapter_model.safetensors" in run.files(run.trials[0].cell)
