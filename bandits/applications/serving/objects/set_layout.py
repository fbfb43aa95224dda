"""Copies of a set that keep the order of its members, also after later changes.

That order depends on the set's history: the size of its hash table, the slots that removed members have left, and the
slot at which ``pop`` goes on. Python shows none of these, so they are read from the memory of CPython's set.
"""

import ctypes
from collections.abc import Sequence
from typing import Any

from ....errors import UnsupportedProblem

Layout = tuple[int, int, list[int], list[int]]  # the table's size, the slot of `pop`, full slots, and vacated slots

_SMALLEST_TABLE = 8
_MANY_MEMBERS = 50_000  # beyond this number, a new table has twice as many slots as members, and not four times
_PLACEHOLDER = 2**60  # this number plus a slot has its place in that slot
_VACATED = -1  # the hash in the slot of a removed member


class _Entry(ctypes.Structure):
    _fields_ = (("key", ctypes.c_void_p), ("hash", ctypes.c_ssize_t))


class _Set(ctypes.Structure):
    _fields_ = (
        *((name, ctypes.c_ssize_t) for name in ("fill", "used", "mask")),
        ("table", ctypes.POINTER(_Entry)),
        *((name, ctypes.c_ssize_t) for name in ("hash", "finger")),
    )


def read_layout(members: set[Any] | frozenset[Any]) -> Layout:
    """Return the layout of a set's hash table. The full slots are in the order of iteration."""
    memory = _Set.from_address(id(members) + object.__basicsize__)
    if memory.used != len(members) or memory.mask & (memory.mask + 1):  # before the pointer is followed
        raise UnsupportedProblem("this Python stores sets in an unknown way: keep the members in a list or a dict")
    hashes = {slot: entry.hash for slot, entry in enumerate(memory.table[: memory.mask + 1]) if entry.key}
    full = [slot for slot, value in hashes.items() if value != _VACATED]
    vacated = [slot for slot, value in hashes.items() if value == _VACATED]
    return memory.mask + 1, memory.finger, full, vacated


def fill_set(target: set[Any], members: Sequence[Any], layout: Layout) -> None:
    """Give a set these members and this layout. Only the ordinary methods of a set are called.

    A member whose hash has changed, as that of a text does in another process, finds a slot of its own.
    """
    size, finger, full, vacated = layout
    set.clear(target)
    if finger:
        _resize(target, 1 << max(finger.bit_length(), 3), [_PLACEHOLDER + finger - 1])
        set.pop(target)
        set.clear(target)

    _resize(target, size, [_PLACEHOLDER + slot for slot in (*full, *vacated)])
    for slot, member in zip(full, members, strict=True):
        set.remove(target, _PLACEHOLDER + slot)
        set.add(target, member)  # its search passes only full slots, as it did in the original
    for slot in vacated:
        set.remove(target, _PLACEHOLDER + slot)


def _resize(target: set[Any], size: int, placeholders: list[int]) -> None:
    """Fill an empty set with placeholders, in a table of this size.

    A set gets a new table, whose size follows from the members that are left, when it loses most of its members at
    once. If there are too few placeholders for that, others are added, which leave vacated slots.
    """
    if size > _SMALLEST_TABLE:
        n_kept = size // 8 if size // 8 <= _MANY_MEMBERS else size // 4
        kept = placeholders[:n_kept]
        unused = sorted({*range(_PLACEHOLDER, _PLACEHOLDER + size)} - {*placeholders})
        spare = unused[: n_kept - len(kept)]
        removed = range(2 * _PLACEHOLDER, 2 * _PLACEHOLDER + size - 1 - n_kept)

        set.update(target, dict.fromkeys([*kept, *spare, *removed]))
        set.difference_update(target, removed)
        for placeholder in spare:
            set.remove(target, placeholder)
    for placeholder in placeholders:
        set.add(target, placeholder)
