"""Write the stubs from which editors and type checkers learn the names of `bandits.agents` and its like.

These packages find their files at run time, which no type checker does. `make_reference.py` calls `write_stubs`.
"""

from __future__ import annotations

from importlib import import_module

from bandits.registry import _scan_folder
from bandits.system.checkout import FOLDERS, PACKAGE

HEADER = """\
# Written by `python docs/_scripts/make_reference.py`. Modules may share a name, such as EXPERIMENT.
# mypy: disable-error-code=assignment
"""


def format_stub(folder: str) -> str:
    """Return a stub that imports all the names of a folder, by the folder's path in a clone."""
    modules = [
        name for name in _scan_folder(import_module(f"bandits.{folder}")) if hasattr(import_module(name), "__all__")
    ]
    lines = [f"from {module.removeprefix('bandits.')} import *\n" for module in modules]
    return "".join([HEADER, *lines])


def write_stubs() -> None:
    """Write the stub of each folder."""
    for folder in FOLDERS:
        (PACKAGE / f"{folder}.pyi").write_text(format_stub(folder), encoding="utf-8")
