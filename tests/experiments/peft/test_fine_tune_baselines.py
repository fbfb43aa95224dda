"""The baselines of `fine_tune` that peft lacks: BitFit, bottleneck adapters and GaLore."""

import copy
import re
import warnings
from pathlib import Path

import fine_tune_fixtures
import numpy as np
import pytest
import torch
from fine_tune_fixtures import compute_plain_loss, load_base, load_listing, play, prepare
from safetensors.torch import load_file
from torch.nn.functional import gelu, linear

from bandits import register_trial, trial
from bandits.errors import BadParameter
from bandits.experiments.peft.fine_tune import FineTune
from bandits.neural.errors import UnsuitableMethod
from bandits.neural.methods.peft.fine_tuning.blocks import LAYOUTS, find_blocks, find_layer
from bandits.neural.methods.peft.fine_tuning.bottlenecks import add_bottlenecks, load_bottlenecks
from bandits.neural.methods.peft.fine_tuning.galore import GaLoreAdamW
from bandits.neural.methods.peft.fine_tuning.loop import FineTuning
from bandits.neural.methods.peft.tuners import BitFit
from bandits.neural.plugins import register_tuner
from bandits.neural.trials import checkpoints
from bandits.neural.trials.cells import TrialCell
from bandits.neural.trials.job import TrialJob

pytest.importorskip("peft")
transformers = pytest.importorskip("transformers")
slow = pytest.mark.slow

declare = fine_tune_fixtures.declare
inputs = fine_tune_fixtures.inputs

KINDS = ("houlsby", "pfeiffer", "parallel_adapter")
OPTIONS = {"bitfit": {}, "galore": {"r": 3, "update_proj_gap": 4}, **{kind: {"r": 3} for kind in KINDS}}
SIZES = {"hidden_size": 16, "num_hidden_layers": 2, "num_attention_heads": 2, "intermediate_size": 24}
SIZES |= {"vocab_size": 30, "pad_token_id": 1, "num_key_value_heads": 2, "head_dim": 8, "image_size": 8}
SIZES |= {"patch_size": 4, "decoder_layers": 2, "decoder_attention_heads": 2, "num_decoder_layers": 2}
MAIN_FAMILIES = ("bert", "roberta", "deberta", "deberta-v2", "gpt2", "llama", "vit", "t5", "bart")


def build(family):
    """Return a tiny frozen model whose normalisations change their inputs, and the model's arguments."""
    torch.manual_seed(0)
    model = transformers.AutoModel.from_config(transformers.AutoConfig.for_model(family, **SIZES))
    for weight in model.requires_grad_(False).parameters():
        weight += 0.1 * torch.randn_like(weight)
    if model.main_input_name == "pixel_values":
        return model.eval(), {"pixel_values": torch.randn(2, 3, 8, 8)}
    names = ("input_ids", "decoder_input_ids") if model.config.is_encoder_decoder else ("input_ids",)
    return model.eval(), {name: torch.randint(3, 30, (2, 5)) for name in names} | {"use_cache": False}


@pytest.mark.parametrize(
    "family", [name if name in MAIN_FAMILIES else pytest.param(name, marks=slow) for name in LAYOUTS]
)
def test_layout_names_the_terms_of_the_residual_sums(family):
    model, arguments = build(family)
    layout, blocks = find_blocks(model)
    block = blocks[0]
    seen = {}
    for role, layer in {"block": block, **{role: find_layer(block, p) for role, p in layout._asdict().items()}}.items():
        if layer is not None:
            layer.register_forward_hook(lambda _, x, y, role=role: seen.update({role: (x[0], y)}))

    model(**arguments)

    block_input, block_output = seen["block"]
    residual = seen["reader"][0]
    last_sum = residual + seen["perceptron"][1]
    first_sum = block_input + seen["attention"][1]
    if layout.norm:
        last_sum = find_layer(block, layout.norm)(last_sum)
        first_sum = next(layer for layer in block.modules() if "Norm" in type(layer).__name__)(first_sum)
    torch.testing.assert_close(first_sum, residual)
    torch.testing.assert_close(last_sum, block_output[0] if isinstance(block_output, tuple) else block_output)
    assert len(blocks) == (4 if model.config.is_encoder_decoder else 2)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("family", ["bert", "gpt2"])
