"""Execute docs/notebooks and store what their cells show: ``python docs/_scripts/make_notebooks.py``.

A notebook is JSON. What a cell shows is what it prints, and its last value as the value shows itself: that needs no
Jupyter, so the tests execute notebooks, too, and say when stored outputs are out of date.
"""

from __future__ import annotations

import ast
import base64
import contextlib
import io
import json
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

__all__ = ["NOTEBOOKS", "execute", "main"]

NOTEBOOKS = sorted((Path(__file__).parents[1] / "notebooks").glob("*.ipynb"))
SHOWN = {"text/html": "_repr_html_", "image/png": "_repr_png_"}


def execute(notebook: dict[str, Any]) -> Iterator[tuple[dict[str, Any], list[dict[str, Any]]]]:
    """Run the code cells in order, in the working directory, and yield each with its outputs."""
    namespace: dict[str, Any] = {"__name__": "__main__"}
    for number, cell in enumerate((c for c in notebook["cells"] if c["cell_type"] == "code"), start=1):
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            value = run("".join(cell["source"]), namespace)
        outputs: list[dict[str, Any]] = []
        if text := printed.getvalue():
            outputs.append({"name": "stdout", "output_type": "stream", "text": lines(text)})
        if value is not None:
            result = {"data": shown(value), "execution_count": number, "metadata": {}}
            outputs.append({**result, "output_type": "execute_result"})
        yield cell, outputs


def run(source: str, namespace: dict[str, Any]) -> Any:
    """Run the statements of a cell; the value of the last one if it is an expression."""
    tree = ast.parse(source)
    last = tree.body[-1]
    if not isinstance(last, ast.Expr):
        exec(compile(tree, "<cell>", "exec"), namespace)
        return None
    exec(compile(ast.Module(tree.body[:-1], []), "<cell>", "exec"), namespace)
    return eval(compile(ast.Expression(last.value), "<cell>", "eval"), namespace)


def shown(value: Any) -> dict[str, Any]:
    """A value in every form that it has for notebooks."""
    data: dict[str, Any] = {"text/plain": lines(repr(value))}
    for kind, method in SHOWN.items():
        if (form := getattr(value, method, lambda: None)()) is not None:
            data[kind] = base64.b64encode(form).decode() if isinstance(form, bytes) else lines(form)
    return data


def lines(text: str) -> list[str]:
    """Text as notebooks store it."""
    return text.splitlines(keepends=True)


def main() -> None:
    """Execute every notebook in an empty folder, and store the outputs."""
    for path in NOTEBOOKS:
        notebook = json.loads(path.read_text(encoding="utf-8"))
        with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
            for number, (cell, outputs) in enumerate(execute(notebook), start=1):
                cell |= {"outputs": outputs, "execution_count": number}
        path.write_text(json.dumps(notebook, indent=1, ensure_ascii=False) + os.linesep, encoding="utf-8")


if __name__ == "__main__":
    main()
