"""Columns that the user computes from the rows of a log: see `Log.assign`."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow as pa

from ....errors import BadParameter, NotLogged
from ....numerics.arrays import FloatArray, IntArray
from ..cells import CellInfo
from .derived import DERIVED
from .log_frames import make_cell_frames
from .reader import Reader, select_columns

if TYPE_CHECKING:
    import pandas as pd

type ColumnFunction = Callable[[pd.DataFrame], Any]

_PIECE_ROWS = 2**17  # that the function gets at once, unless one replication has more


class OwnColumnReader(Reader):
    """A reader with one more column, which is computed from another reader's rows whenever it is read.

    Args:
        inner: The reader of the other columns.
        name: The name of the column.
        function: Returns a number for each row of a data frame.
        cells: The logged cells, with the labels that the function sees.

    Raises:
        BadParameter: The name is taken, or the function gives no column.
    """

    def __init__(self, inner: Reader, name: str, function: ColumnFunction, cells: Sequence[CellInfo]) -> None:
        super().__init__(inner.folders, inner._tables, inner.skip_damaged, inner.memory_runs)
        self.damaged = inner.damaged
        self.cells = inner.cells
        self._inner = inner
        self._name = name
        self._function = function
        self._labelled = {cell.key: cell for cell in cells}
        self._sample: tuple[pd.DataFrame, FloatArray] | None = None  # the rows of one replication, with their values

        if not callable(function):
            raise BadParameter(f"assign needs a function, such as {name}=lambda rows: ..., got {function!r:.60}")
        if name in (*inner._stored_columns, *DERIVED, "cell", "environment", "agent", "seed", "seconds"):
            raise BadParameter(f"the log has a column '{name}' already: choose another name")
        if not any(self.has(cell, name) for cell in cells):
            raise BadParameter(f"no cell has all the columns that {name} reads: use those of one agent")

    def _read_schema(self, cell: CellInfo) -> pa.Schema | None:
        schema = self._inner._read_schema(cell)
        return None if schema is None else schema.append(pa.field(self._name, pa.float64()))

    def _read_pieces(
        self, cell: CellInfo, columns: Sequence[str] | None, *, outlines: bool
    ) -> Iterator[tuple[IntArray, Any]]:
        if columns is not None and self._name not in columns:
            yield from self._inner._read_pieces(cell, columns, outlines=outlines)
            return

        self._check_sample()
        for replications, table, rows in self._read_rows(cell):
            try:
                table = table.append_column(self._name, [self._compute(rows)])
            except NotLogged:
                if columns is not None:
                    raise
            else:
                self._keep_sample(rows, table[self._name].to_numpy(), len(rows) // len(replications))
            yield replications, select_columns(table, columns)

    def _read_rows(self, cell: CellInfo) -> Iterator[tuple[IntArray, pa.Table, pd.DataFrame]]:
        """Yield pieces of whole replications: their numbers, their rows, and these rows as in `Log.to_pandas`."""
        import pandas as pd

        known = self._labelled.get(cell.key, cell)
        labelled = replace(cell, environment=known.environment, agent=known.agent)
        size = cell.checkpoints.size * cell.learners
        step = max(1, _PIECE_ROWS // size)
        for source in cell.sources:
            for replications, table in self._inner.tables(replace(cell, pooled=(source,))):
                for start in range(0, len(replications), step):
                    piece = table.slice(start * size, step * size)
                    rows = pd.concat(make_cell_frames(labelled, source, piece), ignore_index=True)
                    yield replications[start : start + step], piece, rows

    def _compute(self, rows: pd.DataFrame) -> FloatArray:
        """Return the function's value for each row.

        Raises:
            NotLogged: The function reads a column that only other cells have.
        """
        import pandas as pd

        try:
            result = self._function(rows.copy())
        except (KeyError, AttributeError) as error:
            column = error.name if isinstance(error, AttributeError) else next(iter(error.args), None)
            if isinstance(column, str) and column not in rows and column in self._inner._stored_columns:
                raise NotLogged(f"{self._name} needs the column '{column}', which only other cells have") from None
            raise

        if isinstance(result, pd.Series) and len(result) == len(rows):
            result = result.reindex(rows.index)  # as pandas does, if the function has sorted the rows
        values = np.asarray(result)
        if values.shape != (len(rows),) or values.dtype.kind not in "biuf":
            raise BadParameter(
                f"{self._name} must give one number for each of the {len(rows):,} rows, got {values.dtype} of shape "
                f"{values.shape}: reduce a vector to a number, such as its norm"
            )
        return values.astype(np.float64)

    def _keep_sample(self, rows: pd.DataFrame, values: FloatArray, size: int) -> None:
        """Keep the first replication that is computed, and check that the others had no part in its values."""
        if self._sample is None:
            self._sample = rows.iloc[:size].copy(), values[:size].copy()
            self._check_sample()

    def _check_sample(self) -> None:
        """Refuse a function whose values would depend on how, or when, the log is read."""
        if self._sample is None:
            return
        rows, values = self._sample
        if not np.allclose(self._compute(rows), values, rtol=1e-9, atol=1e-12, equal_nan=True):
            raise BadParameter(
                f"{self._name} has given two results for one replication. The function is called piece by piece, "
                "whenever the column is read: let it use no other replication, and no variable that changes later"
            )
