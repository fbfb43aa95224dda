"""Round trips through the parsers on seeded random input: values are read as written, or refused with the cause."""

import csv
import datetime
import io
import random
from collections import Counter

import pandas as pd
import pytest
from dense_logs import read_dense_log

from bandits.errors import BadParameter
from bandits.io.tables.cells import convert_to_float, parse_numbers
from bandits.io.tables.files import read_table
from bandits.io.tables.number_files import read_numbers
from bandits.io.tables.table import Table, as_text

N_CASES = 100  # cases of a property
LABELS = (
    ["A", "B", "control", "None", "NA", "true"],
    ["2.1", "2.10", "2.9", "3"],
    ["007", "7", "12", "1e3", "+7"],
    ["10%", "20%", "5 %"],
    ["$5", "$10", "$1,000"],
    ["Café crème", "東京", "a, b", "x;y", 'the "new" one', "two\nlines", "it's", "a|b", "#1"],
    ["12345678901234567890", "12345678901234567891", "9007199254740993"],
    ["inf", "Infinity", "1"],
)
LOCALES = [("", "."), ("", ","), (",", "."), (".", ","), (" ", ","), ("\u202f", ","), ("'", ".")]  # thousands, decimals
DATES = ["%Y-%m-%d", "%Y/%m/%d", "%Y%m%d", "%d.%m.%Y", "%d/%m/%Y", "%m/%d/%Y", "%d-%m-%Y", "%m/%d/%y", "%d.%m.%y",
         "%d-%b-%y", "%d %B %Y", "%b %d, %Y", "%a, %d %b %Y"]  # fmt: skip  # cases in rows
CLOCKS = ["", " %H:%M:%S", "T%H:%M:%SZ", " %I:%M:%S %p", " %H:%M:%S.000-05:00", " %H:%M:%S UTC"]


def format_number(value, decimals, locale):
    return f"{value:,.{decimals}f}".translate({ord(","): locale[0], ord("."): locale[1]})


def draw_number(rng, decimals):
    return round(rng.choice([1, 1, -1]) * 10 ** rng.uniform(-1, 7), decimals)


def test_numbers_are_parsed_in_every_locale():
    rng = random.Random(0)

    for _ in range(2000):
        decimals = rng.randrange(5)
        locale = rng.choice(LOCALES)
        value = draw_number(rng, decimals)
        cell = rng.choice(["{}", "{} €", "${}", "CHF {}", "{} kg"]).format(format_number(value, decimals, locale))
        number = parse_numbers([cell])[cell]
        assert convert_to_float(number, locale[1]) == value, cell
        assert number.unclear or convert_to_float(number, ",") == convert_to_float(number, "."), cell


@pytest.mark.slow
def test_delimited_text_is_read_as_written(tmp_path):
    rng = random.Random(1)
    outcomes = Counter()

    for _ in range(N_CASES):
        n = rng.randint(2, 8)
        decimals = rng.choice([0, 1, 2, 4])
        locale = rng.choice(LOCALES)
        labels = rng.choices(rng.choice(LABELS), k=n)
        values = [draw_number(rng, decimals) for _ in range(n)]
        columns = {
            "arm": labels,
            "spent": [format_number(x, decimals, locale) for x in values],
            "won": rng.choices("01", k=n),
        }

        names = rng.sample(list(columns), 3)
        file = io.StringIO()
        dialect = {"delimiter": rng.choice(",;\t|"), "quoting": rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL])}
        writer = csv.writer(file, lineterminator=rng.choice(["\n", "\r\n"]), **dialect)
        writer.writerows([names, *zip(*(columns[name] for name in names), strict=True)])
        text = rng.choice(["", "Export of May\n\n"]) + file.getvalue()
        (tmp_path / "table").write_bytes(text.encode(rng.choice(["utf-8", "utf-8-sig", "utf-16", "utf-32"])))

        try:
            table = read_table(tmp_path / "table", decimal=locale[1] if decimals == 0 else None)
            read = [as_text(cell) for cell in table.as_written("arm")], table.numbers("spent").tolist()
        except BadParameter as error:
            outcomes["refused"] += 1
            assert "--decimal" in str(error), text
        else:
            outcomes["read"] += 1
            assert read == (labels, values), text

    assert outcomes["read"] > 10 * outcomes["refused"]


@pytest.mark.slow
def test_times_are_read_as_written_or_refused_as_ambiguous():
    rng = random.Random(2)
    n_ambiguous = 0

    for _ in range(N_CASES):
        date = rng.choice(DATES)
        clock = rng.choice(CLOCKS)
        first = datetime.datetime(rng.randint(2001, 2035), rng.randint(1, 12), rng.choice([1, 3, 12, 28]))
        step = rng.choice([1, 1, 7, 40])
        times = [
            first + datetime.timedelta(step * k, rng.randrange(86_400) * bool(clock)) for k in range(rng.randint(1, 9))
        ]
        table = Table("log", pd.DataFrame({"when": [time.strftime(date + clock) for time in times]}))

        readings = [reading.tolist() for reading in table.time_readings("when")]
        assert times in readings, table.frame
        if len(readings) > 1:
            n_ambiguous += 1
            assert all(time.day <= 12 for time in times), table.frame
            with pytest.raises(BadParameter, match="is the day first"):
                table.times("when")

    assert 0 < n_ambiguous < N_CASES / 4


def test_matrix_is_read_as_written(tmp_path):
    rng = random.Random(3)

    for _ in range(N_CASES):
        width = rng.randint(1, 4)
        separator = rng.choice([",", ";", "\t", " ", ", "])
        rows = [[draw_number(rng, rng.choice([0, 2, 9])) for _ in range(width)] for _ in range(rng.randint(1, 4))]
        form = rng.choice(["{!r}", "{:.18e}"])
        (tmp_path / "matrix").write_text("\n".join(separator.join(map(form.format, row)) for row in rows))
        assert read_numbers(tmp_path / "matrix") == rows


@pytest.mark.parametrize(
    "form",
    [
        "{action}:{cost}:{propensity} |user age:{age} city={city}",
        "shared |user age:{age} city={city}\n{arms}\n",
        "1 {action} {reward} |user age:{age} city={city} |1 |2 |3 |4",
    ],
    ids=["single lines", "a line for each arm", "Yahoo"],
)
def test_log_is_read_as_written(form):
    rng = random.Random(4)

    for _ in range(20):
        rows = []
        lines = []
        for k in range(rng.randint(1, 9)):
            action = rng.choice("1234")
            reward = int(k == 0 or rng.random() < 0.3)
            age = draw_number(rng, 2)
            row = {
                "action": action,
                "reward": reward,
                "propensity": 0.25,
                "age": age,
                "city": rng.choice(["Rio", "東京"]),
            }
            arms = [f"{f'0:{-reward}:0.25 ' * (arm == action)}{arm}|arm" for arm in rng.sample("1234", 4)]
            rows.append(list(row.values()))
            lines.append(form.format(**row, cost=-reward, arms="\n".join(arms)))

        text = "\n".join(lines).replace("\n", rng.choice(["\n", "\r\n"]))
        assert read_dense_log(text.encode())[0].to_numpy().tolist() == rows, text
