"""Dialogue files in the ConvAI2 format: identification of speakers, and tokenisation of turns."""

from __future__ import annotations

import random
from itertools import combinations

import pytest
import torch

from bandits.errors import BadParameter

pytest.importorskip("peft", reason="peft is not installed: the extra neural has it")

from transformers import GPT2Config, GPT2Model, RobertaConfig, RobertaModel

from bandits.neural.methods.language.encoders import PADDING, word_tokenizer
from bandits.neural.methods.peft.dialogues import read_questions, speakers
from bandits.neural.methods.peft.personas import identify
from bandits.neural.methods.peft.readers import Readers

pytestmark = pytest.mark.slow


def format_dialogue(persona, turns, partner=(), wrong=("no", "never ever")):
    lines = [f"your persona: {line}" for line in persona] + [f"partner's persona: {line}" for line in partner]
    lines += [f"{heard}\t{reply}\t\t{'|'.join([*wrong, reply])}" for heard, reply in turns]
    return "".join(f"{number} {line}\n" for number, line in enumerate(lines, start=1))


@pytest.fixture
def write_dialogues(tmp_path):
    def write(*dialogues):
        (tmp_path / "dialogues.txt").write_text("".join(dialogues))
        return str(tmp_path / "dialogues.txt"), word_tokenizer(dialogues)

    return write


@pytest.mark.parametrize(
    ("personas", "expected"),
    [
        ("abcde abcd bcde", "abcde abcde abcde"),
        ("abcd abce", "abcde abcde"),  # the whole persona is never shown
        ("abcde ab e", "abcde abcde abcde"),
        ("abc abd", "abcd abcd"),
        ("abcd defg ghij", "abcd defg ghij"),  # no chain through single lines
        ("abcd abef", "abcd abef"),
        ("ab bc", "ab bc"),
        ("abcd aefg a", "abcd aefg -"),  # it could be either
        ("abcd abef ab abc", "abcd abef - abcd"),
    ],
)
def test_subsets_of_a_persona_are_one_speaker(personas, expected):
    sets = [frozenset(lines) for lines in personas.split()]

    for order in (sets, sets[::-1]):
        speaker_of = identify(order)
        assert " ".join("".join(sorted(speaker_of.get(lines, "-"))) for lines in sets) == expected


def test_many_speakers_with_popular_lines_are_found_exactly():
    rng = random.Random(0)
    truth = {}
    for speaker in range(300):
        lines = [f"popular {rng.randrange(5)}", *(f"{speaker} {line}" for line in range(4))]
        shown = [lines, *combinations(lines, 4)]
        truth |= {frozenset(subset): speaker for subset in rng.sample(shown, 3)}

    speaker_of = identify(truth)

    assert len({(truth[lines], speaker_of[lines]) for lines in truth}) == len(set(speaker_of.values())) == 300


def test_partner_and_the_spelling_make_no_other_speaker(write_dialogues):
    turns = [("hi", "hello")]
    partner = ["p.", "q.", "r."]
    path, _ = write_dialogues(
        format_dialogue(["i sail.", "i ski."], turns, partner),
        format_dialogue(["I ski .", "i sail"], turns, ["x."]),
        "\n",
        format_dialogue(["i row."], turns, partner),
    )

    assert [len(turns) for turns in speakers(path)] == [2, 1]


def test_truncated_turn_keeps_the_reply_and_the_latest_context(write_dialogues):
    turns = [("a b", "c"), ("d e", "f g"), *[("h", "i")] * 5, ("j", "k l m n o p q")]
    path, tokenizer = write_dialogues(format_dialogue(["one"], turns))

    (tokens,), note = read_questions(path, tokenizer, 6, 1)

    decoded = [[tokenizer.decode(row[row != PADDING]) for row in turn] for turn in tokens]
    assert decoded[0] == ["a b c", "a b no", "a b never ever"]
    assert decoded[1] == ["b c d e f g", "a b c d e no", "b c d e never ever"]
    assert decoded[-1][0] == "k l m n o p"
    assert note == (
        "8 turns of 1 of the 1 speakers are used; turns shortened to length=6: 7; "
        "of these, turns with a reply that does not fit: 1"
    )
    assert read_questions(path, tokenizer, 64, 1).note == ""


def test_omitted_turns_and_dialogues_are_counted(write_dialogues):
    utterances = [f"line {number}" for number in range(18)]
    turns = [(f"hi {number}", "yes") for number in range(8)]
    path, tokenizer = write_dialogues(
        format_dialogue(["one"], zip(utterances[::2], utterances[1::2], strict=True)),
        format_dialogue(["one"], [("b", "c")], wrong=["no"]),
        format_dialogue(["one"], [("d", "e")] * 8, wrong=["no", "not", "never"]),
        format_dialogue(
            ["two"], zip(["__SILENCE__", *utterances[1:-1:2]], utterances[::2], strict=True)
        ),  # the first, as its partner
        format_dialogue(["two"], turns),
        format_dialogue([], turns),
    )

    tokens, note = read_questions(path, tokenizer, 64, 2)

    assert [speaker.shape for speaker in tokens] == [(17, 3, 64), (8, 3, 64)]
    assert note.split("; ")[1:] == [
        "turns left out for fewer than 3 candidates: 1",
        "dialogues left out as the other side of one in use: 1",
        "dialogues left out for a persona that is missing or fits several speakers: 1",
    ]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (format_dialogue([], [("a", "b")]), "no lines 'your persona"),
        ("1 your persona: i sail.\n2 hi\thello\n", "line 2 .* needs candidate replies"),  # the files *_no_cands.txt
    ],
)
def test_other_files_of_convai2_are_refused(write_dialogues, content, message):
    with pytest.raises(BadParameter, match=message):
        speakers(write_dialogues(content)[0])


@pytest.mark.parametrize(("model", "config"), [(RobertaModel, RobertaConfig), (GPT2Model, GPT2Config)])
def test_padding_changes_no_logit(model, config):
    torch.manual_seed(0)
    sizes = {"vocab_size": 12, "hidden_size": 8, "num_hidden_layers": 1, "num_attention_heads": 2}
    readers = Readers(model(config(**sizes)).eval(), 2, ("adapter", "last layer"), rank=2)
    tokens = torch.randint(2, 12, (2, 3, 6))
    padded = tokens.clone()
    padded[:, 0, 3:] = padded[..., 5] = PADDING
    readers.fit(lambda: (padded, torch.eye(2, 3)), steps=3, lr=0.1)
    expected = torch.cat([readers(tokens[:, :1, :3]), readers(tokens[:, 1:, :5])], 1)

    assert expected.std() > 0.01
    assert torch.allclose(readers(padded), expected, atol=1e-5)
