"""Training: one loop, checkpoints that a killed training goes on from, and a cache of trained weights.

What step s draws is a function of (seed, s), and a checkpoint holds weights, their average and the optimiser's state:
a training that was killed ends at the same weights as one that was not. Weights lie in the cache folder under a key
made of the recipe's code, the data, the settings and the seed: whoever asks for the same model gets it from there.

The folder is ``BANDITS_CACHE``, or the platform's place for caches; safetensors and JSON, nothing else.
"""

from __future__ import annotations

import ast
import hashlib
import inspect
import json
import textwrap
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from ...errors import PlayError
from ...store.cache import cache_folder, write_whole
from ..devices import computing, deterministic
from ..errors import NumericalError, WeightsNotFound
from ..randomness import put_back, randomness_kept, states
from .declared import with_changes
from .model_files import damaged, digest_of, locked, read_facts, read_tensors, write_tensors
from .recipe import Data, Draws, Recipe, parts

__all__ = [
    "Trained",
    "code_of",
    "content_key",
    "data_of",
    "is_kept",
    "kept_tensor",
    "obtain",
    "place_of",
    "train",
    "untrained",
]

CHECKPOINT_S = 10.0


@dataclass(frozen=True)
class Trained:
    """A trained model, and what is known of it.

    Attributes:
        model: The model, on the CPU, with averaged weights.
        key: Content key.
        facts: Recipe, settings, seed, curve as [step, loss] pairs, gates, seconds, torch and digest of the weights.
    """

    model: nn.Module
    key: str
    facts: dict[str, Any]


def obtain(
    recipe: Recipe,
    seed: int = 0,
    changes: Mapping[str, Any] | None = None,
    device: torch.device | str = "cpu",
    report: Callable[[str], None] = lambda line: None,
) -> Trained:
    """The trained model: from the cache, or trained now and kept there.

    Two processes that want the same model train it once; the second waits.

    Args:
        recipe: How it is trained.
        seed: Seed of initial weights, order of data and noise.
        changes: Settings that differ from the recipe's.
        device: Where to train, if need be.
        report: Told a line on progress now and then.

    Raises:
        BadParameter: The recipe has no such setting.
        PlayError: The trained model does not pass a gate; it is not kept.
        NumericalError: The loss is no number.
        WeightsNotFound: What the cache holds is damaged.
        UsageError: The cache has no such model and cannot be written to.
    """
    settings = with_changes(recipe.name, recipe.settings, changes or {})
    data = data_of(recipe, settings, seed)
    place = place_of(recipe, settings, seed, data)
    if not is_kept(place):
        with locked(place):
            if not is_kept(place):
                _make(recipe, settings, seed, data, place, torch.device(device), report)
    model = untrained(recipe, settings, data)
    weights, facts = place.with_suffix(".safetensors"), read_facts(place.with_suffix(".json"))
    try:
        model.load_state_dict(read_tensors(weights)[0])
    except RuntimeError as error:
        raise damaged(weights, "holds another model") from error
    if (found := digest_of(model)) != facts["digest"]:
        raise damaged(weights, f"has the digest {found}, and {place.name}.json says {facts['digest']}")
    return Trained(model.eval().requires_grad_(False), place.name.rpartition("-")[2], facts)


def data_of(recipe: Recipe, settings: Mapping[str, Any], seed: int) -> Data:
    """What a recipe learns from: the same in every process, also where it is drawn without a generator of its own."""
    with randomness_kept(torch.device("cpu"), seed):
        return recipe.data(settings, seed)


def is_kept(place: Path) -> bool:
    """Whether the cache has the model of that place: weights and what is known of them."""
    return place.with_suffix(".json").is_file() and place.with_suffix(".safetensors").is_file()


def kept_tensor(name: str, decided_by: Tensor, make: Callable[[], Tensor]) -> Tensor:
    """A tensor that takes long to compute: from the cache, or computed now and kept there.

    Args:
        name: What it is, and which model made it.
        decided_by: What it was made of; its hash is part of the file's name.
        make: Computes it.
    """
    digest = hashlib.sha256(decided_by.numpy().tobytes()).hexdigest()[:16]
    place = cache_folder() / "weights" / f"{name}-{digest}.safetensors"
    with suppress(WeightsNotFound, KeyError):  # it is damaged
        if place.is_file():
            return read_tensors(place)[0]["made"]
    made = make()
    with suppress(OSError):  # no folder, a disk that is full: it is computed again
        place.parent.mkdir(parents=True, exist_ok=True)
        write_tensors(place, {"made": made}, {})
    return made


