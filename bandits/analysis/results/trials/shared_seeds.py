"""The global seeds that several replications of a user's trial have used, as its stored parts record them."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

from .variants import TrialFacts

_GENERATORS = {"torch": "torch's seed {}", "numpy": "NumPy's global seed", "python": "the seed of Python's random"}


def find_shared_seed(parts: Sequence[tuple[TrialFacts, Mapping[str, Any]]]) -> str | None:
    """Return the name of a seed that makes the batches of a variant dependent; None if there is none.

    An interval allows for a seed that belongs to one item, or to one of several networks.

    Args:
        parts: The metadata of the variant's parts, each with its trial.
    """
    has_one_network = sum({trial.network: trial.networks or 1 for trial, _ in parts}.values()) == 1
    for generator, description in _GENERATORS.items():
        units = defaultdict(set)
        for trial, part in parts:
            for first, seeds in part.get("seeds", {}).items():
                for seed in seeds.get(generator, ()):
                    units[seed].add(_identify_unit(trial, int(first)))

        for seed, sharing in units.items():
            items, networks = map(set, zip(*sharing, strict=True))
            if len(items) > 1 and (has_one_network or len(networks) > 1):
                return description.format(seed)
    return None


def _identify_unit(trial: TrialFacts, replication: int) -> tuple[int, tuple[str, int]]:
    """Return the item and the network of a replication. Without declared items, each replication has its own item."""
    item = replication % trial.items if trial.items else replication
    return item, (trial.network, replication % (trial.networks or 1))
