"""The remaining work of one job in the task queue."""

from dataclasses import dataclass

from .jobs import Estimate, Job

Ranges = list[tuple[int, int]]  # of replications, as (first, count)


@dataclass
class Backlog:
    """The remaining work of a job.

    Attributes:
        job: The job.
        ranges: Replications that were not handed out yet.
        estimate: Predicted cost of a replication; None until the job is profiled.
        running: Number of the job's tasks in progress.
        has_succeeded: Whether a task of the job has succeeded.
        start_seconds: The latest `Result.start_seconds`.
        kept_bytes: Bytes of tensors and files for each replication of the latest task.
        peak_work: The most work that the run had left when a task of the job was cut, in replications of this job.
    """

    job: Job
    ranges: Ranges
    estimate: Estimate | None = None
    running: int = 0
    has_succeeded: bool = False
    start_seconds: float = 0.0
    kept_bytes: float = 0.0
    peak_work: float = 0.0

    @property
    def seconds(self) -> float:
        """Predicted core seconds of the replications that were not handed out yet."""
        return self.predict_seconds(self.estimate.seconds if self.estimate else 0.0)

    def count_batches(self) -> int:
        """Return the number of batches that were not handed out yet, or more if their size is not known."""
        if self.job.one_batch:
            return len(self.ranges)
        size = self.estimate.grain if self.estimate else 1
        return sum(-(-count // size) for _, count in self.ranges)

    def predict_seconds(self, guess: float) -> float:
        """Return `seconds`, where a replication takes ``guess`` seconds unless its time was measured."""
        each = self.estimate.seconds if self.estimate and self.estimate.measured else guess
        return sum(count for _, count in self.ranges) * each
