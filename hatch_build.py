"""What is made whenever the package is built: what the package index shows, and what type checkers read.

The index shows links to the repository, and the README.

The repository is the one that this checkout came from: git's ``origin``, where that is on the web. The index shows one
page and no files beside it. So relative links and figures get the address of the repository, and "Install and run"
begins with pip instead of make.

`bandits.agents` and its like find their files as they are imported, which no type checker does: a stub names them.
"""

from __future__ import annotations

import re
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface

INSTALL = """## Install and run

```sh
pip install {name}
bandits run tour --report    # plays the three core settings, prints their tables and writes a report
```

You need Python 3.11 or newer.

"""
SECTION = re.compile(r"^## Install and run\n.*?(?=^## )", flags=re.M | re.S)
LINKS = {
    "Repository": "",
    "Documentation": "/tree/HEAD/docs",
    "Changelog": "/blob/HEAD/CHANGELOG.md",
    "Issues": "/issues",
}
ORIGIN = re.compile(  # https://host/path, ssh://git@host/path or git@host:path; a folder is none of them
    r"(https://|ssh://|(?=[^/]+@))([^/@]+@)?(?P<host>[^/:@]+)(:\d+/|[:/])(?P<path>.+?)(\.git)?/?"
)
LINK = re.compile(r"(?P<figure>!?)\[(?P<text>[^]]*)\]\((?P<path>[^):]+)\)")  # a colon would make it an address
FOLDERS = ("agents", "environments", "experiments")


class TypesHook(BuildHookInterface[Any]):
    """Adds the stubs of the clone, with the paths that the folders have in a wheel."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Called by hatchling before it packs a wheel; an editable installation has the folders of the checkout."""
        if version == "editable":
            return
        self._made = tempfile.TemporaryDirectory()
        for stub in Path(self.root, "bandits").glob("*.pyi"):
            made = Path(self._made.name, stub.name)
            made.write_text(stub.read_text(encoding="utf-8").replace("\nfrom ", "\nfrom bandits."), encoding="utf-8")
            name = f"{stub.stem}/__init__.pyi" if stub.stem in FOLDERS else stub.name
            build_data["force_include"][str(made)] = f"bandits/{name}"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        """Called when it is packed."""
        if version != "editable":
            self._made.cleanup()


class IndexHook(MetadataHookInterface):
    """Fills in the dynamic fields ``urls`` and ``readme``."""

    def update(self, metadata: dict[str, Any]) -> None:
        """Called by hatchling with the table [project] of pyproject.toml, and for an sdist with what that says."""
        if "urls" not in metadata and (address := repository(Path(self.root))):
            metadata["urls"] = {name: address + page for name, page in LINKS.items()}
        text = (Path(self.root) / "README.md").read_text(encoding="utf-8")
        text = standing_alone(text, metadata["name"], metadata.get("urls", {}).get("Repository"))
        metadata["readme"] = {"content-type": "text/markdown", "text": text}


def repository(root: Path) -> str | None:
    """Address of the repository that a checkout came from, without name and password; None if it is not on the web."""
    try:
        asked = subprocess.run(
            ["git", "config", "--get", "remote.origin.url"], cwd=root, capture_output=True, text=True, check=False
        )
    except OSError:  # no git
        return None
    match = ORIGIN.fullmatch(asked.stdout.strip())
    return match and f"https://{match['host']}/{match['path']}"


def standing_alone(readme: str, name: str, repository: str | None) -> str:
    """The README without a checkout around it; without an address, links become plain text and figures go."""
    text, sections = SECTION.subn(lambda _: INSTALL.format(name=name), readme)
    if sections != 1:
        raise ValueError('README.md needs one section "## Install and run": the package index shows another one there')

    def absolute(link: re.Match[str]) -> str:
        if repository is None:
            return "" if link["figure"] else link["text"]
        view = "raw" if link["figure"] else "blob"
        return f"{link['figure']}[{link['text']}]({repository}/{view}/HEAD/{link['path']})"

    return LINK.sub(absolute, text)
