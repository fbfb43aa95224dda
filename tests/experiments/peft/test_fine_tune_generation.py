"""Generated answers of `fine_tune`: equality with plain ``generate``, metrics, and today's model families."""

import copy
import json
import math
import shutil
import warnings
from contextlib import nullcontext
from unittest.mock import Mock

import pandas as pd
import pytest
import torch
from fine_tune_fixtures import load_from_guide, load_listing, play, prepare

from bandits import NeuralExperiment, load, load_plugin, run, trial
from bandits.errors import AdviceWarning, BadParameter, PlayError
from bandits.neural.batch import Batch
from bandits.neural.methods.peft.fine_tuning import generation
from bandits.neural.methods.peft.fine_tuning.answer_metrics import match_numbers
from bandits.neural.methods.peft.tuners import Full
from bandits.neural.plugins import register_metric, register_tuner
from bandits.neural.progress_file import ProgressFile
from bandits.neural.trials.cells import TrialCell
from bandits.neural.trials.job import TrialJob
from bandits.scheduler.settings import Settings
from bandits.scheduler.tasks import Task
from bandits.scheduler.worker import WorkerEnded

pytest.importorskip("peft")
tokenizers = pytest.importorskip("tokenizers")
transformers = pytest.importorskip("transformers")

pytestmark = pytest.mark.filterwarnings("ignore:.*answers were cut")
slow = pytest.mark.slow

N_TOKENS = 6
PROMPTS = [f"{7 ** (k % 9) + k}{'=?:'[k % 3]}" for k in range(41)]  # of unequal lengths
DECODER = {"vocab_size": 256, "hidden_size": 32, "intermediate_size": 32, "num_hidden_layers": 2, "head_dim": 16}
DECODER |= {"num_attention_heads": 2, "num_key_value_heads": 2, "initializer_range": 0.3}
DECODER |= {"pad_token_id": 0, "bos_token_id": None, "eos_token_id": 0, "tie_word_embeddings": False}
VISION = {"hidden_size": 16, "intermediate_size": 16, "num_hidden_layers": 1, "num_attention_heads": 2, "patch_size": 4}
HYBRID = {"layer_types": ["linear_attention", "full_attention"], "linear_key_head_dim": 4, "linear_value_head_dim": 4}
FAMILIES = {
    **dict.fromkeys(("llama", "qwen2", "qwen3", "gemma2", "phi3", "olmo2", "smollm3", "gpt_neox"), DECODER),
    **dict.fromkeys(("mistral", "gemma3_text"), DECODER | {"sliding_window": 5}),
    "gemma3": {"text_config": DECODER, "vision_config": VISION | {"image_size": 64}, "tie_word_embeddings": False},
    "mistral3": {"text_config": dict(DECODER), "vision_config": dict(VISION)},
    "qwen3_5": {"text_config": DECODER | HYBRID, "vision_config": {"depth": 1, "hidden_size": 16, "num_heads": 2}},
}


def save_model(folder, family, settings, template=None):
    """Save a random model that asks for sampling, with a tokeniser of bytes whose last token the model lacks."""
    letters = ["<end>", "<turn>", *sorted(tokenizers.pre_tokenizers.ByteLevel.alphabet())[:254], "<image>"]
    backend = tokenizers.Tokenizer(tokenizers.models.BPE({letter: k for k, letter in enumerate(letters)}, []))
    backend.pre_tokenizer = tokenizers.pre_tokenizers.ByteLevel(add_prefix_space=False)
    backend.decoder = tokenizers.decoders.ByteLevel()
    backend.add_special_tokens(["<end>", "<turn>", "<image>"])
    options = {"eos_token": "<end>", "chat_template": template}
    transformers.PreTrainedTokenizerFast(tokenizer_object=backend, **options).save_pretrained(folder)

    torch.manual_seed(0)
    kind = "AutoModelForImageTextToText" if "vision_config" in settings else "AutoModelForCausalLM"
    model = getattr(transformers, kind).from_config(transformers.AutoConfig.for_model(family, **settings))
    model.get_output_embeddings().weight.data[1] = 0  # so an adapter cannot predict <turn>
    model.generation_config.update(do_sample=True, repetition_penalty=5.0, no_repeat_ngram_size=1, min_new_tokens=5)
    model.save_pretrained(folder)
    return str(folder)


