"""A trial that trains on two GPUs, by starting train_ddp.py with torchrun."""

import json
import subprocess
import sys
from pathlib import Path

import torch

from bandits import NeuralExperiment, register_trial, trial

SCRIPT = Path(__file__).with_name("train_ddp.py")


@register_trial("data_parallel")
class DataParallel:
    gpus = 2
    smaller_is_better = ("loss",)

    def __init__(self, *, lr: float = 0.05):
        self.lr = lr

    def run(self, batch):
        out = batch.folder() / "losses.json"
        config = {"seed": batch.seed32, "lr": self.lr, "device": batch.device.type, "out": str(out)}
        n_ranks = torch.cuda.device_count() if batch.device.type == "cuda" else 2

        torchrun = [sys.executable, "-m", "torch.distributed.run", f"--nproc-per-node={n_ranks}"]
        rendezvous = ["--rdzv-backend=c10d", "--rdzv-endpoint=127.0.0.1:0", "--local-addr=127.0.0.1"]
        subprocess.run([*torchrun, *rendezvous, SCRIPT, json.dumps(config)], check=True)

        for step, loss in enumerate(json.loads(out.read_text()), start=1):
            batch.log(step, "loss", loss)


EXPERIMENT = NeuralExperiment(name="data_parallel", trials=[trial("data_parallel")], replications=2)
