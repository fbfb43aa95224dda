"""Training of the language models, and their evaluation on held-out texts."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Protocol

import torch
from torch import Tensor
from torch.optim import Adam

from bandits.errors import BadParameter
from bandits.neural.noise import Noise
from bandits.neural.training.kept_weights import WEIGHTS_FILE, save_kept_weights, save_tensors
from bandits.neural.training.networks import Networks, descend

from .anchored import Anchored, anchored_loss, rare_tokens, warm_up_gamma
from .masked_diffusion import compute_token_nll, draw_tokens, hide, substitute, unmask, without_mask
from .transformer import Autoregressive, Denoising

if TYPE_CHECKING:
    from bandits.neural.batch import Batch

    from .texts import Texts


_MAX_LOGITS = 2**28  # per replication and forward pass: 1 GiB
_MAX_SAMPLING_STEPS = 64  # steps in which masked diffusion generates a text


class TrainingConfig(Protocol):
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


def fit(trial: TrainingConfig, texts: Texts, batch: Batch) -> Networks:
    """Train one model for each replication; the last third of the steps use a tenth of the learning rate."""
    length = texts.draw(batch.noise("language", "length"), 1).shape[-1]
    nets = Networks(lambda: _build_network(trial, texts.tokens, length), batch.noise("weights"))
    text_noise, mask_noise = batch.noise("texts"), batch.noise("masks")
    parts = 1 + trial.texts * length * texts.tokens // _MAX_LOGITS  # micro-batches of a step
    part_counter = count()
    autoregressive = trial.method == "autoregressive"
    gamma = trial.gamma if trial.method == "adlm" else 0.0

    def loss(net: Callable[..., Any], x: Tensor, z: Tensor, weight: Tensor, anchors: Tensor) -> Tensor:
        if autoregressive:
            return compute_token_nll(net(x).log_softmax(-1), x).mean()
        output = net(z)
        logits, y = output if isinstance(output, tuple) else (output, output)
        if trial.released:
            current_gamma = warm_up_gamma(gamma, next(part_counter) // parts, trial.steps)
        else:
            current_gamma = gamma
        return anchored_loss(logits, y, x, weight, anchors, current_gamma, hidden_only=not trial.released)

    def compute_batch_loss() -> Tensor:
        x = texts.draw(text_noise, -(-trial.texts // parts))
        z, weight = _hide_tokens(x, texts.tokens - 1, mask_noise)
        losses: Tensor = nets.each(loss, x, z, weight, _select_anchors(trial, x, mask_noise))
        return losses

    optimiser = Adam(nets.parameters(), lr=trial.lr, fused=True)
    slow_steps = trial.steps // 3
    for rate, steps in ((trial.lr, trial.steps - slow_steps), (trial.lr / 10, slow_steps)):
        optimiser.param_groups[0]["lr"] = rate
        if steps:
            descend(compute_batch_loss, optimiser, steps, parts)
    return nets


def save_language_models(
    trial: TrainingConfig, nets: Networks, texts: Texts, test: Tensor, batch: Batch, *, tokenizer: str
) -> None:
    """Save the networks of the kept replications, each with its config.json and its test texts, of (B, N, L).

    The configuration names the ``tokenizer``, or without one lists the vocabulary. The last token is the mask.
    """
    config = {name: getattr(trial, name) for name in ("method", "data", "width", "blocks", "heads")}
    config |= {"tokens": texts.tokens, "length": test.shape[-1]}
    if tokenizer:
        config["tokenizer"] = tokenizer
    else:
        config["vocabulary"] = texts.spell(range(texts.tokens - 1))

    save_kept_weights(batch, nets.weights)
    for i, replication in enumerate(batch.kept_replications):
        folder = batch.folder(replication)
        (folder / "config.json").write_text(json.dumps(config), encoding="utf-8")
        save_tensors({"input_ids": test[i]}, folder / "test.safetensors")


def load_language_model(folder: str | Path) -> torch.nn.Module:
    """Load a network that the trial ``language_model`` has saved, from ``RUN/files/TRIAL/REPLICATION``.

    The network maps tokens (N, L) to logits (N, L, K). ADLM returns those of the denoiser and of the anchor network.
    """
    from safetensors.torch import load_file

    if not Path(folder, "config.json").is_file():
        raise BadParameter(f"{folder} has no config.json: give a folder RUN/files/TRIAL/REPLICATION of an ADLM study")
    config = SimpleNamespace(**json.loads(Path(folder, "config.json").read_text(encoding="utf-8")))
    network = _build_network(config, config.tokens, config.length)
    network.load_state_dict(load_file(Path(folder, WEIGHTS_FILE)))
    return network.eval()


def evaluate_nll(method: str, nets: Networks, x: Tensor, masks: Noise) -> Tensor:
    """Return the NLL per token (B,) of texts x (B, N, L): exact if autoregressive, else the NELBO, an upper bound."""
    batch_size = 1 + _MAX_LOGITS // (8 * x.shape[-1] * (_get_mask_token(nets) + 1))
    if method == "autoregressive":
        losses = [compute_token_nll(nets(part).double().log_softmax(-1), part) for part in x.split(batch_size, 1)]
        return torch.cat(losses, 1).mean((-2, -1))

    estimates = []
    for _ in range(4):
        z, weight = _hide_tokens(x, _get_mask_token(nets), masks)
        parts = zip(z.split(batch_size, 1), x.split(batch_size, 1), strict=True)
        token_nll = torch.cat(
            [compute_token_nll(without_mask(_compute_logits(nets, z).double()), x) for z, x in parts], 1
        )
        estimates.append((token_nll * weight).mean((-2, -1)))
    return torch.stack(estimates).mean(0)


def generate_texts(method: str, nets: Networks, length: int, noise: Noise) -> tuple[Tensor, Tensor]:
    """Generate one text per network, (B, L). Also return the step, from 1, in which each token appeared."""
    mask = _get_mask_token(nets)
    z = torch.full((len(nets), length), mask, device=noise.device)
    appeared = torch.zeros_like(z)
    uniforms = (noise.uniform(length).double() for _ in range(length))
    steps = min(length, _MAX_SAMPLING_STEPS)

    if method == "autoregressive":
        states = _generate_left_to_right(nets, z, uniforms)
    else:
        states = unmask(lambda z: substitute(_compute_logits(nets, z[:, None])[:, 0], z), z, steps, uniforms)

    for step, z in enumerate(states, start=1):
        appeared = torch.where((appeared == 0) & (z != mask), step, appeared)
    return z, appeared


def _generate_left_to_right(nets: Networks, z: Tensor, uniforms: Iterator[Tensor]) -> Iterator[Tensor]:
    mask = _get_mask_token(nets)
    for position, uniform in enumerate(uniforms):
        probabilities = nets(z[:, None])[:, 0, position, :mask].double().softmax(-1)
        token = draw_tokens(probabilities, uniform[:, position])
        z = z.index_copy(1, torch.tensor([position], device=z.device), token[:, None])
        yield z


def _compute_logits(nets: Networks, z: Tensor) -> Tensor:
    """Return the last network's logits for masked texts of shape (B, N, L)."""
    output = nets(z)
    logits: Tensor = output[0] if isinstance(output, tuple) else output
    return logits