@pytest.fixture(scope="module")
def declare(tmp_path_factory):
    """Return a function that declares a trial. The second test file has references alone."""
    root = tmp_path_factory.mktemp("generation")
    table = pd.DataFrame({"prompt": PROMPTS, "completion": "#18", "answer": ["18.0", "-18", "3"] * 13 + ["18"] * 2})
    files = {"train.csv": table[:30], "test_a.csv": table[30:36], "test_b.csv": table[36:].drop(columns="completion")}
    for name, rows in files.items():
        rows.to_csv(root / name, index=False)
    parameters = {"model": save_model(root / "gpt2", "gpt2", DECODER), "text": [str(root / name) for name in files]}
    parameters |= {"max_new_tokens": N_TOKENS, "answer_column": "answer", "steps": 2, "lr": 0.002, "batch_size": 4}
    return lambda **changes: trial("fine_tune", **parameters | changes)


def train_and_generate(training, num_beams=1):
    training.train(Batch(3, [0], training.device), with_curves=False)
    rows = training.task.select_questions(training.task.division.parts["test"])
    answers = generation.generate_answers(training, rows, N_TOKENS, num_beams=num_beams)
    return [answers[row].text for row in rows]


def generate_singly(training, model, **options):
    tokenizer = training.task.tokenizer
    options |= {"do_sample": False, "repetition_penalty": 1.0, "no_repeat_ngram_size": 0, "min_new_tokens": 0}
    texts = []
    for prompt in PROMPTS[30:]:
        inputs = tokenizer(prompt, return_tensors="pt").to(training.device)
        with training.task.autocast(training.device):
            tokens = model.eval().generate(**inputs, max_new_tokens=N_TOKENS, **options)
        texts.append(tokenizer.decode(tokens[0, len(prompt) :].tolist(), skip_special_tokens=True))
    assert len(set(texts)) > 1
    return texts


@pytest.mark.parametrize("precision", ["float32", pytest.param("bfloat16", marks=slow)])
@pytest.mark.parametrize(
    "method", ["lora", "full", "prompt_tuning", "svfit", pytest.param("prefix_tuning", marks=slow)]
)
def test_answers_equal_those_of_unbatched_generate(declare, tmp_path, method, precision):
    load_from_guide("my_tuner.py", tmp_path)
    training = prepare(declare(method=method, precision=precision))

    with warnings.catch_warnings(action="error", category=AdviceWarning):
        assert train_and_generate(training) == generate_singly(training, training.tuner.model)
    assert training.tuner.model.generation_config.repetition_penalty == 5


@pytest.mark.parametrize("method", ["lora", pytest.param("prefix_tuning", marks=slow)])
def test_beam_search_on_padded_prompts_equals_that_of_unbatched_generate(declare, method):
    training = prepare(declare(method=method))

    answers = train_and_generate(training, num_beams=3)

    assert answers == generate_singly(training, training.tuner.model, num_beams=3)
    assert answers != generate_singly(training, training.tuner.model)


@slow
@pytest.mark.parametrize("method", ["lora", "prompt_tuning"])
def test_answers_on_a_gpu_equal_those_of_unbatched_generate(declare, gpu, method):
    instance = declare(method=method).build()
    training = instance._prepare(instance._load_task().load_model().to(gpu), 0)

    assert train_and_generate(training) == generate_singly(training, training.tuner.model)


@pytest.mark.parametrize("is_wrapped", [False, pytest.param(True, marks=slow)])
def test_method_that_depends_on_positions_generates_without_padding_and_cache(declare, is_wrapped):
    class Wrapper(torch.nn.ModuleList):
        def forward(self, **inputs):
            return self[0](**inputs)

    @register_tuner
    class FirstToken(Full):
        def adapt(self, model):
            model.transformer.wte.register_forward_hook(lambda _, __, x: torch.cat([-x[:, :1], x[:, 1:]], 1))
            self.base = model.requires_grad_()
            return Wrapper([model]) if is_wrapped else model

    training = prepare(declare(method="firsttoken"))

    with pytest.warns(AdviceWarning, match="generation is slow"):
        assert train_and_generate(training) == generate_singly(training, training.tuner.base, use_cache=False)


@slow
@pytest.mark.parametrize("family", FAMILIES)
def test_family_trains_generates_and_saves(declare, tmp_path, family):
    spec = declare(model=save_model(tmp_path, family, FAMILIES[family]), metric="number_match")
    spec.build().check()
    training = prepare(spec)

    assert train_and_generate(training) == generate_singly(training, training.tuner.model)
    assert all(weight.grad is not None for weight in training.tuner.weights)
    assert (play(spec, keep=1)[1].folder() / "adapter").is_dir()


