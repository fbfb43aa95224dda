"""Files of persona dialogues, as of ConvAI2: parsing, and clustering of dialogues by speaker.

A file has numbered lines, which begin with 1 in each dialogue: first the speaker's persona, then turns. A turn has
what was said to them, their reply, and candidate replies, with theirs among them:

    1 your persona: i like to sail.
    2 hello , how are you ?<tab>fine , i was at sea .<tab><tab>i sold it .|fine , i was at sea .|who is that ?

A dialogue shows only some lines of a persona, and different personas can have a line in common: see `identify`.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import NamedTuple

from scipy.cluster.hierarchy import DisjointSet

from bandits.errors import BadParameter
from bandits.neural.methods.language.subjects import whole_text

Persona = frozenset[str]

_SILENCE = "__SILENCE__"  # what is said to the one who begins
_OPENING = 4  # utterances that tell conversations apart


class Turn(NamedTuple):
    """The dialogue so far and the candidate replies, the correct one first."""

    before: str
    replies: list[str]


class Dialogue(NamedTuple):
    """One side of a conversation. ConvAI2 has both sides of each.

    Attributes:
        persona: The lines about the speaker.
        turns: The speaker's turns.
        opening: The first utterances, which are the same from both sides.
        begins: Whether the first of them is the speaker's.
    """

    persona: Persona
    turns: list[Turn]
    opening: tuple[str, ...]
    begins: bool


class Speakers(NamedTuple):
    """The dialogues of each speaker, those with the most turns first, and the number of dialogues of unknown ones."""

    dialogues: list[list[Dialogue]]
    unknown: int


def read_speakers(text: str) -> Speakers:
    """Read a file of dialogues, and group them by speaker.

    Raises:
        BadParameter: There are no dialogues with a persona, or a line is none of such a file.
    """
    return _grouped(whole_text(text), text)


def identify(personas: Iterable[Persona]) -> dict[Persona, Persona]:
    """Map each set of persona lines to all lines of its speaker. Sets that fit several speakers are left out.

    Sets with three lines in common, or two of three, are one speaker. Any other set belongs to the only speaker who
    has all its lines, or is a speaker of its own if there is none. So one common line never joins two speakers.
    """
    ordered = sorted(set(personas) - {Persona()}, key=lambda lines: (-len(lines), sorted(lines)))
    same = DisjointSet(ordered)
    having: dict[str, list[Persona]] = defaultdict(list)
    for lines in ordered:
        for other, common in Counter(other for line in lines for other in having[line]).items():
            if common >= (2 if len(lines) == len(other) == 3 else 3):
                same.merge(lines, other)
        for line in lines:
            having[line].append(lines)
    whole = {lines: Persona().union(*group) for group in same.subsets() for lines in group}
    speaker: dict[Persona, Persona] = {}
    for lines in sorted(ordered, key=lambda lines: -len(whole[lines])):  # a speaker is known before parts of them
        near = {speaker[other] for line in lines for other in having[line] if other in speaker}
        fitting = [one for one in near if whole[lines] <= one] or [whole[lines]]
        if len(fitting) == 1:
            speaker[lines] = fitting[0]
    return speaker


@lru_cache(maxsize=1)  # every replication asks
def _grouped(content: str, path: str) -> Speakers:
    dialogues = [dialogue for dialogue in _dialogues(content, path) if dialogue.turns]
    if not dialogues:
        raise BadParameter(
            f"text: {path} has no dialogues: give a folder with a file for each subject, or a file like ConvAI2"
        )
    speaker = identify(dialogue.persona for dialogue in dialogues)
    if not speaker:
        raise BadParameter(
            f"text: {path} has no lines 'your persona: ...', which tell speakers apart: give a file such as "
            "train_self_original.txt"
        )
    by_speaker: dict[Persona | None, list[Dialogue]] = defaultdict(list)
    for dialogue in dialogues:
        by_speaker[speaker.get(dialogue.persona)].append(dialogue)
    unknown = len(by_speaker.pop(None, []))
    return Speakers(sorted(by_speaker.values(), key=lambda own: -sum(len(one.turns) for one in own)), unknown)


def _dialogues(content: str, path: str) -> Iterator[Dialogue]:
    about: set[str] = set()
    history: list[str] = []
    turns: list[Turn] = []
    for number, line in enumerate([*content.split("\n"), "1"], start=1):  # as if another one began
        turn_number, _, rest = line.partition(" ")
        if turn_number == "1":
            yield Dialogue(Persona(about), turns, tuple(history[:_OPENING]), len(history) % 2 == 1)
            about = set()
            history = []
            turns = []
        if "\t" not in rest:
            if rest.strip() and not rest.startswith("partner's persona:"):
                about.add(" ".join(rest.lower().rstrip(". ").split()))
            continue
        heard, reply, *more = rest.split("\t")
        candidates = more[-1].split("|") if more else []
        others = [candidate for candidate in candidates if candidate != reply]
        if not turn_number.isdigit() or len(others) in (0, len(candidates)):
            raise BadParameter(f"text: line {number} of {path} needs candidate replies that include the correct one")
        if history or heard != _SILENCE:
            history.append(heard)
        turns.append(Turn(" ".join(history), [reply, *others]))
        history.append(reply)
