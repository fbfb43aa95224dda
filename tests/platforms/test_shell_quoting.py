"""Words that `shell_quote` has quoted reach a program unchanged, in each shell that is installed."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from bandits.errors import DamagedPart
from bandits.system import shell
from bandits.system.shell import shell_quote

PORTABLE = [
    "--out", "results/a-1", "ucb1,imed", "0.10,1e3,007", "a=b,c=d", "a-b,c-d", "a,", "a,-b", "1..30", "-0.50", "-a.b",
    "my results", "Ann's", "ucb1.c=[1, 2]", "*.steps=2", "ucb1(c=1)", "{lr}", "a&b|c;d", "<a>", "a^b", "#1", "@a",
    "=ls", "95%", "UCB α", r"C:\runs\new", r"C:\My runs\1",
]  # fmt: skip  # cases in rows
SHELL_SPECIFIC = ["$HOME", "Ann's $5", "a`b", "new!", "%PATH%", 'a=["x&y","z"]', r"\\server\run", "C:\\runs\\", "“a”"]
SHELLS = ["cmd", "powershell", "pwsh"] if sys.platform == "win32" else ["bash", "zsh", "pwsh"]


def run_in_shell(name: str, line: str) -> bytes:
    if name == "cmd":
        return subprocess.check_output(line, shell=True)

    if name in ("powershell", "pwsh"):
        Path("line.ps1").write_text(line, encoding="utf-8-sig")
        return subprocess.check_output([name, "-NoProfile", "-ExecutionPolicy", "RemoteSigned", "-File", "line.ps1"])
    return subprocess.check_output([name, "-c", line])


@pytest.mark.parametrize("name", [name for name in SHELLS if shutil.which(name)])
def test_quoted_words_reach_the_program_unchanged(name, monkeypatch):
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    monkeypatch.setenv("POWERSHELL_TELEMETRY_OPTOUT", "1")
    monkeypatch.setattr(shell, "_detect_shell", lambda: name)
    Path("echo.py").write_text("import json, sys; print(json.dumps(sys.argv[1:]))")
    words = PORTABLE + SHELL_SPECIFIC

    printed = run_in_shell(name, shell_quote("python", "echo.py", *words))

    assert json.loads(printed) == words


@pytest.mark.parametrize("name", ["sh", "cmd", "powershell", "pwsh"])
def test_common_words_have_one_spelling_for_all_shells(name, monkeypatch):
    monkeypatch.setattr(shell, "_detect_shell", lambda: name)

    assert [word for word in PORTABLE if shell_quote(word) not in (word, f'"{word}"')] == []


def test_suggested_command_quotes_a_folder_with_a_space():
    error = DamagedPart("my results", "log/a.parquet", "truncated")

    assert 'bandits resume "my results"' in str(error)


@pytest.mark.skipif(sys.platform != "win32", reason="elsewhere the shell expands patterns")
def test_merge_expands_a_pattern_of_paths(bandits, python):
    for part in (1, 2):
        bandits("run", "quickstart", "--smoke", "--agents", "ucb1", "--part", f"{part}/2", "--out", f"part-{part}")

    assert "2 parts" in python("-m", "bandits", "merge", "part-*", "--out", "whole").stdout
