"""Dependency tracing: record the inputs that user code reads.

An audit hook (PEP 578) reports opened files, listed folders and imported modules. Compiled libraries open files without
such an event. So a file also counts when *mentioned*: the file's name occurs in the code or a parameter, or the path
goes through ``os.stat``, a test such as ``os.path.exists``, or ``os.path.expanduser``, as in transformers, Arrow and
polars. Files that the code writes are outputs, and not inputs.

A worker plays many cells, and user code may keep data in memory between cells. So a cell also gets the inputs of the
cells that its worker has played before.
"""

import os
import re
import sys
import threading
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import cache, wraps
from itertools import islice, takewhile
from pathlib import Path
from types import FrameType
from typing import Any

from ..errors import get_module, is_library, warn_at_caller
from ..store.cache import cache_folder
from ..store.driver_files import DELIVERED
from ..system import import_watch
from ..system.checkout import PACKAGE
from ..system.console_files import is_console
from .files import get_original, plugins
from .fingerprint import Fingerprint, fingerprint
from .inputs import VARIABLE_KINDS, Input, hash_value, hash_variable, read_stamp, read_state
from .sources import hash_code, is_installed, read_loaded_modules

_CHANGES = ("os.mkdir", "os.rename", "torch.save")
_STARTS = ("subprocess.Popen", "os.system", "os.posix_spawn", "os.spawn", "os.fork")
_EVENTS = frozenset({"open", "exec", "os.listdir", "os.scandir", "sqlite3.connect", DELIVERED, *_CHANGES, *_STARTS})
_PATH_TESTS = ("exists", "lexists", "isfile", "isdir")  # of os.path; on Windows, they do not call os.stat
_WRITE_FLAGS = os.O_WRONLY | os.O_CREAT | os.O_TRUNC
_WEIGHT_SUFFIXES = (".pt", ".pth", ".bin", ".ckpt", ".safetensors")  # written without an audit event
_MANY_FILES = 100  # beyond this many files of one folder, the folder is recorded instead
_MAX_NAMED_OUTPUTS = 3  # a class may write a file in every round
_MAX_WALKED = 10_000  # files of one folder that are searched for the writes of a subprocess
# Modules whose reads are not inputs, such as those of the source for a traceback, or of a cache
_IGNORED_READERS = (
    "linecache", "inspect", "tempfile", "numba", "importlib.metadata", "joblib.memory", "joblib._store_backends",
    "bandits.numerics", "bandits.system.quotas", "bandits.system.import_watch", __package__,
)  # fmt: skip  # names in rows
_IGNORED_WRITERS = ("bandits.neural.", "torch._", "triton")  # of checkpoints and compiled code
_PROCESS_STARTERS = ("subprocess", "os", "multiprocessing", "concurrent")
_THREAD_POOLS = ("concurrent.futures.thread", "multiprocessing.pool")
_IN_RUN_JSON = frozenset({"bandits", "numpy", "scipy", "numba", "pyarrow", "pandas"})  # run.json has their versions
NEURAL_LIBRARY = "bandits.neural.methods"
_SET_BY_SCHEDULER = ("CUDA_VISIBLE_DEVICES", "OMP_NUM_THREADS", "PYTHONHASHSEED")
_HOME_VARIABLES = ("HOME", "USERPROFILE")
_CACHE_VARIABLES = ("XDG_CACHE_HOME", "HF_HOME", "HF_HUB_CACHE", "TORCH_HOME", "TORCHINDUCTOR_CACHE_DIR")

_Reads = dict[tuple[str, str], str | None]  # the first state of each input, by kind and name
_Writes = dict[Path, tuple[int, int] | None]  # a path with a stamp counts as written only once its stamp has changed


