"""Safe loading of models: no folder's settings make torch run a pickle."""

import json
import os
from pathlib import Path

import pytest
from stand_in_encoder import tiny_transformer

from bandits.errors import BadParameter
from bandits.io.model_loading import weights_only
from bandits.io.tables import encoders


class MakesFolder:
    def __init__(self, path):
        self.path = str(path)

    def __reduce__(self):
        return os.makedirs, (self.path, 0o777, True)


def update_json(file, **changes):
    settings = json.loads(file.read_text()) | changes
    file.write_text(json.dumps({name: value for name, value in settings.items() if value is not None}))


def test_environment_variables_are_restored_after_an_error(monkeypatch):
    monkeypatch.setenv("TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD", "1")
    before = dict(os.environ)

    with pytest.raises(KeyError), weights_only():
        os.environ["TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD"]
    assert os.environ == before


@pytest.mark.slow
def test_encoder_config_cannot_enable_pickle_execution(tmp_path):
    torch = pytest.importorskip("torch")
    pytest.importorskip("sentence_transformers")
    folder = Path(tiny_transformer(tmp_path / "encoder", ["lost my parcel"]))
    (folder / "model.safetensors").unlink()
    torch.save({"note": MakesFolder(tmp_path / "ran")}, folder / "pytorch_model.bin")
    update_json(folder / "sentence_bert_config.json", model_args={"weights_only": False})
    update_json(folder / "config.json", dtype=None)  # which is then read from the weights

    with pytest.raises(BadParameter, match="objects other than tensors"):
        encoders.load(folder)
    assert not (tmp_path / "ran").exists()


@pytest.mark.slow
def test_encoder_cannot_name_a_kernel_of_the_hub(tmp_path):
    pytest.importorskip("sentence_transformers")
    folder = Path(tiny_transformer(tmp_path / "encoder", ["lost my parcel"]))
    update_json(folder / "sentence_bert_config.json", model_args={"attn_implementation": "someone/kernel"})

    assert encoders.load(folder)(["my parcel"]).shape == (1, 8)


@pytest.mark.parametrize("settings", [{}, {"attn_implementation": "someone/kernel"}])
def test_model_of_a_study_takes_no_kernel_from_the_hub(tmp_path, settings):
    transformers = pytest.importorskip("transformers")
    from bandits.neural.pipelines.folder import from_transformers

    config = transformers.GPT2Config(vocab_size=8, n_embd=8, n_layer=1, n_head=1)
    transformers.GPT2Model(config).save_pretrained(tmp_path)
    update_json(tmp_path / "config.json", **settings)

    model = from_transformers("AutoModel", tmp_path)

    assert not model.train().use_kernels
    assert model.config._attn_implementation == "sdpa"


@pytest.mark.slow
def test_scheduler_cannot_be_a_pipeline(tmp_path):
    pytest.importorskip("diffusers")
    from bandits.neural.errors import AdapterError
    from bandits.neural.pipelines.stable_diffusion import load_scheduler

    (tmp_path / "model_index.json").write_text(json.dumps({"scheduler": ["diffusers", "DiffusionPipeline"]}))

    with pytest.raises(AdapterError, match="scheduler DiffusionPipeline"):
        load_scheduler(tmp_path)