def _get_mask_token(nets: Networks) -> int:
    return int(nets.weights["words.weight"].shape[1]) - 1


def _build_network(trial: TrainingConfig, tokens: int, length: int) -> torch.nn.Module:
    order_matters = trial.data != "rare_word"  # in the synthetic language, word order carries no information
    attention = {"near": order_matters, "heads": trial.heads}
    if trial.method in ("mdlm", "autoregressive"):
        network_class = Denoising if trial.method == "mdlm" else Autoregressive
        return network_class(tokens, length, trial.width, trial.blocks, **attention)
    denoiser_blocks = trial.blocks // 3 or 1  # 12 and 6 blocks in the paper
    return Anchored(tokens, length, trial.width, trial.blocks - denoiser_blocks, denoiser_blocks, **attention)


def _hide_tokens(x: Tensor, mask: int, noise: Noise) -> tuple[Tensor, Tensor]:
    """Hide 1 .. L tokens of texts x (B, N, L), each number equally often (nearly, where L does not divide N)."""
    count = 1 + noise.permutation(max(x.shape[1:]))[:, : x.shape[1]] % x.shape[-1]
    return hide(x, noise.uniform(*x.shape[1:]), count, mask)


def _select_anchors(trial: TrainingConfig, x: Tensor, noise: Noise) -> Tensor:
    if trial.anchors == "deciding":
        return x < trial.words
    rare = rare_tokens(x, trial.most)
    if trial.anchors == "all":
        return torch.ones_like(rare)
    if trial.anchors == "common":  # as many common tokens as there are rare tokens, so that only the choice differs
        order = torch.where(rare, 2.0, noise.uniform(*x.shape[1:])).argsort(-1).argsort(-1)
        return order < rare.sum(-1, keepdim=True)
    return rare
