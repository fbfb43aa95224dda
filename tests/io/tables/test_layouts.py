"""Layouts and encodings of exported text tables."""

import pytest

from bandits.io.tables.file_formats.text_encodings import read_text_file
from bandits.io.tables.files import read_table

PLAIN = "visitor,page,spent\nann,A,980\nbob,B,1250\ncho,A,0\n"
ROWS = [["ann", "A", 980], ["bob", "B", 1250], ["cho", "A", 0]]


def read_content(tmp_path, content, name="visits.csv", **options):
    path = tmp_path / name
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return read_table(str(path), **options)


@pytest.mark.parametrize(
    ("content", "remarks"),
    [
        (PLAIN, []),
        (PLAIN.replace(",", "\t"), []),
        (PLAIN.replace(",", "|"), []),
        (PLAIN.replace(",", "   "), []),
        (PLAIN.replace("\n", "\r\n"), []),
        (PLAIN.replace("\n", "\r"), []),
        (PLAIN.replace("\n", ",\n"), []),
        (PLAIN.replace("\nbob", "\n\nbob"), []),
        (PLAIN + ",,\n,,\n", []),
        ("sep=;\n" + PLAIN.replace(",", ";"), []),
        ("Visits in May\n\n" + PLAIN, ["left out 1 line above the table"]),
        ("# Exported: 2026-06-01\n# Source: shop, web\n" + PLAIN, ["left out 2 lines above the table"]),
        (
            "# ----\n# Web report\n# 20260501-20260514\n# ----\n\n" + PLAIN.replace("1250", '"1,250"'),
            ["left out 4 lines above the table", "read 1,250 as 1250"],
        ),
        ("Visitor,,Money\n" + PLAIN, ["left out 1 line above the table"]),
        (PLAIN.replace("spent\n", "spent\n,,EUR\n"), ["left out the line of units, 'EUR'"]),
        (PLAIN.replace("spent\n", "spent\n,,-\n"), ["left out the line of units, '-'"]),
        (PLAIN + "Total,,2230\n", ["left out the line 'Total'"]),
        (PLAIN + "\nAll amounts in EUR\n", ["left out the line 'All amounts in EUR'"]),
        (PLAIN.replace("1250", '"1,250"'), ["read 1,250 as 1250"]),
        (PLAIN.replace("1250", "1250 €"), []),
        (PLAIN.replace("1250", "１２５０"), []),
        ("".join(f'"{line}"\n' for line in PLAIN.splitlines()), []),
        (PLAIN.encode("utf-16"), []),
        (",visitor,page,spent\n1,ann,A,980\n2,bob,B,1250\n3,cho,A,0\n", []),
        ('"visitor" "page" "spent"\n"1" "ann" "A" 980\n"2" "bob" "B" 1250\n"3" "cho" "A" 0\n', []),
    ],
)
def test_table_is_the_same_in_every_layout(tmp_path, content, remarks):
    table = read_content(tmp_path, content)

    assert table.frame.columns.tolist() == ["visitor", "page", "spent"]
    assert table.frame.to_numpy(dtype=object).tolist() == ROWS
    assert list(table.remarks) == remarks


def test_comma_beside_semicolons_is_ambiguous(tmp_path):
    """Read as 1.25, a bundle that brings 250 a visitor would lose against a single that brings 196."""
    content = "offer;spent\nbundle;1,250\nsingle;980\n"

    with pytest.raises(ValueError, match=r"holds 1,250, .* --decimal"):
        read_content(tmp_path, content).numbers("spent")
    assert read_content(tmp_path, content, decimal=".").numbers("spent").tolist() == [1250, 980]
    assert read_content(tmp_path, content, decimal=",").numbers("spent").tolist() == [1.25, 980]


def test_point_beside_semicolons_is_ambiguous(tmp_path):
    content = "offer;spent\nbundle;1.200\nsingle;2\n"

    with pytest.raises(ValueError, match=r"holds 1\.200, .* --decimal"):
        read_content(tmp_path, content).numbers("spent")
    assert read_content(tmp_path, content, decimal=".").numbers("spent").tolist() == [1.2, 2]
    assert read_content(tmp_path, content, decimal=",").numbers("spent").tolist() == [1200, 2]
    assert read_content(tmp_path, content).numbers("spent", whole=True).tolist() == [1200, 2]
    assert read_content(tmp_path, f"{content}sample;0.5\n").numbers("spent").tolist() == [1.2, 2, 0.5]


