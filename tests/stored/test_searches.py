"""Searches of earlier releases open whole. Each fixture was written by the release in its name."""

from __future__ import annotations

import tarfile
from pathlib import Path

import pytest

from bandits import load, search
from bandits.errors import RunFolderError

ARCHIVE = Path(__file__).parents[1] / "applications/tuning/stored_searches.tar.xz"
LOSSES = [128.0, 5.0, 102.0, 121.0, 24.0, 370.0, 169.0, 290.0]


@pytest.fixture(autouse=True)
def stored_searches(tmp_path, monkeypatch):
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(tmp_path, filter="data")
    monkeypatch.chdir(tmp_path)


def read_files(folder):
    return {path.name: path.read_bytes() for path in Path(folder).iterdir()}


def test_search_of_0_2_0_opens_with_its_winner_and_stays_unchanged(bandits):
    before = read_files("loss_0_2_0")

    assert load("loss_*").to_pandas().value.tolist() == LOSSES
    assert bandits("show", "loss_0_2_0").out.startswith("Best settings: width=15, kind=a\n")
    assert "370" in bandits("export", "loss_0_2_0").out
    assert read_files("loss_0_2_0") == before


def test_search_with_two_metrics_opens_with_its_front():
    log = load("front_0_5_0")
    widths = {trial.key: trial.parameters["width"] for trial in log.trials}

    assert log.to_pandas("size").value.tolist() == [18, 45, 21, 84, 39, 108]
    assert [widths[key] for key in log.search["front"]] == [28, 15, 13, 7, 6]


def test_search_on_items_opens_with_its_texts_and_failures(bandits):
    means = load("items_0_5_0").summary().set_index("trial")["mean"].to_dict()

    assert means == {"prompt=cc": 3, "prompt==a, c": 6, "prompt=b": 1.5}
    assert bandits("show", "items_0_5_0").out.startswith("Best settings: prompt==a, c\n")
    assert "1 failed replication" in bandits("show", "items_0_5_0").out


@pytest.mark.slow
@pytest.mark.parametrize("folder", ["loss_0_2_0", "front_0_5_0"])
def test_table_of_tries_has_a_report(bandits, folder):
    assert bandits("report", folder).code == 0
    assert "width" in Path(folder, "report.html").read_text()
    assert load(folder).trials


def test_unfinished_line_is_no_try_and_a_damaged_line_is_named():
    table = Path("loss_0_2_0/tries.csv")
    table.write_bytes(table.read_bytes().replace(b"\r\n", b"\n")[:-7])
    assert load("loss_0_2_0").to_pandas().value.tolist() == LOSSES[:-1]

    table.write_text("width,kind,value,seconds,error\n1,2\n")
    with pytest.raises(RunFolderError, match="try 1 has 2 columns"):
        load("loss_0_2_0")


@pytest.mark.parametrize("ending", [b"", b"\r\n,,,,\r\n", b"\r\n,,"])
def test_table_that_an_editor_has_saved_keeps_its_last_try(ending):
    table = Path("loss_0_2_0/tries.csv")
    table.write_bytes(table.read_bytes().rstrip() + ending)

    assert load("loss_0_2_0").to_pandas().value.tolist() == LOSSES


@pytest.mark.parametrize("text", ["", "width;kind;value;seconds;error\n", "width,kind,value,seconds,error,note\n"])
def test_table_with_other_columns_is_refused_with_the_cause(text):
    Path("loss_0_2_0/tries.csv").write_text(text)

    with pytest.raises(RunFolderError, match="seconds and error, with commas"):
        load("loss_0_2_0")


@pytest.mark.parametrize(("folder", "release"), [("loss_0_2_0", "0.2.0"), ("scales_0_7_0", "0.7.0")])
def test_search_that_cannot_go_on_names_its_release(bandits, folder, release):
    n_tries = len(load(folder).trials)
    options = ("--sweep", "rate=3e-6..3e-4", "--goal", "min", "--by", "random_search", "--seed", 3, "--budget", 9)

    assert f"began with: bandits {release}" in bandits("tune", "echo {rate}", *options, "--out", folder).err
    assert len(load(folder).trials) == n_tries


def test_search_of_0_19_0_goes_on_from_its_escaped_texts():
    space = {"v": ["=1+1", "a\nb", "c"]}

    result = search(lambda v: 100, space, tries=3, by="random_search", seed=1, out="escaped_0_19_0")

    expected = {"=1+1": 4, "c": 1, "a\nb": 100}
    assert {attempt.settings["v"]: attempt.value for attempt in result.tries} == expected
    log = load("escaped_0_19_0")
    assert {trial.parameters["v"]: log.last(trial, "value")[0] for trial in log.trials} == expected
