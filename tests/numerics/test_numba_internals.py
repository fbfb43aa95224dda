"""Private names of numba: a missing name costs speed, and changes no result."""

import os
import subprocess
import sys

import numba
import numpy as np
import pytest
from numba.core import compiler, cpu

from bandits.cli import doctor
from bandits.numerics import kernel_cache, numba_internals, pipeline
from bandits.numerics.compiled import Compiled
from bandits.numerics.kernels import inline, kernel
from bandits.scheduler.worker import _exit_on_timeout


@pytest.fixture(autouse=True)
def lost(tmp_path, monkeypatch):
    monkeypatch.setattr("numba.config.CACHE_DIR", str(tmp_path))
    monkeypatch.setattr(numba_internals, "lost", set())
    return numba_internals.lost


def can_compile():
    """Whether a new kernel that calls another gives the right result."""
    plus = inline(lambda x, step: x + step)

    @kernel
    def fill(out):
        out[0] = plus(2.0, 3)

    fill(out := np.zeros(1))
    return out[0] == 5.0


def test_this_numba_has_all_private_names(lost):
    pipeline._check_libraries.cache_clear()

    with _exit_on_timeout(None):
        assert can_compile()
    assert not lost


COLD_START = """
from bandits import simulate
from bandits.numerics import numba_internals, call_table

simulate("bernoulli(means=[0.2, 0.6])", "ucb1", horizon=20, replications=2)
print(call_table.can_run_call_tables(), sorted(numba_internals.lost))
"""


@pytest.mark.slow
def test_new_process_loses_no_fast_path_with_empty_or_filled_cache(tmp_path):
    variables = os.environ | {"NUMBA_CACHE_DIR": str(tmp_path)}

    for cache in ("empty", "filled"):
        output = subprocess.check_output([sys.executable, "-c", COLD_START], env=variables, text=True)

        assert output.strip() == "True []", cache
        assert any(path.is_file() for path in tmp_path.rglob("*"))


# Each kernel calls other symbols of numba's runtime: memory, hashes, typed containers, LAPACK, generators, exceptions.
KERNELS = """
import math, sys
import numpy as np
from bandits.numerics import kernel_cache
from bandits.numerics.kernels import kernel

@kernel
def allocate(n):
    if n < 0:
        raise ValueError("negative")
    return np.ones(n).size + math.gamma(n)

@kernel
def look_up(n):
    return {"arm": n}["arm"] + len({n, 2})

@kernel
def multiply(n):
    np.random.seed(n)
    return np.dot(np.ones(n), np.ones(n)) + int(np.random.random())

if sys.argv[2] == "untested":
    kernel_cache._TESTED_NUMBAS = ()
function = globals()[sys.argv[1]]
print(int(function(4)), len(function.machine_code.stats.cache_hits), "numba.np.polynomial" in sys.modules)
"""


@pytest.mark.parametrize(
    ("name", "result"),
    [
        ("allocate", "10"),
        pytest.param("look_up", "6", marks=pytest.mark.slow),
        pytest.param("multiply", "4", marks=pytest.mark.slow),
    ],
)
def test_new_process_loads_cached_kernels_without_the_compiler_only_on_a_tested_numba(tmp_path, name, result):
    (tmp_path / "kernels.py").write_text(KERNELS)

    def run(numba_kind):
        command = [sys.executable, tmp_path / "kernels.py", name, numba_kind]
        return subprocess.check_output(command, env=os.environ | {"NUMBA_CACHE_DIR": str(tmp_path)}, text=True).split()

    assert run("this") == [result, "0", "True"]
    assert run("this") == [result, "1", str(numba.__version__ not in kernel_cache._TESTED_NUMBAS)]
    assert run("untested") == [result, "1", "True"]


def test_kernels_compile_without_private_names_and_doctor_reports_the_loss(lost, monkeypatch):
    assert can_compile()  # numba itself has imported all that it needs

    doctor._check_kernels()  # its kernels, which other tests use too, are compiled as usual
    monkeypatch.delattr(compiler.CompileResult, "_rebuild")
    monkeypatch.delattr(compiler.CompileResult, "_reduce")
    monkeypatch.delattr(Compiled, "_numba_type_")  # as if numba no longer looked for it
    monkeypatch.setattr(cpu, "CPUTargetOptions", object)
    monkeypatch.delattr("numba.core.event")
    monkeypatch.setitem(sys.modules, "numba.core.event", None)
    with _exit_on_timeout(None):
        assert can_compile()
    assert {"caching kernels on disk", "the option _nrt", "stopping the clock of a task while it compiles"} <= lost

    result = doctor._check_kernels()
    assert (result["ok"], result["required"]) == (False, False)
    assert "caching kernels on disk" in result["found"]


def test_unknown_numba_option_is_dropped():
    assert Compiled(lambda x: x + 1, forceinline=False, _gone=True)(1) == 2
