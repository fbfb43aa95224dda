"""Tiny models, their data, and helpers for the tests of `fine_tune`."""

import json
import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import torch
from PIL import Image
from torch.nn.functional import cross_entropy, mse_loss

from bandits import load_plugin, trial
from bandits.neural.batch import Batch
from bandits.neural.methods.language.encoders import word_tokenizer
from bandits.neural.methods.peft.fine_tuning.tasks import load_task, write_sentences

transformers = pytest.importorskip("transformers")

CPU = torch.device("cpu")
TASKS = {
    "labels": {"model": "bert", "text": "labels.csv"},
    "completions": {"model": "gpt2", "text": "pairs.csv"},
    "scores": {"model": "bert", "text": "glue"},
    "text": {"model": "gpt2", "text": "story.txt"},
    "images": {"model": "vit", "images": "shapes"},
}
SIZES = {"length": 12, "steps": 6, "batch_size": 5, "lr": 0.02, "head_lr": 0.03, "held_out": 23}


@pytest.fixture(scope="module")
def inputs(tmp_path_factory):
    """A folder with three tiny models, which have dropout, and their data."""
    root = tmp_path_factory.mktemp("inputs")
    rows = [(text, label) for label, texts in write_sentences(40).items() for text in texts]
    table = pd.DataFrame(rows[25:], columns=["text", "label"])  # with classes of unequal size
    table.to_csv(root / "labels.csv", index=False)
    table.set_axis(["prompt", "completion"], axis=1).to_csv(root / "pairs.csv", index=False)
    pairs = table.assign(sentence2=table["text"][::-1].tolist(), score=7 + 0.3 * table["text"].str.len())
    pairs = pairs.rename(columns={"text": "sentence1"}).drop(columns="label")
    (root / "glue").mkdir()
    for name, part in {"train": pairs[:100], "dev": pairs[100:], "test": pairs[:9].drop(columns="score")}.items():
        part.to_csv(root / f"glue/{name}.tsv", sep="\t", index=False)
    (root / "story.txt").write_text(" ".join(table["text"]))
    for number, pixels in enumerate(np.random.default_rng(0).integers(0, 128, (45, 10, 14, 3), np.uint8)):
        (root / f"shapes/{number % 3}").mkdir(parents=True, exist_ok=True)
        pixels[..., number % 3] += 100
        Image.fromarray(pixels).save(root / f"shapes/{number % 3}/{number}.png")

    tokenizer = word_tokenizer(table["text"])
    tokenizer.add_special_tokens({"eos_token": "[END]"})  # and no pad token, as in GPT-2
    sizes = {"hidden_size": 16, "num_hidden_layers": 2, "num_attention_heads": 2}
    torch.manual_seed(0)
    models = {
        "bert": transformers.BertModel(transformers.BertConfig(vocab_size=40, intermediate_size=24, **sizes)),
        "gpt2": transformers.GPT2LMHeadModel(transformers.GPT2Config(vocab_size=40, **sizes)),
        "vit": transformers.ViTModel(transformers.ViTConfig(image_size=8, patch_size=4, intermediate_size=24, **sizes)),
    }
    for name, model in models.items():
        model.save_pretrained(root / name)
    for name in ("bert", "gpt2"):
        tokenizer.save_pretrained(root / name)
    processor = {"image_mean": [0.4, 0.5, 0.6], "image_std": [0.2, 0.3, 0.4], "size": {"height": 8, "width": 8}}
    processor |= {"image_processor_type": "ViTImageProcessor"}
    (root / "vit/preprocessor_config.json").write_text(json.dumps(processor))
    return root


@pytest.fixture
def declare(inputs):
    def declare_trial(task="labels", **changes):
        paths = {name: str(inputs / path) for name, path in TASKS[task].items()}
        return trial("fine_tune", **paths | SIZES | changes)

    return declare_trial


def play(spec, keep=0):
    """Return the last value of each metric, and the batch."""
    batch = Batch(3, [0], CPU, n_kept=keep)
    torch.manual_seed(1)
    spec.build().run(batch)
    return {metric: float(values[0]) for _, metric, values in batch.rows}, batch


def prepare(spec):
    instance = spec.build()
    load_task(instance._source)  # gives the warnings
    torch.manual_seed(1)
    return instance._prepare(instance._load_task().load_model(), Batch(3, [0], CPU).torch_seed)


def load_listing(name):
    """Load a plug-in of docs/listings."""
    load_plugin(Path(__file__).parents[2] / "docs/listings" / name)


def load_from_guide(name, folder):
    """Load the plug-in that the guide saves under this name."""
    guide = (Path(__file__).parents[2] / "docs/language-models.md").read_text(encoding="utf-8")
    (folder / name).write_text(re.search(rf"{name}`:\s+```python(.*?)```", guide, re.S)[1])
    load_plugin(folder / name)


def load_base(spec, folder=None):
    kind = transformers.AutoModelForCausalLM if "gpt2" in spec.given["model"] else transformers.AutoModel
    return kind.from_pretrained(folder or spec.given["model"])


def compute_plain_loss(model, head, inputs):
    """Return the loss as users of transformers compute it: for a language model, the model's own."""
    inputs = dict(inputs)
    targets = inputs.pop("targets")
    if head is None:
        return model(**inputs, labels=inputs["input_ids"], shift_labels=targets.contiguous()).loss
    hidden = model(**inputs).last_hidden_state
    mask = inputs.get("attention_mask", torch.ones(hidden.shape[:2]))[..., None]
    outputs = head((hidden * mask).sum(1) / mask.sum(1))
    return mse_loss(outputs[:, 0], targets) if targets.is_floating_point() else cross_entropy(outputs, targets)
