"""Tables with two readings: a header of prices, an arm called user, and lax ARFF files."""

from __future__ import annotations

import pandas as pd
import pytest

from bandits import Streams, agent, environment, simulate
from bandits.errors import BadParameter
from bandits.io.tables.files import read_table

SALES = "".join(f"{5 * (i % 5 > 0)},{10 * (i % 2)},{20 * (i % 5 == 0)}\n" for i in range(20))  # means 4, 5 and 4
ARFF = "@relation r\n@attribute x numeric\n@attribute kind {a,b}\n@data\n"


@pytest.fixture
def write(tmp_path):
    def write_table(text):
        (tmp_path / "table.txt").write_bytes(text.encode())
        return str(tmp_path / "table.txt")

    return write_table


def gap_of_first_arm(**parameters):
    log = simulate(environment("arms", **parameters), agent("always", arm=0), horizon=1, replications=2)
    return log.summary()["regret"].item()


def test_named_columns_settle_whether_prices_are_a_header(write):
    data = write("5,10,20\n" + SALES)

    assert gap_of_first_arm(data=data, columns=["5", "10", "20"]) == pytest.approx(1)
    assert gap_of_first_arm(data=data, columns=["1", "2", "3"]) == pytest.approx((110 - 85) / 21)
    assert environment("classification", data=data, label="20").build(Streams()).problem.n_arms == 2


def test_ambiguous_price_header_is_refused(write):
    text = "5,10,20\n" + SALES

    with pytest.raises(BadParameter, match=r"columns=\['5', '10', '20'\] if .* columns=\['1', '2', '3'\]"):
        gap_of_first_arm(data=write(text))


def test_abtest_reports_an_ambiguous_price_header(write, bandits):
    assert "may name the variants or hold data" in bandits("abtest", write("5,10,20\n" + SALES)).err


def test_note_reports_a_first_line_read_as_data(write):
    assert "first line, '4' '11' '3', as data" in read_table(write("4,11,3\n" + SALES)).note


def test_arm_called_user_is_refused(write):
    text = "user,robot\n1,4\n3,5\n2,3\n"

    with pytest.raises(BadParameter, match="'user' may number the rows"):
        gap_of_first_arm(data=write(text))
    assert gap_of_first_arm(data=write(text), columns=["user", "robot"]) == pytest.approx(2)


@pytest.mark.parametrize("rows", ["1,a\n2,b\n3,c\n", "{0 1}, {5}\n{0 2,1 b}\n{0 3}\n"])
def test_undeclared_values_and_weights_are_refused(write, rows):
    table = environment("classification", data=write(ARFF + rows), label="kind")

    with pytest.raises(BadParameter, match="ARFF row"):
        table.build(Streams())


def test_version_of_the_reading_is_no_class_in_the_analysis():
    table = environment("classification", data=pd.DataFrame({"age": range(20), "plan": ["a", "b"] * 10}), label="plan")
    (cell,) = simulate(table, "uniform", horizon=5, replications=2).cells

    assert cell.list_nested_names("environment") == {"classification"}
