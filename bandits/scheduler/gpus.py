"""GPU discovery, sharing of GPUs between processes, and choice of kernels. Torch is imported only if installed."""

import importlib.util
import math
import os
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from typing import Any, Literal

from ..errors import UsageError

Determinism = Literal["auto", "strict", "off"]
ROUNDING = 1e-9  # by which the shares of a full GPU may exceed 1


@dataclass(frozen=True)
class Kernels:
    """The choice of kernels on a GPU; ignored on the CPU.

    Attributes:
        determinism: "auto" takes deterministic kernels, and warns of an operation that has none; "strict" fails there;
            "off" takes the fastest kernels.
        tf32: Whether float32 products and convolutions may round their inputs to TF32, which has 10 bits of mantissa.
    """

    determinism: Determinism = "auto"
    tf32: bool = False

    def __post_init__(self) -> None:
        if self.determinism not in ("auto", "strict", "off"):
            raise UsageError(f"determinism must be auto, strict or off, got '{self.determinism}'")

    def as_metadata(self) -> dict[str, Any]:
        """Return the metadata to store with log rows; empty for the default."""
        if self == DEFAULT_KERNELS:
            return {}
        return {"kernels": asdict(self)}

    @staticmethod
    def from_metadata(metadata: Mapping[str, Any]) -> Kernels:
        """Read the choice of kernels from the metadata of log rows."""
        return Kernels(**metadata.get("kernels", {}))


DEFAULT_KERNELS = Kernels()


def has_torch() -> bool:
    """Return whether torch is installed, without importing it."""
    return importlib.util.find_spec("torch") is not None


def gpu_count() -> int:
    """Return the number of GPUs that this process may use; 0 without torch."""
    if not has_torch():
        return 0
    import torch

    return torch.cuda.device_count() if torch.cuda.is_available() else 0


def visible_gpus() -> list[str]:
    """Return the GPUs that this process may use, as ``CUDA_VISIBLE_DEVICES`` names them."""
    device_ids = [name.strip() for name in os.environ.get("CUDA_VISIBLE_DEVICES", "").split(",") if name.strip()]
    count = gpu_count()
    if not count:  # a command that is being tuned may use GPUs without torch
        return [name for name in device_ids if name.isdecimal() or name.startswith(("GPU-", "MIG-"))]
    if len(device_ids) >= count:
        return device_ids[:count]
    return [str(i) for i in range(count)]


def is_share(gpus: float) -> bool:
    """Return whether this is a valid request for GPUs: a fraction of one GPU, or a whole number."""
    return 0 < gpus < 1 or (gpus >= 1 and float(gpus).is_integer())


def processes_per_gpu(share: float) -> int:
    """Return the number of processes with this share that fit on one GPU."""
    return max(1, int(1 / share + ROUNDING))


def list_gpu_slots(share: float) -> list[str]:
    """Return ``CUDA_VISIBLE_DEVICES`` for each process that fits on the GPUs; empty if the share is 0."""
    if share <= 0:
        return []
    if share > 1:
        gpus = visible_gpus()
        gpus_per_slot = math.ceil(share)
        return [",".join(gpus[i : i + gpus_per_slot]) for i in range(0, len(gpus) - gpus_per_slot + 1, gpus_per_slot)]
    return visible_gpus() * processes_per_gpu(share)  # each GPU once, before any has two


def select_visible_gpus(share: float, slot: str) -> str:
    """Return the GPUs of a slot that a job with this share sees, as ``CUDA_VISIBLE_DEVICES`` names them.

    The job must not see more: the ``Trainer`` of transformers, for example, multiplies its batch size by the number of
    GPUs.
    """
    return ",".join(slot.split(",")[: math.ceil(share)])
