"""Scheduler jobs that are not trials, in a module that worker processes can import."""

from __future__ import annotations

import os
from dataclasses import dataclass, replace
from types import SimpleNamespace

import pyarrow as pa
import stand_in_cuda
import torch

from bandits.neural.devices import configure_torch
from bandits.scheduler.jobs import Estimate, Job, Output


@dataclass(frozen=True)
class Probe(Job):
    """Computes on the stand-in for CUDA, if it has a share of a GPU, and reports the process and visible GPUs.

    Attributes:
        name: The job's key and label.
        gpus: The job's share of a GPU.
        bad_index: Whether the job reads beyond the end of a tensor.
        out_of_memory: Whether the job raises CUDA's out-of-memory error.
    """

    name: str
    gpus: float = 0.0
    bad_index: bool = False
    out_of_memory: bool = False

    built_in = True
    prepare = estimate = replay = lambda self: None

    @property
    def cell(self):
        return SimpleNamespace(key=self.name, label=self.name, replications=1)

    def run(self, first, count):
        facts = {"process": os.getpid(), "visible": os.environ.get("CUDA_VISIBLE_DEVICES")}
        if self.out_of_memory:
            raise torch.OutOfMemoryError("CUDA out of memory")
        if self.gpus:
            stand_in_cuda.install(gpus=2)
            torch.ones(3, device="cuda")[torch.tensor([3 if self.bad_index else 0])]
        return Output(pa.table({"replication": [0]}), None, facts)


@dataclass(frozen=True)
class Training(Job):
    """Allocates memory on the stand-in, within a share that the scheduler chooses, and reports the share and process.

    Attributes:
        name: The job's key and label.
        need: The bytes to allocate.
        card: The bytes of each GPU, in a process that has no stand-in yet.
    """

    name: str
    need: int
    card: int = 16_000_000
    replications: int = 14
    gpus: float = 1.0
    may_share: bool = True

    built_in = True
    family = "training"
    prepare = replay = lambda self: None

    @property
    def cell(self):
        return SimpleNamespace(key=self.name, label=self.name)

    def with_share(self, gpus):
        return replace(self, gpus=gpus)

    def estimate(self):
        return Estimate(100.0, rows=1, measured=False)

    def run(self, first, count):
        stand_in_cuda.install(gpus=2, memory=self.card)
        with configure_torch(torch.device("cuda:0"), self.gpus):
            torch.empty(self.need, dtype=torch.uint8, device="cuda")
        return Output(pa.table({"replication": [first]}), None, {"process": os.getpid(), "share": self.gpus})
