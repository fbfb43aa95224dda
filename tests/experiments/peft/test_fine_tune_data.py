"""The data of `fine_tune`: texts as they were written, the task by the names of columns, and given splits."""

import json
import re
import string
from dataclasses import replace

import numpy as np
import pandas as pd
import pytest
import torch
from PIL import Image

from bandits.errors import BadParameter
from bandits.neural.methods.peft.fine_tuning.source import Source, hash_files
from bandits.neural.methods.peft.fine_tuning.tasks import describe_questions, load_task

tokenizers = pytest.importorskip("tokenizers")
transformers = pytest.importorskip("transformers")

CPU = torch.device("cpu")
TEMPLATE = (
    "{% for turn in messages %}[{{ turn.role }}]{{ turn.content }}{{ eos_token }}{% endfor %}"
    "{{ '[assistant]' if add_generation_prompt else '' }}"
)


@pytest.fixture
def read(tmp_path):
    """Return a function that writes files, and reads them for a model whose tokens are single characters."""
    letters = {letter: k for k, letter in enumerate(["$", *string.printable.replace("$", ""), "\N{NO-BREAK SPACE}"])}
    backend = tokenizers.Tokenizer(tokenizers.models.WordLevel(letters, unk_token="$"))
    backend.pre_tokenizer = tokenizers.pre_tokenizers.Split(tokenizers.Regex(r"[\s\S]"), "isolated")
    backend.decoder = tokenizers.decoders.Fuse()
    config = transformers.GPT2Config(architectures=["GPT2LMHeadModel"], bos_token_id=0, eos_token_id=0)

    def read_files(files, template=None, length=96, **parameters):
        tokenizer = transformers.PreTrainedTokenizerFast(
            tokenizer_object=backend, eos_token="$", chat_template=template
        )
        for part in (tokenizer, config):
            part.save_pretrained(tmp_path / "model")
        for name, content in files.items():
            path = tmp_path / "data" / name
            path.parent.mkdir(parents=True, exist_ok=True)
            if isinstance(content, str):
                path.write_text(content, encoding="utf-8")
            elif name.endswith(".jsonl"):
                path.write_text("".join(json.dumps(row) + "\n" for row in content))
            elif name.endswith(".parquet"):
                pd.DataFrame(content).to_parquet(path)
            else:
                pd.DataFrame(content).to_csv(path, index=False)

        text = str(path if len(files) == 1 else tmp_path / "data")
        source = Source(
            str(tmp_path / "model"), "", 0, text, hash_files("text", text), "", "", length, 0, "text", "label"
        )
        return load_task(replace(source, **parameters))

    return read_files


def decode(task, rows):
    return [task.tokenizer.decode(row[row >= 0]) for row in rows]


def label(numbers, **columns):
    return [{"text": f"text {k}", "label": "yes" if k % 3 else "no", **columns} for k in numbers]


def list_numbers(task, part):
    return sorted(int(text.split()[1]) for text in decode(task, task.x[task.parts[part]]))


@pytest.mark.parametrize("name", ["pairs.csv", "pairs.jsonl", "pairs.parquet"])
def test_prompts_and_completions_keep_their_spaces(read, name):
    rows = [{"prompt": f" Film\N{NO-BREAK SPACE}{k}, it is\n", "completion": f" bad {k} "} for k in range(10)]

    task = read({name: rows})

    assert sorted(decode(task, task.x)) == [row["prompt"] + row["completion"] for row in rows]
    assert sorted(decode(task, task.y)) == [row["completion"] + "$" for row in rows]


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("sums.csv", "prompt, completion\na, 19\nb,\nc, 2.50\nd, 7.0\n"),
        ("sums.json", '{"prompt": ["a", "b", "c", "d"], "completion": [19, null, 2.50, 7.0]}'),
    ],
)
def test_numbers_are_the_texts_of_the_file(read, name, content):
    task = read({name: content})

    assert sorted(decode(task, task.x)) == ["a19", "c2.50", "d7.0"]
    assert f"left out: 1 row of {name} with an empty prompt or completion" in task.description


def test_single_table_has_a_fixed_split(read):
    task = read({"table.csv": label([*range(20), 3])})

    assert (list_numbers(task, "validation"), list_numbers(task, "test")) == ([5, 9, 17], [1, 14, 15])
    assert task.description[1] == "2 classes: 'yes' (65.0 %) and 'no' (35.0 %)"
    assert "left out: 1 row with the text of an earlier row" in task.description


