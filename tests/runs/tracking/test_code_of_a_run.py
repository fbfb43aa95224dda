"""Code provenance: edited code resumes only the cells that still reproduce, and workers get the driver's code."""

from __future__ import annotations

import json
import pickle
import re
import subprocess
import sys
from pathlib import Path
from textwrap import indent

import pytest
from snippets import as_a_new_process

from bandits import load_plugin
from bandits.errors import PluginError
from bandits.plugins.sources import engine_digest, read_local_sources
from bandits.plugins.user_code import definitions, user_code
from bandits.registry import list_loaded_entries
from bandits.runs.tracking import provenance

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
BEST = "def choose(t): return 0\n"
WORST = "def choose(t): return 1\n"
REPLAYS = "replaying some finished replications"


@pytest.fixture
def study(plugin, tmp_path) -> Path:
    """An experiment's file that imports from a package beside it, which imports from a module beside that."""
    (tmp_path / "tools").mkdir()
    (tmp_path / "tools/choice.py").write_text("from deep import choose\n")
    (tmp_path / "deep.py").write_text(BEST)
    (tmp_path / "late.py").write_text(BEST)
    return plugin(STUDY, "study.py")


def test_engine_digest_covers_every_source_in_a_checkout_and_a_wheel(tmp_path):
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

    def compute_digest() -> str:
        digests = {
            engine_digest([str(tmp_path / "wheel")]),
            engine_digest([str(tmp_path / "checkout/bandits"), str(tmp_path / "checkout")]),
        }
        assert len(digests) == 1
        return digests.pop()

    for name in files:
        write(name, "1")
    seen = {compute_digest()}
    for name in files:
        write(name, "2")
        seen.add(compute_digest())

    assert len(seen) == 1 + len(files)


def test_engine_digest_changes_after_an_edit_of_a_cached_source(tmp_path, monkeypatch):
    # so that a new file counts as known, too
    monkeypatch.setattr("bandits.plugins.sources._TIMESTAMP_RESOLUTION_NS", -(10**12))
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
def test_edited_module_stops_only_cells_with_changed_results(bandits, study, module, changed):
    assert bandits("run", study, "--out", "run", "--quiet", "--backend", "serial").code == 0

    study.with_name(module).write_text(WORST)
    result = bandits("resume", "run", "--replications", 8, "--backend", "serial")
    assert result.code == 1
    assert re.search(r"4-7: .*does not reproduce", result.err)

    rows = bandits("show", "run", "--json").json
    assert {row["agent"]: row["replications"] for row in rows} == {"mine": 8, "other": 8} | {changed: 4}
    assert f"{module} has changed" in result.err


def test_edited_data_file_of_a_plugin_stops_a_resume(bandits, plugin, tmp_path):
    plugin_file = plugin(STUDY.replace("from tools import choice", HIDDEN), "study.py")
    (tmp_path / "late.py").write_text(BEST)
    (tmp_path / "arm.txt").write_text("0")
    (tmp_path / "by_name.py").write_text("def choose(t): return 0 * t\n")

    assert bandits("run", plugin_file, "--out", "run", "--quiet", "--backend", "serial").code == 0
    assert bandits("resume", "run", "--replications", 6, "--quiet", "--backend", "serial").code == 0

    (tmp_path / "arm.txt").write_text("1")
    with as_a_new_process():
        result = bandits("resume", "run", "--replications", 8, "--backend", "serial")
    assert result.code == 1
    assert "does not reproduce" in result.err


def test_equivalent_edit_allows_a_resume(bandits, study):
    assert bandits("run", study, "--out", "run", "--quiet", "--backend", "serial").code == 0

    study.with_name("deep.py").write_text("# the same, in other words\ndef choose(t): return t - t\n")
    assert bandits("resume", "run", "--replications", 8, "--quiet", "--backend", "serial").code == 0
    assert [row["regret"] for row in bandits("show", "run", "--json").json] == [0, 0]


