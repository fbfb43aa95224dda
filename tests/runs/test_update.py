"""Updating a run folder: the result equals a fresh run, only stale cells are played, and nothing is lost."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from itertools import count
from pathlib import Path

import pytest

from bandits import Experiment, agent, environment, load, run, simulate
from bandits.errors import RunFolderError
from bandits.runs import resume, verify
from bandits.runs.in_process import play_here
from bandits.runs.tracking import provenance
from bandits.scheduler.settings import Settings
from bandits.store.folders import Folder
from bandits.store.run_folder import RunFolder
from bandits.store.run_notes import list_run_notes

SERIAL = Settings("serial")
QUIET = ("--quiet", "--backend", "serial")
COINS = environment("bernoulli", means=[0.6, 0.5])
STUDY = Experiment(
    name="study", environments=[COINS], agents=[agent("ucb1"), agent("uniform")], horizon=30, replications=6
)
AGENT_SOURCE = """
import numpy as np
from bandits import register_agent
from choice import ARM

@register_agent("mine")
class Mine:
    def __init__(self, problem, streams): self.size = streams.size
    def act(self, t, context=None): return np.full(self.size, ARM)
    def update(self, t, action, feedback): pass
"""
DECLARATION = """
from bandits import Experiment, agent, environment
STUDY = Experiment(name="study", environments=[environment("bernoulli", means=[0.75, 0.25])],
                   agents=[agent("mine"), agent("ucb1")], horizon=20, replications=4)
