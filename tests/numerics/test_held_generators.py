"""Generators that an object holds indirectly get the seed of the replication, too."""

from functools import partial
from types import SimpleNamespace

import numpy as np
import pytest

from bandits.numerics.held_generators import reseed_generators

HOLDERS = {
    "dict": lambda rng: {"noise": rng},
    "tuple in list": lambda rng: [(1, rng)],
    "method": lambda rng: rng.normal,
    "function of partial": lambda rng: partial(rng.normal, 0.5),
    "argument of partial": lambda rng: partial(np.random.Generator.normal, rng),
    "keyword of partial": lambda rng: partial(dict, rng=rng),
    "closure": lambda rng: lambda: 2 * rng.normal(),
}


def draw_after_reseeding(hold, seed):
    rng = np.random.default_rng(0)
    reseed_generators(SimpleNamespace(noise=hold(rng)), seed)
    return rng.random()


@pytest.mark.parametrize("hold", HOLDERS.values(), ids=HOLDERS)
def test_nested_generator_is_reseeded_like_an_attribute(hold):
    expected = draw_after_reseeding(lambda rng: rng, 5)

    assert draw_after_reseeding(hold, 5) == expected
    assert draw_after_reseeding(hold, 6) != expected