def test_cell_is_replayed_even_if_the_edited_code_finished_another_cell(bandits, study):
    """The second code finished another cell, and so was the last to play the run."""
    study.with_name("late.py").write_text("def choose(t): raise RuntimeError('not yet')\n")

    assert bandits("run", study, "--out", "run", "--quiet", "--backend", "serial").code == 1

    study.with_name("late.py").write_text(BEST)
    study.with_name("deep.py").write_text(WORST)
    assert bandits("resume", "run", "--quiet", "--backend", "serial").code == 0

    result = bandits("resume", "run", "--replications", 8, "--quiet", "--backend", "serial")
    assert result.code == 1
    assert re.search(r"mine on .* 4-7: .*does not reproduce", result.err)


def test_changed_engine_digest_triggers_a_replay(bandits, monkeypatch):
    """`git describe --dirty` cannot tell two uncommitted edits apart."""
    small = ("--smoke", "--agents", "ucb1", "--quiet", "--backend", "serial")

    assert bandits("run", "quickstart", *small, "--out", "run").code == 0

    monkeypatch.setattr("bandits.runs.tracking.provenance.definitions", list)  # other tests' modules define agents, too
    assert REPLAYS not in bandits("resume", "run", "--replications", 24, "--backend", "serial").err

    monkeypatch.setattr("bandits.runs.tracking.provenance.engine_digest", lambda: "after an edit")
    resumed = bandits("resume", "run", "--replications", 28, "--backend", "serial")
    assert (resumed.code, REPLAYS in resumed.err) == (0, True)


def test_run_without_code_hashes_verifies_and_resumes(bandits):
    small = ("--smoke", "--agents", "ucb1", "--quiet", "--backend", "serial")

    assert bandits("run", "quickstart", *small, "--out", "run").code == 0
    metadata = json.loads(Path("run/run.json").read_text())
    del metadata["crc32"]
    del metadata["code"]
    Path("run/run.json").write_text(json.dumps(metadata))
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


def run_in_new_process(code: str, stdin: bytes = b"") -> str:
    """Run code in another process and directory, and return the output."""
    process = subprocess.run(
        [sys.executable, "-c", code], input=stdin, capture_output=True, timeout=60, check=False, cwd="/"
    )
    assert process.returncode == 0, process.stderr.decode()
    return process.stdout.decode().strip()


@pytest.mark.slow
def test_plugin_and_imports_reach_a_worker_without_the_source_files(study):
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

    assert run_in_new_process(code, packed) == "[0.0, 0.0]"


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
def test_notebook_and_script_agents_play_in_workers_unless_unpicklable(tmp_path, source):
    """A notebook's cells come from no file, like lines from a pipe; a worker runs a script but for its main part."""
    (tmp_path / "script.py").write_text("if __name__ == '__main__':\n" + indent(NOTEBOOK, "    "))
    command = [sys.executable, *(["script.py"] if source == "script" else [])]

    process = subprocess.run(
        command, input=NOTEBOOK, capture_output=True, text=True, timeout=120, check=False, cwd=tmp_path
    )

    numbers, failure = process.stdout.strip().splitlines()
    assert numbers == "[0.0, 0.0, nan]"
    assert all(
        fragment in failure for fragment in ("'locked'", "cannot pickle '_thread.lock'", "load_plugin", "simulate")
    )


def test_provenance_of_a_checkout_is_the_head_commit():
    root = Path(__file__).parents[3]
    if not (root / ".git").exists():
        pytest.skip("these tests do not lie in a checkout")

    head = subprocess.run(["git", "-C", root, "rev-parse", "HEAD"], capture_output=True, text=True, check=True).stdout

    assert provenance.read_commit().removesuffix("-dirty") == head.strip()


def test_sources_follow_an_edited_import(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "bonus_a.py").touch()
    (tmp_path / "bonus_b.py").touch()
    study = tmp_path / "study.py"

    for module in ("bonus_a", "bonus_b", "bonus_a"):
        study.write_text(f"import {module}\n")

        assert [source.module for source in read_local_sources(study)] == ["study", module]
