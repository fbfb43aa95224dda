"""Held-out tuning: each agent's setting is chosen on separate data, and the run reports on fresh data."""

from __future__ import annotations

from pathlib import Path

import pytest

from bandits import Experiment, agent, environment, load, run
from bandits.errors import BadParameter
from bandits.runs.held_out import _describe_choice, group_settings_by_agent
from bandits.runs.in_process import play_here
from bandits.runs.tracking import provenance
from bandits.scheduler.settings import Settings
from bandits.store.run_folder import RunFolder

SERIAL = Settings("serial")
QUIET = ("--quiet", "--backend", "serial")
ARMS = environment("bernoulli", n_arms=2, best=0.7, gap=0.4)
BASE = Experiment(
    name="study", environments=[ARMS], agents=[agent("ucb1"), agent("uniform")], horizon=200, replications=8
)
STUDY = BASE.sweep("ucb1.c", [500.0, 0.5, 50.0])
OPTIONS = ("run", "--environment", ARMS.label, "--agents", "ucb1,uniform", "--horizon", 200, "--replications", 8)


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(provenance, "engine_digest", lambda: provenance._engine_at_start)


def test_reported_run_uses_the_best_setting_and_another_seed():
    log = run(STUDY, "out", tune=5, settings=SERIAL)

    assert log.to_pandas().equals(play_here(BASE.override("ucb1.c", 0.5)).to_pandas())
    tuning = load("out/tuning")
    assert tuning.summary().sort_values("regret")["agent"].iloc[0] == "ucb1(c=0.5)"
    assert {(info.seed, info.replications) for info in tuning.cells} == {(str(2**63), 5)}


def test_output_names_each_choice_and_the_number_of_settings(bandits):
    result = bandits(*OPTIONS, "--sweep", "ucb1.c=[500,0.5,50]", "--tune", 5, "--out", "out", *QUIET)

    assert "by mean regret on 5 other replications of 1 environment" in result.out
    assert "ucb1(c=0.5): best of 3 settings; c at the edge of the sweep" in result.out
    assert "uniform: 1 setting, not tuned" in result.out


@pytest.mark.parametrize(("best", "edges"), [(0, ["learner.c"]), (1, []), (2, ["learner.c"])])
def test_edge_of_nested_sweep_is_found(best, edges):
    settings = [agent("each_observation", learner=agent("ucb1", c=c)) for c in (4, 16, 64)]

    assert _describe_choice(settings[best], settings)["at_edge"] == edges


def test_tune_without_a_value_is_refused(bandits):
    assert "--tune needs a number of replications" in bandits(*OPTIONS, "--tune", "--out", "out").err


def test_second_run_plays_only_the_new_setting(capsys):
    run(STUDY, "out", tune=True, settings=SERIAL)
    capsys.readouterr()

    run(BASE.sweep("ucb1.c", [500.0, 0.5, 50.0, 5000.0]), "out", tune=True, settings=SERIAL)

    assert capsys.readouterr().err.splitlines()[:2] == ["tuning: kept 3 cells; 1 new", "kept 2 cells"]


def test_later_untuned_run_drops_the_tuning_record():
    run(STUDY, "out", tune=2, settings=SERIAL)
    run(BASE, "out", settings=SERIAL)

    assert "tuning" not in RunFolder("out").facts()


def test_tuning_instances_are_separate_from_reported_instances(bandits):
    sweeps = ("--sweep", "ucb1.c=[0.5,50]", "--sweep", "bernoulli.n_arms=2..3")

    assert bandits(*OPTIONS, *sweeps, "--tune", "bernoulli.n_arms=4..6", "--out", "out", *QUIET).code == 0
    arms = [{info.environment_parameters["n_arms"] for info in load(run).cells} for run in ("out", "out/tuning")]
    assert arms == [{2, 3}, {4, 5, 6}]


@pytest.mark.parametrize(
    ("study", "tune", "message"),
    [
        (BASE, True, "nothing to tune"),
        (STUDY, {"bernoulli.gap": [0.3, 0.4]}, "among the tuning instances and the reported ones"),
        (STUDY, {"ucb1.c": [1.0]}, "ucb1 is an agent"),
        (STUDY, 0, "tune must be"),
        (BASE.replace(agents=[agent("track_and_stop")]).sweep("track_and_stop.delta", [0.1, 0.2]), 2, "best arm"),
    ],
)
def test_invalid_tuning_is_refused_before_anything_is_written(study, tune, message):
    with pytest.raises(BadParameter, match=message):
        run(study, "out", tune=tune, settings=SERIAL)
    assert not Path("out").exists()


def test_settings_that_play_different_environments_are_not_compared():
    with pytest.raises(BadParameter, match="no setting of ucb1 plays all"):
        run(BASE.sweep("bernoulli.gap, ucb1.c", [(0.1, 1.0), (0.2, 2.0)]), "out", tune=2, settings=SERIAL)


def test_titles_and_groups_tell_agents_apart():
    agents = [agent("ucb1").named("A"), agent("ucb1", tie="random").named("B"), agent("ucb1").in_group("g")]

    groups = group_settings_by_agent(BASE.replace(agents=agents).sweep("ucb1.c", [1, 2]))

    assert [[spec.label for spec in group] for group in groups][:2] == [["A(c=1)", "A(c=2)"], ["B(c=1)", "B(c=2)"]]
    assert len(groups) == 3


def test_tune_splits_the_budget_and_maximises_a_reward(bandits):
    Path("s.toml").write_text(f'horizon = 200\nenvironments = ["{ARMS.label}"]\nagents = ["ucb1"]')

    result = bandits(
        "tune", "s.toml", "--sweep", "ucb1.c=[50,0.5]", "--budget", 20, "--metric", "reward", "--json", *QUIET
    )

    tuning = result.json["tuning"]
    assert (tuning["replications"], tuning["agents"][0]["chosen"]) == (10, "ucb1(c=0.5)")


def test_failing_setting_prevents_a_choice(bandits, plugin):
    file = plugin(
        "import numpy as np\nfrom bandits import register_agent\n@register_agent('mine')\nclass Mine:\n"
        "    def __init__(self, problem, streams, *, arm: int = 0): self.action = np.full(streams.size, arm)\n"
        "    def act(self, t, context=None): return self.action\n"
        "    def update(self, t, action, feedback): pass\n"
    )
    options = (*OPTIONS, "--plugin", file, "--agents", "mine", "--tune", 2, "--out", "out", *QUIET)

    result = bandits(*options, "--sweep", "mine.arm=[0,7]")

    assert (result.code, "no setting is chosen" in result.err) == (1, True)
    assert "its tuning has not ended" in bandits("show", "out").err
    assert bandits(*options, "--sweep", "mine.arm=[0,1]").code == 0


@pytest.mark.slow
def test_tuning_on_the_reported_table_is_not_called_held_out(tmp_path):
    files = [tmp_path / "reported.csv", tmp_path / "other.csv"]
    for shift, file in enumerate(files):
        file.write_text("x,y\n" + "".join(f"{k / 7 + shift},{'uv'[k % 2]}\n" for k in range(40)))
    table = environment("classification", data=str(files[0]), label="y")
    study = Experiment(name="rows", environments=[table], agents=["ucb1(c=1)", "ucb1(c=2)"], horizon=20, replications=2)

    same_table = run(study, tmp_path / "same", tune=2, settings=SERIAL)
    other_table = run(study, tmp_path / "split", tune={"classification.data": [str(files[1])]}, settings=SERIAL)

    assert "Not held out" in repr(same_table)
    assert "Not held out" not in repr(other_table)
