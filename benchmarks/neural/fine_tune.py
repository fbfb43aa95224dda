"""Time of a training step, and peak memory, of the trial `fine_tune` against a plain peft loop, on the CPU.

    python benchmarks/neural/fine_tune.py --model sentence-transformers/all-MiniLM-L6-v2 --text reviews.csv

Both loops get the same batches and the same fused AdamW. Their steps alternate in one process, and are timed in CPU
seconds. Peak resident memory is that of a process which loads the model, trains and evaluates, beyond its imports and
data. It needs Linux.
"""

from __future__ import annotations

import argparse
import multiprocessing
import re
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median
from typing import Any

import peft
import torch
from torch.nn.functional import cross_entropy

from bandits import trial
from bandits.neural.batch import Batch
from bandits.neural.methods.peft.fine_tuning.loop import FineTuning
from bandits.neural.methods.peft.fine_tuning.tasks import load_task
from bandits.neural.methods.peft.tuners import Probe

CPU = torch.device("cpu")
BATCH = Batch(1, [0], CPU, n_kept=0)
METHODS = ("lora", "full")
RATE = 1e-4
HELD_OUT = 32


def build_trial(method: str, arguments: dict[str, Any]) -> Any:
    """Return the trial of a method, with the parameters of the command line."""
    return trial("fine_tune", method=method, lr=RATE, held_out=HELD_OUT, **arguments).build()


def make_plain_loop(task: Any, method: str) -> tuple[Callable[[Any], None], Callable[[Any], Any]]:
    """Return the step and the loss of a loop as peft's users write it. Both take the numbers of rows."""
    model = task.load_model().requires_grad_().train()
    if method == "lora":
        model = peft.get_peft_model(model, peft.LoraConfig(target_modules="all-linear"))
    head = torch.nn.Linear(model.config.hidden_size, len(task.classes)) if task.classes else torch.nn.Identity()
    weights = [weight for weight in (*model.parameters(), *head.parameters()) if weight.requires_grad]
    optimiser = torch.optim.AdamW(weights, RATE, weight_decay=0, fused=True)

    def compute_loss(rows: Any) -> Any:
        inputs = task.make_inputs(rows, CPU)
        return cross_entropy(head(task.apply(model, inputs)).flatten(0, -2), inputs["targets"].flatten())

    def step(rows: Any) -> None:
        optimiser.zero_grad()
        compute_loss(rows).backward()
        optimiser.step()

    return step, compute_loss


def compare_times(method: str, arguments: dict[str, Any]) -> tuple[float, float]:
    """Return the median CPU seconds of a plain step, and the median ratio of the trial's step to it."""
    instance = build_trial(method, arguments)
    task = load_task(instance._source)
    training = instance._prepare(task.load_model(), BATCH.torch_seed)
    plain_step, _ = make_plain_loop(task, method)
    pairs = []
    for t, rows in enumerate(training.batches, 1):
        seconds = {}
        for is_plain in (t % 2 == 0, t % 2 == 1):
            start = time.process_time()
            plain_step(rows) if is_plain else training.step(t)
            seconds[is_plain] = time.process_time() - start
        pairs.append((seconds[True], seconds[False] / seconds[True]))
    return median(plain for plain, _ in pairs), median(ratio for _, ratio in pairs)


def measure_memory(method: str, arguments: dict[str, Any], side: str) -> float:
    """Train and evaluate, and return the growth of the peak resident memory in MB."""
    instance = build_trial(method, arguments)
    task = load_task(instance._source)
    sizes = {"lr": RATE, **instance._sizes}
    batches = FineTuning(Probe(), task.load_model(layers=1), task, BATCH.torch_seed, **sizes).batches
    Path("/proc/self/clear_refs").write_text("5")  # resets the peak
    before = read_status("VmRSS")
    if side == "trial":
        instance.run(BATCH)
    else:
        step, compute_loss = make_plain_loop(task, method)
        for rows in batches:
            step(rows)
        with torch.no_grad():
            for rows in task.parts["test"][:HELD_OUT].split(batches.shape[1]):
                compute_loss(rows)
    return read_status("VmHWM") - before


def read_status(name: str) -> float:
    """Return a size of this process in MB."""
    return int(re.findall(rf"{name}:\s*(\d+)", Path("/proc/self/status").read_text())[0]) / 1000


def main() -> None:
    """Print both ratios for LoRA and for full fine-tuning."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--model", required=True)
    parser.add_argument("--text", required=True, help="a table with the columns text and label")
    parser.add_argument("--steps", type=int, default=20)
    arguments = vars(parser.parse_args())

    load_task(build_trial("lora", arguments)._source).load_model(
        layers=1
    )  # the processes inherit the imports and the data
    with multiprocessing.get_context("fork").Pool(1, maxtasksperchild=1) as pool:
        for method in METHODS:
            plain, own = (pool.apply(measure_memory, (method, arguments, side)) for side in ("plain", "trial"))
            print(f"{method}: peak memory {own / plain:.2f} x {plain:.0f} MB", flush=True)
    for method in METHODS:
        seconds, ratio = compare_times(method, arguments)
        print(f"{method}: step {ratio:.2f} x {1000 * seconds:.0f} ms", flush=True)


if __name__ == "__main__":
    main()
