"""Run the snippets of README.md and docs/ as tests.

The blocks of a document run from top to bottom in one empty folder:

- A ``python`` block runs in the document's namespace. If the paragraph above ends with a file name and a colon
  (... save this as `my_agent.py`:), the block is written to that file instead, like every block of data.
- An ``sh`` block runs line by line: ``bandits ...`` in this process, and ``python ...`` in a subprocess.
  ``make TARGET`` only checks that the target exists, and ``hf download NAME`` that a stand-in folder NAME exists.
- A ``text`` block is the expected stdout of the block above. A text that starts with "error:" is the expected stderr of
  a failing command. ``...`` matches anything; times and speeds are not compared.

A placeholder for a run (``RUN``, or ``results/quickstart-20260101T000000Z``) means the document's newest run.
"""

from __future__ import annotations

import contextlib
import io
import linecache
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType

import pytest
import yaml

from bandits import registry
from bandits.cli import main
from bandits.plugins import files as plugins

ROOT = Path(__file__).parents[2]
GENERATED = {"agents", "command-line", "environments", "experiments", "python", "trials"}
DOCUMENTS = [ROOT / "README.md", *sorted((ROOT / "docs").glob("*.md"))]
DOCUMENTS += [page for page in sorted((ROOT / "docs/reference").glob("*.md")) if page.stem not in GENERATED]
LANGUAGES = {"python", "sh", "text", "csv", "toml", "yaml"}
COMMAND = re.compile(r"(bandits|python3?|pip|pytest|make|hf|ray|git) [\w./-]|--[a-z][a-z-]+ ")


@dataclass
class Block:
    """A fenced block, with the line number of the fence, and the file to write or the expected output."""

    language: str
    text: str
    line: int
    file: str | None = None
    expected: str | None = None


def blocks(document: Path) -> list[Block]:
    """Return the runnable blocks of a document, in order. A block in an unknown language is an error."""
    parsed: list[Block] = []
    text = document.read_text(encoding="utf-8")
    end = 0
    for fence in re.finditer(r"^```(\w*)\n(.*?)^```$", text, flags=re.S | re.M):
        language, content = fence.groups()
        before = text[end : fence.start()].rstrip()
        line = text.count("\n", 0, fence.start()) + 1
        end = fence.end()

        assert language in LANGUAGES, f"{document.name}:{line}: a block of {language or 'no language'}"
        if language == "text":
            assert parsed, f"{document.name}:{line}: output before the first block"
            assert not before, f"{document.name}:{line}: no block stands directly above this output"
            parsed[-1].expected = content
            continue

        name = re.search(r"`(\w+\.(?:py|sh|sbatch|csv|toml|yaml))`:$", before)
        assert name or language in {"python", "sh"}, f"{document.name}:{line}: data without the name of its file"
        assert language != "yaml" or yaml.safe_load(content)
        parsed.append(Block(language, content, line, name[1] if name else None))
    return parsed


def list_commands(page: str) -> Iterator[str]:
    """Yield the commands and options in a page's code. Scripts, which name their own shell, are left out."""
    fence = re.compile(r"^```(\w*)\n(.*?)^```$", flags=re.M | re.S)
    for language, code in fence.findall(page):
        if language == "sh" and not code.startswith("#!"):
            yield from code.splitlines()

    prose = fence.sub("", page)
    prose = re.sub(r"^\| `--[^`]+`", "", prose, flags=re.M)  # the syntax of an option, in a table of options
    indented = re.findall(r"^ {4,}(.+)$", prose, flags=re.M)
    inline = re.findall(r"`([^`]+)`", prose)
    yield from filter(COMMAND.match, indented + inline)


def pair_figures(document: Path, folder: Path) -> Iterator[tuple[Path, Path]]:
    """Yield each figure that a document's snippets drew in a folder, with the stored figure of the same name."""
    for link in re.findall(r"!\[[^]]*\]\((\S+?)\)", document.read_text(encoding="utf-8")):
        shown = (document.parent / link).resolve()
        if (folder / shown.name).exists():
            yield folder / shown.name, shown


