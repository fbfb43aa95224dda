"""Start local worker processes quickly. Workers inherit only the environment variables of this process."""

from __future__ import annotations

import gc
import multiprocessing
import os
import signal
import sys
import tempfile
import threading
from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from multiprocessing import forkserver, resource_tracker, util
from multiprocessing.connection import Connection
from typing import Any

PRELOADED = "bandits.simulation.warm"  # the module that the fork server imports for all workers
UNGUARDED_SCRIPT = 78  # exit status of `exit_if_worker_importing`

_server_lock = threading.Lock()  # `_start_server` changes the environment for a moment, and runs may start in threads


def prepare_processes(modules: Collection[str]) -> None:
    """Preload modules for the workers that will start soon. This has no effect once a worker has started."""
    if modules and sys.platform != "win32":
        _prepare_context(*modules)


def start_process(target: Callable[..., None], /, *arguments: object, **environment: str) -> tuple[Any, Any]:
    """Start a process that calls ``target(connection, *arguments)``.

    Args:
        target: A function of a module.
        arguments: The target's arguments after the connection.
        environment: Environment variables that differ from this process's.

    Returns:
        The process, and our end of the connection.
    """
    exit_if_worker_importing()
    main = sys.modules["__main__"]
    if getattr(main, "__file__", None) == "<stdin>":  # the process would look for that file, and die
        del main.__file__

    context = _prepare_context()
    environment = _get_thread_limit() | os.environ | environment
    parent_end, child_end = context.Pipe()
    process = context.Process(target=_run_in_child, args=(environment, target, child_end, arguments))
    with defer_signals(signal.SIGINT, signal.SIGTERM):  # interrupted, the process would print a traceback
        process.start()
    child_end.close()
    return process, parent_end


def exit_if_worker_importing() -> None:
    """End a worker that is about to start a run of its own.

    A worker first runs the main script, except for the code under ``if __name__ == "__main__":``. If the script lacks
    that guard, the worker reaches this function and exits, and the driver reports the reason.
    """
    if getattr(multiprocessing.current_process(), "_inheriting", False):  # the check that multiprocessing itself uses
        os._exit(UNGUARDED_SCRIPT)  # the fork server would turn the status of `sys.exit` into 1


def _run_in_child(
    environment: dict[str, str], target: Callable[..., None], connection: Connection, arguments: tuple[Any, ...]
) -> None:
    """Set up a new process, and call ``target(connection, *arguments)``."""
    gc.freeze()  # garbage collection then neither scans nor copies what the fork server has imported
    os.environ.clear()  # the fork server still has the environment from its own start
    os.environ.update(environment)
    with suppress(OSError):  # stderr may be closed
        os.dup2(2, 1)  # keep an agent's prints out of the results on stdout
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is the driver's business
    if sys.platform != "win32":
        signal.pthread_sigmask(signal.SIG_SETMASK, ())
    target(connection, *arguments)


def _get_thread_limit() -> dict[str, str]:
    """Return the environment variable that limits threads.

    The default is one thread, because each core has a process.
    """
    return {"OMP_NUM_THREADS": os.environ.get("OMP_NUM_THREADS", "1")}


def _prepare_context(*modules: str) -> Any:
    """Return the context of multiprocessing. A fork server that starts now imports these modules, too."""
    if sys.platform == "win32":
        return multiprocessing.get_context("spawn")
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload([PRELOADED, *modules])
    with _server_lock:
        _start_server()
    return context


def _start_server() -> None:
    """Start the fork server and Python's resource tracker, unless they are running.

    Both find modules where this process does. By default both would look into the working directory first, and run
    any file named ``numpy.py`` there. Both ignore Ctrl-C, which would otherwise print a traceback.
    """
    tracker_filter = "ignore:resource_tracker"  # a killed worker does not release the locks of libraries
    warnings = ",".join(filter(None, [os.environ.get("PYTHONWARNINGS"), tracker_filter]))
    overrides = {"PYTHONPATH": os.pathsep.join(sys.path), "PYTHONSAFEPATH": "1", "PYTHONWARNINGS": warnings}
    overrides |= _get_thread_limit()

    previous = {name: os.environ.get(name) for name in overrides}
    os.environ.update(overrides)
    _shorten_names_of_sockets()
    try:
        resource_tracker.ensure_running()  # or the server starts the tracker, and lets Ctrl-C through again
        with defer_signals(signal.SIGINT):
            forkserver.ensure_running()
    finally:
        for name, value in previous.items():
            if value is None:
                del os.environ[name]
            else:
                os.environ[name] = value


def _shorten_names_of_sockets() -> None:
    """Move the sockets of multiprocessing to /tmp if their paths could exceed the limit of 104 characters."""
    if len(os.fsencode(tempfile.gettempdir())) > 70:
        previous_tempdir = tempfile.tempdir
        tempfile.tempdir = "/tmp"
        try:
            util.get_temp_dir()  # creates the folder, and caches its path
        finally:
            tempfile.tempdir = previous_tempdir


def terminate_as_interrupt() -> AbstractContextManager[None]:
    """Treat a termination signal like Ctrl-C, so that a job manager's stop leaves a run that can be resumed."""
    return _override_handlers(signal.default_int_handler, signal.SIGTERM)


@contextmanager
def defer_signals(*signals: signal.Signals) -> Iterator[None]:
    """Defer signals until the block ends. A process that starts inside the block never gets these signals.

    Masking is not enough: another thread would receive the signal, and Python would pass it to the main thread.
    """
    pending: list[int] = []
    try:
        with _override_handlers(lambda number, frame: pending.append(number), *signals):
            mask = None if sys.platform == "win32" else signal.pthread_sigmask(signal.SIG_BLOCK, signals)
            try:
                yield
            finally:
                if mask is not None:
                    signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    finally:
        for number in pending:
            signal.raise_signal(number)


@contextmanager
def _override_handlers(handler: Callable[[int, Any], object], *signals: signal.Signals) -> Iterator[None]:
    """Replace the handlers of signals inside the block. This has no effect outside the main thread."""
    in_main_thread = threading.current_thread() is threading.main_thread()
    previous_handlers = {number: signal.signal(number, handler) for number in signals if in_main_thread}
    try:
        yield
    finally:
        for number, previous in previous_handlers.items():
            if previous is None:  # a handler that was set in C
                previous = signal.SIG_DFL
            signal.signal(number, previous)