def test_decimal_mark_is_inferred_from_another_column(tmp_path):
    table = read_content(tmp_path, "offer;spent;price\nbundle;1,250;0,5\nsingle;980;12,25\n")

    assert table.frame.to_numpy(dtype=object).tolist() == [["bundle", 1.25, 0.5], ["single", 980, 12.25]]
    assert table.remarks == ("read 1,250 as 1.25",)


def test_names_are_found_in_any_spelling_of_spaces_and_case(tmp_path):
    table = read_content(tmp_path, "Visitor ID,PAGE\n1,A\n2,B\n")

    assert (table.find("visitor_id"), table.find("page")) == ("Visitor ID", "PAGE")


def test_columns_of_a_file_without_a_header_are_numbered(tmp_path):
    table = read_content(tmp_path, "1,0,1,0,2\n0,1,1,0,1\n1,1,0,0,0\n0,0,1,1,2\n")

    with pytest.raises(ValueError, match=r"has no column 'dose': .* numbers: 1, 2, 3, 4, 5"):
        table.numbers("dose")
    assert table.numbers("5").tolist() == [2, 1, 0, 2]


def test_column_names_may_be_numbers(tmp_path):
    assert read_content(tmp_path, "0,1\n1,0\n0,1\n1,1\n").frame.columns.tolist() == ["0", "1"]
    assert read_content(tmp_path, "page,2025,2026\nA,3,5\nB,4,1\n").frame.columns.tolist() == ["page", "2025", "2026"]


@pytest.mark.parametrize("encoding", ["cp1252", "cp1250", "cp1251", "cp932", "gb18030", "utf-16-le", "mac_roman"])
def test_legacy_encodings_are_detected_and_reported(tmp_path, encoding):
    cities = {
        "cp1250": "Łódź Kraków Żary",
        "cp1251": "Москва Казань Самара",
        "cp932": "東京都に住む 大阪府に住む 横浜市に住む",
        "gb18030": "北京市 上海市 天津市",
    }
    a, b, c = cities.get(encoding, "Zürich Köln Genève").split()

    table = read_content(tmp_path, f"city,sold\n{a},1\n{b},2\n{c},3\n".encode(encoding))

    assert table.frame["city"].tolist() == [a, b, c]
    assert len(table.remarks) == 1
    assert table.remarks[0].startswith("read its letters as ")


def test_dot_in_a_count_is_a_thousands_separator(tmp_path):
    table = read_content(tmp_path, "variant;visitors\nA;10.000\nB;10.040\n")

    assert table.numbers("visitors", whole=True).tolist() == [10_000, 10_040]

    with pytest.raises(ValueError, match=r"holds 10\.000, .* --decimal"):
        table.numbers("visitors")


def test_encoding_is_judged_by_all_lines(tmp_path):
    table = read_content(tmp_path, ("city,sold\n" + "London,1\n" * 40_000 + "Zürich Genève,2\n").encode("cp1252"))

    assert table.frame["city"].iloc[-1] == "Zürich Genève"


@pytest.mark.parametrize("heading", ["BMI", "MZ", "ID3", "LGBM", "myID3"])
@pytest.mark.parametrize("encoding", ["utf-8", "cp1252"])
def test_heading_like_the_signature_of_a_binary_format_is_text(tmp_path, heading, encoding):
    table = read_content(tmp_path, f"{heading},city\n22,Zürich\n25,Köln\n".encode(encoding))

    assert table.frame.to_dict("list") == {heading: [22, 25], "city": ["Zürich", "Köln"]}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_text_file_is_read_alike_in_unicode_encodings(tmp_path, encoding):
    (tmp_path / "items.txt").write_bytes("Oslo\r\nKöln\r\n".encode(encoding))

    assert read_text_file(tmp_path / "items.txt") == "Oslo\nKöln\n"


