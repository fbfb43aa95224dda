"""Scored choices, metrics of the model, and answers that the tokeniser cannot write."""

import json
import math

import fine_tune_fixtures
import pandas as pd
import pytest
import torch
from fine_tune_fixtures import load_base, play, prepare

from bandits import trial
from bandits.errors import BadParameter
from bandits.neural.methods.peft.fine_tuning.scores import compute_log_probabilities, score_model
from bandits.neural.methods.peft.tuners import Full
from bandits.neural.plugins import register_metric, register_tuner

transformers = pytest.importorskip("transformers")
slow = pytest.mark.slow

declare = fine_tune_fixtures.declare
inputs = fine_tune_fixtures.inputs

CHOICES = ["dog", "cat", "old horse", "the fox"]


@pytest.fixture
def table(inputs):
    prompts = pd.read_csv(inputs / "pairs.csv").prompt.drop_duplicates()[:40]
    completions = [f" {CHOICES[k % 4]}" for k in range(40)]
    return pd.DataFrame({"split": ["train", "test"] * 2 + ["train"] * 16 + ["test"] * 20, "prompt": prompts}).assign(
        completion=completions
    )


@pytest.fixture
def declare_on(inputs, tmp_path):
    def declare_trial(table, name="rows.jsonl", **changes):
        file = tmp_path / name
        table.to_csv(file, index=False) if name.endswith("csv") else table.to_json(file, orient="records", lines=True)
        parameters = {"method": "frozen", "length": 40, "steps": 1, "batch_size": 5}
        return trial("fine_tune", model=str(inputs / "gpt2"), text=str(file), **parameters | changes)

    return declare_trial


def score_plainly(model, tokenizer, prompt, choice):
    before, whole = tokenizer(prompt).input_ids, [*tokenizer(f"{prompt} {choice}").input_ids, tokenizer.eos_token_id]
    log_probabilities = model(torch.tensor([whole])).logits[0].log_softmax(1)
    return sum(log_probabilities[k - 1, whole[k]].item() for k in range(len(before), len(whole)))


@pytest.mark.parametrize("name", ["", "rows.jsonl", "rows.csv"])
def test_accuracy_equals_a_plain_loop_for_a_list_and_for_a_column(declare_on, table, name):
    options = [CHOICES if k % 3 or not name else [CHOICES[k % 4], CHOICES[k % 4 - 1]] for k in range(40)]
    table = table.assign(options=options)
    spec = declare_on(table, name or "rows.jsonl", choices="options" if name else CHOICES)
    model, tokenizer = load_base(spec).eval(), transformers.AutoTokenizer.from_pretrained(spec.given["model"])

    hits = [
        max(row.options, key=lambda choice: score_plainly(model, tokenizer, row.prompt, choice)) == row.completion[1:]
        for row in table[table.split == "test"].itertuples()
    ]

    assert 0 < sum(hits) < len(hits)
    assert play(spec)[0]["accuracy"] == pytest.approx(sum(hits) / len(hits))
    assert spec.build().headline[0] == "accuracy"


@pytest.mark.parametrize("layout", ["completion", "instruction", "chat"])
def test_right_candidate_has_the_loss_of_its_completion(declare_on, table, layout):
    if layout == "instruction":
        table = table.rename(columns={"prompt": "instruction", "completion": "output"})
    elif layout == "chat":
        pairs = zip(table.pop("prompt"), table.pop("completion"), strict=True)
        table["messages"] = [[{"role": "user", "content": p}, {"role": "assistant", "content": c}] for p, c in pairs]
    training = prepare(declare_on(table, choices=CHOICES))
    row = training.task.division.parts["test"][0]
    candidates = training.task.candidates[row]

    scores = compute_log_probabilities(training, candidates)

    n_targets = int((training.task.y[row] >= 0).sum())
    assert -scores[0].item() == pytest.approx(n_targets * training.evaluate(torch.tensor([row]))["loss"], rel=1e-5)
    assert len(set(scores.tolist())) == 4


def test_candidates_of_a_long_row_are_whole_and_share_the_end_of_the_prompt(declare_on, table):
    task = prepare(declare_on(table, choices=CHOICES, length=6)).task

    for candidates in task.candidates.values():
        assert len({tuple(each.tokens[:4]) for each in candidates}) == 1
        assert sorted(len(each.tokens) for each in candidates) == [5, 5, 6, 6]


def test_labels_are_completions_and_each_test_file_gets_its_accuracy(inputs, table, tmp_path):
    table = table.drop(columns="split").set_axis(["text", "label"], axis=1)
    for name, rows in {"train": table[:20], "test_a": table[20:25], "test_b": table[25:]}.items():
        rows.to_csv(tmp_path / f"{name}.csv", index=False)
    spec = trial("fine_tune", method="frozen", model=str(inputs / "gpt2"), text=str(tmp_path), choices=CHOICES)

    metrics = play(spec)[0]

    assert metrics["accuracy"] == pytest.approx((metrics["accuracy@a"] + 3 * metrics["accuracy@b"]) / 4)


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"choices": CHOICES[1:]}, "the answer ' dog' is not among its choices"),
        ({"choices": "prompt"}, "needs a list of at least two texts"),
        ({"choices": "options"}, "options"),
        ({"choices": ["dog"]}, "at least two different texts"),
        ({"choices": [*CHOICES, "dog " * 38]}, "too long for length=40"),
        ({"choices": CHOICES, "objective": "classification"}, "leave out objective"),
    ],
)
def test_unusable_choices_are_refused(declare_on, table, changes, message):
    with pytest.raises(BadParameter, match=message):
        declare_on(table, **changes).build().check()


