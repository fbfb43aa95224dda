"""Plans for a stored run that do not construct the classes which write files, such as a saved model.

Even a constructor may overwrite such a file. So the plan leaves the cells of these classes *unchecked*, and takes their
rows of cells.parquet from the run. Only a cell without valid results, which is about to be played, is checked.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, cached_property
from typing import Any

import pyarrow as pa

from ..errors import RunFolderError
from ..scheduler.declaration import Declaration
from ..scheduler.isolated_call import IsolatedCall
from ..scheduler.jobs import AnyCell
from ..simulation.cell import LeftOut
from ..simulation.specs.definitions import Name, find_cell_definitions, find_definitions, list_cell_specs
from ..store.large_values import list_rows
from ..store.run_folder import RunFolder
from .declarations import ExperimentPlan, plan_experiment
from .replaced import iter_archives
from .stored_keys import keep_stored_keys
from .tracking.staleness import get_output, is_named


@dataclass(frozen=True)
class WritingClasses:
    """The user's classes whose stored results record written files.

    Attributes:
        outputs: One such file for each class.
        checked: Declaration keys of the cells that are checked although they have such a class.
    """

    outputs: Mapping[Name, str]
    checked: Collection[str] = ()

    @classmethod
    def read(cls, folder: RunFolder) -> WritingClasses:
        """Read the classes of a run, and of its archives. The latest results of a class decide."""
        outputs: dict[Name, str | None] = {}
        for source in (folder, *(archive for archive, _ in iter_archives(folder))):
            outputs = _read_class_outputs(source) | outputs
        return cls({name: output for name, output in outputs.items() if output})

    def find_output(self, cell: Any) -> str | None:
        """Return a file that a class of a cell has written; None if the cell is to be checked."""
        if not self.outputs:
            return None
        output = next(filter(None, map(self.outputs.get, find_cell_definitions(cell))), None)
        return None if self.checked and cell.declaration_key in self.checked else output


@dataclass
class StoredRunPlanner:
    """Plans an experiment for the folder of its earlier run, in two steps: `draft`, and then `complete`.

    Attributes:
        experiment: The experiment.
        folder: The run folder.
        call_isolated: Runs user code in another process.
        lenient, workers: As for `plan_experiment`.
        unchecked_pairs: The pairs that the run has left out, and that the latest plan has not checked again.
    """

    experiment: Declaration
    folder: RunFolder
    call_isolated: IsolatedCall
    lenient: bool = False
    workers: int = 1
    unchecked_pairs: Sequence[Any] = ()

    @cached_property
    def _classes(self) -> WritingClasses:
        return WritingClasses.read(self.folder)

    def draft(self, checked: Collection[str] = ()) -> ExperimentPlan:
        """Return a plan with the stored keys, in which the rows of unchecked cells have only their declaration.

        Args:
            checked: Declaration keys of the cells that are checked in any case.
        """
        find_output = replace(self._classes, checked=checked).find_output
        plan = plan_experiment(
            self.experiment, self.call_isolated, lenient=self.lenient, workers=self.workers, find_output=find_output
        )
        plan = keep_stored_keys(plan, self.experiment, self.folder)

        stored_pairs = [LeftOut(**entry) for entry in self.folder.read_record().left_out]
        by_labels = {(pair.environment, pair.agent): pair for pair in stored_pairs}
        logged = self.folder.logged_cells()
        unplayed = [cell for cell in plan.cells if get_output(cell) and cell.key not in logged]
        self.unchecked_pairs = [cell for cell in unplayed if _get_labels(cell) in by_labels]
        if not self.unchecked_pairs:
            return plan

        omitted = {cell.key for cell in self.unchecked_pairs}
        return replace(
            plan,
            cells=[cell for cell in plan.cells if cell.key not in omitted],
            left_out=[*plan.left_out, *(by_labels[_get_labels(cell)] for cell in self.unchecked_pairs)],
            table=plan.table.filter(pa.array([cell.key not in omitted for cell in plan.cells])),
        )

    def complete(
        self, draft: ExperimentPlan, origins: Mapping[str, RunFolder], rerun: Sequence[str] = ()
    ) -> ExperimentPlan:
        """Check the unchecked cells that have no valid results, and give the other cells their stored rows.

        A pair that was left out is checked again if its writing classes play anyway, or if ``rerun`` names it.

        Args:
            draft: The result of `draft`.
            origins: The run or archive that holds the valid results of a cell, by key.
            rerun: Names of agents, environments or trials that play again.
        """
        rows = read_stored_rows(draft, origins)
        unchecked: list[Any] = [cell for cell in draft.cells if get_output(cell)]
        played = [cell for cell in unchecked if cell.declaration_key not in rows]
        labels = {spec.label for cell in played for spec in list_cell_specs(cell)}
        played += [cell for cell in self.unchecked_pairs if is_named(cell, rerun) or self._list_writers(cell) <= labels]

        plan = self.draft({cell.declaration_key for cell in played}) if played else draft
        return fill_rows(plan, rows)

    def _list_writers(self, cell: AnyCell) -> set[str]:
        """Return the labels of the agent, environment or trial of a cell, as far as they write files."""
        return {spec.label for spec in list_cell_specs(cell) if self._classes.outputs.keys() & find_definitions([spec])}


def read_stored_rows(plan: ExperimentPlan, origins: Mapping[str, RunFolder]) -> dict[str, Mapping[str, Any]]:
    """Return the stored rows of the unchecked cells by declaration key, from the folder of each cell's key."""
    read_rows = cache(_read_rows)
    cells: list[Any] = [cell for cell in plan.cells if get_output(cell) and cell.key in origins]
    return {cell.declaration_key: row for cell in cells if (row := read_rows(origins[cell.key]).get(cell.key))}


