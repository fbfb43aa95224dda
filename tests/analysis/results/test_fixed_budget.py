"""On a declared fixed budget, errors decide. Without the declaration, a sentence says that its winner errs more."""

from pathlib import Path

import pytest

from bandits import Experiment, agent, environment, fixed_budget, load, simulate
from bandits.errors import BadParameter
from bandits.runs.held_out import Tuning, tune_and_run
from bandits.runs.update import Request
from bandits.scheduler.progress import SilentProgress
from bandits.scheduler.settings import Settings
from bandits.store.run_folder import RunFolder

PLUGIN = """
import bandits

@bandits.register_agent("hasty")
class Hasty:
    fixed_budget = True  # a bare attribute declares nothing

    def __init__(self, n_arms, arm=0):
        self.arm = arm

    def select_arm(self, t):
        return 1

    def update(self, arm, reward):
        pass

    @bandits.fixed_budget
    def answer(self):
        return self.arm
"""
STUDY = ("--environment", "gaussian(means=[0,1,0.3])", "--horizon", 31, "--replications", 30, "--out", "run", "--pdb")


def test_declared_budget_is_ranked_by_errors(bandits, plugin):
    table = bandits("run", "--plugin", plugin(PLUGIN), "--agents", "hasty,sequential_halving", *STUDY).out
    assert table.index("sequential_halving") < table.index("hasty")

    (pair,) = bandits("compare", "run", "--json").json["pairs"]
    assert (pair["agent"], pair["column"]) == ("sequential_halving", "wrong")
    (named,) = bandits("compare", "run", "--json", "--column", "samples").json["pairs"]
    assert named["agent"] == "hasty"
    assert "caveat" not in named
    assert load("run").compare()["column"].tolist() == ["wrong"]


def test_winner_that_errs_more_is_named_with_its_errors(bandits, plugin):
    undeclared = plugin(PLUGIN.replace("@bandits.fixed_budget", ""))
    bandits("run", "--plugin", undeclared, "--agents", "hasty,sequential_halving", *STUDY, "--until-separated")
    bandits("report", "run")
    clause = "but hasty errs more often: it is wrong in 100.0 %"

    sentences = [line for line in bandits("compare", "run").out.splitlines() if "hasty is better" in line]
    assert [clause in line for line in sentences] == [True, True]
    assert clause in Path("run/report.html").read_text("utf-8").partition("</header>")[0]


def test_agent_without_answers_does_not_win_by_errors(bandits, plugin):
    bandits("run", "--plugin", plugin(PLUGIN), "--agents", "hasty,hasty(arm=None)", *STUDY)
    (pair,) = bandits("compare", "run", "--json").json["pairs"]
    assert (pair["column"], pair["separated"]) == ("wrong", False)
    assert "hasty(arm=None) has 30 of 30 replications undecided" in pair["line"]
    assert "**" not in bandits("export", "run", "--table", "paper", "--format", "markdown").out


def test_undeclared_budget_gets_the_advice_to_rank_by_errors(bandits, plugin):
    undeclared = plugin(PLUGIN.replace("@bandits.fixed_budget", ""))
    bandits("run", "--plugin", undeclared, "--agents", "hasty,sequential_halving", *STUDY)

    assert "@fixed_budget" in bandits("compare", "run").err
    with pytest.warns(UserWarning, match='column="wrong".*@fixed_budget'):
        load("run").compare()


class Stopping:
    """Answers in a given round, except for a share of the replications."""

    def __init__(self, n_arms, rng, *, end=5, never=0.0):
        self.end = 99 if rng.random() < never else end + rng.integers(2)

    def select_arm(self):
        return 0

    def update(self, arm, reward):
        pass

    def answer(self, t):
        return 1 if t >= self.end else -1


def test_lower_bound_can_lose_but_neither_wins_nor_lets_a_slower_agent_win(tmp_path):
    players = [agent(Stopping, end=12).named("early"), agent(Stopping, end=25).named("late")]
    players.append(agent(Stopping, end=2, never=0.15).named("erratic"))
    sizes = {"horizon": 30, "replications": 40, "checkpoints": [20, 30]}
    log = simulate(environment("bernoulli", means=[0.2, 0.7]), players, **sizes)
    steady = log.select(["early", "late"])

    assert "undecided" not in steady.table(column="samples").to_latex()
    assert "early is better than late by at least" in steady.compare(20, column="samples")["line"][0]
    assert "| late | 20.00 † |" in steady.table(at=20, column="samples").to_markdown()
    assert steady.best(20, "samples")["chance_best_mean"].round(3).tolist() == [1, 0]
    assert log.best(column="samples")["chance_best_mean"].isna().all()
    assert "**" not in log.table(column="samples").to_markdown()

    settings = [agent(Stopping, end=12), agent(Stopping, end=2, never=0.15)]
    study = Experiment(name="a", environments=[environment("bernoulli", means=[0.2, 0.7])], agents=settings, **sizes)
    with pytest.raises(BadParameter, match="only a lower bound"):
        tune_and_run(study, Tuning(metric="samples"), tmp_path / "run", Request(Settings(debug=True), SilentProgress))


def test_older_run_of_built_in_agents_is_ranked_by_errors(bandits):
    bandits("run", "--agents", "fixed_budget,sequential_halving", *STUDY)
    folder = RunFolder.open("run")
    folder.write_cells(folder.cells().drop_columns(["fixed_budget", "warnings"]))
    assert bandits("compare", "run", "--json").json["pairs"][0]["column"] == "wrong"


def test_decorator_on_a_class_is_refused():
    with pytest.raises(BadParameter, match="def answer"):
        fixed_budget(type("Mine", (), {}))
