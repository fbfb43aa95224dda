"""Law: a title stands as typed in every output, and a name has the same number after any selection.

Run this file as a script to count the faulty outputs of the first seeds.
"""

from __future__ import annotations

import contextlib
import html
import io
import itertools
import random
import re
import tempfile
import warnings
from pathlib import Path

import numpy as np
import pytest
from matplotlib.text import Text

from bandits import Experiment, NeuralExperiment, agent, environment, register_trial, run, simulate, trial
from bandits.cli import main
from bandits.scheduler import Settings

STEMS = ("Ours", "Beta", "G(n,p)", "UCB+", "top 5", "A & B")
ENDINGS = (
    *("(2, 5)", "(5,1)", " (no bonus)", " (Auer et al., 2002)", "(prior=None)", "(of.gap=-0.123456789)"),
    *(", eps = 0.333333333", ": 50 % (a) (b)", " [0, 1)", " #2", "({name}=1)", "({name}=0.666666667)"),
)
IN_PROCESS = Settings(debug=True)
N_SEEDS = 6


class Scored:
    at_once = 3
    smaller_is_better = ("loss",)

    def __init__(self, *, method="mine", rank=1, decay=0.0):
        self.level = len(method) + decay + 1 / rank

    def run(self, batch):
        for step in (1, 2):
            batch.log(step, "loss", self.level / step + 0.01 * batch.noise(str(self.level)).normal(1)[:, 0])


def draw_titles(rng, n, parameter):
    """Draw titles with one stem. Some look like the label of a sweep of the parameter."""
    stem = rng.choice(STEMS)
    return [stem + ending.format(name=parameter) for ending in rng.sample(ENDINGS, n)]


def read_figure(figure):
    return " | ".join([figure.get_label(), *(text.get_text() for text in figure.findobj(Text))])


def read_command(*words):
    with contextlib.redirect_stdout(io.StringIO()) as out, contextlib.suppress(SystemExit):
        main([str(word) for word in words])
    return out.getvalue()


def read_report(folder):
    read_command("report", folder)
    return html.unescape(
        " ".join(re.findall(r"<t[hd]\b.*?</t[hd]>|<h\d.*?</h\d>", (folder / "report.html").read_text("utf-8")))
    )


def find_lost_titles(outputs, titles):
    """Return the titles that each output lacks. Line breaks and escapes do not count."""

    def flatten(text):
        return re.sub(r"[\s\\]", "", text)

    return {name: [title for title in titles if flatten(title) not in flatten(text)] for name, text in outputs.items()}


def list_outputs(log, axes, folder=None):
    outputs = {}
    for axis in (None, *axes):
        outputs[f"table against {axis}"] = log.table(axis).to_markdown()
        outputs[f"figure against {axis}"] = read_figure(log.plot(against=axis, style="publication"))
    if folder:
        outputs["show"] = read_command("show", folder)
        outputs["show against"] = read_command("show", folder, "--against", axes[0])
    return outputs


def check_simulation(rng, folder, is_thorough):
    places, names = draw_titles(rng, 2, "sd"), draw_titles(rng, 3, "c")
    arms = [environment("gaussian", means=[0.2, 0.7], sd=k + 1).named(title) for k, title in enumerate(places)]
    agents = [agent("ucb1").named(names[0]).with_parameters(c=c) for c in (1 / 3, 3)]
    agents += [agent("ucb1", c=0.01).named(names[1]), agent("kl_ucb").named(names[2])]
    study = Experiment(name="titles", environments=arms, agents=agents, horizon=8, replications=3, extras=["pulls"])
    log = run(study, folder, settings=IN_PROCESS)

    outputs = list_outputs(log, ["agent.c", "sd"], folder)
    outputs["heat map"] = read_figure(log.plot("heatmap", against=["agent.c", "sd"], style="publication"))
    if is_thorough:
        outputs["report"] = read_report(folder)
        for kind in ("ratio", "difference", "distribution", "allocation"):
            outputs[kind] = read_figure(log.plot(kind, style="publication"))
    return find_lost_titles(outputs, places + names)


