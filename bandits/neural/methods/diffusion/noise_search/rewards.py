"""Rewards of generated images: validation, plug-in rewards, and pre-trained classifiers.

Nothing here imports torch until it is called.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from bandits.errors import BadParameter, did_you_mean
from bandits.neural.errors import AdapterError, RangeError, ShapeError
from bandits.neural.pipelines.folder import from_transformers, guard_loading, locate, read_settings

from ...registration import RegisteredMethod, name_function, register_method

if TYPE_CHECKING:
    from torch import Tensor


_CONFIG = "config.json"  # configuration file of a transformers model


def register_reward[F: Callable[..., Any]](function: F) -> F:
    """Let the trial ``noise_pipeline`` call a function of yours, as ``reward="its_name"``.

    The function maps images (n, C, H, W) in [-1, 1] to n numbers, where more is better, and need not be differentiable.
    """
    register_method("reward", RegisteredMethod(name=name_function("reward", function), function=function))
    return function


def validate_rewards(values: Any, n: int) -> Tensor:
    """Validate the rewards of n samples, and return them as float64 (n,) on the CPU.

    Raises:
        BadParameter: The values are not n finite numbers.
    """
    import torch

    try:
        rewards = torch.as_tensor(values, dtype=torch.float64, device="cpu")
    except (TypeError, ValueError, RuntimeError) as error:
        preview = " ".join(repr(values).split())
        raise BadParameter(f"the reward must return one number for each sample, got {preview:.60}") from error

    if rewards.shape != (n,):
        raise ShapeError(
            f"the reward has shape {tuple(rewards.shape)} for {n} samples, expected ({n},): return one number for each"
        )
    non_finite = rewards[~rewards.isfinite()]
    if len(non_finite):
        raise RangeError(
            f"the reward is {non_finite[0].item()} for {len(non_finite)} of {n} samples: "
            f"return a finite number, a low one for a sample that fails"
        )
    return rewards


def locate_class(classifier: str, label: str) -> tuple[Path, int]:
    """Return the folder of an image classifier of transformers, and the number of a class.

    A class with several names, such as "sports car, sport car", is found by each of them.

    Raises:
        BadParameter: There is no such classifier, or not exactly one such class.
    """
    folder = locate(classifier, _CONFIG)
    classes = read_settings(folder / _CONFIG).get("id2label")
    if not classes or not (folder / "preprocessor_config.json").is_file():
        raise AdapterError(f"'{classifier}' is not an image classifier: give one such as microsoft/resnet-18")

    names = {int(number): [name, *name.split(", ")] for number, name in classes.items()}
    matches = [number for number in names if names[number][0] == label]
    matches = matches or [number for number in names if label in names[number]]
    if len(matches) != 1:
        hint = did_you_mean(label, [name for aliases in names.values() for name in aliases])
        raise BadParameter(f"label {label!r} names {len(matches)} classes of '{classifier}': see its {_CONFIG}.{hint}")
    return folder, matches[0]


def load_classifier(folder: Path) -> tuple[Any, Any]:
    """Load an image classifier of transformers, and its image processor."""
    with guard_loading(f"the classifier at '{folder}'"):
        network = from_transformers("AutoModelForImageClassification", folder)
        return network.eval(), from_transformers("AutoImageProcessor", folder)


def class_log_probability(network: Any, processor: Any, number: int, images: Tensor) -> Tensor:
    """Return the log-probability (n,) of a class for images (n, C, H, W) in [-1, 1]."""
    levels = ((images + 1) * 127.5).round().byte().expand(-1, 3, -1, -1).cpu().numpy()
    inputs = processor(list(levels), input_data_format="channels_first", return_tensors="pt")
    logits: Tensor = network(**inputs.to(images.device)).logits
    return logits.log_softmax(1)[:, number]
