"""Multi-agent rounds in the compiled loop have the log of the Python loop."""

import numpy as np
import pytest

from bandits import Streams, agent, environment, index_policy
from bandits.agents.multi_agent.gosine import Gosine
from bandits.agents.stochastic.ucb1 import UCB1
from bandits.numerics.call_table import CallTable, run_rows
from bandits.numerics.capture import ROUND, Capture
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.recording.record import Record

N_ARMS = 13
HORIZON = 400
CHECKPOINTS = (1, 7, 8, 28, 64, HORIZON)  # phases end in the rounds 1, 8, 27 and 64
TEAM = environment("collaborative", n_learners=7, n_bandits=2, n_arms=N_ARMS)
ARMS = environment("gaussian", prior="normal", n_arms=N_ARMS, sd=0.7)
LAYER = environment("multi_agent", of=ARMS, n_learners=7, n_bandits=2, message_delay=5, loss=0.2, away=[[1, 20, 70]])
GOSSIP = ["gosine_async", "gosine_context_aware", "gosine_context_unaware", "same_bandit_gosine", "gossip"]
SINGLE = ["ucb1", "ucb_v", "moss", "kl_ucb", "bayes_ucb", "imed", "epsilon_greedy", "thompson_gaussian"]


@pytest.fixture
def count_python_rounds(monkeypatch):
    """Check that both loops give one log, and return the rounds that the compiled job has left to Python."""

    def compare(world, player, extras=(), **options):
        cell = Cell(world, player, 3, CHECKPOINTS, 20, extras, **options)
        expected = SimulationJob(cell, compiled=False).rows(5, 3)

        rounds = []
        add = Record.add  # only the Python loop calls it
        with monkeypatch.context() as patch:
            patch.setattr(Record, "add", lambda *arguments: rounds.append(add(*arguments)))
            assert SimulationJob(cell, compiled=True).rows(5, 3).equals(expected)
        return len(rounds)

    return compare


@pytest.mark.parametrize("extras", [(), ("pulls",), ("learners", "pulls")])
def test_gosine_is_compiled_with_any_columns(extras, count_python_rounds):
    assert count_python_rounds(TEAM, agent("gosine"), extras) == 0


@pytest.mark.slow
@pytest.mark.parametrize("world", [TEAM, LAYER], ids=["reliable", "faulty"])
@pytest.mark.parametrize("name", [*GOSSIP, "chawla_context_aware", "chawla_context_unaware", "isolated_ucb"])
def test_multi_agent_algorithm_is_compiled(name, world, count_python_rounds):
    assert count_python_rounds(world, agent(name), ("learners",)) == 0


@pytest.mark.slow
def test_sequential_gossip_with_short_phases_is_compiled(count_python_rounds):
    assert count_python_rounds(LAYER, agent("gosine", sequential=True, beta=1.3)) == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "world"),
    [(name, TEAM) for name in (*SINGLE, "thompson_beta")] + [(name, LAYER) for name in SINGLE if name != "ucb_v"],
)
def test_copies_are_compiled_and_follow_growing_sets(name, world, count_python_rounds):
    assert count_python_rounds(world, agent(name)) < 2 * N_ARMS  # until every arm was played
    count_python_rounds(world, agent("gossip", learner=name, first_phase=5, growth=1.4))


def test_captured_step_pays_idle_learners_nothing():
    arms = np.arange(21).reshape(7, 3) % N_ARMS
    is_idle = arms % 4 == 1
    action = arms.copy()
    team = LAYER.build(Streams(3, 3))
    with Capture() as capture:
        feedback = team.step(ROUND, action)
    call_table = CallTable(capture.launches)

    action[is_idle] = -1
    run_rows(call_table.rows, call_table.words, 5, 0)

    all_play = LAYER.build(Streams(3, 3)).step(5, arms)
    np.testing.assert_array_equal(feedback.reward, np.where(is_idle, 0, all_play.reward))
    np.testing.assert_array_equal(feedback.regret, np.where(is_idle, 0, all_play.regret))


@index_policy
def fourth_root_ucb(mean, pulls, t):
    return mean + np.sqrt(np.sqrt(t) / pulls)


@pytest.mark.slow
def test_copies_of_user_formula_are_compiled(count_python_rounds):
    assert count_python_rounds(TEAM, agent(fourth_root_ucb)) <= N_ARMS + 1


class CoolingGosine(Gosine):
    def finish_phase(self, t):
        self.alpha /= 2
        super().finish_phase(t)


class CoolingUCB(UCB1):
    def update(self, t, action, feedback):
        self.c *= 0.99
        super().update(t, action, feedback)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("world", "player"),
    [
        (TEAM, CoolingGosine),
        (TEAM, CoolingUCB),
        (LAYER, "information_index"),
        (TEAM.with_parameters(malicious=[2]), "gosine"),
        (LAYER.with_parameters(arrival="random"), "ucb1"),
        (LAYER.late(delay=3), "ucb1"),
        (LAYER.late(delay=3), "gossip"),
    ],
)
def test_round_with_python_code_is_not_compiled(world, player, count_python_rounds):
    assert count_python_rounds(world, agent(player)) == HORIZON
