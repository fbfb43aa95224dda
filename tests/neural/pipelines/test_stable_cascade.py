"""Stable Cascade: the prior against diffusers, and RB-Modulation against the authors' released sampler."""

from __future__ import annotations

import math
import re
import shutil
from itertools import combinations

import pytest
import torch
from neural_models import noise
from tiny_pipelines import save_tiny_cascade

from bandits import load as open_log
from bandits import trial
from bandits.experiments.diffusion.style_photographs import StylePhotographs
from bandits.neural.batch import Batch
from bandits.neural.errors import AdapterError
from bandits.neural.methods.diffusion.models.own_images import load_photographs
from bandits.neural.pipelines.stable_cascade import StableCascade

pytestmark = pytest.mark.usefixtures("offline")  # nothing is downloaded


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return save_tiny_cascade(tmp_path_factory.mktemp("cascade"))


def test_prior_noise_prediction_matches_diffusers(folder):
    cascade = StableCascade.load(folder)
    calls = []
    reference = noise(3).uniform(3, 40, 40).float() * 2 - 1
    image = cascade.prompt("a b", reference).image

    cascade.prior.register_forward_hook(lambda _, args, inputs, out: calls.append((inputs, out[0])), with_kwargs=True)
    cascade.pipeline("a b", image_embeds=image, num_inference_steps=2, height=128, width=128, output_type="latent")
    inputs, expected = calls[1]  # time 1/2: of the unshifted schedule
    z = inputs["sample"][:1]
    index = int((cascade._times - 0.5).abs().argmin())
    cascade._times[index] = 0.5

    conds = cascade.prompt("a b", reference), cascade.prompt("")
    noises = [cascade.eps(z, torch.tensor([index]), cond) for cond in conds]

    torch.testing.assert_close(torch.cat(noises), expected)
    assert not torch.allclose(*noises)


@pytest.mark.slow
def test_decoder_gives_the_same_image_for_an_encoded_prompt(folder):
    cascade = StableCascade.load(folder)
    encoded = {text: cascade.prompt(text) for text in ("", "a b")}
    outputs = []
    cascade.decoder.decoder.register_forward_hook(lambda _, inputs, output: outputs.append(output[0]))

    def decode(text, **options):
        cascade.decode(torch.ones(1, 4, 3, 3), text, [torch.Generator().manual_seed(1)], steps=2, **options)
        return outputs[-1]

    expected = decode("a b")
    cascade.decoder.text_encoder.register_forward_pre_hook(lambda *_: pytest.fail("the text is encoded again"))

    assert torch.equal(decode("a b", encoded=encoded), expected)
    assert not torch.equal(decode("", encoded=encoded), expected)


def test_image_embedding_matches_diffusers(folder):
    from PIL import Image

    cascade = StableCascade.load(folder)
    pixels = torch.arange(16 * 16 * 3, dtype=torch.uint8).reshape(16, 16, 3)
    expected, _ = cascade.pipeline.encode_image([Image.fromarray(pixels.numpy())], "cpu", torch.float32, 1, 1)
    image = pixels.permute(2, 0, 1)[None] / 127.5 - 1

    torch.testing.assert_close(cascade.prompt("", image).image, expected)
    assert torch.equal(cascade.style(image), cascade.prompt("", image).image[:, 0]), "without CSD, both use CLIP"