@pytest.mark.parametrize("method", ["lora", pytest.param("full", marks=slow)])
def test_vision_tower_is_not_trained(declare, tmp_path, method):
    models = [save_model(tmp_path / family, family, FAMILIES[family]) for family in ("gemma3", "gemma3_text")]

    with_tower, without = (prepare(declare(model=model, method=method, layers=1)) for model in models)

    assert with_tower.trainable == without.trainable


def test_token_that_the_model_lacks_is_refused_only_in_the_data(declare, tmp_path):
    pd.DataFrame({"prompt": PROMPTS, "completion": "<image>"}).to_csv(tmp_path / "rows.csv", index=False)

    with pytest.raises(BadParameter, match="the data have the token <image>"):
        declare(text=str(tmp_path / "rows.csv"), answer_column="").build().check()


@pytest.mark.parametrize(
    ("method", "chat_template", "score"),
    [("lora", True, 0), pytest.param("lora", False, 1, marks=slow), pytest.param("full", True, 1, marks=slow)],
)
def test_end_token_that_is_not_learnt_gets_advice(declare, tmp_path, method, chat_template, score):
    template = (
        "{% for turn in messages %}:{{ turn.content }}<turn>{{ '\n' }}{% endfor %}{{ ':' * add_generation_prompt }}"
    )
    pd.DataFrame({"instruction": PROMPTS, "output": "18"}).to_csv(tmp_path / "rows.csv", index=False)
    inputs = {"model": save_model(tmp_path / "llama", "llama", DECODER, template), "text": str(tmp_path / "rows.csv")}
    spec = declare(**inputs, method=method, chat_template=chat_template, answer_column="", steps=60, lr=0.02)

    with nullcontext() if score else pytest.warns(UserWarning, match="end token <turn>.*chat_template=false"):
        logged, _ = play(spec)

    assert (logged["exact_match"], logged["cut_answers"]) == (score, 8 * (1 - score))


@pytest.mark.parametrize(
    ("answer", "right", "wrong"),
    [
        ("2 cost $1,250.", "1250", "250"),
        ("so x = -3", "\N{MINUS SIGN}3", "3"),
        ("she owes -$3", "-3", "3"),
        ("16-3", "3", "-3"),
        ("18.0", "9 * 2\n#### 18", "0"),
        ("about .5", "0.50", "5"),
        ("so...5", "5", "0.5"),
        ("1,2,3", "3", "123"),
        ("0.6666666666666667", "0.6666666666666666", "0.67"),
        ("0.667", "0.6666666666666666", "0.6667"),
        ("0.000333", "0.0003333333333333", "0.0006666666666666"),
        ("0.00001", "1e-05", "5"),
        ("12345678901234567891", "12,345,678,901,234,567,891", "12345678901234567890"),
    ],
)
def test_last_numbers_are_compared_by_value(answer, right, wrong):
    assert match_numbers([answer, "none", answer], [right, "none", "none"]) == 1 / 3
    assert match_numbers([answer], [wrong]) == 0


def test_each_test_file_is_scored_and_kept_in_its_order(declare):
    logged, batch = play(declare(method="full", steps=50, lr=0.03), keep=1)

    kept = [json.loads(line) for line in (batch.folder() / "answers.jsonl").read_text().splitlines()]
    assert [line["prompt"] for line in kept] == PROMPTS[30:]
    assert kept[6] == {"prompt": PROMPTS[36], "answer": "#18", "reference": "18.0", "cut": False, "file": "b"}
    assert [logged[f"number_match{file}"] for file in ("", "@a", "@b")] == [5 / 11, 2 / 6, 3 / 5]
    assert logged["loss"] == logged["loss@a"]
    assert "loss@b" not in logged


def test_file_with_references_alone_has_a_score_and_no_part_in_the_loss(declare, tmp_path):
    rows = [{"prompt": prompt, "completion": "", "answer": "17.999999999999996"} for prompt in PROMPTS[36:]]
    (tmp_path / "test_b.json").write_text(json.dumps(rows))
    files = [shutil.copy(file, tmp_path) for file in declare().given["text"][:2]]
    spec = declare(method="full", steps=50, lr=0.03, text=[*files, str(tmp_path / "test_b.json")])
    metrics = play(spec)[0]

    assert metrics["number_match@b"] == 1
    assert metrics["loss"] == metrics["loss@a"]


def test_file_with_empty_completions_and_no_references_is_refused(declare, tmp_path):
    (tmp_path / "test.json").write_text(json.dumps([{"prompt": prompt, "completion": ""} for prompt in PROMPTS[36:]]))

    with pytest.raises(BadParameter, match=r"every completion of .* is empty"):
        declare(text=[declare().given["text"][0], str(tmp_path / "test.json")]).build().check()


