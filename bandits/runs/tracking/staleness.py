"""Stale cells: stored results that the present code may not give.

The key of a cell covers its declaration. The rest is compared with the run's record:

1. The user's agents, environments and trials must have the fingerprints that run.json has.
2. The inputs that each part lists, such as files and environment variables, must be as they were.
3. A short replay of a user's agent or environment must give the logged numbers, for some inputs cannot be recorded.

The record cannot vouch for a part that lists no inputs, nor for the code of the package and its libraries after an
upgrade or edit. Then some replications of each part are replayed.

A class that has written files is never replayed. After an upgrade, its cell is kept with a warning if its key,
fingerprints and inputs are as recorded. Otherwise the cell is stale.

A secret that was recorded with another signing key is unknown, not changed. Its cell is kept with a note, unless a
replay shows a change. A trial is replayed only if the secret may be a setting.
"""

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, cached_property
from typing import Any, get_args

import pyarrow as pa

from ...analysis.results.trial_log import NeuralLog, open_log
from ...analysis.results.trials.independence import find_copied_metrics
from ...errors import DamagedPart, PlayError, RunFolderError, in_one_line
from ...neural.trials.cells import TrialCell
from ...plugins.inputs import (
    VARIABLE_KINDS,
    Change,
    Input,
    describe_unknown,
    describes_machine,
    find_change,
    list_unknown_variables,
    read_state,
)
from ...plugins.recorder import get_recorder
from ...registry import find
from ...scheduler.isolated_call import IsolatedCall
from ...scheduler.jobs import AnyCell, Job, Output
from ...scheduler.progress import Progress, say_or_warn
from ...scheduler.replay import compare_rows
from ...simulation.job import SimulationJob
from ...simulation.specs import Spec, SpecKind
from ...simulation.specs.definitions import list_cell_specs
from ...simulation.specs.receivers import find_receivers
from ...store.parts import Part
from ...store.run_folder import RunFolder
from ...store.run_record import RunRecord
from ...system.secret_filter import is_credential_name, is_random_token
from ...text.wording import join_first_names
from .code_record import PresentCode, StoredCode
from .provenance import is_same_code, is_same_engine
from .short_replay import has_other_start

_EXTRA_REPLAYED = 15  # replications replayed along with a part's first: the batch costs hardly more than one
_KEPT_AFTER_UPGRADE = (
    "bandits or a library has changed since these results were played. Their class writes files, so no replay has "
    "compared them: use --rerun to play them again"
)


