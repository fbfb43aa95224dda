"""Encoder-decoders and beam search in `fine_tune`, against plain transformers."""

import json
import warnings

import pandas as pd
import pytest
import torch
from fine_tune_fixtures import play, prepare

from bandits import trial
from bandits.errors import AdviceWarning, BadParameter
from bandits.neural.batch import Batch
from bandits.neural.errors import UnsuitableMethod
from bandits.neural.methods.peft.fine_tuning.generation import generate_answers
from bandits.neural.methods.peft.fine_tuning.scores import compute_log_probabilities
from bandits.neural.methods.peft.tuners import Full
from bandits.neural.plugins import register_tuner

peft = pytest.importorskip("peft")
tokenizers = pytest.importorskip("tokenizers")
transformers = pytest.importorskip("transformers")

pytestmark = pytest.mark.filterwarnings("ignore:.*answers were cut")
slow = pytest.mark.slow

LENGTH = 8
N_TOKENS = 5
PROMPTS = [" ".join(str(7 ** (k % 9) + 11 * k)[::-1]) for k in range(40)]  # some are cut
TABLE = pd.DataFrame({"prompt": PROMPTS, "completion": [f"1 {prompt[2:]}".strip() + " 2" for prompt in PROMPTS]})
TEST = TABLE[30:]
TOKENS = {"vocab_size": 14, "pad_token_id": 0, "eos_token_id": 1, "bos_token_id": 2}
SIZES = {"hidden_size": 16, "num_hidden_layers": 2, "num_attention_heads": 2}
FAMILIES = {
    "t5": {"d_kv": 8, "d_ff": 24, "num_decoder_layers": 2, "decoder_start_token_id": 0},
    "bart": {"decoder_layers": 2, "decoder_attention_heads": 2, "encoder_ffn_dim": 24, "decoder_ffn_dim": 24}
    | {"decoder_start_token_id": 1, "forced_eos_token_id": None, "max_position_embeddings": 20, "init_std": 0.3},
}
OTHER_FAMILIES = {  # the settings, the template of the tokeniser, and what the generation config forces
    "mbart": (FAMILIES["bart"] | {"decoder_start_token_id": None}, "$A </s> <s>", {}),
    "m2m_100": (FAMILIES["bart"], "<s> $A </s>", {"forced_bos_token_id": 2, "forced_eos_token_id": 1}),
}


@pytest.fixture(scope="module")
def declare(tmp_path_factory):
    """Return a function that declares a trial on a tiny encoder-decoder."""
    root = tmp_path_factory.mktemp("encoder_decoders")
    (root / "data").mkdir()
    TABLE[:30].to_csv(root / "data/train.csv", index=False)
    TEST.to_csv(root / "data/test.csv", index=False)

    usual = {"t5": (FAMILIES["t5"], "$A </s>", {}), "bart": (FAMILIES["bart"], "<s> $A </s>", {})}
    for family, (settings, template, forced) in (usual | OTHER_FAMILIES).items():
        words = {word: k for k, word in enumerate(["<pad>", "</s>", "<s>", "<unk>", *"0123456789"])}
        core = tokenizers.Tokenizer(tokenizers.models.WordLevel(words, "<unk>"))
        core.pre_tokenizer = tokenizers.pre_tokenizers.WhitespaceSplit()
        core.post_processor = tokenizers.processors.TemplateProcessing(template, None, [("</s>", 1), ("<s>", 2)])
        special = {"pad_token": "<pad>", "eos_token": "</s>", "bos_token": "<s>"}
        transformers.PreTrainedTokenizerFast(tokenizer_object=core, **special).save_pretrained(root / family)
        torch.manual_seed(0)
        config = transformers.AutoConfig.for_model(family, **TOKENS, **SIZES, **settings)
        model = transformers.AutoModelForSeq2SeqLM.from_config(config)
        model.generation_config.update(**forced)
        model.save_pretrained(root / family)

    parameters = {"text": str(root / "data"), "length": LENGTH, "max_new_tokens": N_TOKENS, "steps": 8, "lr": 0.02}
    return lambda family="t5", **changes: trial("fine_tune", model=str(root / family), **parameters | changes)


def evaluate_plainly(model, tokenizer, num_beams):
    """Return the loss and the answers of the test rows, as users of transformers compute them."""
    options = {"truncation": True, "max_length": LENGTH, "padding": True, "return_tensors": "pt"}
    inputs = tokenizer(list(TEST.prompt), return_token_type_ids=False, **options)
    labels = tokenizer(text_target=list(TEST.completion), **options).input_ids
    loss = model.eval()(**inputs, labels=labels.masked_fill(labels == 0, -100)).loss.item()
    written = model.generate(**inputs, max_new_tokens=N_TOKENS, num_beams=num_beams, do_sample=False)
    return loss, tokenizer.batch_decode(written, skip_special_tokens=True)


def train_and_generate(training, num_beams):
    training.train(Batch(3, [0], training.device), with_curves=False)
    rows = training.task.select_questions(training.task.division.parts["test"])
    answers = generate_answers(training, rows, N_TOKENS, batch_rows=4, num_beams=num_beams)
    return [answers[row].text for row in rows]


@pytest.mark.parametrize("family", FAMILIES)
def test_kept_adapter_gives_the_logged_loss_and_answers_with_and_without_beams(declare, family):
    texts = []
    for num_beams in (1, 3):
        spec = declare(family, num_beams=num_beams, micro_batch=7, steps=20)
        metrics, batch = play(spec, keep=1)
        base = transformers.AutoModelForSeq2SeqLM.from_pretrained(spec.given["model"])
        model = peft.PeftModel.from_pretrained(base, batch.folder() / "adapter")
        tokenizer = transformers.AutoTokenizer.from_pretrained(spec.given["model"])

        loss, answers = evaluate_plainly(model, tokenizer, num_beams)

        lines = (batch.folder() / "answers.jsonl").read_text().splitlines()
        assert [json.loads(line)["answer"] for line in lines] == answers
        assert metrics["loss"] == pytest.approx(loss, rel=1e-5)
        texts.append(answers)
    assert texts[0] != texts[1]


