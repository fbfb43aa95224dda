"""An experiment that got a plainer name runs under its old one, which no list shows."""

from __future__ import annotations

from importlib import import_module

import pytest

from bandits.registry import entries, lookup


@pytest.mark.parametrize(("old", "new"), [("asking", "preference_queries"), ("jumping", "random_change_points")])
def test_the_old_name_gives_the_same_cells_and_is_not_listed(old, new):
    former = lookup("experiment", old).target
    current = lookup("experiment", new).target
    assert former == current.replace(name=old)
    assert old not in {entry.name for entry in entries("experiment")}
    assert import_module(f"bandits.experiments.{old}").EXPERIMENT is current
