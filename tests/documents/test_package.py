"""The package that users install: complete, with a README that needs no checkout, and checked before a release."""

from __future__ import annotations

import importlib.util
import re
import subprocess
import tomllib
from pathlib import Path

import pytest
from hatchling.builders.wheel import WheelBuilder

ROOT = Path(__file__).parents[2]
FOLDERS = ("bandits", "agents", "environments", "experiments")
SHORT = (
    "# x\n\n![Curve](docs/a.svg)\n\n## Install and run\n\nmake\n\n## More\n\n[Page](docs/b.md), [site](https://x.org)\n"
)


def module_of(path):
    spec = importlib.util.spec_from_file_location(Path(path).stem, ROOT / path)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def test_the_wheel_has_every_file_of_the_package():
    packed = {file.relative_path for file in WheelBuilder(str(ROOT)).recurse_included_files()}
    files = [path for folder in FOLDERS for path in (ROOT / folder).rglob("*") if path.is_file()]
    here = {str(path.relative_to(ROOT)) for path in files if path.suffix != ".pyc"}
    for_type_checkers = {f"bandits/{folder}.pyi" for folder in FOLDERS[1:]}  # of no use in the wheel
    assert packed == here - for_type_checkers


@pytest.mark.parametrize("folder", FOLDERS[1:])
def test_type_checkers_find_every_name_that_python_finds(folder):
    """The wheel has a stub for each folder: `export_folder` works only when it runs."""
    lines = module_of("hatch_build.py").stub(ROOT / folder).splitlines()
    modules = [re.fullmatch(r"from (\.[\w.]+) import \*", line)[1] for line in lines]
    names = {name for module in modules for name in importlib.import_module(f"bandits.{folder}{module}").__all__}
    assert names == set(importlib.import_module(f"bandits.{folder}").__all__)


def test_links_and_figures_of_the_readme_lead_to_the_repository_from_the_package_index():
    shown = module_of("hatch_build.py").standing_alone(SHORT, "bandits-engine", "https://example.org/bandits")
    assert "![Curve](https://example.org/bandits/raw/HEAD/docs/a.svg)" in shown
    assert "[Page](https://example.org/bandits/blob/HEAD/docs/b.md), [site](https://x.org)" in shown
    assert "pip install bandits-engine\n" in shown
    assert "make" not in shown


def test_without_a_repository_the_readme_of_the_package_has_no_dead_link():
    readme = (ROOT / "README.md").read_text()
    shown = module_of("hatch_build.py").standing_alone(readme, "bandits-engine", None)
    assert "](docs/" in readme
    assert "](docs/" not in shown


@pytest.mark.parametrize(
    ("origin", "address"),
    [
        ("https://github.com/me/bandits.git", "https://github.com/me/bandits"),
        ("https://me:secret@github.com/me/bandits", "https://github.com/me/bandits"),
        ("git@github.com:me/bandits.git", "https://github.com/me/bandits"),
        ("ssh://git@gitlab.com:22/us/them/bandits.git", "https://gitlab.com/us/them/bandits"),
        ("/home/me/bandits", None),
        ("../bandits", None),
    ],
)
def test_the_package_links_to_the_repository_that_its_checkout_came_from(released, origin, address):
    git(released, "remote", "set-url", "origin", origin)
    assert module_of("hatch_build.py").repository(released) == address


@pytest.fixture
def released(tmp_path):
    """A clean repository in which everything is ready for version 1.2.3."""
    for name, text in {
        "bandits/version.py": '__version__ = "1.2.3"\n',
        "CHANGELOG.md": "# Changelog\n\n## 1.2.3 (2026-01-31)\n",
        "CITATION.cff": "title: x\nversion: 1.2.3\nlicense: MIT\n",
    }.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    git(tmp_path, "init", "--quiet")
    git(tmp_path, "remote", "add", "origin", "https://example.org/x/bandits")
    commit(tmp_path)
    return tmp_path


def git(root, *arguments):
    subprocess.run(["git", "-c", "user.name=x", "-c", "user.email=x@example.org", *arguments], cwd=root, check=True)


def commit(root):
    git(root, "add", ".")
    git(root, "commit", "--quiet", "--message", "x")


def test_a_release_says_everything_that_is_missing_at_once(released):
    problems = module_of(".ci/release.py").problems
    assert list(problems(released)) == []
    (released / "bandits/version.py").write_text('__version__ = "1.3.0"\n')
    git(released, "remote", "remove", "origin")
    found = "\n".join(problems(released))
    for said in ("bandits/version.py", "CHANGELOG.md", "CITATION.cff", "git remote add origin"):
        assert said in found


def test_a_version_is_released_once(released):
    git(released, "tag", "v1.2.3")
    assert list(module_of(".ci/release.py").problems(released)) == [
        "v1.2.3 is released: raise the version in bandits/version.py"
    ]


def test_the_citation_has_the_version_of_the_package():
    version = module_of(".ci/release.py").version(ROOT)
    assert f"\nversion: {version}\n" in (ROOT / "CITATION.cff").read_text()
    assert "version" in tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dynamic"]


def test_a_release_writes_the_address_of_the_repository_into_the_pages(released):
    (released / "README.md").write_text("pip install git+ADDRESS\n")
    fill_address = module_of(".ci/release.py").fill_address
    assert fill_address(released) == [released / "README.md"]
    assert (released / "README.md").read_text() == "pip install git+https://example.org/x/bandits\n"
    assert fill_address(released) == []
