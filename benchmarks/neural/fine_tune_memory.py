"""Calculated peak memory of the trial `fine_tune`, for a Llama of 6.7B weights and 16 rows of 512 tokens.

    python benchmarks/neural/fine_tune_memory.py

The study's own loop makes two steps on fake tensors, which have shapes but no data, with the CPU's kernels. The peaks
with two and three layers are extrapolated to all layers. CUDA's context and fragmentation are not counted.
bitsandbytes cannot quantise fake tensors. So the peak with NF4 is that of bfloat16, with the matrices at their packed
size, and with one matrix that is unpacked for its product.
"""

from __future__ import annotations

import weakref
from dataclasses import replace
from typing import Any
from unittest import mock

import torch
from torch._subclasses import FakeTensorMode
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves
from transformers import AutoModelForCausalLM, LlamaConfig

from bandits import trial
from bandits.neural.methods.peft.fine_tuning.loop import FineTuning
from bandits.neural.plugins import linear_layers

LENGTH = 512
SETTINGS = [("lora", "float32", 0), ("lora", "bfloat16", 2), ("lora", "bfloat16", 1), ("full", "bfloat16", 1)]
NF4_BYTES = 1 / 2 + 1 / 64 + 4 / (64 * 256)  # of a weight: a byte scales 64 weights, and a float scales 256 such bytes


class PeakMemory(TorchDispatchMode):
    """Follow the bytes of all living tensors that operations have returned."""

    def __init__(self) -> None:
        super().__init__()
        self.sizes: dict[int, int] = {}
        self.peak = 0

    def __torch_dispatch__(self, function: Any, types: Any, arguments: Any = (), keywords: Any = None) -> Any:
        """Run an operation, and count its new tensors."""
        result = function(*arguments, **keywords or {})
        self.count(tree_leaves(result))
        return result

    def count(self, values: list[Any]) -> None:
        """Count the tensors among some values until they are freed."""
        for value in values:
            if isinstance(value, torch.Tensor) and id(storage := value.untyped_storage()) not in self.sizes:
                self.sizes[id(storage)] = storage.nbytes()
                weakref.finalize(storage, self.sizes.pop, id(storage))
                self.peak = max(self.peak, sum(self.sizes.values()))


def make_fake(model: Any) -> Any:
    """Replace the tensors of a model by fake tensors on the CPU."""
    with FakeTensorMode(allow_non_fake_inputs=True):
        for layer in model.modules():
            for tensors in (layer._parameters, layer._buffers):
                for name, old in tensors.items():
                    if old is not None:
                        tensors[name] = torch.empty(old.shape, dtype=old.dtype, requires_grad=old.requires_grad)
    return model


def calculate_peak(method: str, precision: str, micro_batch: int, layers: int) -> float:
    """Return the peak in GB."""
    instance = trial("fine_tune", method=method, precision=precision, micro_batch=micro_batch).build()
    task = instance._load_task()
    tokens = torch.ones(len(task.x), LENGTH, dtype=torch.int64)
    task = replace(task, x=tokens, y=tokens, classes=())
    with torch.device("meta"):
        model = AutoModelForCausalLM.from_config(LlamaConfig(num_hidden_layers=layers), dtype=task.dtype)

    tuner = instance._method.function()
    tuner.steps = 3
    adapted = make_fake(tuner.adapt(model.requires_grad_(False)))
    with mock.patch.object(tuner, "adapt", return_value=adapted):
        training = FineTuning(tuner, model, task, 0, lr=1e-4, steps=tuner.steps, **instance._sizes)
    with PeakMemory() as memory:
        memory.count(list(model.parameters()))
        for t in (2, 3):  # step 1 reads the addresses of tensors, which fake tensors lack
            training.step(t)
    return memory.peak / 1e9


def calculate_nf4_saving() -> float:
    """Return the GB that NF4 saves against bfloat16."""
    with torch.device("meta"):
        sizes = [
            layer.weight.numel() for layer in linear_layers(AutoModelForCausalLM.from_config(LlamaConfig())).values()
        ]
    return ((2 - NF4_BYTES) * sum(sizes) - 2 * max(sizes)) / 1e9


def main() -> None:
    """Print the peak of each setting."""
    for setting in SETTINGS:
        two, three = (calculate_peak(*setting, layers) for layers in (2, 3))
        peak = two + (three - two) * (LlamaConfig().num_hidden_layers - 2)
        print("{}, precision={}, micro_batch={}:".format(*setting), f"{peak:.1f} GB", flush=True)
        if setting == ("lora", "bfloat16", 1):
            print(f"the same with quantisation=nf4: {peak - calculate_nf4_saving():.1f} GB", flush=True)


if __name__ == "__main__":
    main()
