"""The short compiler pipeline, and kernels that run in Python until compiling pays off."""

from unittest.mock import Mock

import numba
import numpy as np
import pytest

from bandits.numerics.jit import numba_internals, pipeline
from bandits.numerics.jit.compiled import InterpretedAtFirst
from bandits.numerics.kernels import inline, kernel
from bandits.theory import covering


@inline
def halve(n):
    if n % 2:
        raise ValueError("odd number")
    return n // 2


@kernel
def factorial(n):
    return 1 if n == 0 else n * factorial(n - 1)


@kernel
def is_even(n):
    if n == 0:
        return True
    return is_odd(n - 1)


@kernel
def is_odd(n):
    if n == 0:
        return False
    return is_even(n - 1)


def test_helper_has_no_machine_code(monkeypatch, tmp_path):
    monkeypatch.setattr("numba.config.CACHE_DIR", str(tmp_path))
    decrement = inline(lambda n: n - 1)

    assert numba.njit(lambda n: decrement(n))(8) == 7

    (helper,) = decrement._for_kernels.overloads.values()
    assert not list(helper.library._final_module.functions)


def test_error_of_helper_reaches_python():
    with pytest.raises(ValueError, match="odd number"):
        kernel(lambda n: halve(n))(3)


def test_recursive_kernels_work_from_python_and_from_kernels():
    assert factorial(3) == 6
    assert kernel(lambda n: (factorial(n), is_even(n)))(5) == (120, False)
    assert (factorial(4), is_even(4), is_odd(4)) == (24, True, False)

    is_even.forget()
    assert is_even(6)
    assert not is_even.machine_code.stats.cache_hits  # cached code would crash another process


def test_changed_numba_falls_back_to_the_standard_pipeline(monkeypatch, tmp_path):
    monkeypatch.setattr("numba.config.CACHE_DIR", str(tmp_path))
    monkeypatch.setattr(numba_internals, "lost", set())
    monkeypatch.delattr(pipeline._HelperLibrary, "_finalize_final_module")  # as if numba had renamed the method
    pipeline._check_libraries.cache_clear()
    double = inline(lambda x: 2 * x)

    assert kernel(lambda x: double(x) + 1)(3) == 7
    assert numba_internals.lost == {"the short compiler pipeline"}


def test_compilation_counts_frozen_objects_once_and_unfreezes_none(monkeypatch):
    collector = Mock(**{"get_freeze_count.return_value": 5})
    monkeypatch.setattr("bandits.numerics.jit.compiled.gc", collector)
    monkeypatch.setattr("bandits.numerics.jit.compiled._has_frozen_objects", False)
    triple = kernel(lambda x: 3 * x)

    assert (triple(2), triple(0.5)) == (6, 1.5)

    collector.get_freeze_count.assert_called_once()
    collector.unfreeze.assert_not_called()


def test_kernel_is_compiled_once_the_budget_is_spent():
    triple = kernel(lambda x: 3 * x)
    tiers = InterpretedAtFirst(budget=10)

    (first,) = tiers.choose(6, triple)
    (second,) = tiers.choose(6, triple)

    assert first("a") == "aaa"
    assert "machine_code" not in vars(triple)
    assert second is triple


def test_interpreted_simplex_has_the_bits_of_the_compiled_simplex(monkeypatch):
    rng = np.random.default_rng(3)
    for m, n in rng.integers(1, 12, (60, 2)):
        matrix = rng.choice([0.0, 0.0, 1.0, 4.0, rng.lognormal(0, 3)], (m, n))
        matrix[np.arange(m), rng.integers(n, size=m)] = 0.3
        need = rng.lognormal(0, 2, m)
        cost = rng.choice([0.1, 0.7, rng.random()], n)

        solutions = []
        for budget in (10**9, 0):
            monkeypatch.setattr(covering, "_small_programs", InterpretedAtFirst(budget))
            solutions.append(np.concatenate(covering.solve_simplex(matrix, need, cost)).tobytes())

        assert solutions[0] == solutions[1]
