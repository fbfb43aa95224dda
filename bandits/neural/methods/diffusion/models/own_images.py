"""Images of your own: a folder of files, a file with a tensor, or a data set of Hugging Face.

Each source becomes a sequence of images with a digest of the content, so that other code need not know where images
come from. A digest does not depend on the location.
"""

from __future__ import annotations

import hashlib
import zipfile
from collections.abc import Callable, Mapping, Sequence
from functools import cached_property, lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from bandits.errors import BadParameter
from bandits.neural.images import decode_image, infer_range, is_hidden, normalise_image, open_image, quantise, to_tensor

from .data import photographs
from .data_sets import is_data_set, read_images, resolve_single_split

if TYPE_CHECKING:
    from PIL.Image import Image


IMAGE_FILES = (".png", ".jpg", ".jpeg", ".webp", ".tif", ".tiff", ".bmp")
TENSOR_FILES = (".npy", ".npz", ".pt", ".safetensors")


class Pictures(Protocol):
    """Images in a fixed order."""

    @property
    def digest(self) -> str:
        """Hash of the content, 16 hexadecimal digits."""

    def __len__(self) -> int:
        """Return the number of images."""

    def picture(self, number: int) -> Image:
        """Return the image with this index."""


class Encoded:
    """Images as the bytes of image files.

    Args:
        names: The name of each image in messages.
        read: Returns the bytes of the image with a given index.
    """

    def __init__(self, names: Sequence[str], read: Callable[[int], bytes | None]) -> None:
        self._names, self._read = names, read

    def __len__(self) -> int:
        """Return the number of images."""
        return len(self._names)

    @cached_property
    def digest(self) -> str:
        """Hash of all bytes. Hashing opens each image, so that an invalid file is reported before anything runs."""
        digests = []
        for number in range(len(self)):
            data = self._read(number) or b""
            self._open(number, data)
            digests.append(hashlib.sha256(data).digest())
        return hashlib.sha256(b"".join(digests)).hexdigest()[:16]

    def picture(self, number: int) -> Image:
        """Decode the image with this index.

        Raises:
            BadParameter: The file is not an image, or is truncated.
        """
        return decode_image(self._open(number, self._read(number) or b""), self._names[number])

    def _open(self, number: int, data: bytes) -> Image:
        image = open_image(data, self._names[number])
        pages = getattr(image, "n_frames", 1)
        if pages > 1 and image.format != "MPO":  # cameras append previews and depth maps to a JPEG
            raise BadParameter(f"images: {self._names[number]} holds {pages} images: save each in a file of its own")
        return image


class Stacked:
    """Images as one array, quantised to 8 bits when read.

    Args:
        values: (N, C, H, W) or (N, H, W, C) with 1 or 3 channels, or (N, H, W): uint8, or floats from 0 to 1 or from -1
            to 1.
        name: The array's name in messages.

    Raises:
        BadParameter: The array has an unsupported shape, dtype or range.
    """

    def __init__(self, values: NDArray[Any], name: str) -> None:
        self._values = _move_channels_last(values, name)
        self._lowest, self._highest = infer_range(values, name)

    def __len__(self) -> int:
        """Return the number of images."""
        return len(self._values)

    @cached_property
    def digest(self) -> str:
        """Hash of shape, type and numbers, whichever kind of file holds them."""
        digest = hashlib.sha256(f"{self._values.shape} {self._values.dtype.name}".encode())
        for image in self._values:
            digest.update(np.ascontiguousarray(image).data)
        return digest.hexdigest()[:16]

    def picture(self, number: int) -> Image:
        """Return the image with this index."""
        from PIL import Image

        values = self._values[number]
        if values.dtype != np.uint8:
            values = quantise(values, self._lowest, self._highest)
        return Image.fromarray(values[..., 0] if values.shape[-1] == 1 else values)


def _move_channels_last(values: NDArray[Any], name: str) -> NDArray[Any]:
    """Return the array as (N, H, W, C)."""
    if values.ndim == 3 and values.shape[0] == 3 != values.shape[2]:
        raise BadParameter(
            f"images: {name} has the shape {values.shape}, which could be one colour image or three grey images. Add "
            "the missing axis: 1 x 3 x H x W or 3 x 1 x H x W"
        )
    if values.ndim == 3:
        values = values[None] if values.shape[2] == 3 else values[..., None]  # one in colour, or several grey ones

    channels_last, channels_first = (values.ndim == 4 and values.shape[axis] in (1, 3) for axis in (3, 1))
    if channels_last == channels_first or not values.size:
        raise BadParameter(
            f"images: {name} has the shape {values.shape}: expected N x C x H x W or N x H x W x C with 1 or 3 channels"
        )
    return values if channels_last else np.moveaxis(values, 1, 3)


