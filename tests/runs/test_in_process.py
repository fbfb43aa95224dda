"""`simulate`: several agents and environments, shuffled arms, and progress display."""

from __future__ import annotations

import io
import sys
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest

from bandits import Experiment, agent, environment, register_agent, simulate
from bandits.errors import BadParameter
from bandits.simulation.job import SimulationJob
from bandits.text import progress_line

COINS = environment("bernoulli", means=[0.9, 0.8, 0.5])
GAUSSIAN = environment("gaussian", means=[0.3, 0.5], sd=0.5)
SIZE = {"horizon": 60, "replications": 30, "seed": 4}


def test_several_agents_and_environments_play_as_each_pair_does_alone():
    players = [agent("ucb1"), agent("uniform")]
    together = simulate([COINS, GAUSSIAN], players, **SIZE).to_pandas()
    alone = [simulate(world, player, **SIZE).to_pandas() for world in (COINS, GAUSSIAN) for player in players]
    pd.testing.assert_frame_equal(together, pd.concat(alone, ignore_index=True))


def test_agent_that_cannot_play_is_left_out_with_a_warning():
    with pytest.warns(UserWarning, match="left out on collaborative.*: linucb"):
        log = simulate(environment("collaborative"), [agent("linucb"), agent("isolated_ucb")], horizon=5)

    assert [cell.agent for cell in log.cells] == ["isolated_ucb"]


def test_agent_in_a_group_without_environments_is_refused():
    with pytest.raises(BadParameter, match="ucb1 plays nowhere"):
        simulate(COINS.in_group("coins"), [agent("ucb1").in_group("mistyped"), agent("uniform")], horizon=5)


def test_warning_about_the_plan_points_at_the_call_of_simulate():
    with pytest.warns(UserWarning, match="left out") as caught:
        simulate(COINS, [agent("linucb"), agent("uniform")], horizon=5)

    assert [warning.filename for warning in caught] == [__file__]


@pytest.fixture
def stuck():
    """An agent that never leaves its first arm."""

    @register_agent("stuck")
    class Stuck:
        def __init__(self, problem, streams):
            self.first = np.zeros(streams.size, dtype=np.int64)

        def act(self, t, context=None):
            return self.first

        def update(self, t, action, feedback):
            assert not action.any(), "the agent is updated in the shuffled numbering"

    return agent("stuck")


def test_shuffled_arms_expose_an_agent_stuck_at_the_best_arm(stuck):
    settings = {"horizon": 100, "replications": 3000, "checkpoints": 1, "extras": ["pulls"]}

    plain, shuffled = (simulate(COINS, stuck, **settings, shuffle_arms=on).to_pandas() for on in (False, True))

    assert not plain["regret"].any()
    shares = shuffled["regret"].round(6).value_counts(normalize=True)
    assert sorted(shares.index) == [0, 10, 40]  # 100 rounds of the gaps 0, 0.1 and 0.4
    assert shares.to_numpy() == pytest.approx(1 / 3, abs=4 * (2 / 9 / 3000) ** 0.5)

    plays = np.stack(shuffled["pulls"])
    assert plays @ [0, 0.1, 0.4] == pytest.approx(shuffled["regret"].to_numpy()), "the log has the environment's names"


def test_shuffling_is_batch_invariant_and_part_of_the_cell_key():
    study = Experiment(name="s", environments=[COINS], agents=[agent("ucb1")], shuffle_arms=True, **SIZE)
    (cell,) = study.cells()

    assert SimulationJob(cell, batch=7).run(0, 30).equals(SimulationJob(cell).run(0, 30).combine_chunks())
    assert cell.key != study.replace(shuffle_arms=False).cells()[0].key
    assert Experiment.from_json(study.as_json()).cells()[0].key == cell.key


def test_arms_with_different_noise_cannot_be_shuffled():
    uneven = environment("gaussian", means=[0, 1], sd=[1, 2])

    with pytest.raises(BadParameter, match=r"arms of gaussian.* cannot be shuffled.*noise"):
        simulate(uneven, agent("ucb1"), horizon=5, shuffle_arms=True)


def test_only_an_agent_without_any_regret_gets_a_remark(stuck):
    log = simulate(COINS, [stuck, agent("oracle"), agent("ucb1")], horizon=100)

    assert "No regret at all: stuck. " in repr(log)
    assert "No regret" not in repr(simulate(COINS, [stuck, agent("oracle")], horizon=100, shuffle_arms=True))


def test_notebook_progress_bar_is_shown_and_cleared(monkeypatch):
    shown: list[str] = []
    handle = SimpleNamespace(update=shown.append)
    display = SimpleNamespace(HTML=str, display=lambda text, display_id: shown.append(text) or handle)
    shell = SimpleNamespace(kernel=object())
    monkeypatch.setitem(sys.modules, "IPython", SimpleNamespace(get_ipython=lambda: shell, display=display))
    monkeypatch.setitem(sys.modules, "IPython.display", display)

    simulate(COINS, agent("ucb1"), horizon=20)

    assert not shown, "a short simulation needs no bar"

    monkeypatch.setattr(progress_line, "INITIAL_DELAY_S", 0)
    monkeypatch.setattr(progress_line, "REDRAW_INTERVAL_S", 0)
    simulate(COINS, [agent("ucb1"), agent("uniform")], horizon=20, checkpoints=2)
    assert "value=0.500" in " ".join(shown)
    assert "value=1.000" in shown[-2]
    assert "uniform on bernoulli" in shown[-2]
    assert shown[-1] == ""


@pytest.mark.parametrize("terminal", [True, False])
def test_progress_is_shown_only_on_a_terminal(monkeypatch, terminal):
    stream = io.StringIO()
    stream.isatty = lambda: terminal
    monkeypatch.setattr(sys, "stderr", stream)
    monkeypatch.setattr(progress_line, "INITIAL_DELAY_S", 0)
    monkeypatch.setattr(progress_line, "REDRAW_INTERVAL_S", 0)
    monkeypatch.setenv("TERM", "xterm")

    simulate(COINS, agent("ucb1"), horizon=20)

    assert ("100%" in stream.getvalue()) == terminal


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"environment": Experiment(name="x", environments=COINS, agents=agent("ucb1"), horizon=9, replications=2)},
         "'x' is an experiment: run it with bandits.run\\("),
        ({"environment": COINS, "agent": agent("ucb1")}, "horizon is required"),
        ({"environment": None, "horizon": 9}, r"environments must be declared with environment\(...\), got None"),
        ({"environment": COINS, "agent": agent("ucb1"), "horizon": 9, "checkpoints": None}, "checkpoints must be a"),
    ],
)  # fmt: skip  # cases in rows
def test_invalid_arguments_of_simulate_are_refused(arguments, message):
    with pytest.raises(BadParameter, match=message):
        simulate(**arguments)


def test_remark_on_zero_regret_has_a_check_for_arms_that_cannot_be_shuffled():
    class FirstArm:
        def select_arm(self):
            return 0

        def update(self, arm, reward):
            pass

    def play(means):
        return simulate(environment("gaussian", means=means, sd=[1, 2]), FirstArm, horizon=10, replications=2)

    assert "reorder the arms so that another arm is the best" in repr(play([1, 0]))
    assert play([0, 1]).summary()["regret"].item() == 10
