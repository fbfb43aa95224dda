"""Time of a LoRA step, and peak memory, of the trial `fine_tune` against the `Trainer` of transformers, on the CPU.

    python benchmarks/neural/fine_tune.py --model HuggingFaceTB/SmolLM2-135M-Instruct --text README.md

Both loops model plain text, with the same precision, micro-batches, clipping and fused AdamW. Their steps alternate in
one process, and are timed in CPU seconds. Peak resident memory is that of a process which loads the model and makes two
steps, beyond its imports and data; the trial also evaluates. It needs Linux.
"""

from __future__ import annotations

import argparse
import multiprocessing
import re
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import Any

import peft
import torch
from transformers import PrinterCallback, Trainer, TrainerCallback, TrainingArguments

from bandits import trial
from bandits.neural.batch import Batch

RATE = 1e-4


def build_trial(arguments: dict[str, Any]) -> Any:
    """Return the trial, with the parameters of the command line."""
    return trial("fine_tune", lr=RATE, split="validation", held_out=1, **arguments).build()


def run_trainer(arguments: dict[str, Any], *callbacks: TrainerCallback) -> None:
    """Train as the users of peft do."""
    task = build_trial(arguments)._load_task()
    model = peft.get_peft_model(task.load_model(), peft.LoraConfig(task_type="CAUSAL_LM", target_modules="all-linear"))
    rows = [{"input_ids": tokens, "labels": tokens} for tokens in task.x[task.parts["train"]].long()]
    pass_rows = arguments["micro_batch"] or arguments["batch_size"]
    with tempfile.TemporaryDirectory() as folder:
        settings = TrainingArguments(
            folder,
            max_steps=arguments["steps"],
            per_device_train_batch_size=pass_rows,
            gradient_accumulation_steps=arguments["batch_size"] // pass_rows,
            bf16=task.is_mixed,
            max_grad_norm=arguments["max_grad_norm"],
            learning_rate=RATE,
            optim="adamw_torch_fused",
            use_cpu=True,
            save_strategy="no",
            disable_tqdm=True,
        )
        trainer = Trainer(model, settings, train_dataset=rows, callbacks=list(callbacks))
        trainer.remove_callback(PrinterCallback)
        trainer.train()


class AlternateSteps(TrainerCallback):
    """Make a step of the trial after each step of `Trainer`, and keep the CPU seconds of both."""

    def __init__(self, arguments: dict[str, Any]) -> None:
        instance = build_trial(arguments)
        self.training = instance._prepare(instance._load_task().load_model(), 0)
        self.seconds: list[tuple[float, float]] = []

    def on_step_begin(self, *_: Any, **__: Any) -> None:
        """Start the clock."""
        self.start = time.process_time()

    def on_step_end(self, *_: Any, **__: Any) -> None:
        """Make the trial's step."""
        middle = time.process_time()
        self.training.step(len(self.seconds) + 1)
        self.seconds.append((middle - self.start, time.process_time() - middle))


def measure_memory(arguments: dict[str, Any], side: str) -> float:
    """Train, and return the growth of the peak resident memory in MB."""
    Path("/proc/self/clear_refs").write_text("5")  # resets the peak
    before = read_status("VmRSS")
    if side == "trial":
        build_trial(arguments).run(Batch(1, [0], torch.device("cpu"), n_kept=0))
    else:
        run_trainer(arguments)
    return read_status("VmHWM") - before


def read_status(name: str) -> float:
    """Return a size of this process in MB."""
    return int(re.findall(rf"{name}:\s*(\d+)", Path("/proc/self/status").read_text())[0]) / 1000


def main() -> None:
    """Print both ratios."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--model", required=True)
    parser.add_argument("--text", required=True, help="a file of plain text")
    parser.add_argument("--steps", type=int, default=4)
    parser.add_argument("--length", type=int, default=64)
    parser.add_argument("--batch-size", type=int, default=2)
    parser.add_argument("--micro-batch", type=int, default=1)
    parser.add_argument("--precision", default="bfloat16")
    parser.add_argument("--max-grad-norm", type=float, default=1.0)
    arguments = vars(parser.parse_args())

    torch.set_num_threads(1)
    build_trial(arguments)._load_task().load_model(layers=1)  # the processes inherit the imports and the data
    with multiprocessing.get_context("fork").Pool(1, maxtasksperchild=1) as pool:
        plain, own = (pool.apply(measure_memory, (arguments | {"steps": 2}, side)) for side in ("Trainer", "trial"))
    print(f"peak memory {own / plain:.2f} x {plain:.0f} MB", flush=True)

    clock = AlternateSteps(arguments)
    run_trainer(arguments, clock)
    pairs = clock.seconds[1:]  # the first step reads the weights
    print(f"step {median(own / plain for plain, own in pairs):.2f} x {median(plain for plain, _ in pairs):.1f} s")


if __name__ == "__main__":
    main()
