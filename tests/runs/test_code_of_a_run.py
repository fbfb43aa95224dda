"""Which code plays a run: other code goes on with it only if it plays the same, and workers play what we have."""

from __future__ import annotations

import json
import pickle
import re
import subprocess
import sys
from pathlib import Path
from textwrap import indent

import pytest

from bandits.errors import PluginError
from bandits.io.plugins import load_plugin
from bandits.io.plugins.sources import engine_digest, read_local_sources
from bandits.io.plugins.user_code import definitions, user_code
from bandits.registry import list_loaded_entries
from bandits.runs import provenance

STUDY = """
import numpy as np
from bandits import Experiment, agent, environment, register_agent
from tools import choice  # a package beside this file

@register_agent("mine")
class Mine:
    def __init__(self, problem, streams): self.b = streams.size
    def act(self, t, context=None): return np.full(self.b, choice.choose(t), dtype=np.int64)
    def update(self, t, action, feedback): pass

@register_agent("other")
class Other(Mine):
    def act(self, t, context=None):
        import late  # found at the first round only
        return np.full(self.b, late.choose(t), dtype=np.int64)

E = Experiment(name="study", environments=[environment("bernoulli", means=[0.9, 0.1])],
               agents=[agent("mine"), agent("other")], horizon=20, replications=4)
"""
HIDDEN = """
import importlib, types
from pathlib import Path
ARM = int(Path(__file__).with_name("arm.txt").read_text())
by_name = importlib.import_module("by_name")
choice = types.SimpleNamespace(choose=lambda t: by_name.choose(t) + ARM)
"""
BEST, WORST = "def choose(t): return 0\n", "def choose(t): return 1\n"
REPLAYS = "replaying some finished replications"


@pytest.fixture
def study(plugin, tmp_path) -> Path:
    """An experiment's file that imports from a package beside it, which imports from a module beside that."""
    (tmp_path / "tools").mkdir()
    (tmp_path / "tools/choice.py").write_text("from deep import choose\n")
    (tmp_path / "deep.py").write_text(BEST)
    (tmp_path / "late.py").write_text(BEST)
    return plugin(STUDY, "study.py")


def test_every_source_of_the_package_counts_in_a_checkout_and_in_a_wheel(tmp_path):
    files = (
        "runs.py",
        "neural/jobs.py",
        "agents/stochastic/ucb1.py",
        "environments/stochastic/_arms.py",
        "experiments/peft/lora.py",
    )

    def write(name: str, text: str) -> None:
        beside = name.split("/")[0] in ("agents", "environments", "experiments")
        for path in (tmp_path / "wheel" / name, tmp_path / ("checkout" if beside else "checkout/bandits") / name):
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)

    def digest() -> str:
        digests = {
            engine_digest([str(tmp_path / "wheel")]),
            engine_digest([str(tmp_path / "checkout/bandits"), str(tmp_path / "checkout")]),
        }
        assert len(digests) == 1
        return digests.pop()

    for name in files:
        write(name, "1")
    seen = {digest()}
    for name in files:
        write(name, "2")
        seen.add(digest())
    assert len(seen) == 1 + len(files)


def test_an_edit_of_a_source_that_was_read_before_is_noticed(tmp_path, monkeypatch):
    # so that a new file counts as known, too
    monkeypatch.setattr("bandits.io.plugins.sources._TIMESTAMP_RESOLUTION_NS", -(10**12))
    source = tmp_path / "runs.py"
    source.write_text("1")
    before = engine_digest([str(tmp_path)])
    assert engine_digest([str(tmp_path)]) == before
    source.write_text("22")
    assert engine_digest([str(tmp_path)]) != before


def test_local_modules_are_found_at_any_depth(study, tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "path", [*sys.path, str(tmp_path)])
    modules = {source.name: source.module for source in read_local_sources(study)}
    assert modules == {"study.py": "study", "tools/choice.py": "tools.choice", "deep.py": "deep", "late.py": "late"}


