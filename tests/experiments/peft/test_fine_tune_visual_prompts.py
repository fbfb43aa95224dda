"""Visual prompt tuning in `fine_tune`, and methods for text on images."""

import warnings

import fine_tune_fixtures
import pytest
import torch
from fine_tune_fixtures import compute_plain_loss, load_base, play
from safetensors.torch import load_file
from torch.nn.functional import linear

from bandits.errors import BadParameter
from bandits.neural.errors import UnsuitableMethod
from bandits.neural.methods.peft.fine_tuning.visual_prompts import FAMILIES, add_prompts, load_prompts

transformers = pytest.importorskip("transformers")

declare = fine_tune_fixtures.declare
inputs = fine_tune_fixtures.inputs


@pytest.mark.parametrize("deep", [False, True])
@pytest.mark.parametrize("family", FAMILIES)
def test_prompted_model_equals_a_plain_loop_over_its_blocks(family, deep):
    sizes = {"hidden_size": 8, "num_hidden_layers": 3, "num_attention_heads": 2, "intermediate_size": 8}
    config = transformers.AutoConfig.for_model(family, image_size=8, patch_size=4, **sizes)
    torch.manual_seed(0)
    model = transformers.AutoModel.from_config(config).eval()
    blocks = model.layers if hasattr(model, "layers") else model.encoder.layer
    embeddings = []
    blocks[0].register_forward_pre_hook(lambda _, arguments: embeddings.append(arguments[0]))

    output = add_prompts(model, 2, deep=deep)(torch.randn(2, 3, 8, 8)).last_hidden_state

    states = torch.cat([embeddings[0], torch.empty(2, 2, 8)], 1)  # attention does not depend on the order of the tokens
    for depth, block in enumerate(blocks):
        if deep or not depth:
            states[:, -2:] = model.visual_prompts[depth]
        states = block.forward(states)  # without the hooks
    torch.testing.assert_close(output, model.layernorm(states[:, :-2]))


@pytest.mark.parametrize(("deep", "n_prompts"), [(False, 3), (True, 6)])
def test_kept_prompts_give_the_logged_loss(declare, deep, n_prompts):
    spec = declare("images", method="vpt", options={"tokens": 3, "deep": deep})
    with warnings.catch_warnings(action="error"):
        metrics, batch = play(spec, keep=1)
    folder = batch.folder()

    model = load_prompts(load_base(spec), folder / "prompts")

    head = load_file(folder / "head.safetensors")
    loss = compute_plain_loss(model, lambda x: linear(x, **head), load_file(folder / "test.safetensors"))
    assert metrics["loss"] == pytest.approx(loss.item(), rel=1e-5)
    assert metrics["changed"] == metrics["trainable"] == n_prompts * 16 + 3 * 17
    with pytest.raises(BadParameter, match="already has visual prompts"):
        load_prompts(model, folder / "prompts")


@pytest.mark.parametrize("method", ["prompt_tuning", "prefix_tuning", "p_tuning", "trainable_tokens", "xlora"])
def test_method_for_text_is_left_out_on_images(declare, method):
    with pytest.raises(UnsuitableMethod, match=f"{method} is a method for text, and cannot play on images"):
        declare("images", method=method).build().check()


def test_vpt_is_left_out_on_text(declare):
    with pytest.raises(UnsuitableMethod, match=r"vpt needs a vision transformer .* got 'bert'"):
        declare(method="vpt").build().check()
