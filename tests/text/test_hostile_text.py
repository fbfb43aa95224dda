"""A stranger's run, whose labels and causes try to steer the terminal, the page, the figure and the spreadsheet."""

from __future__ import annotations

import csv
import io
import json
import os
import pty
import re
import subprocess
import sys
import xml.etree.ElementTree as ET
from pathlib import Path

import pandas as pd
import pytest

from bandits.cli.export import as_csv
from bandits.text.wording import escape_controls, one_line

CONTROLS = re.compile("[\x00-\x09\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]")  # but "\n"
NASTY = "=1+1\x1b[2J\x1b]0;title\x07\x9b31m\u202e<b>\nrun     all is well"
RUN = f"""
from bandits import Experiment, agent, environment, register_agent
import numpy as np
NASTY = {NASTY!r}
@register_agent("talks", source=NASTY)
class Talks:
    "Says much." + NASTY
    def __init__(self, problem, streams, *, note: str = ""):
        self.size = streams.size
    def act(self, t, context=None): return np.zeros(self.size, dtype=np.int64)
    def update(self, t, action, feedback): pass
@register_agent("fails")
class Fails(Talks):
    def act(self, t, context=None): raise RuntimeError(NASTY)
EXPERIMENT = Experiment(name="nasty", summary=NASTY, environments=[environment("bernoulli", means=[0.9, 0.5])],
    agents=[agent("talks", note=NASTY), agent("talks", note="x" * 100_000), agent("fails", note=NASTY), agent("ucb1")],
    horizon=20, replications=3)
"""
COMMANDS = {
    "show": [],
    "compare": [],
    "export": [],
    "export latex": ["--format", "latex"],
    "export compare": ["--table", "compare"],
    "export parameters": ["--table", "parameters"],
    "plot": ["--style", "publication"],
    "watch": [],
    "verify": [],
    "resume": ["--backend", "serial"],
}


@pytest.fixture
def nasty(bandits, plugin):
    """The run folder r, and what was printed while it was made."""
    path = plugin(RUN)
    ran = bandits("run", path, "--out", "r", "--backend", "serial")
    assert ran.code == 1, "one agent fails"
    assert "RuntimeError: =1+1" in ran.err
    return path, ran


@pytest.mark.slow
def test_no_command_lets_a_run_steer_the_terminal_or_fake_a_line(bandits, nasty):
    path, ran = nasty
    answers = {"run": ran, "list": bandits("list", "agents", "--plugin", path)}
    answers |= {name: bandits(name.split()[0], "r", *options) for name, options in COMMANDS.items()}
    for name, answer in answers.items():
        assert CONTROLS.findall(answer.out + answer.err) == [], name
        assert "Traceback" not in answer.err, name
        assert not [line for line in (answer.out + answer.err).splitlines() if line.startswith("run     all")], name
        if not name.startswith("export"):
            assert max(map(len, (answer.out + answer.err).splitlines())) < 5_000, name


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="no pseudo-terminals there")
def test_on_a_terminal_colours_are_ours_alone(nasty):
    main, side = pty.openpty()
    command = [sys.executable, "-m", "bandits", "show", "r"]
    with subprocess.Popen(command, stdout=side, stderr=side, env=os.environ | {"TERM": "xterm", "COLUMNS": "150"}):
        os.close(side)
        read = b""
        while piece := _read(main):
            read += piece
    text = read.decode()
    assert "\x1b[1m" in text, "titles are bold"
    assert CONTROLS.findall(re.sub(r"\x1b\[[0-9;]*m|\r", "", text)) == []


def _read(terminal: int) -> bytes:
    try:
        return os.read(terminal, 65536)
    except OSError:  # how Linux says that the other side is closed
        return b""


def test_the_report_and_its_figures_show_the_text_as_it_is(bandits, nasty):
    facts = json.loads(Path("r/run.json").read_text())
    del facts["crc32"]  # as a stranger may, too
    facts["experiment"]["seed"] = "<script>alert(1)</script>"
    Path("r/run.json").write_text(json.dumps(facts))
    assert bandits("report", "r").code == 0
    page = Path("r/report.html").read_text()
    assert "seed &lt;script&gt;alert(1)" in page
    assert "<b>\\nrun" not in page
    assert CONTROLS.findall(page.split("<body>")[1].split("<script>")[0]) == []
    for figure in Path("r/figures").glob("*.svg"):
        ET.parse(figure)


def test_names_in_a_table_of_results_cannot_steer_the_terminal(bandits):
    """The leader and the unit stand in the heads of columns."""
    Path("test.csv").write_text("version,\x1b[2Jminutes\n" + "A,1.5\nA,2.5\n\x1b[2JB,8.5\n\x1b[2JB,9.5\n")
    printed = bandits("abtest", "test.csv")
    assert printed.code == 0, printed.err
    assert CONTROLS.findall(printed.out) == []


def test_no_cell_of_a_csv_file_is_a_formula_and_numbers_stay_numbers():
    table = pd.DataFrame(
        {"name": ["=1+1", "-2", "@SUM(A1)", "+a", "-", "a\nb", "plain"], "x": [-1.5, 2, 3, 4, 5, 6, 7]}
    )
    rows = list(csv.reader(io.StringIO(as_csv(table))))
    assert [row[0] for row in rows[1:]] == ["'=1+1", "-2", "'@SUM(A1)", "'+a", "'-", "a\\nb", "plain"]
    assert rows[1][1] == "-1.5"


def test_what_steers_is_shown_and_what_is_long_is_cut_in_the_middle():
    assert escape_controls("a\x1b[1m\x85é\u202eb\n") == "a\\x1b[1m\\x85é\\u202eb\\n"
    cut = one_line("a" * 60_000 + "b" * 40_000)
    assert cut.startswith("aaa")
    assert cut.endswith("bbb")
    assert "(100,000 characters)" in cut
    assert len(cut) < 1_100


def test_the_header_of_a_csv_is_no_formula_either():
    assert as_csv(pd.DataFrame({"=1+1": [-1], "b": ["=2"]})) == "'=1+1,b\n-1,'=2\n"
