"""A fingerprint changes with all that a class can read, and with nothing else."""

from __future__ import annotations

import subprocess
import sys

import pytest

from bandits.plugins.fingerprint import fingerprint

SOURCE = """
import abc, dataclasses, enum, functools, math, random, re
import numpy as np
from bandits import index_policy
from bandits.kernels import kernel

WIDTH = 2.0
TABLE = np.array([1.0, 2.0])
NAMES = {"a", "b", "c"}
UNUSED = 1

class Mode(enum.Enum):
    FAST = 11

@dataclasses.dataclass
class Options:
    rate: float = 0.5

OPTIONS = Options(0.25)

@functools.lru_cache
def cached(n): return n + 3

@kernel
def compiled(x): return x * 4

def scaled(factor): return lambda x: factor * x

double = scaled(5)

def bonus(low=0, high=0): return math.sqrt(WIDTH) + low

@index_policy
def formula(mean, pulls): return mean + 6 / pulls

class Base(abc.ABC):
    @property
    def start(self): return 7

class Agent(Base):
    parts = (formula, re.compile("x"), functools.partial(bonus, 8))
    def __init__(self, *, c: float = 9.0): super().__init__()
    def act(self):
        return [bonus(low=1) + k for k in TABLE], OPTIONS, cached, compiled, double, Mode.FAST, NAMES, random.random
"""


def compute_digest(text: str) -> str | None:
    namespace = {"__name__": __name__}
    exec(compile(text, "<string>", "exec", dont_inherit=True), namespace)  # with deferred annotations, not texts
    return fingerprint(namespace["Agent"]).digest


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("WIDTH = 2.0", "WIDTH = 2.5"),
        ("[1.0, 2.0]", "[1.0, 3.0]"),
        ('"b", "c"', '"b", "d"'),
        ("FAST = 11", "FAST = 12"),
        ("Options(0.25)", "Options(0.75)"),
        ("n + 3", "n - 3"),
        ("x * 4", "x * 40"),
        ("scaled(5)", "scaled(50)"),
        ("6 / pulls", "60 / pulls"),
        ("return 7", "return 70"),
        ("bonus, 8", "bonus, 80"),
        ("9.0", "90.0"),
        ("bonus(low=1)", "bonus(high=1)"),
        ("math.sqrt", "math.log"),
    ],
)
def test_fingerprint_changes_with_any_reachable_code_or_value(old, new):
    assert compute_digest(SOURCE.replace(old, new)) not in (compute_digest(SOURCE), None)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("UNUSED = 1", "UNUSED = 2\n\n# a comment\nclass Other: pass"),
        ("def act(self):", 'def act(self):\n        "A docstring."'),
    ],
)
def test_fingerprint_ignores_unrelated_edits(old, new):
    assert compute_digest(SOURCE.replace(old, new)) == compute_digest(SOURCE) is not None


@pytest.mark.parametrize("value", ["LOCK", "globals()['WIDTH']", "eval('WIDTH')"])
def test_untraceable_code_has_no_fingerprint(value):
    source = f"import threading\nLOCK = threading.Lock()\nclass Agent:\n def act(self): return {value}"

    assert compute_digest(source) is None


def test_fingerprint_covers_a_wrapped_class():
    text = """
from bandits import external_agent
class Plain:
    def __init__(self, n_arms, seed): pass
    def act(self): return 0
    def update(self, arm, reward): pass
Agent = external_agent("plain", Plain)
"""

    assert compute_digest(text.replace("return 0", "return 1")) not in (compute_digest(text), None)


def test_fingerprint_covers_modules_imported_inside_a_method(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    text = "class Agent:\n def act(self):\n  import imported_late"
    (tmp_path / "imported_late.py").write_text("import imported_later")
    digests = set()
    for width in (1, 2):
        (tmp_path / "imported_later.py").write_text(f"WIDTH = {width}")
        digests.add(compute_digest(text))

    assert len(digests - {None}) == 2


@pytest.mark.slow
def test_fingerprint_is_the_same_in_another_process():
    text = SOURCE + "from scipy import stats\nAgent.arm = stats.norm(0, 1)\n"
    text += "from bandits.plugins.fingerprint import fingerprint\nprint(fingerprint(Agent).digest)"

    printed = {subprocess.run([sys.executable, "-c", text], capture_output=True, check=True).stdout for _ in range(2)}

    assert [len(line.strip()) for line in printed] == [64]  # one distinct SHA-256 digest
