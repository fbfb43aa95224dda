"""JSON lines that Arrow does not read, and Python does."""

import numpy as np
import pytest

from bandits.io.tables.file_formats.json_files import read_json_table


@pytest.mark.parametrize("between", ["\n", "\r\n\r\n", " "])
@pytest.mark.parametrize("inside", [" ", "\n"])
def test_numbers_beyond_json_are_read_in_any_layout(between, inside):
    text = between.join(f'{{"x":{inside}{x}}}' for x in ["Inf", "1.5", "NaN", "-Infinity", "-NaN"])

    frame, _ = read_json_table(text.encode())

    np.testing.assert_equal(frame["x"].tolist(), [np.inf, 1.5, np.nan, -np.inf, np.nan])


@pytest.mark.parametrize("broken", ['{"x": 2', "total: 3", '{"x": 2} and more'])
def test_broken_line_is_named(broken):
    with pytest.raises(ValueError, match=r"line 2, column \d+ is no JSON"):
        read_json_table(f'{{"x": 1}}\n{broken}\n{{"x": 3}}\n'.encode())