def fill_rows(plan: ExperimentPlan, stored_rows: Mapping[str, Mapping[str, Any]]) -> ExperimentPlan:
    """Return a plan whose unknown columns are filled from stored rows, which are given by declaration key."""
    if not stored_rows:
        return plan
    rows = []
    for row in list_rows(plan.table):
        key = row["declaration_key"]
        stored = stored_rows.get(key, {})
        rows.append(row | {name: stored.get(name) for name in plan.unknown_columns.get(key, ())})
    return replace(plan, table=pa.Table.from_pylist(rows, plan.table.schema))


def _read_rows(folder: RunFolder) -> dict[str, Mapping[str, Any]]:
    with suppress(RunFolderError):  # only a check can replace a lost cells.parquet
        return {row["cell"]: row for row in list_rows(folder.cells())}
    return {}


def _read_class_outputs(folder: RunFolder) -> dict[Name, str | None]:
    """Return a written file, or None, for each of the user's classes that has results in a folder.

    The record does not say which class of a cell has written. A class that has played another cell without writing is
    not taken for the writer, if that leaves any class.
    """
    classes_by_cell = defaultdict[str, set[Name]](set)
    record = folder.read_record()
    logged = folder.logged_cells()
    for entry in record.user_code:
        if entry["kind"] != "recipe":  # every trial lists all recipes, although no check of a trial trains
            for key in logged if record.is_search else entry["cells"]:  # a search adds cells as it goes
                classes_by_cell[key].add((entry["kind"], entry["name"]))

    cell_outputs = {}
    for key in sorted(classes_by_cell.keys() & logged):
        if parts := folder.listed(key):
            files = (folder.read_part_metadata(part).get("output") for part in parts)
            cell_outputs[key] = next(filter(None, files), None)

    others = {name for key, output in cell_outputs.items() if not output for name in classes_by_cell[key]}
    outputs: dict[Name, str | None] = dict.fromkeys(others)
    for key, output in cell_outputs.items():
        if output:
            outputs |= dict.fromkeys(classes_by_cell[key] - others or classes_by_cell[key], output)
    return outputs


def _get_labels(cell: AnyCell) -> tuple[str, str]:
    """Return the labels by which a `LeftOut` names a cell."""
    names = cell.names
    return names.get("environment", ""), names.get("agent") or names["trial"]