class Recorder:
    """The reads of user code in this process.

    Args:
        callers: Frames whose code does not count as the reader, because it has begun the recording.

    Attributes:
        has_read_home: Whether the code has asked for the home folder, as by ``Path.home()``.
        named_variables: The variables that were read by a function which spells out their name.
    """

    def __init__(self, callers: Iterable[FrameType] = ()) -> None:
        self.has_read_home = False
        self.named_variables: set[str] = set()
        self._callers = set(callers)
        self._variables = dict(os.environ)  # before the code sets any
        self._assigned: set[str] = set()  # variables that the current cell has overwritten
        self._folder = Path.cwd()
        self._reads: _Reads = {}
        self._earlier_reads: _Reads = {}  # see `record_inputs`
        self._import_reads: _Reads = {}  # these reach a cell through global variables, which its fingerprint covers
        self._mentioned: dict[Path, tuple[int, int] | None] = {}  # size and time at the first mention
        self._opened: set[Path] = set()  # read for sure: a later change is an edit, and not the code's own output
        self._run: set[Path] = set()  # source files
        self._delivered: dict[Path, str | None] = {}  # on a cluster: the states of files that came from the driver
        self._cell_start_ns = time.time_ns()
        self._files_per_folder = Counter[Path]()
        self._outputs: set[Path] = set()
        self._written: _Writes = {}  # the files and folders to which the current cell may have written
        self._written_by_cell: dict[object, _Writes] = {}  # a cell may keep a file open from one task to the next
        self._command_paths: set[Path] = set()  # where the subprocesses of the current cell may write
        self._command_paths_by_cell: dict[object, set[Path]] = {}  # a subprocess may outlive a task, too
        self._fingerprints: dict[tuple[int, ...], Fingerprint] = {}
        self._code: Fingerprint | None = None  # the fingerprint of the current cell's code
        self._user_packages: set[str] = set()  # of the cell's classes; user code even if installed
        self._cell_inputs: set[Input] = set()  # inputs that no other cell inherits
        self._adopted: set[Input] = set()  # see `adopt_inputs`

        self._system_folders = {*map(Path, ("/proc", "/sys", "/dev")), PACKAGE}
        with suppress(RuntimeError):  # a container without a home folder
            self._system_folders |= {cache_folder(), Path.home() / ".cache"}
        self._system_folders |= {Path(folder) for name in _CACHE_VARIABLES if (folder := os.getenv(name))}

    def begin_cell(self, definitions: Sequence[object], parameters: object) -> None:
        """Start recording for a cell, given the user's classes and functions in the cell, and their parameters."""
        with pause_recording():
            key = tuple(map(id, definitions))
            if key not in self._fingerprints:
                self._fingerprints[key] = fingerprint(tuple(definitions))
            self._code = code = self._fingerprints[key]
            self._folder = Path.cwd()
            self._cell_start_ns = time.time_ns()
            self._mentioned.clear()
            self._assigned.clear()
            given = fingerprint(parameters)
            self._written = self._written_by_cell.setdefault((key, given.digest), {})
            self._command_paths = self._command_paths_by_cell.setdefault((key, given.digest), set())
            _watch_torch_save()
            modules = (str(getattr(definition, "__module__", "")) for definition in definitions)
            self._user_packages = {module.partition(".")[0] for module in modules} - {"bandits"}

            packages = {package for module in code.installed if (package := _name_package(module))}
            self._cell_inputs = {Input("package", name, _read_package("package", name)) for name in packages}
            folders = {Path(), *(Path(get_original(file)).parent for file in code.files)}
            folders -= {self._folder}  # a project may move
            for path in (folder / text for text in code.texts | given.texts for folder in folders):
                if (stamp := read_stamp(path)) is None:  # a compiled library may create the file
                    self._mentioned.setdefault(path.absolute(), None)
                elif path.is_file() and not self._is_system_file(path.absolute()):
                    self._mentioned.setdefault(path.absolute(), stamp)
                    if state := read_state("file", str(path)):  # else no library can read the file either
                        self._cell_inputs.add(Input("file", str(path), state))

    def accept_import_variables(self) -> None:
        """Before the first cell, take the variables as the imports have left them. A local worker inherits these."""
        if self._code is None:
            self._variables = dict(os.environ)

    @property
    def code(self) -> Fingerprint | None:
        """The fingerprint of the current cell's code."""
        return self._code

    def has_run(self, path: Path) -> bool:
        """Return whether user code has run the source file at an absolute path."""
        return path in self._run

    def is_delivered(self, path: Path) -> bool:
        """Return whether user code has read the driver's file at an absolute path, and never the node's."""
        return path in self._delivered and path not in self._opened

    def is_of_import(self, entry: Input) -> bool:
        """Return whether only the import of a module has read an input."""
        kind = {"default": "variable", "twin": "file"}.get(entry.kind, entry.kind)
        key = kind, str(self._folder / entry.name) if entry.kind == "twin" else entry.name
        return key in self._import_reads and key not in self._reads and entry not in self._cell_inputs

    def list_inputs(self, *, of_imports: bool = False) -> list[Input]:
        """Return the inputs of the cell so far.

        The reads of modules on import count with ``of_imports``, and if the fingerprint may not cover their data.
        """
        if (code := self._code) is None:
            return []
        with pause_recording():
            has_unknown_dependencies = code.digest is None or code.imports_by_name
            import_reads = self._import_reads if of_imports or has_unknown_dependencies or code.has_cache else {}
            inputs = self._cell_inputs | self._adopted
            for (kind, name), state in [*import_reads.items(), *(self._earlier_reads | self._reads).items()]:
                inputs.add(self._describe_variable(name) if kind == "variable" else Input(kind, name, state))
            if has_unknown_dependencies:
                inputs |= {Input("file", file.path, hash_value(hash_code(file.text))) for file in read_loaded_modules()}

            changed = {path for path, stamp in list(self._mentioned.items()) if read_stamp(path) != stamp}
            self._outputs |= changed - self._opened
            sources = {Path(file).absolute() for file in (*code.files, *(plugin.path for plugin in plugins()))}
            for entry in [entry for entry in inputs if entry.kind not in (*VARIABLE_KINDS, "package")]:
                path = self._folder / entry.name
                inputs.discard(entry)
                if path in sources or self._is_output(path):
                    continue
                state = self._delivered[path] if self.is_delivered(path) else entry.state
                inputs.add(entry._replace(state=state))
                if entry.kind == "file" and Path(entry.name).is_relative_to(self._folder):
                    inputs.add(Input("twin", str(path.relative_to(self._folder)), state))
            return sorted(inputs, key=repr)

    def list_outputs(self, *, are_certain: bool = False) -> list[str]:
        """Return the existing files that the cell has written.

        Unless ``are_certain``, that includes the files that a compiled library or a subprocess may have written: those
        that have changed since the cell has mentioned them, has made their folder, or has run a command near them.
        """
        with pause_recording():
            paths = {path for path, stamp in list(self._written.items()) if read_stamp(path) != stamp}
            if not are_certain:
                changed = {path for path, stamp in list(self._mentioned.items()) if read_stamp(path) != stamp}
                paths |= changed - self._opened
                files = [file for folder in self._written if folder.is_dir() for file in folder.iterdir()]
                files += [file for path in self._command_paths for file in islice(_walk_files(path), _MAX_WALKED)]
                for file in files:
                    if (stamp := read_stamp(file)) and stamp[1] >= self._cell_start_ns and not is_console(file):
                        paths.add(file)
            return sorted(str(path) for path in paths if path.is_file())

    def begin_check(self) -> None:
        """Start a new list of outputs, for a call that plays no cell."""
        self._written = {}

    def observe(self, event: str, arguments: Sequence[Any], frame: FrameType) -> None:
        """Note an audit event, or the call of a watched function, that comes from a frame."""
        if getattr(_paused, "is_set", False):
            return
        with (
            pause_recording(),
            suppress(TypeError, ValueError, OSError, RuntimeError),
        ):  # such as a descriptor for a path
            if event == "variable":
                self._note_variable(arguments[0], frame)
            elif event == "assignment":
                if self._code and self._is_user_frame(frame):
                    self._assigned.add(arguments[0])  # the fingerprint covers the statement
            elif event == "exec":
                _watch_torch_save()
                self._note_module(getattr(arguments[0], "co_filename", "<none>"), frame)
            elif event in _STARTS:
                self._note_subprocess(arguments, frame)
            elif event == DELIVERED:
                self._delivered[_as_path(arguments[0]).absolute()] = arguments[1]
                self._note_path("stat", arguments[0], frame)
            elif event in _CHANGES or (event == "open" and arguments[2] & _WRITE_FLAGS):
                self._note_write(event, arguments, frame)
            elif not get_module(frame).startswith(("importlib._bootstrap", "zipimport")):
                self._note_path(event, arguments[0], frame)
                if event == "sqlite3.connect" or (event == "open" and arguments[2] & os.O_RDWR):
                    path = _as_path(arguments[0]).absolute()  # an input, which the code may also change in place
                    if self._is_user_output(path, frame):
                        self._written.setdefault(path, read_stamp(path))

    def _note_write(self, event: str, arguments: Sequence[Any], frame: FrameType) -> None:
        """Note that a file or a folder is about to be written."""
        path = _as_path(arguments[event == "os.rename"]).absolute()
        if event == "open" and path.is_dir():  # as for a temporary file without a name
            return
        if not (event == "os.mkdir" and path.exists()):
            self._outputs.add(path)
        if self._is_user_output(path, frame):
            self._written[path] = None

    def _note_subprocess(self, arguments: Sequence[Any], frame: FrameType) -> None:
        """Note the current folder, and the paths in a command, if user code and no library starts a process."""
        frames = (inner for inner, _ in traceback.walk_stack(frame))
        caller = next((f for f in frames if get_module(f).partition(".")[0] not in _PROCESS_STARTERS), frame)
        if self._is_user_frame(caller) and self._choose_reads(frame) is self._reads:
            words = re.findall(r"[\w.~-]*/[\w./-]{1,200}", repr(arguments[:3]))  # the fourth holds variables
            paths = {Path.cwd(), *(_as_path(word).absolute() for word in words)}
            self._command_paths |= {path for path in paths if not self._is_system_file(path)}

    def _is_user_output(self, path: Path, frame: FrameType) -> bool:
        """Return whether a write is that of the user's code, and not of a cache, a compiler or a checkpoint."""
        if self._choose_reads(frame) is not self._reads or self._is_system_file(path):
            return False
        frames = takewhile(lambda inner: not self._is_user_frame(inner), (f for f, _ in traceback.walk_stack(frame)))
        return not any(get_module(inner).startswith(_IGNORED_WRITERS) for inner in frames)

    def _note_variable(self, name: str, frame: FrameType) -> None:
        """Note an environment variable that user code reads directly. Libraries read hundreds, such as TERM."""
        self.has_read_home |= name in _HOME_VARIABLES and self._choose_reads(frame) is not None
        if name in _SET_BY_SCHEDULER or name in self._assigned:
            return
        while frame.f_back and frame.f_code.co_name in ("get", "getenv", "setdefault", "__contains__", "__iter__"):
            if self._is_user_frame(frame):
                break
            frame = frame.f_back
        if self._is_user_frame(frame) and (reads := self._choose_reads(frame)) is not None:
            reads["variable", name] = None
            if name in frame.f_code.co_consts:
                self.named_variables.add(name)

    def _describe_variable(self, name: str) -> Input:
        """Return a variable as this process has got it, or else with the default that the code has given it."""
        value = self._variables.get(name.upper() if sys.platform == "win32" else name)  # Windows ignores case
        if value is None and name in os.environ:
            return Input("default", name, hash_variable(name, os.environ[name]))
        return Input("variable", name, hash_variable(name, value))

    def _note_module(self, file: str, frame: FrameType) -> None:
        """Note a local module that runs, or an installed module that the user's code imports."""
        if file.startswith("<") or (reads := self._choose_reads(frame)) is None:
            return

        module = getattr(frame.f_back and frame.f_back.f_locals.get("module"), "__name__", "")  # of the loader
        if not (is_installed(module) or self._is_system_file(Path(file))):
            reads.setdefault(("file", file), read_state("file", file))
            self._run.add(Path(file).absolute())
            return

        while frame.f_back and get_module(frame).startswith(("importlib", import_watch.__name__)):
            frame = frame.f_back
        if self._is_user_frame(frame) and (package := _name_package(module)):
            reads.setdefault(("package", package), _read_package("package", package))

    def _note_path(self, event: str, raw_path: str | None, frame: FrameType) -> None:
        if (reads := self._choose_reads(frame)) is None:
            return

        self.has_read_home |= os.fsdecode(raw_path or ".").startswith("~")
        path = _as_path(raw_path or ".")
        absolute = path.absolute()
        if (
            path.suffix in _WEIGHT_SUFFIXES
            and (stamp := read_stamp(path))
            and self._cell_start_ns < stamp[1] <= time.time_ns()
        ):
            self._outputs.add(absolute)
        if self._is_system_file(absolute) or self._is_output(absolute):
            return
        if self._code is not None and Path.cwd() != self._folder:
            path = absolute

        kind = "listing" if event in ("os.listdir", "os.scandir") else "file"
        if kind == "file" and path.is_dir():
            if event != "expanduser" or self._folder.is_relative_to(absolute) or absolute == Path.home():
                return
            kind = "folder"  # a data set of several files
        if event == "open":
            self._opened.add(absolute)
        if (kind, str(path)) in reads:
            return

        if (
            kind == "file"
            and absolute.parent != self._folder
            and self._files_per_folder[absolute.parent] >= _MANY_FILES
        ):
            kind, path = "folder", path.parent
        elif kind != "listing":
            self._mentioned.setdefault(absolute, read_stamp(absolute))
        if (key := (kind, str(path))) not in reads:
            reads[key] = read_state(kind, str(path))
            self._files_per_folder[absolute.parent] += reads[key] is not None

    def _choose_reads(self, frame: FrameType | None) -> _Reads | None:
        """Return the table for a read that comes from a frame; None if the engine or a library reads for itself."""
        reads = None
        while frame and frame not in self._callers:
            module = get_module(frame)
            is_import = frame.f_code.co_name == "<module>"
            if module.startswith("bandits.scheduler"):
                break
            if self._is_user_frame(frame):  # the outermost frame decides: a function may import a module
                reads = self._import_reads if is_import else self._reads
            elif is_import or (reads is None and module.startswith(_IGNORED_READERS)):
                return None
            elif module in _THREAD_POOLS:
                reads = self._reads
            frame = frame.f_back
        return reads

    def _is_user_frame(self, frame: FrameType) -> bool:
        package = get_module(frame).partition(".")[0]
        return package in self._user_packages or not _is_installed(package)

    def _is_system_file(self, path: Path) -> bool:
        """Return whether a file belongs to the system, a library or a cache.

        Folders that contain the project itself do not count as system or cache folders.
        """
        enclosing = self._system_folders.intersection((path, *path.parents))
        return is_library(str(path)) or not all(map(self._folder.is_relative_to, enclosing))

    def _is_output(self, path: Path) -> bool:
        return not self._outputs.isdisjoint((path, *path.parents))