def check_relabelling(rng, folder, is_thorough):
    places, names = draw_titles(rng, 2, "sd"), draw_titles(rng, 3, "c")
    arms = [environment(name, means=[0.2, 0.7]) for name in ("gaussian", "bernoulli")]
    agents = [agent("ucb1", c=1), agent("ucb1", c=2), "kl_ucb", agent("ucb1", c=0.01).named(names[2])]
    labels = dict(zip(("gaussian", "bernoulli", "ucb1", "kl_ucb"), places + names[:2], strict=True))
    log = simulate(arms, agents, horizon=8, replications=3).relabel(labels)
    return find_lost_titles(list_outputs(log, ["agent.c"]), places + names)


def check_nesting(rng, folder, is_thorough):
    places, names = draw_titles(rng, 2, "sd"), draw_titles(rng, 2, "c")
    arms = [environment("gaussian", means=[0.2, 0.4, 0.7], sd=k + 1).named(title) for k, title in enumerate(places)]
    teams = [environment("multi_agent", of=inner, n_learners=3) for inner in arms]
    agents = [agent("gossip", learner=agent("ucb1", c=k + 1).named(title)) for k, title in enumerate(names)]
    log = simulate(teams, agents, horizon=8, replications=3)
    return find_lost_titles(list_outputs(log, ["agent.learner", "environment.of"]), places + names)


def check_trials(rng, folder, is_thorough):
    names = draw_titles(rng, 4, "rank")
    trials = [trial("scored").named(names[0]).with_parameters(rank=rank) for rank in (2, 4)]
    trials += [trial("scored", decay=0.5).named(names[1]), trial("scored", method="plain").named(names[2])]
    log = run(NeuralExperiment(name="titles", trials=trials, replications=3), folder, settings=IN_PROCESS)

    outputs = list_outputs(log, ["rank"], folder)
    if is_thorough:
        outputs["report"] = read_report(folder)
    relabelled = {"relabelled": log.relabel({log.trials[-1].trial: names[3]}).table("rank").to_markdown()}
    return find_lost_titles(outputs, names[:3]) | find_lost_titles(relabelled, names[3:])


def check_selections(rng, folder, is_thorough):
    """Return the names that have another number in each selection of networks: matrices, and one file."""
    networks = [
        np.roll(np.eye(6), 1, axis=1) * share + np.roll(np.eye(6), -1, axis=1) * (1 - share) for share in (1, 0.5, 0)
    ]
    folder.mkdir()
    (folder / "star (1).txt").write_text("".join(f"0 {k}\n" for k in range(1, 6)))
    networks = rng.sample([*networks, str(folder / "star (1).txt")], 4)
    teams = [environment("collaborative", n_bandits=1, n_arms=4, network=network) for network in networks]
    log = simulate(teams, "broadcast_ucb", horizon=30, replications=3)

    def read_numbers(part):
        table = part.table("network")
        (row,) = table.rows.values()
        return {
            "table": {(name, round(entry.mean, 9)) for name, entry in zip(table.columns, row, strict=True)},
            "pivot": set(part.pivot("network").iloc[0].round(9).items()),
        }

    whole = read_numbers(log)
    return {
        f"{output} of selection {k}": sorted(numbers - whole[output])
        for k, labels in enumerate(itertools.combinations(log.summary().environment, 2))
        for output, numbers in read_numbers(log.select(environments=labels)).items()
    }


CHECKS = (check_simulation, check_relabelling, check_nesting, check_trials, check_selections)


@pytest.mark.parametrize("check", CHECKS)
@pytest.mark.parametrize("seed", [pytest.param(k, marks=[pytest.mark.slow] * bool(k)) for k in range(N_SEEDS)])
def test_every_output_has_every_name(check, seed, tmp_path):
    register_trial("scored")(Scored)
    faults = check(random.Random(seed), tmp_path / "run", is_thorough=seed == 1)
    assert {output: names for output, names in faults.items() if names} == {}


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    register_trial("scored")(Scored)
    for check in CHECKS:
        with tempfile.TemporaryDirectory() as root:
            studies = [check(random.Random(k), Path(root, str(k)), is_thorough=k == 1) for k in range(N_SEEDS)]
        faults = [bool(names) for study in studies for names in study.values()]
        print(f"{check.__name__}: {sum(faults)} of {len(faults)} outputs are faulty")
