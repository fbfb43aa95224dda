"""``bandits watch``: the progress of running, abandoned and finished runs."""

from __future__ import annotations

import io
import shutil
import time
from itertools import count

import numpy as np
import pytest
from rich.console import Console

from bandits import Experiment, agent, environment
from bandits.cli import watch
from bandits.cli.terminal_plot import plot
from bandits.runs import start
from bandits.scheduler.settings import Settings
from bandits.store.run_folder import RunFolder

STUDY = Experiment(
    name="study",
    environments=[
        environment("bernoulli", means=[0.2, 0.5]).named("[red]coins"),
        environment("gaussian", means=[0, 1]),
    ],
    agents=[agent("ucb1"), agent("uniform").named("[bold]at random")],
    horizon=200,
    replications=20,
)


@pytest.fixture(scope="module")
def finished(tmp_path_factory):
    folder = tmp_path_factory.mktemp("runs") / "r"
    start(STUDY, folder, Settings("serial"))
    return folder


@pytest.fixture
def unfinished(finished, tmp_path):
    """The folder of the run with only the first cell finished, and a function that finishes the run."""
    folder = tmp_path / "r"
    shutil.copytree(finished, folder)
    kept = watch.read_snapshot(folder).log.cells[0].cell
    later = [part for part in (folder / "log").iterdir() if part.name != f"cell={kept}"]
    for part in later:
        shutil.move(part, tmp_path / part.name)
    complete = (folder / "run.json").read_bytes()
    run = RunFolder.open(folder)
    run.write_facts(run.facts() | {"status": "running"})

    def finish(_: float) -> None:
        for part in later:
            shutil.move(tmp_path / part.name, part)
        (folder / "run.json").write_bytes(complete)

    return folder, finish


def test_finished_run_prints_the_table_immediately(bandits, finished):
    result = bandits("watch", finished)

    assert result.code == 0
    assert result.out.startswith("complete: 80 of 80 replications in 4 cells\n")
    assert "mean regret" in result.out


def test_plain_output_reports_progress_until_completion(bandits, unfinished, monkeypatch):
    folder, finish = unfinished
    monkeypatch.setattr(time, "sleep", finish)

    lines = bandits("watch", folder).out.splitlines()

    assert lines[0] == "running: 20 of 80 replications in 4 cells"
    assert lines[1].startswith("  [red]coins: ucb1  ")
    assert "(20 of 20)" in lines[1]
    assert "at random" not in lines[1]
    assert lines[2] == "complete: 80 of 80 replications in 4 cells"


def test_pattern_matching_several_runs_is_refused(bandits, finished):
    shutil.copytree(finished, "runs/a")
    shutil.copytree(finished, "runs/b")

    result = bandits("watch", "runs/*")

    assert result.code == 2
    assert "runs/* matches 2 runs" in result.err


def test_ctrl_c_exits_quietly(bandits, unfinished, monkeypatch):
    def interrupt(_: float) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(time, "sleep", interrupt)

    result = bandits("watch", unfinished[0])

    assert (result.code, result.err) == (0, "")
    assert "mean regret" not in result.out


def test_abandoned_run_is_reported(bandits, unfinished, monkeypatch):
    clock = count(step=2)
    monkeypatch.setattr(time, "monotonic", lambda: next(clock))
    monkeypatch.setattr(time, "sleep", lambda _: None)

    result = bandits("watch", unfinished[0])

    assert result.code == 0
    assert "has stopped" in result.out
    assert f"bandits resume {unfinished[0]}" in result.out


def test_briefly_unlocked_run_is_not_reported_as_abandoned(bandits, unfinished, monkeypatch):
    """No process holds the lock between two looks of ``--until-separated``."""
    folder, finish = unfinished
    # a look takes 4 s, and 10 s are too long
    looks = iter([True, False] * 3)
    clock = count(step=2)
    monkeypatch.setattr(time, "monotonic", lambda: next(clock))
    monkeypatch.setattr(RunFolder, "is_abandoned", lambda run: next(looks))
    monkeypatch.setattr(time, "sleep", lambda _: None if looks.__length_hint__() else finish(0.0))

    result = bandits("watch", folder)

    assert "has stopped" not in result.out
    assert "complete: 80 of 80" in result.out


def test_terminal_shows_curves_and_ignores_markup_in_names(unfinished, monkeypatch):
    text = io.StringIO()
    Console(file=text, width=90, color_system=None).print(watch.render(watch.read_snapshot(unfinished[0]), 90, 60))
    lines = text.getvalue().splitlines()

    assert lines[0] == "running: 20 of 80 replications in 4 cells"
    assert lines[1] == "[red]coins"
    assert any("⣀" in line for line in lines)
    assert "━━ [bold]at random  no replication yet  (0 of 20)" in lines
    assert all(len(line) <= 90 for line in lines)


@pytest.mark.parametrize("height", [12, 24, 60])
def test_pages_fit_the_terminal_and_cover_all_environments(finished, height):
    seen = set()

    for page in range(2):
        text = io.StringIO()
        Console(file=text, width=80, color_system=None).print(
            watch.render(watch.read_snapshot(finished), 80, height, page)
        )
        lines = text.getvalue().splitlines()
        assert len(lines) <= height
        seen |= {line for line in lines if line in ("[red]coins", "gaussian(means=[0, 1])")}

    assert len(seen) == 2


def test_straight_line_is_drawn_straight():
    t = np.arange(1, 9)

    drawn = plot({"a": (t, (t - 1) / 7)}, {"a": "red"}, top=1.0, width=18, height=2, log_t=False).plain.split("\n")

    # 16 dots in a row, 8 above each other: two dots side by side on every level, from the lower left to the upper right
    assert [line.split("│") for line in drawn[:2]] == [["     1.00", "    ⣀⠤⠒⠉"], ["        0", "⣀⠤⠒⠉    "]]
    assert drawn[3].split() == ["1", "8", "rounds"]