def place_of(recipe: Recipe, settings: Mapping[str, Any], seed: int, data: Data) -> Path:
    """Where the model is kept, without the ending of a file."""
    return cache_folder() / "weights" / f"{recipe.name}-{content_key(recipe, settings, seed, data)}"


def content_key(recipe: Recipe, settings: Mapping[str, Any], seed: int, data: Data) -> str:
    """Hash of what decides the weights: code (without comments and documentation), data, settings and seed."""
    digest = hashlib.sha256()
    digest.update(code_of(recipe).encode())
    digest.update(json.dumps([recipe.name, dict(settings), seed], sort_keys=True).encode())
    for tensor in parts(data):
        digest.update(np.ascontiguousarray(tensor.numpy()).tobytes())
    return digest.hexdigest()[:16]


def code_of(recipe: Recipe) -> str:
    """Hash of the code that decides the weights, as it was when this process first asked."""
    kind = type(recipe)
    return _digest_of_code((kind.data, kind.build, kind.loss, kind.finish, train, rate_at, Draws, *recipe.uses))


@cache
def _digest_of_code(things: tuple[Any, ...]) -> str:
    return hashlib.sha256("".join(_code(thing) for thing in things).encode()).hexdigest()


def _code(thing: Any) -> str:
    tree = ast.parse(textwrap.dedent(inspect.getsource(thing)))
    for node in ast.walk(tree):
        body = getattr(node, "body", None)
        if (
            isinstance(body, list)
            and body
            and isinstance(body[0], ast.Expr)
            and isinstance(body[0].value, ast.Constant)
        ):
            body[0] = ast.Pass()
    return ast.unparse(tree)


def untrained(recipe: Recipe, settings: Mapping[str, Any], data: Data) -> nn.Module:
    """The model before any training, on the CPU, so that its weights are the same wherever it is used."""
    with torch.device("cpu"):
        return recipe.build(settings, data)


def rate_at(step: int, settings: Mapping[str, Any]) -> float:
    """The learning rate of a step.

    It rises over the first steps, as large a share of all as ``rises`` says, and falls to 0 over the last, ``falls``.
    """
    steps = int(settings["steps"])
    rising, falling = (max(1.0, settings.get(share, 0.0) * steps) for share in ("rises", "falls"))
    return float(settings["rate"] * min(1.0, (step + 1) / rising, (steps - step) / falling))


