"""Random streams: known answers, and draws as a pure function of seed, replication, round and slot.

`test_distributions.py` beside this file looks at distributions and independence.
"""

from __future__ import annotations

import itertools
import math
import re

import numpy as np
import pytest

from bandits import Streams
from bandits.errors import BadParameter
from bandits.numerics import philox
from bandits.numerics.kernels import argmax_random, kernel
from bandits.numerics.streams import STREAM_NUMBERS

SIZE = 1009  # prime, so that no vector width divides it


# --- the generator


@pytest.mark.parametrize(
    ("counter", "key", "expected"),
    [
        (
            (0x00000000, 0x00000000, 0x00000000, 0x00000000),
            (0x00000000, 0x00000000),
            (0x6627E8D5, 0xE169C58D, 0xBC57AC4C, 0x9B00DBD8),
        ),
        (
            (0xFFFFFFFF, 0xFFFFFFFF, 0xFFFFFFFF, 0xFFFFFFFF),
            (0xFFFFFFFF, 0xFFFFFFFF),
            (0x408F276D, 0x41C83B0E, 0xA20BC7C6, 0x6D5451FD),
        ),
        (
            (0x243F6A88, 0x85A308D3, 0x13198A2E, 0x03707344),
            (0xA4093822, 0x299F31D0),
            (0xD16CFE09, 0x94FDCCEB, 0x5001E420, 0x24126EA1),
        ),
    ],
    ids=["zeros", "ones", "pi"],
)
def test_philox_gives_the_published_known_answers(counter, key, expected):
    """Random123, examples/kat_vectors, philox4x32 with 10 rounds."""
    assert tuple(int(word) for word in philox.philox4x32(*map(np.uint64, (*counter, *key)))) == expected


def compute_reference_philox(counter: tuple[int, ...], key: tuple[int, ...]) -> tuple[int, ...]:
    """Philox4x32-10 in Python's unbounded integers (Salmon et al. 2011, Section 3)."""
    c0, c1, c2, c3 = counter
    k0, k1 = key
    for _ in range(10):
        high0, low0 = divmod(0xD2511F53 * c0, 2**32)
        high1, low1 = divmod(0xCD9E8D57 * c2, 2**32)

        c0 = high1 ^ c1 ^ k0
        c1 = low1
        c2 = high0 ^ c3 ^ k1
        c3 = low0

        k0 = (k0 + 0x9E3779B9) % 2**32
        k1 = (k1 + 0xBB67AE85) % 2**32
    return c0, c1, c2, c3


