"""Random generators of NumPy, Python and torch in a snapshot: their states as plain data, and new seeds."""

import random
import sys
from typing import Any

import numpy as np

from ....numerics.global_generators import GlobalGenerators

BIT_GENERATORS: dict[str, Any] = {
    name: getattr(np.random, name) for name in ("MT19937", "PCG64", "PCG64DXSM", "Philox", "SFC64")
}
GENERATOR_TYPES = (random.Random, np.random.Generator, np.random.RandomState)
_BYTES_PER_SEED = 7  # all kinds of generator take such a seed


def is_generator(value: object) -> bool:
    """Return whether a value holds the state of random numbers itself. A `numpy.random.Generator` only wraps one."""
    torch_generator = getattr(sys.modules.get("torch"), "Generator", None)
    if type(value) is torch_generator:
        return bool(getattr(value, "device").type == "cpu")  # noqa: B009  # the value is typed as an object
    return type(value) in (random.Random, GlobalGenerators, *BIT_GENERATORS.values())


def read_generator(generator: Any) -> dict[str, Any]:
    """Return the kind and the state of a generator as JSON data."""
    if isinstance(generator, GlobalGenerators):
        with generator:
            python = random.getstate()
        torch_state = None if generator.torch is None else generator.torch.tolist()
        return {"kind": "global", "numpy": _to_lists(generator.numpy.state), "python": python, "torch": torch_state}
    if isinstance(generator, random.Random):
        return {"kind": "python", "state": generator.getstate()}
    if isinstance(generator, np.random.BitGenerator):
        seeds = getattr(generator.seed_seq, "state", None)  # `spawn` goes on from here
        return {"kind": type(generator).__name__, "state": _to_lists(generator.state), "seeds": _to_lists(seeds)}
    return {"kind": "torch", "state": generator.get_state().tolist()}


def make_generator(saved: dict[str, Any]) -> Any:
    """Return a new generator for a result of `read_generator`."""
    generator: Any
    match saved["kind"]:
        case "global":
            generator = GlobalGenerators(0)
            generator.numpy.state = saved["numpy"]
            with generator:
                random.setstate(_to_python_state(saved["python"]))
            if saved["torch"] is None:
                generator.torch = None
            elif generator.torch is not None:  # else the class has not imported torch
                generator.torch = generator.torch.new_tensor(saved["torch"])
        case "python":
            generator = random.Random(0)
            generator.setstate(_to_python_state(saved["state"]))
        case "torch":
            import torch

            generator = torch.Generator().set_state(torch.tensor(saved["state"], dtype=torch.uint8))
        case name:
            generator = BIT_GENERATORS[name](np.random.SeedSequence(**saved["seeds"] or {"entropy": 0}))
            generator.state = saved["state"]
    return generator


def make_independent(saved: dict[str, Any], seeds: np.random.Generator) -> Any:
    """Return a generator of the same kind as a result of `read_generator`, with other numbers."""
    seed = int.from_bytes(seeds.bytes(_BYTES_PER_SEED))
    if saved["kind"] in BIT_GENERATORS:
        return BIT_GENERATORS[saved["kind"]](seed)
    generator = make_generator(saved)
    getattr(generator, "manual_seed", generator.seed)(seed)
    return generator


def _to_lists(state: Any) -> Any:
    """Convert the arrays and NumPy numbers in a generator's state to JSON data."""
    if isinstance(state, dict):
        return {name: _to_lists(part) for name, part in state.items()}
    if isinstance(state, list | tuple | range):
        return [*map(_to_lists, state)]
    return state.tolist() if isinstance(state, np.ndarray | np.generic) else state


def _to_python_state(state: Any) -> tuple[Any, ...]:
    version, words, gauss = state
    return version, tuple(words), gauss
