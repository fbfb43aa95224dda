"""Files as sparse rows, without a dense table: LIBSVM, Vowpal Wabbit, and matrices that are kept in the cache."""

from __future__ import annotations

import io
import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np

from ...numerics.sparse_rows import SparseRows
from ...text.wording import count
from ..store.cache import write_whole
from .events import Arm, Event, rewards_of, thinned
from .files import checked_content, clean_table, reading
from .formats import Raw, unpacked
from .frames import digest_of, path_in_cache
from .libsvm import LABEL, SAMPLE, is_libsvm, matrix_of_libsvm
from .logs import events_of
from .named_features import RowBuilder, named_in_pool, named_in_wabbit
from .table import Schema, Table
from .wabbit import features_in

_KEPT = b"\x93SPARSE ROWS 1\n"  # the first bytes of a matrix in the cache; arrays in NumPy's format follow
_MULTICLASS = re.compile(r"\s*(?P<label>[-+]?\w+)\s+(?:'\S*\s*|[^\s|]*)\|(?P<features>.*)")  # a label and a tag


class SparseFile(NamedTuple):
    """A file with sparse features.

    Attributes:
        table: Its other columns: the label, or the action, reward and propensity.
        rows: The features of each row.
        is_libsvm: Whether `read_table` can also read it, as a dense table.
    """

    table: Table
    rows: SparseRows
    is_libsvm: bool = False


def keep_rows(rows: SparseRows, labels: Any) -> tuple[str, str]:
    """Put rows and their labels (n,) into the cache; return the name by which they are read again, and their digest."""
    file = io.BytesIO()
    file.write(_KEPT)
    plain_labels = labels if labels.dtype.kind in "biuf" else labels.astype(str)
    for part in (rows.starts, rows.entries, np.int64(rows.n_features), plain_labels):
        np.save(file, part, allow_pickle=False)
    digest = digest_of(file.getvalue())
    path = path_in_cache(f"frame-{digest}.sparse")
    if not path.is_file():
        path.parent.mkdir(parents=True, exist_ok=True)
        write_whole(path, file.getvalue())
    return path.name, digest


def read_labelled(path: str, digest: str | None, label: str | None) -> SparseFile | None:
    """Read a kept matrix, a LIBSVM file or Vowpal Wabbit's multiclass format; None for any other file.

    A table without a header whose separator is a bar looks like the last. It is known by its ``label``, a column.
    """
    content = checked_content(path, digest)
    with reading(path):
        content = unpacked(content)
        if content.startswith(_KEPT):
            file = io.BytesIO(content[len(_KEPT) :])
            starts, entries, n_features, labels = (np.load(file, allow_pickle=False) for _ in range(4))
            return SparseFile(_label_table(path, labels), SparseRows(starts, entries, int(n_features)))
        if is_libsvm(content):
            matrix, labels = matrix_of_libsvm(content)
            return SparseFile(_label_table(path, labels), SparseRows.of_matrix(matrix), is_libsvm=True)
        if label in (None, LABEL) and _is_multiclass(content):
            return _read_multiclass(path, content)
    return None


def _label_table(path: str, labels: Any) -> Table:
    import pandas as pd

    return clean_table(path, Raw(pd.DataFrame({LABEL: labels}), schema=Schema(label=LABEL)), None)


def _is_multiclass(content: bytes) -> bool:
    """Whether the first lines are a number and features, as in ``3 | free prize``; a table's first line has names."""
    lines = [line for line in content[:SAMPLE].decode(errors="replace").splitlines()[:20] if line.strip()]
    matches = [_MULTICLASS.match(line) for line in lines[:-1] or lines]  # the last one may be cut
    return bool(matches) and all(match and match["label"].lstrip("-+").isdecimal() for match in matches)


def _read_multiclass(path: str, content: bytes) -> SparseFile:
    builder = RowBuilder()
    labels = []
    for number, line in enumerate(content.splitlines(), start=1):
        if not line.strip():
            continue
        match = _MULTICLASS.match(line.decode())
        if match is None:
            raise ValueError(f"line {number} must be one class and its features, such as '3 | a b:0.5'")
        labels.append(match["label"])
        builder.add(named_in_wabbit(features_in(match["features"])))
    return SparseFile(_label_table(path, labels), builder.rows())


def has_events(path: str) -> bool:
    """Whether `read_events` can read a file."""
    content = checked_content(path, None)
    with reading(path):
        return events_of(unpacked(content)) is not None


def read_events(path: str, digest: str | None = None) -> SparseFile | None:
    """Read a log of Vowpal Wabbit or Yahoo with all its events and features; None for any other file.

    If events list their arms, these are a pool with features, and the action is a position in it.
    """
    import pandas as pd

    content = checked_content(path, digest)
    with reading(path):
        if (log := events_of(unpacked(content))) is None:
            return None
        read, costs = log
        skipped = Counter[str]()
        builder = RowBuilder()
        outcomes = []
        for event in _with_pools(read, skipped):
            shared = (feature for feature in event.context if feature[:2] != ("", "Timestamp"))
            builder.add(named_in_wabbit(shared), named_in_pool(event.arms))
            outcomes.append((event.shown, event.outcome, event.propensity, event.pdrop))
        if not outcomes:
            raise ValueError("the log has no event with both an action and an outcome")
        frame = pd.DataFrame(outcomes, columns=["action", "reward", "propensity", "pdrop"])
        remarks = [f"left out {count(times, 'event')} {why}" for why, times in skipped.items()]
        frame["reward"] = rewards_of(frame["reward"], costs, remarks)
        kept = thinned(frame.pop("pdrop").to_numpy(), frame["action"], remarks)
        table = clean_table(path, Raw(frame[kept].reset_index(drop=True), remarks=remarks), None)
        return SparseFile(table, builder.rows()[kept])


def _with_pools(read: Callable[[], Iterator[Event | str]], skipped: Counter[str]) -> Iterator[Event]:
    """Yield the usable events, and count the others. If any has a pool, all get one, and show a position in it."""
    names: set[str] = set()
    has_pools = False
    for event in read():
        if isinstance(event, str):
            skipped[event] += 1
        elif isinstance(event.shown, str):
            names.update((event.shown, *(arm.tag for arm in event.arms)))
        has_pools |= not isinstance(event, str) and bool(event.arms)
    all_arms: Sequence[Arm] = [Arm(tag=name) for name in sorted(names)]
    for event in read():
        if isinstance(event, str):
            continue
        if has_pools and isinstance(event.shown, str):
            arms = tuple(event.arms or all_arms)
            yield event._replace(arms=arms, shown=[arm.tag for arm in arms].index(event.shown))
        else:
            yield event
