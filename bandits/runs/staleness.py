"""Stale cells: stored results that the present code may not give. When in doubt, a cell is stale.

The key of a cell covers its declaration. Its code is checked in three steps:

1. The user's agents and environments must have the fingerprints that the run has recorded.
2. A fingerprint does not see files that the code reads. So each of them replays two replications of one cell.
3. If the package or a library has changed, every cell replays some replications of each of its parts. Up to 0.5.0,
   one worker could run another agent's machine code while the others were right, so no part stands for another.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..errors import DamagedPart
from ..io.store.parts import Part
from ..io.store.run_folder import RunFolder
from ..scheduler.isolated_call import IsolatedCall
from ..scheduler.jobs import Job
from ..scheduler.progress import Progress
from .code_record import PresentCode, StoredCode
from .continuity import plays_alike, user_parts
from .provenance import is_same_engine


@dataclass(frozen=True)
class StalenessCheck:
    """Compares stored cells with the present code.

    Attributes:
        code: The user's code as it is now.
        apart: Runs user code in another process.
        progress: Is told of a longer replay.
    """

    code: PresentCode
    apart: IsolatedCall
    progress: Progress

    def stale(self, folder: RunFolder, facts: Mapping[str, Any], jobs: Sequence[Job]) -> dict[str, str]:
        """Return the reason for each stale cell, by key.

        Args:
            folder: A run folder.
            facts: The entries of its run.json.
            jobs: The jobs of cells that have results there.
        """
        stored = StoredCode(facts)
        reasons = {job.key: why for job in jobs if (why := stored.change(job.cell, self.code))}
        rest = [job for job in jobs if job.key not in reasons]
        if is_same_engine(facts):
            return reasons | self._by_samples(folder, rest)
        if rest:
            self.progress.say("bandits or a library has changed: replaying some finished replications of each cell")
        why = "other results since bandits or a library changed"
        return reasons | {job.key: why for job in rest if not self._reproduces(folder, job, folder.parts(job.key), 15)}

    def _by_samples(self, folder: RunFolder, jobs: Sequence[Job]) -> dict[str, str]:
        """Replay one cell of each of the user's agents and environments, beside a built-in one where there is any."""
        labels = {job.key: user_parts(job.cell) for job in jobs}
        samples: dict[str, Job] = {}
        for job in sorted(jobs, key=lambda job: len(labels[job.key])):
            for label in labels[job.key]:
                samples.setdefault(label, job)
        distinct = {job.key: job for job in samples.values()}
        differing = {
            key for key, job in distinct.items() if not self._reproduces(folder, job, folder.parts(key)[-1:], 1)
        }
        suspects = {label for label, job in samples.items() if job.key in differing}
        why = "other results in a replay: a file that the code reads may have changed"
        return {key: why for key, own in labels.items() if suspects.intersection(own)}

    def _reproduces(self, folder: RunFolder, job: Job, parts: Sequence[Part], beside: int) -> bool:
        """Whether a job repeats the first ``1 + beside`` replications of each of these parts."""
        try:
            return bool(parts) and all(plays_alike(folder, job, [part], self.apart, beside) for part in parts)
        except DamagedPart:
            return False
