"""Batched training: one network of any architecture per replication, all trained together.

    nets = Networks(lambda: nn.Sequential(nn.Linear(64, 32), nn.ReLU(), nn.Linear(32, 10)), batch.noise("weights"))

    def loss(net, x, y):  # of one replication, in plain torch
        return nn.functional.cross_entropy(net(x), y)

    descend(lambda: nets.each(loss, x, y), Adam(nets.parameters(), lr=1e-3), steps=200)
    logits = nets(x)  # x (B, N, 64): (B, N, 10)

`torch.func.vmap` turns B small products into one large one: ten perceptrons take hardly longer than one. What a
replication learns does not depend on which others share its batch, but for rounding.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from copy import copy, deepcopy
from types import MappingProxyType
from typing import Any

import torch
from torch import Tensor, nn
from torch.func import functional_call, stack_module_state, vmap
from torch.nn.attention import SDPBackend, sdpa_kernel

from ... import checks
from ..errors import NumericalError
from ..noise import Noise
from ..randomness import randomness_kept, seed_everything


class Networks:
    """B networks of one architecture with weights of their own.

    A network that draws numbers itself, as dropout does, is refused by torch: draw them with `Noise` and hand them in.

    Args:
        build: Returns one network with fresh weights, or always the same pre-trained one. Weights with
            ``requires_grad=False`` stay as they are.
        noise: One stream per replication, which the fresh weights come from; says the device and the type of numbers.

    Attributes:
        weights: Every weight by name, (B, ...).
        buffers: Every buffer by name, (B, ...).
    """

    def __init__(self, build: Callable[[], nn.Module], noise: Noise) -> None:
        modules = []
        with randomness_kept(noise.device), torch.device("cpu"):
            for seed in noise.seeds():
                seed_everything(seed)
                modules.append(build().to(noise.device, noise.dtype))
        self._skeleton = _with_tensors(modules[0], lambda _, tensor: tensor.to("meta"))
        self.weights, self.buffers = stack_module_state(modules)

    def __len__(self) -> int:
        """Number of networks B."""
        return len(next(iter(self.weights.values())))

    def __call__(self, *inputs: Tensor) -> Any:
        """Apply each network to its own inputs, (B, ...)."""
        return self.each(lambda net, *own: net(*own), *inputs)

    def each(self, function: Callable[..., Any], *inputs: Tensor | Mapping[str, Tensor]) -> Any:
        """``function(net, *inputs)`` for every network, such as its loss: (B, ...).

        Args:
            function: Takes one network and its inputs without the first axis. It may call the network, also with some
                weights replaced: ``net(x, weights={"0.bias": b})``.
            inputs: Tensors (B, ...), or several by name; ``x.expand(B, *x.shape)`` gives all networks the same without
                a copy.
        """

        def of_one_network(own: dict[str, Tensor], buffers: dict[str, Tensor], *inputs: Any) -> Any:
            def net(*x: Tensor, weights: Mapping[str, Tensor] = MappingProxyType({})) -> Any:
                return functional_call(self._skeleton, ({**own, **weights}, buffers), x)

            return function(net, *inputs)

        with sdpa_kernel(SDPBackend.MATH):  # the faster kernels of attention know no vmap
            return vmap(of_one_network)(self.weights, self.buffers, *inputs)

    def parameters(self) -> list[Tensor]:
        """The weights that are trained, for an optimiser. Use one that treats every number by itself, such as Adam."""
        return [weight for weight in self.weights.values() if weight.requires_grad]

    def copy(self) -> Networks:
        """Networks with the same weights, to be trained on from here. Weights that are not trained are shared."""
        other = copy(self)
        other.weights = dict(self.weights)
        for name, weight in self.weights.items():
            if weight.requires_grad:
                other.weights[name] = weight.detach().clone().requires_grad_()
        other.buffers = {name: buffer.clone() for name, buffer in self.buffers.items()}
        return other

    def __getitem__(self, index: int) -> nn.Module:
        """One of the networks as an ordinary module, with a copy of its weights."""
        return _with_tensors(
            self._skeleton, lambda name, _: (self.weights | self.buffers)[name][index].detach().clone()
        )


def _with_tensors(module: nn.Module, replace: Callable[[str, Tensor], Tensor]) -> nn.Module:
    """A copy with other weights and buffers. Layers that share one, as the first and last of GPT-2, still do."""
    memo: dict[int, Any] = {}
    for name, weight in module.named_parameters():
        memo[id(weight)] = nn.Parameter(replace(name, weight.detach()), weight.requires_grad)
    for name, buffer in module.named_buffers():
        memo[id(buffer)] = replace(name, buffer)
    return deepcopy(module, memo)


def descend(loss: Callable[[], Tensor], optimiser: torch.optim.Optimizer, steps: int, parts: int = 1) -> Tensor:
    """Take so many steps on the sum of ``loss()`` (B, ...), and return its last value.

    A step can have several parts, for samples that do not fit into memory at once: it then follows the mean of as many
    calls.

    Raises:
        NumericalError: The loss of a sample became NaN or infinite.
    """
    checks.count("steps", steps, 1)
    for _ in range(steps):
        optimiser.zero_grad(set_to_none=True)
        for _ in range(parts):
            value = loss()
            (value.sum() / parts).backward()
        optimiser.step()
    bad = ~torch.isfinite(value)
    if bool(bad.any()):
        raise NumericalError(f"training diverged in sample {int(bad.nonzero()[0, 0])} of the batch: lower the lr")
    return value.detach()


def stages(
    loss: Callable[[], Tensor], optimiser: torch.optim.Optimizer, steps: int, record: Sequence[int]
) -> Iterator[int]:
    """Descend, and stop after each number of steps in ``record`` so that the caller can measure; 0 is the start."""
    checks.count("steps", steps, 1)
    done = 0
    for stop in sorted({*(step for step in record if step <= steps), steps}):
        if stop > done:
            descend(loss, optimiser, stop - done)
            done = stop
        if stop in record:
            yield stop
