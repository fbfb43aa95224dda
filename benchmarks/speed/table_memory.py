"""Peak memory of reading a table, in sizes of its file (Linux).

python benchmarks/speed/table_memory.py [MEGABYTES]
"""

from __future__ import annotations

import json
import random
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

READ = """
import re, sys, pandas
from bandits.io.tables.files import read_table
def peak(): return 1024 * int(re.search(r"VmHWM:\\s*(\\d+)", open("/proc/self/status").read())[1])
before = peak()
read_table(sys.argv[1]).choices("action", "arm")
print(peak() - before)
"""
RNG = random.Random(0)


def visit() -> dict[str, object]:
    """A row of a click log."""
    return {
        "time": f"2026-05-{RNG.randint(10, 30)}T12:{RNG.randint(10, 59)}:{RNG.randint(10, 59)}",
        "user": f"u{RNG.getrandbits(32):08x}",
        "city": RNG.choice(["Paris", "Lima", "Osaka"]),
        "age": RNG.randint(18, 80),
        "action": RNG.choice(["sport", "culture", "science"]),
        "reward": int(RNG.random() < 0.05),
        "propensity": round(RNG.random(), 4),
    }


# The header, and a function that gives a line.
KINDS: dict[str, tuple[str, Callable[[], str]]] = {
    "CSV, click log": (",".join(visit()) + "\n", lambda: ",".join(map(str, visit().values()))),
    "CSV, cells of one letter": ("action,reward\n", lambda: f"{RNG.choice('AB')},{RNG.choice('01')}"),
    "JSON lines": ("", lambda: json.dumps(visit())),
    "Vowpal Wabbit": ("", lambda: "1:-{reward}:{propensity} |user age:{age} city={city}".format(**visit())),
}


def main(megabytes: float) -> None:
    """Print the factor of each kind of file."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "table")
        for kind, (header, line) in KINDS.items():
            lines = "".join(line() + "\n" for _ in range(100_000))
            path.write_text(header + lines * max(1, round(1e6 * megabytes / len(lines))))
            done = subprocess.run([sys.executable, "-c", READ, path], capture_output=True, text=True, check=True)
            size = path.stat().st_size
            print(f"{kind}: {size / 1e6:.0f} MB take {int(done.stdout) / size:.1f} times as much")


if __name__ == "__main__":
    main(float(sys.argv[1]) if len(sys.argv) > 1 else 30)
