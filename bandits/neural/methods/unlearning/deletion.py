"""Deletion requests for a LoRA adapter of a language model: passages to forget, and metrics of forgetting.

Two adapters that never saw a passage predict it differently, so one passage says little. Two groups are compared,
divided by lot: passages to forget, and new ones, which no adapter has seen. Let J be the mean loss on a group, less
that of a reference adapter which never saw what is to be forgotten:

    memory = J(new) - J(forgotten)      above 0: known better than new passages; below 0: worse, which shows, too
    harm   = J(kept)                    what forgetting has cost elsewhere

Both are 0, but for chance, for another adapter that never saw the passages.
"""

from __future__ import annotations

from functools import cached_property
from typing import NamedTuple

import torch
from torch import Tensor
from torch.optim import AdamW

from bandits.neural.noise import Noise
from bandits.neural.training.networks import Networks, descend

from .methods import Method
from .request import Labels, Request, Samples


class Left(NamedTuple):
    """Remaining memory of the forgotten passages, and the cost of unlearning, in nats per token."""

    memory: Tensor
    harm: Tensor

    @property
    def distance(self) -> Tensor:
        """From an adapter that never saw the passages; to know the kept ones better than it does is no fault."""
        return torch.hypot(self.memory, self.harm.clamp(min=0))


class Deletion:
    """A request, with adapters that were trained for it.

    Args:
        base: Language models with adapters.
        kept: Questions about passages to keep, with the right tokens.
        forgotten: About those to forget.
        new: About others, which no adapter sees.
        vocabulary: Number of tokens.
        noise: For the first weights of adapters.
        training: Steps of AdamW for each adapter.
        lr: Its learning rate.
    """

    def __init__(
        self,
        base: Networks,
        kept: Samples,
        forgotten: Samples,
        new: Samples,
        *,
        vocabulary: int,
        noise: Noise,
        training: int,
        lr: float,
    ) -> None:
        self.kept = kept
        self.forgotten = forgotten
        self.new = new
        self.base = base
        self.readout = Labels(vocabulary)
        everything = torch.cat([kept[0], forgotten[0]], 1), torch.cat([kept[1], forgotten[1]], 1)
        self._noise = noise
        self._steps = training
        self._lr = lr
        self.learnt = self._trained(everything)
        self._expected = self._losses(self._trained(kept))

    @cached_property
    def never(self) -> Networks:
        """Other adapters that never saw what is to be forgotten."""
        return self._trained(self.kept)

    def after(self, method: Method, noise: Noise, steps: int) -> Left:
        """The state of the model after these steps of an unlearning method."""
        if method.name == "retrain":
            nets = fresh(self.base, noise)
        else:
            nets = (self.never if method.name == "oracle" else self.learnt).copy()
        method(Request(nets, self.kept, self.forgotten, self.readout, noise, steps=steps))
        kept, forgotten, new = self._losses(nets) - self._expected
        return Left(new - forgotten, kept)

    def _trained(self, samples: Samples) -> Networks:
        return learn(fresh(self.base, self._noise), samples, self.readout, steps=self._steps, lr=self._lr)

    def _losses(self, nets: Networks) -> Tensor:
        with torch.no_grad():
            groups = (self.kept, self.forgotten, self.new)
            return torch.stack([nets.each(lambda net, x, y: self.readout.loss(net(x), y), *group) for group in groups])


def fresh(base: Networks, noise: Noise) -> Networks:
    """Adapters that change nothing yet, each with random directions of its own, drawn as ``peft`` does."""
    nets = base.copy()
    with torch.no_grad():
        for name, weight in nets.weights.items():
            if "lora_A" in name:
                weight.copy_((2 * noise.uniform(*weight.shape[1:]) - 1) / weight.shape[-1] ** 0.5)
    return nets


def learn(nets: Networks, samples: Samples, readout: Labels, *, steps: int, lr: float) -> Networks:
    """Train adapters on all samples at once."""

    def loss() -> Tensor:
        return nets.each(lambda net, x, y: readout.loss(net(x), y), *samples)

    descend(loss, AdamW(nets.parameters(), lr=lr, weight_decay=0), steps)
    return nets
