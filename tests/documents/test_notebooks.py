"""The notebooks in docs/ run from top to bottom, and show what they store."""

from __future__ import annotations

import json
import re

import make_notebooks
import pytest
import snippets

pytestmark = pytest.mark.slow

every_notebook = pytest.mark.parametrize("path", make_notebooks.NOTEBOOKS, ids=lambda path: path.stem)


@every_notebook
def test_a_notebook_runs_and_shows_what_it_stores(path, tmp_path, monkeypatch):
    """Else: ``python docs/make_notebooks.py``, and commit what it writes."""
    monkeypatch.chdir(tmp_path)
    for cell, outputs in make_notebooks.execute(json.loads(path.read_text())):
        assert [list(output.get("data", ())) for output in outputs] == [
            list(o.get("data", ())) for o in cell["outputs"]
        ]
        for stored, shown in zip(cell["outputs"], outputs, strict=True):
            assert snippets.matches(text_of(stored), text_of(shown)), text_of(shown)


def text_of(output: dict) -> str:
    """What an output says as plain text; pictures may differ in a pixel from machine to machine."""
    return "".join(output.get("text") or output["data"]["text/plain"])


@every_notebook
def test_a_notebook_is_small_and_its_links_lead_somewhere(path):
    assert path.stat().st_size < 100_000
    text = "\n".join(
        "".join(c["source"]) for c in json.loads(path.read_text())["cells"] if c["cell_type"] == "markdown"
    )
    for target in re.findall(r"\]\(([^)\s#]+)", text):
        assert "://" in target or (path.parent / target).exists(), target