def sample_released_rb_modulation(cascade, z, inputs, empty, target_style, steps):
    """The sampler of google/RB-Modulation, ``gdf_rbm.py``, with a shift of 2, step by step."""

    def compute_scales(r):
        """Return the scales of signal and noise at time r of the shifted cosine schedule."""
        alpha = math.cos((0.008 + r) / 1.008 * math.pi / 2) ** 2 / cos_at_0**2
        alpha = min(max(alpha, 1e-4), 1 - 1e-4)
        log_snr = math.log(alpha / (1 - alpha)) - 2 * math.log(2)
        log_snr = max(log_snr, math.log(1e-4 / (1 - 1e-4)))
        return math.sqrt(1 / (1 + math.exp(-log_snr))), math.sqrt(1 / (1 + math.exp(log_snr)))

    @torch.no_grad()
    def predict_noise(z, time, prompt):
        text, pooled, image = prompt
        return cascade.prior(z, time, clip_text=text, clip_text_pooled=pooled, clip_img=image).sample

    cos_at_0 = math.cos(0.008 / 1.008 * math.pi / 2)
    for i in range(steps):
        signal_scale, noise_scale = compute_scales(1 - i / steps)
        time = torch.tensor([math.acos(signal_scale * cos_at_0) / (math.pi / 2) * 1.008 - 0.008])

        # Classifier-free guidance of 4, rescaled with weight 0.7.
        conditional = predict_noise(z, time, inputs)
        unconditional = predict_noise(z, time, empty)
        guided = unconditional + 4 * (conditional - unconditional)
        eps = 0.7 * guided * conditional.std() / guided.std() + 0.3 * guided
        estimate = (z - noise_scale * eps) / signal_scale

        # Proximal step towards the target style.
        clean = estimate.clone().requires_grad_()
        adam = torch.optim.Adam([clean], lr=0.1 * (1 - i / steps))
        for _ in range(3):
            style = cascade.style(2 * cascade.previewer(clean) - 1)
            style_loss = (1 - torch.cosine_similarity(style, target_style)).abs().mean()
            proximity_loss = (clean - estimate).square().mean()
            adam.zero_grad()
            (style_loss + proximity_loss).backward()
            adam.step()

        # DDIM step.
        signal_scale, noise_scale = compute_scales(1 - (i + 1) / steps)
        z = signal_scale * clean.detach() + noise_scale * eps
    return clean.detach()


def test_rb_modulation_matches_released_sampler(folder):
    trial = StylePhotographs(model=str(folder), size=128, steps=4, decoder_steps=1, dtype="float32")
    batch = Batch(1, [0], torch.device("cpu"))
    latents = []
    pipeline = batch.pretrained(str(folder), family="stable_cascade")
    pipeline.decode = lambda z, *_, **__: latents.append(z) or torch.zeros(1, 3, 128, 128)

    trial.run(batch)

    reference = load_photographs([0], 128)
    inputs = pipeline.prompt("a cat", reference)
    empty = pipeline.prompt("")
    start = batch.noise("sampling").normal(4, 3, 3)
    expected = sample_released_rb_modulation(pipeline, start, inputs, empty, pipeline.style(reference), steps=4)
    assert expected.abs().max() > 100, "the tolerance below is tight only for large values"
    torch.testing.assert_close(latents[0], expected, rtol=0, atol=1e-3)


@pytest.mark.slow
def test_rb_modulation_variants_give_distinct_images_from_command_line(bandits, folder, tmp_path, unmeasured):
    options = ("--model", folder, "--set", "*.size=128", "--backend", "serial", "--device", "cpu")

    result = bandits("run", "rb_modulation", *options, "--replications", 1, "--out", tmp_path / "run")

    assert result.code == 0, result.err

    log = open_log(tmp_path / "run")
    methods = [facts.parameters["method"] for facts in log.trials]
    assert methods == ["none", "concat", "afa", "control", "afa+control"]
    assert {facts.parameters["weights"] for facts in log.trials} == {StableCascade.load(folder).digest}

    drawn = [log.kept(facts)["drawn"][0] for facts in log.trials]
    assert all(image.shape == (3, 128, 128) for image in drawn)
    assert all(abs(image - other).max() > 0.01 for image, other in combinations(drawn, 2))


