"""Your own labelled images: a folder with a subfolder for each class, such as an export of CIFAR-10."""

from __future__ import annotations

import hashlib
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from bandits.errors import BadParameter

from .colours import PALETTE

SIDE = 32
_LEAST = 20  # images of each class


class Classified(NamedTuple):
    """N images with their classes.

    Attributes:
        pixels: Grey images (N, 1024) in [0, 1].
        label: Number of the class of each, (N,).
        classes: How many there are.
        digest: Hash of images and classes, 16 hexadecimal digits.
    """

    pixels: NDArray[np.float32]
    label: NDArray[np.int64]
    classes: int
    digest: str


def classified(folder: str) -> Classified:
    """Read the images of a folder, in grey and scaled to 32 x 32: the studies give them colours of their own.

    Raises:
        BadParameter: There is no such folder, a file is no image, or there are too few images or classes.
    """
    if not Path(folder).is_dir():
        raise BadParameter(f"images: there is no folder {folder}")
    files = sorted((str(path), path.stat().st_mtime_ns) for path in Path(folder).rglob("*"))
    return _read(folder, hash(tuple(files)))


@lru_cache(maxsize=1)
def _read(folder: str, state: int) -> Classified:
    """Read a folder of classified images, cached as long as no file changes."""
    named = {entry.name: _images(entry) for entry in sorted(Path(folder).iterdir()) if entry.is_dir()}
    if not 2 <= len(named) <= len(PALETTE):
        raise BadParameter(
            f"images: {folder} has {len(named)} subfolders, expected 2 to {len(PALETTE)}: make one for each class"
        )
    for name, images in named.items():
        if len(images) < _LEAST:
            raise BadParameter(f"images: the class '{name}' has {len(images)} images, expected at least {_LEAST}")
    pixels = np.concatenate([*named.values()])
    sizes = [len(images) for images in named.values()]
    label = np.repeat(np.arange(len(named)), sizes)
    digest = hashlib.sha256(repr(list(named)).encode() + label.tobytes() + pixels.tobytes()).hexdigest()[:16]
    return Classified((pixels / 255).astype(np.float32), label, len(named), digest)


def _images(folder: Path) -> NDArray[np.uint8]:
    """The images of a class, (n, 1024)."""
    from PIL import Image, UnidentifiedImageError

    pixels = []
    for path in sorted(path for path in folder.rglob("[!.]*") if path.is_file()):
        try:
            with Image.open(path) as image:
                pixels.append(np.asarray(image.convert("L").resize((SIDE, SIDE)), dtype=np.uint8).reshape(-1))
        except (UnidentifiedImageError, OSError) as error:
            raise BadParameter(f"images: {path} cannot be read as an image") from error
    return np.stack(pixels) if pixels else np.empty((0, SIDE**2), np.uint8)
