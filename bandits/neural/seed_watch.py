"""Record the seeds that a trial gives the global generators. Two replications with one seed are not independent.

A seed may be replaced before anything is logged, as a ``Trainer`` replaces that of a leftover ``set_seed(42)``. So the
generators are read around each call that seeds them, and also at each logged value, which covers other ways to seed.
"""

import hashlib
import os
import pkgutil
import random
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any, NamedTuple

import numpy as np
import torch

# `torch.manual_seed` calls the first function, also on the CPU, and under whatever name it was imported.
_SEEDING_FUNCTIONS = ("torch.cuda:manual_seed_all", "numpy.random:seed", "random:seed")
_MAX_READINGS = 64  # of a trial that seeds in every step, the first and the last readings are kept

_watch: SeedWatch | None = None


class _Reading(NamedTuple):
    """Torch's seeds, and the states of NumPy and Python, which forget their seeds."""

    torch: tuple[int, ...]
    numpy: Any
    python: tuple[int, ...]


class SeedWatch:
    """The seeds from which one batch has drawn, up to its last logged value.

    Args:
        device: The device of the batch.
    """

    def __init__(self, device: torch.device) -> None:
        self._device = device
        self._latest_seeds: dict[str, str] = {}  # by seeding function of NumPy or Python: the hash of the new state
        self._is_used: dict[str, bool] = {}  # by such a hash
        self._pid = os.getpid()
        self._readings: list[_Reading] = []  # up to the last logged value
        self._later_readings: list[_Reading] = []
        self._at_last_value: _Reading | None = None

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Read the generators whenever the block seeds one."""
        with ExitStack() as cleanup, _use_watch(self):
            for path in _SEEDING_FUNCTIONS:
                module_name, name = path.split(":")
                module = pkgutil.resolve_name(module_name)
                cleanup.callback(setattr, module, name, getattr(module, name))
                setattr(module, name, _WatchedFunction(getattr(module, name), path))
            yield

    def note_seeding(self, called: str = "") -> None:
        """Read the generators before a function seeds, or after it is ``called``. The reading needs a logged value."""
        if os.getpid() != self._pid:  # a forked data loader seeds itself, and cannot use CUDA
            return
        reading = self._read_generators()
        _add_reading(self._later_readings, reading)
        self._note_draws(reading, called)

    def note_logged_value(self) -> None:
        """Count all seeds so far: they may have affected the value."""
        reading = self._read_generators()
        self._note_draws(reading)
        if self._at_last_value is None or self._at_last_value.torch != reading.torch:
            self._later_readings.append(reading)
        self._at_last_value = reading

        for later in self._later_readings:
            _add_reading(self._readings, later)
        self._later_readings.clear()

    def list_seeds(self) -> dict[str, list[str]]:
        """Return the seeds by generator. For NumPy and Python, a hash of the state stands for the seed.

        The hash leaves out the position in the state, which a Mersenne Twister renews only after 624 draws.
        """
        if self._at_last_value is None:
            return {}
        readings = [*self._readings, self._at_last_value]
        seeds = {
            "torch": [str(seed) for reading in readings for seed in reading.torch],
            "numpy": [_hash_words(reading.numpy) for reading in readings],
            "python": [_hash_words(reading.python[:-1]) for reading in readings],
        }
        return {
            generator: [seed for seed in dict.fromkeys(values) if self._is_used.get(seed, True)]
            for generator, values in seeds.items()
        }

    def _note_draws(self, reading: _Reading, called: str = "") -> None:
        """Note whether NumPy and Python have drawn from their latest seeds. The first draw renews the whole state."""
        for function, words in (("numpy.random:seed", reading.numpy), ("random:seed", reading.python[:-1])):
            if function == called:
                self._latest_seeds[function] = _hash_words(words)
            if seed := self._latest_seeds.get(function):
                self._is_used[seed] = self._is_used.get(seed, False) or seed != _hash_words(words)

    def _read_generators(self) -> _Reading:
        torch_seeds = [] if _is_unused(torch.default_generator) else [torch.initial_seed()]
        if self._device.type == "cuda":  # the state of a generator is its seed, followed by the offset of its draws
            state = torch.cuda.get_rng_state(self._device).tolist()
            if any(state[8:]):
                torch_seeds.append(int.from_bytes(state[:8], sys.byteorder))
        numpy_state: Any = np.random.get_state()  # noqa: NPY002 - trials may draw from it
        return _Reading(tuple(torch_seeds), numpy_state[1], random.getstate()[1])


@contextmanager
def seeds_unwatched() -> Iterator[None]:
    """Leave out the seeds of a block that has generators of its own, such as the loader of a cached model."""
    with _use_watch(None):
        yield


@contextmanager
def _use_watch(watch: SeedWatch | None) -> Iterator[None]:
    global _watch
    previous = _watch
    _watch = watch
    try:
        yield
    finally:
        _watch = previous


class _WatchedFunction:
    """A seeding function that reports its calls. It equals the original, by which numba recognises the function."""

    def __init__(self, function: Callable[..., object], path: str) -> None:
        self._function = function
        self._path = path

    def __call__(self, *arguments: object, **keywords: object) -> object:
        watch = _watch
        if watch is None:
            return self._function(*arguments, **keywords)
        watch.note_seeding()
        result = self._function(*arguments, **keywords)
        watch.note_seeding(self._path)
        return result

    def __getattr__(self, name: str) -> Any:
        return getattr(self._function, name)

    def __eq__(self, other: object) -> bool:
        return other is self or self._function == other

    def __hash__(self) -> int:
        return hash(self._function)

    def __reduce__(self) -> tuple[Callable[[str], object], tuple[str]]:
        return pkgutil.resolve_name, (self._path,)


def _add_reading(readings: list[_Reading], reading: _Reading) -> None:
    readings.append(reading)
    if len(readings) > _MAX_READINGS:
        del readings[_MAX_READINGS // 2]


def _is_unused(generator: torch.Generator) -> bool:
    """Return whether a generator on the CPU has drawn nothing since it was seeded."""
    fresh = torch.Generator().manual_seed(generator.initial_seed())
    return torch.equal(generator.get_state(), fresh.get_state())


def _hash_words(words: Any) -> str:
    return hashlib.sha256(np.asarray(words, np.uint32).tobytes()).hexdigest()[:16]
