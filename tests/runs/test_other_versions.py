"""A run goes on after an update: cell by cell, with the parameters that it was declared with."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pyarrow as pa
import pytest

from bandits import Experiment, agent, environment
from bandits.analysis.results.cells import contradictions
from bandits.runs import reopen
from bandits.simulation.specs import are_equal_declarations

STUDY = """
import numpy as np
from bandits import Experiment, agent, environment, register_agent

class Steady:
    def __init__(self, problem, streams, *, arm: int = 0):
        self.b, self.arm = streams.size, arm
    def act(self, t, context=None): return np.full(self.b, self.arm, dtype=np.int64)
    def update(self, t, action, feedback): pass

@register_agent("one")
class One(Steady): pass

@register_agent("two")
class Two(Steady): pass

E = Experiment(name="study", environments=[environment("bernoulli", means=[0.9, 0.4])],
               agents=[agent("one"), agent("two", arm=1)], horizon=10, replications=4)
"""
QUIET = ("--quiet", "--backend", "serial")


@pytest.fixture
def study(bandits, plugin) -> Path:
    """The file of a run that has been played."""
    path = plugin(STUDY, "study.py")
    assert bandits("run", path, "--out", "run", *QUIET).code == 0
    return path


def edit(path: Path, old: str, new: str) -> None:
    """Replace what stands in the file once."""
    text = path.read_text()
    assert text.count(old) == 1
    path.write_text(text.replace(old, new))


def edit_facts(change) -> None:
    """Change run.json, without its checksum."""
    facts = json.loads(Path("run/run.json").read_text())
    del facts["crc32"]
    change(facts)
    Path("run/run.json").write_text(json.dumps(facts))


def regrets(bandits) -> dict[str, tuple[int, float]]:
    """Replications and mean regret of each agent."""
    return {row["agent"]: (row["replications"], row["regret"]) for row in bandits("show", "run", "--json").json}


def forget_defaults(facts) -> None:
    """As version 0.1.0 wrote it."""
    for spec in (*facts["experiment"]["agents"], *facts["experiment"]["environments"]):
        del spec["defaults"]


@pytest.mark.parametrize("written", [lambda facts: None, forget_defaults], ids=["now", "0.1.0"])
def test_a_run_keeps_the_defaults_that_it_was_declared_with(bandits, study, written):
    edit_facts(written)
    edit(study, "arm: int = 0", "arm: int = 1, new: float = 2.0")
    assert bandits("resume", "run", "--replications", 8, *QUIET).code == 0
    assert regrets(bandits) == {"one": (8, 0.0), "two(arm=1)": (8, pytest.approx(5.0))}  # 10 rounds, 0.5 each
    assert bandits("verify", "run").code == 0


@pytest.mark.parametrize(
    ("old", "new", "why"),
    [
        ('@register_agent("two")', '@register_agent("two", version=2)', "has changed"),
        ("class Two(Steady): pass", "class Two(Steady):\n    def __init__(self, p, s): pass", "'arm'"),
        ('@register_agent("two")', "", "'two'"),
    ],
    ids=["plays otherwise", "lost a parameter", "is gone"],
)
def test_a_cell_that_cannot_go_on_leaves_the_others_alone(bandits, study, old, new, why):
    edit(study, old, new)
    reply = bandits("resume", "run", "--replications", 8, *QUIET)
    assert reply.code == 1
    assert re.search(r"two\(arm=1\) on .* 4-7", reply.err)
    assert why in reply.err
    assert regrets(bandits) == {"one": (8, 0.0), "two(arm=1)": (4, pytest.approx(5.0))}
    verified = bandits("verify", "run", "--json")
    assert verified.code == 1
    assert {row["label"].split("(")[0]: row["ok"] for row in verified.json} == {"two": False, "one on bernoulli": True}
    again = bandits("resume", "run", *QUIET)
    assert again.code == 2
    assert why in again.err


def test_a_cell_that_plays_otherwise_names_the_version_that_can_go_on(bandits, study):
    edit_facts(lambda facts: facts["versions"].update(bandits="0.1.0"))
    edit(
        study,
        "class Two(Steady): pass",
        "class Two(Steady):\n    def act(self, t, context=None): return np.zeros(self.b, int)",
    )
    reply = bandits("resume", "run", "--replications", 8, *QUIET)
    assert reply.code == 1
    assert "bandits 0.1.0" in reply.err
    assert "bandits 0.1.0" in bandits("verify", "run").out


def test_parameters_in_another_order_are_the_same_and_other_values_are_not():
    def cells(parameters):
        return pa.Table.from_pylist([{"cell": "c", "agent_parameters": parameters}])

    recorded = cells('{"a": 1, "b": 2}')
    assert contradictions(recorded, cells('{"b": 2, "a": 1}'), same_code=True) == {"c": []}
    for changed in ('{"b": 1, "a": 2}', "no JSON"):
        assert contradictions(cells(changed), recorded, same_code=True)["c"]


def test_a_declaration_that_says_more_than_this_version_knows_is_refused(bandits, study):
    edit_facts(lambda facts: facts["experiment"].update(opponents=3) or facts["versions"].update(bandits="7.1.0"))
    reply = bandits("resume", "run")
    assert reply.code == 2
    assert "bandits 7.1.0" in reply.err
    assert "'opponents'" in reply.err
    assert bandits("show", "run").code == 0


def test_what_else_a_newer_version_has_said_of_a_run_is_kept(bandits, study):
    edit_facts(lambda facts: facts.update(mood="good"))
    assert bandits("resume", "run", "--replications", 8, *QUIET).code == 0
    assert reopen("run")[1]["mood"] == "good"


def test_an_unchanged_plug_in_plays_nothing_again(bandits, study, monkeypatch):
    monkeypatch.delattr("bandits.runs.staleness._replay")
    assert bandits("resume", "run", "--replications", 8, *QUIET).code == 0


def test_after_one_look_at_every_cell_the_code_is_known(bandits, study, monkeypatch):
    """Version 0.1.0 said of no plug-in which code it was."""
    monkeypatch.setattr("bandits.runs.provenance.definitions", list)
    edit_facts(lambda facts: facts.update(code=["unknown"]))
    assert bandits("resume", "run", "--replications", 8, *QUIET).code == 0
    assert len(reopen("run")[1]["code"]) == 1
    assert reopen("run")[1]["code"] != ["unknown"]


def test_a_declaration_is_recognised_in_the_form_of_version_0_1_0():
    """So `bandits tune` goes on with its search, and a report knows the command of its run."""
    now = Experiment(name="a", environments=environment("bernoulli"), agents=agent("ucb1"), horizon=9, replications=1)
    then = now.as_json()
    forget_defaults({"experiment": then})
    assert are_equal_declarations(now.as_json(), then)
    then["agents"][0]["defaults"] = {"c": 3.0}
    assert not are_equal_declarations(now.as_json(), then)
