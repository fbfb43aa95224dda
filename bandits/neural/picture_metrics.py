"""Perceptual image metrics, KID and LPIPS, for the images that a run kept.

KID (Binkowski et al., ICLR 2018) asks whether images x are as natural as images y. If so, the expected KID is 0:

    k(a, b) = (a . b / d + 1)^3   on the images' features,
    KID = mean over i != j of  k(x_i, x_j) + k(y_i, y_j) - k(x_i, y_j) - k(x_j, y_i)

Image i is never compared with its own counterpart, which a method has seen and which would make the method look too
good. LPIPS (Zhang et al., CVPR 2018) is the distance of an image to its counterpart, computed by torchmetrics.
"""

from __future__ import annotations

from collections.abc import Callable
from hashlib import sha256
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import ArrayLike, NDArray

from ..analysis.results.trials.images import find_white_levels, standardise_images
from ..analysis.results.trials.kid import kid_parts as kid_parts
from ..analysis.statistics.intervals import mean_interval
from ..errors import NotLogged, UsageError
from ..numerics.arrays import FloatArray
from .devices import need_torch

if TYPE_CHECKING:
    import pandas as pd
    from torch import Tensor, nn

    from ..analysis.results.trial_log import NeuralLog


MADE, REAL = ("restored", "edited", "drawn"), ("truth", "given", "reference")  # tensor names; the first found is used
MIN_IMAGES = 3  # minimum number of images: the jackknife leaves one out, and KID needs two
BATCH_SIZE = 32  # images per forward pass of the feature network
MIN_SIDE = 64  # minimum side in pixels for AlexNet; smaller images are enlarged
STANDARD_NETWORKS = {  # networks that papers use, each with its package and the URL of its weights
    "lpips": ("torchvision", "https://download.pytorch.org/models/alexnet-owt-7be5be79.pth"),
    "inception": (
        "torch_fidelity",
        "https://github.com/toshas/torch-fidelity/releases/download/v0.2.0/weights-inception-2015-12-05-6726825d.pth",
    ),
}
Images = NDArray[np.uint8]  # (n, 3, H, W)


def judge_pictures(log: NeuralLog, judge: str) -> pd.DataFrame:
    """Compute LPIPS or KID between each trial's images and the real images: one row per trial.

    Args:
        log: Log of a run whose trials kept images and their ground truth.
        judge: "lpips"; or, for KID, "inception" or an image model of transformers, as a folder or a name in the local
            cache of the hub.

    Returns:
        Columns trial, metric ("lpips" or "kid"), mean, low, high (a 95 % interval over images) and pictures (the number
        of images).

    Raises:
        NotLogged: No trial kept as many images as are needed.
        UsageError: A package or the weights of the network are missing.
    """
    import pandas as pd

    need_torch("computing KID or LPIPS")
    compare = _load_lpips() if judge == "lpips" else _make_kid(load_feature_extractor(judge))

    rows = []
    white = find_white_levels(map(log.kept, log.trials))
    for trial_record in log.trials:
        tensors = standardise_images(log.kept(trial_record), white)
        generated, real = (next((tensors[name] for name in names if name in tensors), {}) for names in (MADE, REAL))
        paired = sorted(generated.keys() & real.keys())
        if len(paired) < MIN_IMAGES or generated[paired[0]].ndim != 3:
            continue
        interval = mean_interval(compare(*(to_rgb_bytes([part[r] for r in paired]) for part in (generated, real))))
        metric = "lpips" if judge == "lpips" else "kid"
        rows.append(
            (trial_record.trial, metric, float(interval.mean), float(interval.low), float(interval.high), len(paired))
        )

    if not rows:
        raise NotLogged(
            f"no trial of this run kept {MIN_IMAGES} images and their real counterparts: 'bandits run ... --keep 100' "
            "keeps those of 100 replications"
        )
    return pd.DataFrame(rows, columns=["trial", "metric", "mean", "low", "high", "pictures"])


def load_feature_extractor(judge: str) -> Callable[..., FloatArray]:
    """Return a function that computes features (n, d) for KID, by "inception" or an image model of transformers.

    The function takes images, and optionally a device. Between two calls, the network takes no memory of a GPU.
    """
    network, features = _load_inception() if judge == "inception" else _load_feature_model(judge)

    def extract_features(images: Images, device: str = "cpu") -> FloatArray:
        batches = [images[first : first + BATCH_SIZE] for first in range(0, len(images), BATCH_SIZE)]
        try:
            network.to(device)
            parts = [features(batch, device).cpu().numpy() for batch in batches]
        finally:
            network.to("cpu")
        return np.concatenate(parts).astype(np.float64)

    return extract_features


