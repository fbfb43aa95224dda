"""Every figure of an unfinished run is drawn, or refused with the reason."""

from __future__ import annotations

import shutil

import pytest

from bandits import Experiment, draw, environment, load, run
from bandits.analysis.plots.draw import KINDS
from bandits.errors import NotLogged, RunFolderError
from bandits.scheduler import Settings

pytestmark = pytest.mark.slow
# The cells without results, of two agents on each of two environments
STOPS = {"second environment": [2, 3], "first environment": [0, 1], "first agent": [0, 2], "all but one": [1, 2, 3]}


@pytest.fixture(scope="module")
def whole_run(tmp_path_factory):
    teams = [environment("multi_agent", of="bernoulli(means=[0.3, 0.6, 0.5])", n_learners=n) for n in (2, 3)]
    study = Experiment(
        name="teams",
        environments=teams,
        agents=["ucb1", "consensus_ucb"],
        horizon=30,
        replications=4,
        extras=["learners", "pulls"],
    )
    return run(study, tmp_path_factory.mktemp("runs") / "teams", settings=Settings(backend="serial"))


def load_without(log, positions, folder):
    shutil.copytree(log.folder.place, folder)
    for k in positions:
        shutil.rmtree(folder / "log" / f"cell={log.cells[k].key}")
    return load(folder)


@pytest.mark.parametrize("stop", STOPS)
def test_every_kind_is_drawn_or_refused(whole_run, stop, tmp_path):
    log = load_without(whole_run, STOPS[stop], tmp_path / "run")

    drawn = set()
    for kind in KINDS.keys() - {"heatmap"}:
        try:
            draw(log, kind)
        except NotLogged, RunFolderError:
            continue
        drawn.add(kind)

    assert {"regret", "distribution", "learners"} <= drawn


@pytest.mark.parametrize("kind", ["difference", "learners"])
def test_caption_names_the_environment_without_results(whole_run, kind, tmp_path):
    figure = draw(load_without(whole_run, STOPS["second environment"], tmp_path / "run"), kind)

    assert len(figure.axes) == 1
    assert "n_learners=3) (no replication is finished" in figure.get_label()
