"""The ``goal`` of a study decides which agent is the best by a user's own metric."""

from __future__ import annotations

from pathlib import Path

import pytest

from bandits import Experiment, agent, environment, load, run, simulate
from bandits.cli.tune_agents import state_goal
from bandits.errors import BadParameter, RunFolderError
from bandits.runs import resume
from bandits.scheduler import Settings

SERIAL = Settings("serial", debug=True)  # plays the classes below in this process


class Shop:
    n_arms = 2
    reward_range = (0, 1)
    leading_metric = "revenue"
    goal = "min"  # an attribute of the user, which means nothing to the engine

    def __init__(self, rng):
        self.rng = rng
        self.total = 0.0

    def step(self, arm):
        sold = self.rng.random() < (0.1, 0.9)[arm]
        self.total += 5 * sold
        return sold, 0.8 * (arm == 0)

    def log(self):
        return {"revenue": self.total}


class Offer:
    def __init__(self, n_arms, *, choice: int = 0):
        self.choice = choice

    def select_arm(self):
        return self.choice

    def update(self, arm, reward):
        pass


POOR, RICH = "offer(choice=0)", "offer(choice=1)"


def declare(goal):
    offers = [agent(Offer, choice=choice) for choice in (0, 1)]
    return Experiment(
        name="shop", environments=[environment(Shop)], agents=offers, horizon=30, replications=4, goal=goal
    )


def play(goal):
    study = declare(goal)
    return simulate(study.environments, study.agents, horizon=30, replications=4, goal=goal)


@pytest.mark.parametrize(("goal", "winner", "loser"), [("max", RICH, POOR), ({"revenue": "min"}, POOR, RICH)])
def test_every_ranking_follows_the_goal(goal, winner, loser):
    log = play(goal)

    assert log.best().set_index("agent")["share_best"][winner] == 1
    assert log.compare()["line"][0].startswith(f"{winner} is better than {loser}")
    assert log.table().to_pandas()["shop", "best"].to_dict() == {winner: True, loser: False}
    assert str(log).index(winner) < str(log).index(loser)
    assert log.pareto("regret").set_index("agent")["efficient"][POOR] == (winner == POOR)


def test_unstated_goal_prefers_less_and_warns():
    log = play(None)

    with pytest.warns(UserWarning, match="direction of revenue is not stated"):
        assert log.best()["share_best"].tolist() == [1, 0]
    assert log.best(goal="max")["share_best"].tolist() == [0, 1]


@pytest.mark.parametrize(
    ("goal", "message"),
    [("up", "must be 'min'"), ({"a": 1}, "must be 'min'"), ({"regret": "max"}, "always"), ("max", "have none")],
)
def test_invalid_goal_is_refused(goal, message):
    with pytest.raises(BadParameter, match=message):
        simulate(environment("bernoulli", means=[0.2, 0.6]), "uniform", horizon=2, replications=2, goal=goal)


@pytest.mark.slow
def test_tuning_follows_the_goal(tmp_path):
    with pytest.warns(UserWarning, match="direction of revenue"):
        log = run(declare(None), tmp_path / "run", tune=True, settings=SERIAL)
    assert log.agent_labels == [POOR]
    assert "states no goal" in str(log)

    assert run(declare("max"), tmp_path / "run", tune=True, settings=SERIAL).agent_labels == [RICH]


@pytest.mark.slow
def test_stored_goal_reaches_commands_and_the_report(bandits, tmp_path):
    run(declare("max"), tmp_path / "max", settings=SERIAL)
    resume(tmp_path / "max", SERIAL, replications=6)

    assert f"{RICH} won" in Path(bandits("report", "max").out.strip()).read_text(encoding="utf-8")
    for text in (bandits("compare", "max").out, bandits("export", "max", "--format", "latex").out):
        assert text.index("=1)") < text.index("=0)")
    assert "above 0: better" in load(tmp_path / "max").plot("difference").axes[0].get_ylabel()

    run(declare("min"), tmp_path / "min", settings=SERIAL)
    with pytest.raises(RunFolderError, match="goal of revenue"):
        load([tmp_path / "max", tmp_path / "min"])


@pytest.mark.slow
def test_tune_command_takes_a_goal(bandits):
    sizes = ("--agents", "ucb1", "--sweep", "ucb1.c=[0.1,50]", "--smoke", "--backend", "serial")

    answer = bandits("tune", "quickstart", *sizes, "--metric", "simple_regret", "--goal", "max", "--out", "worst")

    assert answer.code == 0, answer.err
    assert load("worst").agent_labels == ["ucb1(c=50)"]


def test_goal_of_the_command_joins_the_goals_of_the_study():
    expected = {"revenue": "max", "waste": "min"}

    assert state_goal(declare("max"), "waste", "min").goal == expected
    assert state_goal(declare({"waste": "min"}), None, "max").goal == expected
