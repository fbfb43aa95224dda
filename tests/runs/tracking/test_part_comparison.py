"""Parts that are merged have played the same code and data, or the merge is refused. `load` keeps them apart."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path
from unittest import mock

import pytest
from snippets import as_a_new_process

from bandits import load
from bandits.store.run_folder import RunFolder

STUDY = """
import os, runpy, sys
from pathlib import Path
from bandits import Experiment, environment, agent, register_environment

{top}

@register_environment("two_arms")
class TwoArms:
    n_arms = 2

    def __init__(self, rng):
        self.gap = float({gap})

    def step(self, arm):
        return 0.0, self.gap

ARMS = [environment("two_arms")]
EXPERIMENT = Experiment(name="gap", environments=ARMS, agents=[agent("uniform")], horizon=5, replications=6)
"""
slow = pytest.mark.slow


@pytest.fixture
def play(bandits, tmp_path, monkeypatch):
    """Return a function that plays the next of three parts in a project folder of its own, with some files."""
    played = []

    def play_part(gap: str, top: str = "", files: dict[str, str] | None = None, newline="\n", **variables: str):
        played.append(number := len(played) + 1)
        project = tmp_path / f"machine{number}" / "project"
        for name, text in {"study.py": STUDY.format(top=top, gap=gap), **(files or {})}.items():
            (project / name).parent.mkdir(parents=True, exist_ok=True)
            (project / name).write_text(text, newline=newline)

        options = ("--part", f"{number}/3", "--backend", "serial", "--quiet", "--out", tmp_path / f"part{number}")
        with monkeypatch.context() as patch, mock.patch.dict(os.environ, variables), as_a_new_process():
            patch.chdir(project)
            patch.syspath_prepend(project / "site-packages")
            assert bandits("run", "study.py", *options).code == 0

    return play_part


@pytest.fixture
def merge(bandits):
    """Return a function that merges all parts, and returns the warnings that it has printed and stored."""

    def merge_parts() -> list[str]:
        parts = sorted(Path().glob("part*"))
        merged = bandits("merge", *parts, "--out", "whole")
        assert merged.code == 0, merged.err
        assert f"({len(parts)} parts, " in merged.out

        notes = list(RunFolder("whole").read_record().notes)
        assert all(note in merged.err for note in notes)
        return notes

    return merge_parts


@pytest.fixture
def refuse(bandits):
    """Return a function that tries to merge all parts, and returns the refusal."""

    def try_to_merge() -> str:
        refused = bandits("merge", *sorted(Path().glob("part*")), "--out", "whole")
        assert (refused.code, Path("whole").exists()) == (2, False)
        return refused.err

    return try_to_merge


@pytest.mark.parametrize(
    ("top", "gap"),
    [
        ("", 'os.getenv("GAP", "0.1")'),
        ('GAP = os.getenv("GAP", "0.1")', "GAP"),
        pytest.param("", 'os.environ.setdefault("GAP", "0.1")', marks=slow),
        pytest.param("", 'dict(os.environ) and os.getenv("GAP", "0.1")', marks=slow),
    ],
)
def test_other_variable_is_refused_by_merge_and_kept_apart_by_load(play, refuse, top, gap):
    play(gap, top)
    play(gap, top, GAP="0.5")
    play(gap, top, GAP="0.5")

    assert "$GAP differs between part1 and part2" in refuse()

    with pytest.warns(UserWarning, match=r"\$GAP differs between part1 and part"):
        rows = load(["part1", "part2", "part3"]).summary()
    assert rows[["agent", "regret", "replications"]].round(6).values.tolist() == [
        ["uniform", 0.5, 2],
        ["uniform (part2)", 2.5, 4],
    ]


@slow
@pytest.mark.parametrize(
    ("top", "gap", "file", "name"),
    [
        ("", 'Path("gap.txt").read_text()[6:]', "gap.txt", "gap.txt"),
        ('GAP = Path(__file__).with_name("gap.txt").read_text()[6:]', "GAP", "gap.txt", "gap.txt"),
        ("", '(Path.home() / "gap.txt").read_text()[6:]', "../gap.txt", "~/gap.txt"),
        ("from labgaps import GAP", "GAP", "site-packages/labgaps.py", "the package labgaps"),
    ],
)
def test_other_file_or_package_is_refused(play, refuse, tmp_path, top, gap, file, name):
    for number in (1, 2):
        play(gap, top, {file: f"GAP = 0.{number}"}, HOME=str(tmp_path / f"machine{number}"))

    assert f"{name} differs between" in refuse()


@slow
@pytest.mark.filterwarnings("ignore:.* differs between")
def test_show_advises_no_merge_that_is_refused(play, refuse, bandits):
    play('os.environ["GAP"]', GAP="0.1")
    play('os.environ["GAP"]', GAP="0.5")
    assert "differs between part1 and part2" in refuse()

    shown = bandits("show", "part1", "part2").out
    assert "cannot be joined" in shown and "bandits merge" not in shown


@slow
def test_show_advises_to_merge_equal_parts(play, bandits):
    play("0.1")
    play("0.1")

    assert "'bandits merge' joins the parts" in " ".join(bandits("show", "part1", "part2").out.split())


def test_harmless_differences_get_no_warning(play, merge, tmp_path):
    top = """
