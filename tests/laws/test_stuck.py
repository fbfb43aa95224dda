"""On skewed and two-point rewards, few replications of a recommended agent stay on a clearly worse arm."""

from __future__ import annotations

import pytest

from bandits import agent
from bandits.cli.catalogue import RECOMMENDED_AGENTS
from laws.skewed import TABLES, measure_stuck_share

MOST_STUCK = 0.02
MOST_STUCK_ON_BASKETS = 0.04  # the best page sells to 2 % of the visitors
MOST_STUCK_IF_SLOW = 0.1  # in few replications; hashed_ucb breaks the law: see the limits in docs/contextual.md
SLOW_AGENTS = {"hashed_ucb": 100, "stacked_ucb": 20}  # their replications; one of stacked_ucb takes about 3 s
SETTINGS = {"horizon_index": ("alone", "graph"), "sharing_ucb": ("team",)}  # all others get a context
CASES = [
    (name, setting, table)
    for name in RECOMMENDED_AGENTS
    for setting in SETTINGS.get(name, ("context",))
    for table in TABLES
    if (name, table) != ("stacked_ucb", "baskets")  # it lacks the rule for skewed rewards
]


@pytest.mark.slow
@pytest.mark.parametrize(("name", "setting", "table"), CASES)
def test_few_replications_are_stuck(name, setting, table):
    share = measure_stuck_share(name, setting, table, SLOW_AGENTS.get(name, 1000))

    most = MOST_STUCK_ON_BASKETS if table == "baskets" else MOST_STUCK
    assert share <= (MOST_STUCK_IF_SLOW if name in SLOW_AGENTS else most)


@pytest.mark.slow
def test_law_finds_that_a_greedy_contextual_agent_gives_up_large_baskets():
    assert (
        measure_stuck_share(agent("epsilon_greedy_linear", epsilon=0.0), "context", "baskets", 100) > MOST_STUCK_IF_SLOW
    )


def test_law_finds_that_a_greedy_agent_gives_up_a_risky_arm_and_horizon_index_does_not():
    greedy, recommended = (
        measure_stuck_share(player, "alone", "safe and risky", 300)
        for player in (agent("epsilon_greedy", epsilon=0.0), agent("horizon_index"))
    )

    assert recommended <= MOST_STUCK < 0.1 < greedy
