"""Training of the language models, and their evaluation on held-out texts."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import count
from typing import TYPE_CHECKING, Any, Protocol

import torch
from torch import Tensor
from torch.optim import Adam

from bandits.neural.noise import Noise
from bandits.neural.training.networks import Networks, descend

from .anchored import Anchored, anchored_loss, rare_tokens, warmed
from .masked_diffusion import drawn, hide, substitute, surprise, unmask, without_mask
from .transformer import Autoregressive, Denoising

if TYPE_CHECKING:
    from bandits.neural.batch import Batch

    from .texts import Texts


_AT_ONCE = 2**28  # logits of a replication: 1 GiB
_APPEARS_IN = 64  # steps, at most, in which masked diffusion writes a text


class Wanted(Protocol):
    """The model to train and its hyperparameters, as given to `LanguageModel`."""

    method: str
    gamma: float
    released: bool
    anchors: str
    most: int
    data: str
    words: int
    width: int
    blocks: int
    heads: int
    steps: int
    texts: int
    lr: float


def fit(trial: Wanted, texts: Texts, batch: Batch) -> Networks:
    """Train one model for each replication; the last third of the steps are a tenth as long."""
    length = texts.draw(batch.noise("language", "length"), 1).shape[-1]
    nets = Networks(lambda: _build(trial, texts.tokens, length), batch.noise("weights"))
    draws, masks = batch.noise("texts"), batch.noise("masks")
    parts = 1 + trial.texts * length * texts.tokens // _AT_ONCE  # of a step, to be read one after the other
    done = count()  # parts
    autoregressive = trial.method == "autoregressive"
    gamma = trial.gamma if trial.method == "adlm" else 0.0

    def loss(net: Callable[..., Any], x: Tensor, z: Tensor, weight: Tensor, anchors: Tensor) -> Tensor:
        if autoregressive:
            return surprise(net(x).log_softmax(-1), x).mean()
        output = net(z)
        logits, y = output if isinstance(output, tuple) else (output, output)
        weighs = warmed(gamma, next(done) // parts, trial.steps) if trial.released else gamma
        return anchored_loss(logits, y, x, weight, anchors, weighs, hidden_only=not trial.released)

    def now() -> Tensor:
        x = texts.draw(draws, -(-trial.texts // parts))
        z, weight = _hidden(x, texts.tokens - 1, masks)
        each: Tensor = nets.each(loss, x, z, weight, _anchors(trial, x, masks))
        return each

    optimiser = Adam(nets.parameters(), lr=trial.lr, fused=True)
    last = trial.steps // 3
    for rate, steps in ((trial.lr, trial.steps - last), (trial.lr / 10, last)):
        optimiser.param_groups[0]["lr"] = rate
        if steps:
            descend(now, optimiser, steps, parts)
    return nets


def judge(method: str, nets: Networks, x: Tensor, masks: Noise) -> Tensor:
    """Nats per token of texts x (B, N, L), (B,): exact if autoregressive, else the NELBO, an upper bound."""
    some = 1 + _AT_ONCE // (8 * x.shape[-1] * (_mask(nets) + 1))  # texts at once
    if method == "autoregressive":
        return torch.cat([surprise(nets(x).double().log_softmax(-1), x) for x in x.split(some, 1)], 1).mean((-2, -1))
    surprises = []
    for _ in range(4):
        z, weight = _hidden(x, _mask(nets), masks)
        parts = zip(z.split(some, 1), x.split(some, 1), strict=True)
        each = torch.cat([surprise(without_mask(_logits(nets, z).double()), x) for z, x in parts], 1)
        surprises.append((each * weight).mean((-2, -1)))
    return torch.stack(surprises).mean(0)


def write(method: str, nets: Networks, length: int, noise: Noise) -> tuple[Tensor, Tensor]:
    """A text of each network, (B, L), and the step in which each of its tokens appeared, from 1."""
    mask = _mask(nets)
    z = torch.full((len(nets), length), mask, device=noise.device)
    appeared = torch.zeros_like(z)
    uniforms = (noise.uniform(length).double() for _ in range(length))
    steps = min(length, _APPEARS_IN)
    if method == "autoregressive":
        states = _from_left_to_right(nets, z, uniforms)
    else:
        states = unmask(lambda z: substitute(_logits(nets, z[:, None])[:, 0], z), z, steps, uniforms)
    for step, z in enumerate(states, start=1):
        appeared = torch.where((appeared == 0) & (z != mask), step, appeared)
    return z, appeared


def _from_left_to_right(nets: Networks, z: Tensor, uniforms: Iterator[Tensor]) -> Iterator[Tensor]:
    mask = _mask(nets)
    for position, uniform in enumerate(uniforms):
        chance = nets(z[:, None])[:, 0, position, :mask].double().softmax(-1)
        z = z.index_copy(1, torch.tensor([position], device=z.device), drawn(chance, uniform[:, position])[:, None])
        yield z


def _logits(nets: Networks, z: Tensor) -> Tensor:
    """Of the last network, for texts with masks (B, N, L)."""
    output = nets(z)
    logits: Tensor = output[0] if isinstance(output, tuple) else output
    return logits


def _mask(nets: Networks) -> int:
    return int(nets.weights["words.weight"].shape[1]) - 1


def _build(trial: Wanted, tokens: int, length: int) -> torch.nn.Module:
    near = trial.data != "rare_word"  # in the made-up language the order of common words means nothing
    attention = {"near": near, "heads": trial.heads}
    if trial.method in ("mdlm", "autoregressive"):
        kind = Denoising if trial.method == "mdlm" else Autoregressive
        return kind(tokens, length, trial.width, trial.blocks, **attention)
    second = trial.blocks // 3 or 1  # 12 and 6 blocks in the paper
    return Anchored(tokens, length, trial.width, trial.blocks - second, second, **attention)


def _hidden(x: Tensor, mask: int, noise: Noise) -> tuple[Tensor, Tensor]:
    """Hide 1 .. L tokens of texts x (B, N, L), each number equally often (nearly, where L does not divide N)."""
    count = 1 + noise.permutation(max(x.shape[1:]))[:, : x.shape[1]] % x.shape[-1]
    return hide(x, noise.uniform(*x.shape[1:]), count, mask)


def _anchors(trial: Wanted, x: Tensor, noise: Noise) -> Tensor:
    if trial.anchors == "deciding":
        return x < trial.words
    rare = rare_tokens(x, trial.most)
    if trial.anchors == "all":
        return torch.ones_like(rare)
    if trial.anchors == "common":  # as many of the others, so that only their choice differs
        order = torch.where(rare, 2.0, noise.uniform(*x.shape[1:])).argsort(-1).argsort(-1)
        return order < rare.sum(-1, keepdim=True)
    return rare