def test_block_with_adapters_follows_the_formula(family, kind):
    model, _ = build(family)
    plain = copy.deepcopy(find_blocks(model)[1][0])
    block = find_blocks(add_bottlenecks(model, kind, 3, 1.5 if kind == "parallel_adapter" else 1))[1][0]
    for weight in filter(lambda weight: weight.requires_grad, block.parameters()):
        weight.data.normal_()
    x = torch.randn(2, 5, 16)

    def adapt(adapter, z):
        return adapter.up(gelu(adapter.down(z), approximate="tanh") if kind == "houlsby" else adapter.down(z).relu())

    is_bert = family == "bert"
    norms = (plain.attention.output.LayerNorm, plain.output.LayerNorm) if is_bert else (torch.clone, torch.clone)
    h = plain.attention.output.dense(plain.attention.self(x)[0]) if is_bert else plain.attn(plain.ln_1(x))[0]
    middle = norms[0](x + h + (adapt(block.attention_bottleneck, h) if kind == "houlsby" else 0))
    h = plain.output.dense(plain.intermediate(middle)) if is_bert else plain.mlp(plain.ln_2(middle))
    z, scale = {"houlsby": (h, 1), "pfeiffer": (norms[1](h + middle), 1), "parallel_adapter": (middle, 1.5)}[kind]

    output = block(x)
    output = output[0] if isinstance(output, tuple) else output
    torch.testing.assert_close(output, norms[1](middle + h + scale * adapt(block.perceptron_bottleneck, z)))


@pytest.mark.parametrize(
    ("kind", "down_sd", "up_sd"), [("houlsby", 0.00088, 0.00088), ("pfeiffer", 0.02, 0.02), (KINDS[2], 48**-0.5, 0)]
)
def test_adapters_start_as_in_their_authors_code(kind, down_sd, up_sd):
    adapter = add_bottlenecks(build("bert")[0], kind, 200).encoder.layer[0].perceptron_bottleneck

    assert [adapter.down.weight.std().item(), adapter.up.weight.std().item()] == pytest.approx([down_sd, up_sd], 0.05)
    assert not adapter.down.bias.any()
    assert not adapter.up.bias.any()


@pytest.mark.parametrize("family", ["gpt_neox", "albert"])
def test_family_without_a_known_place_is_refused(family):
    with pytest.raises(UnsuitableMethod, match=f"blocks of '{family}' is not known"):
        add_bottlenecks(build(family)[0], "houlsby", 3)


def test_bitfit_trains_the_biases_of_any_name_and_refuses_a_model_without():
    model = BitFit().adapt(build("deberta")[0])

    trained = {name.rpartition(".")[2] for name, weight in model.named_parameters() if weight.requires_grad}
    assert trained == {"bias", "q_bias", "v_bias"}
    with pytest.raises(UnsuitableMethod, match="no biases"):
        BitFit().adapt(build("t5")[0])


