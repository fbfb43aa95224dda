"""Replacements for ``torch.cuda``, and for the other parts of torch that ask for a GPU without a tensor."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from types import SimpleNamespace
from typing import Any
from unittest import mock

import torch
import torch.utils.checkpoint

from .state import HOST, Cuda, index_of_holder

_Generator = torch.Generator
_SEED_OFFSET = 0x9E3779B9  # a GPU has other numbers than the CPU for the same seed


@contextmanager
def patched_torch(cuda: Cuda) -> Iterator[None]:
    """Patch torch's functions to report the stand-in's GPUs."""
    with ExitStack() as stack:
        for name, function in _make_cuda_functions(cuda).items():
            for module in (torch.cuda, torch.cuda.random):
                if hasattr(module, name):
                    stack.enter_context(mock.patch.object(module, name, function))

        accelerator = {
            "is_available": torch.cuda.is_available,
            "current_accelerator": lambda check_available=False: torch.device("cuda"),
            "current_stream": lambda device=None: SimpleNamespace(is_capturing=lambda: False),
        }
        stack.enter_context(mock.patch.multiple(torch.accelerator, **accelerator))
        if torch.backends.cuda.is_built():
            stack.enter_context(mock.patch.object(torch._C, "_cuda_getDeviceCount", cuda.count))
        stack.enter_context(mock.patch.object(torch, "Generator", _AnyDeviceGenerator))
        stack.enter_context(_patch_autocast())
        stack.enter_context(_patch_serialisation(cuda))

        # Modes of torch hold in one thread, and transformers would load weights in others.
        stack.enter_context(mock.patch.dict(os.environ, HF_DEACTIVATE_ASYNC_LOAD="1"))
        # Gradient checkpointing compares devices, and a tensor that a backward pass recomputes has no mark.
        checks = torch.utils.checkpoint._allowed_determinism_checks_to_fns
        stack.enter_context(mock.patch.dict(checks, default=lambda tensor: {"of": (tensor.shape, tensor.dtype)}))
        yield


def _make_cuda_functions(cuda: Cuda) -> dict[str, Any]:
    """Return the replacements for the functions of ``torch.cuda``, by name."""

    def get_generator(device: Any = None) -> torch.Generator:
        return cuda.generators[cuda.index(device)]

    def seed_all(seed: int) -> None:
        for gpu_generator in cuda.generators:
            gpu_generator.manual_seed((seed + _SEED_OFFSET) % 2**64)

    @contextmanager
    def select_device(device: Any) -> Iterator[None]:
        with mock.patch.object(cuda, "current", max(0, cuda.index(device))):
            yield

    def get_properties(device: Any = None) -> Any:
        index = cuda.index(device)
        uuid = f"GPU-{cuda.visible[index]}"
        return SimpleNamespace(name="stand-in", total_memory=cuda.memory, major=8, minor=0, index=index, uuid=uuid)

    def set_memory_fraction(fraction: float, device: Any = None) -> None:
        cuda.fractions[cuda.index(device)] = fraction

    return {
        "is_available": lambda: cuda.count() > 0,
        "is_initialized": lambda: cuda.owner is not None,
        "device_count": cuda.count,
        "current_device": lambda: cuda.index(None),
        "set_device": lambda device: setattr(cuda, "current", cuda.index(device)),
        "device": select_device,
        "get_device_name": lambda device=None: get_properties(device).name,
        "get_device_properties": get_properties,
        "get_device_capability": lambda device=None: (8, 0),
        "is_bf16_supported": lambda *_, **__: True,
        "is_current_stream_capturing": lambda: False,
        "set_per_process_memory_fraction": set_memory_fraction,
        "mem_get_info": lambda device=None: (cuda.count_free_bytes(cuda.index(device)), cuda.memory),
        "memory_allocated": lambda device=None: cuda.used[cuda.index(device)],
        "memory_reserved": lambda device=None: cuda.used[cuda.index(device)],
        "max_memory_allocated": lambda device=None: cuda.peak[cuda.index(device)],
        "reset_peak_memory_stats": lambda device=None: cuda.reset_peak(cuda.index(device)),
        "synchronize": lambda device=None: cuda.wait(),
        "empty_cache": cuda.check,
        "manual_seed": lambda seed: get_generator().manual_seed((seed + _SEED_OFFSET) % 2**64),
        "manual_seed_all": seed_all,
        "get_rng_state": lambda device=None: get_generator(device).get_state(),
        "set_rng_state": lambda state, device=None: get_generator(device).set_state(state),
        "get_rng_state_all": lambda: [get_generator(i).get_state() for i in range(cuda.count())],
        "set_rng_state_all": lambda states: [get_generator(i).set_state(state) for i, state in enumerate(states)],
    }


def _patch_autocast() -> Any:
    """Return a patch that maps CUDA autocast to CPU autocast, and disables CPU autocast, which a GPU would ignore."""
    original = torch.autocast.__init__

    def init(self: Any, device_type: str, dtype: Any = None, enabled: bool = True, cache_enabled: Any = None) -> None:
        if device_type == "cuda":
            original(self, "cpu", dtype or torch.float16, enabled, cache_enabled)
        else:
            original(self, "cpu", dtype, False, cache_enabled)

    return mock.patch.object(torch.autocast, "__init__", init)


def _patch_serialisation(cuda: Cuda) -> Any:
    """Return a patch that makes ``torch.save`` record a storage's GPU, and ``torch.load`` restore the GPU."""

    def tag(storage: Any) -> str | None:
        index = index_of_holder(storage)
        return None if index == HOST else f"cuda:{index}"

    def restore(storage: Any, location: str) -> Any:
        if not location.startswith("cuda"):
            return None
        cuda.allocate(storage, cuda.index(location))
        return storage

    registry = [(0, tag, restore), *torch.serialization._package_registry]
    return mock.patch.object(torch.serialization, "_package_registry", registry)


class _GeneratorType(type(_Generator)):
    """A metaclass by which torch's own generators stay instances of ``torch.Generator``."""

    def __instancecheck__(cls, instance: Any) -> bool:
        return isinstance(instance, _Generator)


class _AnyDeviceGenerator(_Generator, metaclass=_GeneratorType):
    """``torch.Generator``, which also takes a GPU."""

    def __new__(cls, device: Any = "cpu") -> Any:
        if torch.device(device).type != "cuda":
            return _Generator(device)
        generator = super().__new__(cls)
        generator._device = torch.device(device)
        return generator

    def __init__(self, device: Any = "cpu") -> None:
        pass

    @property
    def device(self) -> torch.device:
        return self._device
