"""Adapters that cannot be imported without torch."""

from __future__ import annotations

from typing import Any

from ..neural.methods.language import texts
from ..neural.pipelines import flux, pixels, stable_diffusion, stable_diffusion_3, stable_diffusion_xl
from ..neural.pipelines.adapter import Adapter
from .neural import transformer

ADAPTERS = {
    module.__name__.rpartition(".")[2]: module
    for module in (stable_diffusion, stable_diffusion_xl, stable_diffusion_3, flux, pixels)
}


class FlowPipeline(Adapter):
    patch = 2
    transformer = property(transformer)


class Manual(texts.Pieces):
    def __init__(self, length: int, noise: Any) -> None:
        super().__init__(texts.characters(texts.read_python_manual()), length, noise)
