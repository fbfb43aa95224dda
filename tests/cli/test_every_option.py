"""Every option of ``run`` and of the analysis commands changes the plan or the output, or gets a message."""

from __future__ import annotations

import re
import shlex
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
from typer.core import TyperOption

from bandits import Experiment, agent, environment, load
from bandits.cli import _build_parser
from bandits.runs import study as study_module
from bandits.scheduler.settings import Settings

pytestmark = pytest.mark.filterwarnings("default::UserWarning")

STUDY_FILE = """
horizon = 40
replications = 4
extras = ["pulls"]
environments = ["bernoulli(means=[0.1, 0.9])", "gaussian(means=[0, 1])"]
agents = ["ucb1", "uniform"]
"""
COINS = environment("bernoulli", means=[0.1, 0.9])
STUDY = Experiment(
    name="study",
    environments=[COINS, environment("gaussian", means=[0, 1])],
    agents=[agent("ucb1"), agent("uniform")],
    horizon=40,
    replications=4,
    extras="pulls",
)


def delay(**arrivals):
    return STUDY.replace(environments=[spec.late(**arrivals) for spec in STUDY.environments])


# For each option of `run`: its value with the options that it needs, and its twin in Python.
RUN = {
    "--environment": ("bernoulli", lambda: STUDY.replace(environments=[COINS])),
    "--agents": ("+moss", lambda: STUDY.replace(agents=[*STUDY.agents, agent("moss")])),
    "--horizon": ("30", lambda: STUDY.replace(horizon=30)),
    "--replications": ("3", lambda: STUDY.replace(replications=3)),
    "--seed": ("7", lambda: STUDY.replace(seed=7)),
    "--set": ("ucb1.c=.5", lambda: STUDY.override("ucb1.c", 0.5)),
    "--sweep": ("ucb1.c=[.5,1,]", lambda: STUDY.sweep("ucb1.c", [0.5, 1])),
    "--shuffle-arms": ("", lambda: STUDY.replace(shuffle_arms=True)),
    "--release": ("0.19.0", lambda: STUDY.replace(release="0.19.0")),
    "--smoke": ("", STUDY.smoked),
    "--checkpoints": ("5", lambda: STUDY.replace(checkpoints=5)),
    "--every": ("7", lambda: STUDY.replace(every=7)),
    "--trace": ("", lambda: STUDY.replace(extras=("pulls", "trace"))),
    "--pulls": ("| --set ucb1.c=2", None),
    "--per-learner": ("", None),
    "--log": ("summary | --replications 1000", lambda: STUDY.replace(replications=1000).summarised()),
    "--delay": ("3", lambda: delay(delay=3)),
    "--batch-every": ("3", lambda: delay(batch_every=3)),
    "--missing": ("20%", lambda: delay(missing=0.2)),
    "--window": ("3 | --environment bernoulli --delay 5", None),
    "--tune": ("2 | --sweep ucb1.c=[1,2]", None),
    "--plugin": ("mine.py", None),
    "--out": ("elsewhere", None),
    "--report": ("", None),
    "--json": ("", None),
    "--quiet": ("", None),
    "--verbose": ("", None),
    "--until-separated": ("| --dry-run", None),
    "--max-replications": ("8", None),
    "--alpha": ("0.1", None),
    "--margin": ("1", None),
    "--backend": ("pool", None),
    "--workers": ("1", None),
    "--ray-address": ("auto | --backend serial", None),
    "--part": ("1/2", None),
    "--batch": ("2", None),
    "--task-timeout": ("60", None),
    "--dry-run": ("", None),
    "--rerun": ("ucb1", None),
    "--pdb": ("", None),
    "--full": ("", None),
    "--model": ("folder", None),
    "--images": ("folder", None),
    "--text": ("folder", None),
    "--keep": ("1", None),
    "--device": ("cpu", None),
    "--gpus-per-job": ("1", None),
    "--determinism": ("strict", None),
    "--tf32": ("", None),
}
SELECTION = {
    "--agents": "uniform,ucb1(c=1)",
    "--environment": "sd=1",
    "--over": "sd",
    "--skip-damaged": "",
    "--verbose": "",
}
ANALYSIS = {
    "show": SELECTION
    | {
        "--at": "10",
        "--column": "reward",
        "--against": "agent.c",
        "--best": "regret | --against agent.c",
        "--for-each": "c",
        "--judge": "lpips | --against agent.c",
        "--json": "",
    },
    "compare": SELECTION
    | {"--at": "10", "--column": "reward", "--reference": "uniform", "--alpha": "0.5", "--all": "", "--json": ""},
    "export": SELECTION
    | {
        "--format": "json",
        "--table": "slope",
        "--at": "10",
        "--column": "reward",
        "--out": "table.csv",
        "--against": "agent.c",
        "--label": "agent.c=C | --table curves --against agent.c",
        "--math": "| --table paper --format latex --label uniform=$u$",
        "--band": "sd | --table paper",
    },
    "plot": SELECTION
    | {
        "--kind": "distribution",
        "--out": "figure.svg",
        "--log-axes": "xy",
        "--band": "sd",
        "--at": "10 | --kind regret --kind distribution",
        "--reference": "uniform | --kind difference",
        "--against": "agent.c",
        "--column": "reward",
        "--style": "publication",
        "--width": "120mm",
        "--label": "uniform=U",
        "--math": "| --label uniform=$u$",
        "--no-bound": "",
        "--all-bounds": "| --no-bound",
        "--xlabel": "x",
        "--ylabel": "y",
        "--xlim": "2,9",
        "--ylim": "2,9",
        "--share": "y",
        "--colour": "uniform=red",
        "--panels-per-row": "1",
    },
    "report": {name: SELECTION[name] for name in ("--over", "--skip-damaged", "--verbose")},
}


