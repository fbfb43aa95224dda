"""Captured launches do in a fused kernel what they do when they are called."""

from concurrent.futures import ThreadPoolExecutor
from functools import partial

import numpy as np
import pytest

from bandits.numerics import addresses, numba_internals
from bandits.numerics.capture import (
    ROUND,
    Capture,
    can_call_addresses,
    evaluate,
    interpret_if,
    launch,
    launch_each,
    launch_if,
    recapture_if,
)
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


ROUNDS = [(1, 18), (2, 278), (3, 308), (6, 6708)]


@pytest.mark.parametrize(("t", "expected"), ROUNDS)
def test_outside_a_capture_a_launch_is_a_call(t, expected):
    write_round(t, number := np.zeros(1, dtype=np.int64))
    assert number[0] == expected


@pytest.mark.parametrize(("t", "expected"), ROUNDS)
def test_a_fused_kernel_and_the_rest_in_python_keep_the_order(t, expected):
    number, stop = np.zeros((2, 1), dtype=np.int64)
    with Capture() as capture:
        write_round(ROUND, number)
    assert number[0] == 0
    capture.fuse(stop, ROUND)(t)
    assert bool(stop[0]) == (t % 3 == 0)
    if stop[0]:
        capture.resume(stop[0], t)
    assert number[0] == expected


def test_a_value_is_evaluated_in_each_round_by_the_fused_kernel_and_by_python():
    number, stop = np.zeros(1), np.zeros(1, dtype=np.int64)
    with Capture() as capture:
        half = evaluate(multiply, ROUND, 0.5)
        launch(append_digit, number, half)
        interpret_if(partial(divides, 4, ROUND), lambda: None)
        launch(append_digit, number, evaluate(multiply, half, 3.0))
    fused = capture.fuse(stop, ROUND)
    fused(2)
    fused(4)
    assert number[0] == 132
    capture.resume(stop[0], 4)
    assert number[0] == 1326
    with pytest.raises(TypeError):
        2 * half


def test_python_goes_on_inside_a_condition_and_tests_none_twice():
    number, calls, stop = np.zeros((3, 1), dtype=np.int64)

    def inside():
        interpret_if(partial(count_call, calls), partial(append_digit, number, 1))
        launch(append_digit, number, 2)

    with Capture() as capture:
        launch_if(partial(count_call, calls), inside)
        launch(append_digit, number, 3)
    capture.fuse(stop, ROUND)(1)
    capture.resume(stop[0], 1)
    assert (number[0], calls[0], capture.is_outdated) == (123, 2, False)


@pytest.mark.parametrize(("t", "is_outdated"), [(3, False), (6, True)])
def test_a_function_that_replaces_arguments_outdates_the_capture(t, is_outdated):
    replaced, stop = [], np.zeros(1, dtype=np.int64)
    with Capture() as capture:
        interpret_if(partial(divides, 3, ROUND), list)
        recapture_if(partial(divides, 2, ROUND), lambda: replaced.append(t))
    capture.fuse(stop, ROUND)(t)
    capture.resume(stop[0], t)
    assert capture.is_outdated == bool(replaced) == is_outdated


@pytest.mark.slow
def test_any_number_of_items_has_the_same_fused_kernel():
    fused = set()
    for n, expected in ((1, 1), (3, 321)):
        items = [np.ones(length, dtype=np.int64) for length in range(1, n + 1)]
        called, captured, stop = np.zeros((3, 1), dtype=np.int64)
        launch_each(add_digits, items, called)
        with Capture() as capture:
            launch_each(add_digits, items, captured)
        (one,) = capture.launches
        one.function(*one.arguments)
        assert called[0] == captured[0] == expected
        fused.add(capture.fuse(stop, ROUND).func)
    assert len(fused) == 1


def test_arguments_of_other_types_get_other_code():
    table = np.zeros((2, 2), dtype=np.int64)
    frozen = table[0].copy()
    frozen.flags.writeable = False
    arrays = [table[0], table[:, 0], table[0].astype(np.int32), table]
    found = {addresses.get_kernel_address(add_digits, (one, 0, table[1]), "statement") for one in (*arrays, frozen)}
    assert len(found) == 5


def test_a_capture_leaves_other_threads_alone():
    number = np.zeros(1, dtype=np.int64)
    with Capture() as capture, ThreadPoolExecutor(1) as pool:
        pool.submit(write_round, 1, number).result()
    assert (number[0], capture.launches) == (18, [])


def test_the_error_of_a_kernel_reaches_the_caller_of_the_fused_one():
    with Capture() as capture:
        launch(allocate, ROUND)
    with pytest.raises(ValueError, match="negative dimensions"):
        capture.fuse(np.zeros(1, dtype=np.int64), ROUND)(-1)


def test_a_launch_whose_result_would_be_lost_is_refused():
    with Capture() as capture:
        launch(divides, 2, ROUND)
    with pytest.raises(TypeError, match="divides must return none, got bool"):
        capture.fuse(np.zeros(1, dtype=np.int64), ROUND)


def test_a_numba_that_hides_its_addresses_is_noticed(monkeypatch):
    assert can_call_addresses()
    monkeypatch.setattr(numba_internals, "lost", set())
    monkeypatch.setattr(addresses, "_address_cache", {})
    monkeypatch.delattr("numba.core.codegen.JITCodeLibrary.get_pointer_to_function")
    assert not can_call_addresses.__wrapped__()
    assert numba_internals.lost == {"calling kernels by their address"}