_is_installed = cache(is_installed)
_read_package = cache(read_state)  # a process imports a package once
_paused = threading.local()
_active: list[Recorder] = []  # a worker's recorder, and those of `record_inputs`
_block_reads: dict[tuple[str, ...], _Reads] = {}  # of all blocks of `record_inputs`, by the files of the code


def get_recorder() -> Recorder | None:
    """Return the recorder while a worker runs user code; None elsewhere, as in the user's own process."""
    return next((recorder for recorder in _active if not recorder._callers), None)


def adopt_inputs(inputs: Iterable[Sequence[str]]) -> None:
    """Give all recorders the inputs of earlier work that the code uses, such as a checkpoint or a trained model."""
    entries = [Input(*entry) for entry in inputs]
    for recorder in _active:
        recorder._adopted.update(entries)


def warn_of_check_outputs(paths: Iterable[str]) -> None:
    """Name the first files that user code has written during a check. A run shows each such warning once."""
    for path in sorted(paths)[:_MAX_NAMED_OUTPUTS]:
        with suppress(RuntimeWarning):  # a filter that raises warnings must not fail the check
            text = f"your code has written {path} during a check, whose rounds are no part of the results"
            warn_at_caller(text, RuntimeWarning)  # a UserWarning would be stored with the results


def recording() -> AbstractContextManager[Recorder]:
    """Record what user code reads in this block of a worker."""
    return _activate(_make_worker_recorder())


