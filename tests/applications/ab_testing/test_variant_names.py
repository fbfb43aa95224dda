"""Which labels and columns are variants."""

import pandas as pd
import pytest

from bandits import abtest
from bandits.errors import BadParameter


def list_variants(name, visitors, conversions):
    rows = [("control", 10_000, 300), ("shipping", 10_000, 310), (name, visitors, conversions)]
    verdict = abtest(pd.DataFrame(rows, columns=["variant", "visitors", "conversions"]))
    return [variant.name for variant in verdict.variants]


@pytest.mark.parametrize(
    "name", ["$5 off", "$9.99", "(new)", "<b>Buy</b>", "__beta__", "multiple images", "mixed", "(none)", "average"]
)
def test_variant_is_kept_whatever_its_name_looks_like(name):
    assert list_variants(name, 10_000, 450) == ["control", "shipping", name]


@pytest.mark.parametrize(
    "row", [("$multiple", 130, 17), ("(not set)", 9000, 13), ("<NA>", 70, 1), ("Average", 10_000, 305)]
)
def test_mark_of_a_tool_and_summary_are_no_variants(row):
    assert list_variants(*row) == ["control", "shipping"]


@pytest.mark.parametrize("mark", ["__multiple__", "$multiple", "(other)"])
def test_mark_of_a_tool_is_no_variant_however_many_visitors_it_has(mark):
    assert list_variants(mark, 4000, 500) == ["control", "shipping"]


def test_small_holdout_is_a_variant():
    assert list_variants("none", 2000, 40) == ["control", "shipping", "none"]
    assert list_variants("(none)", 2000, 40) == ["control", "shipping"]


@pytest.mark.parametrize(
    "footer", ["(2 rows)", "(2 rows affected)", "Made by us", "Exported 2026-05-01", "*provisional"]
)
def test_footer_of_an_export_is_no_variant(tmp_path, footer):
    (tmp_path / "test.csv").write_text(f"variant,visitors,conversions\nA,1000,42\nB,1000,70\n{footer}\n")

    assert [variant.name for variant in abtest(tmp_path / "test.csv").variants] == ["A", "B"]


@pytest.mark.parametrize("header", ["", "0,1,2\n", "a,b,c\n"])
def test_column_of_user_numbers_is_no_variant(tmp_path, header):
    file = tmp_path / "test.csv"
    file.write_text(header + "".join(f"{1001 + k},{1 + k % 2},{int(k % 10 in (0, 1, 3, 5))}\n" for k in range(400)))
    _, variant, outcome = (header.strip() or "1,2,3").split(",")

    with pytest.raises(BadParameter, match="--columns variant="):
        abtest(file, goal="max")
    verdict = abtest(file, {"variant": variant, "conversions": outcome}, goal="max")
    assert [variant.mean for variant in verdict.variants] == [0.2, 0.6]


def test_stray_point_does_not_split_a_variant():
    days = pd.DataFrame({"date": pd.date_range("2026-05-01", periods=3).repeat(2), "visitors": 1000})
    totals = days.assign(variant=["old.", "new", "old", "new", "old", "new"], conversions=[40, 65] * 3)
    visitors = pd.DataFrame({"variant": ["old.", *["old", "new"] * 200], "converted": [1, *[0, 1, 0, 0] * 100]})

    for table in (totals, visitors):
        with pytest.raises(BadParameter, match=r"'old' and 'old\.', which may be one variant or two"):
            abtest(table)
    assert abtest(totals.replace("old.", "old")).winner == "new"


def test_variants_may_differ_in_a_final_point():
    assert list_variants("shipping.", 10_000, 450) == ["control", "shipping", "shipping."]
