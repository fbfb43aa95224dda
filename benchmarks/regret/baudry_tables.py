"""Tables 3 and 11 of Baudry, Kaufmann and Maillard (2020), for the agents that the package has.

    python benchmarks/regret/baudry_tables.py [3] [11]

Mean regret after 20,000 rounds, beside the published one of 5,000 runs. The tolerance is three standard errors of the
difference, from the published standard deviation; in table 3, it is 10 %. The exit status is 1 if one is missed.

References:
    Baudry, Kaufmann and Maillard, "Sub-sampling for Efficient Non-Parametric Bandit Exploration", NeurIPS 2020.
"""

from __future__ import annotations

import math
import sys

from bandits import agent, environment, simulate
from bandits.simulation.specs import Spec

# centres and sd: thompson_beta (on binarised rewards), rb_sda. The paper calls these clipped Gaussians truncated.
TABLE_3 = {
    ((0.5, 0.6), 0.1): (21.9, 1.4),
    ((0.0, 0.2), 0.3): (13.3, 4.4),
    ((1.5, 2.0), 1.0): (9.7, 7.1),
    ((0.4, 0.5, 0.6, 0.7), 1.0): (86.6, 64.9),
}
# exponential means: mean and sd of the regret of thompson_jeffreys, imed, rb_sda
TABLE_11 = {
    (1.5, 1): ((48.2, 191.8), (40.0, 78.4), (44.8, 121.4)),
    (0.2, 0.1): ((3.8, 9.9), (3.4, 3.6), (4.1, 14.3)),
    (11, 10): ((832.8, 1065.1), (779.9, 896.9), (848.4, 1533.3)),
    (4, 3, 2, 1): ((258.3, 519.6), (234.6, 126.6), (272.6, 692.2)),
    (0.4, 0.3, 0.2, 0.1): ((25.6, 51.2), (24.0, 33.6), (25.5, 46.7)),
    (5, 4, 4, 4): ((618.7, 672.3), (603.6, 576.8), (595.7, 790.7)),
}


def is_met(arms: Spec, player: Spec, published: float, tolerance: float, replications: int) -> bool:
    """Play one entry of a table, and print its line."""
    row = simulate(arms, player, horizon=20_000, replications=replications, checkpoints=[20_000]).summary().iloc[0]
    met = bool(abs(row.regret - published) <= tolerance)
    ours = f"{row.regret:6.1f} ({row.low:.1f} to {row.high:.1f})"
    verdict = "met" if met else "MISSED"
    print(f"{arms.label:64} {player.label:21} {ours:24} {published:6.1f} +- {tolerance:<5.1f} {verdict}", flush=True)
    return met


def table_3(replications: int = 5000) -> list[bool]:
    """Clipped Gaussian arms."""
    met = []
    for (means, sd), regrets in TABLE_3.items():
        arms = environment("arms", family="clipped_gaussian", means=means, sd=sd)
        for player, regret in zip((agent("thompson_beta"), agent("rb_sda", forced=False)), regrets, strict=True):
            met.append(is_met(arms, player, regret, 0.1 * regret, replications))
    return met


def table_11(replications: int = 1000) -> list[bool]:
    """Exponential arms."""
    met = []
    for means, entries in TABLE_11.items():
        arms = environment("arms", family="exponential", means=means)
        for name, (regret, sd) in zip(("thompson_jeffreys", "imed", "rb_sda"), entries, strict=True):
            met.append(is_met(arms, agent(name), regret, 3 * sd * math.sqrt(1 / 5000 + 1 / replications), replications))
    return met


if __name__ == "__main__":
    tables = {"3": table_3, "11": table_11}
    results = [met for number in sys.argv[1:] or tables for met in tables[number]()]
    print(f"{sum(results)} of {len(results)} met")
    sys.exit(not all(results))
