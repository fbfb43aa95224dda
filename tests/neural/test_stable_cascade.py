"""Pipelines of Stable Cascade: the prior as the library asks it, and RB-Modulation on it, from the command line too."""

from __future__ import annotations

import math
import re
import shutil
from itertools import combinations

import pytest
import torch
from neural_models import noise
from tiny_pipelines import diffusers, text_encoder, with_projection

from bandits import load as open_log
from bandits.experiments.diffusion.style_photographs import StylePhotographs
from bandits.neural.batch import Batch
from bandits.neural.errors import AdapterError
from bandits.neural.methods.diffusion.models.own_images import load_photographs
from bandits.neural.pipelines.stable_cascade import StableCascade
from bandits.neural.pipelines.style_networks import previewer

pytestmark = pytest.mark.usefixtures("offline")  # nothing is downloaded


def unet(**changes):
    blocks = ("SDCascadeResBlock", "SDCascadeTimestepBlock", "SDCascadeAttnBlock")
    settings = {
        "conditioning_dim": 16, "block_out_channels": (8, 8), "num_attention_heads": (1, 1),
        "down_num_layers_per_block": (1, 1), "up_num_layers_per_block": (1, 1), "down_blocks_repeat_mappers": (1, 1),
        "up_blocks_repeat_mappers": (1, 1), "block_types_per_layer": (blocks,) * 2, "switch_level": (False,),
        "clip_text_pooled_in_channels": 32, "timestep_ratio_embedding_dim": 16, "patch_size": 1,
    }  # fmt: skip  # the library's settings in rows
    return diffusers.StableCascadeUNet(**settings | changes)


def tiny(path):
    """Save a whole tiny pipeline of the real classes with its previewer: latents 4 x 3 x 3, images 3 x 128 x 128."""
    import transformers
    from diffusers.pipelines.stable_cascade.pipeline_stable_cascade import PaellaVQModel
    from safetensors.torch import save_file

    torch.manual_seed(0)
    encoder, tokenizer = text_encoder(path)
    sees = transformers.CLIPVisionConfig(
        hidden_size=16, intermediate_size=16, num_hidden_layers=1, num_attention_heads=2, image_size=16, patch_size=8,
        projection_dim=12,
    )  # fmt: skip  # the library's settings in rows
    prior = diffusers.StableCascadePriorPipeline(
        tokenizer=tokenizer,
        text_encoder=with_projection(encoder),
        prior=unet(in_channels=4, out_channels=4, clip_text_in_channels=32, clip_image_in_channels=12),
        scheduler=diffusers.DDPMWuerstchenScheduler(),
        feature_extractor=transformers.CLIPImageProcessor(size=16, crop_size=16),
        image_encoder=transformers.CLIPVisionModelWithProjection(sees),
    )
    model = path / "model"
    prior.save_pretrained(model)
    decoder = unet(in_channels=4, out_channels=4, effnet_in_channels=4, patch_size=2)
    decoder.save_pretrained(model / "decoder")
    vqgan = PaellaVQModel(bottleneck_blocks=1, embed_dim=8, latent_channels=4, num_vq_embeddings=8)
    vqgan.save_pretrained(model / "vqgan")
    save_file(previewer(4, 8).state_dict(), model / "previewer.safetensors")
    return model


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tiny(tmp_path_factory.mktemp("cascade"))


def test_the_prior_is_asked_as_the_library_asks_it(folder):
    ours, heard = StableCascade.load(folder), []
    reference = noise(3).uniform(3, 40, 40).float() * 2 - 1
    image = ours.prompt("a b", reference).image
    ours.prior.register_forward_hook(lambda _, unnamed, inputs, out: heard.append((inputs, out[0])), with_kwargs=True)
    ours.pipeline("a b", image_embeds=image, num_inference_steps=2, height=128, width=128, output_type="latent")
    inputs, theirs = heard[1]  # time 1/2: of the unshifted schedule
    z, index = inputs["sample"][:1], int((ours._times - 0.5).abs().argmin())
    ours._times[index] = 0.5
    conds = ours.prompt("a b", reference), ours.prompt("")
    noises = [ours.eps(z, torch.tensor([index]), cond) for cond in conds]
    torch.testing.assert_close(torch.cat(noises), theirs)
    assert not torch.allclose(*noises)