@contextmanager
def record_inputs(definitions: Sequence[object], parameters: object = None) -> Iterator[Recorder]:
    """Yield a recorder of what some code reads in this block, in any process. Enclosing recorders go on.

    Code with a ``functools.cache`` also gets its inputs of earlier blocks, as they were when it last read them.

    Args:
        definitions: The user's functions, classes or objects that the block calls.
        parameters: Their parameters, whose texts may name files.
    """
    _install_hooks()
    with pause_recording():
        recorder = Recorder(frame for frame, _ in traceback.walk_stack(sys._getframe()))
    recorder.begin_cell(definitions, parameters)
    if recorder.code and recorder.code.has_cache:
        recorder._earlier_reads = _block_reads.setdefault(tuple(recorder.code.files), {})
    try:
        with _activate(recorder):
            yield recorder
    finally:
        recorder._earlier_reads.update(recorder._reads)


@contextmanager
def _activate(recorder: Recorder) -> Iterator[Recorder]:
    _active.append(recorder)
    try:
        yield recorder
    finally:
        _active[:] = [other for other in _active if other is not recorder]


@contextmanager
def pause_recording() -> Iterator[None]:
    """Ignore what this thread reads and writes, as for the recorders' own reads."""
    was_set = getattr(_paused, "is_set", False)
    _paused.is_set = True
    try:
        yield
    finally:
        _paused.is_set = was_set


