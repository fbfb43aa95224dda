"""Lazy reading of logs: the requested rows and columns, from one run folder, several, or memory.

Log rows are sorted by (replication, t), so the value at a round is found by counting: no other column is decoded.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa

from ....errors import DamagedPart, NotLogged, RunFolderError
from ....numerics.arrays import FloatArray, IntArray
from ....simulation.cells.instances import BOUND_COLUMN
from ....store.outline import Outline
from ....store.parts import LATER_COLUMNS, Part, flatten_column
from ....store.run_folder import RunFolder
from ....store.run_record import RunRecord
from ..cells import CellInfo, expand_instances
from .derived import NORMALISED, Derivation, find_derivation

MAX_CACHED = 2**26  # numbers in memory, 512 MB
_COMPARED = ("replication", "reward")  # the columns by which two runs of one cell are compared


class MemoryRun(NamedTuple):
    """A run without a folder: the entries of run.json that a log reads, the rows of cells.parquet, and logs by key."""

    record: RunRecord
    rows: list[dict[str, Any]]
    tables: Mapping[str, pa.Table]


class Reader:
    """Reader of the finished replications of cells. In all methods, ``facts`` is the metadata of the cell to read.

    Args:
        folders: Run folders. A replication that several folders hold is read from the first.
        tables: Rows in memory, by cell key.
        skip_damaged: Skip damaged files, and list them in ``damaged``.
        memory_runs: The runs from which ``tables`` come.

    Attributes:
        damaged: Damaged files skipped so far.
        cells: All cells of the log.
    """

    def __init__(
        self,
        folders: Sequence[RunFolder] = (),
        tables: Mapping[str, pa.Table] | None = None,
        skip_damaged: bool = False,
        memory_runs: Sequence[MemoryRun] = (),
    ) -> None:
        self.folders = list(folders)
        self.skip_damaged = skip_damaged
        self.damaged: list[str] = []
        self.cells: Sequence[CellInfo] = ()
        self.memory_runs = list(memory_runs)
        self._tables = dict(tables or {})
        self._checked_runs = set[tuple[str, str]]()
        self._has_column: dict[tuple[str, str], bool] = {}
        self._cache: dict[Any, tuple[IntArray, Any]] = {}
        self._cache_space = MAX_CACHED
        self._last_replications = np.zeros(0, dtype=np.int64)  # replications that entered the cache last

    def add_memory_run(self, run: MemoryRun, cells: Sequence[CellInfo]) -> None:
        """Add a run with its cells. Of two logs of one cell in memory, the longer one is read.

        Raises:
            RunFolderError: Another run has different results for the same replications.
        """
        self.memory_runs.append(run)
        for cell in cells:
            table = run.tables[cell.key]
            for folder in self.folders:
                for part in folder.unopened_parts(cell.key)[:1]:
                    _check_rewards_agree(cell, self._read(folder, part, _COMPARED), table, folder.place, cell.run)
            earlier = self._tables.get(cell.key)
            _check_rewards_agree(cell, earlier, table, "an earlier log in memory", cell.run)
            if earlier is None or table.num_rows > earlier.num_rows:
                self._tables[cell.key] = table

    def tables(self, facts: CellInfo, columns: Sequence[str] | None = None) -> Iterator[tuple[IntArray, pa.Table]]:
        """Yield a cell's log in pieces: increasing replication numbers, (r,), and a table of their rows.

        In a summarised log, a block has the number of its first replication.

        Raises:
            DamagedPart: A file is damaged, and damaged files are not skipped.
            NotLogged: There is no such column.
            RunFolderError: Two runs have different results for the same replications.
        """
        return self._read_pieces(facts, columns, outlines=False)

    def arrays(self, facts: CellInfo, column: str) -> Iterator[tuple[IntArray, Any]]:
        """Yield a column piece by piece: replications (r,) and values (r, C), or (r, C, K) for a column of lists.

        In a multi-agent run, the learners' rows are summed, or averaged if the agent logged the column. The column may
        be a derived metric.
        """
        source, compute = self._find_derivation(facts, column) or (column, np.asarray)
        for replications, table in self.tables(facts, [source]):
            yield replications, compute(_aggregate_learners(facts, table, len(replications)))

    def rows(self, facts: CellInfo, columns: Sequence[str] | None = None) -> Iterator[pa.Table]:
        """Yield the rows of `tables`, where ``columns`` may include derived metrics."""
        owner = replace(facts, n_learners=None) if facts.learners > 1 else facts  # of a row: one learner, or the group
        derivations = {
            name: rule for name in columns or () if (rule := self._find_derivation(owner, name)) and rule.source != name
        }
        sources = None
        if columns is not None:
            source_of = {name: rule.source for name, rule in derivations.items()}
            sources = list(dict.fromkeys(source_of.get(name, name) for name in columns))

        for replications, table in self.tables(facts, sources):
            for name, (source, compute) in derivations.items():
                values = _reshape_by_learner(facts, table.select([source]), len(replications))
                computed = [compute(values[:, :, learner]) for learner in range(facts.learners)]
                table = table.append_column(name, [np.stack(computed, axis=2).ravel()])
            if columns is not None:
                table = table.select(list(columns))
            yield table

    def values(self, facts: CellInfo, column: str, at: int | None = None) -> tuple[IntArray, FloatArray]:
        """Return the replications (R,) and a column's values, (R, C) at all checkpoints or (R,) at one round."""
        if facts.instances:
            numbers, means = self._read_instance_means(facts, column)
            if at is not None:
                means = means[:, facts.position(at)]
            return numbers, means
        if at is None:
            return self._read_values(facts, column, slice(None))
        if at == facts.horizon:
            replications, outline = self.outline(facts, column)
            return replications.copy(), outline.last.copy()
        j = facts.position(at)
        replications, values = self._read_cached(facts, (column, at), lambda: self._read_values(facts, column, j))
        return replications.copy(), values.copy()

    def outline(self, facts: CellInfo, column: str) -> tuple[IntArray, Outline]:
        """Return the replications (R,) and a column's summary statistics, reading part by part to bound the memory.

        Raises:
            NotLogged: There is no such column, or it has lists of numbers.
        """
        if not facts.instances:
            return self._read_cached(facts, column, lambda: self._read_outline(facts, column))
        numbers, means = self._read_instance_means(facts, column)
        if not numbers.size:
            return numbers, Outline.joined((), facts.checkpoints.size)
        with np.errstate(invalid="ignore"):
            return numbers, Outline.of(facts.checkpoints, means)

    def has(self, facts: CellInfo, column: str) -> bool:
        """Return whether a cell's log stores or can derive a column; always true for a cell without replications."""
        if facts.instances:
            return all(self.has(instance, column) for instance in facts.instances.values())
        derivation = self._find_derivation(facts, column)
        return self._is_stored(facts, derivation.source if derivation else column)

    def has_answers(self, facts: CellInfo) -> bool:
        """Return whether a cell's log has the column ``answer``, without reading any rows."""
        schemas = (self._read_schema(instance) for instance in expand_instances([facts]))
        return any(schema is not None and "answer" in schema.names for schema in schemas)

    def quantities(self, facts: CellInfo) -> dict[str, int | None]:
        """Map each column that a cell's agent logs to its number of arms, or to None for a scalar column."""
        for instance in expand_instances([facts]):
            if (schema := self._read_schema(instance)) is not None:
                return {field.name: self._count_arms(instance, field) for field in schema if _is_logged_by_agent(field)}
        return {}

    def _read_schema(self, cell: CellInfo) -> pa.Schema | None:
        """Return the columns of a cell's first part, without reading any rows; None if no part can be opened."""
        if (table := self._tables.get(cell.sources[0].cell)) is not None:
            return table.schema
        for folder in self.folders:
            if parts := folder.unopened_parts(cell.sources[0].cell):
                return folder.schema(parts[0])
        return None

    def _count_arms(self, cell: CellInfo, field: pa.Field) -> int | None:
        """Return the length of the lists in a column; None for a column of numbers."""
        if not pa.types.is_nested(field.type):
            return None
        return next((len(table.column(0)[0]) for _, table in self.tables(cell, [field.name])), 0)

    def _read_instance_means(self, cell: CellInfo, column: str) -> tuple[IntArray, FloatArray]:
        """Return the numbers of the instances with a finished replication, (I,), and the instances' means, (I, C)."""
        outlines = {number: self.outline(instance, column)[1] for number, instance in cell.instances.items()}
        means = {number: outline.mean[:-1] for number, outline in outlines.items() if outline.last.size}
        numbers = np.array(list(means), dtype=np.int64)
        return numbers, np.array(list(means.values())).reshape(numbers.size, cell.checkpoints.size)

    def _find_derivation(self, cell: CellInfo, column: str) -> Derivation | None:
        if column in NORMALISED and column in self._stored_columns:  # a user's column keeps its meaning in all cells
            return None
        return find_derivation(cell, column, partial(self._is_stored, cell))

    @cached_property
    def _stored_columns(self) -> set[str]:
        return {name for cell in self.cells if (schema := self._read_schema(cell)) for name in schema.names}

    def _is_stored(self, cell: CellInfo, column: str) -> bool:
        key = (cell.key, column)
        if key not in self._has_column:
            try:
                if next(self.tables(cell, [column]), None) is None:
                    return True
                self._has_column[key] = True
            except NotLogged:
                self._has_column[key] = False
        return self._has_column[key]

    def _read_cached(
        self, cell: CellInfo, request: Any, read: Callable[[], tuple[IntArray, Any]]
    ) -> tuple[IntArray, Any]:
        """Read values through a cache, since tables and figures repeat their requests. A new log part forces a read."""
        parts = (tuple(folder.unopened_parts(source.cell)) for source in cell.sources for folder in self.folders)
        key = (request, cell.key, *parts)
        if key in self._cache:
            return self._cache[key]

        replications, values = read()
        size = replications.size + 2 * cell.checkpoints.size
        if np.array_equal(replications, self._last_replications):
            # Most cells have the same replications, so one array serves them all.
            replications = self._last_replications
        else:
            size += replications.size
        if size <= self._cache_space:
            self._cache[key] = (replications, values)
            self._last_replications = replications
            self._cache_space -= size
        return replications, values

    def _read_values(self, cell: CellInfo, column: str, j: int | slice) -> tuple[IntArray, FloatArray]:
        """Return the values at the checkpoints with the positions j, in the order of replications."""
        replications = [np.zeros(0, dtype=np.int64)]
        values = [np.zeros((0, cell.checkpoints.size))[:, j]]
        for numbers, array in self.arrays(cell, column):
            replications.append(numbers)
            # Copy, since a view would keep all checkpoints in memory.
            values.append(np.array(_require_scalar_column(array, column)[:, j]))
        return _sort_by_replication(np.concatenate(replications), np.concatenate(values))

    def _read_outline(self, cell: CellInfo, column: str) -> tuple[IntArray, Outline]:
        numbers = [np.zeros(0, dtype=np.int64)]
        outlines = []
        derivation = self._find_derivation(cell, column)
        source, compute = derivation or (column, np.asarray)
        for replications, piece in self._read_pieces(cell, [source], outlines=not derivation):
            if not isinstance(piece, Outline):
                values = compute(_aggregate_learners(cell, piece, len(replications)))
                with np.errstate(invalid="ignore"):  # an agent's quantity may be infinite
                    piece = Outline.of(cell.checkpoints, _require_scalar_column(values, column))
            numbers.append(replications)
            outlines.append(piece)

        with np.errstate(invalid="ignore"):
            combined = Outline.joined(outlines, cell.checkpoints.size)
        replications, last = _sort_by_replication(np.concatenate(numbers), combined.last)
        return replications, Outline(last, combined.mean, combined.squares)

    def _read_pieces(
        self, cell: CellInfo, columns: Sequence[str] | None, *, outlines: bool
    ) -> Iterator[tuple[IntArray, Any]]:
        """Yield the pieces of `tables`; with ``outlines``, a part's stored outline of the column replaces its rows.

        In a run begun by an earlier release, parts that lack a requested column of `LATER_COLUMNS` are skipped.
        """
        missing_column_error = None
        has_rows = False
        for source in cell.sources:
            read_spans: list[range] = []
            if (table := self._tables.get(source.cell)) is not None:
                replications = np.unique(flatten_column(table["replication"])).astype(np.int64)
                yield replications + source.offset, select_columns(table, columns)
                read_spans.append(range(int(replications.max(initial=-cell.block)) + cell.block))
                has_rows = True

            for folder in self.folders:
                earlier_spans = read_spans.copy()  # parts of one folder do not overlap
                for part in folder.unopened_parts(source.cell):
                    span = range(part.first, part.last + 1)
                    replications = np.arange(span.start, span.stop, cell.block)
                    unread = _mask_outside_spans(replications, earlier_spans)
                    if not unread.all():
                        self._check_runs_agree(cell, source.cell, folder)
                    if not unread.any():
                        continue

                    outline = None
                    if outlines and columns and unread.all():
                        outline = folder.outline(part, columns[0])
                    if outline and (outline.last.size, outline.mean.size) == (unread.size, cell.checkpoints.size + 1):
                        yield replications + source.offset, outline
                    else:
                        try:
                            if (rows := self._read(folder, part, columns)) is None:
                                continue
                        except NotLogged as error:
                            if LATER_COLUMNS.isdisjoint(columns or ()):
                                raise
                            missing_column_error = error
                            continue
                        if not unread.all():
                            rows = rows.filter(np.repeat(unread, rows.num_rows // unread.size))
                        yield replications[unread] + source.offset, rows
                    read_spans.append(span)
                    has_rows = True

        if missing_column_error is not None and not has_rows:
            raise missing_column_error

    def _check_runs_agree(self, cell_info: CellInfo, cell: str, folder: RunFolder) -> None:
        """Check that a cell's first part in this folder agrees with the first run that has the cell.

        Raises:
            RunFolderError: The code of the agent or environment has changed between the runs.
        """
        first = next(run for run in self.folders if run.unopened_parts(cell))
        if first is folder or (cell, folder.place) in self._checked_runs:
            return

        earlier, later = (self._read(run, run.unopened_parts(cell)[0], _COMPARED) for run in (first, folder))
        _check_rewards_agree(cell_info, earlier, later, first.place, folder.place)
        self._checked_runs.add((cell, folder.place))

    def _read(self, folder: RunFolder, part: Part, columns: Sequence[str] | None) -> pa.Table | None:
        try:
            return folder.read_part(part, columns)
        except DamagedPart:
            if not self.skip_damaged:
                raise
            if (name := f"{folder.place}/{part.path}") not in self.damaged:
                self.damaged.append(name)
            return None


def select_columns(table: pa.Table, columns: Sequence[str] | None) -> pa.Table:
    """Return some columns of a table in memory, or all for None.

    Raises:
        NotLogged: There is no such column.
    """
    if missing := [name for name in columns or () if name not in table.column_names]:
        raise NotLogged(f"the log has no column '{missing[0]}', it has {', '.join(table.column_names)}")
    return table if columns is None else table.select(list(columns))


def _check_rewards_agree(
    cell: CellInfo, first: pa.Table | None, second: pa.Table | None, first_run: str, second_run: str
) -> None:
    """Refuse two logs of a cell that differ in the rewards of the replications that both have."""
    first_numbers, first_rewards = _extract_rewards(first)
    numbers, rewards = _extract_rewards(second)
    if not np.allclose(first_rewards[np.isin(first_numbers, numbers)], rewards[np.isin(numbers, first_numbers)]):
        raise RunFolderError(
            f"{cell.agent} on {cell.environment} has different results in {first_run} and {second_run} for the same "
            "replications: its code has changed between these runs. Leave out one run, or this agent"
        )


def _extract_rewards(rows: pa.Table | None) -> tuple[IntArray, FloatArray]:
    """Return the replication number and the reward of each row; empty arrays for a skipped part."""
    if not rows:
        return np.zeros(0, dtype=np.int64), np.zeros(0)
    return flatten_column(rows["replication"]), flatten_column(rows["reward"])


def _mask_outside_spans(replications: IntArray, spans: Sequence[range]) -> Any:
    """Return a mask (r,) of the increasing replications (r,) that lie in none of the spans."""
    outside = np.ones(replications.size, dtype=bool)
    first = int(replications[0])
    last = int(replications[-1])
    for span in spans:
        if span.start <= last and first < span.stop:
            outside &= (replications < span.start) | (replications >= span.stop)
    return outside


def _reshape_by_learner(cell: CellInfo, table: pa.Table, replications: int) -> Any:
    """Reshape a one-column table to (r, C, L) for L learners, or to (r, C, L, K) for a column of lists."""
    rounds = cell.checkpoints.size
    if table.num_rows != replications * rounds * cell.learners:
        raise RunFolderError(f"cells.parquet and the log of {cell.agent} do not match: see 'bandits verify'")
    values = flatten_column(table.column(0))
    width = []
    if pa.types.is_nested(table.column(0).type):
        width.append(values.size // table.num_rows)
    return values.reshape(replications, rounds, cell.learners, *width)


def _aggregate_learners(cell: CellInfo, table: pa.Table, replications: int) -> Any:
    """Aggregate a one-column table over the learners: (r, C), or (r, C, K) for a column of lists."""
    values = _reshape_by_learner(cell, table, replications)
    if cell.learners > 1 and _is_mean_of_learners(table.field(0)):
        return values.mean(axis=2)
    if cell.learners > 1:
        return values.sum(axis=2)
    return values[:, :, 0]


def _is_mean_of_learners(field: pa.Field) -> bool:
    """Return whether the group's value is the mean of the learners' rows, not their sum."""
    return field.name == BOUND_COLUMN or (field.metadata or {}).get(b"logged_by") in (b"agent", b"system")


def _is_logged_by_agent(field: pa.Field) -> bool:
    """Return whether a column is one of the quantities that an agent logs itself."""
    return (field.metadata or {}).get(b"logged_by") == b"agent"


def _require_scalar_column(values: Any, column: str) -> FloatArray:
    """Return the values of a scalar column as floats, (r, C).

    Raises:
        NotLogged: The column holds lists.
    """
    if values.ndim > 2:
        raise NotLogged(f"{column} has several values per round: choose one, such as '{column}[0]', or plot them all")
    return np.asarray(values, dtype=np.float64)


def _sort_by_replication(replications: IntArray, values: FloatArray) -> tuple[IntArray, FloatArray]:
    """Sort numbers and values by replication. The input is out of order only if several runs are read."""
    if (replications[1:] > replications[:-1]).all():
        return replications, values
    order = np.argsort(replications, kind="stable")
    return replications[order], values[order]
