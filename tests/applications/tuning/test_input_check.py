"""A continued search never ranks tries on old and new data together."""

from __future__ import annotations

import sys
from argparse import Namespace
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from bandits import load_plugin, search
from bandits.applications.tuning.command import Command
from bandits.errors import RunFolderError

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="needs sh")


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("LEVEL", "1")
    Path("data").mkdir()
    Path("config.json").write_text('{"file": "level_0.txt"}')
    for name in ("level_0.txt", "data/a", "log.txt"):
        Path(name).write_text("1")


def go_on(objective, tries, **how):
    found = search(objective, {"x": (1, 50)}, tries=tries, by="random_search", out="run", **how)
    assert not any(attempt.error for attempt in found.tries)
    return len(found.tries)


@pytest.mark.parametrize("kind", ["function", "global", "script"])
@pytest.mark.parametrize(
    "read",
    [
        "Path('level_0.txt').read_text()",
        "Path(f'level_{0}.txt').read_text()",
        "(Path(__file__).parent / 'data' / 'a').read_text()",
        "Path(json.loads(Path('config.json').read_text())['file']).read_text()",
        "os.environ['LEVEL']",
    ],
)
def test_new_data_are_refused_but_comments_and_outputs_are_not(kind, read, monkeypatch):
    def edit(comment):
        top, level = (f"DATA = {read}", "DATA") if kind == "global" else ("", read)
        Path("train.py").write_text(
            f"import json, os\nfrom pathlib import Path\n{top}\ndef loss(x):  # {comment}\n"
            f"    Path('log.txt').write_text(str(x))\n    return float({level})\n"
        )
        Path("main.py").write_text("from train import loss\nprint(loss(1))")
        return Command(f"{sys.executable} -S main.py {{x}}") if kind == "script" else load_plugin("train.py").loss

    go_on(edit("first"), 1)
    Path("log.txt").unlink()
    assert go_on(edit("second"), 2) == 2

    monkeypatch.setenv("LEVEL", "5")
    for name in ("level_0.txt", "data/a"):
        Path(name).write_text("55")
    with pytest.raises(RunFolderError, match=r"(?i)^(level|data).* has changed"):
        go_on(edit("third"), 3)


@pytest.mark.parametrize("make", [np.array, list, lambda rows: pd.DataFrame({"y": rows})])
def test_data_in_memory_count_but_not_the_budget_or_a_history(make):
    history = []
    arguments = Namespace(tries=1, shift=0)

    def loss(x, rows):
        history.append(x)
        return len(rows) + arguments.shift

    for arguments.tries in (1, 2):
        go_on(partial(loss, rows=make([1, 2])), arguments.tries)
    with pytest.raises(RunFolderError, match="rows has changed"):
        go_on(partial(loss, rows=make([1, 3])), 3)
    arguments.shift = 1
    with pytest.raises(RunFolderError, match="shift has changed"):
        go_on(partial(loss, rows=make([1, 2])), 3)


def test_other_code_is_refused_until_the_record_is_removed():
    go_on(lambda x: x, 1)
    with pytest.raises(RunFolderError, match=r"remove run/inputs\.json"):
        go_on(lambda x: x + 0, 2)
    Path("run/inputs.json").unlink()
    assert go_on(lambda x: x + 0, 2) == 2


def test_an_edit_during_a_search_is_named():
    Path("t.sh").write_text("cat level_0.txt")
    with pytest.warns(UserWarning, match=r"level_0\.txt has changed during"):
        go_on(Command("sh t.sh {x}"), 2, tell=lambda *_: Path("level_0.txt").write_text("5"))
    with pytest.raises(RunFolderError, match=r"level_0\.txt has changed"):
        go_on(Command("sh t.sh {x}"), 3)


STUDY = """
from pathlib import Path
from bandits import NeuralExperiment, register_trial, trial

AT_IMPORT = {name: Path(name).read_text() for name in "ab"}

@register_trial("reader")
class Reader:
    def __init__(self, *, name: str = "a", lr: float = 0.1):
        self.name, self.lr = name, lr

    def run(self, batch):
        batch.log(1, "loss", float(READ) + self.lr)

EXPERIMENT = NeuralExperiment(name="reading", trials=[trial("reader")], replications=1)
"""


@pytest.mark.slow
@pytest.mark.parametrize("read", ["Path(self.name).read_text()", "AT_IMPORT[self.name]"])
@pytest.mark.parametrize("how", [("--by", "random_search", "--sweep", "reader.lr=0.1..0.5:log"), ("--by", "ucb1")])
def test_a_search_over_trials_sees_data_that_only_some_of_them_read(bandits, read, how):
    pytest.importorskip("torch")
    Path("study.py").write_text(STUDY.replace("READ", read))

    def tune(budget, a, b):
        Path("a").write_text(a)
        Path("b").write_text(b)
        asked = ("--sweep", "reader.name=[a,b]", "--metric", "loss", "--backend", "serial", "--out", "run")
        return bandits("tune", "study.py", *how, *asked, "--budget", budget)

    assert tune(6, "1", "1").code == 0
    assert "changed" in tune(7, "1", "5").err
    assert "changed" in tune(7, "5", "1").err
    assert tune(7, "1", "1").code == 0


def test_a_search_runs_while_the_file_of_its_loaded_function_is_half_edited():
    path = Path("half_edited.py").resolve()
    namespace = {"__name__": "__main__"}
    exec(compile("def loss(x):\n    return x\n", str(path), "exec"), namespace)
    path.write_text("def loss(x):\n    return abs(x\n")

    assert go_on(namespace["loss"], 3) == 3
