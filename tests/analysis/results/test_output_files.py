"""Commands never write their output over a run's own files."""

from __future__ import annotations

import os
import shutil
import sys
from pathlib import Path

import pandas as pd
import pytest

from bandits.cli.export import write_file
from bandits.errors import RunFolderError
from bandits.store.run_folder import RunFolder

needs_posix = pytest.mark.skipif(sys.platform == "win32", reason="needs links, pipes and permissions")


@pytest.fixture
def run(study, tmp_path):
    return Path(shutil.copytree(study, tmp_path / "run"))


def read_files(folder):
    return {file: file.read_bytes() for file in folder.rglob("*") if file.is_file()}


@pytest.mark.parametrize("name", ["run.json", "cells.parquet", "log/all.parquet", "new/../run.json", "RUN.JSON"])
def test_export_refuses_the_files_of_any_run(bandits, study, run, name):
    before = read_files(run)

    result = bandits("export", study, "--out", f"run/{name}")

    assert result.code == 2
    assert "belongs to the run" in result.err
    assert read_files(run) == before


def test_plot_and_predict_refuse_the_files_of_a_run(bandits, run):
    pd.DataFrame({"x": range(12), "y": [1, 2, 2, 4, 5, 7, 7, 9, 10, 12, None, None]}).to_csv("t.csv", index=False)

    assert "log belongs to the run" in bandits("plot", run, "--out", "run/log").err
    assert (
        "belongs to the run" in bandits("predict", "t.csv", "--label", "y", "--count", 10, "--out", "run/run.json").err
    )


@pytest.mark.parametrize("name", ["run/log.csv", "run/tables/run.json", "run/files/summary.csv", "run.json"])
def test_other_files_can_be_written_again(run, tmp_path, name):
    write_file(["first"], tmp_path / name)
    write_file(["second"], tmp_path / name)

    assert (tmp_path / name).read_text() == "second"


def test_files_of_trials_and_searches_are_refused(run):
    folder = RunFolder(run)
    folder.write_facts(folder.facts() | {"result_files": ["trial/0/a.png"], "tuned": {"metric": "loss"}})

    for name in ("files/trial/0/a.png", "tries.csv"):
        with pytest.raises(RunFolderError, match="belongs to the run"):
            write_file([b""], run / name)


@needs_posix
def test_link_into_a_run_is_refused(run, tmp_path):
    (tmp_path / "latest.json").symlink_to(run / "run.json")

    with pytest.raises(RunFolderError, match="belongs to the run"):
        write_file(["[]"], tmp_path / "latest.json")


@needs_posix
def test_replaced_file_keeps_its_link_and_permissions(tmp_path):
    table = tmp_path / "table.tex"
    table.touch(0o600)
    (tmp_path / "link.tex").symlink_to(table)

    write_file(["new"], tmp_path / "link.tex")

    assert (table.read_text(), table.stat().st_mode & 0o777) == ("new", 0o600)


@needs_posix
def test_pipe_gets_the_output():
    reader, writer = os.pipe()
    with os.fdopen(reader, "rb") as source, os.fdopen(writer, "wb"):
        write_file(["a", "b"], Path(f"/dev/fd/{writer}"))

        assert source.read(2) == b"ab"
