"""The README is short, commands explain themselves, and the gallery has its figures."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from bandits.cli import COMMANDS

ROOT = Path(__file__).parents[2]
README = (ROOT / "README.md").read_text()
GALLERY = (ROOT / "docs/gallery.md").read_text()


def test_the_readme_opens_with_its_two_commands():
    first = re.search(r"```sh\n(.*?)```", README, flags=re.S).group(1)
    assert re.findall(r"^make (\w+)", first, flags=re.M) == ["quickstart", "test"]


def test_the_readme_is_short():
    assert len(README) < 8_000


@pytest.mark.parametrize("command", COMMANDS)
def test_every_command_explains_itself_with_an_example(bandits, command):
    answer = bandits(command, "--help")
    assert answer.code == 0
    assert f"Example: bandits {command}" in " ".join(answer.out.split())


def test_the_gallery_has_small_figures_each_with_its_commands():
    figures = re.findall(r"^!\[[^]]+\]\((\S+)\)$", GALLERY, flags=re.M)
    commands = re.findall(r"```\w+\n(.*?)```", GALLERY, flags=re.S)
    assert figures
    for figure, command in zip(figures, commands, strict=True):
        assert f"docs/{figure}" in command.splitlines()[-1]
        assert 1000 < (ROOT / "docs" / figure).stat().st_size < 200_000


def test_every_figure_is_shown_on_a_page():
    pages = "".join(page.read_text() for page in (ROOT / "docs").glob("*.md"))
    assert [path.name for path in (ROOT / "docs/figures").iterdir() if f"(figures/{path.name})" not in pages] == []
