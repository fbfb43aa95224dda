"""Seeded damage to the bytes of a file, for the tests of parsers."""

from __future__ import annotations

import random
import re
from collections.abc import Iterator

ODD_WORDS = (b"", b"0", b"-1", b"inf", b"nan", b"1e999", b"9" * 5000, b"x" * 5000, b"2020-01-31", b"\xc2\xb2", b"[]")
LONGEST_MESSAGE = 700  # characters


def mutate(content: bytes, count: int, seed: int = 0) -> Iterator[bytes]:
    """Yield copies that are cut off, lack or repeat a line, or have another byte or word."""
    rng = random.Random(seed)
    lines = content.splitlines(keepends=True)
    words = list(re.finditer(rb"[\w.]+", content))
    for _ in range(count):
        position = rng.randrange(len(content))
        line = rng.randrange(len(lines))
        word = rng.choice(words)
        with_odd_word = content[: word.start()] + rng.choice(ODD_WORDS) + content[word.end() :]
        yield rng.choice(
            [
                content[:position],
                content[:position] + rng.choice([b"\0", b"\xff", b"\n", b'"', b",", b" "]) + content[position + 1 :],
                b"".join(lines[:line] + lines[line + 1 :]),
                b"".join(lines[: line + 1] + lines[line:]),
                with_odd_word,
                with_odd_word,
            ]
        )
