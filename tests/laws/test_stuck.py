"""On skewed and two-point rewards, few replications of a recommended agent stay on a clearly worse arm."""

from __future__ import annotations

import pytest

from bandits import agent, environment, simulate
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
@pytest.mark.parametrize(("name", "version"), [("linucb_auto", 4), ("hashed_ucb", 3)])
def test_law_finds_that_contextual_agents_of_0_10_0_gave_up_large_baskets(name, version):
    assert measure_stuck_share(agent(name, version=version), "context", "baskets", 100) > MOST_STUCK_IF_SLOW


def test_law_finds_that_horizon_index_of_0_9_0_gave_up_a_risky_arm():
    former, current = (
        measure_stuck_share(agent("horizon_index", version=n), "alone", "safe and risky", 300) for n in (2, 3)
    )

    assert current <= MOST_STUCK < 0.1 < former


@pytest.mark.parametrize("family", ["gaussian", "bernoulli"])
def test_horizon_index_keeps_the_bits_of_0_9_0_for_gaussian_rewards_and_clicks(family):
    arms = environment(
        f"{family}_side_observations", means=[0.01, 0.3, 0.97, 0.9], graph="cycle", self_loops=False, delay=3
    )

    former, current = (simulate(arms, agent("horizon_index", version=n), horizon=400, replications=50) for n in (2, 3))

    assert current.to_pandas()["reward"].equals(former.to_pandas()["reward"])