class StalenessCheck:
    """Compares the cells of a run folder with the present code and its inputs.

    Args:
        folder: The run folder.
        record: The entries of run.json, which get a warning for each cell that is kept without a full comparison.
        code: The user's code as it is now.
        call_isolated: Runs user code in another process.

    Attributes:
        inputs: The inputs that a replay has found, by key, for cells whose parts list no inputs.
    """

    def __init__(self, folder: RunFolder, record: RunRecord, code: PresentCode, call_isolated: IsolatedCall) -> None:
        self.inputs: dict[str, Any] = dict(record.replayed_inputs)
        self._folder = folder
        self._record = record
        self._code = code
        self._call_isolated = call_isolated
        self._stored_code = StoredCode(record)
        self._read_state = cache(read_state)
        self._read_metadata = cache(folder.read_part_metadata)

    def find_stale(self, jobs: Sequence[Job], progress: Progress) -> dict[str, str]:
        """Return the reason why each stale cell is stale, by key. All ``jobs`` must have stored results."""
        same_engine = self._has_same_engine
        reasons = {job.key: change.reason for job in jobs if (change := self._find_change(job))}
        unverified = [job for job in jobs if job.key not in reasons and not self._is_fully_recorded(job, same_engine)]

        cause = "bandits or a library changed"
        if same_engine:
            cause = "the run has no record of its inputs"
        if not all(get_output(job.cell) for job in unverified):
            progress.say(f"{cause}: replaying some finished replications of each cell")

        for job in unverified:
            if get_output(job.cell):
                reasons[job.key] = f"{cause}, and a class that writes files is not replayed"
            elif not self._reproduces_log(job, self._folder.parts(job.key)):
                reasons[job.key] = f"other results since {cause}"
        recorded = [job for job in jobs if job.key not in reasons and self._is_fully_recorded(job, same_engine)]
        reasons |= self._check_starts(recorded, progress)
        return reasons | self._check_secrets([job for job in jobs if job.key not in reasons], progress)

    def find_discontinued(self, jobs: Sequence[Job], progress: Progress) -> Iterator[tuple[Job, str]]:
        """Yield the jobs that cannot be resumed, each with the reason."""
        # `is_same_code` also holds if an earlier replay accepted this code.
        same_engine = self._has_same_engine or is_same_code(self._record)
        say_once = cache(progress.say)
        unchanged = {}
        for job in jobs:
            change = self._find_change(job, resuming=True)
            if change and change.is_new_data:
                yield job, change.reason
            elif change or not self._is_fully_recorded(job, same_engine):
                if get_output(job.cell):
                    yield job, change.reason if change else "bandits or a library changed"
                    continue
                say_once("replaying some finished replications to check that the code gives the same results")
                if not self.continues_log(job):
                    yield job, change.reason if change else "its code, or a file that it reads, has changed"
            else:
                unchanged[job.key] = job
        for check in (self._check_starts, self._check_secrets):
            for key, reason in check(list(unchanged.values()), progress).items():
                yield unchanged.pop(key), reason

    def continues_log(self, job: Job) -> bool:
        """Return whether a job reproduces the first replications of its first and its last part."""
        parts = self._folder.parts(job.key)
        return self._reproduces_log(job, sorted({*parts[:1], *parts[-1:]}))

    def _has_other_infinity(self, cell: AnyCell) -> bool:
        """Return whether a user's class gets the number inf for the stored text, or the reverse. Both have one key."""
        present = set(_list_infinities([spec.as_json() for spec in list_cell_specs(cell) if not spec.built_in]))
        opposite = {(name, parameter, not is_number) for name, parameter, is_number in present}
        return bool(present) and not (opposite - present).isdisjoint(self._stored_infinities)

    @cached_property
    def _has_same_engine(self) -> bool:
        return is_same_engine(self._record)

    @cached_property
    def _stored_infinities(self) -> set[tuple[str, str, bool]]:
        return set(_list_infinities(self._record.declaration))

    def _check_starts(self, jobs: Sequence[Job], progress: Progress) -> dict[str, str]:
        """Return a reason for each cell of the user's code whose first rounds now give other numbers, by key."""
        reasons = {}
        outputs = []
        for job in jobs:
            if not isinstance(job, SimulationJob) or not (self._code.states and job.user_code):
                continue
            if output := get_output(job.cell):
                outputs.append(output)
                if not self._has_same_engine:
                    self._record.add_warnings({job.key: [_KEPT_AFTER_UPGRADE]})
                continue
            try:
                for part in self._folder.parts(job.key)[:1]:
                    logged = self._folder.read_part(part)
                    if self._call_isolated(f"playing {job.label} again", has_other_start, job, logged):
                        reasons[job.key] = "a short replay gives other results"
            except Exception as error:  # the user's code may raise anything, and finished work is kept
                say_or_warn(progress, f"{job.label} is kept without a replay, which failed: {in_one_line(error)}")
        if outputs:
            progress.say(
                f"cells that write files, such as {outputs[0]}, are kept without a replay: use --rerun if data from a "
                "subprocess or the network has changed"
            )
        return reasons

    def _check_secrets(self, jobs: Sequence[Job], progress: Progress) -> dict[str, str]:
        """Return the reason for each cell whose unknown secrets have changed, by key. The other cells get one note."""
        reasons = {}
        unknown: set[str] = set()
        for job in jobs:
            variables = list_unknown_variables(entry for part in self._list_inputs(job) for entry in part or ())
            may_be_setting = {
                f"${name}": not (is_credential_name(name) or is_random_token(os.environ[name])) for name in variables
            }
            for entry in self._stored_code.list_unknown(job.cell, self._code):
                may_be_setting[f"a global variable of {entry['name']}"] = not entry.get("redacted")

            settings = list(filter(may_be_setting.get, may_be_setting))
            if settings and "trial" in job.cell.names and not get_output(job.cell) and self._has_other_results(job):
                reasons[job.key] = f"{join_first_names(settings, 'or')} changed"
            else:
                unknown.update(may_be_setting)
                if may_be_setting:
                    self._record.add_warnings({job.key: [describe_unknown(sorted(may_be_setting))]})
        if unknown:
            say_or_warn(progress, describe_unknown(sorted(unknown)))
        return reasons

    def _has_other_results(self, job: Job) -> bool:
        """Return whether a job repeatably gives other results than its first part; False if the job cannot play."""
        with suppress(PlayError, DamagedPart):
            for part in self._folder.parts(job.key)[:1]:
                logged = self._folder.read_part(part)
                return bool(self._call_isolated(f"playing {job.label} again", _differs_repeatably, job, logged, part))
        return False

    def _find_change(self, job: Job, *, resuming: bool = False) -> Change | None:
        """Return what the record shows to have changed since a cell was played."""
        if is_named(job.cell, self._record.rerun):
            return Change("--rerun", is_new_data=True)
        if self._has_copied_replications(job.cell):
            return Change("one result was copied to several replications", is_new_data=True)
        if self._lacks_tensors(job.cell):
            return Change("keep changed")
        if self._has_other_infinity(job.cell):
            return Change("inf changed between a text and a number")

        inputs = list({tuple(entry): None for part_inputs in self._list_inputs(job) for entry in part_inputs or ()})
        if resuming and get_output(job.cell):  # no replay can show that a new job's variables are harmless
            inputs = [entry for entry in inputs if not (entry[0] in VARIABLE_KINDS and describes_machine(entry[1]))]
        change = find_change(inputs, self._read_state)
        if change and change.is_new_data:
            return change
        reason = self._stored_code.find_change(job.cell, self._code, resuming=resuming)
        return Change(reason) if reason else change

    def _is_fully_recorded(self, job: Job, same_engine: bool) -> bool:
        """Return whether the record covers all that a cell depends on.

        A user's trial does not depend on the engine, which only calls the trial. For a class that writes files, an
        unchanged key stands for an unchanged engine.
        """
        is_user_trial = "trial" in job.cell.names and not all(spec.built_in for spec in list_cell_specs(job.cell))
        is_trusted = isinstance(job, SimulationJob) and bool(job.cell.output) and not job.cell.stored_key
        return (same_engine or is_user_trial or is_trusted) and None not in self._list_inputs(job)

    def _reproduces_log(self, job: Job, parts: Sequence[Part]) -> bool:
        """Return whether a job reproduces the first replications of each part.

        A trial replays only one batch of the last part.
        """
        activity = f"playing {job.label} again"
        try:
            replayed_parts = parts[-1:] if "trial" in job.cell.names else parts
            for part in replayed_parts:
                is_same, inputs = self._call_isolated(activity, _replay, job, self._folder.read_part(part), part.first)
                if not is_same:
                    return False
        except PlayError, DamagedPart:
            return False

        if parts and inputs is not None and None in self._list_inputs(job):
            self.inputs[job.key] = inputs
        return bool(parts)

    def _list_inputs(self, job: Job) -> list[Any]:
        """Return the inputs of each part of a cell; None for a part without a record."""
        if not self._code.states or not job.user_code:  # only a node that differs from the driver lists any
            return [self._read_metadata(part).get("inputs", ()) for part in self._folder.listed(job.key)]
        parts = self._folder.parts(job.key)
        return [self._read_metadata(part).get("inputs", self.inputs.get(job.key)) for part in parts]

    def _has_copied_replications(self, cell: AnyCell) -> bool:
        """Return whether a trial for one replication has run on whole batches, before it got ``at_once = 1``."""
        if not isinstance(cell, TrialCell) or cell.takes_batches:
            return False
        log = self._trial_log
        return any(find_copied_metrics(log, self._folder, trial) for trial in log.trials if trial.key == cell.key)

    @cached_property
    def _trial_log(self) -> NeuralLog:
        try:
            return open_log([self._folder], skip_damaged=True)
        except RunFolderError:  # cells.parquet is lost, and will be written again
            return NeuralLog([], [self._folder])

    def _lacks_tensors(self, cell: AnyCell) -> bool:
        """Return whether ``keep`` now asks for tensors that finished replications did not save."""
        n_saved = self._record.replications_with_tensors
        if getattr(cell, "keep", 0) <= n_saved:
            return False
        return any(part.last >= n_saved for part in self._folder.listed(cell.key))


