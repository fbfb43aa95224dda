"""Large parts hold an outline of their regret: it gives the same numbers without reading the rows."""

from __future__ import annotations

import shutil

import numpy as np
import pandas as pd
import pyarrow.parquet as pq
import pytest
from small_study import EASY, SERIAL

from bandits import Experiment, agent, load
from bandits.errors import DamagedPart
from bandits.io.store.parts import encode, identify_part
from bandits.io.store.run_folder import RunFolder
from bandits.runs import start
from bandits.runs.in_process import play_here

STUDY = Experiment(
    name="large", environments=[EASY], agents=[agent("ucb1"), agent("uniform")], horizon=50, replications=1400, every=1
)


@pytest.fixture(scope="module")
def whole(tmp_path_factory):
    """A run with one part for each cell, however the clock has cut its tasks."""
    path = tmp_path_factory.mktemp("large") / "run"
    start(STUDY, path, SERIAL)
    folder = RunFolder.open(path)
    for facts in load(path).cells:
        rows = load(path).select([facts.agent]).dataset().to_table(["replication", "t", "regret", "reward"])
        shutil.rmtree(path / "log" / f"cell={facts.cell}")
        folder.write_part(facts.cell, 0, 1400, encode(rows, identify_part(facts.cell, 0, 1400)))
    return path


@pytest.fixture
def run(whole, tmp_path):
    return shutil.copytree(whole, tmp_path / "copy")


def first_part(run):
    return next((run / "log" / f"cell={load(run).cells[0].cell}").iterdir())


def test_tables_and_curves_are_those_of_the_rows_and_decode_no_column(whole, monkeypatch):
    rows = play_here(STUDY)
    monkeypatch.delattr(RunFolder, "read_part")
    log = load(whole)
    for question in ("summary", "slope"):
        mine, theirs = (getattr(source, question)().filter(regex="^(?!run_steps)") for source in (log, rows))
        pd.testing.assert_frame_equal(mine, theirs, rtol=1e-12)
    values = rows.values(rows.cells[0])[1]
    np.testing.assert_allclose(log.curve(log.cells[0]).mean, values.mean(axis=0), rtol=1e-12)
    np.testing.assert_allclose(log.curve(log.cells[0]).sd, values.std(axis=0, ddof=1), rtol=1e-9, atol=1e-12)
    slopes = np.polyfit(np.log(np.arange(5, 51)), values[:, 4:].T, 1)[0]
    assert log.slope()["high"][0] == pytest.approx(slopes.mean() + 1.9617 * slopes.std(ddof=1) / 1400**0.5, rel=1e-5)


def test_other_rounds_and_columns_are_read_from_the_rows(whole):
    for choice in ({"at": 20}, {"column": "reward"}):
        assert load(whole).summary(**choice)["low"].equals(play_here(STUDY).summary(**choice)["low"])


def test_other_tools_read_the_rows(whole):
    import duckdb
    import polars as pl

    part, total = first_part(whole), load(whole).select(["ucb1"]).to_pandas()["regret"].sum()
    assert pl.read_parquet(part)["regret"].sum() == pytest.approx(total)
    assert duckdb.read_parquet(str(part)).sum("regret").fetchall()[0][0] == pytest.approx(total)


def test_a_flipped_bit_never_changes_a_number(run):
    part, facts = first_part(run), load(run).cells[0]
    data, expected = part.read_bytes(), load(run).values(facts, "regret", 50)[1]
    footer = len(data) - 8 - pq.read_metadata(part).serialized_size
    outline = footer - 8 - int.from_bytes(data[footer - 8 : footer - 4], "little")
    for position in (*range(0, outline, outline // 10), *range(outline, footer, 97), *range(footer - 8, footer)):
        part.write_bytes(data[:position] + bytes([data[position] ^ 4]) + data[position + 1 :])
        assert np.array_equal(load(run).values(facts, "regret", 50)[1], expected)


def test_damage_to_the_rows_shows_when_they_are_read_and_a_cut_file_at_once(run):
    part, facts = first_part(run), load(run).cells[0]
    data, position = part.read_bytes(), pq.read_metadata(part).row_group(0).column(2).data_page_offset + 100
    part.write_bytes(data[:position] + bytes([data[position] ^ 4]) + data[position + 1 :])
    assert [damaged.first for damaged, _ in RunFolder.open(run).unfit(facts.cell)] == [0]
    with pytest.raises(DamagedPart):
        load(run).summary(at=20)
    part.write_bytes(data[:-1000])
    with pytest.raises(DamagedPart):
        load(run).summary()


def test_the_whole_part_of_another_cell_is_damage(run):
    first, second = sorted(run.glob("log/*/*.parquet"))
    shutil.copy(first, second)
    with pytest.raises(DamagedPart, match="another cell"):
        load(run).summary()


def test_replications_that_two_runs_hold_count_once(whole, tmp_path):
    start(STUDY.replace(replications=30), tmp_path / "few", SERIAL)
    assert load([tmp_path / "few", whole]).summary()["regret"].equals(load(whole).summary()["regret"])