class Reader:
    """Runs the blocks of a document in an empty folder.

    Args:
        document: The Markdown file.
        folder: The working directory.
        smaller: Replacements in shell lines that shorten long runs.
    """

    def __init__(self, document: Path, folder: Path, smaller: dict[str, str]) -> None:
        self.document = document
        self.folder = folder
        self.smaller = smaller
        self.used: set[str] = set()
        self.namespace: dict[str, object] = {"__name__": "__main__"}

    def follow(self) -> Iterator[tuple[Block, str]]:
        """Run every block, and yield the block and the printed output."""
        for block in blocks(self.document):
            if block.file is not None:
                (self.folder / block.file).write_text(block.text, encoding="utf-8")
                yield block, ""
            elif block.language == "python":
                self.link_runs(block.text)
                yield block, self.run_python(block)
            else:
                yield block, "".join(self.run_shell(block))

    def run_python(self, block: Block) -> str:
        text = "\n" * block.line + block.text  # so that tracebacks have the document's line numbers
        name = f"{self.document}#{block.line}"
        linecache.cache[name] = (len(text), None, text.splitlines(keepends=True), name)  # as a notebook keeps a cell
        code = compile(text, name, "exec")
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            exec(code, self.namespace)
        return printed.getvalue()

    def run_shell(self, block: Block) -> Iterator[str]:
        for line in block.text.splitlines():
            for long, short in self.smaller.items():
                if long in line:
                    self.used.add(long)
                    line = line.replace(long, short)
            words = shlex.split(line)
            if not words:
                continue

            self.link_runs(line)
            if words[0] == "make":
                assert re.search(rf"^{words[1]}:", (ROOT / "Makefile").read_text(encoding="utf-8"), flags=re.M), line
            elif words[:2] == ["hf", "download"]:
                assert (self.folder / words[2]).is_dir(), f"{line}: the test has no stand-in for this model"
            elif words[0] == "python":
                process = subprocess.run([sys.executable, *words[1:]], capture_output=True, text=True)
                assert process.returncode == 0, f"{line}\n{process.stderr}"
                yield process.stdout
            else:
                assert words[0] == "bandits", f"{self.document.name}:{block.line}: unknown command {line!r}"
                fails = (block.expected or "").startswith("error:")
                yield call(words[1:], fails=fails, page=self.document.read_text())

    def link_runs(self, text: str) -> None:
        """Link each placeholder for a run in the text to the newest matching run."""
        for name in re.findall(r"\bRUN\b|results/\w+-\d{8}T\d{6}Z", text):
            stem = "*" if name == "RUN" else f"{name.removeprefix('results/').rpartition('-')[0]}-*"
            runs = [metadata.parent for metadata in self.folder.glob(f"results/{stem}/run.json")]
            link = self.folder / name
            if (link.is_symlink() or not link.exists()) and (made := [run for run in runs if not run.is_symlink()]):
                link.unlink(missing_ok=True)
                link.symlink_to(max(made, key=lambda run: (run / "run.json").stat().st_mtime))


def call(arguments: list[str], *, fails: bool = False, page: str | None = None) -> str:
    """Return what ``bandits ...`` prints. The text of the page must show each warning."""
    with (
        as_a_new_process(),
        contextlib.redirect_stdout(io.StringIO()) as out,
        contextlib.redirect_stderr(io.StringIO()) as err,
        pytest.raises(SystemExit) as exit_,
    ):
        main(arguments)

    assert bool(exit_.value.code) == fails, f"bandits {shlex.join(arguments)}: {exit_.value.code}\n{err.getvalue()}"
    if fails:
        return err.getvalue()

    for warning in re.findall(r"^warning: (.{,40})", err.getvalue() + out.getvalue(), flags=re.M):
        assert page is None or warning in " ".join(page.split()), f"the page omits a warning:\n{err.getvalue()}"
    return out.getvalue()


@contextlib.contextmanager
def as_a_new_process() -> Iterator[None]:
    """Forget, for a while, the plug-ins and the modules of the working directory that this process has loaded."""
    for kind in ("agent", "environment", "experiment", "recipe"):
        registry.load_builtin(kind)
    built_in = {
        kind: {name: entry for name, entry in found.items() if entry.origin.startswith("bandits.")}
        for kind, found in registry._entries.items()
    }

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(plugins, "_plugins", {})
        patch.setattr(registry, "_entries", built_in)
        patch.setattr(sys, "path", list(sys.path))
        modules = take_local_modules()
        try:
            yield
        finally:
            take_local_modules()
            sys.modules.update(modules)


def take_local_modules() -> dict[str, ModuleType]:
    """Remove the modules that were imported from the working directory, and return them."""
    here = f"{Path.cwd()}{os.sep}"
    local = {name for name, module in sys.modules.items() if (getattr(module, "__file__", None) or "").startswith(here)}
    return {name: sys.modules.pop(name) for name in local}


def comparable(output: str) -> list[str]:
    """Return the lines of an output, with times, speeds and table widths normalised."""
    lines = []
    in_speeds = False
    for line in output.replace(os.sep, "/").splitlines():
        in_speeds = bool(line.strip()) and (in_speeds or "rounds/s" in line)
        if in_speeds:
            line = re.sub(r"[\d,.]+\s*$", "SPEED", line)
        line = re.sub(r"\d{8}T\d{6}Z", "TIME", line)
        line = re.sub(r"\(\d+\.\d s\)", "(SECONDS)", line)
        line = re.sub(r"\d+\.\d times as fast", "SPEED times as fast", line)
        line = " ".join(re.sub("─+", "─", line).split())
        if line:
            lines.append(line)
    return lines


def matches(expected: str, output: str) -> bool:
    """Whether an output matches the expected text, in which ``...`` matches anything."""
    normalised = "\n".join(comparable(expected))
    pattern = ".*?".join(re.escape(piece) for piece in normalised.split("..."))
    return re.fullmatch(pattern, "\n".join(comparable(output)), flags=re.S) is not None
