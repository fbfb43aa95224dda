"""Private copies of the global generators of NumPy and Python, for third-party code that draws from them."""

from __future__ import annotations

import random

import numpy as np
from numpy.random import mtrand


class GlobalGenerators:
    """The state of ``np.random`` and ``random`` for one replication, which is in force inside a ``with`` block.

    Code that draws from the global generators then has the same numbers in any batch, and the caller's own draws go on
    where they were. A block costs some ten microseconds, nearly all of it for Python's generator.

    Args:
        seed: A whole number below 2^64.
    """

    def __init__(self, seed: int) -> None:
        self.seed(seed)

    def seed(self, seed: int) -> None:
        """Start both generators anew. Call it outside a block."""
        self._numpy = np.random.MT19937(seed)  # the kind that np.random.seed and get_state expect
        # From a text, so that it does not repeat the numbers of a random.Random(seed) that the code has beside it.
        self._python = random.Random(f"global {seed}").getstate()

    def position(self) -> tuple[object, ...]:
        """Return a value that changes whenever code draws from either generator, or seeds it."""
        state = self._numpy.state["state"]
        return np.asarray(state["key"]).tobytes(), state["pos"], self._python

    def __enter__(self) -> None:
        self._outer = mtrand.get_bit_generator(), random.getstate()
        mtrand.set_bit_generator(self._numpy)
        random.setstate(self._python)

    def __exit__(self, *exception: object) -> None:
        self._python = random.getstate()
        of_numpy, of_python = self._outer
        del self._outer
        mtrand.set_bit_generator(of_numpy)
        random.setstate(of_python)
