"""Aliases for the flags of earlier releases: hidden from the help, and translated before parsing."""

from __future__ import annotations

from typing import Any

from .repeated_options import CheckedCommand

OLD_FLAGS = {  # (command, old flag) -> (current flag, prefix for the value)
    ("run", "--only"): ("--agents", ""),
    ("run", "--agent"): ("--agents", "+"),
    ("tune", "--only"): ("--agents", ""),
    ("show", "--by"): ("--for-each", ""),
    ("compare", "--against"): ("--reference", ""),
    ("plot", "--log"): ("--log-axes", ""),
    ("choose", "--every"): ("--batch-every", ""),
    ("choose", "--late"): ("--mean-delay", ""),
    ("abtest", "--late"): ("--delay-days", ""),
    ("abtest", "--visitors"): ("--daily-visitors", ""),
    ("bound", "--kind"): ("--program", ""),
}


class Command(CheckedCommand):
    """A command that takes `OLD_FLAGS`, too."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Translate ``--old VALUE`` and ``--old=VALUE``, then read all options."""
        words = iter(args)
        translated = []
        for word in words:
            flag, equals, value = word.partition("=")
            if (self.name, flag) not in OLD_FLAGS:
                translated.append(word)
                continue
            new_flag, prefix = OLD_FLAGS[str(self.name), flag]
            translated.append(new_flag)
            argument = value if equals else next(words, None)
            if argument is not None:
                translated.append(prefix + argument)
        return super().parse_args(ctx, translated)
