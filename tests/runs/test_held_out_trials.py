"""Held-out tuning of neural trials: each method gets its own best setting for each task, on another seed."""

from __future__ import annotations

import math
import sys
from pathlib import Path

import pytest

from bandits import NeuralExperiment, load, register_trial, run, trial
from bandits.cli.agent_names import choose_trials
from bandits.errors import BadParameter, NotLogged
from bandits.neural.methods.diffusion.restorers import register_operator, register_restorer
from bandits.neural.methods.unlearning.methods import register_unlearner
from bandits.neural.trials.tuning_settings import group_settings
from bandits.registry import lookup
from bandits.runs import held_out_trials
from bandits.runs.held_out import Tuning
from bandits.runs.tracking import provenance
from bandits.runs.update import Request
from bandits.scheduler.progress import SilentProgress
from bandits.scheduler.settings import Settings
from bandits.store.run_folder import RunFolder
from bandits.store.run_notes import list_run_notes

pytest.importorskip("torch")

SERIAL = Settings("serial", debug=True)  # in this process: a worker would import torch for every run
RATES = [0.001, 0.01, 0.1, 1.0]
BEST_RATES = {"lora": 0.1, "full": 0.001}


class RateFit:
    """Scores 0 at the method's best rate times ``scale``, which the validation part puts ten times higher."""

    larger_is_better = ("score",)
    smaller_is_better = ("cost",)
    headline = ("score", "cost")
    task = ("scale",)
    pooled = ("network",)

    def __init__(self, *, method="lora", lr=0.01, scale=1.0, rank=4, network=0, part="test"):
        best = BEST_RATES[method] * scale * (10 if part == "validation" else 1)
        self.score = math.nan if lr > 5 else -abs(math.log10(lr / best))
        self.lr = lr

    def run(self, batch):
        if self.lr == 3:
            raise RuntimeError("the SVD does not converge")
        batch.log(1, "cost", self.lr)
        batch.log(1, "score", self.score + 0.01 * batch.noise("luck").uniform(1)[:, 0])


def declare(*trials, **fields):
    trials = trials or [trial("rate_fit", method=name).named(name) for name in BEST_RATES]
    return NeuralExperiment(name="study", trials=trials, replications=3, seed=5, **fields)


def read_chosen(log, *names):
    return [tuple(facts.parameters[name] for name in names) for facts in log.trials]


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(provenance, "engine_digest", lambda: provenance._engine_at_start)


@pytest.fixture(autouse=True, scope="module")
def registered_trial():
    register_trial("rate_fit")(RateFit)


def test_each_method_gets_its_best_rate_on_another_seed_and_keeps_its_title_and_role():
    study = declare(against=[trial("rate_fit", method="full")])

    log = run(study.sweep("*.lr", [*RATES, 10.0]), "out", tune=2, settings=SERIAL)

    assert read_chosen(log, "method", "lr") == [("lora", 0.1), ("full", 0.001)]
    assert [(facts.trial, facts.reference) for facts in log.trials] == [("lora", False), ("full", True)]
    assert {(facts.seed, facts.replications) for facts in load("out/tuning").trials} == {(str(5 + 2**63), 2)}
    assert list_run_notes(RunFolder("out"))[1::2] == [
        "  lora with lr=0.1: best of 5 settings",
        "  full with lr=0.001: best of 5 settings; lr at the edge of the sweep",
    ]


def test_setting_that_fails_or_diverges_ranks_last_and_is_named():
    log = run(declare().sweep("*.lr", [3, 0.01, 10.0]), "out", tune=1, settings=Settings("serial"))

    assert read_chosen(log, "lr") == [(0.01,), (0.01,)]
    failed, diverged = list_run_notes(RunFolder("out"))[2:4]
    assert failed.startswith("    ranked last: lr=3 failed in")
    assert "the SVD does not converge" in failed
    assert diverged == "    ranked last: lr=10 has no finite score"


def write_study(name, metric="loss", attributes=""):
    """Write a study whose method "wild" diverges, and whose best rate is 0.1 on the validation part only."""
    Path(f"{name}.py").write_text(f"""
from bandits import NeuralExperiment, register_trial, trial

@register_trial("{name}")
class Trial:
    {attributes}
    def __init__(self, *, method="tame", lr=0.5, part="test"):
        self.value = abs(lr - (1 if part == "test" else 0.1)) if method == "tame" else float("nan")

    def run(self, batch):
        batch.log(1, "{metric}", self.value)

trials = [trial("{name}", method=method) for method in ("tame", "wild")]
EXPERIMENT = NeuralExperiment(name="{name}", trials=trials, replications=3)
""")
    return "run", f"{name}.py", "--sweep", "*.lr=[1,0.1]", "--tune", 2, "--pdb", "--quiet", "--out", "out"


