"""The federated bandit, ``own_share=0``, on which consensus and centralised agents pool all learners."""

from __future__ import annotations

import pytest

from bandits import agent, environment, simulate

MEANS = [[0.9, 0.7, 0.1], [0.1, 0.7, 0.9], [0.95, 0.6, 0.2], [0.15, 0.8, 0.85]]  # arm 1 is best only on average
CLIENTS = environment("multi_agent", of="bernoulli", per_bandit={"means": MEANS}, n_learners=4, own_share=0.0)
UNIFORM_REGRET = 4 * 600 * (0.175 + 0.1875) / 3


def play(instance, player, **options):
    return simulate(instance, player, horizon=600, replications=6, checkpoints=1, **options).to_pandas()


@pytest.mark.parametrize(
    "player",
    [
        "consensus_ucb",
        "centralised",
        "centralised_ucb",
        *(pytest.param(name, marks=pytest.mark.slow) for name in ("consensus_thompson", "dducb", "full_sharing")),
    ],
)
def test_agent_finds_the_best_arm_on_average(player):
    assert play(CLIENTS, player)["regret"].mean() < 0.7 * UNIFORM_REGRET


def test_consensus_on_a_ring_ignores_smaller_groups_and_says_so():
    with pytest.warns(UserWarning, match="r=2 is ignored"):
        rows = play(CLIENTS.with_parameters(network="ring"), agent("consensus_ucb", r=2))

    assert rows["regret"].mean() < 0.5 * UNIFORM_REGRET
    assert (rows["messages"] == 4 * 2 * 600).all()


def test_personalised_objectives_do_not_pool():
    personalised = play(CLIENTS.with_parameters(own_share=0.1), agent("consensus_ucb", r=4))

    assert (personalised["messages"] == 0).all()