@pytest.mark.parametrize(("module", "changed"), [("deep.py", "mine"), ("late.py", "other")])
def test_an_edited_module_of_a_plug_in_stops_the_cells_that_play_otherwise(bandits, study, module, changed):
    assert bandits("run", study, "--out", "run", "--quiet", "--backend", "serial").code == 0
    study.with_name(module).write_text(WORST)
    reply = bandits("resume", "run", "--replications", 8, "--backend", "serial")
    assert reply.code == 1
    assert re.search(r"4-7: .*does not reproduce", reply.err)
    rows = bandits("show", "run", "--json").json
    assert {row["agent"]: row["replications"] for row in rows} == {"mine": 8, "other": 8} | {changed: 4}
    assert f"{module} has changed" in reply.err


def test_what_a_plug_in_reads_without_an_import_statement_counts_too(bandits, plugin, tmp_path):
    plugin_file = plugin(STUDY.replace("from tools import choice", HIDDEN), "study.py")
    (tmp_path / "late.py").write_text(BEST)
    (tmp_path / "arm.txt").write_text("0")
    (tmp_path / "by_name.py").write_text("def choose(t): return 0 * t\n")
    assert bandits("run", plugin_file, "--out", "run", "--quiet", "--backend", "serial").code == 0
    assert bandits("resume", "run", "--replications", 6, "--quiet", "--backend", "serial").code == 0
    (tmp_path / "arm.txt").write_text("1")
    reply = bandits("resume", "run", "--replications", 8, "--backend", "serial")
    assert reply.code == 1
    assert "does not reproduce" in reply.err


def test_other_code_that_plays_the_same_goes_on(bandits, study):
    assert bandits("run", study, "--out", "run", "--quiet", "--backend", "serial").code == 0
    study.with_name("deep.py").write_text("# the same, in other words\ndef choose(t): return t - t\n")
    assert bandits("resume", "run", "--replications", 8, "--quiet", "--backend", "serial").code == 0
    assert [row["regret"] for row in bandits("show", "run", "--json").json] == [0, 0]


def test_a_cell_of_earlier_code_is_not_continued_by_that_of_a_later_call(bandits, study):
    """The second code finished another cell, and so was the last to play the run."""
    study.with_name("late.py").write_text("def choose(t): raise RuntimeError('not yet')\n")
    assert bandits("run", study, "--out", "run", "--quiet", "--backend", "serial").code == 1
    study.with_name("late.py").write_text(BEST)
    study.with_name("deep.py").write_text(WORST)
    assert bandits("resume", "run", "--quiet", "--backend", "serial").code == 0
    reply = bandits("resume", "run", "--replications", 8, "--quiet", "--backend", "serial")
    assert reply.code == 1
    assert re.search(r"mine on .* 4-7: .*does not reproduce", reply.err)


def test_two_edits_of_the_package_are_two_states(bandits, monkeypatch):
    """`git describe --dirty` says the same of both."""
    small = ("--smoke", "--only", "ucb1", "--quiet", "--backend", "serial")
    assert bandits("run", "quickstart", *small, "--out", "run").code == 0
    monkeypatch.setattr("bandits.runs.provenance.definitions", list)  # other tests' modules define agents, too
    assert REPLAYS not in bandits("resume", "run", "--replications", 24, "--backend", "serial").err
    monkeypatch.setattr("bandits.runs.provenance.engine_digest", lambda: "after an edit")
    resumed = bandits("resume", "run", "--replications", 28, "--backend", "serial")
    assert (resumed.code, REPLAYS in resumed.err) == (0, True)


def test_a_run_from_before_states_were_recorded_goes_on(bandits):
    small = ("--smoke", "--only", "ucb1", "--quiet", "--backend", "serial")
    assert bandits("run", "quickstart", *small, "--out", "run").code == 0
    facts = json.loads(Path("run/run.json").read_text())
    del facts["crc32"]
    del facts["code"]
    Path("run/run.json").write_text(json.dumps(facts))
    assert bandits("verify", "run").code == 0
    assert bandits("resume", "run", "--replications", 24, "--quiet", "--backend", "serial").code == 0


