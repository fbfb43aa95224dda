"""Shared helpers: the command line called in this process, and plug-in files."""

from __future__ import annotations

import atexit
import gc
import io
import json
import os
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, chdir, contextmanager, redirect_stderr, redirect_stdout, suppress
from dataclasses import dataclass
from functools import cache, partial, wraps
from pathlib import Path
from types import SimpleNamespace
from weakref import WeakKeyDictionary

import pytest
import snippets
from ray_nodes import skip_after_timeout

from bandits import registry
from bandits.cli import main
from bandits.numerics.jit import compiled
from bandits.numerics.jit.compile_notice import notice
from bandits.plugins import callables
from bandits.plugins import files as plugins
from bandits.plugins.sources import Source, read_module_sources
from bandits.runs import run
from bandits.runs.tracking import code_state, provenance
from bandits.scheduler.ray_address import RayTimedOut
from bandits.scheduler.ray_backend import RayBackend
from bandits.system import secret_filter

gc.set_threshold(20_000, 50, 100)  # hundreds of thousands of objects are imported, which need not be searched so often
atexit.register(gc.unfreeze)  # else DuckDB reports what was frozen as leaked

notice.wanted = False  # what a test prints must not depend on what is in the cache

os.environ.setdefault("RAY_worker_niceness", "0")  # else Ray's workers wait for all other tests: the default is 15

if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:  # as in background jobs of a shell, and all that they start
    signal.signal(signal.SIGINT, signal.default_int_handler)

with suppress(ImportError):  # every property test is seeded, and passes at any pace of the machine
    from hypothesis import HealthCheck, settings

    settings.register_profile("seeded", deadline=None, derandomize=True, suppress_health_check=[HealthCheck.too_slow])
    settings.load_profile("seeded")


def pytest_configure(config):
    """Many tests play ucb1 on problems that state no scale; test_any_rewards tests the warning."""
    config.addinivalue_line("filterwarnings", "ignore:.* assumes that rewards have the scale 1")


def pytest_collection_finish():
    """Hypothesis makes a generator on first use, and refuses one whose owner it cannot find among frozen objects."""
    with suppress(ImportError):  # the tests of other Pythons do without
        from hypothesis import given
        from hypothesis.strategies import none

        @given(none())
        def try_hypothesis(value):
            pass

        try_hypothesis()


def pytest_collection_modifyitems():
    """Refuse registrations at import: with any user's class loaded, the runs of all tests take other paths."""
    if leaked := [f"{entry.name} in {entry.origin}" for entry in registry.list_loaded_entries() if not entry.built_in]:
        raise pytest.UsageError(f"register these classes inside a test or fixture: {', '.join(leaked)}")


def pytest_runtest_setup():
    """Keep what is there before a test out of every later search for garbage: tests and the package start many."""
    gc.collect()
    gc.freeze()


@pytest.fixture(autouse=True, scope="session")
def key_of_the_tests(tmp_path_factory):
    """Tests sign plug-ins with a key of their own, and leave the user's alone."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        yield


@pytest.fixture(autouse=True, scope="session")
def the_checkout_stays_as_it_is():
    """Each of hundreds of runs would ask git, and look at every source again."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(run, "read_commit", cache(run.read_commit))
        patch.setattr(provenance, "engine_digest", cache(provenance.engine_digest))
        yield


@pytest.fixture(autouse=True, scope="module")
def runs_store_only_their_own_test_file(request):
    """A run stores the whole package of a user's class. For the package of all tests, that takes seconds."""
    root = request.config.rootpath
    own = (Source(str(root), request.path.relative_to(root).as_posix(), request.path.read_bytes()),)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            code_state, "read_module_sources", lambda module: own if module == "tests" else read_module_sources(module)
        )
        yield