"""


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(provenance, "engine_digest", lambda: provenance._engine_at_start)


@pytest.fixture
def study(plugin) -> Path:
    """A file with an agent and its study, which imports a constant from a module beside it."""
    plugin("ARM = 0\n", "choice.py")
    return plugin(AGENT_SOURCE + DECLARATION, "study.py")


def edit_file(file: Path | str, old: str, new: str) -> None:
    Path(file).write_text(Path(file).read_text().replace(old, new))


def list_parts(folder: str) -> dict[Path, int]:
    """Return the parts of a log with inodes; a rewritten part has a new inode."""
    return {path: path.stat().st_ino for path in Path(folder).glob("log/*/*.parquet")}


def read_regret(folder: str, name: str = "mine") -> float:
    return float(load(folder).select(agents=[name]).summary()["regret"].iloc[0])


def matches_fresh_run(folder: str, experiment: Experiment) -> bool:
    return bool(load(folder).to_pandas().equals(play_here(experiment).to_pandas()))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({}, "kept 2 cells"),
        ({"agents": [agent("moss"), *STUDY.agents]}, "kept 2 cells; 1 new"),
        ({"environments": [COINS, environment("bernoulli", means=[0.1, 0.5])]}, "kept 2 cells; 2 new"),
        ({"replications": 9}, "kept 2 cells (adding replications to 2)"),
        ({"environments": [COINS.named("coins")]}, "kept 2 cells"),
    ],
)
def test_extended_study_keeps_existing_parts(changes, message, capsys):
    run(STUDY, "out", settings=SERIAL)
    before = list_parts("out")

    run(STUDY.replace(**changes), "out", settings=SERIAL)

    assert capsys.readouterr().err == f"{message}\n"
    assert before.items() <= list_parts("out").items()
    assert matches_fresh_run("out", STUDY.replace(**changes))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"horizon": 40}, "kept 0 cells; 2 stale (horizon changed)"),
        ({"seed": 1}, "kept 0 cells; 2 stale (seed changed)"),
        ({"agents": [agent("ucb1")]}, "kept 1 cell; 1 no longer in the study"),
        ({"replications": 4}, "kept 2 cells"),
    ],
)
def test_replaced_results_load_and_are_restored_without_playing(changes, message, capsys):
    run(STUDY, "out", settings=SERIAL)
    run(STUDY.replace(**changes), "out", settings=SERIAL)

    assert capsys.readouterr().err.splitlines() == [message, "the replaced results are in out/replaced/1"]
    assert matches_fresh_run("out", STUDY.replace(**changes))

    expected = simulate(COINS, agent("uniform"), horizon=30, replications=6).summary()["regret"].item()
    assert read_regret("out/replaced/1", "uniform") == expected

    run(STUDY, "out", settings=SERIAL)
    assert RunFolder("out").facts()["backend"] == "none"
    assert matches_fresh_run("out", STUDY)
    assert all(finding.ok for finding in verify("out", 1))


@pytest.mark.slow
@pytest.mark.parametrize("recovery", ["update", "resume"])
def test_kill_at_any_write_leaves_a_folder_that_opens_and_loses_nothing(recovery, monkeypatch):
    class Killed(BaseException):
        pass

    later = STUDY.replace(agents=[agent("ucb1"), agent("moss")], replications=4)

    for allowed in count():
        out = f"out{allowed}"
        run(STUDY, out, settings=SERIAL)
        written = {path.read_bytes() for path in list_parts(out)}

        steps = count()
        with monkeypatch.context() as patch:
            for name, real in {"write": Folder.write, "move": Folder.move}.items():

                def step(*arguments, real=real, steps=steps, allowed=allowed):
                    if next(steps) >= allowed:
                        raise Killed
                    real(*arguments)

                patch.setattr(Folder, name, step)
            try:
                run(later, out, settings=SERIAL)
                break
            except Killed:
                pass

        load(out).to_pandas()
        assert written <= {path.read_bytes() for path in Path(out).rglob("*.parquet")}
        if recovery == "resume":
            resume(out, SERIAL)
            assert matches_fresh_run(out, STUDY) or matches_fresh_run(out, later)
        else:
            run(later, out, settings=SERIAL)
            assert matches_fresh_run(out, later)

    assert allowed > 8


def test_changed_package_keeps_only_reproducible_cells(monkeypatch, capsys):
    run(STUDY, "out", settings=SERIAL)
    monkeypatch.setattr(provenance, "_engine_at_start", "edited")
    monkeypatch.setattr("bandits.runs.tracking.staleness._replay", lambda job, *rest: ("ucb1" in job.label, None))

    run(STUDY, "out", settings=SERIAL)

    assert "kept 1 cell; 1 stale (other results since bandits or a library changed)" in capsys.readouterr().err


def test_folder_of_an_unrelated_experiment_is_refused():
    run(STUDY, "out", settings=SERIAL)

    with pytest.raises(RunFolderError, match="holds the experiment 'study'"):
        run(STUDY.replace(name="other", horizon=10), "out", settings=SERIAL)
    assert matches_fresh_run("out", STUDY)


def test_replaced_results_carry_a_note_and_are_not_updated():
    run(STUDY, "out", settings=SERIAL)
    run(STUDY.replace(seed=1), "out", settings=SERIAL)

    assert "has replaced these results" in list_run_notes(RunFolder("out/replaced/1"))[0]

    with pytest.raises(RunFolderError, match="is not empty"):
        run(STUDY, "out/replaced/1", settings=SERIAL)


def test_invalid_study_leaves_the_folder_unchanged(bandits):
    run(STUDY, "out", settings=SERIAL)
    before = Path("out/run.json").read_bytes()

    result = bandits("run", "--environment", COINS.label, "--agents", "ucb1(d=1)", "--horizon", 9, "--out", "out")

    assert (result.code, Path("out/run.json").read_bytes()) == (2, before)


def test_edited_toml_file_is_noted_by_resume_and_applied_by_run(bandits):
    Path("s.toml").write_text('horizon = 20\nenvironments = ["bernoulli(means=[0.3, 0.6])"]\nagents = ["ucb1"]')
    bandits("run", "s.toml", "--out", "out", *QUIET)
    edit_file("s.toml", '"ucb1"', '"ucb1", "moss"')

    assert "s.toml has changed since the run began" in bandits("resume", "out", *QUIET).out

    result = bandits("run", "s.toml", "--out", "out", *QUIET, "--json")
    assert (result.err, len(result.json["kept"])) == ("kept 1 cell; 1 new\n", 1)


def test_outdated_report_is_named(bandits):
    options = ("run", "--environment", COINS.label, "--horizon", 9, "--out", "out", *QUIET, "--agents")
    bandits(*options, "ucb1")
    Path("out/report.html").touch()

    assert "report.html" not in bandits(*options, "ucb1").err
    assert "older than these results: out/report.html" in bandits(*options, "ucb1,moss").err


def test_adding_a_baseline_to_the_plugin_file_keeps_existing_cells(bandits, study):
    bandits("run", study, "--out", "out", *QUIET)
    edit_file(study, 'agent("ucb1")', 'agent("ucb1"), agent("moss")')

    assert bandits("run", study, "--out", "out", *QUIET).err == "kept 2 cells; 1 new\n"
    assert not list_run_notes(RunFolder("out"))


def test_edit_of_a_helper_is_noted_until_the_agent_has_played_again(bandits, study):
    bandits("run", study, "--out", "out", *QUIET)
    edit_file("choice.py", "0", "+1")
    note = "choice.py has changed since the numbers of mine were made"

    assert note in bandits("resume", "out", *QUIET).out
    assert note in bandits("show", "out").out
    assert "kept 1 cell; 1 stale (choice.py changed)" in bandits("run", study, "--out", "out", *QUIET).err
    assert (read_regret("out"), read_regret("out/replaced/1")) == (10, 0)  # 20 rounds at the gaps 0.5 and 0
    assert not list_run_notes(RunFolder("out"))
    assert [path.read_text() for path in Path("out/replaced/1").rglob("choice.py")] == ["ARM = 0\n"]


def test_edited_data_file_makes_the_reading_agent_stale(bandits, study):
    edit_file(study, "self.size, ARM", "self.size, int(np.loadtxt('arm.txt'))")

    for arm in "01":
        Path("arm.txt").write_text(arm)
        result = bandits("run", study, "--out", "out", *QUIET)

    assert "kept 1 cell; 1 stale (arm.txt changed)" in result.err
    assert read_regret("out") == 10


def test_agent_that_was_mended_and_resumed_is_up_to_date(bandits, study):
    edit_file("choice.py", "0", "99")

    assert bandits("run", study, "--out", "out", *QUIET).code == 1

    edit_file("choice.py", "99", "1")
    assert bandits("resume", "out", *QUIET).code == 0
    assert not list_run_notes(RunFolder("out"))
    assert bandits("run", study, "--out", "out", *QUIET).err == "kept 2 cells\n"


def test_cell_that_two_states_of_the_code_have_played_is_stale(bandits, study):
    bandits("run", study, "--out", "out", *QUIET)
    edit_file(study, "self.size, ARM", "self.size, ARM * 1")

    assert bandits("resume", "out", "--replications", 6, *QUIET).code == 0
    assert "1 stale (study.py changed)" in bandits("run", study, "--replications", 6, "--out", "out", *QUIET).err


def test_run_without_a_code_record_keeps_only_built_in_agents(bandits, study):
    bandits("run", study, "--out", "out", *QUIET)
    metadata = json.loads(Path("out/run.json").read_text())
    earlier = {
        name: value for name, value in metadata.items() if name not in ("crc32", "sources", "user_code", "engine")
    }
    Path("out/run.json").write_text(json.dumps(earlier))

    result = bandits("run", study, "--out", "out", *QUIET)

    assert "kept 1 cell; 1 stale (no record of the code of mine)" in result.err


@pytest.mark.slow
def test_class_in_a_notebook_is_stale_when_a_global_changes(capsys):
    notebook = {"__name__": "__main__", "ARM": 0}
    exec(AGENT_SOURCE.replace("from choice import ARM", ""), notebook)
    study = STUDY.replace(environments=[environment("bernoulli", means=[0.75, 0.25])], agents=[agent("mine")])
    regrets = []

    for notebook["ARM"] in (0, 0, 1):
        regrets += run(study, "out", settings=SERIAL).summary()["regret"].tolist()

    assert regrets == [0, 0, 15]
    assert capsys.readouterr().err.splitlines()[:2] == ["kept 1 cell", "kept 0 cells; 1 stale (mine changed)"]


def test_run_folder_stores_the_sources_and_the_commit(bandits, study):
    def run_git(*words: str) -> str:
        command = ["git", "-c", "user.name=A", "-c", "user.email=a@example.org", *words]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()

    run_git("init")
    run_git("add", "study.py", "choice.py")
    run_git("commit", "-m", "Add the study")

    bandits("run", study, "--out", "out", *QUIET)

    sources = RunFolder("out").facts()["sources"]
    assert {source["commit"] for source in sources} == {run_git("rev-parse", "HEAD")}
    assert [Path("out", source["copy"]).read_text() for source in sources] == [study.read_text(), "ARM = 0\n"]


def test_moved_project_tracks_the_moved_sources(bandits):
    Path("old").mkdir()
    Path("old/s.toml").write_text('horizon = 20\nenvironments = ["bernoulli(means=[0.3, 0.6])"]\nagents = ["ucb1"]')
    bandits("run", "old/s.toml", "--out", "old/out", *QUIET)
    Path("old").rename("new")

    assert not list_run_notes(RunFolder("new/out"))

    edit_file("new/s.toml", "20", "30")
    assert "s.toml has changed" in list_run_notes(RunFolder("new/out"))[0]


def test_runs_of_an_edited_file_merge_if_the_shared_agent_is_unchanged(bandits, study):
    bandits("run", study, "--out", "first", *QUIET)
    edit_file(study, 'agent("ucb1")', 'agent("moss")')
    bandits("run", study, "--out", "second", *QUIET)

    assert bandits("merge", "first", "second", "--out", "both").code == 0
    assert load("both").agent_labels == ["mine", "ucb1", "moss"]


@pytest.mark.slow
def test_edited_oracle_makes_a_built_in_agent_stale(bandits, plugin):
    pytest.importorskip("sklearn")
    file = plugin(
        "import numpy as np\nfrom sklearn.base import BaseEstimator, RegressorMixin\n"
        "class Level(RegressorMixin, BaseEstimator):\n"
        "    def fit(self, X, y, sample_weight=None): return self\n"
        "    def predict(self, X): return np.full(len(X), 0.5)\n"
    )
    problem = ("--environment", "linear(n_arms=2, n_features=2)", "--horizon", 8, "--replications", 2)
    options = ("run", *problem, "--plugin", file, "--agents", "squarecb(oracle='Level()')", "--out", "out", *QUIET)

    assert bandits(*options).code == 0
    assert bandits(*options).err == "kept 1 cell\n"

    edit_file(file, "0.5", "0.25")
    assert "1 stale (mine.py changed)" in bandits(*options).err


@pytest.mark.slow
def test_module_that_was_edited_but_not_reloaded_is_reported(plugin, monkeypatch, capsys):
    file = plugin("def choose(): return 0\n", "choice.py")
    monkeypatch.syspath_prepend(file.parent)
    exec(AGENT_SOURCE.replace("ARM)", "choose())").replace("ARM", "choose"), {"__name__": "__main__"})
    edit_file(file, "0", "+1")

    run(STUDY.replace(agents=[agent("mine")]), "out", settings=SERIAL)

    del sys.modules["choice"]
    assert "the module choice in this process differs from its file" in capsys.readouterr().err


def test_run_at_a_uri_is_updated_too(tmp_path):
    pytest.importorskip("fsspec")
    path = f"memory://{tmp_path.name}/out"
    later = STUDY.replace(agents=[agent("ucb1"), agent("moss")], replications=4)

    for study in (STUDY, later, STUDY):
        run(study, path, settings=SERIAL)
        assert matches_fresh_run(path, study)


def test_update_after_an_upgrade_finds_a_single_irreproducible_part(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr("bandits.agents.Uniform.act", lambda self, t, context: self._stream.integers(t, 1))
        run(STUDY.replace(replications=3), "out", settings=SERIAL)
    run(STUDY, "out", settings=SERIAL)

    assert not matches_fresh_run("out", STUDY)

    monkeypatch.setattr(provenance, "_engine_at_start", "upgraded")
    run(STUDY, "out", settings=SERIAL)
    assert matches_fresh_run("out", STUDY)


def test_verify_replays_in_the_python_loop_and_reports_coverage(monkeypatch):
    long = STUDY.replace(agents=[agent("ucb1")], horizon=10_000)
    run(long.replace(replications=2), "out", settings=SERIAL)
    run(long.replace(replications=4), "out", settings=SERIAL)

    monkeypatch.delattr("bandits.simulation.playing.compiled_loop.CompiledLoop.of")
    [finding] = verify("out", sample=1)

    assert (finding.ok, finding.finished, finding.sampled_files) == (True, 4, 1)
    assert finding.files == len(list_parts("out")) > 1


def test_loaded_log_survives_updates_until_replaced_results_are_deleted():
    before = run(STUDY, "out", settings=SERIAL)
    rows = load("out").to_pandas()
    run(STUDY.replace(replications=8), "out", settings=SERIAL, rerun="ucb1")

    assert before.to_pandas().equals(rows)
    assert before.summary()["replications"].tolist() == [6, 6]

    shutil.rmtree("out/replaced")
    with pytest.raises(RunFolderError, match="load the run again"):
        before.to_pandas()


@pytest.mark.slow
def test_compare_pairs_current_and_replaced_results(bandits, study):
    bandits("run", study, "--out", "out", *QUIET)
    edit_file("choice.py", "0", "+1")
    bandits("run", study, "--out", "out", *QUIET)

    for runs in (["out", "out/replaced/1"], ["out/replaced/1", "out"]):
        [pair] = bandits("compare", *runs, "--agents", "mine", "--json").json["pairs"]
        assert (pair["agent"], pair["other"], abs(pair["gain"])) == ("mine (replaced/1)", "mine", 10)

    assert bandits("report", "out", "out/replaced/1").code == 0


def test_results_from_before_a_forced_rerun_never_come_back(monkeypatch):
    with monkeypatch.context() as patch:  # a change that no record shows
        patch.setattr("bandits.agents.Uniform.act", lambda self, t, context: self._stream.integers(t, 1))
        run(STUDY, "out", settings=SERIAL)
        run(STUDY.replace(replications=3), "out", settings=SERIAL)
    run(STUDY.replace(replications=2), "out", settings=SERIAL, rerun="uniform")
    run(STUDY, "out", settings=SERIAL)

    assert matches_fresh_run("out", STUDY)


def test_dry_run_reports_kept_cells_and_changes_nothing(bandits):
    options = ("run", "--environment", COINS.label, "--horizon", 9, "--out", "out", *QUIET, "--agents", "ucb1,uniform")
    bandits(*options)
    before = list_parts("out"), Path("out/run.json").read_bytes()

    assert bandits(*options, "--dry-run").out == "dry run: kept 2 cells\n"
    assert "kept 1 cell; 1 stale (--rerun)\n1 cell, " in bandits(*options, "--dry-run", "--rerun", "ucb1").out
    assert "cannot rerun 'ucb'" in bandits(*options, "--rerun", "ucb").err
    assert (list_parts("out"), Path("out/run.json").read_bytes()) == before
