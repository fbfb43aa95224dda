"""Reading and writing of image files. An image is read as a viewer shows it: upright, in 8 bits, and on white."""

from __future__ import annotations

import io
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ..errors import BadParameter, in_one_line
from .errors import ShapeError

if TYPE_CHECKING:
    from PIL.Image import Image
    from torch import Tensor


def load_image(path: str | Path, size: tuple[int, int] | None = None, *, channels: int = 3) -> Tensor:
    """Read an image file as a tensor (1, C, H, W) in [-1, 1].

    Args:
        path: The file.
        size: Height and width, to which the image is cropped at its centre and resized; by default its own size.
        channels: 3 for colour, or 1 for grey.

    Raises:
        BadParameter: The file is missing, or is not an image.
    """
    from PIL import Image, ImageOps

    image = read_image(Path(path), channels)
    if size is not None:
        image = ImageOps.fit(image, (size[1], size[0]), Image.Resampling.LANCZOS)
    return to_tensor(image)


def save_image(image: Tensor, path: str | Path) -> None:
    """Write one image, (C, H, W) or (1, C, H, W), clipped to [-1, 1]. The path's ending decides the format."""
    from PIL import Image

    if image.shape[:-2] not in ((1,), (3,), (1, 1), (1, 3)):
        raise ShapeError(f"the image has shape {tuple(image.shape)}, expected (C, H, W) with 1 or 3 channels")
    values = image.detach().reshape(image.shape[-3:]).permute(1, 2, 0).squeeze(2)
    Image.fromarray(quantise(values.nan_to_num().clamp(-1, 1).float().cpu().numpy(), -1, 1)).save(path)


def read_image(path: Path, channels: int) -> Image:
    """Read and normalise an image file."""
    if not path.is_file():
        raise BadParameter(f"images: there is no file {path}")
    name = str(path)
    return normalise_image(decode_image(open_image(path.read_bytes(), name), name), name, channels)


def open_image(data: bytes, name: str) -> Image:
    """Read the header of an image file; ``name`` is for messages."""
    from PIL import Image

    try:
        return Image.open(io.BytesIO(data))
    except OSError as error:
        raise BadParameter(f"images: {name} cannot be read as an image") from error


def decode_image(image: Image, name: str) -> Image:
    """Read the pixels of an opened image, and return the image."""
    try:
        image.load()
    except OSError as error:
        raise BadParameter(f"images: {name} is truncated: {in_one_line(error, 150)}") from error
    return image


def normalise_image(image: Image, name: str, channels: int, background: str | None = "white") -> Image:
    """Return an image upright, opaque and in 8 bits.

    Args:
        image: An image of any mode.
        name: The image's name in messages.
        channels: 3 for colour, or 1 for grey.
        background: The colour behind transparent pixels; None ignores transparency.
    """
    from PIL import Image, ImageOps

    image = ImageOps.exif_transpose(image)
    if image.mode.startswith("I"):  # 16 bits, which Pillow would cut off at 255
        values = np.asarray(image)
        holds_bytes = image.mode == "I" and values.max() <= 255  # as from an array of plain integers
        image = Image.fromarray(quantise(values, 0, 255 if holds_bytes else 65535))
    elif image.mode == "F":  # floats, as microscopes write them
        values = np.asarray(image)
        image = Image.fromarray(quantise(values, *infer_range(values, name)))
    elif background is not None and image.has_transparency_data:
        image = Image.alpha_composite(Image.new("RGBA", image.size, background), image.convert("RGBA"))
    return image.convert("RGB" if channels == 3 else "L")


def is_hidden(name: str) -> bool:
    """Return whether a file or folder is hidden, or holds a system's metadata, as ``._photo.jpg`` does."""
    return name.startswith(".") or name.lower() in ("__macosx", "thumbs.db", "desktop.ini")


def quantise(values: NDArray[Any], black: float, white: float) -> NDArray[np.uint8]:
    """Round values to 256 levels from black to white."""
    share = (values.astype(np.float64) - black) / (white - black)
    return (255 * share).round().clip(0, 255).astype(np.uint8)


def infer_range(values: NDArray[Any], name: str) -> tuple[float, float]:
    """Infer the values that represent black and white."""
    if values.dtype == np.uint8:
        return 0, 255
    if values.dtype.kind != "f":
        raise BadParameter(f"images: {name} holds {values.dtype}: expected uint8, or floats")

    lowest, highest = float(values.min()), float(values.max())
    black = 0.0 if lowest > -0.5 else -1.0  # values slightly below 0 are an overshoot of the range [0, 1]
    if not black <= lowest <= highest <= 1:
        raise BadParameter(
            f"images: {name} has values from {lowest:.3g} to {highest:.3g}: expected floats from 0 to 1 or from -1 to "
            "1, or uint8"
        )
    return black, 1.0


def to_tensor(image: Image) -> Tensor:
    """Convert an image of 8 bits to a tensor (1, C, H, W) in [-1, 1]."""
    import torch

    return torch.from_numpy(np.atleast_3d(np.array(image))).permute(2, 0, 1)[None].contiguous().float() / 127.5 - 1
