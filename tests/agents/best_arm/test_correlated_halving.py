"""Correlated sequential halving, and the shared items of a table of scores."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest
from agent_rules import CHECKS, cell_of, keeps
from scipy.stats import chisquare

from bandits import Streams, agent, environment, simulate
from bandits.agents.best_arm.correlated_halving import item_schedule
from bandits.environments.contextual._tables.row_order import RowOrder
from bandits.simulation.cell import Cell

HALVING = agent("correlated_halving")


def make_scored_environment(scores):
    frame = pd.DataFrame(scores).add_prefix("arm_")
    return environment("scored", data=frame, scores=[*frame])


def simulate_final_rows(env_spec, horizon, replications, player=HALVING, **options):
    return simulate(env_spec, player, horizon=horizon, replications=replications, **options).to_pandas(at=horizon)


def test_item_schedule_matches_worked_examples():
    assert item_schedule(8, 240, 1000) == [(8, 10), (4, 20), (2, 40)]  # 80 in each phase, as in Karnin et al.
    assert item_schedule(4, 100, 30) == [(4, 20), (2, 10)]  # the last two can use 60 only: 20 each for the others
    assert item_schedule(4, 1000, 30) == [(4, 30)]
    assert item_schedule(10, 10, 30) == [(10, 1)]


@pytest.mark.parametrize("n_arms", [2, 3, 7, 10, 33])
@pytest.mark.parametrize("n_items", [1, 5, 120])
def test_budget_is_spent_unless_every_score_is_known(n_arms, n_items):
    for budget in range(n_arms, 700, 13):
        phases = item_schedule(n_arms, budget, n_items)
        spent = sum(size * new for size, new in phases)
        assert spent <= budget
        assert sum(new for _, new in phases) <= n_items
        assert phases[0][0] == n_arms
        assert spent == n_arms * n_items or budget - spent < max(2, n_arms // 2)  # no item for a half


@pytest.mark.parametrize("shuffled", [False, True])
def test_all_arms_meet_the_same_rows_and_none_twice(shuffled):
    rows = np.arange(20.0)[:, None] + [0.0, 0.1, 0.2, 0.3, 0.4]  # the whole part of a score is its row
    cell = Cell(make_scored_environment(rows), HALVING, 0, (60,), 6, shuffle_arms=shuffled)
    streams = Streams(0, 6)
    env = cell.build_environment(streams)
    player = cell.build_agent(env, streams)
    rows_seen = [[[] for _ in range(5)] for _ in range(6)]
    for t in range(1, 61):
        action = player.act(t, env.observe(t))
        player.update(t, action, feedback := env.step(t, action))
        for lane, arm, reward in zip(rows_seen, action, feedback.reward, strict=True):
            lane[arm].append(int(reward))

    for lane in rows_seen:
        assert sorted(lane[4]) == list(range(20))
        assert all(own == lane[4][: len(own)] for own in lane)

    assert len({tuple(lane[4]) for lane in rows_seen}) == 6
    assert (player.answer() == 4).all()  # gaps of 0.1 under a noise of 6


def test_all_evaluations_count_so_a_full_budget_is_never_wrong():
    scores = np.random.default_rng(0).integers(2, size=(15, 6))
    result = simulate_final_rows(make_scored_environment(scores), 200, 50)

    assert (result.samples == 90).all()
    assert (scores.sum(axis=0)[result.answer] == scores.sum(axis=0).max()).all()


def test_agent_keeps_the_contract_on_shared_items():
    keeps(cell_of(environment("scored"), HALVING), *CHECKS)


def test_equal_arms_win_equally_often():
    result = simulate_final_rows(make_scored_environment(np.tile([[0], [1], [1]], (4, 5))), 30, 1000)

    assert chisquare(np.bincount(result.answer, minlength=5)).pvalue > 0.01


def test_sequential_halving_on_a_table_suggests_correlated_halving():
    with pytest.warns(UserWarning, match="same rows, use correlated_halving") as caught:
        simulate_final_rows(make_scored_environment(np.eye(3)), 12, 2, agent("sequential_halving"), shuffle_arms=True)

    assert len(caught) == 1


def test_orders_of_rows_are_uniform_permutations():
    order = RowOrder(Streams(0, 6000).reward, 4)
    rows = np.array([order.at(np.full(6000, position)) for position in range(4)])

    assert (np.sort(rows, axis=0) == np.arange(4)[:, None]).all()
    _, counts = np.unique(rows, axis=1, return_counts=True)
    assert len(counts) == 24
    assert chisquare(counts).pvalue > 0.01
