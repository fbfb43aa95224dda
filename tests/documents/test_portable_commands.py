"""Commands in pages, docstrings and messages can be pasted into bash, zsh, cmd and PowerShell."""

from __future__ import annotations

import re

import make_reference
import pytest
from snippets import ROOT, list_commands

PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("benchmarks/**/*.md")]
SOURCE_FOLDERS = ("bandits", "agents", "environments", "experiments", "benchmarks", "docs")
SOURCES = [path for folder in SOURCE_FOLDERS for path in (ROOT / folder).rglob("*.py")]


def is_portable(command: str) -> bool:
    """Whether all four shells pass the same words to the program. Interactive zsh and cmd have no # comments."""
    command = command.replace("$SLURM_", "")  # only in scripts for SLURM, which name their shell
    unquoted = re.sub(r'"[^"$`!\\]*"', "", command)
    unquoted = re.sub(r" results/[\w-]*\*", "", unquoted)  # on Windows, the program expands a pattern of paths
    return not re.search(r"""["'\\$`!#;&*?()\[\]{}]""", unquoted)


@pytest.mark.parametrize("words", ["\\", "--set 'a.b=1'", "--sweep a.b=[1,2]", "--agents a(b=1)", "# why", '"$HOME"'])
def test_syntax_of_a_single_shell_is_detected(words):
    page = f"```sh\nbandits run {words}\n```\n\n    bandits run {words}\n\nOr `bandits run {words}`."

    assert [is_portable(command) for command in list_commands(page)] == [False, False, False]


def test_commands_in_pages_are_portable():
    texts = [(page.name, page.read_text(encoding="utf-8")) for page in PAGES]
    texts += [("python.md", make_reference.python_page()), ("command-line.md", make_reference.command_line_page())]
    commands = [(name, command) for name, text in texts for command in list_commands(text)]

    assert len(commands) > 300
    assert [(page, command) for page, command in commands if not is_portable(command)] == []


def test_commands_in_the_source_have_no_single_quotes_or_continuations():
    pattern = re.compile(r"(?:--[a-z-]+|pip install(?: -e)?|bandits tune) '[^'\n]+'|^ +(?:bandits|python) .*\\$", re.M)

    violations = [(path.name, text) for path in SOURCES for text in pattern.findall(path.read_text(encoding="utf-8"))]

    assert violations == []


def test_messages_quote_paths_with_shell_quote():
    before_path = r"(?:bandits (?:run|resume|show|verify|plot|compare|export)|--out|--plugin|--model|hf download)"
    pattern = re.compile(rf"{before_path} \{{(?!shell_quote\().*|shlex\.quote.*")
    messages = [path for path in (ROOT / "bandits").rglob("*.py") if path.name != "shell.py"]

    violations = [(path.name, text) for path in messages for text in pattern.findall(path.read_text(encoding="utf-8"))]

    assert violations == []
