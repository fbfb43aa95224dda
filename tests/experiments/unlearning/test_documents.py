"""Unlearning of documents in the LoRA adapter of a language model."""

from __future__ import annotations

import re

import pytest
import torch

from bandits import load
from bandits.errors import BadParameter
from bandits.experiments.unlearning.unlearning_text import UnlearningText
from bandits.neural.errors import NumericalError
from bandits.neural.methods.language.predictors import Predictor, make_inputs_and_targets, small_model
from bandits.neural.methods.unlearning.deletion import Deletion, UnlearningScores, initialise_adapters, learn
from bandits.neural.methods.unlearning.documents import forget_documents, windows
from bandits.neural.methods.unlearning.methods import Method
from bandits.neural.methods.unlearning.minnorm_og import output_gradients, simplify
from bandits.neural.methods.unlearning.request import Labels, Request
from bandits.neural.noise import Noise
from bandits.neural.training.networks import Networks

pytest.importorskip("peft", reason="peft is not installed: the extra neural has it")

from bandits.neural.methods.language.encoders import with_lora, word_tokenizer

pytestmark = pytest.mark.slow

TOKENS = 100
LENGTH = 8
MASK = 99


def draw_passages(count, seed=0):
    """Return uniformly random passages without the mask token: only memorisation can predict such a passage."""
    return torch.randint(MASK, (count, LENGTH), generator=torch.Generator().manual_seed(seed))


def make_gpt2():
    torch.manual_seed(0)
    return enlarge_embeddings(small_model(draw_passages(50, seed=1), TOKENS, steps=1))


def make_bert():
    from transformers import BertConfig, BertForMaskedLM

    torch.manual_seed(0)
    sizes = {"hidden_size": 32, "num_hidden_layers": 1, "num_attention_heads": 2, "intermediate_size": 16}
    return enlarge_embeddings(
        BertForMaskedLM(BertConfig(vocab_size=TOKENS, max_position_embeddings=LENGTH, **sizes)).eval()
    )


def enlarge_embeddings(model):
    """With words that differ as much as in a trained model, so that an adapter can choose between them."""
    with torch.no_grad():
        model.get_input_embeddings().weight.normal_()
    return model


def test_masked_inputs_cover_every_token():
    inputs, targets = make_inputs_and_targets(draw_passages(3), MASK)

    assert (inputs == MASK).sum(1).tolist() == [2] * 12
    assert torch.equal(inputs.masked_scatter(inputs == MASK, targets), draw_passages(3).repeat_interleave(4, 0))

    model = make_bert()
    logits = Predictor(model, MASK)(inputs)
    assert torch.allclose(logits.flatten(0, 1), model(input_ids=inputs).logits[inputs == MASK])


@pytest.mark.parametrize(("build", "mask"), [(make_gpt2, None), (make_bert, MASK)])
def test_memory_score_is_high_after_training_and_near_zero_for_the_oracle(build, mask):
    model = build()
    nets = Networks(lambda: Predictor(with_lora(model, 8), mask), Noise(0, [0]))

    groups = (make_inputs_and_targets(part[None], mask) for part in draw_passages(46).split([8, 8, 30]))

    deletion = Deletion(nets, *groups, vocabulary=TOKENS, noise=Noise(1, [0]), training=15, lr=0.03)
    oracle, learnt = (deletion.after(Method(name, [name], {}, ""), Noise(2, [0]), 1) for name in ("oracle", "nothing"))
    assert learnt.memory > 0.3 > 2 * abs(oracle.memory)
    assert learnt.distance > 2 * oracle.distance


def test_distance_does_not_penalise_gains_on_retained_passages():
    assert UnlearningScores(torch.tensor(-0.3), torch.tensor(0.4)).distance == pytest.approx(0.5)
    assert UnlearningScores(torch.tensor(-0.3), torch.tensor(-0.4)).distance == pytest.approx(0.3)


def test_minimum_norm_adapter_keeps_outputs_to_first_order():
    nets = Networks(lambda: Predictor(with_lora(make_gpt2(), 4)), Noise(0, [0], dtype=torch.float64))
    kept, forgotten = (make_inputs_and_targets(draw_passages(2, seed)[None]) for seed in (0, 1))
    learnt = learn(
        initialise_adapters(nets, Noise(0, [0], dtype=torch.float64)), kept, Labels(TOKENS), steps=5, lr=0.01
    )
    request = Request(learnt, kept, forgotten, Labels(TOKENS), Noise(0, [0]), steps=1)
    gradients = output_gradients(request, kept[0])
    theta = request.theta().detach()

    smaller = simplify(theta, gradients, 1.0)

    assert (gradients.mT @ (smaller - theta)[..., None]).abs().max() < 1e-10
    assert smaller.norm() < 0.9 * theta.norm()