def open_images(location: str = "") -> Pictures:
    """Open the images at a location, by default `photographs`. The result is cached until the files change.

    Raises:
        BadParameter: The location does not exist, or holds no images, or holds several sets of images.
        UsageError: A package is not installed.
    """
    if not location:
        return _open_files(photographs())
    path = resolve_single_split(Path(location))
    files = sorted(file for file in path.iterdir() if not is_hidden(file.name)) if path.is_dir() else [path]
    if not path.exists():
        raise BadParameter(f"images: there is no folder or file {location}")
    stats = ((file, file.stat()) for file in files if file.is_file())
    return _open_cached(path, tuple((file, stat.st_size, stat.st_mtime_ns) for file, stat in stats))


@lru_cache(4)
def _open_cached(path: Path, files: tuple[tuple[Path, int, int], ...]) -> Pictures:
    if is_data_set(path):
        content, name = read_images(path)
        if isinstance(content, np.ndarray):
            return Stacked(content, name)
        return Encoded([f"row {row} of {name}" for row in range(len(content))], lambda row: content[row].as_py())
    if path.suffix.lower() in TENSOR_FILES and path.is_file():
        return Stacked(*_read_image_array(path))

    images = [file for file, *_ in files if file.suffix.lower() in IMAGE_FILES]
    if images:
        return _open_files(images)
    if path.is_dir():
        raise BadParameter(f"images: {path} has no file that ends in {', '.join(IMAGE_FILES)}")
    endings = ", ".join([*IMAGE_FILES, *TENSOR_FILES, ".parquet"])
    raise BadParameter(f"images: {path} has none of the endings {endings}")


def _open_files(paths: Sequence[Path]) -> Encoded:
    return Encoded([str(path) for path in paths], lambda number: paths[number].read_bytes())


def _read_image_array(path: Path) -> tuple[NDArray[Any], str]:
    """Read the images from a file of arrays, and return them with a name for messages.

    Raises:
        BadParameter: The file cannot be read, or holds no such array, or several.
    """
    try:
        arrays = _read_arrays(path)
    except Exception as error:  # the libraries raise many different errors for invalid files
        raise BadParameter(
            f"images: {path} cannot be read as a {path.suffix} file of plain numbers: objects and code are not loaded"
        ) from error

    for dimensions in (4, 3):  # masks and labels may lie beside images
        chosen = [name for name, values in arrays.items() if values.ndim == dimensions]
        if len(chosen) == 1:
            return arrays[chosen[0]], f"{chosen[0]} of {path}" if chosen[0] else str(path)
        if chosen:
            raise BadParameter(
                f"images: {path} holds several tensors ({', '.join(chosen)}): save the one you mean alone"
            )

    shapes = ", ".join(str(values.shape) for values in arrays.values())
    raise BadParameter(f"images: {path} holds no tensor of images; its tensors: {shapes or 'none'}")


def _read_arrays(path: Path) -> Mapping[str, NDArray[Any]]:
    """Read a file's arrays by name, without running any code in the file. An unnamed array has the name ''."""
    suffix = path.suffix.lower()
    if suffix == ".npy":
        return {"": np.load(path, mmap_mode="r", allow_pickle=False)}
    if suffix == ".npz":
        with np.load(path, allow_pickle=False) as file:
            return dict(file)

    if suffix == ".safetensors":
        from safetensors.torch import load_file

        loaded: Any = load_file(path)
    else:
        loaded = torch.load(path, map_location="cpu", weights_only=True, mmap=zipfile.is_zipfile(path))

    if isinstance(loaded, tuple | list):  # such as images and labels
        loaded = dict(enumerate(loaded))
    named_tensors = loaded.items() if isinstance(loaded, Mapping) else [("", loaded)]
    tensors = {str(name): value.detach() for name, value in named_tensors if isinstance(value, Tensor)}
    return {name: (x.float() if x.dtype == torch.bfloat16 else x).numpy() for name, x in tensors.items()}


def load_photographs(
    numbers: Sequence[int], side: int, location: str = "", channels: int = 3, *, background: str | None = "white"
) -> Tensor:
    """Load images by index, cropped to the central square and resized to side x side. Indices wrap around.

    `normalise_image` describes ``background``.

    Returns:
        Images (N, C, side, side) in [-1, 1], in colour or, with one channel, grey.

    Raises:
        BadParameter, UsageError: The images are missing, or a file is not an image.
    """
    return load_squares(open_images(location), numbers, side, channels, background=background)


def load_squares(
    source: Pictures, numbers: Sequence[int], side: int, channels: int, *, background: str | None = "white"
) -> Tensor:
    """Load images of an open source, as `load_photographs` does."""
    from PIL import Image, ImageOps

    images = []
    for number in numbers:
        image = normalise_image(source.picture(number % len(source)), f"image {number}", channels, background)
        images.append(to_tensor(ImageOps.fit(image, (side, side), Image.Resampling.LANCZOS)))
    return torch.cat(images)