@pytest.mark.filterwarnings("ignore::bandits.errors.FailureWarning")
def test_options_combine_and_a_method_without_a_working_setting_fails_alone(bandits):
    result = bandits(*write_study("combined"), "--tune", "*.part=[validation]", "--seed", 1, "--seed=2")
    resumed = bandits("resume", "out", "--replications", 4, "--plugin", "combined.py", "--pdb", "--quiet")

    assert (result.code, resumed.code) == (1, 1), result.err + resumed.err
    assert "--seed takes one value, got 1 and 2: only 2 is used" in result.err
    assert "no setting of wild has a finite mean of loss" in result.err
    assert {(facts.parameters["part"], facts.replications) for facts in load("out/tuning").trials} == {
        ("validation", 2)
    }
    assert load("out").summary()["mean"].tolist() == [0.9]
    assert max(facts.replications for facts in load("out").trials) == 4
    assert "Failed: wild." in load("out").table().caption


@pytest.mark.parametrize(("attributes", "n_played"), [('headline = ("gap",)', 0), ("", 1)])
def test_metric_without_a_direction_is_refused_as_soon_as_it_is_known(bandits, attributes, n_played):
    result = bandits(*write_study(f"undirected_{n_played}", "gap", attributes))

    assert (result.code, "larger_is_better" in result.err) == (2, True)
    assert len(list(Path().glob("out/tuning/log/*"))) == n_played


@pytest.mark.parametrize(
    "options", ["--tune 3", "--sweep *.lr=[2,3]", "--model a --model=b", "--images train --images test"]
)
def test_repeated_option_that_cannot_be_combined_is_refused(bandits, options):
    flag = options.split()[0]

    result = bandits(*write_study(f"repeated_{flag[2:]}"), *options.split())

    assert (result.code, f"error: {flag} " in result.err, Path("out").exists()) == (2, True, False)


def test_tasks_and_unswept_parameters_are_tuned_apart_and_networks_together():
    trials = [trial("rate_fit", rank=rank, network=network) for rank in (2, 8) for network in (0, 1)]

    log = run(declare(*trials).sweep("*.scale", [0.1, 10.0]).sweep("*.lr", RATES), tune=1, settings=SERIAL)

    expected = [(rank, scale, n, lr) for rank in (2, 8) for scale, lr in [(0.1, 0.01), (10.0, 1.0)] for n in (0, 1)]
    assert read_chosen(log, "rank", "scale", "network", "lr") == expected


def test_declared_grid_is_tuned_without_a_sweep_and_unequal_tries_are_named():
    trials = [*(trial("rate_fit", lr=lr) for lr in RATES), trial("rate_fit", method="full")]

    log = run(declare(*trials), "out", tune=1, settings=SERIAL)

    assert read_chosen(log, "method", "lr") == [("lora", 0.1), ("full", 0.01)]
    note = list_run_notes(RunFolder("out"))[-1]
    assert note.startswith("Not tuned equally: lora had 4 tries, and full fewer")
    assert '--sweep "*.lr=[A,B,C]" --tune' in note


def test_tuning_instances_replace_a_parameter_during_the_tuning_only():
    log = run(declare().sweep("*.lr", RATES), tune={"*.part": ["validation"]}, settings=SERIAL)

    assert read_chosen(log, "lr", "part") == [(1.0, "test"), (0.01, "test")]


@pytest.mark.slow
def test_wider_sweep_keeps_the_stored_tuning(capsys):
    run(declare().sweep("*.lr", RATES[:2]), "out", tune=1, settings=SERIAL)

    log = run(declare().sweep("*.lr", RATES), "out", tune=1, settings=SERIAL)

    assert read_chosen(log, "lr") == [(0.1,), (0.001,)]
    messages = capsys.readouterr().err
    assert "tuning: kept 4 cells; 4 new" in messages
    assert "kept 1 cell; 1 stale" in messages


@pytest.mark.parametrize(
    ("rates", "tune", "error", "message"),
    [
        ([0.1], 2, BadParameter, "nothing to tune"),
        ([6.0, 7.0], 1, NotLogged, "no setting of lora has a finite mean of score"),
        (RATES, {"*.part": ["test"]}, BadParameter, "among the tuning instances and the reported ones"),
        (RATES, {"*.prat": ["validation"]}, BadParameter, "has the parameter 'prat'"),
    ],
)
def test_tuning_that_cannot_choose_is_refused(rates, tune, error, message):
    with pytest.raises(error, match=message):
        run(declare().sweep("*.lr", rates), tune=tune, settings=SERIAL)


