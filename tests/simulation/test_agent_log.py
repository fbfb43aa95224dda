"""An agent's ``log(t)`` adds columns to the log, in every form of agent and inside every wrapper."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import agent, environment, simulate
from bandits.errors import BadParameter, PlayError
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob

COINS = environment("bernoulli", means=[0.2, 0.5, 0.8])
TEAM = environment("collaborative", n_learners=2, means=[[0.2, 0.5, 0.8]])


class Counting:
    """Plays at random, and logs what it has counted."""

    leaves_out_arms = True

    def __init__(self, problem, streams):
        self.problem = problem
        self.stream = streams.agent
        self.lane = np.arange(streams.size)
        self.counts = np.zeros((problem.n_arms, streams.size), dtype=np.int64)
        self.total = np.zeros(streams.size)

    def act(self, t, context=None):
        scores = self.stream.uniforms(t, self.problem.n_arms)
        return (scores if self.problem.absent is None else scores - self.problem.absent(t)).argmax(axis=0)

    def update(self, t, action, feedback):
        self.counts[action, self.lane] += 1
        self.total += feedback.reward

    def log(self, t):
        return {"total": self.total, "counts": self.counts, "rate": 1 / t}


class Plain:
    def __init__(self, n_arms, rng):
        self.rng = rng
        self.counts = [0] * n_arms
        self.total = 0.0

    def select_arm(self):
        return int(self.rng.integers(len(self.counts)))

    def update(self, arm, reward):
        self.counts[arm] += 1
        self.total += reward

    def log(self, t):
        return {"total": self.total, "counts": self.counts}


class Learner:
    def __init__(self, view):
        self.plain = Plain(view.n_arms, view.rng)

    def act(self, t):
        return self.plain.select_arm()

    def update(self, t, arm, reward):
        self.plain.update(arm, reward)

    def send(self, t):
        return None

    def receive(self, t, sender, message):
        pass

    def log(self, t):
        return self.plain.log(t)


def simulate_rows(arms, player, **options):
    return simulate(arms, player, horizon=20, replications=5, checkpoints=[3, 20], **options).to_pandas()


def make_logging_agent(columns):
    """Return an agent whose log is this function of itself and the round."""
    return type("Logging", (Counting,), {"log": lambda self, t: columns(self, t)})


@pytest.mark.parametrize("player", [Counting, Plain])
@pytest.mark.parametrize("shuffle_arms", [False, True])
def test_agent_columns_hold_the_updated_state_in_environment_arm_order(player, shuffle_arms):
    rows = simulate_rows(COINS, player, extras="pulls", shuffle_arms=shuffle_arms)

    assert rows["total"].tolist() == rows["reward"].tolist()
    np.testing.assert_array_equal(np.stack(rows["counts"]), np.stack(rows["pulls"]))


def test_single_number_stands_for_all_replications():
    assert simulate_rows(COINS, Counting)["rate"].tolist() == [1 / 3, 1 / 20] * 5


@pytest.mark.parametrize("player", [Counting, Plain, Learner])
def test_agent_columns_are_logged_per_learner(player):
    rows = simulate_rows(TEAM, player, extras=("pulls", "learners"))

    assert rows["total"].tolist() == rows["reward"].tolist()
    np.testing.assert_array_equal(np.stack(rows["counts"]), np.stack(rows["pulls"]))


@pytest.mark.parametrize("player", [Counting, Learner])
def test_group_row_holds_the_mean_over_learners(player):
    rows = simulate_rows(TEAM, player, extras="pulls")

    assert rows["total"].tolist() == (rows["reward"] / 2).tolist()
    np.testing.assert_array_equal(np.stack(rows["counts"]), np.stack(rows["pulls"]) / 2)


def test_delayed_agent_logs_only_arrived_rewards():
    rows = simulate_rows(COINS.late(delay=5), Counting, extras="trace")

    assert [counts.sum() for counts in rows["counts"]] == [0, 15] * 5


def test_slate_agent_logs_all_positions():
    rows = simulate_rows(environment("several_arms", means=[0.2, 0.5, 0.8], n_places=2), Counting)

    assert [counts.sum() for counts in rows["counts"]] == [6, 40] * 5


def test_columns_are_nan_once_a_replication_has_answered():
    class Answering(Counting):
        def answer(self):
            return np.where(self.counts.sum(axis=0) > 3, 0, -1)

    assert simulate_rows(COINS, Answering)["total"].isna().tolist() == [False, True] * 5


def test_compiled_loop_stops_for_the_columns():
    from bandits.agents import UCB1

    class Widths(UCB1):
        def log(self, t):
            return {"played": self.pulls.sum(axis=0)}

    rows = SimulationJob(Cell(COINS, agent(Widths), 0, (5, 10, 50), 2), compiled=True).rows(0, 2)

    assert rows["played"].to_pylist() == [5, 10, 50] * 2
    assert rows.schema.field("played").metadata == {b"logged_by": b"agent"}


def test_other_agents_of_the_run_have_no_values():
    rows = simulate_rows(COINS, [Counting, "ucb1"])

    assert rows.groupby("agent", observed=True)["total"].count().to_dict() == {"counting": 10, "ucb1": 0}


@pytest.mark.parametrize(
    ("columns", "message"),
    [
        (lambda self, t: self.total, "must return its columns by name"),
        (lambda self, t: {"regret": self.total}, "reserved column name 'regret'"),
        (lambda self, t: {"optimal": self.total}, "reserved column name 'optimal'"),
        (lambda self, t: {"counts": self.counts.T}, r"'counts' int64 of shape \(5, 3\): expected numbers of shape"),
        (lambda self, t: {"phase": "first"}, "'phase' <U5 of shape"),
        (lambda self, t: {f"at_{t}": self.total}, "the same columns in every round"),
    ],
)
def test_wrong_columns_are_refused(columns, message):
    with pytest.raises(PlayError, match=message):
        simulate_rows(COINS, make_logging_agent(columns))


def test_log_that_returns_nothing_gets_a_warning():
    with pytest.warns(UserWarning, match=r"Logging.log\(t\) returns None"):
        assert "total" not in simulate_rows(COINS, make_logging_agent(lambda self, t: None))


@pytest.mark.parametrize("base", [Counting, Plain])
def test_method_log_for_messages_is_not_called(base):
    class Chatty(base):
        def log(self, message):
            raise AssertionError

    assert "total" not in simulate_rows(COINS, Chatty)


@pytest.mark.parametrize("base", [Counting, Plain])
def test_log_without_the_round_adds_its_columns(base):
    class Short(base):
        def log(self):
            return {"one": 1.0}

    class Misnamed(base):
        def log(self, round):
            return {"one": 1.0}

    assert set(simulate_rows(COINS, Short)["one"]) == {1.0}
    with pytest.raises(BadParameter, match=r"Misnamed.log\(round\) would never be called"):
        simulate_rows(COINS, Misnamed)
