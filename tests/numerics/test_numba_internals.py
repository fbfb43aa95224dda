"""A numba that has changed its private names costs speed, and nothing else."""

import sys

import numpy as np
import pytest
from numba.core import compiler, cpu

from bandits.cli import doctor
from bandits.numerics import numba_internals
from bandits.numerics.compiled import Compiled
from bandits.numerics.kernels import inline, kernel
from bandits.scheduler.worker import _exit_on_timeout


@pytest.fixture(autouse=True)
def lost(tmp_path, monkeypatch):
    monkeypatch.setattr("numba.config.CACHE_DIR", str(tmp_path))
    monkeypatch.setattr(numba_internals, "lost", set())
    return numba_internals.lost


def compiles():
    """Whether a new kernel that calls another gives the right result."""
    plus = inline(lambda x, step: x + step)

    @kernel
    def fill(out):
        out[0] = plus(2.0, 3)

    fill(out := np.zeros(1))
    return out[0] == 5.0


def test_this_numba_has_all_private_names(lost):
    with _exit_on_timeout(None):
        assert compiles()
    assert not lost


def test_kernels_compile_without_them_and_the_doctor_says_so(lost, monkeypatch):
    assert compiles()  # numba itself has imported all that it needs
    doctor._check_kernels()  # its kernels, which other tests use too, are compiled as usual
    monkeypatch.delattr(compiler.CompileResult, "_rebuild")
    monkeypatch.delattr(compiler.CompileResult, "_reduce")
    monkeypatch.delattr(Compiled, "_numba_type_")  # as if numba no longer looked for it
    monkeypatch.setattr(cpu, "CPUTargetOptions", object)
    monkeypatch.delattr("numba.core.event")
    monkeypatch.setitem(sys.modules, "numba.core.event", None)
    with _exit_on_timeout(None):
        assert compiles()
    assert {"caching kernels on disk", "the option _nrt", "stopping the clock of a task while it compiles"} <= lost
    found = doctor._check_kernels()
    assert (found["ok"], found["required"]) == (False, False)
    assert "caching kernels on disk" in found["found"]


def test_an_option_that_numba_does_not_know_is_left_out():
    assert Compiled(lambda x: x + 1, forceinline=False, _gone=True)(1) == 2