@pytest.mark.parametrize(
    "files",
    [
        {"all.csv": label(range(30), split="Train") + label([31, 32], split="dev") + label([40, 40, 1], split="test")},
        {"train.csv": label(range(30)), "val.jsonl": label([31, 32]), "my_test.csv": label([40, 40, 1]), "a.txt": "a"},
        {
            "data/train-00000-of-00002.parquet": label(range(10)),
            "data/train-00001-of-00002.parquet": label(range(10, 30)),
            "data/validation-00000-of-00001.parquet": label([31, 32]),
            "data/validation_ids.csv": "id\n1\n",
            "data/test-00000-of-00001.parquet": label([40, 40, 1]),
        },
    ],
)
def test_given_splits_stay_whole(read, files):
    task = read(files)

    assert [list_numbers(task, part) for part in task.parts] == [[*range(30)], [31, 32], [1, 40, 40]]
    assert "kept: 1 test row that the model cannot tell from a training row" in task.description


@pytest.mark.parametrize("test", [[{"id": 1, "text": "a"}], [{"text": "a", "label": -1}]])
def test_without_test_labels_the_tuning_holds_out_training_rows(read, test):
    task = read({"train.csv": label([*range(30), *range(30)]), "dev.csv": label(range(40, 47)), "test.jsonl": test * 2})

    tuning, reported = (task.prepare_for(split) for split in ("validation", "test"))
    assert len(tuning.parts["validation"]) == 12
    assert set(list_numbers(tuning, "validation")) == set(range(30)) - set(list_numbers(tuning, "train"))
    assert (len(reported.parts["train"]), list_numbers(reported, "test")) == (60, [*range(40, 47)])
    assert "left out: the 2 rows of test.jsonl, because they have no labels" in task.description


def test_plain_text_has_given_splits(read):
    task = read({"wiki.train.raw": "a" * 30, "wiki.valid.raw": "b" * 9, "wiki.test.raw": "c" * 14}, length=4)

    assert [decode(task, task.x[rows]) for rows in task.parts.values()] == [["aaaa"] * 7, ["bbbb"] * 2, ["cccc"] * 3]


def test_pair_gets_a_separator_and_score_means_regression(read):
    rows = [{"sentence1": f"a{k}", "sentence2": "b", "score": k} for k in range(9)]

    task = read({"pairs.csv": rows})

    assert sorted(zip(decode(task, task.x), task.y.tolist(), strict=True)) == [(f"a{k}$b", k) for k in range(9)]
    assert task.is_regression


def test_column_named_score_by_the_user_holds_classes(read):
    task = read({"stars.csv": [{"text": f"a{k}", "score": 1 + k % 2} for k in range(9)]}, label_column="score")

    assert task.classes == ["1", "2"]


@pytest.mark.parametrize(
    ("content", "first_line"),
    [
        ([{"review": f"a long text {k}", "id": k, "stars": k % 2} for k in range(9)], "classification of texts"),
        ([{"text": f"a {k}", "label": k / 4} for k in range(9)], "regression on texts"),
        ([{"question": f"q{k}", "answer": f"it is {k}"} for k in range(9)], "from the columns question and answer"),
        ("".join(f"a slow, long film {k}\t{k % 2}\n" for k in range(9)), "from the columns 1 and 2"),
        ("".join(f"gj,{k % 2},sentence {k}\n" for k in range(9)), "from the columns 3 and 2"),
    ],
)
def test_options_of_a_refusal_can_be_pasted(read, content, first_line):
    with pytest.raises(BadParameter) as refusal:
        read({"table.csv": content})

    task = read({"table.csv": content}, **dict(re.findall(r'--set "\*\.(\w+)=(\w+)"', str(refusal.value))))

    assert first_line in task.description[0]


@pytest.mark.parametrize(
    ("files", "message"),
    [
        ({"a.csv": label(range(9)), "b.csv": label(range(9))}, "files whose names say their split"),
        ({"train.csv": "a", "dev.csv": "a", "dev.tsv": "a"}, "all named as validation data"),
        ({"a.jsonl": [{"text": ["a", "b"], "label": 1}] * 2}, "expected a text in each row"),
        ({"a.jsonl": [{"prompt": ["a", "b"], "completion": "c"}] * 2}, "expected turns such as"),
    ],
)
def test_unclear_data_are_refused(read, files, message):
    with pytest.raises(BadParameter, match=message):
        read(files)


@pytest.mark.parametrize(
    ("files", "message"),
    [
        pytest.param(
            {"train.csv": label(range(30)), "test.csv": label([40, 41], label="Yes")},
            "'yes' and 'Yes' count as two",
            marks=pytest.mark.filterwarnings("ignore:no training row"),
        ),
        ({"a.csv": [{"text": f"t{k}", "label": k % 3 - 1} for k in range(9)]}, "'-1' counts as a class"),
        ({"train.csv": label(range(30)), "test.csv": label([1], label=1)}, "no training row has the label '1'"),
        (
            {"a.csv": label(range(10, 20)) + [{"text": f"{k}", "label": "yes" if k % 2 else "no"} for k in range(9)]},
            "cannot tell 9 rows from earlier rows",
        ),
    ],
)
def test_doubtful_reading_gets_a_warning(read, files, message):
    with pytest.warns(UserWarning, match=message):
        read(files, length=6 if "cannot tell" in message else 9)


