"""GPU state after a task: loaded models, memory and CUDA errors. Torch is used only if already loaded."""

import gc
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

from ..system.memory import memory, read_peak_memory

_loading_s = 0.0


class MemoryUse(NamedTuple):
    """The memory of a task.

    Attributes:
        peak: The most bytes that its tensors had on the GPU.
        available: The GPU's bytes that no other process has.
        total: All bytes of the GPU.
        host_share: The largest part of the machine's main memory that its process has had.
    """

    peak: int
    available: int
    total: int
    host_share: float


def reset_memory_peak() -> None:
    """Begin a measurement for `read_memory_use`."""
    if (torch := _get_torch_with_gpu()) is not None and torch.cuda.is_initialized():
        torch.cuda.reset_peak_memory_stats(0)


def read_memory_use() -> MemoryUse | None:
    """Return the use of memory since `reset_memory_peak`; None without a GPU."""
    if (torch := _get_torch_with_gpu()) is None:
        return None
    free, total = torch.cuda.mem_get_info(0)
    available = free + torch.cuda.memory_reserved(0)
    return MemoryUse(torch.cuda.max_memory_allocated(0), available, total, read_peak_memory() / memory())


@contextmanager
def time_loading() -> Iterator[None]:
    """Count the block as the loading of a model. Such blocks may be nested."""
    global _loading_s
    start = time.perf_counter() - _loading_s
    yield
    _loading_s = time.perf_counter() - start


def get_loading_seconds() -> float:
    """Return the seconds in which this process has loaded models, which a new process would load again."""
    return _loading_s


@contextmanager
def garbage_freed() -> Iterator[None]:
    """Collect garbage after the block, if the block has increased the allocated GPU memory.

    A model in a reference cycle stays until a full garbage collection, which a lack of GPU memory does not trigger.
    """
    bytes_before = _count_allocated_bytes()
    yield
    if _count_allocated_bytes() > bytes_before:
        gc.collect()
        with suppress(RuntimeError):  # CUDA is broken
            sys.modules["torch"].cuda.empty_cache()


def cuda_is_broken() -> bool:
    """Return whether this process can no longer compute on its GPU.

    Some errors of CUDA, such as a device-side assert or an illegal memory access, fail all later work of the process.
    """
    if (torch := _get_torch_with_gpu()) is None:
        return False
    try:
        torch.ones(1, device="cuda:0").item()
    except RuntimeError:
        return True
    return False


def suggest_memory_remedy(share: float) -> str:
    """Return advice to append to an out-of-memory message; empty unless the job had a fraction of a GPU."""
    if not 0 < share < 1:
        return ""
    return f"; it may use only {share:g} of the GPU's memory: give --gpus-per-job {min(1.0, 2 * share):g}"


def _count_allocated_bytes() -> int:
    """Return the bytes of this process's tensors on all GPUs."""
    if (torch := _get_torch_with_gpu()) is None:
        return 0
    return sum(torch.cuda.memory_allocated(i) for i in range(torch.cuda.device_count()))


def _get_torch_with_gpu() -> Any:
    """Return the module torch, if it is imported and sees a GPU."""
    torch = sys.modules.get("torch")
    if torch is None or not torch.cuda.is_available():
        return None
    return torch
