"""A strict stand-in for CUDA that computes real values on the CPU.

    with strict_cuda(gpus=2, memory=2**30) as cuda:
        output = TrialJob(cell, "cuda", gpus=0.25).run(0, 2)
    print(cuda.waits.most_common(5), cuda.peak)

Inside, ``torch.cuda.is_available()`` is true and a tensor that was put on ``cuda:i`` says so, so the code under test
takes its branches for a GPU. The tensor is an ordinary one of the CPU whose storage carries a mark. It therefore works
with autograd, ``torch.func``, diffusers, transformers and peft, and has the CPU's values unless the GPU draws numbers.

As CUDA does, the stand-in

- refuses tensors of two devices in one operation, except for scalars and indices of the CPU;
- refuses ``numpy()``, a generator of another device, products of integer matrices, and drivers of ``lstsq`` but "gels";
- refuses, or warns of, the operations that ``torch.use_deterministic_algorithms`` documents as not deterministic;
- has a random generator for each GPU, reads ``CUDA_VISIBLE_DEVICES`` once, and cannot be used again after a fork;
- runs out of memory at its size, less what another program has ``taken``, or at the process's fraction;
- meets a bad index or probability with a device-side assert, after which all work on a GPU fails in this process.

It is a model of CUDA, and cannot show speed, rounding, streams, or missing kernels beyond those above. Its memory is a
lower bound, without what an operation allocates inside. Devices are not checked in backward passes or in other threads,
and ``DataParallel`` does not run.

A test that also holds on real hardware takes the fixture ``gpu`` of `neural_fixtures` instead: ``make gpu`` runs those.
"""

from __future__ import annotations

import atexit
import importlib
import warnings
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

import torch

from .kernels import KernelMode
from .patches import patched_torch
from .placement import PlacementMode
from .state import Cuda


@contextmanager
def strict_cuda(gpus: int = 1, memory: int = 16 * 2**30) -> Iterator[Cuda]:
    """Simulate ``gpus`` devices with ``memory`` bytes each."""
    with suppress(ImportError), warnings.catch_warnings(action="ignore"):
        importlib.import_module("bitsandbytes")  # peft imports it later, when it would look for CUDA's real functions

    cuda = Cuda(gpus, memory)
    with patched_torch(cuda), KernelMode(cuda), PlacementMode(cuda):
        yield cuda


def install(gpus: int = 1, memory: int = 16 * 2**30, taken: int = 0) -> None:
    """Simulate CUDA for the rest of this process, unless torch sees a GPU. Plug-ins call this in workers."""
    if not torch.cuda.is_available():
        stack = ExitStack()
        stack.enter_context(strict_cuda(gpus, memory)).taken = taken
        atexit.register(stack.close)