def test_chat_is_written_by_the_template_and_only_answers_count(read):
    turns = [("system", "S"), ("human", "Q"), ("gpt", "A"), ("human", "R{}"), ("gpt", "B"), ("human", "unanswered")]
    rows = [{"conversations": [{"from": role, "value": text.format(k)} for role, text in turns]} for k in range(5)]

    task = read({"chats.jsonl": rows}, TEMPLATE)

    assert min(decode(task, task.x)) == "[system]S$[user]Q$[assistant]A$[user]R0$[assistant]B"
    assert set(decode(task, task.y)) == {"A$B$"}
    is_counted = (task.y[:, :-1] >= 0) & (task.x[:, 1:] >= 0)
    assert torch.equal(task.y[:, :-1][is_counted], task.x[:, 1:][is_counted])


def test_exact_match_needs_the_last_answer_up_to_its_end_token(read):
    turns = [("user", "Q{}"), ("assistant", "A"), ("user", "R"), ("assistant", "BC")]
    rows = [{"messages": [{"role": role, "content": text.format(k)} for role, text in turns]} for k in range(5)]
    rows[0]["messages"][-1]["content"] = "B" * 99

    task = read({"chats.jsonl": rows}, TEMPLATE.replace("eos_token", "eos_token + '\n'"))

    whole = [y[start:stop] for y, (start, stop) in zip(task.y, task.answer_spans, strict=True) if stop <= len(y)]
    assert decode(task, whole) == ["BC$"] * 4


def test_alpaca_without_a_template_has_a_fixed_prompt_and_long_rows_are_counted(read):
    rows = [
        {"instruction": f"Add {k}", "input": "2 3" if k else "", "output": "5" * (1 + 99 * (k == 4))} for k in range(5)
    ]

    task = read({"alpaca.jsonl": rows})

    texts = sorted(decode(task, task.x))
    assert texts[:2] == ["### User:\nAdd 0\n\n### Assistant:\n5", "### User:\nAdd 1\n\n2 3\n\n### Assistant:\n5"]
    assert sorted(decode(task, task.y))[:4] == ["5$"] * 4
    assert any("1 row with more than length=96 tokens" in line for line in task.description)


@pytest.mark.parametrize(
    "settings",
    [
        {"image_processor_type": "ViTImageProcessor", "size": {"height": 8, "width": 8}, "image_std": [0.2, 0.3, 0.4]},
        {"image_processor_type": "BitImageProcessor", "size": {"shortest_edge": 10}, "crop_size": 8},
    ],
)
def test_images_of_given_splits_reach_the_model_as_by_its_processor(tmp_path, settings):
    sizes = {"hidden_size": 8, "num_hidden_layers": 1, "num_attention_heads": 2, "intermediate_size": 8}
    transformers.ViTMAEModel(transformers.ViTMAEConfig(image_size=8, patch_size=4, **sizes)).save_pretrained(tmp_path)
    (tmp_path / "preprocessor_config.json").write_text(json.dumps(settings))
    names = [*(f"train/{'ab'[k % 2]}/{k}.png" for k in range(12)), "val/b/0.png", "test/0.png"]
    for name, pixels in zip(names, np.random.default_rng(0).integers(0, 256, (14, 12, 20, 3), np.uint8), strict=True):
        (tmp_path / "images" / name).parent.mkdir(parents=True, exist_ok=True)
        Image.fromarray(pixels).save(tmp_path / "images" / name)
    images = str(tmp_path / "images")
    source = Source(str(tmp_path), "", 0, "", "", images, hash_files("images", images), 8, 0, "text", "label")

    task = load_task(source)

    inputs = task.make_inputs(task.parts["test"], CPU)
    processor = transformers.AutoImageProcessor.from_pretrained(tmp_path)
    expected = processor(Image.open(tmp_path / "images/val/b/0.png"), return_tensors="pt")["pixel_values"]
    assert torch.allclose(inputs["pixel_values"], expected, atol=1e-5)
    assert (task.classes, inputs["targets"].tolist()) == (["a", "b"], [1])
    assert task.load_model()(expected).last_hidden_state.shape[1] == 1 + 4, "no patch is hidden"
    assert load_task(replace(source, size=16)).x.shape[2:] == (16, 16)