def get_output(cell: AnyCell) -> str | None:
    """Return a file that a class of a cell has written in an earlier run, if the cell is therefore unchecked."""
    return getattr(cell, "output", None)


def list_run_inputs(folder: RunFolder) -> list[tuple[str, ...]]:
    """Return the inputs of all cells of a run, each once."""
    return list({tuple(entry): None for part in iter_part_metadata(folder) for entry in part.get("inputs", ())})


def iter_part_metadata(folder: RunFolder) -> Iterator[Mapping[str, Any]]:
    """Yield the metadata of each log file of a run."""
    return (folder.read_part_metadata(part) for key in sorted(folder.logged_cells()) for part in folder.listed(key))


def list_names(spec: Spec) -> set[str]:
    """Return the names by which ``--rerun`` finds an agent, environment or trial, including nested names."""
    return {spec.label, *(entry.name for entry in spec.entries)}


def is_named(cell: AnyCell, rerun: Sequence[str]) -> bool:
    """Return whether ``--rerun`` names the agent, environment or trial of a cell."""
    return bool(rerun) and any(list_names(spec).intersection(rerun) for spec in list_cell_specs(cell))


def _replay(job: Job, logged: pa.Table, first: int) -> tuple[bool, list[Input] | None]:
    """Replay in the worker. Return whether the rows are the same, and the inputs if they were recorded."""
    if recorder := get_recorder():
        recorder.begin_cell(job.user_code, job.user_parameters)
    is_same = job.replay(logged, first, _EXTRA_REPLAYED).same
    inputs = recorder.list_inputs() if recorder else None
    return is_same, inputs