def test_forgetting_raises_the_document_loss_and_keeps_the_base_weights():
    model = with_lora(make_gpt2(), 4)
    documents = [tokens.tolist() for tokens in draw_passages(8).reshape(4, -1)]
    kept, forgotten = (make_inputs_and_targets(windows(subset, LENGTH)) for subset in (documents[:3], documents[3:]))

    def compute_losses():
        with torch.no_grad():
            return [float(Labels(TOKENS).loss(Predictor(model)(x), y)) for x, y in (kept, forgotten)]

    nets = Networks(lambda: Predictor(model), Noise(0, [0]))
    everything = make_inputs_and_targets(windows(documents, LENGTH)[None])
    learn(nets, everything, Labels(TOKENS), steps=20, lr=0.03)
    model.load_state_dict(nets[0].model.state_dict())

    before = compute_losses()
    base = {name: w.clone() for name, w in model.named_parameters() if not w.requires_grad}
    options = {"kept": documents[:3], "forgotten": documents[3:], "length": LENGTH, "steps": 10}
    for part in model.train().modules():
        if isinstance(part, torch.nn.Dropout):
            part.p = 0.1
    forget_documents(model, **options, method="neg_grad_plus", lr=0.01, weight=0.3)

    assert model.training

    model.eval()
    after = compute_losses()
    assert after[1] - before[1] > 0.2 > 4 * (after[0] - before[0])
    assert all(torch.equal(w, base[name]) for name, w in model.named_parameters() if name in base)

    with pytest.raises(BadParameter, match="method must be one of"):
        forget_documents(model, **options, method="retrain")
    with pytest.raises(BadParameter, match=r"document 0 .*3 tokens.* 8"):
        forget_documents(model, **{**options, "forgotten": [[1, 2, 3]]})
    with pytest.raises(BadParameter, match=r"document 1 .*shares a passage"):
        forget_documents(model, **{**options, "forgotten": [documents[3], documents[0][:LENGTH]]})


def test_passages_reach_to_the_end_of_a_document():
    assert windows([range(9), range(3), range(4)], 4).tolist() == [
        [0, 1, 2, 3],
        [3, 4, 5, 6],
        [5, 6, 7, 8],
        [0, 1, 2, 3],
    ]


def test_setting_that_diverges_is_not_chosen():
    def distance(options):
        if options["lr"] > 0.01:
            raise NumericalError("training diverged")
        return -options["lr"]

    assert UnlearningText(method="ga").choose(distance) == {"lr": 0.0087}


def test_fewer_tries_are_spread_over_the_settings():
    tried = []
    UnlearningText(method="gd", tries=3).choose(lambda options: tried.append(options["lr"]) or 0.0)

    assert tried == [0.001, 0.0064, 0.03]
    for method in ("ridge", "minnorm_og"):
        settings = []
        UnlearningText(method=method, tries=6).choose(lambda options, seen=settings: seen.append(options) or 0.0)
        assert len({setting["lr"] for setting in settings}) == 3
        assert len({tuple(value for name, value in setting.items() if name != "lr") for setting in settings}) == 4


@pytest.fixture
def text_and_model(tmp_path):
    """A text, and a model of it."""
    folder = tmp_path / "texts"
    model = tmp_path / "model"
    folder.mkdir()
    for name, words in {"a": "wave salt ship", "b": "tree leaf moss"}.items():
        text = [words.split()[number] for number in torch.randint(3, (200,)).tolist()]
        (folder / name).write_text(" ".join(text))
    tokenizer = word_tokenizer(["wave salt ship tree leaf moss"])
    small_model(torch.zeros(1, LENGTH, dtype=torch.long), len(tokenizer), steps=1, width=8).save_pretrained(model)
    tokenizer.save_pretrained(model)
    return folder, model


def test_study_runs_on_a_user_model_and_text(bandits, text_and_model, tmp_path, offline):
    folder, model = text_and_model
    sizes = {"method": "gd", "kept": 6, "forgotten": 2, "training": 2, "steps": 1, "length": LENGTH, "rank": 2}
    changes = [word for name, value in sizes.items() for word in ("--set", f"*.{name}={value}")]
    options = ("unlearning_text", "--model", model, "--text", folder, "--replications", 1, "--backend", "serial")

    result = bandits("run", *options, *changes, "--out", tmp_path / "run")

    assert result.code == 0, result.err
    (cell,) = load(tmp_path / "run").trials
    assert cell.parameters["text"] == str(folder)

    more_kept = [word.replace("kept=6", "kept=100") for word in changes]
    too_few_passages = bandits("run", *options, *more_kept, "--out", tmp_path / "few")
    assert too_few_passages.code == 2
    assert re.search("50 .*passages.* 208", too_few_passages.err.splitlines()[-1])


def test_model_that_predicts_no_words_is_refused(bandits, tmp_path):
    make_bert().bert.save_pretrained(tmp_path / "model")

    result = bandits("run", "unlearning_text", "--model", tmp_path / "model", "--out", tmp_path / "run")

    assert result.code == 2
    assert "is a BertModel, which has no language-model head" in result.err.splitlines()[-1]