@pytest.mark.parametrize("command", ["run", *ANALYSIS])
def test_tables_list_every_option(command):
    parameters = _build_parser(command).commands[command].params
    flags = {option.opts[0] for option in parameters if isinstance(option, TyperOption)}

    assert flags == set(ANALYSIS.get(command, RUN))


def split_row(flag, text):
    """Return the words of an option, and those behind the bar, which both commands have."""
    value, _, context = text.partition("|")
    return [flag, *shlex.split(value)], shlex.split(context)


def is_named(flag, answer):
    """Return whether a warning or an error names an option."""
    return bool(re.search(rf"^(error|warning): .*\b{flag[2:]}\b", answer.err, re.MULTILINE))


@pytest.mark.parametrize("flag", [f if RUN[f][1] else pytest.param(f, marks=pytest.mark.slow) for f in RUN])
def test_option_of_run_takes_effect_or_gets_a_message(flag, bandits, plugin, monkeypatch):
    plugin(STUDY_FILE.replace("pulls", "trace") if flag == "--pulls" else STUDY_FILE, "study.toml")
    plugin("print('loaded')")
    requests = []
    run_study = study_module.run_study

    def play_serially(experiment, tuning, out, request, *others):
        requests.append((experiment.as_json(), tuning, out, request.settings, request.batch, request.rerun))
        requests.append([cell.key for cell in experiment.cells()])
        return run_study(experiment, tuning, out, replace(request, settings=Settings("serial")), *others)

    def observe(*words):
        requests.clear()
        answer = bandits("run", "study.toml", "--out", "run", *words)
        requests.append(any(Path("run").rglob("*.html")))
        shutil.rmtree("run", ignore_errors=True)
        return answer, [*requests, answer.out[:1], bool(answer.err), "bandits." in answer.err, "loaded" in answer.err]

    monkeypatch.setattr(study_module, "run_study", play_serially)
    words, context = split_row(flag, RUN[flag][0])
    plain, before = observe(*context)
    answer, after = observe(*context, *words)

    assert plain.code == 0, plain.err
    assert is_named(flag, answer) or (answer.code == 0 and after != before), answer.err
    if twin := RUN[flag][1]:
        assert after[:2] == [(twin().as_json(), *after[0][1:]), [cell.key for cell in twin().cells()]]


@pytest.fixture(scope="module")
def stored_run(shared):
    with shared() as here:
        sweeps = ["--sweep", "gaussian.sd=[1,2]", "--sweep", "ucb1.c=1..7"]
        sizes = ["--horizon", 40, "--every", 2, "--replications", 4, "--backend", "serial", "--out", "run"]
        here.bandits("run", "--environment", "gaussian(means=[0,1])", "--agents", "ucb1,uniform", *sweeps, *sizes)
    assert len(load(here.path / "run").cells) == 16
    return here.path / "run"


@pytest.mark.parametrize(
    ("command", "flag"),
    [
        pytest.param(command, flag, marks=[pytest.mark.slow] if command in ("plot", "report") else [])
        for command, options in ANALYSIS.items()
        for flag in options
    ],
)
def test_option_of_an_analysis_takes_effect_or_gets_a_message(command, flag, bandits, stored_run):
    def observe(*words):
        shutil.rmtree("run", ignore_errors=True)
        shutil.copytree(stored_run, "run")
        if flag == "--skip-damaged":
            min(Path("run/log").rglob("*.parquet")).write_bytes(b"damaged")
        answer = bandits(command, "run", *words)
        files = {file: file.read_bytes() for ending in ("png", "html") for file in Path().rglob(f"*.{ending}")}
        return answer, (answer, files)

    words, context = split_row(flag, ANALYSIS[command][flag])
    plain, before = observe(*context)
    answer, after = observe(*context, *words)

    assert (plain.code == 0) != (flag == "--skip-damaged"), plain.err
    assert is_named(flag, answer) or (answer.code == 0 and after != before), answer.err
