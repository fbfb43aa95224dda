"""Generated plain classes keep their recorded keys, arguments, warnings and refusals, under each pin and without one.

After a deliberate change, such as a new wording, record again: ``python -m compat.test_recorded_bindings`` in tests/.
The keys and arguments under a pin must never change.
"""

import json
import lzma
from pathlib import Path

import pytest
from compat.generated_classes import PINS, draw_case, record_case

RECORD = Path(__file__).with_name("recorded_bindings.json.xz")
N_CLASSES = 160
DISTINCT_PINS = (None, "0.6.0", "0.7.0", "0.8.0")


@pytest.mark.parametrize(
    ("n_classes", "pins"), [(32, DISTINCT_PINS), pytest.param(N_CLASSES, PINS, marks=pytest.mark.slow)]
)
def test_generated_classes_are_bound_as_recorded(n_classes, pins):
    recorded = json.loads(lzma.decompress(RECORD.read_bytes()))
    for seed in range(n_classes):
        case = draw_case(seed)
        for pin, lines in record_case(case, pins).items():
            assert lines == recorded[seed][pin], f"seed {seed}, pin {pin}:\n{case.source}"


if __name__ == "__main__":
    records = [record_case(draw_case(seed)) for seed in range(N_CLASSES)]
    RECORD.write_bytes(lzma.compress(json.dumps(records).encode()))
