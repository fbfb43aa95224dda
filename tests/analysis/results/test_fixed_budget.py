"""On a declared fixed budget, errors decide. Without the declaration, a sentence says that its winner errs more."""

from pathlib import Path

import pytest

from bandits import fixed_budget, load
from bandits.errors import BadParameter
from bandits.io.store.run_folder import RunFolder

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
    with pytest.warns(UserWarning, match='on a fixed budget, column="wrong"'):
        assert load("run").compare()["column"].tolist() == ["regret"]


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
    assert bandits("compare", "run", "--json").json["pairs"][0]["column"] == "samples"
    assert "answers less often: in 0.0 % against 100.0 %" in bandits("compare", "run", "--column", "wrong").out


def test_older_run_of_built_in_agents_is_ranked_by_errors(bandits):
    bandits("run", "--agents", "fixed_budget,sequential_halving", *STUDY)
    folder = RunFolder.open("run")
    folder.write_cells(folder.cells().drop_columns(["fixed_budget", "warnings"]))
    assert bandits("compare", "run", "--json").json["pairs"][0]["column"] == "wrong"


def test_decorator_on_a_class_is_refused():
    with pytest.raises(BadParameter, match="def answer"):
        fixed_budget(type("Mine", (), {}))
