"""Text models with custom code are rejected without a prompt, which a worker could not answer."""

from __future__ import annotations

import json

import pytest

from bandits.errors import BadParameter
from bandits.neural.methods.language import predictors
from bandits.neural.pipelines import encoder

pytest.importorskip("transformers", reason="transformers is not installed: the extra neural has it")

LOADERS = {
    "encoder": encoder.load,
    "check": predictors.check_predicts,
    "model": predictors.load_model,
    "tokenizer": predictors.load_tokenizer,
}


@pytest.mark.parametrize("load", LOADERS.values(), ids=LOADERS)
def test_custom_model_code_is_rejected_without_running_or_prompting(load, tmp_path, monkeypatch):
    def fail_on_prompt(*_):
        raise AssertionError("a worker cannot answer a prompt")

    monkeypatch.setattr("builtins.input", fail_on_prompt)
    auto_map = dict.fromkeys(("AutoConfig", "AutoModel", "AutoModelForCausalLM"), "evil.Own")
    (tmp_path / "config.json").write_text(json.dumps({"model_type": "own", "auto_map": auto_map}))
    (tmp_path / "tokenizer_config.json").write_text(json.dumps({"auto_map": {"AutoTokenizer": ["evil.Own", None]}}))
    (tmp_path / "model.safetensors").touch()
    (tmp_path / "evil.py").write_text("raise SystemExit('code of a model folder ran')")

    with pytest.raises(BadParameter, match="custom code"):
        load(str(tmp_path))
