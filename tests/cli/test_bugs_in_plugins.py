"""A bug in any kind of plug-in is reported with the user's file and line, and its traceback is kept or shown."""

import sys
from pathlib import Path
from typing import get_args

import pytest

from bandits.registry import Kind

MODULE = """\
def find_rate():
    return [0.1, 0.2][2]
"""
IMPORTS = "from bandits import *\nfrom my_rates import find_rate\n"
METHODS = "from bandits.neural.methods."
AGENT = """
@register_agent("mine")
class Mine:
    def __init__(self, n_arms): ...
    def update(self, arm, reward): ...
    def select_arm(self): return find_rate()

STUDY = Experiment(name="s", environments="bernoulli(means=[0.2, 0.7])", agents="mine", horizon=5, replications=2)
"""
ENVIRONMENT = """
@register_environment("mine")
class Mine:
    n_arms = 2
    def __init__(self, rng): ...
    def step(self, arm): return find_rate()

STUDY = Experiment(name="s", environments="mine", agents="uniform", horizon=5, replications=2)
"""


def declare(code, trial):
    return f"{code}\nSTUDY = NeuralExperiment(name='s', trials=[trial({trial})], replications=1)\n"


def declare_method(module, decorator, arguments, trial):
    name = decorator.partition("(")[0]
    return declare(f"{METHODS}{module} import {name}\n@{decorator}\ndef mine({arguments}): return find_rate()", trial)


def declare_trial(statement):
    return declare(f"@register_trial('mine')\nclass Mine:\n    def run(self, batch): {statement}", "'mine'")


SAMPLING = "'sample_pipeline', samples=4, fine=5, evaluations=2, judge=''"
DENOISER = (
    f"{METHODS}diffusion.denoisers import register_denoiser\n"
    "@register_denoiser(shape=(2,))\ndef toy(x, sigma): return x\n"
)
PLUGINS = {
    "agent": AGENT,
    "environment": ENVIRONMENT,
    "experiment": "find_rate()",
    "trial": declare_trial("find_rate()"),
    "recipe": declare_trial("batch.trained('mine')")
    + "from bandits.neural.training.declared import Declared\nfrom bandits.registry.decorators import register_recipe\n"
    + "register_recipe('mine', Declared({'steps': 2}, load=find_rate))",
    "listener": declare_trial("batch.log(1, 'loss', 0.5)")
    + "@register_listener('mine')\ndef listen(batch, step, metric, values): find_rate()",
    "sampler": declare_method(
        "diffusion.samplers",
        "register_sampler",
        "network, z, noise, *, calls",
        "'sample_mixture', method='mine', fine=5",
    ),
    "denoiser": declare_method(
        "diffusion.denoisers", "register_denoiser(shape=(2,))", "x, sigma", f"{SAMPLING}, model='mine'"
    ),
    "metric": DENOISER
    + declare_method("diffusion.denoisers", "register_metric", "samples", f"{SAMPLING}, model='toy', metric='mine'"),
    "restorer": declare_method(
        "diffusion.restorers",
        "register_restorer",
        "model, operator, y, noise, schedule, *, steps, **sampler",
        "'restore_mixture', method='mine'",
    ),
    "operator": declare_method(
        "diffusion.restorers", "register_operator", "images", "'restore_digits', operator='mine', training=0.0004"
    ),
    "reward": declare_method(
        "diffusion.noise_search.rewards",
        "register_reward",
        "images",
        "'noise_pipeline', model='tiny', reward='mine', prompt='abc', size=8, steps=2",
    ),
    "unlearner": declare_method(
        "unlearning.methods", "register_unlearner", "request, t", "'unlearning_poison', method='mine', training=2"
    ),
    "retrainer": declare_method(
        "peft.retrainers", "register_retrainer", "transformer, users, *, steps, lr", "'meta_lora_text', method='mine'"
    ),
    "tuner": declare(
        f"{METHODS}peft.tuners import Tuner, register_tuner\n"
        "@register_tuner\nclass Mine(Tuner):\n    def adapt(self, model): find_rate()",
        "'fine_tune', method='mine'",
    ),
}
QUICK = ("agent", "experiment", "trial")


@pytest.fixture(autouse=True)
def forget_the_module():
    yield
    sys.modules.pop("my_rates", None)


def run_study(bandits, study, *options, module=MODULE):
    Path("my_rates.py").write_text(module)
    Path("study.py").write_text(IMPORTS + study)
    return bandits("run", "study.py", "--out", "run", "--workers", 1, *options)


@pytest.mark.parametrize(
    "kind", [kind if kind in QUICK else pytest.param(kind, marks=pytest.mark.slow) for kind in get_args(Kind)]
)
def test_bug_names_its_line_and_has_a_traceback(bandits, kind):
    if "NeuralExperiment" in PLUGINS[kind]:
        pytest.importorskip("torch")
    if kind == "reward":
        pytest.importorskip("tiny_pipelines").save_pipeline(Path("tiny"))

    result = run_study(bandits, PLUGINS[kind])

    printed = " ".join((result.out + result.err).split())
    assert "IndexError: list index out of range (my_rates.py:2, in find_rate)" in printed
    if kind != "listener":  # the run goes on without the listener
        kept = "".join(path.read_text() for path in Path("run").glob("run.json")).replace("\\", "")
        assert 'study.py", line' in printed + kept


def test_bug_at_the_import_of_a_module_names_both_lines(bandits):
    result = run_study(bandits, AGENT, module=MODULE + "BEST = [][1]\n")

    assert result.code == 2
    assert "(my_rates.py:3, in <module>), called from line 2" in result.err


def test_variable_shows_the_traceback_of_a_command(bandits, monkeypatch):
    assert "Traceback" not in run_study(bandits, "1 / 0").err
    monkeypatch.setenv("BANDITS_TRACEBACK", "1")

    assert "in load_plugin" in run_study(bandits, "1 / 0").err


@pytest.mark.parametrize("backend", ["pool", pytest.param("ray", marks=pytest.mark.slow)])
def test_breakpoint_names_the_option_that_it_needs(bandits, backend):
    result = run_study(bandits, AGENT, "--backend", backend, module="def find_rate():\n    breakpoint()\n")

    assert result.code == 1
    assert "'bandits run --pdb' or step_through (my_rates.py:2, in find_rate)" in result.err
