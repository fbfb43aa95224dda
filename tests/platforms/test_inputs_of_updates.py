"""An update notices a file that user code has only tested for, and a changed environment variable."""

from __future__ import annotations

from pathlib import Path

import pytest

from bandits import load

pytestmark = pytest.mark.slow

CONDITIONS = {
    "exists": "os.path.exists(NAME)",
    "keyword": "os.path.exists(path=NAME)",
    "lexists": "os.path.lexists(NAME)",
    "isfile": "os.path.isfile(NAME)",
    "isdir": "os.path.isdir('prices')",
    "access": "os.access(NAME, os.R_OK)",
    "pathlib": "Path(NAME).is_file()",
    "imported": "exists(NAME)",
    "in_helper": "helper.has_file(NAME)",
    "variable": "not os.environ.get('shop_discount')",
}
IMPORTS = """
import os
from os.path import exists
from pathlib import Path

import helper
from bandits import Experiment, agent, environment, external_environment, run

shops = []
"""
SHOP = """
class Shop_{name}:
    n_arms = 2
    reward_range = (0, 1)

    def __init__(self, rng):
        self.cost = 3 if {condition} else 1

    def step(self, arm):
        return 0.5, self.cost

external_environment("{name}", Shop_{name})
shops.append(environment("{name}"))
"""
MAIN = """
if __name__ == "__main__":
    run(Experiment(name="s", environments=shops, agents=[agent("ucb1")], horizon=10, replications=2), "run")
"""


def read_regrets() -> dict[str, float]:
    return load("run").summary().set_index("environment").regret.to_dict()


def test_update_replays_cells_after_an_optional_input_changes(python, monkeypatch):
    # Each environment has its own file, so that no cell is replayed for the sake of another cell's input.
    shops = [SHOP.format(name=name, condition=test.replace("NAME", repr(name))) for name, test in CONDITIONS.items()]
    Path("study.py").write_text(IMPORTS + "".join(shops) + MAIN)
    Path("helper.py").write_text("from os.path import isfile\ndef has_file(name): return isfile(name)")
    monkeypatch.setenv("shop_discount", "yes")
    python("study.py")
    before = read_regrets()

    for name in CONDITIONS:
        Path(name).touch()
    Path("prices").mkdir()
    monkeypatch.delenv("shop_discount")
    python("study.py")

    assert before == dict.fromkeys(CONDITIONS, 10)
    assert read_regrets() == dict.fromkeys(CONDITIONS, 30)
