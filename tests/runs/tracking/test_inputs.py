"""After an edit of anything that user code reads, an update equals a fresh run. Without one, nothing is replaced."""

from __future__ import annotations

import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from bandits import load

pytestmark = pytest.mark.slow

HEADER = """
import functools, glob, importlib, json, os, runpy, sqlite3, subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
import numpy as np
import pyarrow.parquet as pq
from bandits import register_agent

MEMO = {}
AT_IMPORT = int(Path("arm.txt").read_text())

@functools.cache
def cached(stem): return int(Path(stem + ".txt").read_text())

@functools.cache
def preloaded(stem): return int(Path(stem + ".txt").read_text())
preloaded("arm")

def import_late():
    import late
    return late.ARM

def import_installed():
    import installed
    return installed.ARM
"""
# An agent reads in the last round, which the short replay of an update does not reach.
AGENT = """
@register_agent("{name}")
class Agent_{name}:
    def __init__(self, problem, streams): self.size = streams.size
    def update(self, t, action, feedback): pass
    def act(self, t, context=None, stem="arm"):
        if t < 101: return np.zeros(self.size, int)
        return np.full(self.size, int({expression}))
"""
READERS = {  # most compute the name of their file, so that it stands nowhere in the code
    "json": "json.loads(Path(stem + '.txt').read_text())",
    "loadtxt": "np.loadtxt(stem + '.txt')",
    "memmap": "np.memmap(stem + '.txt')[0] - ord('0')",
    "arrow": "pq.read_table(stem + '.parquet')['arm'][0].as_py()",
    "arrow folder": "pq.read_table('table')['arm'][0].as_py()",
    "sqlite": "sqlite3.connect(stem + '.db').execute('pragma user_version').fetchone()[0]",
    "subprocess": "subprocess.check_output(['cat', 'arm.txt'])",
    "thread": "ThreadPoolExecutor().submit(Path(stem + '.txt').read_text).result()",
    "variable": "os.getenv('ARM', 0)",
    "existence": "Path('flags', stem).exists()",
    "glob": "len(glob.glob('flags/*'))",
    "many files": "[Path(f'many/{i}').read_text() for i in range(110)][-1]",
    "global": "AT_IMPORT",
    "cache": "cached(stem)",
    "cache filled at import": "preloaded(stem)",
    "dict": "MEMO.get(0) or MEMO.setdefault(0, Path(stem + '.txt').read_text())",
    "late import that reads": "import_late()",
    "import by name": "importlib.import_module('by_name').ARM",
    "run_path": "runpy.run_path('by_name'.lower() + '.py')['ARM']",
    "installed": "import_installed()",
    "installed by name": "importlib.import_module('installed').ARM",
}
RUN = ["run", "--plugin", "mine.py", "--environment", "bernoulli(means=[1.0, 0.0])", "--agents", "first,second"]
RUN += ["--horizon", "101", "--replications", "2", "--backend", "serial", "--quiet", "--out", "out"]


def write_agents(first: str, second: str) -> None:
    agents = AGENT.format(name="first", expression=first) + AGENT.format(name="second", expression=second)
    Path("mine.py").write_text(HEADER + agents)


def list_regrets() -> list[float]:
    return load("out").summary()["regret"].tolist()


@pytest.fixture
def choose_arm(bandits, monkeypatch, tmp_path):
    """Return a function that writes an arm, and so the regret of a fresh run, wherever one of `READERS` looks."""
    for folder in ("flags", "many", "table", "site-packages"):
        Path(folder).mkdir()
    monkeypatch.syspath_prepend(tmp_path / "site-packages")
    Path("late.py").write_text("from pathlib import Path\nARM = Path('arm.txt').read_text()")
    for i in range(110):
        Path(f"many/{i}").write_text("0")

    def choose(arm: int) -> None:
        for name in ("arm.txt", "many/109"):
            Path(name).write_text(str(arm))
        for name in ("by_name.py", "site-packages/installed.py"):
            Path(name).write_text("ARM = 0" + " + 1" * arm)
        for name in ("arm.parquet", "table/0.parquet"):
            pq.write_table(pa.table({"arm": np.array([arm])}), name)
        with closing(sqlite3.connect("arm.db")) as database:
            database.execute(f"pragma user_version = {arm}")
        if arm:
            monkeypatch.setenv("ARM", "1")
            Path("flags/arm").touch()

    choose(0)
    return choose


@pytest.mark.parametrize("reader", READERS)
def test_update_replays_only_after_an_input_changes(bandits, choose_arm, reader):
    write_agents(READERS[reader], READERS[reader])  # one worker plays both: the second finds the caches filled

    assert bandits(*RUN).code == 0

    Path("mine.py").write_text("# a comment" + Path("mine.py").read_text())
    assert bandits(*RUN).err == "kept 2 cells\n"

    choose_arm(1)
    if reader == "global":  # workers play this process's value, so it must import the plug-in again, as a new one would
        Path("mine.py").write_text("# another comment" + Path("mine.py").read_text())
    bandits(*RUN)
    assert list_regrets() == [1, 1]


def test_changed_input_is_named(bandits, choose_arm):
    write_agents(READERS["cache"], READERS["cache"])
    bandits(*RUN)
    choose_arm(1)

    assert "(arm.txt changed)" in bandits("resume", "out", "--replications", 3, "--backend", "serial").err
    assert "2 stale (arm.txt changed)" in bandits(*RUN).err


def test_parts_without_inputs_get_them_from_a_replay(bandits, choose_arm):
    write_agents(READERS["cache"], READERS["cache"])
    bandits(*RUN, "--pdb")

    assert bandits(*RUN).err == "kept 2 cells\n"

    choose_arm(1)
    assert "2 stale (arm.txt changed)" in bandits(*RUN).err


SHOP = """
import subprocess
from bandits import Experiment

class Shop:
    n_arms = 2

    def __init__(self):
        self.gap = float(subprocess.check_output("cat gap.*", shell=True))

    def step(self, arm):
        return 0.0, self.gap

EXPERIMENT = Experiment(name="s", environments=[Shop], agents=["uniform"], horizon=2000, replications=4)
"""


@pytest.mark.parametrize("options", [(), ("--log", "summary", "--replications", 400)])
def test_short_replay_notices_an_input_that_cannot_be_recorded(bandits, options):
    Path("study.py").write_text(SHOP)
    study = ("run", "study.py", "--backend", "serial", "--quiet", "--out", "out", *options)
    Path("gap.txt").write_text("0.5")
    bandits(*study)
    assert bandits(*study).err == "kept 1 cell\n"

    Path("gap.txt").write_text("1.0")
    assert "a short replay gives other results" in bandits("resume", "out", "--replications", 600, *study[2:5]).err
    assert "1 stale (a short replay gives other results)" in bandits(*study).err
    assert list_regrets() == [2000]


def test_copied_project_tracks_the_copied_inputs(bandits, choose_arm, monkeypatch, tmp_path_factory):
    write_agents("Path(stem + '.txt').resolve().read_text()", "0")
    plugin = Path("mine.py").resolve()
    bandits(*RUN)
    monkeypatch.chdir(shutil.copytree(".", tmp_path_factory.mktemp("copy"), dirs_exist_ok=True))
    choose_arm(1)

    bandits("run", "--plugin", plugin, *RUN[3:])

    assert list_regrets() == [1, 0]
