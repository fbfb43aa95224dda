"""Installation commands for missing extras, for a checkout or an installed package."""

from __future__ import annotations

import shlex
from pathlib import Path

__all__ = ["DISTRIBUTION", "install_command"]

DISTRIBUTION = "bandits-engine"  # what pip calls us; "bandits" on the package index is somebody else's


def install_command(extra: str) -> str:
    """The command that installs an extra of ours, such as ``pip install 'bandits-engine[neural]'``.

    In a checkout it names the checkout's folder, so that it works wherever it is pasted.
    """
    root = Path(__file__).resolve().parents[2]
    if (root / "pyproject.toml").is_file():
        return f"pip install -e {shlex.quote(f'{root}[{extra}]')}"
    return f"pip install {shlex.quote(f'{DISTRIBUTION}[{extra}]')}"
