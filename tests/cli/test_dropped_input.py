"""Each thing that a user gives takes effect, or a message names it."""

from __future__ import annotations

from pathlib import Path

import pytest

from bandits import (
    Experiment,
    NeuralExperiment,
    agent,
    environment,
    register_agent,
    register_environment,
    register_trial,
    simulate,
    trial,
)
from bandits.cli.agent_names import choose_agents
from bandits.cli.experiments import apply_changes, declare_from_options, find_experiment
from bandits.cli.options import Changes
from bandits.errors import BadParameter
from bandits.runs.held_out import Tuning
from bandits.scheduler.settings import Settings

COINS = environment("bernoulli", means=[0.3, 0.6])
STUDY = Experiment(name="study", environments=[COINS], agents=["ucb1", "uniform"], horizon=40, replications=2)
SMALL = {"horizon": 20, "replications": 3}


def change(experiment=STUDY, **options):
    return apply_changes(experiment, Changes(**options), Settings())[0]


def list_labels(specs):
    return [spec.label for spec in specs]


def test_option_adds_to_the_extras_of_a_study():
    assert change(STUDY.replace(extras="pulls"), trace=True, pulls=True).extras == ("pulls", "trace")


def test_registered_name_means_that_agent_and_another_word_selects_by_value():
    study = STUDY.replace(agents=[agent("gossip", sticky="oracle"), agent("gossip", sticky="random")])

    assert choose_agents(study, ["oracle"]).agents == (agent("oracle"),)
    assert choose_agents(study, ["random"]).agents == study.agents[1:]


@pytest.mark.parametrize("value", [agent("ucb1", c=0.1), int, {"c": 0.1}, {"mistyped": 0.1}, 0.1])
def test_dict_of_agents_or_of_swept_values_is_refused(value):
    with pytest.raises(BadParameter, match=r"\.named\(title\)"):
        STUDY.replace(agents={"ucb1": value})
    with pytest.raises(BadParameter, match="give a list of values"):
        STUDY.sweep("ucb1.c", {1: value})


def test_merging_of_titled_agents_is_refused():
    titled = STUDY.replace(agents=[agent("ucb1", c=4).named("Bold"), agent("ucb1", c=0.5).named("Careful")])

    with pytest.raises(BadParameter, match="Bold and Careful would become one agent"):
        titled.override("ucb1.c", 3)


def test_trials_keep_their_titles_and_the_small_version_keeps_an_override():
    @register_trial("fit")
    class Fit:
        def __init__(self, *, rate=0.1, steps=100):
            pass

        def run(self, batch):
            pass

    trials = [trial("fit", rate=1).named("fast"), trial("fit").named("slow")]
    study = NeuralExperiment(name="fits", trials=trials, replications=2, smoke={"trials": [trial("fit", steps=2)]})

    assert study.replace(trials=trials[:1]).override("*.rate", 3).smoked().trials[0].given == {"steps": 2, "rate": 3}
    with pytest.raises(BadParameter, match="would become one trial"):
        study.override("fit.rate", 3)


def test_merging_of_an_added_agent_is_refused():
    with pytest.raises(BadParameter, match=r"ucb1\(c=9\) would become one"):
        change(agents=["+ucb1(c=9)"], sweep=["ucb1.c=[1,2]"])

    options = Changes(environment=[COINS.label], agents=["ucb1,ucb1(c=9)"], horizon=9, set_=["ucb1.c=1"])
    with pytest.raises(BadParameter, match=r"ucb1\(c=9\) would become one"):
        apply_changes(*declare_from_options(options), Settings())


def test_new_values_replace_a_sweep_without_a_warning():
    swept = STUDY.replace(agents=[agent("ucb1").named("UCB")]).sweep("ucb1.c", [1, 2])

    assert list_labels(change(swept, set_=["ucb1.c=3"]).agents) == ["UCB(c=3)"]


def test_agent_in_no_row_of_a_joint_sweep_is_refused():
    joint = STUDY.sweep("bernoulli.delay,ucb1.c", [(1, 2), (3, 8)])

    assert len(choose_agents(joint, ["ucb1(c=2)"]).cells()) == 1
    with pytest.raises(BadParameter, match=r"ucb1\(c=0.1\) plays nowhere"):
        choose_agents(joint, ["+ucb1(c=0.1)"]).cells()


