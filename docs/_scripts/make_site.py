"""Build the documentation site: `make docs`, or ``python docs/_scripts/make_site.py``.

The pages are those of docs/, as they are read beside the code. Made here is what only the site needs: the navigation,
from the headings and links of docs/README.md, a page for each agent, environment and example, and a page for each file
outside docs/ that a page links to.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import make_gallery
import make_reference
from entry_pages import KINDS, list_built_in, page_name
from latex2mathml.converter import convert
from make_reference import REFERENCE

from bandits.cli.catalogue import group_by_setting

DOCS = Path(__file__).resolve().parents[1]
ROOT = DOCS.parent
BUILD = ROOT / "build"
RENAMED_PAGES = {ROOT / "README.md": Path("README.md"), DOCS / "README.md": Path("contents.md")}  # the first is home
LINK = re.compile(r"\]\((?!\w+:|#)([^)#\s]+)")  # to a file: not to an address, nor within the page
# Code, which stays as it is, or a formula in GitHub's syntax. A price such as $5 is none: no formula ends in a space.
CODE_OR_FORMULA = re.compile(
    r"^```.*?^```|`[^`\n]*`|^\$\$\n(?P<block>.*?)\n\$\$$|\$(?P<inline>[^\s$][^$\n]*?)(?<! )\$(?!\d)", re.M | re.S
)
CODE_OR_TABLE = re.compile(r"^```.*?^```|(?P<table>(?:^\|[^\n]*\n)+)", re.M | re.S)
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
            "navigation.path",
            "navigation.prune",  # else every page would hold the links to all agents
            "navigation.sections",
            "navigation.tabs",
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
        "pymdownx": {"highlight": {"pygments_lang_class": True}, "superfences": {}},
    },
}


def main() -> int:
    """Write the reference and the gallery, and build the site; a link that leads nowhere ends it with an error."""
    make_reference.main()
    make_gallery.main()
    shutil.rmtree(BUILD / "pages", ignore_errors=True)
    write_pages()
    settings = SETTINGS | {"nav": [{"Home": ["README.md", {"Contents": "contents.md"}]}, *navigation()]}
    (BUILD / "zensical.toml").write_text(f"project = {toml(settings)}\n")
    command = [sys.executable, "-m", "zensical", "build", "--strict", "--clean", "--config-file", "zensical.toml"]
    return subprocess.run(command, cwd=BUILD).returncode


@cache
def generate_pages() -> dict[Path, str]:
    """Return the pages that only the site has, or has in another form, by their place in the repository."""
    pages = {REFERENCE / name: text for name, text in make_reference.pages().items()}
    pages |= {script: make_gallery.format_example(script) for script in make_gallery.SCRIPTS}
    return pages | {make_gallery.GALLERY: make_gallery.format_gallery(make_gallery.format_list)}


def is_page(file: Path) -> bool:
    """Return whether `markdown` can read a file."""
    return file.suffix in (".md", ".ipynb") or file in make_gallery.SCRIPTS


def write_pages() -> None:
    """Every file of docs/ but its code, and every file that one of the pages links to."""
    waiting = [path for path in DOCS.rglob("*") if path.is_file() and path.suffix not in (".py", ".pyc")]
    waiting += generate_pages().keys() - waiting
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
    if file in RENAMED_PAGES:
        return RENAMED_PAGES[file]
    if file.is_relative_to(DOCS):
        inside = file.relative_to(DOCS)
        return inside.with_suffix(".md") if file.suffix in (".ipynb", ".py") else inside
    inside = file.relative_to(ROOT)
    return Path("project", inside if inside.suffix == ".md" else f"{inside}.md")


def linked(file: Path) -> Iterator[Path]:
    """The files that a page links to."""
    if is_page(file):
        for target in LINK.findall(markdown(file)):
            yield (file.parent / target).resolve()


def markdown(file: Path) -> str:
    """Return a generated page, a Markdown file, or the text, code and outputs of a notebook."""
    if file in generate_pages():
        return generate_pages()[file]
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
    if not is_page(file):
        return f"{UNSEARCHED}# {file.relative_to(ROOT)}\n\n````python\n{file.read_text()}````\n"

    def moved(link: re.Match[str]) -> str:
        target = (file.parent / link[1]).resolve()
        if not target.is_file():  # code that looks like a link, or one that leads nowhere: the build says so
            return link[0]
        return f"]({os.path.relpath(page_path(target), page_path(file).parent)}"

    text = re.sub(r"`[^`\n]*`", lambda code: code[0].replace(r"\|", "|"), markdown(file))  # GitHub needs the "\"
    return link_names(LINK.sub(moved, text), page_path(file))


def link_names(text: str, page: Path) -> str:
    """Link the names of agents and environments to their pages, in table columns headed by that kind or "name".

    Other columns stay as they are, because a word such as `uniform` or `budget` is also a value or a parameter.
    """

    def link_cell(cell: str, heading: str) -> str:
        for name in set(re.findall(r"`(\w+)`", cell)) if "](" not in cell else ():
            targets = [REFERENCE / f"{kind}s/{name}.md" for kind in KINDS if re.search(f"{kind}|name", heading)]
            if target := next((target for target in targets if target in generate_pages()), None):
                cell = cell.replace(f"`{name}`", f"[`{name}`]({os.path.relpath(page_path(target), page.parent)})")
        return cell

    def link_table(found: re.Match[str]) -> str:
        if not found["table"]:
            return found[0]
        head, *rows = (line.split(" | ") for line in found["table"].splitlines())
        rows = [list(map(link_cell, row, head)) if len(row) == len(head) else row for row in rows]
        return "".join(" | ".join(row) + "\n" for row in (head, *rows))

    return CODE_OR_TABLE.sub(link_table, text)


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


def navigation() -> list[Any]:
    """Return the menu: the headings of docs/README.md, and below each the links that begin an item of a list."""
    return read_menu((DOCS / "README.md").read_text(), level=2)


def read_menu(text: str, level: int) -> list[Any]:
    """Return the pages that a part of the index lists, followed by its sections with headings of the given level."""
    opening, *sections = re.split(rf"^{'#' * level} (.*)\n", text, flags=re.M)
    menu: list[Any] = []
    for title, target in re.findall(r"^- \[(.+?)\]\(([^)#:]+)\)", opening, flags=re.M):
        menu += list_menu_items(title, (DOCS / target).resolve())

    for title, section in zip(sections[::2], sections[1::2], strict=True):
        if items := read_menu(section, level + 1):
            menu.append({title: items})
    return menu


def list_menu_items(title: str, file: Path) -> list[Any]:
    """Return the menu's item for a page, with the scripts of the gallery or the entries of a catalogue."""
    path = str(page_path(file))
    if file == make_gallery.GALLERY:
        scripts = [{card.title: str(page_path(script))} for script, card in make_gallery.SCRIPTS.items()]
        return [{title: path}, {"Scripts": scripts}]

    if file.parent == REFERENCE and (kind := file.stem.removesuffix("s")) in KINDS:
        settings = [
            {setting: [{entry.name: f"reference/{page_name(entry)}"} for entry in members]}
            for setting, members in group_by_setting(list_built_in(kind)).items()
        ]
        return [{title: [{f"All {kind}s": path}, *settings]}]
    return [{title: path}]


def toml(value: Any) -> str:
    """A value as it is written in TOML."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(key)} = {toml(inner)}" for key, inner in value.items()) + "}"
    return f"[{', '.join(map(toml, value))}]" if isinstance(value, list) else json.dumps(value)


if __name__ == "__main__":
    sys.exit(main())
