"""Outlines: summary statistics of the regret that large parts store, so that tables need not read the rows."""

from __future__ import annotations

import shutil

import numpy as np
import pandas as pd
import pyarrow.parquet as pq
import pytest
from small_study import EASY, SERIAL

from bandits import Experiment, agent, load
from bandits.errors import DamagedPart
from bandits.runs import start
from bandits.runs.in_process import play_here
from bandits.store.parts import encode, identify_part
from bandits.store.run_folder import RunFolder

STUDY = Experiment(
    name="large", environments=[EASY], agents=[agent("ucb1"), agent("uniform")], horizon=50, replications=1400, every=1
)


@pytest.fixture(scope="module")
def original_run(tmp_path_factory):
    """A run with one part for each cell, however the clock has cut its tasks."""
    path = tmp_path_factory.mktemp("large") / "run"
    start(STUDY, path, SERIAL)
    folder = RunFolder.open(path)
    for cell in load(path).cells:
        rows = load(path).select([cell.agent]).dataset().to_table(["replication", "t", "regret", "reward"])
        shutil.rmtree(path / "log" / f"cell={cell.cell}")
        folder.write_part(cell.cell, 0, 1400, encode(rows, identify_part(cell.cell, 0, 1400)))
    return path


@pytest.fixture
def run(original_run, tmp_path):
    return shutil.copytree(original_run, tmp_path / "copy")


def find_first_part(run):
    return next((run / "log" / f"cell={load(run).cells[0].cell}").iterdir())


def test_outlines_give_the_same_tables_and_curves_without_reading_rows(original_run, monkeypatch):
    rows = play_here(STUDY)
    monkeypatch.delattr(RunFolder, "read_part")
    log = load(original_run)
    for method in ("summary", "slope"):
        from_outlines, from_rows = (getattr(source, method)().filter(regex="^(?!run_steps)") for source in (log, rows))
        pd.testing.assert_frame_equal(from_outlines, from_rows, rtol=1e-12)
    values = rows.values(rows.cells[0])[1]

    np.testing.assert_allclose(log.curve(log.cells[0]).mean, values.mean(axis=0), rtol=1e-12)
    np.testing.assert_allclose(log.curve(log.cells[0]).sd, values.std(axis=0, ddof=1), rtol=1e-9, atol=1e-12)

    slopes = np.polyfit(np.log(np.arange(5, 51)), values[:, 4:].T, 1)[0]
    half_width = 1.9617 * slopes.std(ddof=1) / 1400**0.5  # Student's t with 1,399 degrees of freedom
    assert log.slope()["high"][0] == pytest.approx(slopes.mean() + half_width, rel=1e-5)


def test_other_rounds_and_columns_are_read_from_the_rows(original_run):
    for choice in ({"at": 20}, {"column": "reward"}):
        assert load(original_run).summary(**choice)["low"].equals(play_here(STUDY).summary(**choice)["low"])


def test_polars_and_duckdb_read_parts_with_outlines(original_run):
    import duckdb
    import polars as pl

    part = find_first_part(original_run)

    total = load(original_run).select(["ucb1"]).to_pandas()["regret"].sum()

    assert pl.read_parquet(part)["regret"].sum() == pytest.approx(total)
    assert duckdb.read_parquet(str(part)).sum("regret").fetchall()[0][0] == pytest.approx(total)


@pytest.mark.slow
def test_flipped_bit_never_changes_a_number(run):
    part = find_first_part(run)
    cell = load(run).cells[0]
    data = part.read_bytes()
    expected = load(run).values(cell, "regret", 50)[1]
    footer_start = len(data) - 8 - pq.read_metadata(part).serialized_size
    outline_start = footer_start - 8 - int.from_bytes(data[footer_start - 8 : footer_start - 4], "little")

    for position in (
        *range(0, outline_start, outline_start // 10),
        *range(outline_start, footer_start, 97),
        *range(footer_start - 8, footer_start),
    ):
        part.write_bytes(data[:position] + bytes([data[position] ^ 4]) + data[position + 1 :])
        assert np.array_equal(load(run).values(cell, "regret", 50)[1], expected)


def test_damaged_rows_are_detected_on_reading_and_truncation_immediately(run):
    part = find_first_part(run)
    cell = load(run).cells[0]
    data = part.read_bytes()
    position = pq.read_metadata(part).row_group(0).column(2).data_page_offset + 100
    part.write_bytes(data[:position] + bytes([data[position] ^ 4]) + data[position + 1 :])

    assert [damaged.first for damaged, _ in RunFolder.open(run).unfit(cell.cell)] == [0]

    with pytest.raises(DamagedPart):
        load(run).summary(at=20)

    part.write_bytes(data[:-1000])
    with pytest.raises(DamagedPart):
        load(run).summary()


def test_part_of_another_cell_is_reported_as_damaged(run):
    first, second = sorted(run.glob("log/*/*.parquet"))
    shutil.copy(first, second)

    with pytest.raises(DamagedPart, match="another cell"):
        load(run).summary()


def test_replications_that_two_runs_hold_count_once(original_run, tmp_path):
    start(STUDY.replace(replications=30), tmp_path / "few", SERIAL)

    assert load([tmp_path / "few", original_run]).summary()["regret"].equals(load(original_run).summary()["regret"])