def test_references_without_numbers_get_a_warning_although_no_metric_is_named(declare, tmp_path):
    pd.DataFrame({"prompt": PROMPTS[36:], "completion": "B", "answer": "B"}).to_csv(tmp_path / "test.csv", index=False)

    with pytest.warns(UserWarning, match="5 of 5 test rows as wrong, because the reference has no number"):
        declare(text=[declare().given["text"][0], str(tmp_path / "test.csv")]).build().check()


def test_hook_that_indexes_a_position_takes_the_slow_path(declare):
    @register_tuner
    class SecondToken(Full):
        def adapt(self, model):
            model.transformer.wte.register_forward_hook(lambda _, __, x: x.index_fill(1, torch.tensor([1]), 0.1))
            return model.requires_grad_()

    training = prepare(declare(method="secondtoken"))
    with pytest.warns(AdviceWarning, match="generation is slow"):
        answers = train_and_generate(training)
    assert answers == generate_singly(training, training.tuner.model, use_cache=False)


def test_generation_has_its_own_batch_and_its_own_remedy(declare, monkeypatch):
    sizes = []
    decode = generation._Decoder.decode_with_cache
    monkeypatch.setattr(
        generation._Decoder, "decode_with_cache", lambda *given: sizes.append(len(given[1])) or decode(*given)
    )
    job = TrialJob(TrialCell(declare(micro_batch=1, generation_batch=8), 3, 1))

    job.run(0, 1)
    assert sizes == [8, 3]

    monkeypatch.setattr(generation._Decoder, "_generate", Mock(side_effect=torch.OutOfMemoryError("out of memory")))
    with pytest.raises(PlayError, match=r'generation_batch=2"$'):
        job.run(0, 1)
    assert "micro_batch or generation_batch" in str(WorkerEnded(Task(job, 0, 1), -9, ""))


def compute_penalty(inputs, features, logits):
    """A mean over the targets, which for completions are single tokens."""
    is_target = inputs["targets"] != -100
    return 0.3 * features[is_target].abs().mean() + 0.7 * (logits[is_target] - 1).square().mean()


@pytest.mark.parametrize(("micro_batch", "max_grad_norm"), [(0, 0), (3, 0), (2, 0.01)])
@pytest.mark.parametrize("objective", ["classification", "completion"])
def test_gradients_with_a_penalty_equal_those_of_a_plain_loop(tmp_path, objective, micro_batch, max_grad_norm):
    @register_tuner
    class Penalised(Full):
        def step(self, loss):
            super().step(lambda: loss(penalty=compute_penalty))

    pd.DataFrame({"text": PROMPTS[:39], "label": ["a", "bb", "cccc"] * 13}).to_csv(tmp_path / "rows.csv", index=False)
    data = {"model": save_model(tmp_path / "model", "llama", DECODER), "text": str(tmp_path / "rows.csv")}
    sizes = {"batch_size": 7, "micro_batch": micro_batch, "max_grad_norm": max_grad_norm}
    training = prepare(trial("fine_tune", method="penalised", objective=objective, **data, **sizes))
    model, head = copy.deepcopy((training.tuner.model, training.head))
    inputs = training.task.make_inputs(training.batches[0], training.device)

    mask = inputs["attention_mask"]
    output = model(inputs["input_ids"], attention_mask=mask, output_hidden_states=True)
    features = output.hidden_states[-1]
    if objective == "classification":
        features = (features * mask[..., None]).sum(1) / mask.sum(1, keepdim=True)
    logits = head(features) if objective == "classification" else output.logits
    loss = torch.nn.functional.cross_entropy(logits.flatten(0, -2), inputs["targets"].flatten())
    (loss + compute_penalty(inputs, features, logits)).backward()
    expected = [*model.parameters(), *head.parameters()]
    torch.nn.utils.clip_grad_norm_(expected, max_grad_norm or math.inf)

    assert training.evaluate(training.batches[0])["loss"] == pytest.approx(loss.item(), rel=1e-5)
    assert training.step(1)[0].item() == pytest.approx(loss.item(), rel=1e-5)
    for found, weight in zip([*training.tuner.weights, *training.head.parameters()], expected, strict=True):
        assert (found.grad - weight.grad).norm() < 1e-4 * weight.grad.norm()


def test_kl_penalty_of_the_listings_stays_near_the_base_model(declare):
    load_listing("my_kl.py")
    free, anchored = (
        play(declare(method="anchoredlora", options={"beta": beta}, steps=20, lr=0.02))[0] for beta in (0.0, 30.0)
    )

    assert free["loss"] < anchored["loss"] - 1