@pytest.mark.parametrize("shape", [(4, 7), (7, 4), (5, 5), (6,)])
def test_galore_makes_the_steps_of_a_plain_loop(shape):
    torch.manual_seed(0)
    weight = torch.randn(shape, dtype=torch.float64, requires_grad=True)
    groups = ([weight], []) if len(shape) == 2 else ([], [weight])
    optimiser = GaLoreAdamW(*groups, 0.03, r=2, update_proj_gap=3, scale=2.5)
    for group in optimiser.param_groups:
        group["weight_decay"] = 0.2
    expected = weight.detach().numpy().copy()
    left, right = np.eye(shape[0]), np.eye(shape[-1])
    mean = square = 0

    for t in range(1, 9):
        weight.grad = torch.randn_like(weight)
        optimiser.step()
        if len(shape) == 2 and t in (1, 4, 7):
            u, _, v = (factor.numpy() for factor in torch.linalg.svd(weight.grad, full_matrices=False))
            left, right = (u[:, :2], right) if shape[0] < shape[1] else (left, v[:2])
        small = left.T @ weight.grad.numpy() @ right.T
        mean, square = 0.9 * mean + 0.1 * small, 0.999 * square + 0.001 * small**2
        direction = left @ (mean / (square**0.5 + 1e-6)) @ right * (2.5 if len(shape) == 2 else 1)
        expected = (expected - 0.03 * direction * (1 - 0.999**t) ** 0.5 / (1 - 0.9**t)) * (1 - 0.03 * 0.2)

    np.testing.assert_allclose(weight.detach(), expected, rtol=1e-9)


@pytest.mark.parametrize("method", OPTIONS)
def test_state_bytes_are_those_of_weights_gradients_and_moments(declare, method):
    frozen = play(declare("text", method="frozen"))[0]["state_bytes"] // 4
    metrics = play(declare("text", method=method, options=OPTIONS[method]))[0]

    adapter = 2 * 16 * 3 + 16 + 3
    biases = 16 + 2 * (2 * 16 + 48 + 16 + 64 + 16)
    trained = {"bitfit": biases, "galore": frozen, "houlsby": 4 * adapter}.get(method, 2 * adapter)
    numbers = frozen + (4 if method in KINDS else 3) * trained
    if method == "galore":  # each matrix of 16 x n has two moments of 3 x n, and a projection of 16 x 3
        numbers -= 2 * sum(2 * (16 - 3) * n - 16 * 3 for n in (48, 16, 64, 64))
    assert metrics["trainable"] == trained
    assert metrics["state_bytes"] / 4 == pytest.approx(numbers, abs=20)  # torch's AdamW counts steps in tensors


@pytest.mark.parametrize("precision", ["float32", pytest.param("bfloat16", marks=slow)])
@pytest.mark.parametrize("method", OPTIONS)
def test_killed_training_goes_on_bit_for_bit(declare, monkeypatch, own_cache, method, precision):
    monkeypatch.setattr(checkpoints, "EVERY_S", 0.0)
    monkeypatch.setattr("bandits.neural.methods.peft.fine_tuning.loop._CHECKPOINT_SPACING", 0)
    monkeypatch.setattr(checkpoints, "_MAX_TIME_SHARE", float("inf"))
    job = TrialJob(TrialCell(declare(method=method, options=OPTIONS[method], precision=precision), 3, 1))
    whole = job.run(0, 1)
    steps = []
    step = FineTuning.step

    def die_once(self, t):
        steps.append(t)
        if steps == [1, 2, 3]:
            raise RuntimeError("killed")
        return step(self, t)

    monkeypatch.setattr(FineTuning, "step", die_once)
    with pytest.raises(Exception, match="killed"):
        job.run(0, 1)

    assert job.run(0, 1).rows.equals(whole.rows)
    assert steps == [1, 2, 3, 3, 4, 5, 6]


@pytest.mark.parametrize("method", OPTIONS)
@pytest.mark.parametrize(
    ("task", "precision"),
    [
        ("labels", "float32"),
        ("completions", "bfloat16"),
        *(pytest.param(*pair, marks=slow) for pair in [("labels", "bfloat16"), ("images", "float32")]),
    ],
)
def test_kept_weights_give_the_logged_loss(declare, method, task, precision):
    spec = declare(task, method=method, options=OPTIONS[method], precision=precision, micro_batch=3)
    with warnings.catch_warnings(action="error"):
        metrics, batch = play(spec, keep=1)
    folder = batch.folder()

    if method in KINDS:
        model = load_bottlenecks(load_base(spec), folder / "bottlenecks")
    else:
        model = type(load_base(spec)).from_pretrained(folder / "model", dtype=torch.float32)
    head = None if task == "completions" else lambda x: linear(x, **load_file(folder / "head.safetensors"))
    loss = compute_plain_loss(model, head, load_file(folder / "test.safetensors"))

    assert loss.item() == pytest.approx(metrics["loss"], rel=1e-5 if precision == "float32" else 0.01)
    assert metrics["changed"] > 0.3 * metrics["trainable"]


