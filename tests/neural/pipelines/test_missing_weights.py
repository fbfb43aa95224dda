"""A model whose files lack weights is refused, because the libraries would draw these weights at random."""

import pytest
from safetensors.torch import load_file, save_file
from tiny_pipelines import save_pipeline

from bandits.neural.errors import AdapterError
from bandits.neural.pipelines import denoisers


@pytest.mark.parametrize("part", ["unet", "text_encoder"])
def test_pipeline_that_lacks_a_weight_is_refused(tmp_path, part):
    folder = save_pipeline(tmp_path / "model")
    (file,) = (folder / part).glob("*.safetensors")
    weights = load_file(file)
    del weights[max(weights)]
    save_file(weights, file, {"format": "pt"})

    with pytest.raises(AdapterError, match=f"1 of its weights, such as .*{part} and would be random"):
        denoisers.load(folder)
