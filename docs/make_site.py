"""Build the documentation site: `make docs`, or ``python docs/make_site.py``.

The pages are those of docs/, as they are read beside the code. Made here is what only the site needs: the navigation,
from the headings and links of docs/README.md, and a page for each file outside docs/ that a page links to.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import make_reference
from latex2mathml.converter import convert

DOCS = Path(__file__).resolve().parent
ROOT = DOCS.parent
BUILD = ROOT / "build"
LINK = re.compile(r"\]\((?!\w+:|#)([^)#\s]+)")  # to a file: not to an address, nor within the page
# Code, which stays as it is, or a formula in GitHub's syntax. A price such as $5 is none: no formula ends in a space.
CODE_OR_FORMULA = re.compile(
    r"^```.*?^```|`[^`\n]*`|^\$\$\n(?P<block>.*?)\n\$\$$|\$(?P<inline>[^\s$][^$\n]*?)(?<! )\$(?!\d)", re.M | re.S
)
UNSEARCHED = "---\nsearch:\n  exclude: true\n---\n\n"  # at the top of a page

SETTINGS: dict[str, Any] = {  # of Zensical: https://zensical.org/docs/setup/basics/
    "site_name": "bandits",
    "site_description": "A fast, reproducible simulation engine for bandits and sequential decisions",
    "docs_dir": "pages",
    "use_directory_urls": False,  # the site can be opened from disk
    "extra_css": ["site.css"],
    "theme": {
        "font": False,  # else readers would fetch fonts from elsewhere
        "features": [
            "content.code.copy",
            "navigation.footer",
            "navigation.indexes",
            "navigation.sections",
            "navigation.top",
        ],
        "palette": [
            {"media": "(prefers-color-scheme: light)", "scheme": "default"},
            {"media": "(prefers-color-scheme: dark)", "scheme": "slate"},
        ],
    },
    "markdown_extensions": {
        "tables": {},
        "toc": {"permalink": True, "slugify": {"object": "pymdownx.slugs.slugify", "kwds": {"case": "lower"}}},
        "pymdownx": {"highlight": {}, "superfences": {}},
    },
}


def main() -> int:
    """Write the reference and build the site; a link that leads nowhere ends it with an error."""
    make_reference.main()
    shutil.rmtree(BUILD / "pages", ignore_errors=True)
    write_pages()
    settings = SETTINGS | {"nav": ["README.md", *navigation(DOCS / "README.md")]}
    (BUILD / "zensical.toml").write_text(f"project = {toml(settings)}\n")
    command = [sys.executable, "-m", "zensical", "build", "--strict", "--clean", "--config-file", "zensical.toml"]
    return subprocess.run(command, cwd=BUILD).returncode


def write_pages() -> None:
    """Every file of docs/ but its code, and every file that one of the pages links to."""
    waiting = [path for path in DOCS.rglob("*") if path.is_file() and path.suffix not in (".py", ".pyc")]
    reached = set(waiting)
    while waiting:
        file = waiting.pop()
        page = BUILD / "pages" / page_path(file)
        page.parent.mkdir(parents=True, exist_ok=True)
        if page.suffix != ".md":
            shutil.copy(file, page)
            continue
        text = text_of(file)
        page.write_text(typeset_formulas(text) if file.suffix == ".md" else text)
        new = {target for target in linked(file) if target.is_file()} - reached
        reached |= new
        waiting += new


def page_path(file: Path) -> Path:
    """Where a file of the repository lies among the pages of the site."""
    if file.is_relative_to(DOCS):
        inside = file.relative_to(DOCS)
        return inside.with_suffix(".md") if file.suffix == ".ipynb" else inside
    inside = file.relative_to(ROOT)
    return Path("project", inside if inside.suffix == ".md" else f"{inside}.md")


def linked(file: Path) -> Iterator[Path]:
    """The files that a page links to."""
    if file.suffix in (".md", ".ipynb"):
        for target in LINK.findall(markdown(file)):
            yield (file.parent / target).resolve()


def markdown(file: Path) -> str:
    """A page as it is read beside the code, but the full reference; of a notebook, its text, code and outputs."""
    if file.parent == make_reference.REFERENCE and file.name in make_reference.pages():
        return make_reference.pages()[file.name]
    if file.suffix == ".md":
        return file.read_text()
    blocks = []
    for cell in json.loads(file.read_text())["cells"]:
        text = "".join(cell["source"])
        blocks.append(text if cell["cell_type"] == "markdown" else f"```python\n{text}\n```")
        blocks += map(shown, cell.get("outputs", ()))
    return "\n\n".join(blocks) + "\n"


def shown(output: dict[str, Any]) -> str:
    """What a notebook's cell printed, or the figure or table that it ended with."""
    data = {kind: "".join(text) for kind, text in output.get("data", {"text/plain": output.get("text", "")}).items()}
    if "image/png" in data:
        return f'<img alt="" src="data:image/png;base64,{data["image/png"].strip()}">'
    return data.get("text/html") or f"```text\n{data['text/plain']}\n```"


def text_of(file: Path) -> str:
    """A page with its links as the site needs them; of code, a page that shows it."""
    if file.suffix not in (".md", ".ipynb"):
        return f"{UNSEARCHED}# {file.relative_to(ROOT)}\n\n````python\n{file.read_text()}````\n"

    def moved(link: re.Match[str]) -> str:
        target = (file.parent / link[1]).resolve()
        if not target.is_file():  # code that looks like a link, or one that leads nowhere: the build says so
            return link[0]
        return f"]({os.path.relpath(page_path(target), page_path(file).parent)}"

    text = re.sub(r"`[^`\n]*`", lambda code: code[0].replace(r"\|", "|"), markdown(file))  # GitHub needs the "\"
    return LINK.sub(moved, text)


def typeset_formulas(text: str) -> str:
    """Replace LaTeX formulas by MathML, which browsers typeset without a script or a font from elsewhere."""

    def typeset(found: re.Match[str]) -> str:
        if found["block"]:
            html = f"<div>{convert(found['block'], display='block')}</div>"
        elif found["inline"]:  # without the span, a formula at the start of a line would begin a block of HTML
            html = f"<span>{convert(found['inline'])}</span>"
        else:
            return found[0]
        return html.replace("<mi>ln</mi>", '<mo lspace="0.1em" rspace="0.17em">ln</mo>')  # else ln T reads lnT

    return CODE_OR_FORMULA.sub(typeset, text)


def navigation(page: Path) -> list[Any]:
    """Sections of a page that lists others: its headings, and below each the links that begin a line of a list."""
    _, *sections = re.split(r"^## (.*)\n", page.read_text(), flags=re.M)
    return [{title: entries(page, text)} for title, text in zip(sections[::2], sections[1::2], strict=True)]


def entries(page: Path, text: str) -> list[Any]:
    """Title and path of each page that a list names; of one that only lists others, these."""
    menu: list[Any] = []
    for title, target in re.findall(r"^- \[(.+?)\]\((.+?)\)", text, flags=re.M):
        file = (page.parent / target).resolve()
        if file.name == "README.md":
            menu += [str(page_path(file)), *entries(file, file.read_text())]
        else:
            menu.append({title: str(page_path(file))})
    return menu


def toml(value: Any) -> str:
    """A value as it is written in TOML."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(key)} = {toml(inner)}" for key, inner in value.items()) + "}"
    return f"[{', '.join(map(toml, value))}]" if isinstance(value, list) else json.dumps(value)


if __name__ == "__main__":
    sys.exit(main())