def test_two_plug_ins_with_different_modules_of_one_name_are_refused(tmp_path):
    for folder, text in (("a", BEST), ("b", WORST)):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "shared.py").write_text(text)
        (tmp_path / folder / f"in_{folder}.py").write_text("import shared\n")
    load_plugin(tmp_path / "a/in_a.py")
    with pytest.raises(PluginError, match=r"imports 'shared'.* rename"):
        load_plugin(tmp_path / "b/in_b.py")


def test_agents_of_a_module_that_a_plug_in_imports_belong_to_the_plug_in(study, plugin):
    plugin(study.read_text(), "shared.py")
    load_plugin(plugin("import shared\n", "imports_it.py"))
    assert "mine" in {entry.name for entry in list_loaded_entries()}
    assert not {"mine", "other"} & {entry.name for entry in definitions()}


# --- what reaches a worker


def in_a_new_process(code: str, stdin: bytes = b"") -> str:
    """What Python prints that runs elsewhere, and reads its code from a pipe."""
    done = subprocess.run(
        [sys.executable, "-c", code], input=stdin, capture_output=True, timeout=60, check=False, cwd="/"
    )
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout.decode().strip()


@pytest.mark.slow
def test_a_plug_in_reaches_a_worker_without_our_disk_and_with_all_that_it_imports(study):
    load_plugin(study)
    packed = pickle.dumps(user_code())
    for path in study.parent.rglob("*.py"):
        path.unlink()
    code = """
import pickle, sys
from bandits import agent, environment, simulate
pickle.load(sys.stdin.buffer).load()
played = [simulate(environment("bernoulli", means=[0.9, 0.1]), agent(name), horizon=5) for name in ("mine", "other")]
print([float(log.summary()["regret"][0]) for log in played])
"""
    assert in_a_new_process(code, packed) == "[0.0, 0.0]"


NOTEBOOK = """
import threading
import numpy as np
from bandits import Experiment, ScalarAgent, agent, environment, load, register_agent
from bandits.runs import start
from bandits.scheduler import Settings

lock = threading.Lock()

def choose(t): return 0

@register_agent("cell")
class Cell:
    def __init__(self, problem, streams): self.b = streams.size
    def act(self, t, context=None): return np.full(self.b, choose(t), dtype=np.int64)
    def update(self, t, action, feedback): pass

@register_agent("scalar_cell")
class Scalar(ScalarAgent):
    @staticmethod
    def init(state, p): pass
    @staticmethod
    def act(state, t, p, draw): return 0
    @staticmethod
    def update(state, t, arm, reward, p): pass

@register_agent("locked")
class Locked(Cell):
    def act(self, t, context=None):
        with lock: return super().act(t)

E = Experiment(name="notebook", environments=[environment("bernoulli", means=[0.9, 0.1])],
               agents=[agent("cell"), agent("scalar_cell"), agent("locked")], horizon=20, replications=4)
run = start(E, "run", Settings("pool", 1))
print([float(regret) for regret in load("run").summary()["regret"]])
print(run.failures[0])
"""


@pytest.mark.slow
@pytest.mark.parametrize("source", ["notebook", "script"])
def test_agents_of_a_notebook_or_a_script_play_in_workers_or_say_why_not(tmp_path, source):
    """A notebook's cells come from no file, like lines from a pipe; a worker runs a script but for its main part."""
    (tmp_path / "script.py").write_text("if __name__ == '__main__':\n" + indent(NOTEBOOK, "    "))
    command = [sys.executable, *(["script.py"] if source == "script" else [])]
    done = subprocess.run(
        command, input=NOTEBOOK, capture_output=True, text=True, timeout=120, check=False, cwd=tmp_path
    )
    numbers, failure = done.stdout.strip().splitlines()
    assert numbers == "[0.0, 0.0, nan]"
    assert all(fact in failure for fact in ("'locked'", "cannot pickle '_thread.lock'", "load_plugin", "simulate"))


def test_a_run_of_a_checkout_names_its_commit():
    root = Path(__file__).parents[2]
    if not (root / ".git").exists():
        pytest.skip("these tests do not lie in a checkout")
    known = subprocess.run(["git", "-C", root, "rev-parse", "HEAD"], capture_output=True, text=True, check=True).stdout
    assert provenance.read_commit().removesuffix("-dirty") == known.strip()
