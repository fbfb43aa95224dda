"""Former versions of the fine-tuning trials, for stored runs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import former_version
from bandits.neural.methods.peft.fine_tuning.answer_metrics import NUMBER_MATCH, match_numbers

from .fine_tune import FineTune

if TYPE_CHECKING:
    from bandits.neural.methods.peft.fine_tuning.loop import FineTuning


@former_version(2, last_release="0.13.0")
class FineTuneV2(FineTune):
    """``number_match`` has no tolerance, and an empty completion beside a reference has a loss."""

    _keeps_empty_completions: ClassVar = True
    _number_match: ClassVar = replace(NUMBER_MATCH, function=partial(match_numbers, exact=True))


@former_version(1, of=FineTune, last_release="0.10.0")
class FineTuneV1(FineTuneV2):
    """Images are cropped to their middle square, no head is refitted, and F1, Matthews and exact match are absent."""

    _crops_images: ClassVar = True

    @classmethod
    def resolve(cls, given: Mapping[str, Any]) -> dict[str, Any]:
        """Leave out ``refit``, which the study's short size sets."""
        return super().resolve({name: value for name, value in given.items() if name != "refit"})

    def _evaluate(self, training: FineTuning) -> dict[str, float]:
        later = ("f1", "matthews", "exact_match")
        return {name: value for name, value in super()._evaluate(training).items() if name not in later}
