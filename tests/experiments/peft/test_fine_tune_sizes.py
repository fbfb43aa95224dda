"""The study `fine_tune` at the sizes of papers: precision, micro-batches, clipping, memory, and several test files."""

from pathlib import Path

import fine_tune_fixtures
import pandas as pd
import pyarrow.compute as pc
import pytest
import torch
from fine_tune_fixtures import CPU, compute_plain_loss, play, prepare

from bandits.errors import BadParameter, PlayError
from bandits.neural.batch import Batch
from bandits.neural.methods.peft.fine_tuning.loop import FineTuning
from bandits.neural.methods.peft.fine_tuning.task import Task
from bandits.neural.methods.peft.tuners import Full, register_tuner
from bandits.neural.trials.cells import TrialCell
from bandits.neural.trials.job import TrialJob

peft = pytest.importorskip("peft")
transformers = pytest.importorskip("transformers")

declare = fine_tune_fixtures.declare
inputs = fine_tune_fixtures.inputs


@pytest.mark.parametrize(("task", "method"), [("completions", "lora"), ("scores", "lora"), ("labels", "squared")])
def test_unequal_micro_batches_give_the_gradients_of_the_whole_batch(declare, task, method):
    @register_tuner
    class Squared(Full):
        def step(self, loss):
            super().step(lambda: loss() ** 2)

    whole, pieces = (prepare(declare(task, method=method, micro_batch=rows)) for rows in (0, 2))
    gradients = []
    for training in (whole, pieces):
        training.tuner.model.eval()  # dropout would draw differently
        training.step(1)
        gradients.append([weight.grad for weight in (*training.tuner.weights, *training.head.parameters())])

    torch.testing.assert_close(*gradients, rtol=1e-3, atol=1e-5)
    assert pieces.activation_bytes == pytest.approx(2 / 5 * whole.activation_bytes, rel=0.1)


@pytest.mark.parametrize(("is_detached", "extra_bytes"), [(True, 0), (False, 1000 * 16 * 4)])
def test_activation_bytes_count_only_tensors_that_the_backward_pass_gets(declare, is_detached, extra_bytes):
    def add_product(layer, inputs, output):
        product = (torch.ones(1000, 16) @ layer.weight.T).sum()  # saves the ones
        return output + (product.detach() if is_detached else product)

    plain, extended = (prepare(declare(method="full")) for _ in range(2))
    layers = (layer for name, layer in extended.tuner.model.named_modules() if name.endswith("query"))
    next(layers).register_forward_hook(add_product)
    plain.step(1)
    extended.step(1)

    assert extended.activation_bytes - plain.activation_bytes == extra_bytes


def test_state_bytes_count_each_sparse_tensor(declare):
    training = prepare(declare())
    before = training.count_state_bytes()

    training.tuner.masks = [torch.eye(5).to_sparse() for _ in range(3)]

    assert training.count_state_bytes() - before == 3 * 5 * (2 * 8 + 4)


def test_method_and_head_are_clipped_together_as_in_a_plain_loop(declare):
    plain, clipped = prepare(declare()), prepare(declare(max_grad_norm=0.07, micro_batch=3))
    expected, found = ([*each.tuner.weights, *each.head.parameters()] for each in (plain, clipped))
    compute_plain_loss(plain.tuner.model.eval(), plain.head, plain.task.make_inputs(plain.batches[0], CPU)).backward()
    assert torch.nn.utils.clip_grad_norm_(expected, 0.07) > 0.2

    clipped.tuner.model.eval()
    clipped.step(1)

    torch.testing.assert_close([w.grad for w in found], [w.grad for w in expected], rtol=1e-3, atol=1e-7)


@pytest.mark.parametrize(("method", "form"), [("lora", "adapter"), ("full", "model"), ("svfit", "model")])
def test_bfloat16_has_nearly_the_loss_of_float32_and_saves_its_weights(declare, tmp_path, method, form):
    if method == "svfit":
        fine_tune_fixtures.load_from_guide("my_tuner.py", tmp_path)
    spec = declare(method=method, micro_batch=3, max_grad_norm=0.5, lr=0.003, steps=3)
    mixed = spec.with_parameters(precision="bfloat16")

    (exact, _), (rounded, batch) = play(spec), play(mixed, keep=1)

    assert 0 < abs(rounded["loss"] / exact["loss"] - 1) < 0.02
    assert (rounded["state_bytes"] < exact["state_bytes"]) == (method != "full")
    assert {weight.dtype for weight in prepare(mixed).tuner.weights} == {torch.float32}
    assert (batch.folder() / form).is_dir()


def test_check_holds_at_most_one_layer(declare, monkeypatch):
    models = []
    load_model = Task.load_model

    def record(*arguments, **options):
        models.append(load_model(*arguments, **options))
        return models[-1]

    monkeypatch.setattr(Task, "load_model", record)
    declare("text", length=11).build().check()

    assert {(model.config.n_layer, model.device.type) for model in models} == {(2, "meta"), (1, "cpu")}


def run_out_of_memory(*_, **__):
    raise torch.OutOfMemoryError("CUDA out of memory")


def test_adapter_stays_if_its_check_cannot_run(declare, monkeypatch):
    monkeypatch.setattr(peft.PeftModel, "from_pretrained", run_out_of_memory)

    with pytest.warns(UserWarning, match="adapter is saved, but could not be loaded again.*out of memory"):
        _, batch = play(declare(steps=2), keep=1)

    assert (batch.folder() / "adapter/adapter_model.safetensors").is_file()


