"""A command as an objective function: hyperparameters fill its placeholders, and its output gives the value."""

from __future__ import annotations

import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from ...errors import BadParameter, did_you_mean

__all__ = ["Command"]

NUMBER = r"[-+]?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?|nan|inf"
PLACEHOLDER = re.compile(r"\{(\w+)\}")


@dataclass(frozen=True)
class Command:
    """A command with placeholders such as ``{lr}`` for hyperparameters. It runs without a shell.

    Attributes:
        text: The command.
        metric: Name before the number that counts, as in ``loss: 0.31``; None takes the last number of the last line.
    """

    text: str
    metric: str | None = None

    @property
    def settings(self) -> set[str]:
        """Names of its placeholders."""
        return set(PLACEHOLDER.findall(self.text))

    def check(self, names: Iterable[str]) -> None:
        """Raise `BadParameter` for a placeholder without a setting, or a setting without a placeholder."""
        known = {*names}
        if missing := sorted(self.settings - known - {"seed"}):
            raise BadParameter(f"the placeholder {{{missing[0]}}} has no range: add --sweep {missing[0]}=LOW..HIGH")
        if unused := sorted(known - self.settings):
            hint = did_you_mean(unused[0], self.settings)
            raise BadParameter(
                f"the command has no placeholder {{{unused[0]}}} for the hyperparameter of that name.{hint}"
            )

    def __call__(self, **settings: Any) -> float:
        """Run it and return the number; raise `RuntimeError` if it fails or prints none."""
        words = [PLACEHOLDER.sub(lambda match: str(settings[match[1]]), word) for word in shlex.split(self.text)]
        if words[0] == "python" and shutil.which("python") is None:  # some systems call it python3
            words[0] = sys.executable
        done = subprocess.run(words, capture_output=True, text=True, errors="replace", check=False)
        if done.returncode:
            last = (done.stderr.strip() or done.stdout.strip() or "it printed nothing").splitlines()[-1]
            raise RuntimeError(f"exit status {done.returncode}: {last}")
        return self.value_in(done.stdout)

    def value_in(self, printed: str) -> float:
        """The number that counts in what the command printed; raise `RuntimeError` if there is none."""
        if self.metric is not None:
            name = rf"(?<![\w-]){re.escape(self.metric)}[\"']?\s*[:=]?\s*({NUMBER})"
            if numbers := re.findall(name, printed):
                return float(numbers[-1])
            raise RuntimeError(f"it printed no number after '{self.metric}'")
        last = (printed.strip().splitlines() or [""])[-1]
        if numbers := re.findall(rf"(?<![\w.])(?:{NUMBER})(?![\w.])", last):
            return float(numbers[-1])
        raise RuntimeError(f"no number in the last line that it printed: {last!r:.80}")
