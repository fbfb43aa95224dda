"""A scheduler job that is not a trial, in a module that worker processes can import."""

from __future__ import annotations

import os
from dataclasses import dataclass
from types import SimpleNamespace

import pyarrow as pa
import stand_in_cuda
import torch

from bandits.scheduler.jobs import Job, Output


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
