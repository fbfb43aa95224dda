"""The inputs of KID in the study ``sampling``: the judge's features, and the real images of each replication."""

from __future__ import annotations

from functools import cache, lru_cache
from typing import TYPE_CHECKING

import numpy as np

from bandits.errors import in_one_line
from bandits.neural.errors import AdapterError
from bandits.neural.picture_metrics import load_feature_extractor, to_rgb_bytes
from bandits.numerics.arrays import FloatArray
from bandits.scheduler.play_clock import pause_play_clock

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.methods.diffusion.models.own_images import Pictures

JUDGE = "facebook/dinov2-small"  # the default network of KID's features
_load_judge = cache(load_feature_extractor)


@cache
def try_judge(judge: str, side: int) -> None:
    """Refuse a judge that cannot compute features of images."""
    extract = _load_judge(judge)
    try:
        extract(np.zeros((1, 3, side, side), np.uint8))
    except Exception as error:
        raise AdapterError(f"the judge '{judge}' fails with {in_one_line(error, 200)}: try {JUDGE}") from error


@pause_play_clock()
def extract_features(judge: str, images: Tensor, device: str) -> FloatArray:
    """Return the features (n, d) of images (n, C, H, W) in [-1, 1], computed on a device."""
    return _load_judge(judge)(to_rgb_bytes(images), device)


@lru_cache(1)
@pause_play_clock()
def open_real_images(location: str, digest: str) -> Pictures:
    """Open the images once for each digest. Listing 50,000 files can take longer than a replication."""
    from bandits.neural.methods.diffusion.models.own_images import open_images

    return open_images(location)


def choose_real_images(seed: int, samples: range, count: int) -> list[int]:
    """Return an image for each numbered sample. A run goes through one random order of all ``count`` images."""
    from bandits.neural.noise import Noise

    order = Noise(seed, [0], salt=("reference",)).permutation(count)[0].tolist()
    return [order[number % count] for number in samples]
