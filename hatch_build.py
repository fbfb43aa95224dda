"""Build hooks for hatchling: the metadata for the package index, and the type stubs of the wheel.

The package index shows the README without the files that the README links to. So relative links and figures get the
URL of git's ``origin``, if that is on the web. The section "Install and run" uses pip instead of make.

`bandits.agents`, `bandits.environments` and `bandits.experiments` load their names lazily, so type checkers need stubs.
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

You need Python 3.14 or newer.

"""
SECTION = re.compile(r"^## Install and run\n.*?(?=^## )", flags=re.M | re.S)
LINKS = {
    "Repository": "",
    "Documentation": "/tree/HEAD/docs",
    "Changelog": "/blob/HEAD/CHANGELOG.md",
    "Issues": "/issues",
}
ORIGIN = re.compile(  # https://host/path, ssh://git@host/path or git@host:path; not a local folder
    r"(https://|ssh://|(?=[^/]+@))([^/@]+@)?(?P<host>[^/:@]+)(:\d+/|[:/])(?P<path>.+?)(\.git)?/?"
)
LINK = re.compile(r"(?P<figure>!?)\[(?P<text>[^]]*)\]\((?P<path>[^):]+)\)")  # a colon would make it an address
FOLDERS = ("agents", "environments", "experiments")


class TypesHook(BuildHookInterface[Any]):
    """Adds the stubs of the clone, with the paths that the folders have in a wheel."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Add the stubs to a wheel. An editable installation uses the stubs of the clone."""
        if version == "editable":
            return
        self._made = tempfile.TemporaryDirectory()
        for stub in Path(self.root, "bandits").glob("*.pyi"):
            made = Path(self._made.name, stub.name)
            made.write_text(stub.read_text(encoding="utf-8").replace("\nfrom ", "\nfrom bandits."), encoding="utf-8")
            name = f"{stub.stem}/__init__.pyi" if stub.stem in FOLDERS else stub.name
            build_data["force_include"][str(made)] = f"bandits/{name}"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        """Remove the temporary stubs after the wheel is built."""
        if version != "editable":
            self._made.cleanup()


class IndexHook(MetadataHookInterface):
    """Fills in the dynamic fields ``urls`` and ``readme``."""

    def update(self, metadata: dict[str, Any]) -> None:
        """Add the URLs and the README to the metadata. A build from an sdist keeps the URLs of the sdist."""
        if "urls" not in metadata and (address := repository(Path(self.root))):
            metadata["urls"] = {name: address + page for name, page in LINKS.items()}
        text = (Path(self.root) / "README.md").read_text(encoding="utf-8")
        text = standing_alone(text, metadata["name"], metadata.get("urls", {}).get("Repository"))
        metadata["readme"] = {"content-type": "text/markdown", "text": text}


def repository(root: Path) -> str | None:
    """Return the URL of a clone's origin, without credentials; None if the origin is not on the web."""
    try:
        asked = subprocess.run(
            ["git", "config", "--get", "remote.origin.url"], cwd=root, capture_output=True, text=True, check=False
        )
    except OSError:  # no git
        return None
    match = ORIGIN.fullmatch(asked.stdout.strip())
    return match and f"https://{match['host']}/{match['path']}"


def standing_alone(readme: str, name: str, repository: str | None) -> str:
    """Return the README for the package index. Without a URL, links become plain text, and figures are removed."""
    text, sections = SECTION.subn(lambda _: INSTALL.format(name=name), readme)
    if sections != 1:
        raise ValueError('README.md needs one section "## Install and run": the package index shows another one there')

    def absolute(link: re.Match[str]) -> str:
        if repository is None:
            return "" if link["figure"] else link["text"]
        view = "raw" if link["figure"] else "blob"
        return f"{link['figure']}[{link['text']}]({repository}/{view}/HEAD/{link['path']})"

    return LINK.sub(absolute, text)
