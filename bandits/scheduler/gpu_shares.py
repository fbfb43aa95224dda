"""Automatic shares of a GPU: jobs run side by side as far as the measured memory of their tasks allows.

A small training leaves most of a GPU idle, because one core cannot launch kernels quickly enough.
"""

import math
from collections import defaultdict
from dataclasses import replace

from ..text.wording import file_size
from .gpu_state import MemoryUse
from .gpus import processes_per_gpu
from .jobs import Job
from .tasks import Result, Task

MAX_WORKERS = 6  # on one GPU; twelve were no faster on an H200
_MARGIN = 1.25  # times the peak of the tensors: the allocator leaves gaps, and later tasks may have longer rows
_CONTEXT_BYTES = 750e6  # of CUDA itself, in each process
_HOST_SHARE = 0.8  # of a machine's main memory, for its workers together
_MAX_MACHINE_GPUS = 8  # further GPUs are assumed to belong to other machines


class GpuShares:
    """Chooses the share of a GPU for each task of the jobs that `Job.may_share`.

    A job begins with its declared share. Once a task has finished, its peak memory decides for its job, and for the
    family's jobs that have no peak yet. A task that fails on a part of a GPU is repeated on a whole one: a lack of
    memory has many symptoms in CUDA's libraries.

    Attributes:
        gpus, cores: The resources of the run, which the backend keeps up to date.
        choice: A line for the user about the first measured share; None before that.
    """

    def __init__(self) -> None:
        self.gpus = 1.0
        self.cores = 1
        self.choice: str | None = None
        self._of_jobs: dict[str, MemoryUse] = {}  # the largest use, by key
        self._of_families: dict[str, MemoryUse] = {}
        self._available = 1.0  # the part of a GPU's memory that other programs have left
        self._limits: dict[str, int] = {}  # workers on a GPU, by job: fewer than when a task has failed
        self._repeats: defaultdict[str, set[object]] = defaultdict(set)  # keys of the tasks to repeat alone, by job

    def is_unmeasured(self, job: Job) -> bool:
        """Return whether a job's share awaits the first finished task of its family."""
        return job.may_share and job.family not in self._of_families

    def choose(self, job: Job) -> float:
        """Return the share for the next task of a job."""
        if not job.may_share:
            return job.gpus
        if self._repeats[job.key]:
            return 1.0

        use = self._of_jobs.get(job.key) or self._of_families.get(job.family)
        fitting = processes_per_gpu(job.gpus) if use is None else self._count_fitting(use)
        cores_each = math.ceil(self.cores / max(self.gpus, 1))
        return 1 / max(1, min(fitting, cores_each, self._limits.get(job.key, MAX_WORKERS)))

    def assign(self, task: Task) -> Task:
        """Return the task with the share that it gets now."""
        return replace(task, job=task.job.with_share(self.choose(task.job))) if task.job.may_share else task

    def note_result(self, result: Result) -> bool:
        """Learn from a result, and return whether its task must be repeated alone."""
        job = result.task.job
        if not job.may_share or result.estimate is not None:
            return False
        if result.data is None and job.gpus < 1:
            self._repeats[job.key].add(result.task.key)
            self._limits[job.key] = min(processes_per_gpu(job.gpus) - 1, self._limits.get(job.key, MAX_WORKERS))
            return True

        if not result.died:
            self._repeats[job.key].discard(result.task.key)
        if result.data is not None and result.memory is not None:
            self._note_use(job, result.memory)
        return False

    def _note_use(self, job: Job, use: MemoryUse) -> None:
        for uses, name in ((self._of_jobs, job.key), (self._of_families, job.family)):
            uses[name] = min(use, uses.get(name, use), key=self._count_fitting)
        if job.gpus == 1:  # beside other tasks, the free memory says nothing about other programs
            self._available = use.available / use.total

        if self.choice is None and self.cores > self.gpus:
            workers = round(1 / self.choose(job))
            sharing = f"up to {workers} workers share each GPU" if workers > 1 else "each GPU has one worker"
            need = f"{job.label} needs {file_size(use.peak)} of GPU memory"
            self.choice = f"{need}: {sharing} (--gpus-per-job sets another share)"

    def _count_fitting(self, use: MemoryUse) -> int:
        """Return the number of such tasks that fit into the memory of a GPU, and into that of its machine."""
        on_gpu = self._available * use.total / (_MARGIN * use.peak + _CONTEXT_BYTES)
        on_host = _HOST_SHARE / use.host_share / min(max(self.gpus, 1), _MAX_MACHINE_GPUS)
        return int(min(on_gpu, on_host))
