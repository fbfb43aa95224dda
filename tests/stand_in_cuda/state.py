"""The state of the stand-in's GPUs, and the marks that record each tensor's device."""

from __future__ import annotations

import os
import sys
from collections import Counter
from functools import cached_property
from pathlib import Path
from typing import Any

import torch
from torch import Tensor
from torch._C import _functorch

HOST = -1  # the index of the CPU, as `Tensor.get_device` has it
DEVICE_ASSERT = "CUDA error: device-side assert triggered"

_OWN_FOLDERS = (str(Path(torch.__file__).parent), str(Path(__file__).parent))


class Cuda:
    """The GPUs of this process, with counters of memory and synchronisations.

    Attributes:
        waits: Synchronisations of the host with a GPU, counted by the innermost line outside of torch.
        used, peak: Bytes on each GPU, now and at most.
        taken: Bytes that another program has on each GPU.
        fractions: The share of each GPU's memory to which this process is limited.
        current: Index of the default GPU.
        running: Index of the device of the present operation.
        broken: Whether a device-side assert has failed.
    """

    def __init__(self, gpus: int, memory: int) -> None:
        self.gpus = gpus
        self.memory = memory
        self.waits = Counter[str]()
        self.used = Counter[int]()
        self.peak = Counter[int]()
        self.taken = 0
        self.fractions: dict[int, float] = {}
        self.generators = [torch._C.Generator().manual_seed(i) for i in range(gpus)]
        self.current = 0
        self.running = HOST
        self.broken = False
        self.owner: int | None = None  # the process that has initialised CUDA

    @cached_property
    def visible(self) -> list[str]:
        """The names of the visible GPUs. As in CUDA, the first question fixes them for the rest of the process."""
        names = os.environ.get("CUDA_VISIBLE_DEVICES", ",".join(map(str, range(self.gpus))))
        return [name for name in names.split(",") if name][: self.gpus]

    def count(self) -> int:
        """Return the number of visible GPUs."""
        return len(self.visible)

    def index(self, device: Any) -> int:
        """Return the index of a device, given as torch takes it. The first use of a GPU initialises CUDA."""
        index = device
        if device is not None and not isinstance(device, int):
            device = torch.device(device)
            if device.type != "cuda":
                return HOST
            index = device.index

        if self.owner not in (None, os.getpid()):
            raise RuntimeError("Cannot re-initialize CUDA in forked subprocess")
        self.owner = os.getpid()

        if index is None:
            index = self.current
        if index >= self.count():
            raise RuntimeError("CUDA error: invalid device ordinal")
        return index

    def mark(self, tensor: Tensor, index: int) -> None:
        """Put a new tensor on a GPU, and count its memory."""
        if index != HOST and (holder := holder_of(tensor)) is not None:
            self.allocate(holder, index)

    def allocate(self, holder: Any, index: int) -> None:
        """Mark a storage, or a sparse tensor, unless it has a mark."""
        if hasattr(holder, "_allocation"):
            return

        size = holder.nbytes() if isinstance(holder, torch.UntypedStorage) else 0
        allowed = self.memory * self.fractions.get(index, 1.0)
        free = self.count_free_bytes(index)
        if self.used[index] + size > allowed or size > free:
            raise torch.OutOfMemoryError(
                f"CUDA out of memory. Tried to allocate {size / 2**20:.2f} MiB. GPU {index} has a total capacity of "
                f"{self.memory / 2**20:.2f} MiB of which {free / 2**20:.2f} MiB is free. "
                f"{allowed / 2**20:.2f} MiB allowed"
            )
        holder._allocation = _Allocation(self, index, size)

    def count_free_bytes(self, index: int) -> int:
        """Return the bytes of a GPU that no program has."""
        return self.memory - self.taken - self.used[index]

    def reset_peak(self, index: int) -> None:
        """Forget the peak of a GPU's memory."""
        self.peak[index] = self.used[index]

    def check(self) -> None:
        """Raise the error of an earlier device-side assert."""
        if self.broken:
            raise RuntimeError(DEVICE_ASSERT)

    def wait(self) -> None:
        """Count a synchronisation of the host with a GPU."""
        self.check()
        frame = sys._getframe()
        while frame.f_back and frame.f_code.co_filename.startswith(_OWN_FOLDERS):
            frame = frame.f_back
        self.waits[f"{frame.f_code.co_filename}:{frame.f_lineno}"] += 1


class _Allocation:
    """The mark of a storage. Releases the counted memory when the storage is freed."""

    def __init__(self, cuda: Cuda, index: int, size: int) -> None:
        self.cuda = cuda
        self.index = index
        self.size = size
        cuda.used[index] += size
        cuda.peak[index] = max(cuda.peak[index], cuda.used[index])

    def __del__(self) -> None:
        self.cuda.used[self.index] -= self.size


def holder_of(tensor: Tensor) -> Any:
    """Return the object that carries a tensor's mark: its storage, itself if it is sparse, None if it has no values."""
    with torch._C.DisableTorchFunction():
        while _functorch.is_functorch_wrapped_tensor(tensor):
            tensor = _functorch.get_unwrapped(tensor)
        if tensor.is_meta or isinstance(tensor, torch.nn.parameter.UninitializedTensorMixin):
            return None
        if tensor.layout != torch.strided:
            return tensor
        return tensor.untyped_storage()


def index_of(tensor: Tensor) -> int:
    """Return the index of a tensor's device."""
    return index_of_holder(holder_of(tensor))


def index_of_holder(holder: Any) -> int:
    """Return the index of the device in a mark."""
    allocation = getattr(holder, "_allocation", None)
    return HOST if allocation is None else allocation.index


def device_of(index: int) -> torch.device:
    """Return the device with this index."""
    return torch.device("cpu") if index == HOST else torch.device("cuda", index)
