"""Rules for ranges, and for Python's functions of iterables, such as ``len``, ``sum`` and ``max``."""

from __future__ import annotations

import operator
import sys
from functools import partial, reduce

from numba import types

from ..cases import branch
from ..kinds import BOOL, DEQUE, DICT, INT, NAMED, ROW, UNKNOWN, describe, is_number, join, strip_none
from ..refusal import NotCompilable
from ..subset import apply, listed
from ..terms import (
    ZERO,
    Term,
    as_term,
    call,
    call_numba,
    convert,
    get_constant,
    in_order,
    require,
    require_equal,
    select,
    split,
    stop,
    untag,
)
from . import container_kernels as kernels
from .containers import collect_list, find_position, search
from .iteration import DICT_VIEW, get_item_kind, iterate, iterate_in_loop


@listed(range)
def _make_range(*bounds: Term) -> Term | None:
    if not 1 <= len(bounds) <= 3 or any(bound.kind != INT for bound in bounds):
        return None
    return in_order(*(require(step, "a range with step 0") for step in bounds[2:]), call(range, *bounds))


@listed(enumerate)
def _enumerate(iterable: Term, start: Term = ZERO) -> Term | None:
    return call(enumerate, iterate_in_loop(iterable), start) if start.kind == INT else None


@listed(zip)
def _zip(first: Term, *others: Term, strict: Term = ZERO) -> Term:
    checks = []
    if get_constant(strict, "strict"):
        checks = [require_equal(apply(len, first), apply(len, other), "lengths that differ") for other in others]
    return in_order(*checks, call(zip, *map(iterate_in_loop, (first, *others))))


@listed(reversed, on="range")
def _reverse(numbers: Term, /) -> Term:
    return apply(operator.getitem, collect_list(numbers), call(slice, None, None, -1))


@listed(len)
def _count(x: Term, /) -> Term | None:
    if x.family in (NAMED, DICT_VIEW):
        return apply(len, untag(x))
    if x.family == "range":
        return call_numba(len, x)
    if x.family in (ROW, DEQUE):
        x = iterate(x)
    return call(len, x) if x.family in ("list", "tuple", "ndarray") else None


@listed(sum)
def _sum(iterable: Term, /) -> Term | None:
    items = iterate(iterable)
    item = get_item_kind(items)
    if item == UNKNOWN:
        return ZERO
    if item in (BOOL, INT):
        return call(kernels.sum_whole_numbers, items)

    if is_number(item):
        if items.family != "ndarray" and sys.version_info >= (3, 12):
            raise NotCompilable("since Python 3.12, sum() rounds Python's floats otherwise than NumPy's: use np.sum")
        total, is_float = split(call(kernels.sum_numbers, items))
        return branch([is_float], [lambda x: x, lambda x: convert(x, INT)], [total])

    if isinstance(item, types.Array) and item.dtype != BOOL:
        arrays = collect_list(items)
        return branch(
            [apply(bool, arrays)], [lambda x: call(kernels.sum_arrays, x, item.dtype), lambda x: ZERO], [arrays]
        )
    return None


def _find_extreme(is_maximum: bool, first: Term, /, *others: Term) -> Term | None:
    if not others:
        items = iterate(first)
        if get_item_kind(items) == UNKNOWN:
            return stop("the extreme of an empty list")
        return call(kernels.find_best, items, is_maximum) if is_number(get_item_kind(items)) else None

    def keep_better(best: Term, other: Term) -> Term:
        kind = join([best.kind, other.kind])
        is_better = apply(operator.gt if is_maximum else operator.lt, other, best)
        return select(is_better, convert(other, kind), convert(best, kind))

    return reduce(keep_better, others, first) if all(is_number(x.kind) for x in (first, *others)) else None


def pick_by_key(function: object, pairs: Term, reverse: Term = ZERO) -> Term:
    """Return ``max``, ``min`` or ``sorted`` with a key, from the list of all pairs (key, item)."""
    if pairs.dtype == UNKNOWN:
        return pairs if function is sorted else stop("the extreme of an empty list")
    keys, items = split(call(kernels.unzip, pairs))
    key_kind = strip_none(keys.dtype)  # dict.get may give None
    if key_kind == UNKNOWN:
        return items if function is sorted else stop("the extreme of an empty list")
    if not is_number(key_kind):
        raise NotCompilable(f"a key of type {describe(keys.dtype)} is not compiled: return one number")

    keys = call(kernels.read_numbers, keys, key_kind)
    if function is sorted:
        return call(kernels.reorder, items, call(kernels.sort_stably, keys, apply(bool, reverse)))
    return apply(operator.getitem, items, find_position(keys, apply(function, keys)))


@listed(sorted)
def _sort(iterable: Term, /, *, reverse: Term = ZERO) -> Term | None:
    items = collect_list(iterable)
    is_sortable = is_number(items.dtype) or items.dtype == UNKNOWN
    return pick_by_key(sorted, collect_list(call(zip, items, items)), reverse) if is_sortable else None


def _test_items(wanted: bool, iterable: Term, /) -> Term | None:
    items = iterate(iterable)
    if get_item_kind(items) == UNKNOWN:
        return as_term(not wanted)
    return call(kernels.test_truths, items, wanted) if is_number(get_item_kind(items)) else None


listed(max)(partial(_find_extreme, True))
listed(min)(partial(_find_extreme, False))
listed(any)(partial(_test_items, True))
listed(all)(partial(_test_items, False))


@listed(operator.contains)
def _test_membership(container: Term, value: Term) -> Term | None:
    if container.family in (DICT, NAMED):
        return None
    if container.family == "tuple":
        matches = [apply(bool, apply(operator.eq, item, value)) for item in split(container)]
        is_comparable = require(apply(bool, apply(operator.eq, value, value)), "a search for NaN")
        return in_order(is_comparable, reduce(partial(call, operator.or_), matches, as_term(False)))
    return call(operator.ge, search(container, value), 0)