def test_memory_error_passes_the_check_and_names_the_options_that_are_left(declare, monkeypatch):
    monkeypatch.setattr(FineTuning, "step", run_out_of_memory)
    spec = declare(precision="bfloat16")
    spec.build().check()

    with pytest.raises(PlayError, match=r'out of memory\. Add --set "\*.micro_batch=1"$'):
        TrialJob(TrialCell(spec, 3, 1)).run(0, 1)


@pytest.mark.parametrize("kind", ["dinov2", "qwen2"])
def test_cut_base_loads_again(declare, tmp_path, kind):
    sizes = {"hidden_size": 8, "num_attention_heads": 2, "num_key_value_heads": 2, "intermediate_size": 8}
    config = transformers.AutoConfig.for_model(kind, num_hidden_layers=3, vocab_size=40, **sizes)
    transformers.AutoModel.from_config(config).save_pretrained(tmp_path / "whole")

    declare().build()._load_task().load_model(tmp_path / "whole", layers=1).save_pretrained(tmp_path / "cut")

    assert transformers.AutoModel.from_pretrained(tmp_path / "cut").config.num_hidden_layers == 1


def test_exact_match_is_that_of_generate(declare, inputs, tmp_path):
    table = pd.read_csv(inputs / "pairs.csv")
    table["completion"] = [(" was sad", " was sad", " was", " was sad dog")[k % 4] for k in range(len(table))]
    table[:100].to_csv(tmp_path / "train.csv", index=False)
    table[100:].to_csv(tmp_path / "test.csv", index=False)
    training = prepare(declare("completions", text=str(tmp_path), method="full", length=16, steps=50, batch_size=16))
    training.train(Batch(3, [0], CPU), with_curves=False)
    tokenizer = training.task.tokenizer

    n_right = 0
    for prompt, answer in table[100:].to_numpy():
        tokens = tokenizer(prompt, add_special_tokens=False, return_tensors="pt")["input_ids"]
        written = training.tuner.model.eval().generate(tokens, max_new_tokens=5, eos_token_id=tokenizer.eos_token_id)
        n_right += tokenizer.decode(written[0, tokens.shape[1] :]) == f"{answer.strip()} [END]"

    metrics = training.evaluate_part("test", 1)
    assert 0 < metrics["exact_match"] == n_right / 35 < metrics["token_accuracy"]


def test_stored_trial_without_exact_match_is_replayed(declare, monkeypatch):
    job = TrialJob(TrialCell(declare("completions", steps=2), 3, 1))
    output = job.run(0, 1)
    monkeypatch.setattr("bandits.neural.trials.job.read_table_metadata", lambda table: output.facts)

    assert job.replay(output.rows.filter(pc.field("metric") != "exact_match"), 0).same
    assert not job.replay(output.rows.filter(pc.field("metric") != "loss"), 0).same


@pytest.mark.parametrize(
    ("training_file", "tests"),
    [
        ("train.csv", {"matched": "dev_matched.csv", "mismatched": "dev_mismatched.csv"}),
        ("mixture_170k.csv", {"boolq": "boolq/test.csv", "piqa": "piqa/test.csv"}),
        ("train.csv", {"test": "test.csv", "hard": "test_hard.csv"}),
    ],
)
def test_each_test_file_gets_the_metrics_of_its_own_rows(declare, inputs, tmp_path, training_file, tests):
    table = pd.read_csv(inputs / "labels.csv").sample(frac=1, random_state=0)
    paths = [str(tmp_path / name) for name in (training_file, *tests.values())]
    for path, rows in zip(paths, (table[:100], table[100:110], table[110:]), strict=True):
        Path(path).parent.mkdir(exist_ok=True)
        rows.to_csv(path, index=False)

    training = prepare(declare(text=paths))
    metrics = training.evaluate_part("test", 1)

    for name, rows in zip(tests, (table[100:110], table[110:]), strict=True):
        numbers = torch.tensor(training.task.division.subsets[name])
        assert [training.task.classes[label] for label in training.task.y[numbers]] == rows["label"].tolist()
        for metric, value in training.evaluate(numbers).items():
            assert metrics[f"{metric}@{name}"] == pytest.approx(value)
    assert metrics["loss"] == pytest.approx(training.evaluate(torch.arange(100, 135))["loss"])


def copy_images(inputs, root, folders):
    for file in (inputs / "shapes").glob("*/*"):
        copy = root / folders[int(file.stem) >= 36] / file.parent.name / file.name
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(file.read_bytes())
    return str(root)


@pytest.mark.parametrize("folders", [("seg_train/seg_train", "seg_test/seg_test"), ("train", "test_set")])
def test_folders_with_the_same_subfolders_are_splits(declare, inputs, tmp_path, folders):
    task = declare("images", images=copy_images(inputs, tmp_path, folders)).build()._load_task()

    assert (task.classes, len(task.parts["test"])) == (["0", "1", "2"], 9)


def test_other_folders_with_the_same_subfolders_get_a_question(declare, inputs, tmp_path):
    spec = declare("images", images=copy_images(inputs, tmp_path, ("cat", "dog")))

    with pytest.raises(BadParameter, match=r"cat and dog hold the same subfolders.*objective=classification"):
        spec.build().check()
    assert spec.with_parameters(objective="classification").build()._load_task().classes == ["cat", "dog"]