def test_sweep_of_one_option_keeps_the_others_and_built_in_trials_tune_on_validation_images():
    trials = [trial("restore_digits", method="dps", options={"eta_d": noise}) for noise in (0.0, 1.0)]
    study = declare(*trials, trial("restore_digits", method="ddrm")).sweep("*.options.omega", [0.5, 2.0])

    groups = group_settings(study.trials)

    assert [[setting.trials[0].parameters["options"] for setting in settings] for settings in groups] == [
        [{"eta_d": 0.0, "omega": 0.5}, {"eta_d": 0.0, "omega": 2.0}],
        [{"eta_d": 1.0, "omega": 0.5}, {"eta_d": 1.0, "omega": 2.0}],
        [None],
    ]
    tuning = held_out_trials._declare_tuning(study, groups, Tuning(2))
    assert [spec.parameters["part"] for spec in tuning.trials] == ["validation"] * 4
    with pytest.raises(BadParameter, match="no method of this experiment has the option 'omgea'"):
        study.sweep("*.options.omgea", [1.0])


def advise_on_tuning(study):
    return held_out_trials._note_stored_tuning(study, Request(SERIAL, SilentProgress), "CMD").get("unequal_tuning")


def test_user_solver_beside_tuned_solvers_gets_the_sweep_that_tunes_both():
    @register_restorer
    def own_solver(model, operator, y, noise, schedule, *, omega=1.0):
        raise NotImplementedError

    study = lookup("experiment", "psld").target

    assert advise_on_tuning(study) is None
    advice = advise_on_tuning(choose_trials(study, ["+own_solver"]))
    assert "but not own_solver" in advice
    assert advice.endswith('To tune both: CMD --sweep "*.options.omega=[A,B,C]" --tune 4')


def test_advice_on_tuning_names_only_baselines_that_play():
    @register_restorer
    def own_solver(model, operator, y, noise, schedule, *, strength=1.0):
        raise NotImplementedError

    @register_operator(linear=False)
    def squares(images):
        return images**2

    methods = {"ddrm": {"eta": 1.0}, "dps": {"omega": 2.0}, "own_solver": {}}
    trials = [trial("restore_digits", method=name, operator="squares", options=methods[name]) for name in methods]

    advice = advise_on_tuning(declare(*trials))

    assert advice.startswith("Not tuned equally: dps had settings")
    assert advice.endswith('--sweep "*.options.omega=[A,B,C]" --sweep "*.options.strength=[A,B,C]" --tune 4')


def test_declared_grids_of_equal_size_are_an_equal_tuning():
    @register_restorer
    def own_solver(model, operator, y, noise, schedule, *, omega=1.0):
        raise NotImplementedError

    trials = [trial("restore_digits", method=m, options={"omega": w}) for m in ("dps", "own_solver") for w in (2, 3)]

    assert held_out_trials._note_unequal_tuning(group_settings(trials), "") == {}
    assert "dps had 2 tries" in held_out_trials._note_unequal_tuning(group_settings(trials[:3]), "")["unequal_tuning"]


def test_copy_of_a_baseline_is_called_untuned_and_ties_after_the_suggested_tuning(bandits, monkeypatch):
    @register_unlearner(grid=[{"weight": weight} for weight in (0.01, 0.03, 0.1, 0.3)])
    def twin(request, t, *, weight=0.1):
        return request.loss(request.kept) - weight * request.loss(request.forgotten)

    command = ["run", "unlearning", "--agents", "unlearning_linear(method=neg_grad_plus,training=10)"]
    command += ["--agents", "+twin", "--set", "*.steps=3", "--set", "*.training=10"]
    command += ["--replications", "3", "--pdb", "--quiet"]
    monkeypatch.setattr(sys, "argv", ["bandits", *command, "--out", "out"])

    untuned = bandits(*command, "--out", "out").out
    tuned = bandits(*command, "--tune", 1, "--out", "out").out

    assert "But the methods are not tuned equally" in untuned
    assert "neg_grad_plus had settings from an earlier tuning, but not twin. To tune both: bandits run" in untuned
    assert "--quiet --tune 4" in untuned
    assert tuned.count("best of 20 settings") == 2
    assert "tuned equally" not in tuned
    original, copy = (rows["mean"].tolist() for _, rows in load("out").summary().groupby("cell"))
    assert original == copy
