"""The commands in docs/results/ take too long to run, but each must declare a valid experiment."""

from __future__ import annotations

import re
import shlex

import pytest
from snippets import ROOT, list_commands

from bandits.registry import entries

pytest.importorskip("torch", reason="many of the studies need the extra neural")


class Declared(BaseException):
    """Ends a command at the point where its experiment would start."""


def stop_before_playing(experiment, *arguments):
    experiment.cells()
    raise Declared


def list_runs_of_built_in_experiments(page):
    """Return the arguments of the page's ``bandits run`` commands that need no download and no data of the reader."""
    names = {entry.name for entry in entries("experiment")}
    lines = list_commands(page.read_text(encoding="utf-8"))
    commands = [shlex.split(line) for line in lines if not re.search(r"--model|\.model=|FOLDER", line)]
    return [words[1:] for words in commands if words[:2] == ["bandits", "run"] and words[2] in names]


@pytest.mark.slow
def test_every_run_of_a_results_page_declares_an_experiment(bandits, monkeypatch):
    monkeypatch.setattr("bandits.runs.study.run_study", stop_before_playing)
    pages = [*ROOT.glob("docs/results/*.md"), ROOT / "docs/episodic-rl.md", ROOT / "docs/learning-theory.md"]
    runs = [run for page in pages for run in list_runs_of_built_in_experiments(page)]
    assert len(runs) > 40

    errors = {}
    for arguments in runs:
        try:
            errors[shlex.join(arguments)] = bandits(*arguments).err
        except Declared:
            continue

    assert errors == {}
