"""A resumed search rejects changed inputs: files, environment variables, data in memory and code."""

from __future__ import annotations

import json
import platform
import sqlite3
import subprocess
import sys
from argparse import Namespace
from contextlib import closing
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from bandits import load, load_plugin, search
from bandits.applications.tuning.command import Command
from bandits.errors import RunFolderError
from bandits.scheduler import Settings

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="needs sh")


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("LEVEL", "1")
    Path("data").mkdir()
    Path("config.json").write_text('{"file": "level_0.txt"}')
    for name in ("level_0.txt", "data/a", "log.txt"):
        Path(name).write_text("1")


def run_search(objective, tries, **options):
    """Start or resume the search in the folder run, and return the number of tries."""
    result = search(objective, {"x": (1, 50)}, tries=tries, by="random_search", out="run", **options)
    assert not any(attempt.error for attempt in result.tries)
    return len(result.tries)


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
    def write_objective(comment):
        top, level = (f"DATA = {read}", "DATA") if kind == "global" else ("", read)
        Path("train.py").write_text(
            f"import json, os\nfrom pathlib import Path\n{top}\ndef loss(x):  # {comment}\n"
            f"    Path('log.txt').write_text(str(x))\n    return float({level})\n"
        )
        Path("main.py").write_text("from train import loss\nprint(loss(1))")
        return Command(f"{sys.executable} -S main.py {{x}}") if kind == "script" else load_plugin("train.py").loss

    run_search(write_objective("first"), 1)
    Path("log.txt").unlink()

    assert run_search(write_objective("second"), 2) == 2

    monkeypatch.setenv("LEVEL", "5")
    for name in ("level_0.txt", "data/a"):
        Path(name).write_text("55")
    with pytest.raises(RunFolderError, match=r"(?i)^(level|data).* has changed"):
        run_search(write_objective("third"), 3)


@pytest.mark.parametrize("make", [np.array, list, lambda rows: pd.DataFrame({"y": rows})])
def test_changed_data_in_memory_are_refused_but_budget_and_history_are_ignored(make):
    history = []
    arguments = Namespace(tries=1, shift=0)

    def loss(x, rows):
        history.append(x)
        return len(rows) + arguments.shift

    for arguments.tries in (1, 2):
        run_search(partial(loss, rows=make([1, 2])), arguments.tries)

    with pytest.raises(RunFolderError, match="rows has changed"):
        run_search(partial(loss, rows=make([1, 3])), 3)

    arguments.shift = 1
    with pytest.raises(RunFolderError, match="shift has changed"):
        run_search(partial(loss, rows=make([1, 2])), 3)


def test_other_code_is_refused_until_the_record_is_removed():
    run_search(lambda x: x, 1)

    with pytest.raises(RunFolderError, match=r"remove run/inputs\.json"):
        run_search(lambda x: x + 0, 2)

    Path("run/inputs.json").unlink()
    assert run_search(lambda x: x + 0, 2) == 2


def test_another_python_is_named_as_the_cause_of_another_fingerprint():
    run_search(lambda x: x, 1)
    record = json.loads(Path("run/run.json").read_text().replace(platform.python_version(), "3.11.7"))
    del record["crc32"]
    Path("run/run.json").write_text(json.dumps(record))

    with pytest.raises(RunFolderError, match=r"began on Python 3\.11\.7, .*remove run/inputs\.json"):
        run_search(lambda x: x + 0, 2)


@pytest.mark.parametrize(
    "objective",
    [
        lambda x: float(Path("level_0.txt").read_text()),
        lambda x: float(Path("txt.0_level"[::-1].lower()).read_text()),
    ],
    ids=["named", "computed"],
)
def test_edit_of_data_stops_the_search_before_a_try_on_the_new_data_is_stored(objective):
    with pytest.raises(RunFolderError, match=r"^level_0\.txt has changed during the search"):
        run_search(objective, 4, tell=lambda *_: Path("level_0.txt").write_text("0.5"))

    Path("level_0.txt").write_text("1")
    result = search(objective, {"x": (1, 50)}, tries=4, by="random_search", out="run")
    assert [attempt.value for attempt in result.tries] == [1, 1, 1, 1]


