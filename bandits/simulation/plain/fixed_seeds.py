"""Detection of a generator with a fixed seed in a plain class, which gives all replications the same random numbers."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from itertools import islice

from ...numerics.held_generators import list_own_generators, read_generator_state
from .adapter import Adapter
from .binding import Binding
from .notes import name_class

_USUAL_REMEDY = "Give the constructor an argument rng, and draw from that generator"
_REMEDIES = {
    "learner": "Draw from view.rng",
    "environment": f"{_USUAL_REMEDY}. For a fixed instance, draw its numbers in the constructor",
}


class FixedSeeds:
    """Finds the generators that have one state in two replications, and then advance.

    A generator that only the constructor uses never advances: it fixes an instance on purpose.
    """

    def __init__(self) -> None:
        self._suspects: list[tuple[Binding, object, bytes]] = []  # each generator with its state

    def find_equal_generators(self, adapters: Sequence[Adapter]) -> None:
        """Compare the generators of a batch's first two replications, each with the one in the same place."""
        samples: list[tuple[Binding, dict[int, object]]] = [(each.binding, each.sample_objects()) for each in adapters]
        singles: defaultdict[Binding, dict[int, object]] = defaultdict(dict)
        for binding, objects in samples:
            if len(objects) == 1:  # each copy for an arriving learner has its own adapter
                singles[binding] |= objects

        for binding, objects in (*samples, *singles.items()):
            if len(objects) < 2:
                continue
            first, second = (list_own_generators(holder, Adapter) for holder in islice(objects.values(), 2))
            for generator, twin in zip(first, second, strict=False):
                if generator is not twin and read_generator_state(generator) == (state := read_generator_state(twin)):
                    self._suspects += [(binding, generator, state), (binding, twin, state)]

    def list_warnings(self) -> list[str]:
        """Return a warning for each class with such a generator that has advanced since it was found."""
        advanced = (binding for binding, generator, state in self._suspects if read_generator_state(generator) != state)
        return [
            f"{name_class(binding)} draws from a generator that has the same seed in every replication, so means, "
            f"intervals and tests miss this randomness. {_REMEDIES.get(binding.form, _USUAL_REMEDY)}"
            for binding in dict.fromkeys(advanced)
        ]