def _make_kid(extract_features: Callable[[Images], FloatArray]) -> Callable[[Images, Images], FloatArray]:
    """Return a function that computes KID's pseudo-values. Features of real images, which trials share, are cached."""
    real_features: dict[bytes, FloatArray] = {}

    def compare(generated: Images, real: Images) -> FloatArray:
        key = sha256(real.tobytes()).digest()
        if key not in real_features:
            real_features[key] = extract_features(real)
        return kid_parts(extract_features(generated), real_features[key])

    return compare


def _load_feature_model(model: str) -> tuple[nn.Module, Callable[[Images, str], Tensor]]:
    """Return an image model of transformers, and a function that computes its pooled features on a device."""
    import torch

    from .errors import AdapterError
    from .pipelines.encoder import INDEX
    from .pipelines.folder import POOLER, from_transformers, guard_loading, locate

    folder = locate(model, INDEX)
    with guard_loading(f"the judge at '{model}'"):
        prepare = from_transformers("AutoImageProcessor", folder)
        try:
            network = from_transformers("AutoModel", folder)
            has_pooler = True
        except AdapterError:  # a ViT classifier reads the class token, and has no weights for the pooler
            network = from_transformers("AutoModel", folder, unused=POOLER)
            has_pooler = False
    network.eval()

    @torch.no_grad()
    def features(images: Images, device: str) -> Tensor:
        output = network(**prepare(list(images), return_tensors="pt").to(device))
        if getattr(output, "pooler_output", None) is None:
            raise AdapterError(f"the model at '{model}' has no pooled image features: try facebook/dinov2-small")
        pooled: Tensor = (output.pooler_output if has_pooler else output.last_hidden_state[:, 0]).flatten(1)
        return pooled

    return network, features


def _load_inception() -> tuple[nn.Module, Callable[[Images, str], Tensor]]:
    """Return the Inception network with which papers measure KID, and a function that computes its features."""
    weights = _find_weights("inception")
    import torch
    from torchmetrics.image.fid import NoTrainInceptionV3

    network = NoTrainInceptionV3("inception-v3-compat", ["2048"], str(weights))
    return network, lambda images, device: network(torch.from_numpy(images).to(device))


def _load_lpips() -> Callable[[Images, Images], FloatArray]:
    """Return a function that computes the LPIPS of images and their counterparts, by AlexNet."""
    _find_weights("lpips")
    import torch
    from torch.nn.functional import interpolate
    from torchmetrics.functional.image import learned_perceptual_image_patch_similarity as lpips

    def compare(generated: Images, real: Images) -> FloatArray:
        pairs = [torch.from_numpy(images).float() / 255 for images in (generated, real)]
        if generated.shape[-1] < MIN_SIDE:
            pairs = [interpolate(images, MIN_SIDE) for images in pairs]
        distances: FloatArray = lpips(*pairs, net_type="alex", reduction="none", normalize=True).double().numpy()
        return distances

    return compare


def _find_weights(judge: str) -> Path:
    """Return the path of a standard network's weights in torch's download cache. Nothing is downloaded.

    Raises:
        UsageError: The weights are missing, or a package is not installed.
    """
    import torch

    package, address = STANDARD_NETWORKS[judge]
    for name in ("torchmetrics", package):
        if find_spec(name) is None:
            raise UsageError(f"--judge {judge} needs {name}: pip install {name.replace('_', '-')}")
    path = Path(torch.hub.get_dir(), "checkpoints", address.rsplit("/", 1)[1])
    if not path.is_file():
        raise UsageError(f"--judge {judge} needs the file {path}: download it from {address}")
    return path


def to_rgb_bytes(images: ArrayLike) -> Images:
    """Convert images (n, C, H, W) in [-1, 1] to 8-bit RGB, which the networks expect."""
    levels = np.clip(np.rint((np.asarray(images) + 1) * 127.5), 0, 255).astype(np.uint8)
    rgb: Images = levels.repeat(3 // levels.shape[1], axis=1)
    return rgb
