"""Redraw the figures of guides: ``python docs/_scripts/make_figures.py docs/tutorial.md [PAGE ...]``.

A page's snippets run at full size in an empty folder. A figure that they save there replaces the figure of the same
name in docs/figures/, if the page shows that figure.
"""

from __future__ import annotations

import argparse
import contextlib
import shutil
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests" / "helpers"))

import snippets  # type: ignore[import-not-found]  # found through the path above


def redraw_figures(page: Path) -> None:
    """Run the snippets of a page, and collect the figures that the page shows."""
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), snippets.as_a_new_process():
        sys.path.insert(0, folder)
        for _, printed in snippets.Reader(page, Path(folder), smaller={}).follow():
            print(printed, end="")

        for drawn, shown in snippets.pair_figures(page, Path(folder)):
            shutil.copy(drawn, shown)
            print(f"wrote {shown.relative_to(snippets.ROOT)}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pages", nargs="+", type=Path, help="Markdown files")
    for path in parser.parse_args().pages:
        redraw_figures(path.resolve())
