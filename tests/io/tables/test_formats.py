"""One table in every kind of file."""

import bz2
import datetime
import gzip
import io
import json
import lzma
import zipfile
from compression import zstd

import openpyxl
import pandas as pd
import pyarrow as pa
import pytest

from bandits.io.tables.files import read_table

FRAME = pd.DataFrame({"visitor": ["ann", "bob", "cho"], "page": ["A", "B", "A"], "spent": [980.5, 1250.0, 0.0]})
TEXT = FRAME.to_csv(index=False).encode()


def make_zip(**files):
    sink = io.BytesIO()
    with zipfile.ZipFile(sink, "w") as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return sink.getvalue()


def make_workbook(**sheets):
    book = openpyxl.Workbook()
    sink = io.BytesIO()
    book.remove(book.active)
    for name, rows in sheets.items():
        sheet = book.create_sheet(name)
        for row in rows:
            sheet.append(row)
    book.save(sink)
    return sink.getvalue()


def make_arrow_stream():
    sink = io.BytesIO()
    table = pa.table(FRAME)
    with pa.ipc.new_stream(sink, table.schema) as stream:
        stream.write(table)
    return sink.getvalue()


def export_frame(method, **options):
    sink = io.BytesIO()
    getattr(FRAME, method)(sink, **options)
    return sink.getvalue()


ROWS = [[*FRAME.columns], *FRAME.to_numpy(dtype=object).tolist()]
RECORDS = FRAME.to_dict("records")
FILES = {
    "visits.csv.gz": gzip.compress(TEXT),
    "visits.csv.bz2": bz2.compress(TEXT),
    "visits.csv.xz": lzma.compress(TEXT),
    "visits.csv.zst": zstd.compress(TEXT),
    "visits.arrow": make_arrow_stream(),
    "visits.zip": make_zip(**{"visits.csv": TEXT, "__MACOSX/._visits.csv": b"\0"}),
    "folder.zip": make_zip(**{"may/visits.csv": TEXT, "may/.DS_Store": b"\0", "README.txt": b"Hi", "LICENSE": b"MIT"}),
    "visits.xlsx": make_workbook(Visits=ROWS),
    "notes first.xlsx": make_workbook(
        Notes=[["Exported in May"], ["by Ann"]], Visits=[[], *([None, *row] for row in ROWS)]
    ),
    "visits.json": json.dumps(RECORDS).encode(),
    "in a record.json": json.dumps({"from": "shop", "rows": RECORDS}).encode(),
    "columns.json": json.dumps(FRAME.to_dict("list")).encode(),
    "visits.jsonl": export_frame("to_json", orient="records", lines=True),
    "words among numbers.jsonl": b"".join(json.dumps(one).encode() + b"\n" for one in RECORDS[:2])
    + b'{"visitor": "cho", "page": "A", "spent": "0"}',
    "visits.parquet": export_frame("to_parquet"),
    "visits.feather": export_frame("to_feather"),
    "no ending": TEXT,
}


@pytest.mark.parametrize("name", FILES)
def test_table_is_the_same_in_every_kind_of_file(tmp_path, name):
    (tmp_path / name).write_bytes(FILES[name])

    table = read_table(tmp_path / name)
    pd.testing.assert_frame_equal(table.frame, FRAME, check_dtype=False)

    assert table.remarks == ()


