"""Every script of docs/examples/ runs without a warning, prints its results and draws a figure."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

SCRIPTS = sorted((Path(__file__).parents[2] / "docs" / "examples").glob("*.py"))
every_script = pytest.mark.parametrize("script", SCRIPTS, ids=lambda script: script.stem)


@pytest.mark.slow
@every_script
def test_an_example_runs_and_draws_a_figure(script, tmp_path):
    result = subprocess.run([sys.executable, script], cwd=tmp_path, capture_output=True, text=True, check=False)

    assert result.returncode == 0, result.stderr
    assert "warning" not in result.stderr.lower()
    assert "regret" in result.stdout
    assert [path for path in tmp_path.iterdir() if path.suffix in (".png", ".svg", ".pdf")]


@every_script
def test_an_example_uses_no_private_name_and_says_how_it_differs(script):
    text = script.read_text()
    assert not re.search(r"(?<!self)\._[a-z]|bandits\.simulation", text)
    assert "differ" in text.split('"""')[1].lower()
