"""The built-in classes keep their part of the keys of cells, so that users' finished cells stay valid.

A new parameter belongs in ``later_parameters``. After you add a class or raise a version, renew the list with
``python tests/stored/test_keys.py``.
"""

import json
from contextlib import suppress
from pathlib import Path

import pytest

from bandits import agent, environment, trial
from bandits.errors import BadParameter
from bandits.registry import entries
from bandits.simulation.specs import compute_key

KEYS = Path(__file__).with_name("keys.json")
DECLARE = {"agent": agent, "environment": environment, "trial": trial}


def compute_keys(kind):
    """Return the key of each class with the parameters of its first example. A class that needs a file has none."""
    keys = {}
    for entry in (entry for entry in entries(kind) if entry.built_in):
        spec = DECLARE[kind](entry.name, **next(iter(getattr(entry.target, "examples", ())), {}))
        with suppress(BadParameter):
            keys[entry.name] = compute_key({"identity": spec.identity, "versions": spec.versions})
    return dict(sorted(keys.items()))


@pytest.mark.parametrize("kind", DECLARE)
def test_built_in_classes_have_their_recorded_keys(kind):
    assert compute_keys(kind) == json.loads(KEYS.read_text(encoding="utf-8"))[kind]


if __name__ == "__main__":
    KEYS.write_text(json.dumps({kind: compute_keys(kind) for kind in DECLARE}, indent=1) + "\n", encoding="utf-8")
