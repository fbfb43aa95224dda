"""The images of a batch on a GPU, from the sizes of the images, the model and the GPU.

Free memory plays no part, because the batch decides the last digits of a result. No weights are loaded.
"""

from pathlib import Path

from .folder import list_part_files, locate, locate_part, read_settings
from .pretrained import examine

MAX_WITH_GRADIENTS = 128  # images; the largest batches that were timed on an H200
MAX_WITHOUT_GRADIENTS = 256
_BYTES_WITH_GRADIENTS = 100_000  # for a pixel in float32: an estimate, 2.5 times what Stable Diffusion 1.5 stores
_BYTES_WITHOUT_GRADIENTS = 10_000
_USABLE_SHARE = 0.75  # of the GPU's memory
_NETWORKS = ("unet", "transformer", "vae", "prior", "decoder", "vqgan")  # the parts of pipelines that stay on the GPU


def count_images(gpu_bytes: float, side: int, model_bytes: int = 0, *, has_gradients: bool = True) -> int:
    """Return the number of square images that fit beside a model: a power of two, and at least 1."""
    most = MAX_WITH_GRADIENTS if has_gradients else MAX_WITHOUT_GRADIENTS
    pixel_bytes = _BYTES_WITH_GRADIENTS if has_gradients else _BYTES_WITHOUT_GRADIENTS
    fitting = int((_USABLE_SHARE * gpu_bytes - model_bytes) / (pixel_bytes * side**2))
    return min(most, 1 << (max(fitting, 1).bit_length() - 1))


def count_pipeline_images(gpu_bytes: float, model: str, size: int, *, has_gradients: bool = True) -> int:
    """Return `count_images` for a pipeline. A ``size`` of 0 is the side that the pipeline was made for."""
    folder = locate(model)
    model_bytes = sum(file.stat().st_size for part in _NETWORKS for file in list_part_files(folder, part))
    side = size or _read_unet_side(folder) or examine(model).side
    return count_images(gpu_bytes, side, model_bytes, has_gradients=has_gradients)


def _read_unet_side(folder: Path) -> int:
    """Return the native side of a pipeline with a UNet, which `examine` might load; 0 for another pipeline."""
    unet = locate_part(folder, "unet") / "config.json"
    if not unet.is_file():
        return 0
    size = read_settings(unet)["sample_size"]
    side: int = size[-1] if isinstance(size, list) else size
    if (vae := folder / "vae/config.json").is_file():
        side <<= len(read_settings(vae)["block_out_channels"]) - 1
    return side
