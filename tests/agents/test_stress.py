"""A small part of the stress grid of the recommended agents, benchmarks/regret/stress.py."""

from __future__ import annotations

import runpy

import pytest
from snippets import ROOT

SEED = 5
WORST_RATIO = 2.0  # a stuck agent has many times the regret of its control


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "condition"),
    [("side", "rates near 1"), ("side", "scale 1e-6"), ("multi_agent", "little noise"), ("contextual", "prices")],
)
def test_a_recommended_agent_stays_near_the_best_control(name, condition):
    stress = runpy.run_path(str(ROOT / "benchmarks/regret/stress.py"))
    setting = stress["SETTINGS"][name](SEED)
    small = setting._replace(conditions={condition: setting.conditions[condition]}, horizon=1000, replications=8)
    cells = list(stress["measure_cells"](small, SEED))
    assert len(cells) == 3 * len(setting.recommended)
    assert [cell for cell in cells if cell.ratio > WORST_RATIO] == []