class TinyCSD(torch.nn.Module):
    """A small Contrastive Style Descriptor with the authors' layout: CLIP's image encoder, and a matrix."""

    def __init__(self, width=16, patch=8, side=16):
        super().__init__()
        self.backbone = torch.nn.Module()
        backbone = self.backbone
        backbone.conv1 = torch.nn.Conv2d(3, width, patch, patch, bias=False)
        backbone.class_embedding = torch.nn.Parameter(torch.randn(width))
        backbone.positional_embedding = torch.nn.Parameter(torch.randn((side // patch) ** 2 + 1, width))
        backbone.ln_pre = torch.nn.LayerNorm(width)
        backbone.ln_post = torch.nn.LayerNorm(width)
        backbone.transformer = torch.nn.Module()
        block = torch.nn.Module()
        backbone.transformer.resblocks = torch.nn.ModuleList([block])
        block.ln_1 = torch.nn.LayerNorm(width)
        block.ln_2 = torch.nn.LayerNorm(width)
        block.attn = torch.nn.MultiheadAttention(width, 2, batch_first=True)
        block.mlp = torch.nn.ModuleDict({"c_fc": torch.nn.Linear(width, 16), "c_proj": torch.nn.Linear(16, width)})
        self.last_layer_style = torch.nn.Parameter(torch.randn(width, 12))
        self.last_layer_content = torch.nn.Parameter(torch.randn(width, 12))

    def forward(self, x):
        backbone = self.backbone
        block = self.backbone.transformer.resblocks[0]
        x = torch.cat([backbone.class_embedding.expand(len(x), 1, -1), backbone.conv1(x).flatten(2).mT], 1)
        x = backbone.ln_pre(x + backbone.positional_embedding)
        x = x + block.attn(*[block.ln_1(x)] * 3, need_weights=False)[0]
        inner = block.mlp["c_fc"](block.ln_2(x))
        x = x + block.mlp["c_proj"](inner * torch.sigmoid(1.702 * inner))
        return backbone.ln_post(x[:, 0]) @ self.last_layer_style


def test_csd_checkpoint_is_used_as_style_descriptor(folder, tmp_path):
    path = shutil.copytree(folder, tmp_path / "model")
    csd = TinyCSD()
    torch.save({"model_state_dict": {f"module.{k}": v for k, v in csd.state_dict().items()}}, path / "csd.pth")
    cascade = StableCascade.load(path)
    x = noise(2).uniform(3, 16, 16).float()

    assert cascade.digest != StableCascade.load(folder).digest

    extractor = cascade.pipeline.feature_extractor
    mean = torch.tensor(extractor.image_mean).view(3, 1, 1)
    sd = torch.tensor(extractor.image_std).view(3, 1, 1)
    with torch.no_grad():
        torch.testing.assert_close(cascade.style(2 * x - 1), csd((x - mean) / sd))

    (path / "csd.pth").write_bytes(b"nothing")
    with pytest.raises(AdapterError, match="is not a checkpoint of CSD"):
        StableCascade.load(path)


def test_pipeline_with_only_bf16_weight_files_loads(folder, tmp_path):
    path = shutil.copytree(folder, tmp_path / "model")
    for file in path.glob("[pti]*/*.safetensors"):  # prior, text encoder and image encoder
        file.rename(file.with_suffix(".bf16.safetensors"))

    original = StableCascade.load(folder).prior.state_dict()
    renamed = StableCascade.load(path).prior.state_dict()

    assert all(torch.equal(original[name], renamed[name]) for name in original)


def test_missing_previewer_and_wrong_family_are_rejected(bandits, folder, tmp_path, pipeline):
    path = shutil.copytree(folder, tmp_path / "model")
    (path / "previewer.safetensors").unlink()

    refused = bandits("run", "rb_modulation", "--model", path)

    assert (refused.code, len(refused.err.strip().splitlines())) == (2, 1)
    assert re.search("no previewer.safetensors.*hf download", refused.err)
    assert "needs a Stable Cascade" in bandits("run", "rb_modulation", "--model", pipeline).err


@pytest.mark.slow
def test_shared_text_encoder_leaves_the_device(folder, gpu):
    cascade = StableCascade.load(folder, device=gpu)
    z = torch.ones(1, *cascade.shape(128), device=gpu)

    assert cascade.prompt("a").words.is_cuda
    assert cascade.decode(z, "a", [torch.Generator().manual_seed(0)], steps=1).is_cuda
    assert cascade.pipeline.text_encoder.device.type == "cpu"


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:some samples lie far outside")  # the network is random
@pytest.mark.parametrize("spacing", ["trailing", "karras"])
def test_prior_is_sampled_by_a_scheduler_and_decoded(folder, spacing):
    task = {"model": str(folder), "prompt": "a", "size": 128, "samples": 3, "fine": 9}
    batch = Batch(1, [0], torch.device("cpu"))

    trial("sample_pipeline", method="heun", options={"spacing": spacing}, **task).build().run(batch)

    metrics = {name: float(values[0]) for _, name, values in batch.rows}
    assert metrics["evaluations"] == 10
    assert metrics["ode_error"] > 0
    assert batch.tensors["samples"].shape[1] == 3
