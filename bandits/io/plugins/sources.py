"""Source tracking: the sources of the package, and the local modules that a file imports.

They are read, never run: a hash of them says whether a run goes on with the code that it began with, and their text
travels to workers that do not see our disk. Local modules are those that the user may edit: they lie in no folder
of installed packages.
"""

from __future__ import annotations

import ast
import hashlib
import importlib.util
import os
import sys
import time
import warnings
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache, cached_property
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path

from ...checkout import CHECKOUT, FOLDERS, PACKAGE
from ...errors import PluginError

_HOMES = tuple(str(home) for home in (PACKAGE, CHECKOUT) if home is not None)
_CODE = (".py", *EXTENSION_SUFFIXES)
_SETTLED = 2 * 10**9  # ns: file systems tell edits apart that are as far from each other
_hashes: dict[str, tuple[tuple[int, ...], str]] = {}  # stat and hash of files, by path


@dataclass(frozen=True)
class Source:
    """A file of code as it was when it was read.

    Attributes:
        folder: The folder from which it is imported.
        name: Its path in that folder, such as ``helpers/ucb.py``.
        text: Its content.
    """

    folder: str
    name: str
    text: bytes

    @property
    def path(self) -> str:
        """Path of the file."""
        return str(Path(self.folder, self.name))

    @property
    def module(self) -> str:
        """The name that it is imported by."""
        return self.name.partition(".")[0].removesuffix("/__init__").replace("/", ".")

    @cached_property
    def sha256(self) -> str:
        """Hash of its content."""
        return hashlib.sha256(self.text).hexdigest()


def engine_digest(homes: Sequence[str] = _HOMES) -> str:
    """Hash of every source of the package, the same in a checkout and where its wheel is installed.

    Args:
        homes: The folder of the package; and that of the checkout, where agents and the others lie beside it.
    """
    home, *checkout = homes
    below = [(home, home)]
    below += [(root, f"{root}/{folder}") for root in checkout for folder in FOLDERS]
    files = {
        file.path[len(root) :].replace(os.sep, "/"): file for root, folder in below for file in _code_below(folder)
    }
    digest = hashlib.sha256()
    for name, file in sorted(files.items()):
        digest.update(f"{name} {hash_file(file)}\n".encode())
    return digest.hexdigest()


def hash_file(file: os.DirEntry[str] | Path) -> str:
    """Hash of a file, which is read again only if it may have changed: every run asks twice for hundreds of them."""
    stat = file.stat()
    stamp = stat.st_ino, stat.st_size, stat.st_mtime_ns, stat.st_ctime_ns
    known, sha256 = _hashes.get(os.fspath(file), ((), ""))
    if known != stamp:
        now = time.time_ns()
        sha256 = hashlib.sha256(Path(file).read_bytes()).hexdigest()
        if now - max(stat.st_mtime_ns, stat.st_ctime_ns) > _SETTLED:
            _hashes[os.fspath(file)] = stamp, sha256
    return sha256


def local_sources(file: Path) -> tuple[Source, ...]:
    """A file, and every local module that it imports, at any depth; of a package all modules.

    Imports are resolved as Python would resolve them, so the folder of the file must be on its path.

    Raises:
        PluginError: A module that lies beside the file is hidden by another of its name.
        OSError: The file cannot be read.
    """
    return _with_imports([(file.parent, file)])


def module_sources(module: str) -> tuple[Source, ...]:
    """Return `local_sources` of a module by its name, without importing it; none if it is installed, or not found."""
    package = module.partition(".")[0]
    if package in sys.stdlib_module_names or package == "bandits":
        return ()
    return _with_imports([*_files_of(package, None, Path(module))][::-1])


def _with_imports(waiting: list[tuple[Path, Path]]) -> tuple[Source, ...]:
    """Read files, each with the folder that it is imported from, and the local modules that they import."""
    sources: dict[Path, Source] = {}
    while waiting:
        folder, path = waiting.pop()
        if path not in sources:
            sources[path] = Source(str(folder), path.relative_to(folder).as_posix(), path.read_bytes())
            for name in _imported(sources[path].text):
                waiting += _files_of(name, folder, path)
    return tuple(sources.values())


def _imported(text: bytes) -> set[str]:
    """First parts of the names that a source imports, in functions, too; none if it does not parse."""
    names: set[str] = set()
    with suppress(SyntaxError, ValueError), warnings.catch_warnings(action="ignore"):  # whoever runs it says so
        for node in ast.walk(ast.parse(text)):
            if isinstance(node, ast.Import):
                names |= {alias.name for alias in node.names}
            elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
                names.add(node.module)
    return {name.partition(".")[0] for name in names} - sys.stdlib_module_names - {"bandits"}


def loaded_modules() -> tuple[Source, ...]:
    """The local modules that this process has imported."""
    sources = []
    for name, module in sorted(sys.modules.items()):
        path = Path(getattr(module, "__file__", None) or "").as_posix()
        for tail in (f"/{name.replace('.', '/')}.py", f"/{name.replace('.', '/')}/__init__.py"):
            if path.endswith(tail) and name != "__main__" and not is_installed(name):
                with suppress(OSError):
                    sources.append(Source(path.removesuffix(tail), tail[1:], Path(path).read_bytes()))
    return tuple(sources)


def is_installed(module: str) -> bool:
    """Whether an imported module comes with Python, with this package, or from an installed one."""
    top = module.partition(".")[0]
    if top in sys.stdlib_module_names or top == "bandits":
        return True
    path = next(iter(getattr(sys.modules.get(top), "__path__", ())), getattr(sys.modules.get(top), "__file__", None))
    return path is not None and _holds_installed(Path(path).parent)


def _files_of(name: str, beside: Path | None, importer: Path) -> Iterator[tuple[Path, Path]]:
    """The files of a module or package, each with the folder that it is imported from; none if it is installed."""
    try:
        spec = importlib.util.find_spec(name)
    except (ImportError, ValueError, AttributeError):
        spec = None
    if spec is None:
        return
    packages = [Path(path) for path in spec.submodule_search_locations or ()]
    files = []
    if spec.has_location and spec.origin and not packages:
        files.append(Path(spec.origin))
    folder = next((path.parent for path in [*packages, *files]), None)
    if folder is None or (folder != beside and _holds_installed(folder)):
        return
    if beside and folder != beside and ((beside / f"{name}.py").exists() or (beside / name / "__init__.py").exists()):
        raise PluginError(
            f"{importer} imports '{name}', which lies beside it, but Python has found another in {folder}: rename one"
        )
    for path in files:
        yield folder, path
    for package in packages:  # a namespace package may lie in several folders
        for path in sorted(map(Path, _code_below(str(package)))):
            yield package.parent, path


def _code_below(folder: str) -> Iterator[os.DirEntry[str]]:
    """Every file of code in a folder and its subfolders, but for what editors hide there, and copies in runs."""
    with suppress(OSError), os.scandir(folder) as entries:
        for entry in entries:
            if entry.is_dir(follow_symlinks=False):
                if entry.name != "sources" or not Path(folder, "run.json").exists():
                    yield from _code_below(entry.path)
            elif entry.name.endswith(_CODE) and entry.name[0] != "." and entry.is_file():
                yield entry


@cache
def _holds_installed(folder: Path) -> bool:
    """Whether it is a folder of installed packages."""
    return folder.name in ("site-packages", "dist-packages") or any(folder.glob("*.dist-info"))