def _differs_repeatably(job: Job, logged: pa.Table, part: Part) -> bool:
    """In the worker, return whether a job differs from its log, but not from itself, as a remote service may."""
    if job.replay(logged, part.first, _EXTRA_REPLAYED).same:
        return False
    outputs = [job.run(part.first, part.count) for _ in range(2)]
    first, second = (output.rows if isinstance(output, Output) else output for output in outputs)
    return compare_rows(first, second).same


def _list_infinities(stored: Any) -> Iterator[tuple[str, str, bool]]:
    """Yield the class and the name of each parameter that is given as "inf" or "nan", and whether it is a number."""
    if isinstance(stored, Mapping) and isinstance(stored.get("parameters"), Mapping):
        for name, value in stored["parameters"].items():
            if value in ("inf", "-inf", "nan") and not _is_converted(stored["name"], name):
                yield stored["name"], name, name in stored.get("types", ())
            elif isinstance(value, Mapping):
                yield from _list_infinities(value)
    elif isinstance(stored, Mapping | list):
        for part in stored.values() if isinstance(stored, Mapping) else stored:
            yield from _list_infinities(part)


def _is_converted(name: str, parameter: str) -> bool:
    """Return whether the engine turns the text "inf" into a number for a parameter of a registered class."""
    receivers = (receiver for kind in get_args(SpecKind) for receiver in find_receivers(find(kind, name), parameter))
    return any(receiver.is_checked and not receiver.takes_texts for receiver in receivers)