def test_answer_that_the_tokeniser_cannot_write_is_never_right(declare_on, table):
    spec = declare_on(table.assign(completion=" zebra"), method="full", lr=0.05, steps=20, choices=["zebra", "dog"])

    metrics = play(spec)[0]

    assert metrics["loss"] < math.log(2), "the model has learnt to write the unknown token"
    assert (metrics["exact_match"], metrics["accuracy"], metrics["token_accuracy"]) == (0, 0, 0.5)
    description = spec.build().describe_inputs()[0]
    share = 100 * len(table) / (table.prompt.str.split().str.len() + 1).sum()
    assert f"unknown to the tokeniser: {share:.3g} % of the tokens" in description
    assert "cannot write the answer: 22 test rows" in description


@pytest.mark.parametrize(
    "method", ["lora", "wrapped", *(pytest.param(name, marks=slow) for name in ("prompt_tuning", "adalora"))]
)
def test_metric_gets_the_trained_model_once_and_without_gradients(declare_on, table, method):
    class Wrapper(torch.nn.ModuleList):
        def forward(self, **inputs):
            return self[0](**inputs)

    @register_tuner
    class Wrapped(Full):
        def adapt(self, model):
            return Wrapper([model.requires_grad_()])

    calls = []

    @register_metric(better="larger")
    def likelihood(model, tokenizer):
        calls.append((torch.is_grad_enabled(), model.config.model_type, model.device.type))
        tokenizer.padding_side = "left"
        if method != "wrapped":
            assert model.generate(torch.tensor([[3, 4]]), max_new_tokens=1, pad_token_id=0).shape == (1, 3)
        rows = table[table.split == "test"].itertuples()
        return sum(score_plainly(model, tokenizer, row.prompt, row.completion) for row in rows)

    spec = declare_on(table, method=method, steps=5, lr=0.05, metric="likelihood")
    spec.build().check()
    metrics = play(spec)[0]

    n_targets = (table[table.split == "test"].completion.str.split().str.len() + 1).sum()
    assert metrics["likelihood"] == pytest.approx(-n_targets * metrics["loss"], rel=1e-4)
    assert calls == [(False, "gpt2", "cpu")]
    assert spec.build().headline[0] == "likelihood"
    assert prepare(spec).task.tokenizer.padding_side == "right"


def test_diverged_model_gets_nan_and_a_metric_that_tunes_is_named(declare):
    @register_metric(better="larger")
    def benchmark(tokenizer, model):
        return model(torch.tensor([[3, 4]])).last_hidden_state.shape[1]

    spec = declare(method="bitfit", metric="benchmark", lr=None)
    training = prepare(spec)
    metrics = spec.build()._model_metrics

    assert score_model(training, metrics) == {"benchmark": 2}
    training.tuner.weights[0].data.fill_(math.nan)
    assert math.isnan(score_model(training, metrics)["benchmark"])
    assert "benchmark also chooses the rates" in spec.build().describe_inputs()[1]


@pytest.mark.parametrize(
    ("model", "columns"),
    [("gpt2", ["instruction", "output"]), ("bert", ["sentence1", "sentence2", "gold_label"]), ("gpt2", [])],
)
def test_table_named_txt_is_read_as_a_table(inputs, table, tmp_path, model, columns):
    if columns:
        cells = table[["prompt", "prompt", "completion"][-len(columns) :]]
        content = cells.to_csv(sep="\t", index=False, header=columns)
    else:
        content = "\n".join(map(json.dumps, table.to_dict("records")))
    tasks = []
    for name in ("rows.txt", "rows.tsv" if columns else "rows.jsonl"):
        (tmp_path / name).write_text(content)
        tasks.append(trial("fine_tune", model=str(inputs / model), text=str(tmp_path / name)).build()._load_task())

    assert torch.equal(tasks[0].x, tasks[1].x)
    assert torch.equal(tasks[0].y, tasks[1].y)


def test_txt_with_unusual_column_names_is_not_taken_for_running_text(inputs, table, tmp_path):
    table[["prompt", "completion"]].to_csv(tmp_path / "rows.txt", sep="\t", index=False, header=["query", "reply"])

    with pytest.raises(BadParameter, match="has the columns 'query' and 'reply'"):
        trial("fine_tune", model=str(inputs / "gpt2"), text=str(tmp_path / "rows.txt")).build().check()


@pytest.mark.parametrize("line", ['{"a": 1} is an object', "question\tanswer"])
def test_running_text_that_begins_like_a_table_is_told_how_to_begin(inputs, tmp_path, line):
    (tmp_path / "story.txt").write_text(f"{line}\n" + "The dog runs, and the cat sleeps.\n" * 40)

    with pytest.raises(BadParameter, match=r"If story\.txt is running text, begin it with a line of prose") as refusal:
        trial("fine_tune", model=str(inputs / "gpt2"), text=str(tmp_path / "story.txt")).build().check()
    assert "_SeveralValues" not in str(refusal.value)