@cache
def _make_worker_recorder() -> Recorder:
    _install_hooks()
    return Recorder()


@cache
def _install_hooks() -> None:
    """Hook into this process, for good: Python cannot remove an audit hook."""

    def audit(event: str, arguments: tuple[Any, ...]) -> None:
        if _active and event in _EVENTS and (caller := sys._getframe().f_back):
            for recorder in _active:
                recorder.observe(event, arguments, caller)

    sys.addaudithook(audit)
    if sys.platform != "win32":  # a forked data loader would hash its files, and report them to no one
        os.register_at_fork(after_in_child=_active.clear)
    _watch(os, "stat", "stat")
    _watch(os.path, "expanduser", "expanduser")
    _watch(type(os.environ), "__getitem__", "variable", position=1)
    _watch(type(os.environ), "__setitem__", "assignment", position=1)
    _rebind_imports([_watch(os, "access", "stat"), *(_watch(os.path, name, "stat") for name in _PATH_TESTS)])


def _watch_torch_save() -> None:
    """Watch ``torch.save``, which opens its file in C++, as soon as torch is imported."""
    module = sys.modules.get("torch.serialization")
    if (function := getattr(module, "_open_zipfile_writer", None)) and "unwatched" not in vars(function):
        _watch(module, "_open_zipfile_writer", "torch.save")


