"""Escaping of untrusted labels and error messages in the terminal, HTML, SVG and CSV."""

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
HOSTILE_STUDY = f"""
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
def hostile_run(bandits, plugin):
    """The run folder r, and what was printed while it was made."""
    path = plugin(HOSTILE_STUDY)
    result = bandits("run", path, "--out", "r", "--backend", "serial")
    assert result.code == 1, "one agent fails"
    assert "RuntimeError: =1+1" in result.err
    return path, result


@pytest.mark.slow
def test_no_command_prints_control_characters_or_injected_lines(bandits, hostile_run):
    path, run_result = hostile_run
    results = {"run": run_result, "list": bandits("list", "agents", "--plugin", path)}
    results |= {name: bandits(name.split()[0], "r", *options) for name, options in COMMANDS.items()}

    for name, result in results.items():
        printed = result.out + result.err
        assert CONTROLS.findall(printed) == [], name
        assert "Traceback" not in result.err, name
        assert not [line for line in printed.splitlines() if line.startswith("run     all")], name
        if not name.startswith("export"):
            assert max(map(len, printed.splitlines())) < 5_000, name


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="no pseudo-terminals there")
def test_terminal_output_has_no_escapes_but_colours(hostile_run):
    controller, terminal = pty.openpty()
    command = [sys.executable, "-m", "bandits", "show", "r"]
    with subprocess.Popen(
        command, stdout=terminal, stderr=terminal, env=os.environ | {"TERM": "xterm", "COLUMNS": "150"}
    ):
        os.close(terminal)
        output = b""
        while piece := read_terminal(controller):
            output += piece
    text = output.decode()

    assert "\x1b[1m" in text, "titles are bold"
    assert CONTROLS.findall(re.sub(r"\x1b\[[0-9;]*m|\r", "", text)) == []


def read_terminal(terminal: int) -> bytes:
    try:
        return os.read(terminal, 65536)
    except OSError:  # how Linux says that the other side is closed
        return b""


def test_report_and_figures_escape_untrusted_text(bandits, hostile_run):
    metadata = json.loads(Path("r/run.json").read_text())
    del metadata["crc32"]  # as a stranger may, too
    metadata["experiment"]["seed"] = "<script>alert(1)</script>"
    Path("r/run.json").write_text(json.dumps(metadata))

    assert bandits("report", "r").code == 0
    page = Path("r/report.html").read_text()
    assert "seed &lt;script&gt;alert(1)" in page
    assert "<b>\\nrun" not in page
    assert CONTROLS.findall(page.split("<body>")[1].split("<script>")[0]) == []

    for figure in Path("r/figures").glob("*.svg"):
        ET.parse(figure)


def test_abtest_escapes_control_characters_in_names(bandits):
    """The leader and the unit stand in the heads of columns."""
    Path("test.csv").write_text("version,\x1b[2Jminutes\n" + "A,1.5\nA,2.5\n\x1b[2JB,8.5\n\x1b[2JB,9.5\n")

    printed = bandits("abtest", "test.csv", "--goal", "max")

    assert printed.code == 0, printed.err
    assert CONTROLS.findall(printed.out) == []


def test_no_cell_of_a_csv_file_is_a_formula_and_numbers_stay_numbers():
    table = pd.DataFrame(
        {"name": ["=1+1", "-2", "@SUM(A1)", "+a", "-", "a\nb", "plain"], "x": [-1.5, 2, 3, 4, 5, 6, 7]}
    )

    rows = list(csv.reader(io.StringIO(as_csv(table))))

    assert [row[0] for row in rows[1:]] == ["'=1+1", "-2", "'@SUM(A1)", "'+a", "'-", "a\\nb", "plain"]
    assert rows[1][1] == "-1.5"


def test_controls_are_escaped_and_long_text_is_cut_in_the_middle():
    assert escape_controls("a\x1b[1m\x85é\u202eb\n") == "a\\x1b[1m\\x85é\\u202eb\\n"

    cut = one_line("a" * 60_000 + "b" * 40_000)
    assert cut.startswith("aaa")
    assert cut.endswith("bbb")
    assert "(100,000 characters)" in cut
    assert len(cut) < 1_100


def test_header_of_a_csv_is_no_formula_either():
    assert as_csv(pd.DataFrame({"=1+1": [-1], "b": ["=2"]})) == "'=1+1,b\n-1,'=2\n"
