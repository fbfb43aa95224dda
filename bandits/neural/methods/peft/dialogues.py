"""Response selection in persona dialogues, as in ConvAI2: which of several replies was the speaker's.

Each speaker is one task; `personas` has the format of the file. The model does not read the persona: that is what is
to be learnt. It reads a candidate reply after as much of the most recent context as fits.

References:
    [1] convai/conv_utils.py in https://github.com/jacob-block/peft-ml, the code of "Meta-Learning Adaptable Foundation
        Models", for the format, and for what is asked.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import torch
from torch import Tensor

from bandits.errors import BadParameter
from bandits.neural.methods.language.encoders import PADDING
from bandits.neural.noise import Noise

from .personas import Turn, read_speakers
from .readers import Readers

_HELD_OUT = 4  # one in so many questions
_LEAST = 2 * _HELD_OUT  # questions to a speaker
_ASKED = 16  # of those that were held out


class Questions(NamedTuple):
    """Questions to each speaker, (n, C, length), and a line on what was shortened or left out; empty if nothing was."""

    tokens: list[Tensor]
    note: str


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
        """The number of speakers."""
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
            scores = torch.stack([readers(turn) for turn in self.asked.unbind(1)], 1)
        return float((scores[..., 0] > scores[..., 1:].amax(-1)).double().mean())


def speakers(text: str) -> list[list[Turn]]:
    """The turns of each speaker in a file, those with the most turns first.

    Raises:
        BadParameter: There are none, or a line is none of such a file.
    """
    return [[turn for dialogue in own for turn in dialogue.turns] for own in read_speakers(text).dialogues]


def questions(text: str, tokenizer: Any, length: int, count: int) -> list[Tensor]:
    """The tokens of `read_questions`."""
    return read_questions(text, tokenizer, length, count).tokens


def read_questions(text: str, tokenizer: Any, length: int, count: int) -> Questions:
    """Questions to the speakers with the most turns, with the right reply first.

    Long turns lose their oldest context; short ones end with `PADDING`. Of a conversation between two of the speakers,
    only one side is taken: its context holds the answers to the other.

    Args:
        text: File of dialogues.
        tokenizer: The model's tokenizer.
        length: Tokens that are read of each turn, at most.
        count: Number of speakers.

    Raises:
        BadParameter: There are not so many with enough turns.
    """
    dialogues, unknown = read_speakers(text)
    sizes = Counter(len(turn.replies) for own in dialogues for dialogue in own for turn in dialogue.turns)
    candidates = sizes.most_common(1)[0][0]
    chosen: list[list[Turn]] = []
    taken: set[tuple[tuple[str, ...], bool]] = set()
    mirrored = fewer = 0
    for own in dialogues:
        unseen = [dialogue for dialogue in own if (dialogue.opening, not dialogue.begins) not in taken]
        turns = [turn for dialogue in unseen for turn in dialogue.turns]
        full = [Turn(before, replies[:candidates]) for before, replies in turns if len(replies) >= candidates]
        if len(full) >= _LEAST and len(chosen) < count:
            chosen.append(full)
            taken |= {(dialogue.opening, dialogue.begins) for dialogue in unseen}
            mirrored = mirrored + len(own) - len(unseen)
            fewer = fewer + len(turns) - len(full)
    if len(chosen) < count:
        raise BadParameter(
            f"text: {len(chosen)} speakers have {_LEAST} turns or more, expected {count} of them: lower readers or new"
        )
    encoded = [[_encode(turn, tokenizer, length) for turn in turns] for turns in chosen]
    every = [turn for turns in encoded for turn in turns]
    losses = {
        f"turns shortened to length={length}": sum(turn.shortened for turn in every),
        "of these, turns with a reply that does not fit": sum(turn.reply_cut for turn in every),
        f"turns left out for fewer than {candidates} candidates": fewer,
        "dialogues left out as the other side of one in use": mirrored,
        "dialogues left out for a persona that is missing or fits several speakers": unknown,
    }
    lost = "; ".join(f"{what}: {number:,}" for what, number in losses.items() if number)
    note = lost and f"{len(every):,} turns of {count} of the {len(dialogues):,} speakers are used; {lost}"
    return Questions([torch.tensor([turn.rows for turn in turns]) for turns in encoded], note)


class _Encoded(NamedTuple):
    rows: list[list[int]]
    shortened: bool
    reply_cut: bool


def _encode(turn: Turn, tokenizer: Any, length: int) -> _Encoded:
    """A row for each candidate: the model's first token, recent context, a separator, the reply, padding."""
    first = [] if tokenizer.cls_token_id is None else [tokenizer.cls_token_id]
    between = [end for end in (tokenizer.sep_token_id, tokenizer.eos_token_id) if end is not None][:1]
    words = [turn.before, *(f" {reply}" for reply in turn.replies)]
    before, *replies = tokenizer(words, add_special_tokens=False, verbose=False)["input_ids"]
    room = length - len(first) - len(between)
    rows = []
    for reply in replies:
        recent = before[max(0, len(before) + len(reply) - room) :]
        row = first + recent + between + reply[:room]
        rows.append(row + [PADDING] * (length - len(row)))
    longest = max(map(len, replies))
    return _Encoded(rows, len(before) + longest > room, longest > room)


def draw_speakers(noise: Noise, speakers: list[Tensor], groups: Sequence[tuple[int, int]]) -> list[Replies]:
    """Divide speakers by lot into groups of so many, each of whom has answered so many questions."""
    order = iter(noise.permutation(len(speakers))[0].tolist())
    parts = []
    for count, answered in groups:
        own = [speakers[next(order)].to(noise.device) for _ in range(count)]
        held_out = min(_ASKED, *(len(turns) // _HELD_OUT for turns in own))
        asked = torch.stack([turns[-held_out:] for turns in own])  # the last: others of the same dialogue say the same
        parts.append(Replies([turns[: -(len(turns) // _HELD_OUT)][:answered] for turns in own], asked))
    return parts
