"""Text by subject: the documentation of Python and SciPy functions, or files of your own."""

from __future__ import annotations

import hashlib
import importlib.util
import re
from collections.abc import Iterator, Sequence
from functools import cache
from pathlib import Path

from bandits.errors import BadParameter

MODULES = (
    "asyncio",
    "email",
    "logging",
    "matplotlib",
    "pandas",
    "scipy.optimize",
    "scipy.signal",
    "scipy.sparse",
    "scipy.stats",
    "xml",
)
_ENOUGH = 12_000  # characters of each module
_FIRST_PARAGRAPH = re.compile(r':\n\s+r?"""(.+?)(?:\n\s*\n|""")', re.DOTALL)  # of a string that begins a block


def subjects(folder: str = "") -> dict[str, str]:
    """The text of each subject: of each file or subfolder, or, without a folder, of each of `MODULES`.

    Of a module these are the first sentences of its documentation. They differ between versions.

    Raises:
        BadParameter: There is no such folder, it has fewer than two subjects, or a file is not text.
    """
    if not folder:
        return {module: _documentation(module) for module in MODULES}
    if Path(folder).is_file():
        raise BadParameter(f"text: {folder} is a file: give a folder with a file for each subject, at least two")
    if not Path(folder).is_dir():
        raise BadParameter(f"text: there is no folder {folder}")
    texts = {entry.name: _read(entry) for entry in sorted(Path(folder).iterdir()) if entry.name[0] != "."}
    if len(texts) < 2:
        raise BadParameter(f"text: {folder} needs a file or a subfolder for each subject, and at least two of them")
    return texts


def whole_text(location: str) -> str:
    """The text of a file, or of all files in a folder.

    Raises:
        BadParameter: There is nothing, or a file is not text.
    """
    if not Path(location).exists():
        raise BadParameter(f"text: there is no file or folder {location}")
    return _read(Path(location))


def digest_of(text: str | Sequence[tuple[str, str]]) -> str:
    """Hash of a text, or of subjects with their texts, 16 hexadecimal digits."""
    return hashlib.sha256(repr(text).encode()).hexdigest()[:16]


def digest_of_text(location: str) -> str:
    """Hash of the text of a file, or of a folder by subject."""
    if Path(location).is_file():
        return digest_of(whole_text(location))
    return digest_of(list(subjects(location).items()))


def texts_in(location: str) -> list[str]:
    """The text of a file, or of each subject in a folder."""
    if location and Path(location).is_file():
        return [whole_text(location)]
    return list(subjects(location).values())


def _read(entry: Path) -> str:
    files = sorted(path for path in entry.rglob("[!.]*") if path.is_file()) if entry.is_dir() else [entry]
    try:
        return "\n".join(path.read_text(encoding="utf-8-sig") for path in files)
    except UnicodeDecodeError as error:
        raise BadParameter(f"text: {entry} holds a file that is not text in UTF-8") from error


@cache
def _documentation(module: str) -> str:
    text = ""
    for sentence in dict.fromkeys(_first_paragraphs(module)):  # some are written twice
        text += f"{sentence} "
        if len(text) > _ENOUGH:
            break
    return text


def _first_paragraphs(module: str) -> Iterator[str]:
    """Of the documentation of each function and class, whose code is read and not run."""
    package, *parts = module.split(".")
    spec = importlib.util.find_spec(package)
    assert spec is not None and spec.submodule_search_locations, f"{package} is no package"
    folder = Path(spec.submodule_search_locations[0], *parts)
    for path in sorted(path for path in folder.rglob("*.py") if "tests" not in path.parts):
        for paragraph in _FIRST_PARAGRAPH.finditer(path.read_text(encoding="utf-8")):
            yield " ".join(paragraph[1].split())