def _watch(owner: object, name: str, event: str, position: int = 0) -> Callable[..., object]:
    """Replace a function that raises no audit event by a wrapper that reports an argument. Return the wrapper."""
    function: Callable[..., object] = getattr(owner, name)

    @wraps(function)
    def watched(*arguments: object, **keywords: object) -> object:
        if _active and (caller := sys._getframe().f_back):
            for recorder in _active:
                recorder.observe(event, arguments[position:] or [keywords.get("path")], caller)
        return function(*arguments, **keywords)

    vars(watched)["unwatched"] = function  # for fingerprints
    setattr(owner, name, watched)
    for supported in (os.supports_fd, os.supports_dir_fd, os.supports_follow_symlinks, os.supports_effective_ids):
        if function in supported:  # shutil looks there
            supported.add(watched)
    return watched


def _rebind_imports(wrappers: Sequence[Callable[..., object]]) -> None:
    """Put wrappers in place of their functions in the user's modules, and in the modules where pickle looks.

    A worker imports the main script first, so ``from os.path import exists`` may have run already.
    """
    by_function = {id(vars(wrapper)["unwatched"]): wrapper for wrapper in wrappers}
    defining_modules = {wrapper.__module__ for wrapper in wrappers}
    for module_name, module in list(sys.modules.items()):
        if module_name in defining_modules or not _is_installed(module_name.partition(".")[0]):
            namespace = getattr(module, "__dict__", {})
            for name, value in list(namespace.items()):
                if id(value) in by_function:
                    namespace[name] = by_function[id(value)]


def _name_package(module: str) -> str | None:
    """Return the input that represents an installed module; None if the versions in run.json cover the module."""
    if module.startswith(NEURAL_LIBRARY):
        return NEURAL_LIBRARY
    package = module.partition(".")[0]
    if package in _IN_RUN_JSON or package in sys.stdlib_module_names:
        return None
    return package


def _walk_files(path: Path) -> Iterator[Path]:
    """Yield a path and the files below it, except those in hidden folders, bytecode caches and run folders."""
    yield path
    for folder, subfolders, names in path.walk():
        is_run = "run.json" in names
        subfolders[:] = [name for name in subfolders if not (is_run or name.startswith((".", "__pycache__")))]
        yield from (folder / name for name in names if not is_run)


def _as_path(raw_path: str | bytes) -> Path:
    return Path(os.fsdecode(raw_path)).expanduser()
