"""The notebooks in docs/ run from top to bottom, and reproduce the stored outputs."""

from __future__ import annotations

import json
import re

import make_notebooks
import pytest
import snippets

pytestmark = pytest.mark.slow

every_notebook = pytest.mark.parametrize("path", make_notebooks.NOTEBOOKS, ids=lambda path: path.stem)


@every_notebook
def test_notebook_reproduces_the_stored_outputs(path, tmp_path, monkeypatch):
    """On failure, run ``python docs/_scripts/make_notebooks.py`` and commit the result."""
    monkeypatch.chdir(tmp_path)

    for cell, outputs in make_notebooks.execute(json.loads(path.read_text())):
        shown_types = [list(output.get("data", ())) for output in outputs]
        stored_types = [list(output.get("data", ())) for output in cell["outputs"]]
        assert shown_types == stored_types
        for stored, shown in zip(cell["outputs"], outputs, strict=True):
            assert snippets.matches(extract_text(stored), extract_text(shown)), extract_text(shown)


def extract_text(output: dict) -> str:
    """Return the plain text of an output; images may differ by a pixel between machines."""
    return "".join(output.get("text") or output["data"]["text/plain"])


@every_notebook
def test_notebook_is_small_and_has_no_dead_link(path):
    assert path.stat().st_size < 100_000

    cells = json.loads(path.read_text())["cells"]
    text = "\n".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "markdown")
    for target in re.findall(r"\]\(([^)\s#]+)", text):
        assert "://" in target or (path.parent / target).exists(), target
