"""Captured kernel launches: a call table has the same effect as direct calls."""

from concurrent.futures import ThreadPoolExecutor
from functools import partial

import numpy as np
import pytest
from numba.typed import List

from bandits.numerics import call_table
from bandits.numerics.call_table import FINISHED, CallTable, can_run_call_tables, run_rows
from bandits.numerics.capture import (
    ROUND,
    Capture,
    capture_prefix,
    capture_turns,
    evaluate,
    interpret_if,
    launch,
    launch_each,
    launch_if,
)
from bandits.numerics.jit import numba_internals
from bandits.numerics.kernels import kernel


@kernel
def append_digit(number, digit):
    number[0] = 10 * number[0] + digit


@kernel
def divides(divisor, t):
    return t % divisor == 0


@kernel
def allocate(n):
    np.empty(n)[0] = 1.0


@kernel
def count_call(calls):
    calls[0] += 1
    return calls[0]


@kernel
def add_digits(digits, position, number):
    number[0] += digits.sum() * 10**position


@kernel
def multiply(x, factor):
    return x * factor


def write_round(t, number):
    """Append t, a 7 in even rounds, a 0 in every third, and an 8."""
    launch(append_digit, number, t)
    launch_if(partial(divides, 2, t), partial(launch, append_digit, number, 7))
    interpret_if(partial(divides, 3, t), lambda: np.multiply(number, 10, out=number))
    launch(append_digit, number, 8)


def run_round(capture, t):
    """Run the captured launches as a call table, and return how often Python was needed."""
    linked = CallTable(capture.launches)
    stops = 0
    row = run_rows(linked.rows, linked.words, t, 0)
    while row != FINISHED:
        linked.launches[row].run_in_python(t)
        stops += 1
        row = run_rows(linked.rows, linked.words, t, row + 1)
    return stops


ROUNDS = [(1, 18), (2, 278), (3, 308), (6, 6708)]


@pytest.mark.parametrize(("t", "expected"), ROUNDS)
def test_outside_a_capture_a_launch_is_a_call(t, expected):
    write_round(t, number := np.zeros(1, dtype=np.int64))

    assert number[0] == expected


@pytest.mark.parametrize(("t", "expected"), ROUNDS)
def test_call_table_and_python_keep_the_order_of_launches(t, expected):
    number = np.zeros(1, dtype=np.int64)
    with Capture() as capture:
        write_round(ROUND, number)

    assert number[0] == 0

    assert run_round(capture, t) == (t % 3 == 0)
    assert number[0] == expected


def test_values_and_the_round_are_filled_in_for_each_round():
    number = np.zeros(1)
    with Capture() as capture:
        half = evaluate(multiply, ROUND, 0.5)
        launch(append_digit, number, half)
        interpret_if(partial(divides, 4, ROUND), append_digit, number, ROUND)
        launch(append_digit, number, evaluate(multiply, half, 3.0))

    run_round(capture, 2)
    run_round(capture, 4)

    assert number[0] == 13246  # round 2 appends 1, 3; round 4 appends 2, 4, 6

    with pytest.raises(TypeError):
        2 * half


def test_call_table_resumes_inside_a_condition_without_evaluating_conditions_twice():
    number, calls = np.zeros((2, 1), dtype=np.int64)

    def inside():
        interpret_if(partial(count_call, calls), partial(append_digit, number, 1))
        launch(append_digit, number, 2)

    with Capture() as capture:
        launch_if(partial(count_call, calls), inside)
        launch(append_digit, number, 3)
    run_round(capture, 1)

    assert (number[0], calls[0]) == (123, 2)


def test_launch_each_handles_mixed_dtypes_and_layouts():
    table = np.array([[1, 2], [4, 0]])
    frozen = table[1].copy()
    frozen.flags.writeable = False
    number = np.zeros(1, dtype=np.int64)

    with Capture() as capture:
        launch_each(add_digits, [table[0], table[:, 0], table[:, 1].astype(np.int32), table, frozen], number)
    run_round(capture, 1)

    assert number[0] == 47253  # the sums of the five arrays, from the last digit to the first