def test_every_beside_checkpoints_is_refused_unless_it_is_given_later():
    listed = STUDY.replace(checkpoints=[7, 13])

    assert change(listed, every=20).cells()[0].checkpoints == (20, 40)
    assert listed.replace(every=20).replace(seed=1).cells()[0].checkpoints == (20, 40)
    assert change(listed, every=10, horizon=30).cells()[0].checkpoints == (10, 20, 30)
    assert listed.replace(every=20).replace(every=None).recorded_rounds == (7, 13, 40)
    with pytest.raises(BadParameter, match="every=20 would replace the checkpoints"):
        STUDY.shortened(checkpoints=[7, 13], every=20).cells()


def test_study_file_with_every_and_checkpoints_is_refused(tmp_path):
    fields = f'horizon = 40\ncheckpoints = [7]\nevery = 20\nagents = ["ucb1"]\nenvironments = ["{COINS.label}"]'
    (file := tmp_path / "study.toml").write_text(fields)

    with pytest.raises(BadParameter, match="every=20 would replace the checkpoints"):
        change(find_experiment(str(file)), horizon=30).cells()


def test_trace_of_fewer_rounds_gets_a_warning_only_if_the_study_has_the_checkpoints():
    assert len(change(trace=True, checkpoints=5).recorded_rounds) == 5
    with pytest.warns(UserWarning, match="--trace records only the 3 checkpoints"):
        change(STUDY.replace(checkpoints=[7, 13]), trace=True)
    with pytest.warns(UserWarning, match="the trace has every round"):
        change(trace=True, checkpoints=200, horizon=300)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"delay": "2", "set_": ["bernoulli.delay=20"]}, "--delay would replace the delay of .*delay=20"),
        ({"missing": 0.1, "environment": ["gaussian(means=[0,1],missing=0.5)"]}, "--missing would replace"),
        ({"set_": ["ucb1.c=1", "ucb1.c=2"]}, "--set ucb1.c=1 would be replaced by ucb1.c=2"),
        ({"set_": ["ucb1.c=1"], "sweep": ["bernoulli.delay,ucb1.c=[1,2]"]}, "--set ucb1.c=1 would be replaced"),
        ({"agents": ["moss,ucb1(c=1,c=2)"]}, "ucb1 is given c twice"),
    ],
)
def test_value_that_is_given_twice_is_refused(options, message):
    with pytest.raises(BadParameter, match=message):
        change(**options)


def test_delay_option_replaces_the_delay_of_a_study_without_a_warning():
    assert change(STUDY.override("bernoulli.delay", 20), delay="2").environments[0].given["delay"] == 2


def test_text_false_does_not_shuffle_except_in_a_stored_run():
    assert STUDY.replace(shuffle_arms="false").shuffle_arms is False
    assert [STUDY.replace(shuffle_arms=text).shuffle_arms for text in "01"] == [False, True]
    with pytest.raises(BadParameter, match="shuffle_arms must be True or False"):
        STUDY.replace(shuffle_arms="never")
    assert Experiment.from_json(STUDY.as_json() | {"shuffle_arms": "false"}).shuffle_arms is True


def test_parameter_goes_to_the_namesake_that_has_it():
    @register_agent("paper")
    class Agent:
        def __init__(self, n_arms, c=1.0, sigma=1.0):
            pass

        def select_arm(self):
            return 0

        def update(self, arm, reward):
            pass

    @register_environment("paper")
    class Environment:
        n_arms = 2

        def __init__(self, rng, gap=1.0, sigma=1.0):
            pass

        def step(self, arm):
            return 0.0

    study = STUDY.replace(agents=["paper"], environments=["paper"])

    joint = study.sweep("paper.c,paper.gap", [(1, 2), (1, 3)])
    assert [cell.label for cell in joint.cells()] == ["paper(c=1) on paper(gap=2)", "paper(c=1) on paper(gap=3)"]
    with pytest.raises(BadParameter, match="sigma names both"):
        study.override("paper.sigma", 2)


def test_agents_of_the_small_version_keep_sweeps_but_also_their_own_values():
    study = STUDY.replace(smoke={"agents": ["ucb1", "ucb1(c=9)"]})

    assert list_labels(study.sweep("ucb1.c", [0.5, 1]).smoked().agents) == ["ucb1(c=0.5)", "ucb1(c=1)", "ucb1(c=9)"]


