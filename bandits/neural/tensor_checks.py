"""Validation of the tensors and ranks that neural methods get; `bandits.checks` validates plain parameters.

Each error is one line that names the argument, and comes before any work is done. Nothing here imports torch.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ..checks import is_whole
from .errors import AdapterError, RangeError, ShapeError

if TYPE_CHECKING:
    from torch import Tensor


def rank(value: int, n_in: int, n_out: int, *, field: str = "rank") -> None:
    """Refuse an adapter rank that does not fit the layer.

    Raises:
        AdapterError: The rank is below 1, or above the smaller side of a layer with n_in inputs and n_out outputs.
    """
    if not is_whole(value) or not 1 <= value <= min(n_in, n_out):
        max_rank = min(n_in, n_out)
        raise AdapterError(
            f"{field} must lie between 1 and {max_rank}, "
            f"the smaller side of a layer {n_in} -> {n_out}, got {value!r:.60}"
        )


def finite(field: str, values: Tensor) -> None:
    """Refuse NaN and infinity in data, and name the first such entry.

    Raises:
        RangeError: An entry is not finite; the message has its index.
    """
    non_finite = ~values.isfinite()
    if bool(non_finite.any()):
        index = ", ".join(str(int(i)) for i in non_finite.nonzero()[0])
        raise RangeError(f"{field}[{index}] = {values[non_finite][0].item()} is not finite: remove or repair such rows")


def same_batch(**fields: Tensor) -> None:
    """Refuse tensors whose first axes differ.

    Raises:
        ShapeError: The first axes differ; the message lists all shapes.
    """
    if len({values.shape[0] for values in fields.values()}) > 1:
        shapes = ", ".join(f"{name} {tuple(values.shape)}" for name, values in fields.items())
        raise ShapeError(f"the first axis is the batch and must be the same everywhere, got {shapes}")
