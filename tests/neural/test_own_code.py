"""Models of text that bring code of their own: nobody is asked whether to run it, as no worker could answer."""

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
def test_code_of_a_model_folder_is_neither_run_nor_asked_about(load, tmp_path, monkeypatch):
    def asked(*_):
        raise AssertionError("a worker has nobody to answer")

    monkeypatch.setattr("builtins.input", asked)
    own = dict.fromkeys(("AutoConfig", "AutoModel", "AutoModelForCausalLM"), "evil.Own")
    (tmp_path / "config.json").write_text(json.dumps({"model_type": "own", "auto_map": own}))
    (tmp_path / "tokenizer_config.json").write_text(json.dumps({"auto_map": {"AutoTokenizer": ["evil.Own", None]}}))
    (tmp_path / "model.safetensors").touch()
    (tmp_path / "evil.py").write_text("raise SystemExit('code of a model folder ran')")
    with pytest.raises(BadParameter, match="custom code"):
        load(str(tmp_path))
