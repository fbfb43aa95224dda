"""GPU discovery, and sharing of GPUs between processes. Torch is imported only if it is installed."""

from __future__ import annotations

import importlib.util
import math
import os


def has_torch() -> bool:
    """Whether torch is installed; it is not imported."""
    return importlib.util.find_spec("torch") is not None


def gpu_count() -> int:
    """GPUs that this process may use; 0 without torch."""
    if not has_torch():
        return 0
    import torch

    return torch.cuda.device_count() if torch.cuda.is_available() else 0


def visible_gpus() -> list[str]:
    """The GPUs that this process may use, as ``CUDA_VISIBLE_DEVICES`` names them."""
    named = [name.strip() for name in os.environ.get("CUDA_VISIBLE_DEVICES", "").split(",") if name.strip()]
    count = gpu_count()
    if len(named) >= count:
        return named[:count]
    return [str(i) for i in range(count)]


def is_share(gpus: float) -> bool:
    """Whether a process can have so much: a share of a GPU, or some whole ones."""
    return 0 < gpus < 1 or (gpus >= 1 and float(gpus).is_integer())


def processes_per_gpu(share: float) -> int:
    """Return the number of processes with this share that fit on one GPU."""
    return max(1, int(1 / share + 1e-9))


def slots_of(share: float) -> list[str]:
    """The GPUs of each process that fits, as ``CUDA_VISIBLE_DEVICES`` names them; none where no GPU is asked for."""
    if share <= 0:
        return []
    if share > 1:
        gpus = visible_gpus()
        each = math.ceil(share)
        return [",".join(gpus[i : i + each]) for i in range(0, len(gpus) - each + 1, each)]
    return visible_gpus() * processes_per_gpu(share)  # each GPU once, before any has two