def test_file_that_only_a_later_try_writes_does_not_stop_the_search():
    calls = []

    def loss(x):
        calls.append(Path("log.txt").read_text())
        if len(calls) == 3:
            Path("log.txt").write_text("the best so far")
        return x

    assert run_search(loss, 5) == 5


def test_best_model_of_a_later_try_gives_a_stored_warning_and_does_not_stop_a_command(bandits):
    Path("best.pt").write_text("of an earlier search")
    Path("t.sh").write_text('echo >> log.txt; [ $(wc -l < log.txt) -gt 1 ] && echo "$1" > best.pt; echo 1')

    with pytest.warns(UserWarning, match=r"best\.pt has changed during the search") as warned:
        assert [run_search(Command("sh t.sh {x}"), tries) for tries in (4, 6)] == [4, 6]

    assert len(warned) == 1 and "best.pt has changed" in bandits("show", "run").out


def test_database_is_an_input_until_the_function_writes_to_it():
    def loss(x):
        with closing(sqlite3.connect("answers.db", autocommit=True)) as cache:
            cache.execute("create table if not exists answers (x primary key)")
            cache.execute("insert or ignore into answers values (?)", (x,))
        return x

    search(loss, {"x": (1, 50)}, tries=2, by="random_search", out="pilot")

    assert [run_search(loss, tries) for tries in (1, 5, 7)] == [1, 5, 7]


def test_new_id_of_data_under_a_name_like_a_key_is_a_change(monkeypatch):
    Path("t.sh").write_text("test -n $SHEET_KEY && echo 1")
    monkeypatch.setenv("SHEET_KEY", "1f40fc92da241694750979ee6cf582f2")
    run_search(Command("sh t.sh {x}"), 1)
    monkeypatch.setenv("SHEET_KEY", "5267768822ee624d48fce15ec5ca79cb")

    with pytest.raises(RunFolderError, match=r"^SHEET_KEY has changed"):
        run_search(Command("sh t.sh {x}"), 2)


def test_edit_of_a_script_stops_the_search_before_a_try_of_the_new_code_is_stored():
    script = Path("t.sh")
    script.write_text("echo 1")
    command = Command("sh t.sh {x}")
    with pytest.raises(RunFolderError, match=r"t\.sh has changed during the search"):
        run_search(command, 3, tell=lambda *_: script.write_text("echo 0.5"))

    script.write_text("echo 1")
    result = search(command, {"x": (1, 50)}, tries=3, by="random_search", out="run")
    assert [attempt.value for attempt in result.tries] == [1, 1, 1]


def test_edit_of_a_comment_does_not_stop_the_search():
    script = Path("t.py")
    script.write_text("print(1)")
    command = Command(f"{sys.executable} -S t.py {{x}}")

    assert run_search(command, 2, tell=lambda *_: script.write_text("print(1)  # the loss")) == 2


def test_result_file_with_a_computed_name_does_not_stop_the_search():
    def loss(x):
        name = "txt.tuo"[::-1].lower()
        subprocess.run(["sh", "-c", f"echo {x} > {name}"], check=True)
        return float(Path(name).read_text())

    assert [run_search(loss, tries) for tries in (3, 6)] == [3, 6]


def test_keys_in_a_command_are_not_stored_and_a_renewed_key_continues_the_search():
    Path("t.sh").write_text("echo 1")
    token, first, second = (f"made-up-{digit}f9a1c7e2b8d6035a1b2" for digit in "345")

    run_search(Command(f"sh t.sh -k {token} --api-key {first} {{x}}"), 1)
    assert run_search(Command(f"sh t.sh -k {token} --api-key {second} {{x}}"), 2) == 2

    assert not [file for file in Path("run").rglob("*.*") if b"f9a1c7e2b8d" in file.read_bytes()]
    with pytest.raises(RunFolderError, match="holds another search"):  # the token may be the hash of a data set
        run_search(Command(f"sh t.sh -k {token}00 --api-key {second} {{x}}"), 3)


