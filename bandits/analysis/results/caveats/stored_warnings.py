"""The lines that stand beside all results: what cells or trials lack, and their stored warnings (`doubts`)."""

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from ....errors import RunFolderError
from ....errors.doubts import mask_numbers
from ....store.run_folder import RunFolder
from ....text.wording import count, join_first_names
from ..cells import KINDS, CellInfo, expand_instances, group_by_environment
from ..grouping import group_by
from ..reading.misread_values import describe_misread_values, find_misread_values
from ..records import Records
from ..tables.identification import describe_undecided
from ..trials.records import TrialRecords
from .mixed_code import describe_mixed_code


class _Subject(NamedTuple):
    """A cell or trial.

    Attributes:
        method, environment: Labels. A trial has no environment.
        task: A key that is equal for the subjects that are compared.
        texts: The stored warnings.
        n_finished, n_declared: Numbers of replications.
        failure: The cause of a failure in the last call of the run, or an empty string.
    """

    method: str
    environment: str
    task: object
    texts: Sequence[str]
    n_finished: int
    n_declared: int
    failure: str


def list_warnings(log: Records | TrialRecords, at: int | None = None) -> list[str]:
    """Return the lines of `list_cell_warnings`, and the lines on runs that have played different code."""
    return list_cell_warnings(log, at) + describe_mixed_code(log)


def list_cell_warnings(log: Records | TrialRecords, at: int | None = None) -> list[str]:
    """Return a line for each shortfall and each warning of a log, however many cells of a sweep it concerns."""
    subjects = list(_list_subjects(log))
    warned = [(text, subject) for subject in subjects for text in subject.texts]
    lines = [*_describe_missing_replications(subjects, log), *_describe_undecided_cells(log, at)]
    for group in group_by(warned, lambda pair: mask_numbers(pair[0])).values():
        names = _name_subjects([subject for _, subject in group], subjects)
        text = group[0][0]
        if any(other != text for other, _ in group):
            names += ", for example"
        lines.append(f"Warning: {names}: {text}{'' if text.endswith(('.', '?')) else '.'}")
    return lines


def qualify_verdict(log: Records | TrialRecords, verdict: str) -> str:
    """Add a sentence to the heading of a report, if replications are missing or undecided."""
    if any(subject.n_finished < subject.n_declared for subject in _list_subjects(log)):
        return f"{verdict} The study is incomplete, so the ranking may change.".lstrip()
    if _describe_undecided_cells(log, None):
        return f"{verdict} Some replications are undecided at the horizon.".lstrip()
    return verdict


def _list_subjects(log: Records | TrialRecords) -> Iterator[_Subject]:
    """Yield each cell, with the warnings of its plan from cells.parquet, and those of its play from run.json."""
    records = {folder.place: folder.read_record() for folder in log.folders}
    causes = {entry["cell"]: entry["cause"] for record in records.values() for entry in record.failures}
    misread = {place: find_misread_values(record) for place, record in records.items()}

    if not isinstance(log, Records):
        for trial in log.cells:
            record = records[trial.run]
            texts = [*(trial.warnings or ()), *record.warnings.get(trial.key, ())]
            texts += describe_misread_values(misread[trial.run], trial.parameters)
            n = _count_finished(log.folders, trial.key)
            failure = causes.get(trial.key, "")
            n_declared = n if record.is_search and not failure else trial.replications  # a search stops some trials
            task = trial.asked if trial.kind == "trial" and not record.is_search else trial.key
            yield _Subject(trial.trial, "", task, texts, n, n_declared, failure)
        return

    for cell in expand_instances(log.cells):
        keys = [source.cell for source in cell.sources]
        texts = [text for run in records.values() for key in keys for text in run.warnings.get(key, ())]
        given = set().union(*misread.values()) if cell.pooled else misread.get(cell.run, set())
        texts += describe_misread_values(given, cell.agent_parameters, cell.environment_parameters)
        n = cell.replications
        if log.folders:
            in_memory = [row for run in log._reader.memory_runs for row in run.rows]
            sizes = {key: [row["replications"] for row in in_memory if row["cell"] == key] for key in keys}
            n = sum(max([_count_finished(log.folders, key), *sizes[key]]) for key in keys)
        failure = next((causes[key] for key in keys if key in causes), "")
        setting = cell.environment, cell.horizon
        yield _Subject(cell.agent, cell.environment, setting, [*cell.warnings, *texts], n, cell.replications, failure)