@pytest.mark.parametrize("method", OPTIONS)
def test_trained_weights_stay_in_float32(declare, method):
    training = prepare(declare(method=method, precision="bfloat16"))
    training.step(1)

    assert {weight.dtype for weight in training.tuner.weights} == {torch.float32}


@slow
@pytest.mark.parametrize("method", OPTIONS)
def test_baseline_runs_on_a_gpu(declare, gpu, method):
    output = TrialJob(TrialCell(declare(method=method), 3, 1, keep=1), "cuda").run(0, 1)

    assert not output.list_notes()
    assert np.isfinite(output.rows["value"].to_numpy()).all()


def test_snippet_of_the_reference_loads_kept_bottlenecks(declare, tmp_path):
    metrics, batch = play(declare(method="pfeiffer", layers=1), keep=1)
    page = (Path(__file__).parents[3] / "docs/reference/fine-tuning.md").read_text(encoding="utf-8")
    (code,) = (code for code in re.findall(r"```python(.*?)```", page, re.S) if "load_bottlenecks" in code)
    names = {}
    exec(code, names)
    folder = batch.folder()

    model = names["load_adapted"](folder / "model", folder)

    head = load_file(folder / "head.safetensors")
    loss = compute_plain_loss(model, lambda x: linear(x, **head), load_file(folder / "test.safetensors"))
    assert loss.item() == pytest.approx(metrics["loss"], rel=1e-5)
    with pytest.raises(BadParameter, match="already has bottlenecks"):
        load_bottlenecks(model, folder / "bottlenecks")
    with pytest.raises(BadParameter, match="do not fit this BertModel"):
        load_bottlenecks(load_base(declare()), folder / "bottlenecks")
    with pytest.raises(BadParameter, match="give the folder 'bottlenecks'"):
        load_bottlenecks(model, tmp_path)


@pytest.mark.parametrize(
    ("method", "options", "message"),
    [
        ("houlsby", {"r": 0}, "r must be"),
        ("pfeiffer", {"r": 1.5}, "r must be"),
        ("parallel_adapter", {"scale": 0}, "scale must be positive"),
        ("galore", {"update_proj_gap": 0}, "update_proj_gap must be"),
    ],
)
def test_bad_option_is_refused(declare, method, options, message):
    with pytest.raises(BadParameter, match=message):
        declare(method=method, options=options).build().check()


def test_l1_penalty_of_the_listings_compares_standardised_scores(declare):
    load_listing("my_l1.py")
    spec = declare("scores", method="withl1", steps=30, lr=0.003)
    training = prepare(spec)
    scores = training.task.y[training.task.parts["train"]]

    torch.testing.assert_close(training.tuner.standardise(scores), (scores - scores.mean()) / scores.std(correction=0))
    assert play(spec)[0]["loss"] < 1.5 * scores.var()
    with pytest.raises(BadParameter, match="no attribute 'standardise'"):
        declare(method="withl1").build().check()


def test_users_own_standardise_keeps_its_meaning(declare):
    class Tools:
        def standardise(self):
            return "mine"

    @register_tuner
    class Own(BitFit, Tools):
        def step(self, loss):
            assert self.standardise() == "mine"
            super().step(loss)

    assert play(declare("scores", method="own"))[0] == play(declare("scores", method="bitfit"))[0]


def test_subclass_keeps_its_own_parameter_quantisation_in_its_key():
    @register_trial("in_eight_bits")
    class InEightBits(FineTune):
        def __init__(self, *, quantisation: str = "int8"):
            super().__init__(method="lora")

    assert trial("in_eight_bits").parameters == {"quantisation": "int8"}
    assert "quantisation" not in trial("fine_tune", method="lora").parameters