ROOT = Path(__file__).parent
WORKERS = os.getenv("WORKERS")

def read_gap():
    os.environ["SLURM_ARRAY_TASK_ID"], os.environ["API_TOKEN"], os.environ.setdefault("LOGGING", "off"), {**os.environ}
    import gap_of_part
    return gap_of_part.GAP + runpy.run_path(str(ROOT / "more.py"))["GAP"]
"""
    files = {"gap_of_part.py": "GAP = 0.2\n", "more.py": "GAP = 0.1\n"}
    first = {"SLURM_ARRAY_TASK_ID": "1", "WORKERS": "4", "INVOCATION_ID": "a", "LOGGING": "off"}
    second = {"SLURM_ARRAY_TASK_ID": "2", "WORKERS": "4", "INVOCATION_ID": "b", "XDG_STATE_HOME": str(tmp_path)}

    play("read_gap()", top, files, API_TOKEN="4711", **first)
    play("read_gap()", top, files, "\r\n", API_TOKEN="4711", **second)

    assert merge() == []


@slow
def test_variable_that_reaches_no_cell_gets_no_warning(play, merge):
    for workers in "48":
        play("0.3", 'WORKERS = os.getenv("WORKERS")', WORKERS=workers)

    assert merge() == []


@slow
def test_other_source_that_a_cell_runs_is_refused(bandits, play):
    for gap in (0.5, 0.1):
        play('runpy.run_path("gaps.py")["GAP"]', files={"gaps.py": f"GAP = {gap}"})

    refused = bandits("merge", "part1", "part2", "--out", "whole")

    assert refused.code == 2
    assert "different code or data: gaps.py differs" in refused.err
    assert not Path("whole").exists()


@pytest.mark.parametrize(
    ("entry", "change", "name"),
    [("versions", {"scipy": "1.0"}, "scipy"), ("engine", ["edited"], "the package bandits")],
)
def test_other_library_or_engine_is_named(bandits, merge, entry, change, name):
    study = ("--environment", "bernoulli(means=[0.2,0.7])", "--agents", "uniform", "--horizon", 5, "--quiet")
    for number in (1, 2):
        bandits("run", *study, "--part", f"{number}/2", "--out", f"part{number}")
    folder = RunFolder("part2")
    record = folder.read_record()
    record.entries[entry] = record.entries[entry] | change if isinstance(change, dict) else change
    folder.write_record(record)

    (warning,) = merge()

    assert warning.startswith(f"{name} differs between")


@slow
def test_script_is_compared_by_its_fingerprints(bandits, refuse):
    """No worker sees what a script reads on import."""
    start = """
if __name__ == "__main__":
    from bandits.runs import start
    from bandits.scheduler import Settings
    start(EXPERIMENT, f"part{sys.argv[1]}", Settings("serial", part=(int(sys.argv[1]), 3)))
"""

    def run_script(number: int, gap: str, value: str) -> None:
        Path("script.py").write_text(STUDY.format(top='GAP = os.environ["GAP"]', gap=gap) + start)
        subprocess.run([sys.executable, "script.py", str(number)], env=os.environ | {"GAP": value}, check=True)

    run_script(1, "GAP", "0.5")
    run_script(2, "GAP", "0.1")
    assert "a global variable of two_arms differs" in refuse()
    assert load(["part1", "part2"]).summary()["regret"].round(6).tolist() == [2.5, 0.5]

    run_script(3, "GAP[:2]", "0.5")
    assert (
        "different code or data: the code of two_arms differs"
        in bandits("merge", "part1", "part3", "--out", "other").err
    )


def test_other_credential_gets_a_warning_until_an_update_replaces_the_cell(play, merge, bandits, monkeypatch):
    for password in ("sesame", "swordfish"):
        play('len(os.getenv("DB_PASSWORD"))', DB_PASSWORD=password)
    merge()
    monkeypatch.setenv("DB_PASSWORD", "swordfish")

    before = bandits("show", "whole")
    updated = bandits("run", "machine2/project/study.py", "--backend", "serial", "--out", "whole")
    after = bandits("show", "whole")

    assert "$DB_PASSWORD differs" in before.out
    assert "1 stale" in updated.err
    assert "$DB_PASSWORD" not in after.out + after.err


@pytest.mark.parametrize(("name", "code"), [("GITHUB_TOKEN", 0), ("EOS_TOKEN", 2)])
def test_parts_with_other_tokens_merge_only_if_the_token_is_a_credential(play, bandits, name, code):
    for token in ("made-up-1", "made-up-2"):
        play(f'0.5 * bool(os.getenv("{name}"))', **{name: token})

    merged = bandits("merge", "part1", "part2", "--out", "whole")

    assert merged.code == code
    assert f"${name} differs" in merged.out + merged.err


def test_parts_of_two_releases_get_a_warning(play, merge):
    play("0.5")
    play("0.5")
    folder = RunFolder("part1")
    record = folder.read_record()
    record.versions = {**record.versions, "bandits": "0.12.0"}
    folder.write_record(record)

    (warning,) = merge()
    assert "bandits differs between part1 and part2" in warning