@pytest.mark.parametrize("exists", [False, True])
def test_result_file_of_a_subprocess_is_no_input(exists):
    def loss(x):
        subprocess.run(["sh", "-c", f"echo {x} > out.txt"], check=True)
        return float(Path("out.txt").read_text())

    if exists:
        Path("out.txt").touch()

    assert [run_search(loss, tries) for tries in (2, 4, 6)] == [2, 4, 6]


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
@pytest.mark.parametrize("method", [("--by", "random_search", "--sweep", "reader.lr=0.1..0.5:log"), ("--by", "ucb1")])
def test_trial_search_detects_changed_data_read_by_only_some_trials(read, method):
    pytest.importorskip("torch")
    Path("study.py").write_text(STUDY.replace("READ", read))

    def tune(budget, a, b):
        Path("a").write_text(a)
        Path("b").write_text(b)
        options = ("--sweep", "reader.name=[a,b]", "--metric", "loss", "--backend", "serial", "--out", "run")
        command = [sys.executable, "-m", "bandits", "tune", "study.py", *method, *options, "--budget", str(budget)]
        return subprocess.run(command, capture_output=True, text=True, check=False)  # a process imports the study once

    assert tune(6, "1", "1").returncode == 0
    assert "changed" in tune(7, "1", "5").stderr
    assert "changed" in tune(7, "5", "1").stderr
    assert tune(7, "1", "1").returncode == 0


@pytest.mark.slow
def test_trial_search_stops_when_its_data_change(bandits):
    pytest.importorskip("torch")
    edit = "os.system('echo >> calls; [ $(wc -l < calls) = 4 ] && echo 0 > a') * 0"
    Path("study.py").write_text("import os" + STUDY.replace("READ", f"{edit} + int(Path('a').read_text())"))
    for name in "ab":
        Path(name).write_text("1")
    words = ["tune", "study.py", "--by", "random_search", "--sweep", "reader.lr=0.1..0.5", "--metric", "loss"]
    words += ["--budget", "8", "--out", "run", "--backend", "serial", "--determinism", "off"]

    assert "a has changed during the search" in bandits(*words).err
    Path("a").write_text("1")
    assert bandits(*words).code == 0

    values = load("run").to_pandas("loss")["value"]
    assert len(values) == 8 and values.min() > 1


def test_search_runs_while_the_objective_file_has_a_syntax_error():
    path = Path("half_edited.py").resolve()
    namespace = {"__name__": "__main__"}
    exec(compile("def loss(x):\n    return x\n", str(path), "exec"), namespace)
    path.write_text("def loss(x):\n    return abs(x\n")

    assert run_search(namespace["loss"], 3) == 3


COMPUTED_NAMES = """
import os
from pathlib import Path

def loss(x):
    name = "txt.0_level"[::-1]
    if not Path("ehcac"[::-1]).exists():
        Path("ehcac"[::-1]).write_text("written by the first try")
    Path(f"{x}.out"[::-1]).write_text(str(len(os.listdir())))
    return float(Path(name).read_text()) + len(os.environ["YEK_YM"[::-1]])
"""


@pytest.mark.parametrize("backend", [None, pytest.param("pool", marks=pytest.mark.slow)])
def test_file_with_a_computed_name_is_an_input_but_outputs_and_keys_are_not(backend, monkeypatch):
    Path("computed.py").write_text(COMPUTED_NAMES)
    loss = load_plugin("computed.py").loss
    options = {"execution": Settings(backend=backend)} if backend else {}

    for tries in (2, 3):
        monkeypatch.setenv("MY_KEY", f"sk-made-up-{tries}f9a1c7e2b8d6035a1b2")
        assert run_search(loss, tries, **options) == tries

    Path("level_0.txt").write_text("5")
    with pytest.raises(RunFolderError, match=r"^level_0\.txt has changed"):
        run_search(loss, 4, **options)
