"""Experiments from options alone, and from TOML files."""

from __future__ import annotations

from dataclasses import fields
from pathlib import Path

import pytest

from bandits import Experiment, agent, environment, load, simulate
from bandits.simulation.declaring.study_file import read_study
from bandits.simulation.declaring.values import read_call

COINS = environment("bernoulli", means=[0.3, 0.6])
TYPED = ("run", "--environment", "bernoulli(means=[0.3,0.6])", "--agents", "ucb1(c=1),uniform", "--horizon", 40)
START = 'horizon = 40\nenvironments = ["bernoulli(means=[0.3, 0.6])"]\n'
AGENTS = START + 'agents = ["ucb1"]\n'


def study(text: str, folder: Path = Path()) -> Path:
    (path := folder / "my study.toml").write_text(text)
    return path


def test_options_a_file_and_python_give_the_same_numbers(bandits):
    bandits(*TYPED, "--out", "options")
    bandits("run", study(START + 'agents = [{name = "ucb1", c = 1}, "uniform"]'), "--out", "file")
    expected = simulate(COINS, [agent("ucb1", c=1), agent("uniform")], horizon=40).summary()[["agent", "regret"]]
    for folder in ("options", "file"):
        assert load(folder).summary()[["agent", "regret"]].values.tolist() == expected.values.tolist()


def test_other_options_change_both(bandits):
    bandits(*TYPED, "--smoke", "--sweep", "ucb1.c=[1,2]", "--out", "options")
    bandits("run", study(AGENTS), "--smoke", "--sweep", "ucb1.c=[1,2]", "--agents", "+uniform", "--out", "file")
    for folder in ("options", "file"):
        rows = load(folder).to_pandas()
        assert (rows.t.max(), rows.replication.nunique(), rows.agent.nunique()) == (2, 8, 3)


def test_environment_selects_from_an_experiment_or_replaces(bandits):
    small = ("run", "quickstart", "--agents", "uniform", "--horizon", 5, "--replications", 2)
    bandits(*small, "--environment", "gaussian,bernoulli(means=[0.3,0.6])", "--out", "r")
    labels = set(load("r").summary().environment)
    assert labels == {"gaussian(means=[0.1, 0.15, ..., 0.6], sd=0.5)", "bernoulli(means=[0.3, 0.6])"}


def test_a_file_has_all_that_an_experiment_has(tmp_path):
    text = """
        name = "all"
        summary = "Everything"
        horizon = 100
        replications = 10
        seed = 3
        checkpoints = [10, 50]
        every = 20
        extras = ["pulls"]
        shuffle_arms = true
        block = 5
        release = "0.5.0"
        tied = [[{"ucb1.c" = 1.0, "bernoulli.delay" = 0}]]
        smoke = {horizon = 9, agents = ["uniform"]}
        agents = ["ucb1", "gossip(learner=ucb1(c=1))", {name = "gossip", learner = {name = "ucb1", c = 2}}]
        [[environments]]
        name = "bernoulli"
        title = "coins"
        means = [0.3, 0.6]
    """
    expected = {
        "name": "all", "summary": "Everything", "horizon": 100, "replications": 10, "seed": 3, "checkpoints": (10, 50),
        "every": 20, "extras": ("pulls",), "shuffle_arms": True, "block": 5, "environments": [COINS.named("coins")],
        "tied": [[{"ucb1.c": 1.0, "bernoulli.delay": 0}]], "smoke": {"horizon": 9, "agents": [agent("uniform")]},
        "agents": [agent("ucb1"), *(agent("gossip", learner=agent("ucb1", c=c)) for c in (1, 2))],
        "release": "0.5.0",
    }  # fmt: skip
    assert expected.keys() == {field.name for field in fields(Experiment)} - {"figures"}, "a file has no code"
    assert read_study(study(text, tmp_path)) == Experiment(**expected)


def test_sweeps_may_be_joint_and_may_give_what_is_required(tmp_path):
    text = """
        horizon = 9
        environments = "bernoulli"
        agents = "ucb1"
        [sweep]
        bernoulli.means = [[0.1, 0.2], [0.3, 0.4]]
        "ucb1.c, bernoulli.delay" = [[1, 2], [3, 4]]
    """
    cells = read_study(study(text, tmp_path)).cells()
    found = {(c.environment.given["means"][0], c.agent.given["c"], c.environment.given["delay"]) for c in cells}
    assert found == {(0.1, 1, 2), (0.1, 3, 4), (0.3, 1, 2), (0.3, 3, 4)}


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("# horizn\n\nhorizn = 4\n" + AGENTS, "line 3: unknown key 'horizn'. Did you mean 'horizon'?"),
        ('summary = """\nseeed = 1\n"""\nseeed = 1\n' + AGENTS, "line 4: unknown key 'seeed'"),
        (AGENTS + "seed = -1", "line 4: seed must be a whole number"),
        (AGENTS + 'shuffle_arms = "no"', "line 4: shuffle_arms must be true or false, got 'no'"),
        (AGENTS + "checkpoints = [\n1,\n50]", "line 4: checkpoints must lie in 1..40"),
        (AGENTS + "tied = 3", "line 4: tied must be"),
        (AGENTS + "smoke = true", "line 4: smoke must be a table"),
        (AGENTS + "[smoke]\nhorizon = 0", "line 5: horizon must be"),
        (AGENTS + "[smoke]\nrounds = 2", "line 5: unknown key 'rounds'"),
        (AGENTS + "[sweep]\nucb1.c = [1]\nucb1.d = [2]", "line 6: agent 'ucb1' has no parameter 'd'"),
        (AGENTS + 'plugin = "mine.py"', "line 4: unknown key 'plugin'"),
        (START + 'agents = [\n"ucb1",\n"ubc1",\n"imed"]', "line 5: no agent is registered as 'ubc1'"),
        (START + '[[agents]]\nname = "ucb1"\nc = 1\n[[agents]]\nname = "ucb1"\ncc = 1\nc = 2', "line 8: agent 'ucb1'"),
        (START + '[[agents]]\nname = "ucb1"\n\nc = "x"', "line 6: agent 'ucb1': c must be a number"),
        (START + '[[agents]]\nname = "ucb1"\nseed = 1', "move it above all tables"),
        (START + "[[agents]]\nc = 1", "line 3: an agent needs a name"),
        (START + "agents = []", "line 3: agents is empty"),
        (START + "agents = [\"ucb1(c=open('made', 'w'))\"]", "line 3: agent 'ucb1': c must be a number"),
        (START, "has no agents"),
        (START + "agents = [ucb1]", "not valid TOML: Invalid value (at line 3"),
    ],
)
def test_a_mistake_in_a_file_is_named_with_its_line(bandits, text, said):
    answer = bandits("run", study(text))
    assert (answer.code, answer.err.count("\n")) == (2, 1)
    assert said in answer.err
    assert [path.name for path in Path().iterdir()] == ["my study.toml"]


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (("run",), "name an experiment or a file"),
        (TYPED[:5], "--horizon is missing: add options such as --horizon 1000"),
        ((*TYPED, "--environment", "bernoulli(0.3)"), "an environment needs the form bernoulli(means="),
        (("run", "absent.toml"), "cannot read absent.toml"),
    ],
)
def test_what_is_missing_is_named(bandits, words, said):
    answer = bandits(*words)
    assert answer.code == 2
    assert said in answer.err


def test_text_has_the_words_of_json():
    assert read_call("x(a=true, b=null, c=[one, 2, false])") == ("x", {"a": True, "b": None, "c": ["one", 2, False]})