def train(
    recipe: Recipe,
    settings: Mapping[str, Any],
    seed: int,
    data: Data,
    device: torch.device,
    checkpoint: Path | None = None,
    report: Callable[[str], None] = lambda line: None,
) -> tuple[nn.Module, list[tuple[int, float]]]:
    """Train a model: Adam, an average of the weights, a checkpoint every few seconds.

    Args:
        recipe: What to train.
        settings: All settings of the recipe.
        seed: Seed of initial weights, order of data and noise.
        data: What is learnt from.
        device: Where.
        checkpoint: File to go on from and to write to; removed by nobody here.
        report: Told a line at every checkpoint.

    Returns:
        The model with averaged weights on the CPU, and its loss as pairs (step, mean since the pair before).

    Raises:
        NumericalError: The loss is no number.
    """
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seed)
        model = untrained(recipe, settings, data).to(device)
    weights = model.state_dict()  # shares memory with the model
    average = {name: tensor.detach().clone() for name, tensor in weights.items()}
    optimizer = torch.optim.Adam(model.parameters(), lr=settings["rate"], foreach=True)  # all tensors in one call
    steps, decay = int(settings["steps"]), float(settings["average"])
    first, curve = 0, list[tuple[int, float]]()
    losses = torch.zeros(2, dtype=torch.float64, device=device)  # their sum and number: nobody waits for each of them
    if checkpoint is not None and checkpoint.is_file():
        first, curve, kept = _restore(checkpoint, model, average, optimizer)
        losses.copy_(kept)
        report(f"goes on from step {first} of {steps}")
    here = tuple(tensor.to(device) for tensor in parts(data))
    x: Data = here if isinstance(data, tuple) else here[0]
    last = time.monotonic()
    model.train()
    for step in range(first, steps):
        optimizer.param_groups[0]["lr"] = rate_at(step, settings)
        draws = Draws(seed, step, device)
        loss = recipe.loss(model, draws.rows(x, settings["batch"]), draws, settings)
        optimizer.zero_grad(set_to_none=True)
        loss.backward()
        optimizer.step()
        with torch.no_grad():
            for name, tensor in weights.items():
                average[name].lerp_(tensor, 1.0 - min(decay, (1 + step) / (10 + step)))
        losses[0] += loss.detach()
        losses[1] += 1
        if (step + 1) % max(1, steps // 50) == 0 or step + 1 == steps:
            mean = float(losses[0] / losses[1])
            if not np.isfinite(mean):
                raise NumericalError(f"the loss of '{recipe.name}' is {mean} at step {step + 1}: lower its rate")
            curve.append((step + 1, mean))
            losses.zero_()
        if checkpoint is not None and time.monotonic() - last > CHECKPOINT_S:
            _save(checkpoint, step + 1, model, average, optimizer, curve, losses)
            report(f"step {step + 1} of {steps}, loss {curve[-1][1]:.4g}" if curve else f"step {step + 1} of {steps}")
            last = time.monotonic()
    model.load_state_dict(average)
    return model.cpu().eval(), curve


def _make(
    recipe: Recipe,
    settings: Mapping[str, Any],
    seed: int,
    data: Data,
    place: Path,
    device: torch.device,
    report: Callable[[str], None],
) -> None:
    """Train, judge and keep a model."""
    begun, checkpoint = time.monotonic(), place.with_suffix(".checkpoint.safetensors")

    def learn() -> tuple[nn.Module, list[tuple[int, float]]]:
        with randomness_kept(device, seed):  # a loss may draw, and so does dropout
            return train(recipe, settings, seed, data, device, checkpoint, report)

    with computing(device):
        model, curve = deterministic(device, learn, recipe.name)
    with computing(torch.device("cpu")), torch.no_grad(), randomness_kept(torch.device("cpu"), seed):
        model.requires_grad_(False)
        recipe.finish(model, data)
        gates = recipe.gates(model, settings, seed)
    for name, (value, most) in gates.items():
        if dict(settings) == dict(recipe.settings) and not value <= most:
            raise PlayError(
                f"'{recipe.name}' with seed {seed} is too poor to use: {name} {value:.4g}, at most {most:g}"
            )
    facts = {
        "recipe": recipe.name,
        "settings": dict(settings),
        "seed": seed,
        "curve": curve,
        "gates": {name: list(gate) for name, gate in gates.items()},
        "seconds": time.monotonic() - begun,
        "torch": str(torch.__version__),
        "device": device.type,
        "digest": digest_of(model),
    }
    write_tensors(place.with_suffix(".safetensors"), dict(model.state_dict()), {"recipe": recipe.name})
    write_whole(place.with_suffix(".json"), json.dumps(facts, indent=2).encode())
    checkpoint.unlink(missing_ok=True)


def _save(
    path: Path,
    step: int,
    model: nn.Module,
    average: Mapping[str, Tensor],
    optimizer: torch.optim.Optimizer,
    curve: list[tuple[int, float]],
    losses: Tensor,
) -> None:
    tensors = {f"model.{name}": tensor for name, tensor in model.state_dict().items()}
    tensors |= {f"average.{name}": tensor for name, tensor in average.items()}
    for i, state in optimizer.state_dict()["state"].items():
        tensors |= {f"adam.{i}.{name}": torch.as_tensor(value) for name, value in state.items()}
    generators, others = states(losses.device)
    tensors |= {f"generator.{i}": state for i, state in enumerate(generators)}
    said = {"step": str(step), "curve": json.dumps(curve), "other_generators": others}
    write_tensors(path, tensors | {"losses": losses}, said)


def _restore(
    path: Path, model: nn.Module, average: dict[str, Tensor], optimizer: torch.optim.Optimizer
) -> tuple[int, list[tuple[int, float]], Tensor]:
    tensors, said = read_tensors(path)
    model.load_state_dict({name[6:]: tensor for name, tensor in tensors.items() if name.startswith("model.")})
    for name, tensor in average.items():
        tensor.copy_(tensors[f"average.{name}"])
    state: dict[int, dict[str, Tensor]] = {}
    for name, tensor in tensors.items():
        if name.startswith("adam."):
            _, i, part = name.split(".")
            state.setdefault(int(i), {})[part] = tensor
    optimizer.load_state_dict({"state": state, "param_groups": optimizer.state_dict()["param_groups"]})
    generators = [tensors[name] for name in sorted(tensors) if name.startswith("generator.")]
    put_back(generators, said.get("other_generators"))
    curve = [(int(step), float(loss)) for step, loss in json.loads(said["curve"])]
    return int(said["step"]), curve, tensors["losses"]