def instruct(n, **columns):
    return [{"instruction": f"Q{k}", "input": "", "output": f"so {k}", **columns} for k in range(n)]


def list_questions(task, part="test"):
    questions = [task.questions[row] for row in task.select_questions(task.division.parts[part])]
    return [(task.tokenizer.decode(question.prompt), question.reference) for question in questions]


def test_prompt_for_generation_does_not_depend_on_the_length_of_the_answer(read):
    rows = [{"prompt": "abcdefghij"[:k], "completion": "z" * 20} for k in range(1, 11)]

    task = read({"train.csv": rows, "test.csv": rows[7:]}, length=9, generates=True)

    assert list_questions(task) == [(prompt, "z" * 20) for prompt in ("abcdefgh", "abcdefghi", "bcdefghij")]
    assert "generated from the prompt's last length=9 tokens: 1 test row" in describe_questions(task, 1)


def test_prompt_includes_what_a_template_writes_before_every_answer(read):
    template = TEMPLATE.replace("]{{", "]{{ '<think></think>' if turn.role == 'assistant' else '' }}{{")

    task = read({"train.jsonl": instruct(9), "test.jsonl": instruct(2)}, template, generates=True)

    assert list_questions(task)[0] == ("[user]Q0$[assistant]<think></think>", "so 0")


def test_chats_may_end_without_an_answer_if_they_have_a_reference(read):
    chats = [[{"role": "user", "content": f"Q{k}"}, {"role": "assistant", "content": "so"}] for k in range(9)]
    test = [{"messages": turns, "answer": 1250} for turns in (chats[0], chats[1][:1], chats[2] + chats[3][:1])]
    files = {"train.jsonl": [{"messages": turns} for turns in chats], "test.jsonl": test}

    task = read(files, TEMPLATE, generates=True, answer_column="answer")

    prompts = ["[user]Q0$[assistant]", "[user]Q1$[assistant]", "[user]Q2$[assistant]so$[user]Q3$[assistant]"]
    assert list_questions(task) == [(prompt, "1250") for prompt in prompts]
    assert list_questions(task, "validation")[0][1] == "so"
    assert "train.jsonl has no column answer, so its completions are its references" in task.description


@pytest.mark.parametrize(("test", "message"), [({}, "no column.*answer"), ({"answer": ["a", "b"]}, "one reference")])
def test_test_file_needs_one_reference_in_a_row(read, test, message):
    files = {"train.jsonl": instruct(9, answer="1"), "test.jsonl": instruct(2, **test)}

    with pytest.raises(BadParameter, match=message):
        read(files, generates=True, answer_column="answer")


def test_date_of_a_template_is_fixed(read):
    date = "{% set form = '%d %b %Y, %-m' %}{% if strftime_now is defined %}{{ strftime_now(form) }}{% endif %}"

    task = read({"rows.jsonl": instruct(9)}, "\n" + date + TEMPLATE)

    assert min(decode(task, task.x)) == "\n26 Jul 2024, 7[user]Q0$[assistant]so 0"


def test_template_can_be_switched_off(read):
    task = read({"rows.jsonl": instruct(9)}, TEMPLATE, chat_template=False)

    assert min(decode(task, task.x)) == "### User:\nQ0\n\n### Assistant:\nso 0"


def test_pieces_give_the_tokens_of_the_whole_table(read, monkeypatch):
    monkeypatch.setattr("bandits.neural.methods.peft.fine_tuning.texts._PIECE_ROWS", 4)
    rows = [{"text": f"{k}" + "a" * k, "label": k % 2} for k in range(10)]

    task = read({"rows.csv": rows}, length=7)

    assert sorted(decode(task, task.x)) == [row["text"][:7] for row in rows]
    assert "cut to their first tokens: 3 rows with more than length=7 tokens" in task.description


def test_tasks_are_kept_within_a_limit_and_warn_again(read, monkeypatch):
    with pytest.warns(UserWarning, match="counts as a class"):
        first = read({"a.csv": label(range(9)) + label(range(9, 12), label="-")})
    second = read({"b.csv": label(range(9))})

    with pytest.warns(UserWarning, match="counts as a class"):
        assert load_task(first.source) is first
    monkeypatch.setattr("bandits.neural.methods.peft.fine_tuning.tasks._MAX_KEPT_BYTES", 1)
    read({"c.csv": label(range(9))})
    assert load_task(second.source) is not second


def test_empty_input_of_an_instruction_adds_nothing_to_the_prompt(read):
    task = read({"rows.csv": instruct(9) + instruct(1, input="more")}, TEMPLATE)

    assert {"[user]Q0$[assistant]so 0", "[user]Q0\n\nmore$[assistant]so 0"} < set(decode(task, task.x))