@slow
@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize(
    "method",
    [
        "frozen",
        "full",
        "galore",
        "houlsby",
        "pfeiffer",
        "parallel_adapter",
        "dora",
        "ia3",
        "adalora",
        "prompt_tuning",
        "p_tuning",
        "prefix_tuning",
    ],
)
def test_method_equals_plain_transformers(declare, family, method):
    spec = declare(family, method=method, num_beams=3, metric="exact_match")
    spec.build().check()
    training = prepare(spec)

    with warnings.catch_warnings(action="error", category=AdviceWarning):
        answers = train_and_generate(training, 3)

    loss, expected = evaluate_plainly(training.tuner.model, training.task.tokenizer, 3)
    assert answers == expected
    if method == "adalora":  # peft adds its penalty to the model's loss
        loss -= training.tuner._compute_orthogonality_penalty().item()
    assert training.evaluate_part("test", 10)["loss"] == pytest.approx(loss, rel=1e-5)


@pytest.mark.parametrize("family", OTHER_FAMILIES)
def test_decoder_starts_and_is_forced_as_in_transformers(declare, family):
    training = prepare(declare(family, method="frozen"))
    rows = training.task.select_questions(training.task.division.parts["test"])

    answers = generate_answers(training, rows, N_TOKENS)

    loss, expected = evaluate_plainly(training.tuner.model, training.task.tokenizer, 1)  # mBART starts with <s>
    assert [answers[row].text for row in rows] == expected
    assert any(answer.is_cut for answer in answers.values())
    assert training.evaluate_part("test", 10)["loss"] == pytest.approx(loss, rel=1e-5)


@pytest.mark.parametrize("family", ["t5", "mbart"])
def test_candidates_have_the_log_probabilities_of_transformers(declare, family):
    choices = list(dict.fromkeys(TABLE.completion))
    training = prepare(declare(family, method="frozen", length=16, choices=choices))
    task = training.task
    row = task.select_questions(task.division.parts["test"])[0]

    scores = compute_log_probabilities(training, task.candidates[row])

    expected = []
    for choice in dict.fromkeys([TEST.completion.iloc[0], *choices]):
        prompt, labels = (task.tokenizer(text, return_tensors="pt").input_ids for text in (TEST.prompt.iloc[0], choice))
        expected.append(-labels.numel() * training.tuner.model.eval()(prompt, labels=labels).loss.item())
    assert scores.tolist() == pytest.approx(expected, rel=1e-4)


def test_prompt_tuning_counts_only_the_encoders_tokens(declare):
    assert prepare(declare(method="prompt_tuning")).trainable == 8 * 16


@pytest.mark.parametrize("family", FAMILIES)
def test_layers_cut_the_encoder_and_the_decoder(declare, family):
    metrics, batch = play(declare(family, method="pfeiffer", options={"r": 1}, layers=1, precision="bfloat16"), keep=1)

    assert metrics["trainable"] == 2 * (3 * 16 + 1)
    assert (batch.folder() / "bottlenecks").is_dir()


def test_method_without_generate_writes_greedily_and_is_refused_beams(declare):
    class Wrapper(torch.nn.ModuleList):
        def forward(self, **inputs):
            return self[0](**inputs)

    @register_tuner
    class Wrapped(Full):
        def adapt(self, model):
            return Wrapper([model.requires_grad_()])

    training = prepare(declare(method="wrapped"))

    with pytest.warns(AdviceWarning, match="generation is slow"):
        answers = train_and_generate(training, 1)
    assert answers == evaluate_plainly(training.tuner.model[0], training.task.tokenizer, 1)[1]
    declare(method="wrapped").build().check()
    with pytest.raises(UnsuitableMethod, match="num_beams is 2, but this method has no generate"):
        declare(method="wrapped", num_beams=2).build().check()


def test_penalty_gets_the_decoders_states_and_logits(declare):
    shapes = []

    @register_tuner
    class Watching(Full):
        def watch(self, inputs, features, logits):
            shapes.append((inputs["targets"].shape, inputs["decoder_input_ids"].shape, features.shape, logits.shape))
            return 0.0

        def step(self, loss):
            super().step(lambda: loss(penalty=self.watch))

    prepare(declare(method="watching", length=20)).step(1)

    size = shapes[0][0]
    assert shapes == [(size, size, (*size, 16), (*size, 14))]


def test_cut_rows_and_beams_are_described(declare):
    text = declare(num_beams=3).build().describe_inputs()[0]

    n_cut = sum(len(completion.split()) + 1 > LENGTH for completion in TABLE.completion)
    assert f"wrong in exact_match: {n_cut} rows" in text
    assert "answers are generated with 3 beams" in text


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"text": "", "max_new_tokens": 0}, "is an encoder-decoder: give --text"),
        ({"objective": "classification", "text_column": "prompt", "label_column": "completion"}, "labels as words"),
        ({"layers": 3}, "cannot be cut to 3 layers"),
        ({"family": "bart", "max_new_tokens": 21}, "writes at most 20 tokens"),
        ({"num_beams": 2, "max_new_tokens": 0}, "num_beams needs generated answers"),
        ({"num_beams": 0}, "num_beams must be"),
    ],
)
def test_unsuitable_input_is_refused(declare, changes, message):
    with pytest.raises(BadParameter, match=message):
        declare(**changes).build().check()
