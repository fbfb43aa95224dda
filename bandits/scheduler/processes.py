"""Start local worker processes quickly. They inherit only the environment variables of this process."""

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
from typing import Any

PRELOADED = "bandits.simulation.warm"  # what every process needs, imported once
UNGUARDED_SCRIPT = 78  # exit status of `stop_workers_here`

_starting = threading.Lock()  # `_start_server` changes the environment for a moment, and runs may start in threads


def prepare_processes(modules: Collection[str]) -> None:
    """Begin to import what processes will need that start soon; this has no effect after the first process."""
    if modules and sys.platform != "win32":
        _context(*modules)


def start_process(target: Callable[..., None], /, *arguments: object, **environment: str) -> tuple[Any, Any]:
    """Start a process that calls ``target(connection, *arguments)``.

    Args:
        target: A function of a module.
        arguments: Its arguments after the connection.
        environment: Environment variables that differ from those here.

    Returns:
        The process, and our end of the connection.
    """
    stop_workers_here()
    main = sys.modules["__main__"]
    if getattr(main, "__file__", None) == "<stdin>":  # the process would look for that file, and die
        del main.__file__
    context = _context()
    environment = _one_thread() | os.environ | environment
    ours, theirs = context.Pipe()
    process = context.Process(target=_begin, args=(environment, target, theirs, arguments))
    with held_back(signal.SIGINT, signal.SIGTERM):  # interrupted, the process would print a traceback
        process.start()
    theirs.close()
    return process, ours


def stop_workers_here() -> None:
    """End a worker that is about to start a run of its own.

    A worker first runs the script that started it, but for what stands under ``if __name__ == "__main__":``. Without
    that line it comes here, and ends; the process that waits for it says why.
    """
    if getattr(multiprocessing.current_process(), "_inheriting", False):  # as multiprocessing itself finds it out
        os._exit(UNGUARDED_SCRIPT)  # the fork server would turn the status of `sys.exit` into 1


def _begin(
    environment: dict[str, str], target: Callable[..., None], connection: Any, arguments: tuple[Any, ...]
) -> None:
    """Set up a new process, and call ``target(connection, *arguments)``."""
    gc.freeze()  # what the server has imported: no search for garbage need go through it, nor copy its memory
    os.environ.clear()  # the fork server has the environment of the time when it started
    os.environ.update(environment)
    with suppress(OSError):  # closed
        os.dup2(2, 1)  # what an agent prints is no result
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is the driver's business
    if sys.platform != "win32":
        signal.pthread_sigmask(signal.SIG_SETMASK, ())
    target(connection, *arguments)


def _one_thread() -> dict[str, str]:
    """One thread for each process, unless the user has set another number: there is a process for each core."""
    return {"OMP_NUM_THREADS": os.environ.get("OMP_NUM_THREADS", "1")}


def _context(*modules: str) -> Any:
    """Return the context of multiprocessing. A fork server that starts now imports these modules, too."""
    if sys.platform == "win32":
        return multiprocessing.get_context("spawn")
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload([PRELOADED, *modules])
    with _starting:
        _start_server()
    return context


def _start_server() -> None:
    """Start the fork server and Python's resource tracker, unless they run.

    Both find modules where this process does. By default they would look into the working directory first, and run
    what somebody has called ``numpy.py`` there. Both ignore Ctrl-C, at which they would print a traceback.
    """
    quiet = "ignore:resource_tracker"  # libraries take locks, and a worker that is ended gives none back
    warnings = ",".join(filter(None, [os.environ.get("PYTHONWARNINGS"), quiet]))
    wanted = {"PYTHONPATH": os.pathsep.join(sys.path), "PYTHONSAFEPATH": "1", "PYTHONWARNINGS": warnings}
    wanted |= _one_thread()
    before = {name: os.environ.get(name) for name in wanted}
    os.environ.update(wanted)
    _shorten_names_of_sockets()
    try:
        resource_tracker.ensure_running()  # or the server starts it, and lets Ctrl-C through again
        with held_back(signal.SIGINT):
            forkserver.ensure_running()
    finally:
        for name, value in before.items():
            if value is None:
                del os.environ[name]
            else:
                os.environ[name] = value


def _shorten_names_of_sockets() -> None:
    """Sockets of multiprocessing lie in a temporary folder, and have at most 104 characters with its path."""
    if len(os.fsencode(tempfile.gettempdir())) > 70:
        before = tempfile.tempdir
        tempfile.tempdir = "/tmp"
        try:
            util.get_temp_dir()  # it keeps the folder that it makes
        finally:
            tempfile.tempdir = before


def terminate_as_interrupt() -> AbstractContextManager[None]:
    """Treat a termination signal like Ctrl-C, so that a job manager's stop leaves a run that can be resumed."""
    return _handled_by(signal.default_int_handler, signal.SIGTERM)


@contextmanager
def held_back(*signals: signal.Signals) -> Iterator[None]:
    """Let signals wait until the end; a process that is started meanwhile never gets them.

    Blocking them is not enough: another thread takes them, and Python tells the main one.
    """
    pending: list[int] = []
    try:
        with _handled_by(lambda number, frame: pending.append(number), *signals):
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
def _handled_by(handler: Callable[[int, Any], object], *signals: signal.Signals) -> Iterator[None]:
    """Give signals another handler for a while; only the main thread can."""
    in_main_thread = threading.current_thread() is threading.main_thread()
    before = {number: signal.signal(number, handler) for number in signals if in_main_thread}
    try:
        yield
    finally:
        for number, former in before.items():
            signal.signal(number, signal.SIG_DFL if former is None else former)  # None: it was not of Python