def test_references_alone_need_a_metric_of_answers(declare):
    spec = declare(text=declare().given["text"][::2])

    with pytest.raises(BadParameter, match="references alone, and so no loss"):
        spec.build().check()
    with pytest.warns(UserWarning, match="5 of 5 answers were cut at max_new_tokens=6"):
        logged, batch = play(spec.with_parameters(metric="number_match"), keep=1)

    assert (logged["number_match"], logged["cut_answers"]) == (0, 5)
    assert (batch.folder() / "adapter").is_dir()


def test_diverged_model_has_no_score(declare):
    @register_tuner
    class Diverging(Full):
        def step(self, loss):
            self.weights[0].data.fill_(math.nan)

    assert math.isnan(play(declare(method="diverging"))[0]["number_match"])


@slow
def test_users_metric_decides_the_tuning_against_the_loss(declare, tmp_path):
    @register_metric(better="smaller")
    def hashes(answers, references):
        return sum(answer.startswith("#") for answer in answers)

    study = NeuralExperiment(
        name="a", trials=[declare(method="full", lr=None, steps=20, metric="hashes")], replications=1
    )
    run(study, tmp_path / "run", settings=Settings(debug=True))

    rows = load(tmp_path / "run/tuning").to_pandas().pivot_table("value", "trial", "metric", observed=True)
    best = rows.sort_values(["hashes", "loss"]).index[0]
    assert best != rows["loss"].idxmin()
    assert f"lr={load(tmp_path / 'run').trials[0].parameters['lr']}," in best.replace(")", ",")


def test_only_a_users_metric_belongs_to_the_key(declare):
    @register_metric
    def rows(answers, references):
        return len(answers)

    plain, built_in, own = (declare(metric=metric) for metric in ("", "number_match", ["rows", "number_match"]))

    assert plain.identity == built_in.identity != own.identity
    assert own.build().headline[0] == "number_match"
    assert play(own)[0]["rows@b"] == 5


def test_job_shows_the_progress_of_the_generation(declare, monkeypatch):
    job = TrialJob(TrialCell(declare(), 3, 2))
    lines = []
    write = ProgressFile.write
    monkeypatch.setattr(generation, "_PROGRESS_S", 0)
    monkeypatch.setattr(ProgressFile, "write", lambda *given: (write(*given), lines.append(job.progress_note(0))))

    job.run(1, 1)

    assert lines == [f"replication 1: {n} of 11 answers generated" for n in (0, 4, 8)]
    assert job.progress_note(0) is None


PLUGIN = """from bandits.neural.plugins import Tuner, register_metric, register_tuner
@register_metric
def broken(answers, references):
    return 1 / 0
@register_metric
def f1(answers, references):
    return 0
@register_metric
def of_samples(samples):
    return 0
@register_metric
def several(answers, references):
    return {"rouge1": 0}
@register_tuner
class Faulty(Tuner):
    def adapt(self, model):
        return {}["layer"]
"""


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"metric": "broken"}, r"ZeroDivisionError.*mine.py:4"),
        ({"method": "faulty"}, r"KeyError.*mine.py:17"),
        ({"metric": "f1"}, "give your metric another name"),
        ({"metric": "of_samples"}, "must take two lists"),
        ({"metric": "several"}, "must return one number"),
        ({"metric": "rouge"}, "needs @register_metric"),
        ({"max_new_tokens": 0}, "answer_column needs generated answers"),
        ({"max_new_tokens": 0, "answer_column": "", "metric": "number_match"}, "number_match needs generated"),
        ({"max_new_tokens": 1020}, "reads at most 1024 tokens"),
        ({"answer_column": "anwser"}, "anwser"),
        ({"text": "", "model": ""}, "needs prompts with answers"),
    ],
)
def test_mistake_gets_one_line(declare, tmp_path, changes, message):
    (tmp_path / "mine.py").write_text(PLUGIN)
    load_plugin(tmp_path / "mine.py")

    def check_and_play():
        declare(**changes).build().check()
        TrialJob(TrialCell(declare(**changes), 3, 1)).run(0, 1)

    with pytest.raises((BadParameter, PlayError), match=message):
        check_and_play()


def test_other_spelling_of_a_hook_is_refused_in_every_trial(declare):
    @register_tuner
    class Descent(Full):
        def make_optimizer(self, weights):
            return torch.optim.SGD(weights)

    for lr in (0.1, 0.2):
        with pytest.raises(BadParameter, match=r"make_optimizer is never called.*override make_optimiser"):
            declare(method="descent", lr=lr).build().check()