def _count_finished(folders: Sequence[RunFolder], key: str) -> int:
    """Count the replications of a cell that any of the runs has, by the names of the files."""
    n = stop = 0
    for part in sorted(part for folder in folders for part in folder.unopened_parts(key)):
        n += len(range(max(stop, part.first), part.last + 1))
        stop = max(stop, part.last + 1)
    return n


def _describe_missing_replications(subjects: Sequence[_Subject], log: Records | TrialRecords) -> Iterator[str]:
    """Yield a line for the failed cells, one for the unfinished cells, and one for cells smaller than their rivals."""

    def describe(group: Sequence[_Subject]) -> str:
        n_finished = sum(subject.n_finished for subject in group)
        declared = count(sum(subject.n_declared for subject in group), "replication")
        cells = f" in {len(group):,} cells" if len(group) > 1 else ""
        return f"{_name_subjects(group, subjects)}, with {n_finished:,} of {declared}{cells}"

    incomplete = [subject for subject in subjects if subject.n_finished < subject.n_declared]
    if failed := [subject for subject in incomplete if subject.failure]:
        yield f"Failed: {describe(failed)}. First cause: {failed[0].failure.rstrip('.')}."
    if unfinished := [subject for subject in incomplete if not subject.failure]:
        yield f"Unfinished: {describe(unfinished)}. {_advise_on_unfinished(log)}."

    for folder in log.folders if not isinstance(log, Records) else ():
        if (record := folder.read_record()).is_search and record.status in ("running", "interrupted"):
            yield f"Unfinished: the search in {folder.place}. Its winner is only the best trial so far."

    tasks = group_by(subjects, lambda subject: subject.task)
    most = {task: max(subject.n_declared for subject in group) for task, group in tasks.items()}
    if small := [subject for subject in subjects if subject.n_declared < most[subject.task]]:
        smallest = min(small, key=lambda subject: subject.n_declared)
        yield (
            f"Fewer replications: {_name_subjects(small, subjects)}, with as few as {smallest.n_declared:,} beside "
            f"{most[smallest.task]:,}. Means use all replications, and paired tests use the common ones."
        )


def _advise_on_unfinished(log: Records | TrialRecords) -> str:
    """Return the remedy for missing replications. Parts do not merge if one setting has a separate cell in each."""
    if not any(folder.read_record().status == "part" for folder in log.folders):
        return "'bandits resume' plays the rest"

    def identify_setting(cell: CellInfo) -> str:
        classes = [(cell.name_of(kind), cell.parameters_of(kind)) for kind in KINDS]
        return json.dumps([classes, cell.seed], sort_keys=True)

    cells = expand_instances(log.cells) if isinstance(log, Records) and len(log.folders) > 1 else ()
    if any(len({cell.run for cell in group}) > 1 for group in group_by(cells, identify_setting).values()):
        return "The parts differ in their code, inputs or options, and cannot be joined: repeat them with the same ones"
    return "'bandits merge' joins the parts"


def _describe_undecided_cells(log: Records | TrialRecords, at: int | None) -> list[str]:
    """Return a line on the best-arm agents that have not always answered by a round, if there are any."""
    clauses = []
    if isinstance(log, Records):
        has_several = len(group_by_environment(log.cells)) > 1
        with suppress(RunFolderError):  # damage is reported when results are read
            for cell in log.cells:
                if text := describe_undecided(log, cell, at=at):
                    name = f"{cell.agent} on {cell.environment}" if has_several else cell.agent
                    clauses.append(f"{name} has {text}")
    if not clauses:
        return []
    when = "the horizon" if at is None else f"round {at:,}"
    return [
        f"Cut off at {when}: {join_first_names(clauses, 'and')}. The samples and errors of such an agent are only "
        "lower bounds: give it more rounds."
    ]


def _name_subjects(warned: Sequence[_Subject], subjects: Sequence[_Subject]) -> str:
    """Name the agents and their environments, or the trials."""
    methods = list(dict.fromkeys(subject.method for subject in warned))
    environment, *others = dict.fromkeys(subject.environment for subject in warned)
    names = join_first_names(methods, "and")
    if len(methods) == len({subject.method for subject in subjects}) > 1:
        names = "all agents" if environment else "all trials"
    if others:
        return f"{names} on {environment} and {count(len(others), 'more environment')}"
    return f"{names} on {environment}" if environment else names
