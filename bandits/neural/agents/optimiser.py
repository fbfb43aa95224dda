"""A torch optimiser for the networks of a batch, whose state can be saved, and whose steps can skip replications."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import torch
from torch import Tensor

from ..errors import NumericalError, ShapeError

MakeOptimiser = Callable[[list[Tensor]], torch.optim.Optimizer]


class Optimiser:
    """Gradient steps for all replications of a batch.

    Args:
        parameters: The weights that are trained, each (B, ...).
        make: Returns a torch optimiser for a list of weights. It must treat every number by itself, as SGD, Adam and
            RMSprop do, or the replications would influence each other.
    """

    def __init__(self, parameters: Sequence[Tensor], make: MakeOptimiser) -> None:
        self._parameters = list(parameters)
        self._make = make
        self._together = make(self._parameters)
        self._apart: torch.optim.Optimizer | None = None
        self._rows: list[tuple[Tensor, ...]] = []
        self._create_state()

    def step(self, loss: Tensor, where: Tensor | None = None) -> None:
        """Take a step on each replication's loss (B, ...), summed; with ``where`` (B,), only where that is true.

        Raises:
            ShapeError: The first axis of the loss is not the replication.
            NumericalError: A loss is NaN or infinite.
        """
        size = len(self._parameters[0])
        if loss.shape[:1] != (size,):
            raise ShapeError(f"a step needs the loss of each replication, ({size}, ...), got shape {tuple(loss.shape)}")
        if where is not None:
            loss = loss[where]
        total = loss.sum()
        if not torch.isfinite(total):
            raise NumericalError(f"training diverged: a loss is {total.item()}. Lower the lr, or scale the rewards")
        total.backward()
        if where is None and self._apart is None:
            self._together.step()
        else:
            self._step_apart([True] * size if where is None else where.tolist())
        for parameter in self._parameters:
            parameter.grad = None

    def tensors(self) -> dict[str, Tensor]:
        """Return the optimiser's state, such as Adam's moments, by the number of the weight and the name."""
        return {
            f"{i}.{name}": value
            for i, parameter in enumerate(self._parameters)
            for name, value in self._together.state[parameter].items()
            if isinstance(value, Tensor)
        }

    @torch.no_grad()
    def _create_state(self) -> None:
        """Let the optimiser create its state now, so that a new agent has room for that of a saved one.

        Torch does so in the first step. With zeros as weights and gradients, that step changes only its counter.
        """
        weights = [parameter.clone() for parameter in self._parameters]
        for parameter in self._parameters:
            parameter.zero_()
            parameter.grad = torch.zeros_like(parameter)
        self._together.step()
        for parameter, weight in zip(self._parameters, weights, strict=True):
            parameter.copy_(weight)
            parameter.grad = None
            if "step" in (state := self._together.state[parameter]):
                state["step"] *= 0

    def _step_apart(self, where: Sequence[bool]) -> None:
        """Step in some replications. Each then needs its own count of steps, as for Adam's bias correction."""
        if self._apart is None:
            self._apart = self._split()
        for parameter, rows in zip(self._parameters, self._rows, strict=True):
            for b, row in enumerate(rows):
                row.grad = None  # torch skips a weight without a gradient
                if where[b] and parameter.grad is not None:
                    row.grad = parameter.grad[b]
        self._apart.step()

    def _split(self) -> torch.optim.Optimizer:
        """Return an optimiser with a weight for each replication, in the memory of the batch's weights and state."""
        self._rows = [parameter.detach().unbind() for parameter in self._parameters]
        apart = self._make([row for rows in self._rows for row in rows])
        for parameter, rows in zip(self._parameters, self._rows, strict=True):
            for name, value in self._together.state[parameter].items():
                for b, row in enumerate(rows):
                    if not isinstance(value, Tensor):
                        apart.state[row][name] = value
                    elif value.shape == parameter.shape:
                        apart.state[row][name] = value[b]
                    else:
                        apart.state[row][name] = value.clone()
        return apart
