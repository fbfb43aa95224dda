"""Call user code in a subprocess, so that a crash or hang does not take down the driver.

This covers the work before the first task: constructing agents to check them, and replaying finished replications. If
all code comes with the package, functions are called in this process, unless they would open a GPU that workers need.
This work is no part of a result, so a warning names the files that the user's code writes in the subprocess.
"""

from collections.abc import Callable
from typing import Any

from ..errors import AdviceWarning, AssumptionWarning, PlayError
from ..errors.doubts import add_doubt
from ..plugins.recorder import warn_of_check_outputs
from ..plugins.user_code import NOTHING, UserCode, user_code
from .assigned_gpus import NO_GPU
from .calls import Call
from .gpus import list_gpu_slots
from .jobs import Job
from .progress import Progress, SilentProgress
from .settings import Settings
from .worker import Worker, WorkerEnded, wait_for_workers

PATIENCE_S = 60.0  # a call that takes longer is reported to the user


class IsolatedCall:
    """Context manager that calls functions in one worker process, which lives until the ``with`` block ends.

    Args:
        limit: Seconds that a call may take; None for no limit.
        progress: Receives a message when a call is slow.
        code: User code that the worker must load.
        hides_gpus: Whether the worker must see no GPU.
        isolates_gpus: Whether even a built-in job uses its GPU in the worker, whose end frees the GPU for the run.
    """

    def __init__(
        self,
        limit: float | None = None,
        progress: Progress | None = None,
        code: UserCode | None = None,
        *,
        hides_gpus: bool = False,
        isolates_gpus: bool = False,
    ) -> None:
        self._limit = limit
        self._progress = progress or SilentProgress()
        self._code = user_code() if code is None else code
        self._hides_gpus = hides_gpus
        self._isolates_gpus = isolates_gpus
        self._needs_worker = bool(self._code)
        self._worker: Worker | None = None
        self._written: set[str] = set()

    @staticmethod
    def of(settings: Settings, progress: Progress | None = None) -> IsolatedCall:
        """Create the caller for a run's settings. With ``debug``, functions are called in this process."""
        code = NOTHING if settings.debug else None
        hides_gpus = settings.device == "cpu"
        isolates_gpus = settings.may_use_workers and not hides_gpus
        return IsolatedCall(settings.task_timeout, progress, code, hides_gpus=hides_gpus, isolates_gpus=isolates_gpus)

    def __enter__(self) -> IsolatedCall:
        return self

    def __exit__(self, *error: object) -> None:
        self.end()

    def expect_gpus(self, share: float) -> None:
        """Announce that later calls may open a GPU although they have no job, for classes with this share."""
        if self._isolates_gpus and not self._needs_worker:
            self._needs_worker = bool(list_gpu_slots(share))

    def end(self) -> None:
        """End the process, and name the files that the calls have written. The next call starts another process."""
        if self._worker is not None and self._worker.alive:
            self._worker.end()
        warn_of_check_outputs(self._written)
        self._written.clear()

    def __call__(self, what: str, function: Callable[..., Any], *arguments: Any) -> Any:
        """Call a function and return its value, or raise its error.

        Args:
            what: Description of the call, for messages.
            function: A function of a module, or a method of an object that can be pickled. A call with a job
                sees as many GPUs as the job's tasks do.
            arguments: Positional arguments of the function.

        Raises:
            PlayError: The worker died or exceeded the time limit.
        """
        gpu = NO_GPU if self._hides_gpus else _choose_gpus(function, arguments)
        needs_worker = self._needs_worker or (gpu and self._isolates_gpus)
        if not needs_worker or not self._code.travels:
            return function(*arguments)

        if self._worker is not None and self._worker.gpu != gpu:
            self.end()
        if self._worker is None or not self._worker.alive:
            self._worker = Worker(self._code, gpu)

        self._worker.send(Call(what, function, arguments, self._limit))
        if not wait_for_workers([self._worker], PATIENCE_S):
            self._progress.say(f"{what}: this takes a while; Ctrl-C ends it")
        try:
            value, error, notices, written = self._worker.receive()
        except WorkerEnded as end:
            if end.timed_out:
                raise PlayError(str(end)) from None
            raise PlayError(f"{what}: the worker process died: {end}") from None

        self._written.update(written)
        for notice in notices:
            if type(notice.message) in (UserWarning, AdviceWarning, AssumptionWarning):
                add_doubt(notice.message)
            else:
                notice.show()
        if error is not None:
            if gpu:  # CUDA may be broken there, and the failed call may have left garbage
                self.end()
            raise error
        return value


def _choose_gpus(function: Callable[..., Any], arguments: tuple[Any, ...]) -> str | None:
    """Return ``CUDA_VISIBLE_DEVICES`` for a call with a job that takes GPUs; None for any other call."""
    jobs = [argument for argument in (getattr(function, "__self__", None), *arguments) if isinstance(argument, Job)]
    return next((slot for job in jobs for slot in list_gpu_slots(job.gpus)), None)
