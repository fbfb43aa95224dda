"""Your own labelled images: a folder with a subfolder for each class, such as an export of CIFAR-10."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
from numpy.typing import NDArray

from bandits.errors import BadParameter
from bandits.neural.images import is_hidden, read_image

from .colours import PALETTE

if TYPE_CHECKING:
    from PIL.Image import Image

Reader = Callable[[Path, int], "Image"]  # as `read_image`

SIDE = 32
_MIN_IMAGES = 20  # images of each class


class Classified(NamedTuple):
    """N images with their classes.

    Attributes:
        pixels: Grey images (N, 1024) in [0, 1].
        label: Class index of each image, (N,).
        classes: Number of classes.
        digest: Hash of images and classes, 16 hexadecimal digits.
    """

    pixels: NDArray[np.float32]
    label: NDArray[np.int64]
    classes: int
    digest: str


def load_labelled_images(folder: str, read: Reader = read_image) -> Classified:
    """Read the images of a folder, in grey and scaled to 32 x 32: the studies add their own colours.

    Raises:
        BadParameter: There is no such folder, a file is not an image, or there are too few images or classes.
    """
    if not Path(folder).is_dir():
        raise BadParameter(f"images: there is no folder {folder}")
    files = sorted((str(path), path.stat().st_mtime_ns) for path in Path(folder).rglob("*"))
    return _read_folder(folder, hash(tuple(files)), read)


@lru_cache(maxsize=2)
def _read_folder(folder: str, state: int, read: Reader) -> Classified:
    """Read a folder of classified images, cached as long as no file changes."""
    subfolders = [entry for entry in sorted(Path(folder).iterdir()) if entry.is_dir() and not is_hidden(entry.name)]
    by_class = {entry.name: _read_class(entry, read) for entry in subfolders}
    if not 2 <= len(by_class) <= len(PALETTE):
        raise BadParameter(
            f"images: {folder} has {len(by_class)} subfolders, expected 2 to {len(PALETTE)}: make one for each class"
        )
    for name, images in by_class.items():
        if len(images) < _MIN_IMAGES:
            raise BadParameter(f"images: the class '{name}' has {len(images)} images, expected at least {_MIN_IMAGES}")

    pixels = np.concatenate([*by_class.values()])
    sizes = [len(images) for images in by_class.values()]
    label = np.repeat(np.arange(len(by_class)), sizes)
    digest = hashlib.sha256(repr(list(by_class)).encode() + label.tobytes() + pixels.tobytes()).hexdigest()[:16]
    return Classified((pixels / 255).astype(np.float32), label, len(by_class), digest)


def _read_class(folder: Path, read: Reader) -> NDArray[np.uint8]:
    """Read the images of a class, (n, 1024)."""
    pixels = [
        np.asarray(read(path, 1).resize((SIDE, SIDE)), dtype=np.uint8).reshape(-1)
        for path in sorted(folder.rglob("*"))
        if path.is_file() and not any(map(is_hidden, path.relative_to(folder).parts))
    ]
    return np.stack(pixels) if pixels else np.empty((0, SIDE**2), np.uint8)
