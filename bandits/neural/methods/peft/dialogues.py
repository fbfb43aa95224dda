"""Response selection in persona dialogues, as in ConvAI2: which of several replies was the speaker's.

A file has numbered lines, which begin with 1 in each dialogue: first what the speaker says of themselves, then turns.
A turn has what was said to them, their reply, and replies to choose from, with theirs among them:

    1 your persona: i like to sail.
    2 hello , how are you ?<tab>fine , i was at sea .<tab><tab>i sold it .|fine , i was at sea .|who is that ?

Speakers who say the same of themselves are one. The lines about themselves are not read: that is what is to be learnt.

References:
    [1] convai/conv_utils.py in https://github.com/jacob-block/peft-ml, the code of "Meta-Learning Adaptable Foundation
        Models", for the format, and for what is asked.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import torch
from torch import Tensor

from bandits.errors import BadParameter
from bandits.neural.methods.language.subjects import whole_text
from bandits.neural.noise import Noise

from .readers import Readers

__all__ = ["Replies", "draw_speakers", "questions", "speakers"]

_HELD_OUT = 4  # one in so many questions
_LEAST = 2 * _HELD_OUT  # questions to a speaker
_ASKED = 16  # of those that were held out


class Turn(NamedTuple):
    """The dialogue so far and the candidate replies, the correct one first."""

    before: str
    replies: list[str]


@dataclass(frozen=True)
class Replies:
    """T speakers, with questions of C replies each, the right one first.

    Attributes:
        learn: Of each speaker, (n, C, L).
        asked: Held-out ones, (T, N, C, L).
    """

    learn: list[Tensor]
    asked: Tensor

    def __len__(self) -> int:
        """How many speakers."""
        return len(self.learn)

    def draw(self) -> tuple[Tensor, Tensor]:
        """A question to each speaker: the replies (T, C, L), and which is right, (T, C)."""
        tokens = torch.stack([questions[int(torch.randint(len(questions), (1,)))] for questions in self.learn])
        right = torch.zeros(tokens.shape[:2], device=tokens.device)
        right[:, 0] = 1
        return tokens, right

    def known(self, readers: Readers) -> float:
        """Share of held-out questions where the right reply looks better than every other."""
        with torch.no_grad():
            scores = readers(self.asked.flatten(1, 2)).unflatten(1, self.asked.shape[1:3])
        return float((scores[..., 0] > scores[..., 1:].amax(-1)).double().mean())


def speakers(text: str) -> list[list[Turn]]:
    """The turns of each speaker in a file, those with the most turns first.

    Raises:
        BadParameter: There are none, or a line is none of such a file.
    """
    by_speaker: dict[tuple[str, ...], list[Turn]] = {}
    about: list[str] = []
    history: list[str] = []
    turns: list[Turn] = []
    for number, line in enumerate([*whole_text(text).splitlines(), "1"], start=1):  # as if another one began
        turn_number, _, rest = line.partition(" ")
        if turn_number == "1":
            by_speaker.setdefault(tuple(sorted(about)), []).extend(turns)
            about, history, turns = [], [], []
        if "\t" not in rest:
            about.append(rest)
            continue
        heard, reply, *_, choice = rest.split("\t")
        others = [candidate for candidate in choice.split("|") if candidate != reply]
        if not turn_number.isdigit() or len(others) in (0, len(choice.split("|"))):
            raise BadParameter(f"text: line {number} of {text} needs candidate replies that include the correct one")
        history.append(heard)
        turns.append(Turn(" ".join(history), [reply, *others]))
        history.append(reply)
    if not any(by_speaker.values()):
        raise BadParameter(
            f"text: {text} has no dialogues: give a folder with a file for each subject, or a file like ConvAI2"
        )
    return sorted(filter(None, by_speaker.values()), key=len, reverse=True)


def questions(text: str, tokenizer: Any, length: int, count: int) -> list[Tensor]:
    """Questions to the speakers with the most turns, (n, C, length) each, with the right reply first.

    Of each reply, and what was said before it, the last tokens are read. Turns with fewer tokens are left out.

    Args:
        text: File of dialogues.
        tokenizer: The model's tokenizer.
        length: Tokens that are read of each turn.
        count: Number of speakers.

    Raises:
        BadParameter: There are not so many with enough turns.
    """
    between = next((end for end in (tokenizer.sep_token_id, tokenizer.eos_token_id) if end is not None), None)

    def tokens(words: list[str]) -> list[list[int]]:
        ids: list[list[int]] = tokenizer(words, add_special_tokens=False, verbose=False)["input_ids"]
        return ids

    def asked(turn: Turn) -> list[list[int]]:
        before = tokens([turn.before])[0] + ([] if between is None else [between])
        return [(before + reply)[-length:] for reply in tokens([f" {reply}" for reply in turn.replies])]

    usable = []
    for turns in speakers(text):
        full = [rows for rows in map(asked, turns) if min(map(len, rows)) == length]
        if len(full) >= _LEAST:
            usable.append(torch.tensor(full))
        if len(usable) == count:
            return usable
    raise BadParameter(
        f"text: {len(usable)} speakers have {_LEAST} turns of {length} tokens, expected {count} of them: lower "
        "length, readers or new"
    )


def draw_speakers(noise: Noise, speakers: list[Tensor], groups: Sequence[tuple[int, int]]) -> list[Replies]:
    """Divide speakers by lot into groups of so many, each of whom has answered so many questions."""
    order, parts = iter(noise.permutation(len(speakers))[0].tolist()), []
    for count, answered in groups:
        own = [speakers[next(order)].to(noise.device) for _ in range(count)]
        held_out = min(_ASKED, *(len(turns) // _HELD_OUT for turns in own))
        asked = torch.stack([turns[-held_out:] for turns in own])  # the last: others of the same dialogue say the same
        parts.append(Replies([turns[: -(len(turns) // _HELD_OUT)][:answered] for turns in own], asked))
    return parts
