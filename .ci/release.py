"""Check, build and try a release: `make release`. Nothing is uploaded: the last lines are the commands that do it.

The wheel is installed in a fresh environment outside the checkout, with the newest versions of everything that it
needs, because that is what its users get.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT))
from hatch_build import repository  # noqa: E402 - it lies beside pyproject.toml

DIST = ROOT / "dist"
PLUGIN = """
from bandits import register_agent
from bandits.agents import UCB1

@register_agent("try_plugin")
class Mine(UCB1):
    pass
"""
TRIALS = [
    ["list"],
    ["run", "quickstart"],
    ["run", "quickstart", "--smoke", "--plugin", "mine.py", "--agents", "try_plugin"],
]


def main() -> None:
    """Stop at the first step that fails."""
    if missing := list(problems(ROOT)):
        sys.exit("\n".join(["not ready for a release:", *(f"- {line}" for line in missing)]))
    built = build()
    try_out(next(path for path in built if path.suffix == ".whl"))
    tag, files = f"v{version(ROOT)}", " ".join(str(path.relative_to(ROOT)) for path in built)
    print("\nReady. To publish it:")
    print(f"  git tag {tag} && git push origin {tag}")
    print(f"  pip install twine && twine upload {files}")


def problems(root: Path) -> Iterator[str]:
    """What has to be done before a release, a line each."""
    number = version(root)
    if changed := output("git", "status", "--porcelain", cwd=root):
        yield f"commit or remove what git does not know: {', '.join(line[3:] for line in changed.splitlines())}"
    if output("git", "tag", "--list", f"v{number}", cwd=root):
        yield f"v{number} is released: raise the version in bandits/system/version.py"
    dated = rf"^## {re.escape(number)} \(\d{{4}}-\d\d-\d\d\)"
    if not re.search(dated, (root / "CHANGELOG.md").read_text(), flags=re.M):
        yield f"CHANGELOG.md has no heading '## {number} (YYYY-MM-DD)': give the version its date"
    if f"\nversion: {number}\n" not in (root / "CITATION.cff").read_text():
        yield f"CITATION.cff has another version than {number}"
    if repository(root) is None:
        yield "git does not know where the code is published, and the package links there: git remote add origin ..."


def version(root: Path) -> str:
    """The version that the files have."""
    return (root / "bandits/system/version.py").read_text().partition("__version__ = ")[2].split('"')[1]


def build() -> list[Path]:
    """The sdist and the wheel made from it, which has to equal the wheel made from the checkout."""
    shutil.rmtree(DIST, ignore_errors=True)
    run(sys.executable, "-m", "build", "--outdir", DIST, ROOT)
    with tempfile.TemporaryDirectory() as folder:
        run(sys.executable, "-m", "build", "--wheel", "--outdir", folder, ROOT)
        (direct,) = Path(folder).iterdir()
        if direct.read_bytes() != (DIST / direct.name).read_bytes():
            sys.exit("the sdist builds another wheel than the checkout: see [tool.hatch.build] in pyproject.toml")
    return sorted(DIST.iterdir())


def try_out(wheel: Path) -> None:
    """Install a wheel where nothing else is, and use it."""
    with tempfile.TemporaryDirectory() as folder:
        run(sys.executable, "-m", "venv", "venv", cwd=folder)
        run("venv/bin/pip", "install", "--quiet", "--disable-pip-version-check", wheel, cwd=folder)
        (Path(folder) / "mine.py").write_text(PLUGIN)
        for arguments in TRIALS:
            run("venv/bin/bandits", *arguments, cwd=folder)


def run(*command: str | Path, cwd: str | Path = ROOT) -> None:
    """Show a command and run it; where it fails, so does the release."""
    print("==", *command, flush=True)
    if status := subprocess.run(command, cwd=cwd).returncode:
        sys.exit(f"this failed with status {status}: {' '.join(map(str, command))}")


def output(*command: str, cwd: Path) -> str:
    """What a command prints."""
    return subprocess.run(command, cwd=cwd, check=True, capture_output=True, text=True).stdout


if __name__ == "__main__":
    main()
