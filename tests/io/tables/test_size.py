"""Memory limits of table readers, for plain and compressed files."""

import gzip
import io
import zipfile
from pathlib import Path
from unittest.mock import Mock

import pandas as pd
import pytest

from bandits import Streams, environment
from bandits.environments.contextual._tables import features
from bandits.errors import BadParameter
from bandits.io.tables import size
from bandits.io.tables.files import read_table
from bandits.io.tables.number_files import read_numbers

TEXT = b"page,spent\n" + b"A,1\n" * 500_000  # 2 MB


def make_zip():
    sink = io.BytesIO()
    with zipfile.ZipFile(sink, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("visits.csv", TEXT)
    return sink.getvalue()


def make_parquet():
    sink = io.BytesIO()
    pd.DataFrame({"page": "A", "spent": range(500_000)}).to_parquet(sink)
    return sink.getvalue()


@pytest.mark.parametrize("make", [lambda: TEXT, lambda: gzip.compress(TEXT), make_zip, make_parquet])
def test_oversized_table_is_refused_with_needed_and_available_memory(tmp_path, monkeypatch, make):
    (tmp_path / "visits").write_bytes(make())

    assert len(read_table(tmp_path / "visits")) == 500_000

    monkeypatch.setattr(size, "memory", lambda: 10e6)
    with pytest.raises(ValueError, match=r"\d+\.\d GB of memory.* 0\.0 GB"):
        read_table(tmp_path / "visits")


def test_oversized_file_of_numbers_is_refused_before_reading(tmp_path, monkeypatch):
    (tmp_path / "means.csv").write_bytes(b"1,2\n" * 500_000)
    monkeypatch.setattr(size, "memory", lambda: 10e6)
    monkeypatch.setattr(Path, "read_bytes", lambda path: pytest.fail("it was read"))

    with pytest.raises(ValueError, match=r"means\.csv: .* GB of memory"):
        read_numbers(tmp_path / "means.csv")


def test_detected_memory_is_plausible():
    assert 1e8 < size.memory() < 1e14


def test_memory_estimate_counts_cells_as_well_as_bytes(tmp_path, monkeypatch):
    (tmp_path / "visits").write_bytes(TEXT)
    monkeypatch.setattr(size, "memory", lambda: 10 * len(TEXT))

    with pytest.raises(ValueError, match="GB of memory"):
        read_table(tmp_path / "visits")


@pytest.mark.parametrize(
    "error", [MemoryError(), pd.errors.ParserError("Error tokenizing data. C error: out of memory")]
)
def test_out_of_memory_error_is_reported(tmp_path, monkeypatch, error):
    (tmp_path / "visits").write_bytes(TEXT[:99])
    monkeypatch.setattr(pd, "read_csv", Mock(side_effect=error))

    with pytest.raises(ValueError, match="ran out of memory"):
        read_table(tmp_path / "visits")


def test_need_just_above_the_limit_is_shown_as_larger(monkeypatch):
    monkeypatch.setattr(size, "memory", lambda: 3.79e9)

    with pytest.raises(ValueError, match=r"3\.8 GB of memory or more, but 3\.7 GB are available"):
        size.check_size(int(3.795e9 / size.MOST_TIMES))


def test_indicators_are_refused_if_their_copies_do_not_fit(monkeypatch):
    table = pd.DataFrame({"town": [f"town {k % 100}x" for k in range(1000)], "label": ["a", "b", "b", "a"] * 250})
    monkeypatch.setattr(features, "memory", lambda: 2 * 8 * 100 * 1000)  # room for two copies

    with pytest.raises(BadParameter, match=r"100 indicators of column 'town' need .* such as hashed_ucb"):
        environment("classification", data=table, label="label").build(Streams(0, 2))