@pytest.mark.parametrize(
    ("seed", "first", "t"), [(0, 0, 1), (2**64 - 1, 2**32 - 3, 2**32 - 1), (0xDEADBEEF_12345678, 977, 12345)]
)
def test_uniform_table_is_philox_at_the_documented_counter(seed, first, t):
    """The layout of the counter and ``(i + 1/2) / 2^52`` are part of the reproducibility contract."""
    table = Streams(seed, 3, first).agent.uniforms(t, 5)

    for slot, lane in itertools.product(range(5), range(3)):
        counter = (t, first + lane, STREAM_NUMBERS["agent"] << 24 | slot >> 1, philox.UNIFORM_TABLE << 24)
        words = compute_reference_philox(counter, (seed % 2**32, seed >> 32))
        high, low = words[2:] if slot % 2 else words[:2]
        assert table[slot, lane] == ((high << 32 | low) // 2**12 + 0.5) / 2**52


def test_unit_interval_is_open():
    zero = philox.unit(np.uint64(0))
    ones = philox.unit(np.uint64(2**64 - 1))

    assert 0.0 < zero == 2.0**-53
    assert 1.0 > ones == 1.0 - 2.0**-53


def test_box_muller_is_radius_times_sine_and_cosine_of_a_uniform_angle():
    """Against NumPy's own log, sin and cos; the angle is ``2 pi w / 2^64 - pi / 4`` for a word w."""
    words = np.random.default_rng(1).integers(0, 2**64, size=(2000, 2), dtype=np.uint64)
    normals = np.array([philox.box_muller(*pair) for pair in words])
    radius = np.sqrt(-2.0 * np.log((words[:, 0] >> np.uint64(12)).astype(float) / 2.0**52 + 2.0**-53))
    angle = 2.0 * np.pi * (words[:, 1].astype(float) / 2.0**64) - np.pi / 4
    expected = radius[:, None] * np.column_stack([np.sin(angle), np.cos(angle)])

    np.testing.assert_allclose(normals, expected, rtol=0, atol=2e-14)


# --- a pure function of (seed, replication, t, stream, slot)


def make_lane_parameters(first: int, size: int):
    """Parameters per lane that depend on the replication alone."""
    return 0.1 + 1.7 * ((np.arange(first, first + size) * 0.37) % 1.0)


SAMPLERS = {
    "uniform": lambda s, t, w: s.uniform(t),
    "uniforms": lambda s, t, w: s.uniforms(t, 5),
    "normal": lambda s, t, w: s.normal(t),
    "normals": lambda s, t, w: s.normals(t, 5),
    "exponential": lambda s, t, w: s.exponential(t),
    "exponentials": lambda s, t, w: s.exponentials(t, 5),
    "gammas": lambda s, t, w: s.gammas(t, w * np.array([[0.5], [1.0], [9.0]])),
    "betas": lambda s, t, w: s.betas(t, w * np.array([[0.5], [1.0], [9.0]]), w * np.array([[3.0], [1.0], [0.4]])),
    "bernoulli": lambda s, t, w: s.bernoulli(t, w / 2.0),
    "integers": lambda s, t, w: s.integers(t, 13),
    "categorical": lambda s, t, w: s.categorical(t, w ** np.arange(4)[:, None]),
    "permutation": lambda s, t, w: s.permutation(t, 6),
}


@pytest.fixture(params=SAMPLERS)
def sample(request):
    """``sample(first, size, rounds)``: draws of these replications, in the order of the rounds, last axis lanes."""

    def draw(first, size, rounds, seed=3, stream="agent"):
        source = getattr(Streams(seed, size, first), stream)
        lanes = make_lane_parameters(first, size)
        return np.array([np.array(SAMPLERS[request.param](source, t, lanes)) for t in rounds])

    return draw


@pytest.mark.parametrize(("first", "size"), [(0, 1), (0, 2), (5, 7), (17, 1), (30, 32), (1, 62), (61, 2)])
def test_any_window_of_replications_gives_the_same_bits(sample, first, size):
    rounds = (0, 1, 2, 17)
    whole = sample(0, 63, rounds)

    assert (sample(first, size, rounds) == whole[..., first : first + size]).all()


def test_last_replication_that_can_be_numbered_does_not_wrap(sample):
    whole = sample(2**32 - 40, 40, (1, 2))

    assert (sample(2**32 - 3, 3, (1, 2)) == whole[..., -3:]).all()
    assert not (whole == sample(0, 40, (1, 2))).all()


def test_order_of_rounds_does_not_matter(sample):
    rounds = [0, 1, 14, 15, 16, 17, 18, 31, 32, 33, 100]
    forwards = sample(0, 9, rounds)

    assert (sample(0, 9, rounds[::-1])[::-1] == forwards).all()
    assert (sample(0, 9, [t for t in rounds for _ in range(2)])[::2] == forwards).all()
    assert (np.concatenate([sample(0, 9, [t]) for t in rounds]) == forwards).all()


def test_rounds_at_the_end_of_the_range_are_all_different(sample):
    """T may be 2^32 - 1; nothing wraps round to the first rounds."""
    last = [2**32 - 18, 2**32 - 17, 2**32 - 16, 2**32 - 2, 2**32 - 1]
    late = sample(0, 50, last)
    early = sample(0, 50, [0, 1, 2, 15, 16])

    assert (sample(0, 50, last[::-1])[::-1] == late).all()
    rounds = np.concatenate([late, early]).reshape(10, -1)
    assert len({row.tobytes() for row in rounds}) == 10


def test_no_two_of_the_first_rounds_are_the_same(sample):
    draws = sample(0, 60, range(70)).reshape(70, -1)

    assert len({row.tobytes() for row in draws}) == 70


def test_different_streams_and_seeds_give_different_numbers(sample):
    seen = {sample(0, 60, [1], stream=name).tobytes() for name in STREAM_NUMBERS}
    seen |= {sample(0, 60, [1], seed=seed).tobytes() for seed in (0, 3 + 2**32, 3 + 2**63, 2**64 - 1)}

    assert len(seen) == len(STREAM_NUMBERS) + 4


@pytest.mark.parametrize("name", ["uniforms", "normals", "exponentials"])
def test_longer_table_extends_the_shorter_table(name):
    longest = getattr(Streams(1, 10).agent, name)(3, 9)

    for n in range(9):
        assert (getattr(Streams(1, 10).agent, name)(3, n) == longest[:n]).all()


def test_interleaved_draws_equal_separate_draws():
    """Several distributions and streams interleaved equal each alone."""
    together = Streams(5, 20)
    lanes = make_lane_parameters(0, 20)
    mixed = {name: [] for name in SAMPLERS}
    for t in range(1, 36):
        for name, draw in SAMPLERS.items():
            mixed[name].append(np.array(draw(together.agent, t, lanes)))
            draw(together.reward, t, lanes)

    for name, draw in SAMPLERS.items():
        alone = Streams(5, 20)
        for t, values in enumerate(mixed[name], start=1):
            assert (draw(alone.agent, t, lanes) == values).all(), name


def test_gamma_draw_is_independent_of_neighbouring_shapes():
    """A neighbour that is retried more often moves nothing."""
    shapes = np.full((4, 300), 2.0)
    others = shapes.copy()
    others[1] = 0.2
    others[:, 1::2] = 0.4
    a, b = (Streams(5, 300).agent.gammas(1, table) for table in (shapes, others))

    assert (a[[0, 2, 3], ::2] == b[[0, 2, 3], ::2]).all()
    assert (a[1] != b[1]).all()


# --- in kernels


@kernel
def draw_in_a_kernel(key, t, shapes, uniforms, normals, gammas, betas):
    for k in range(uniforms.shape[0]):
        for b in range(uniforms.shape[1]):
            uniforms[k, b] = philox.uniform_at(key, b, t, k)
            even, odd = philox.normal_pair(key, b, t, k >> 1)
            normals[k, b] = odd if k & 1 else even
            gammas[k, b] = philox.gamma_at(key, b, t, k, shapes[k, b], 0)
            betas[k, b] = philox.beta_at(key, b, t, k, shapes[k, b], 1.5)


@pytest.mark.parametrize("t", [0, 1, 16, 2**32 - 1])
def test_kernels_draw_the_same_bits_as_the_tables(t):
    stream = Streams(2**40 + 1, 203, 50).agent
    shapes = np.array([0.3, 1.0, 2.5, 40.0, 0.9])[:, None] * np.linspace(0.9, 1.1, 203)
    out = [np.empty(shapes.shape) for _ in range(4)]
    draw_in_a_kernel(stream.key, t, shapes, *out)
    tables = (
        stream.uniforms(t, 5),
        stream.normals(t, 5),
        stream.gammas(t, shapes),
        stream.betas(t, shapes, np.full_like(shapes, 1.5)),
    )

    for from_kernel, table in zip(out, tables, strict=True):
        assert (from_kernel == table).all()


def test_functions_of_kernels_can_be_called_from_python_with_the_same_bits():
    stream = Streams(3, 4).agent
    shapes = np.full((3, 4), 0.8)

    assert philox.uniform_at(stream.key, 2, 5, 1) == stream.uniforms(5, 3)[1, 2]
    assert philox.normal_pair(stream.key, 2, 5, 1)[0] == stream.normals(5, 3)[2, 2]
    assert philox.gamma_at(stream.key, 2, 5, 1, 0.8, 0) == stream.gammas(5, shapes)[1, 2]
    assert philox.beta_at(stream.key, 2, 5, 1, 0.8, 0.8) == stream.betas(5, shapes, shapes)[1, 2]


# --- arguments


@pytest.mark.parametrize("seed", [-1, 2**64])
def test_seed_outside_64_bits_is_refused(seed):
    with pytest.raises(BadParameter, match=str(seed)):
        Streams(seed)


@pytest.mark.parametrize(("size", "first"), [(0, 0), (-1, 0), (1, -1), (2, 2**32 - 1)])
def test_replications_outside_32_bits_are_refused(size, first):
    with pytest.raises(BadParameter, match="range"):
        Streams(0, size, first)


def test_streams_list_the_replication_numbers():
    assert Streams(0, 3, 7).replications.tolist() == [7, 8, 9]


@pytest.mark.parametrize("shape", [0.0, -1.0, 1e-3, math.inf, math.nan])
def test_gamma_shape_out_of_range_is_refused(shape):
    """Below 0.01 draws underflow to 0, and an infinite shape would be tried for ever."""
    shapes = np.ones((2, 5))
    shapes[1, 3] = shape

    with pytest.raises(ValueError, match="must lie in"):
        Streams(0, 5).agent.gammas(1, shapes)
    with pytest.raises(ValueError, match="must lie in"):
        Streams(0, 5).agent.betas(1, np.ones((2, 5)), shapes)


def test_repeated_lane_gets_independent_draws():
    """As for two rewards that arrive in one round; the first is that of a single one."""
    stream = Streams(3, 2000).agent
    lanes = np.repeat(np.arange(2000), 3)
    drawn = stream.bernoulli(5, 0.5, lanes).reshape(2000, 3)

    assert np.array_equal(drawn[:, 0], stream.bernoulli(5, 0.5))
    assert abs(np.corrcoef(drawn.T)[np.triu_indices(3, 1)]).max() < 4 / np.sqrt(2000)
    assert drawn.mean() == pytest.approx(0.5, abs=4 * 0.5 / np.sqrt(6000))


@pytest.mark.parametrize(
    ("draw", "message"),
    [
        (lambda s: s.integers(1, 0), "n must lie in"),
        (lambda s: s.integers(1, -3), "n must lie in"),
        (lambda s: s.bernoulli(1, 1.5), "p must lie in"),
        (lambda s: s.bernoulli(1, math.nan), "p must lie in"),
        (lambda s: s.bernoulli(1, np.full((2, 5), 0.5)), "p must be a number or have shape"),
        (lambda s: s.categorical(1, np.zeros((3, 5))), "one of them positive"),
        (lambda s: s.categorical(1, np.full((3, 5), -1.0)), "at least 0"),
        (lambda s: s.categorical(1, np.full((3, 5), math.nan)), "at least 0"),
        (lambda s: s.categorical(1, np.full((3, 5), 1e308)), "at most 1e300"),
        (lambda s: s.uniform(-1), "round t"),
        (lambda s: s.normals(2**32, 2), "round t"),
        (lambda s: s.uniforms(1, 2**24 + 1), "at most 2^24 slots"),
    ],
)
def test_draw_with_invalid_arguments_is_refused(draw, message):
    with pytest.raises(ValueError, match=re.escape(message)):
        draw(Streams(0, 5).agent)


@pytest.mark.parametrize("table", [np.ones(5), np.ones((2, 4)), np.ones((1, 2, 5)), np.ones((5, 1))])
def test_table_of_the_wrong_shape_is_refused(table):
    stream = Streams(0, 5).agent

    for draw in (stream.gammas, stream.categorical, lambda t, x: stream.betas(t, x, x)):
        with pytest.raises(ValueError, match=r"expected \(n, 5\)"):
            draw(1, table)


def test_tables_of_any_memory_layout_and_number_type_are_accepted():
    shapes = np.arange(1, 11).reshape(2, 5)
    stream = Streams(0, 5).agent
    expected = stream.gammas(1, shapes.astype(float))

    for table in (shapes, np.asfortranarray(shapes), shapes.astype(np.float32), np.repeat(shapes, 2, axis=0)[::2]):
        assert (stream.gammas(1, table) == expected).all()


@kernel
def permute_all(key, t, permutation):
    for b in range(permutation.shape[1]):
        philox.permute(key, b, t, permutation[:, b])


@pytest.mark.parametrize("t", [0, 1, 15, 16, 77])
def test_permutation_is_the_same_in_a_kernel(t):
    stream = Streams(3, 40, 5).agent
    permutation = np.empty((7, 40), dtype=np.int64)
    permute_all(stream.key, t, permutation)

    assert np.array_equal(permutation, stream.permutation(t, 7))


def test_ties_are_broken_as_by_the_whole_table_of_uniforms():
    stream = Streams(4, 300, first=9).ties
    index = np.random.default_rng(0).integers(0, 4, (7, 300)).astype(np.float64)
    chosen, expected = np.zeros((2, 300), dtype=np.int64)

    stream._choose_largest(5, index, chosen, np.empty(300))
    argmax_random(index, stream.uniforms(5, 7), expected, np.empty(300))

    np.testing.assert_array_equal(chosen, expected)
    assert (chosen != index.argmax(axis=0)).any()