def test_workbook_dates_error_cells_and_numeric_texts_are_parsed(tmp_path):
    day = datetime.datetime(2026, 3, 31)
    rows = [["page", "day", "spent"], ["A", day, "1,250.50"], ["B", day, "#N/A"], ["Total", None, 1250.5]]
    (tmp_path / "visits.xlsx").write_bytes(make_workbook(Visits=rows))

    table = read_table(tmp_path / "visits.xlsx")

    assert table.frame["day"].tolist() == [day, day]
    assert table.frame["spent"].fillna(-1).tolist() == [1250.5, -1]
    assert table.remarks == ("left out the line 'Total'",)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"", "is empty"),
        (make_zip(a=b"1", b=b"2"), "2 files.* unpack"),
        (make_workbook(Empty=[]), "no sheet holds a table"),
        (b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR", "image/png"),
        (b"<html><table><tr><td>page", "web page"),
        (b"page,spent\nA,1,250,000\nB,3\n", "more cells .* in quotes"),
        (b"page,spent\nA,1,250\nB,3,980\n", "more cells .* in quotes"),
        (b"PAR1 and then nothing", "cannot read"),
    ],
)
def test_file_without_a_table_gives_a_one_line_error(tmp_path, content, message):
    (tmp_path / "visits").write_bytes(content)

    with pytest.raises(ValueError, match=message) as refused:
        read_table(tmp_path / "visits")
    assert "\n" not in str(refused.value)


def test_codes_stored_as_text_keep_leading_zeros(tmp_path):
    """1 and 01 may be two arms; as a reward they are numbers."""
    pd.DataFrame({"arm": ["01", "1", "1"], "spent": ["3", "4", "5"]}).to_parquet(tmp_path / "visits")

    table = read_table(tmp_path / "visits")

    assert table.choices("arm", "arm")[0] == ["01", "1"]
    assert table.numbers("spent").tolist() == [3, 4, 5]


def test_list_of_texts_is_one_column(tmp_path):
    (tmp_path / "offers").write_text('offer\nA\nbig bundle\nsmall bundle\n"x, y"\n')

    assert read_table(tmp_path / "offers").frame["offer"].tolist() == ["A", "big bundle", "small bundle", "x, y"]


@pytest.mark.parametrize("name", ["PK", "PAR1", "FEA1", "ARROW1", "BZh9", "[id]", "{id}", "<id>", "<table>"])
def test_text_may_begin_like_another_format(tmp_path, name):
    (tmp_path / "visits").write_text(f"{name},page\n1,A\n2,B\n")

    assert read_table(tmp_path / "visits").frame.to_dict("list") == {name: [1, 2], "page": ["A", "B"]}


def test_named_parquet_index_becomes_columns(tmp_path):
    FRAME.set_index(["visitor", "page"]).to_parquet(tmp_path / "visits")
    pd.testing.assert_frame_equal(read_table(tmp_path / "visits").frame, FRAME, check_dtype=False)


def test_json_lines_timestamps_keep_local_time(tmp_path):
    (tmp_path / "visits").write_text('{"page": "A", "seen": {"at": "2026-05-01T23:30:00-07:00"}}\n' * 2)

    assert read_table(tmp_path / "visits").times("seen.at")[0] == datetime.datetime(2026, 5, 1, 23, 30)


def test_unread_json_lists_are_reported(tmp_path):
    (tmp_path / "visits").write_text(json.dumps({"A": RECORDS, "B": RECORDS}))

    assert read_table(tmp_path / "visits").remarks == ("read the list 'A', and left out 'B'",)


def test_appended_arrow_streams_are_read_whole(tmp_path):
    (tmp_path / "days.arrow").write_bytes(3 * make_arrow_stream())

    assert read_table(tmp_path / "days.arrow").frame["spent"].tolist() == 3 * [980.5, 1250.0, 0.0]


def test_zstd_with_a_long_window_is_read(tmp_path):
    packed = bytearray(zstd.compress(TEXT, options={zstd.CompressionParameter.content_size_flag: 0}))
    packed[5] = (30 - 10) << 3  # the header's window of 2^30 bytes, as `zstd --long=30` writes for a pipe
    (tmp_path / "visits.csv.zst").write_bytes(packed)

    with pytest.raises(zstd.ZstdError, match="too much memory"):
        zstd.decompress(packed)
    assert read_table(tmp_path / "visits.csv.zst").frame["spent"].tolist() == [980.5, 1250.0, 0.0]