@kernel
def unpack_scalars(nested, out):
    flag, (small, nothing, t, ()), word, single, z = nested
    out[0] = flag
    out[1] = small
    out[2] = nothing is None
    out[3] = t
    out[4] = word
    out[5] = single
    out[6] = z.imag


def test_scalars_in_nested_tuples_reach_the_kernel():
    out = np.zeros(7)

    with Capture() as capture:
        launch(unpack_scalars, (True, (np.int8(-3), None, ROUND, ()), np.uint64(2**63), np.float32(0.25), 1 + 2j), out)
    run_round(capture, 9)

    assert out.tolist() == [1, -3, 1, 9, 2.0**63, 0.25, 2]


@pytest.mark.slow
def test_kernel_can_grow_a_typed_list():
    rounds = List([0])

    with Capture() as capture:
        launch(kernel(lambda items, t: items.append(t)), rounds, ROUND)
    for t in range(1, 100):
        run_round(capture, t)

    assert list(rounds) == list(range(100))


def test_argument_without_lasting_memory_is_refused():
    with Capture() as capture:
        launch(append_digit, [0], 1)

    with pytest.raises(TypeError, match=r"typed containers, got \[0\]"):
        CallTable(capture.launches)


def test_capture_does_not_affect_other_threads():
    number = np.zeros(1, dtype=np.int64)
    with Capture() as capture, ThreadPoolExecutor(1) as pool:
        pool.submit(write_round, 1, number).result()

    assert (number[0], capture.launches) == (18, [])


def test_error_of_a_kernel_reaches_the_caller_of_the_call_table():
    with Capture() as capture:
        launch(allocate, ROUND)

    with pytest.raises(ValueError, match="negative dimensions"):
        run_round(capture, -1)


def test_launch_of_a_kernel_with_a_return_value_is_refused():
    with Capture() as capture:
        launch(divides, 2, ROUND)

    with pytest.raises(TypeError, match="divides must return none, got bool"):
        CallTable(capture.launches)


def test_numba_without_function_addresses_is_detected(monkeypatch):
    assert can_run_call_tables()

    monkeypatch.setattr(numba_internals, "lost", set())
    monkeypatch.setattr(call_table, "_entries", {})
    monkeypatch.delattr("numba.core.codegen.JITCodeLibrary.get_pointer_to_function")
    assert not can_run_call_tables.__wrapped__()
    assert numba_internals.lost == {"calling kernels by their address"}


@kernel
def count_down(left, t):
    """Return the rounds t - 2, t - 1 and t if ``left`` is 3, and then 0."""
    left[0] -= 1
    return t - left[0] if left[0] >= 0 else 0


@pytest.mark.parametrize(("n_turns", "digits"), [(0, 7), (1, 77), (3, 56077)])
def test_turns_have_rounds_of_their_own_also_in_python(n_turns, digits):
    number, seen = np.zeros(1, np.int64), []

    def take_turn():
        launch(append_digit, number, ROUND)
        interpret_if(partial(divides, 3, ROUND), lambda t: (seen.append(t), append_digit(number, 0)), ROUND)

    with Capture() as capture:
        capture_turns(partial(count_down, np.full(1, n_turns), ROUND), take_turn)
        launch(append_digit, number, ROUND)
    table = CallTable(capture.launches)
    row = -1
    while (row := run_rows(table.rows, table.words, 7, row + 1)) != FINISHED:
        table.launches[row].run_in_python(table.get_round(row))

    assert number[0] == digits
    assert seen == ([6] if n_turns == 3 else [])


@kernel
def get_length(t):
    return t


@pytest.mark.parametrize(("t", "total"), [(0, 0), (1, 1), (3, 7)])
def test_kernel_sees_only_a_prefix(t, total):
    number = np.zeros(1, np.int64)
    with Capture() as capture:
        launch(add_digits, capture_prefix(np.array([1, 2, 4, 8]), partial(get_length, ROUND)), 0, number)

    run_round(capture, t)

    assert number[0] == total
