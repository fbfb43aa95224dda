"""Former versions of the unlearning trials, for stored runs."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from bandits import former_version
from bandits.neural.images import decode_image, open_image

from .unlearning_digits import UnlearningCollapse, UnlearningLabels, _OnDigits

if TYPE_CHECKING:
    from PIL.Image import Image

    from bandits.neural.methods.unlearning.own_images import Classified


def _read_without_normalising(path: Path, channels: int) -> Image:
    return decode_image(open_image(path.read_bytes(), str(path)), str(path)).convert("L")


class _OnRawImages(_OnDigits):
    """Reads images by Pillow's plain conversion to grey."""

    def _load_images(self) -> Classified:
        from bandits.neural.methods.unlearning.own_images import load_labelled_images

        return load_labelled_images(self.images, _read_without_normalising)

    def check(self) -> None:
        """Accept the digest of either reading: a stored run has the former, and a new declaration the current one."""
        if self.images and self._load_images().digest != self.images_digest:
            super().check()


@former_version(1, last_release="0.8.0")
class UnlearningLabelsV1(UnlearningLabels, _OnRawImages):
    """Images of 16 bits turn white, and transparency and the camera's orientation are ignored."""


@former_version(1, last_release="0.8.0")
class UnlearningCollapseV1(UnlearningCollapse, _OnRawImages):
    """Images of 16 bits turn white, and transparency and the camera's orientation are ignored."""
