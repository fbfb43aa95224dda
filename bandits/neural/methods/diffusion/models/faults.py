"""Detection of NaN and infinity in a sampler, without synchronising with the device at every step.

To ask a GPU whether a number is finite is to wait until it has done all that was asked of it before. So what each step
made is judged on the device, for each sample, and the host looks at the verdicts of several steps at once. What is
reported is what a look at every step would have reported; the steps since were in vain.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

import torch
from torch import Tensor

from bandits.neural.errors import NumericalError

LOOK_EVERY = 16  # steps, on a device that works while the host goes on: as many states are held


@dataclass(frozen=True)
class _Step:
    """Record of a step that has not been checked yet.

    Attributes:
        number: Of the step, from 0.
        t: Index of the schedule, or time of a flow.
        names: What it made, in the order in which a fault spreads.
        sound: Whether that is finite, (names, B).
        before: State that the step started from, (B, ...).
    """

    number: int
    t: float
    names: tuple[str, ...]
    sound: Tensor
    before: Tensor


class Watch:
    """Records the output of each step of a sampler, and checks it periodically.

    Args:
        steps: Number of steps of the sampler.
        every: Steps from one look to the next.
    """

    def __init__(self, steps: int, every: int = LOOK_EVERY) -> None:
        self.steps, self.every = steps, every
        self._unseen: list[_Step] = []

    def note(self, number: int, t: float, made: Mapping[str, Tensor], before: Tensor) -> None:
        """Note what a step made, each (B, ...), and the state before it.

        Raises:
            NumericalError: It was time to look, see `look`.
        """
        sound = torch.stack([part.isfinite().reshape(len(before), -1).all(1) for part in made.values()])
        self._unseen.append(_Step(number, t, tuple(made), sound, before))
        if len(self._unseen) >= self.every:
            self.look()

    def look(self) -> None:
        """Look at all steps that were noted since the last look.

        Raises:
            NumericalError: NaN or infinity: the first step with any, what in it came first, and the state before.
        """
        steps, self._unseen = self._unseen, []
        if not steps or _true(torch.stack([step.sound.all() for step in steps]).all()):
            return
        step = next(step for step in steps if not _true(step.sound.all()))
        which, sound = next(
            (name, row) for name, row in zip(step.names, step.sound.tolist(), strict=True) if not all(row)
        )
        when = f"index {step.t}" if isinstance(step.t, int) else f"time {step.t:.3g}"
        raise NumericalError(
            f"{which} is not finite at step {step.number + 1} of {self.steps} ({when}) in {sound.count(False)} of "
            f"{len(sound)} samples, the first being {sound.index(False)}: try smaller loss weights, or a wider "
            "floating-point type",
            t=step.t if isinstance(step.t, int) else None,
            step=step.number,
            which=which,
            state=step.before,
        )


def _true(flag: Tensor) -> bool:
    """Wait for the device, and ask."""
    return bool(flag)