def test_images_are_embedded_as_the_library_does(folder):
    from PIL import Image

    ours, pixels = StableCascade.load(folder), torch.arange(16 * 16 * 3, dtype=torch.uint8).reshape(16, 16, 3)
    theirs, _ = ours.pipeline.encode_image([Image.fromarray(pixels.numpy())], "cpu", torch.float32, 1, 1)
    image = pixels.permute(2, 0, 1)[None] / 127.5 - 1
    torch.testing.assert_close(ours.prompt("", image).image, theirs)
    assert torch.equal(ours.style(image), ours.prompt("", image).image[:, 0]), "without CSD it is one encoder"


def released(ours, z, inputs, empty, wanted, steps):
    """The sampler of google/RB-Modulation, ``gdf_rbm.py``, with a shift of 2, step by step."""

    def size_of(r):  # of signal and noise, by the logarithm of their ratio
        signal = math.cos((0.008 + r) / 1.008 * math.pi / 2) ** 2 / math.cos(0.008 / 1.008 * math.pi / 2) ** 2
        signal = min(max(signal, 1e-4), 1 - 1e-4)
        ratio = max(math.log(signal / (1 - signal)) - 2 * math.log(2), math.log(1e-4 / (1 - 1e-4)))
        return math.sqrt(1 / (1 + math.exp(-ratio))), math.sqrt(1 / (1 + math.exp(ratio)))

    least = math.cos(0.008 / 1.008 * math.pi / 2)
    for i in range(steps):
        a, b = size_of(1 - i / steps)
        time = torch.tensor([math.acos(a * least) / (math.pi / 2) * 1.008 - 0.008])
        words = [dict(zip(("clip_text", "clip_text_pooled", "clip_img"), one, strict=True)) for one in (inputs, empty)]
        with torch.no_grad():
            shown, plain = (ours.prior(z, time, **one).sample for one in words)
        guided = plain + 4 * (shown - plain)
        noise = 0.7 * guided * shown.std() / guided.std() + 0.3 * guided
        estimate = (z - b * noise) / a
        clean = estimate.clone().requires_grad_()
        adam = torch.optim.Adam([clean], lr=0.1 * (1 - i / steps))
        for _ in range(3):
            style = (1 - torch.cosine_similarity(ours.style(2 * ours.previewer(clean) - 1), wanted)).abs().mean()
            adam.zero_grad()
            (style + (clean - estimate).square().mean()).backward()
            adam.step()
        a, b = size_of(1 - (i + 1) / steps)
        z = a * clean.detach() + b * noise
    return clean.detach()


def test_the_whole_method_does_what_the_released_code_does(folder):
    trial = StylePhotographs(model=str(folder), size=128, steps=4, decoder_steps=1, dtype="float32")
    batch, drawn = Batch(1, [0], torch.device("cpu")), []
    pipeline = batch.pretrained(str(folder), family="stable_cascade")
    pipeline.decode = lambda z, *_, **__: drawn.append(z) or torch.zeros(1, 3, 128, 128)
    trial.run(batch)
    reference = load_photographs([0], 128)
    inputs, empty = pipeline.prompt("a cat", reference), pipeline.prompt("")
    start = batch.noise("sampling").normal(4, 3, 3)
    expected = released(pipeline, start, inputs, empty, pipeline.style(reference), steps=4)
    assert expected.abs().max() > 100, "float32 has seven digits"
    torch.testing.assert_close(drawn[0], expected, rtol=0, atol=1e-3)


@pytest.mark.slow
def test_a_prompt_is_drawn_in_the_style_of_photographs(bandits, folder, tmp_path, unmeasured):
    options = ("--model", folder, "--set", "*.size=128", "--backend", "serial", "--device", "cpu")
    ran = bandits("run", "rb_modulation", *options, "--replications", 1, "--out", tmp_path / "run")
    assert ran.code == 0, ran.err
    opened = open_log(tmp_path / "run")
    methods = [facts.parameters["method"] for facts in opened.trials]
    assert methods == ["none", "concat", "afa", "control", "afa+control"]
    assert {facts.parameters["weights"] for facts in opened.trials} == {StableCascade.load(folder).digest}
    drawn = [opened.kept(facts)["drawn"][0] for facts in opened.trials]
    assert all(one.shape == (3, 128, 128) for one in drawn)
    assert all(abs(one - other).max() > 0.01 for one, other in combinations(drawn, 2))