@pytest.mark.parametrize(
    ("end", "message"), [("dan,B,1\0\0\x002\n", "line 205 has a zero byte"), ('"dan,B,1\n', "quotation mark")]
)
def test_damage_at_the_end_is_named(tmp_path, end, message):
    with pytest.raises(ValueError, match=message):
        read_content(tmp_path, PLAIN + "ann,A,1\n" * 200 + end)


@pytest.mark.parametrize(
    ("content", "column", "cells"),
    [
        ('"a" "b" "c" "kind"\n"1" 5 6 7 "p"\n"2" 8 2 3 "q"\n"3" 4 4 1 "p"\n', "a", [5, 8, 4]),
        ('"a","b","c","kind"\n"x",5,6,7,"p"\n"y",8,2,3,"q"\n"z",4,4,1,"p"\n', "a", [5, 8, 4]),
        ("# a b c\n5 6 7\n8 2 3\n4 4 1\n", "a", [5, 8, 4]),
        ("s\t1\t\tGood.\ns\t0\t*\tBad.\ns\t1\t\tFine.\n", "2", [1, 0, 1]),
        (
            'a\tcode\np\t"f():\n\treturn"\nq\tx\np\ty\n',
            "code",
            ["f():\n\treturn", "x", "y"],
        ),
    ],
)
def test_headings_stand_above_their_columns(tmp_path, content, column, cells):
    assert read_content(tmp_path, content).frame[column].tolist() == cells


@pytest.mark.parametrize(
    ("content", "first_column"),
    [
        ("a,b,c,d\n1,5,6,7,\n2,8,2,3,\n3,4,4,1,\n", [1, 2, 3]),
        ("a,b,c,d\n1,5,6,7\n2,8,2,3,checked\n3,4,4,1\n", [1, 2, 3]),
        ('"a" "b"\n"1" 5 5\n"2" 8 8\n"3" 4 4\n', [5, 8, 4]),
        ("Our survey,2026,,\nx,0.5,1,1\ny,0.7,2,1\nx,0.1,2,1\n", ["x", "y", "x"]),
        ("Our survey,,\nx,0.5,1\ny,0.7,2\nx,0.1,2\n", ["x", "y", "x"]),
    ],
)
def test_first_column_is_kept(tmp_path, content, first_column):
    assert read_content(tmp_path, content).frame.iloc[:, 0].tolist() == first_column


WORDS = "blue,big,no\nred,small,yes\ngreen,tiny,yes\n"


@pytest.mark.parametrize("first_row", ["green,,yes", "red", "red,big", ",,yes"])
def test_first_row_of_words_with_gaps_is_data_if_a_word_comes_again(tmp_path, first_row):
    table = read_content(tmp_path, f"{first_row}\n{WORDS}")

    assert (len(table), table.remarks) == (4, ())


@pytest.mark.parametrize("content", [f"pink\nred,huge,no\n{WORDS}", "pink,,maybe\nblue,big,no\nred,small,yes\n"])
def test_words_that_may_be_a_title_or_a_row_are_refused(tmp_path, content):
    with pytest.raises(ValueError, match=r"'pink'.* may be a title or a row"):
        read_content(tmp_path, content)

    assert len(read_content(tmp_path, f"colour,size,sold\n{content}")) == content.count("\n")


@pytest.mark.parametrize("above", ["Source: our shop", "Shirts\ncolour,size,sold", "Look,,Result\ncolour,size,sold"])
def test_title_above_words_is_a_sentence_or_stands_above_a_header(tmp_path, above):
    assert len(read_content(tmp_path, f"{above}\nred,huge,no\n{WORDS}")) == 4


def test_file_that_ends_within_a_letter_is_refused(tmp_path):
    with pytest.raises(ValueError, match=r"no letter in .* cut off"):
        read_content(tmp_path, PLAIN.encode("utf-16")[:-1])


def test_first_row_of_whole_numbers_with_a_gap_is_data_unless_above_an_index(tmp_path):
    assert len(read_content(tmp_path, ",336,1\ngreen,547,0\n,217,2\n")) == 3
    assert len(read_content(tmp_path, ",336,1\ngreen,547,0\nblue,217,2\n")) == 2