def test_small_version_ignores_a_value_that_does_not_suit_its_agent():
    study = STUDY.replace(agents=["gossip(learner=ucb1)"], smoke={"agents": ["gossip(learner=uniform)"]})

    assert list_labels(study.sweep("gossip.learner.c", [1, 2]).smoked().agents) == ["gossip(learner=uniform)"]


def test_small_environment_keeps_overrides_and_the_sweeps_of_parameters_that_it_leaves_open():
    full, small = (environment("collaborative", n_learners=n, n_bandits=2, n_arms=n + 2) for n in (16, 4))
    study = STUDY.replace(environments=[full], smoke={"environments": [small]})

    assert study.sweep("collaborative.n_bandits", [2, 8]).smoked().environments == (small,)
    assert study.override("collaborative.n_learners", 20).smoked().environments == (small,)
    assert study.override("collaborative.n_bandits", 1).smoked().environments == (small.with_parameters(n_bandits=1),)
    assert [spec.given["loss"] for spec in study.sweep("collaborative.loss", [0.1, 0.2]).smoked().environments] == [
        0.1,
        0.2,
    ]


def test_left_out_agent_is_named_by_a_quiet_run_by_show_and_by_the_report(bandits):
    Path("study.toml").write_text(
        'horizon = 9\nagents = ["ucb1", "linucb"]\nenvironments = ["bernoulli(means=[0, 1])"]'
    )

    played = bandits("run", "study.toml", "--backend", "serial", "--out", "run", "--quiet", "--report")

    for text in (played.err, bandits("show", "run").out, Path("run/report.html").read_text(encoding="utf-8")):
        assert "left out on bernoulli(means=[0, 1]): linucb. Reason: " in " ".join(text.split())


def test_tuning_on_other_instances_loses_no_title():
    study = STUDY.replace(environments=[COINS.late(delay=1).named("first"), COINS.late(delay=2).named("second")])

    tuning = Tuning(instances={"bernoulli.delay": [5, 6]}).experiment_for(study.sweep("ucb1.c", [1, 2]))

    assert [spec.given["delay"] for spec in tuning.environments] == [5, 6]


def test_specification_selects_only_its_own_cells():
    agents = [agent("ucb1"), agent("ucb1", c=0.5), agent("moss").named("M")]
    log = simulate([COINS, "gaussian(means=[0,1])"], agents, **SMALL)

    assert [log.select([spec]).agent_labels for spec in agents] == [["ucb1"], ["ucb1(c=0.5)"], ["M"]]
    assert len(log.select(agents[1], [COINS]).cells) == 1
    with pytest.raises(BadParameter, match="no agent of this run"):
        log.select([agent("ucb1", c=7)])
    with pytest.raises(BadParameter, match="bound must be True, False or"):
        log.plot(bound="none")


def test_figure_against_an_inner_parameter_names_the_inner_agent():
    graph = environment("gaussian_side_observations", means=[0.5, 0.3, 0.1, 0.2], graph="cycle")
    learners = [agent("ucb1", c=0.5), agent("ucb1", c=4), agent("moss")]
    log = simulate(graph, [agent("each_observation", learner=inner) for inner in learners], **SMALL)

    assert "each_observation(learner=ucb1)" in log.table("agent.learner.c").to_markdown().replace("\\", "")
    assert "each_observation" in log.pivot("agent.learner.c").index.get_level_values("agent")


def test_analysis_names_a_lost_value_and_draws_each_kind(bandits):
    cycle = "gaussian_side_observations(means=[1,0.5,0.1,0.3],graph=cycle)"
    sizes = ["--horizon", 20, "--replications", 3, "--backend", "serial", "--pulls"]
    bandits("run", "--environment", cycle, "--agents", "ucb_n", *sizes, "--out", "run")

    assert "--at takes one value, got 5 and 10" in bandits("show", "run", "--at", 5, "--at", 10).err
    assert bandits("plot", "run", "--kind", "all", "--kind", "graph", "--at", 10, "--out", "all").code == 0
    assert {"regret.png", "distribution.png", "graph.png"} <= {file.name for file in Path("all").iterdir()}


def test_kind_that_cannot_be_drawn_beside_all_is_named(bandits):
    bandits(
        "run", "--environment", COINS.label, "--agents", "ucb1", "--horizon", 9, "--backend", "serial", "--out", "run"
    )

    answer = bandits("plot", "run", "--kind", "all", "--kind", "graph")

    assert answer.code == 0
    assert "graph: " in answer.out + answer.err