class Style(torch.nn.Module):
    """CSD in small as its authors define it: the image encoder of CLIP, and a matrix."""

    def __init__(self, width=16, patch=8, side=16):
        super().__init__()
        self.backbone = torch.nn.Module()
        own = self.backbone
        own.conv1 = torch.nn.Conv2d(3, width, patch, patch, bias=False)
        own.class_embedding = torch.nn.Parameter(torch.randn(width))
        own.positional_embedding = torch.nn.Parameter(torch.randn((side // patch) ** 2 + 1, width))
        own.ln_pre, own.ln_post = torch.nn.LayerNorm(width), torch.nn.LayerNorm(width)
        own.transformer, block = torch.nn.Module(), torch.nn.Module()
        own.transformer.resblocks = torch.nn.ModuleList([block])
        block.ln_1, block.ln_2 = torch.nn.LayerNorm(width), torch.nn.LayerNorm(width)
        block.attn = torch.nn.MultiheadAttention(width, 2, batch_first=True)
        block.mlp = torch.nn.ModuleDict({"c_fc": torch.nn.Linear(width, 16), "c_proj": torch.nn.Linear(16, width)})
        self.last_layer_style = torch.nn.Parameter(torch.randn(width, 12))
        self.last_layer_content = torch.nn.Parameter(torch.randn(width, 12))

    def forward(self, x):
        own, block = self.backbone, self.backbone.transformer.resblocks[0]
        x = torch.cat([own.class_embedding.expand(len(x), 1, -1), own.conv1(x).flatten(2).mT], 1)
        x = own.ln_pre(x + own.positional_embedding)
        x = x + block.attn(*[block.ln_1(x)] * 3, need_weights=False)[0]
        inner = block.mlp["c_fc"](block.ln_2(x))
        x = x + block.mlp["c_proj"](inner * torch.sigmoid(1.702 * inner))
        return own.ln_post(x[:, 0]) @ self.last_layer_style


def test_styles_are_described_by_csd_where_its_checkpoint_lies(folder, tmp_path):
    path, csd = shutil.copytree(folder, tmp_path / "model"), Style()
    torch.save({"model_state_dict": {f"module.{k}": v for k, v in csd.state_dict().items()}}, path / "csd.pth")
    ours, x = StableCascade.load(path), noise(2).uniform(3, 16, 16).float()
    assert ours.digest != StableCascade.load(folder).digest
    mean, sd = (
        torch.tensor(c).view(3, 1, 1)
        for c in (ours.pipeline.feature_extractor.image_mean, ours.pipeline.feature_extractor.image_std)
    )
    with torch.no_grad():
        torch.testing.assert_close(ours.style(2 * x - 1), csd((x - mean) / sd))
    (path / "csd.pth").write_bytes(b"nothing")
    with pytest.raises(AdapterError, match="is not a checkpoint of CSD"):
        StableCascade.load(path)


def test_weights_may_be_there_in_half_precision_alone(folder, tmp_path):
    path = shutil.copytree(folder, tmp_path / "model")
    for file in path.glob("[pti]*/*.safetensors"):
        file.rename(file.with_suffix(".bf16.safetensors"))
    whole, renamed = (one.prior.state_dict() for one in (StableCascade.load(folder), StableCascade.load(path)))
    assert all(torch.equal(whole[name], renamed[name]) for name in whole)


def test_what_is_missing_is_named(bandits, folder, tmp_path, pipeline):
    path = shutil.copytree(folder, tmp_path / "model")
    (path / "previewer.safetensors").unlink()
    refused = bandits("run", "rb_modulation", "--model", path)
    assert (refused.code, len(refused.err.strip().splitlines())) == (2, 1)
    assert re.search("no previewer.safetensors.*hf download", refused.err)
    assert "needs a Stable Cascade" in bandits("run", "rb_modulation", "--model", pipeline).err