@pytest.fixture(autouse=True, scope="session")
def timeout_of_ray_ends_the_test():
    """After two time-outs, a run would go on in a pool, and its test would say nothing about Ray."""
    run_tasks = RayBackend.run

    @wraps(run_tasks)
    def run_or_skip(backend, next_task):
        try:
            yield from run_tasks(backend, next_task)
        except RayTimedOut:
            skip_after_timeout()

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(RayBackend, "run", run_or_skip)
        yield


def copy_the_registry(patch):
    for kind in ("agent", "environment", "experiment", "recipe"):
        registry.load_builtin(kind)
    patch.setattr(registry, "_entries", {kind: dict(found) for kind, found in registry._entries.items()})
    patch.setattr(callables, "_declared", dict(callables._declared))


@pytest.fixture(autouse=True, scope="module")
def registrations_stay_in_their_file():
    """A fixture of a file may register a class, and with any user code later runs would plan in another process."""
    with pytest.MonkeyPatch.context() as patch:
        copy_the_registry(patch)
        yield


@pytest.fixture(autouse=True, scope="module")
def kernels_stay_in_their_file(request):
    """Every run hashes all users' kernels, and the collection has defined those of all test files."""
    own = {kernel: None for kernel in compiled._user_kernels if kernel.py_func.__module__ == request.module.__name__}
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(compiled, "_user_kernels", WeakKeyDictionary(own))
        yield


@pytest.fixture(autouse=True)
def plugins_stay_in_their_test(monkeypatch, tmp_path_factory):
    """Plug-ins that a test loads are forgotten afterwards, and with them what they import from beside."""
    monkeypatch.setattr(plugins, "_plugins", {})
    monkeypatch.setattr(secret_filter, "_noted", frozenset())
    monkeypatch.setattr(secret_filter, "_names", {})
    monkeypatch.setattr(sys, "path", list(sys.path))
    copy_the_registry(monkeypatch)
    yield
    if plugins._plugins:
        folder = str(tmp_path_factory.getbasetemp())
        files = {name: str(getattr(module, "__file__", "")) for name, module in sys.modules.items()}
        for name in (name for name, file in files.items() if file.startswith(folder)):
            del sys.modules[name]


@pytest.fixture(autouse=True)
def nothing_waits_for_the_disk(monkeypatch):
    """What is flushed, and when, is the business of tests/chaos, which has a disk of its own."""
    monkeypatch.setattr(os, "fsync", lambda opened: None)


@dataclass
class Answer:
    """What a command printed, and its exit status."""

    code: int
    out: str
    err: str

    @property
    def json(self):
        return json.loads(self.out.strip().splitlines()[-1])


def command(*arguments: object) -> Answer:
    """Call ``bandits ...`` in this process."""
    out, err = io.StringIO(), io.StringIO()
    with redirect_stdout(out), redirect_stderr(err), pytest.raises(SystemExit) as exit_:
        main([str(a) for a in arguments])
    return Answer(int(exit_.value.code or 0), out.getvalue(), err.getvalue())


def write(folder: Path, text: str, name: str = "mine.py") -> Path:
    path = folder / name
    path.write_text(text, encoding="utf-8")
    return path


@pytest.fixture
def bandits(tmp_path, monkeypatch) -> Callable[..., Answer]:
    """Call ``bandits ...`` in an empty working directory."""
    monkeypatch.chdir(tmp_path)
    return command


@pytest.fixture
def plugin(tmp_path) -> Callable[[str], Path]:
    """Write a Python file and return its path."""
    return partial(write, tmp_path)


@pytest.fixture(scope="module")
def shared(tmp_path_factory) -> Callable[[], AbstractContextManager[SimpleNamespace]]:
    """For runs that the tests of a file share, and do not change.

    ``with shared() as here:`` has ``here.bandits`` and ``here.plugin`` as a test has them, in the folder ``here.path``,
    which stays.
    """

    @contextmanager
    def place() -> Iterator[SimpleNamespace]:
        folder = tmp_path_factory.mktemp("shared")
        with chdir(folder), snippets.as_a_new_process():
            yield SimpleNamespace(bandits=command, plugin=partial(write, folder), path=folder)

    return place
