"""QLoRA in `fine_tune`: a base in four bits."""

import json
import sys
import warnings

import fine_tune_fixtures
import pytest
import torch
from fine_tune_fixtures import compute_plain_loss, load_base, load_from_guide, play, prepare
from safetensors.torch import load_file
from torch.nn.functional import linear

from bandits import trial
from bandits.errors import BadParameter, UsageError
from bandits.neural.errors import UnsuitableMethod
from bandits.neural.methods.peft.fine_tuning.quantisation import list_quantised_layers
from bandits.neural.methods.peft.fine_tuning.task import Task
from bandits.neural.plugins import Tuner, linear_layers, register_tuner

pytest.importorskip("bitsandbytes")
peft = pytest.importorskip("peft")
transformers = pytest.importorskip("transformers")
slow = pytest.mark.slow

declare = fine_tune_fixtures.declare
inputs = fine_tune_fixtures.inputs


@pytest.mark.filterwarnings("ignore:fan_in_fan_out")  # GPT-2's matrices are transposed only in full precision
@pytest.mark.parametrize("task", ["completions", *(pytest.param(name, marks=slow) for name in ("labels", "images"))])
def test_kept_adapter_gives_the_logged_loss_on_a_base_in_nf4(declare, task):
    spec = declare(task, quantisation="nf4")
    with warnings.catch_warnings(action="error"):
        metrics, batch = play(spec, keep=1)
    folder = batch.folder()
    head = None if task == "completions" else lambda x: linear(x, **load_file(folder / "head.safetensors"))
    named_base = json.loads((folder / "adapter/base.json").read_text())
    plain = load_base(spec)
    quantised = type(plain).from_pretrained(**named_base, device_map="cpu")
    for layer in quantised.modules():
        layer.support_avx512bf16_for_cpu = False  # that kernel needs larger matrices

    models = (peft.PeftModel.from_pretrained(base, folder / "adapter").eval() for base in (quantised, plain))
    losses = [compute_plain_loss(model, head, load_file(folder / "test.safetensors")).item() for model in models]

    assert abs(metrics["loss"] - losses[0]) < 0.05 * abs(losses[1] - losses[0])


def test_state_bytes_count_four_bits_and_the_constants(declare):
    plain, quantised = (play(declare("text", method="frozen", quantisation=name))[0] for name in ("none", "nf4"))

    sizes = [16 * n for n in (48, 16, 64, 64)] * 2
    tables = 4 * (16 + 256 + 2)  # of each matrix: two codes, an offset, and the scale of the scales
    expected = plain["state_bytes"] + sum(n // 2 + n // 64 + tables - 4 * n for n in sizes)
    assert quantised["state_bytes"] == expected


def test_own_quantisation_of_a_method_is_left_alone(declare):
    @register_tuner
    class Rounded(Tuner):
        def adapt(self, model):
            model.quant_state = {"bits": 8}
            return model.requires_grad_()

    own, full = (play(declare("text", method=name))[0] for name in ("rounded", "full"))

    assert own["state_bytes"] == full["state_bytes"]


def test_check_and_training_never_hold_the_base_in_full_precision(declare, monkeypatch):
    loaded = []
    load_model = Task.load_model

    def record(*arguments, **options):
        loaded.append(load_model(*arguments, **options))
        return loaded[-1]

    monkeypatch.setattr(Task, "load_model", record)
    spec = declare("text", quantisation="nf4", length=11)
    spec.build().check()
    play(spec, keep=1)

    assert len(loaded) > 3
    assert all(model.device.type == "meta" or list_quantised_layers(model) for model in loaded)


def test_evaluation_does_not_repack_the_matrices_on_a_cpu_with_avx512(declare, monkeypatch):
    expected = play(declare(quantisation="nf4"))[0]
    monkeypatch.setattr("bitsandbytes.nn.modules.has_avx512bf16", lambda: True)

    assert play(declare(quantisation="nf4"))[0] == expected


@pytest.mark.parametrize(
    "method", ["bitfit", *(pytest.param(name, marks=slow) for name in ("lora", "dora", "houlsby"))]
)
def test_method_trains_in_float32_and_is_kept_under_mixed_precision(declare, method):
    spec = declare(method=method, quantisation="nf4", precision="bfloat16", layers=1)
    training = prepare(spec)
    training.step(1)

    assert {weight.dtype for weight in training.tuner.weights} == {torch.float32}
    with warnings.catch_warnings(action="error"):
        metrics, _ = play(spec, keep=1)
    assert metrics["changed"] > 0.7 * metrics["trainable"]


@pytest.mark.parametrize("method", ["full", "galore", "pissa", "olora", "halving", "unfreezing", "svfit", "unilora"])
def test_method_that_changes_the_matrices_is_refused(declare, tmp_path, method):
    load_from_guide("my_tuner.py", tmp_path)

    @register_tuner
    class Halving(Tuner):
        def adapt(self, model):
            for layer in linear_layers(model).values():
                layer.weight.data //= 2
                layer.bias.requires_grad_()
            return model

    @register_tuner
    class Unfreezing(Tuner):
        def adapt(self, model):
            return model.requires_grad_()

    with pytest.raises(UnsuitableMethod, match=r"matrices.* in four bits.*leave out quantisation"):
        declare(method=method, quantisation="nf4").build().check()


def test_method_that_fails_on_any_base_is_not_told_to_leave_out_quantisation(declare):
    with pytest.raises(UnsuitableMethod, match="peft fails with") as caught:
        declare(method="xlora", quantisation="nf4").build().check()

    assert "quantisation" not in str(caught.value)


def test_missing_bitsandbytes_gets_one_line(declare, monkeypatch):
    monkeypatch.setitem(sys.modules, "bitsandbytes", None)

    with pytest.raises(UsageError, match=r"needs bitsandbytes, which is not installed: pip install .*\[quantisation\]"):
        declare(quantisation="nf4").build().check()


@pytest.mark.parametrize(("value", "message"), [("int8", "quantisation must be"), ("nf4", "needs a pre-trained model")])
def test_bad_quantisation_is_refused(value, message):
    with pytest.raises(BadParameter, match=message):
        trial("fine_tune", quantisation=value).build()
