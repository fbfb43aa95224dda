"""Conversion of log rows to data frames, in slices that share the memory of their labels."""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from typing import TYPE_CHECKING

import numpy as np
import pyarrow as pa

from ..cells import CellInfo, Source

if TYPE_CHECKING:
    import pandas as pd

SLICE_ROWS = 2**14  # of a frame, and so the most copies of a label that the frames of a cell need


def make_cell_frames(cell: CellInfo, source: Source, table: pa.Table) -> Iterator[pd.DataFrame]:
    """Yield rows of one seed of a cell, with the labels, and with the columns that describe seeds and learners."""
    for frame in slice_into_frames(table, cell=cell.key, environment=cell.environment, agent=cell.agent):
        if cell.pooled:
            frame = frame.assign(replication=frame["replication"] + source.offset, seed=source.seed)
        if cell.assignment and "learner" in frame and "bandit" not in frame:
            bandit = frame["learner"].map(dict(enumerate(cell.assignment)))
            frame.insert(frame.columns.get_loc("learner") + 1, "bandit", bandit)
        if "learner" in frame and (names := cell.environment_parameters.get("learner_names")):
            frame["learner_name"] = frame["learner"].map(dict(enumerate(names)))
        yield frame


def slice_into_frames(table: pa.Table, **labels: str) -> Iterator[pd.DataFrame]:
    """Yield the rows as one or more frames, whose first columns are the labels. Numbers may be read-only."""
    import pandas as pd

    for start in range(0, max(table.num_rows, 1), SLICE_ROWS):
        rows = table.slice(start, SLICE_ROWS).to_pandas(split_blocks=True)
        capacity = 2 ** (len(rows) - 1).bit_length()  # frames of similar lengths share a column
        columns = {name: _repeat_label(label, capacity).iloc[: len(rows)] for name, label in labels.items()}
        yield pd.concat([pd.DataFrame(columns, copy=False), rows], axis="columns")


def join_frames(frames: list[pd.DataFrame]) -> pd.DataFrame:
    """Return ``pd.concat(frames)``. Numbers move out of the frames column by column, so that few are held twice."""
    import pandas as pd

    if sum(map(len, frames)) <= SLICE_ROWS:  # moving the columns takes some milliseconds, however short they are
        return pd.concat(frames, ignore_index=True).copy()

    names = dict.fromkeys(name for frame in frames for name in frame.columns)
    columns = {}
    for name, dtype in set.intersection(*(set(frame.dtypes.items()) for frame in frames)):
        if dtype.kind in "iuf":
            columns[name] = np.concatenate([frame.pop(name).to_numpy() for frame in frames])
            pa.default_memory_pool().release_unused()

    columns.update(pd.concat(frames, ignore_index=True).items())
    return pd.DataFrame({name: columns[name] for name in names}, copy=False)


@lru_cache(maxsize=16)
def _repeat_label(label: str, n_rows: int) -> pd.Series:
    """Return a constant column. pandas 3 stores the text in each row, but joins such columns without a copy."""
    import pandas as pd

    return pd.Series(label, index=range(n_rows))
