"""Device placement of a diffusers pipeline, with offloading of its networks to the CPU."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

from ... import checks
from ...system.scopes import set_within

if TYPE_CHECKING:
    import torch
    from torch import nn

OFFLOADS = ("text_encoders", "none", "model", "sequential")

_held_encoders: ContextVar[set[nn.Module]] = ContextVar("held_encoders")  # on the device, during `encode_texts`


def place_pipeline(pipeline: Any, device: torch.device | str, offload: str = "text_encoders") -> None:
    """Prepare a pipeline that lies on the CPU to compute on a device.

    Args:
        pipeline: The diffusers pipeline.
        device: The device of all computations.
        offload: With "text_encoders", each text encoder is on the device only during its calls. "model" and
            "sequential" are diffusers' offloading, with one network or one layer on the device at a time. "model"
            allows no gradients through several networks. "none" moves everything to the device.
    """
    import torch

    checks.choice("offload", offload, OFFLOADS)
    if torch.device(device).type == "cpu":
        return

    if offload == "model":
        pipeline.enable_model_cpu_offload(device=device)
        _offload_others_before_calls(pipeline)
    elif offload == "sequential":
        pipeline.enable_sequential_cpu_offload(device=device)
    else:
        for name, part in pipeline.components.items():
            if not isinstance(part, torch.nn.Module):
                continue
            if offload == "text_encoders" and name.startswith("text_encoder"):
                _move_during_calls(part, torch.device(device))
            else:
                part.to(device)


def encode_texts(encode: Callable[[str], Any], texts: Sequence[str]) -> dict[str, Any]:
    """Return the encoding of each distinct text, and copy each offloaded text encoder to the device only once.

    Texts are encoded one by one, so that no encoding depends on the other texts. Encoders that do not fit on the device
    together are copied for each text.
    """
    import torch

    def encode_each() -> dict[str, Any]:
        return {text: encode(text) for text in dict.fromkeys(texts)}

    held: set[nn.Module] = set()
    try:
        with set_within(_held_encoders, held), suppress(torch.OutOfMemoryError):
            return encode_each()
    finally:
        for encoder in held:
            encoder.to("cpu")
    return encode_each()


def _move_during_calls(network: nn.Module, device: torch.device) -> None:
    from ..placement import on_device

    def move_to_device(module: nn.Module, arguments: Any, keywords: Any) -> Any:
        module.to(device)
        return on_device((arguments, keywords), device)  # diffusers has put the tokens where the weights were

    def move_to_cpu(module: nn.Module, *_: object) -> None:
        if (held := _held_encoders.get(None)) is None:
            module.to("cpu")
        else:
            held.add(module)

    network.register_forward_pre_hook(move_to_device, with_kwargs=True)
    network.register_forward_hook(move_to_cpu, always_call=True)


def _offload_others_before_calls(pipeline: Any) -> None:
    """Keep one network on the device in any order of calls.

    In diffusers, a network offloads only its predecessor in a text-to-image call. A second prompt would then load the
    text encoders beside the denoiser.
    """
    hooks = pipeline._all_hooks

    def offload_others(module: nn.Module, *_: object) -> None:
        for hook in hooks:
            if hook.model is not module and hook.model.device.type != "cpu":
                hook.offload()

    for hook in hooks:
        hook.model.register_forward_pre_hook(offload_others)
