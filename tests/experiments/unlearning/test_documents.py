"""An adapter of a language model forgets what somebody wants deleted."""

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

TOKENS, LENGTH, MASK = 100, 8, 99


def passages(count, seed=0):
    """Passages of any tokens but the mask: nothing helps to predict one but to have seen it."""
    return torch.randint(MASK, (count, LENGTH), generator=torch.Generator().manual_seed(seed))


def gpt2():
    torch.manual_seed(0)
    return loud(small_model(passages(50, seed=1), TOKENS, steps=1))


def bert():
    from transformers import BertConfig, BertForMaskedLM

    torch.manual_seed(0)
    sizes = {"hidden_size": 32, "num_hidden_layers": 1, "num_attention_heads": 2, "intermediate_size": 16}
    return loud(BertForMaskedLM(BertConfig(vocab_size=TOKENS, max_position_embeddings=LENGTH, **sizes)).eval())


def loud(model):
    """With words that differ as much as in a trained model, so that an adapter can choose between them."""
    with torch.no_grad():
        model.get_input_embeddings().weight.normal_()
    return model


def test_a_model_is_asked_for_every_token():
    asked, answers = make_inputs_and_targets(passages(3), MASK)
    assert (asked == MASK).sum(1).tolist() == [2] * 12
    assert torch.equal(asked.masked_scatter(asked == MASK, answers), passages(3).repeat_interleave(4, 0))
    model = bert()
    logits = Predictor(model, MASK)(asked)
    assert torch.allclose(logits.flatten(0, 1), model(input_ids=asked).logits[asked == MASK])


@pytest.mark.parametrize(("build", "mask"), [(gpt2, None), (bert, MASK)])
def test_what_was_learnt_is_remembered_and_another_adapter_that_never_saw_it_is_at_zero(build, mask):
    model = build()
    nets = Networks(lambda: Predictor(with_lora(model, 8), mask), Noise(0, [0]))
    groups = (make_inputs_and_targets(part[None], mask) for part in passages(46).split([8, 8, 30]))
    deletion = Deletion(nets, *groups, vocabulary=TOKENS, noise=Noise(1, [0]), training=15, lr=0.03)
    never, learnt = (deletion.after(Method(name, [name], {}, ""), Noise(2, [0]), 1) for name in ("oracle", "nothing"))
    assert learnt.memory > 0.3 > 2 * abs(never.memory)
    assert learnt.distance > 2 * never.distance


def test_to_know_kept_passages_better_is_no_fault():
    assert UnlearningScores(torch.tensor(-0.3), torch.tensor(0.4)).distance == pytest.approx(0.5)
    assert UnlearningScores(torch.tensor(-0.3), torch.tensor(-0.4)).distance == pytest.approx(0.3)


def test_the_smallest_adapter_answers_as_before_to_first_order():
    nets = Networks(lambda: Predictor(with_lora(gpt2(), 4)), Noise(0, [0], dtype=torch.float64))
    kept, forgotten = (make_inputs_and_targets(passages(2, seed)[None]) for seed in (0, 1))
    learnt = learn(
        initialise_adapters(nets, Noise(0, [0], dtype=torch.float64)), kept, Labels(TOKENS), steps=5, lr=0.01
    )
    request = Request(learnt, kept, forgotten, Labels(TOKENS), Noise(0, [0]), steps=1)
    gradients, theta = output_gradients(request, kept[0]), request.theta().detach()
    smaller = simplify(theta, gradients, 1.0)
    assert (gradients.mT @ (smaller - theta)[..., None]).abs().max() < 1e-10
    assert smaller.norm() < 0.9 * theta.norm()


def test_an_adapter_forgets_a_document_and_the_model_stays():
    model = with_lora(gpt2(), 4)
    documents = [one.tolist() for one in passages(8).reshape(4, -1)]
    kept, gone = (make_inputs_and_targets(windows(some, LENGTH)) for some in (documents[:3], documents[3:]))

    def losses():
        with torch.no_grad():
            return [float(Labels(TOKENS).loss(Predictor(model)(x), y)) for x, y in (kept, gone)]

    nets = Networks(lambda: Predictor(model), Noise(0, [0]))
    everything = make_inputs_and_targets(windows(documents, LENGTH)[None])
    learn(nets, everything, Labels(TOKENS), steps=20, lr=0.03)
    model.load_state_dict(nets[0].model.state_dict())
    before, base = losses(), {name: w.clone() for name, w in model.named_parameters() if not w.requires_grad}
    options = {"kept": documents[:3], "forgotten": documents[3:], "length": LENGTH, "steps": 10}
    for part in model.train().modules():
        if isinstance(part, torch.nn.Dropout):
            part.p = 0.1
    forget_documents(model, **options, method="neg_grad_plus", lr=0.01, weight=0.3)
    assert model.training
    model.eval()
    after = losses()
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


def test_a_setting_that_diverges_is_not_chosen():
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
        assert len({one["lr"] for one in settings}) == 3
        assert len({tuple(value for name, value in one.items() if name != "lr") for one in settings}) == 4


@pytest.fixture
def own(tmp_path):
    """A text, and a model of it."""
    folder, model = tmp_path / "texts", tmp_path / "model"
    folder.mkdir()
    for name, words in {"a": "wave salt ship", "b": "tree leaf moss"}.items():
        text = [words.split()[number] for number in torch.randint(3, (200,)).tolist()]
        (folder / name).write_text(" ".join(text))
    tokenizer = word_tokenizer(["wave salt ship tree leaf moss"])
    small_model(torch.zeros(1, LENGTH, dtype=torch.long), len(tokenizer), steps=1, width=8).save_pretrained(model)
    tokenizer.save_pretrained(model)
    return folder, model


def test_the_study_runs_on_a_model_and_text_of_ones_own(bandits, own, tmp_path, offline):
    folder, model = own
    sizes = {"method": "gd", "kept": 6, "forgotten": 2, "training": 2, "steps": 1, "length": LENGTH, "rank": 2}
    changes = [word for name, value in sizes.items() for word in ("--set", f"*.{name}={value}")]
    options = ("unlearning_text", "--model", model, "--text", folder, "--replications", 1, "--backend", "serial")
    ran = bandits("run", *options, *changes, "--out", tmp_path / "run")
    assert ran.code == 0, ran.err
    (facts,) = load(tmp_path / "run").trials
    assert facts.parameters["text"] == str(folder)
    few = bandits("run", *options, *changes, "--set", "*.kept=100", "--out", tmp_path / "few")
    assert few.code == 2
    assert re.search("50 .*passages.* 208", few.err.splitlines()[-1])


def test_a_model_that_predicts_no_words_is_refused(bandits, tmp_path):
    bert().bert.save_pretrained(tmp_path / "model")
    ran = bandits("run", "unlearning_text", "--model", tmp_path / "model", "--out", tmp_path / "run")
    assert ran.code == 2
    assert "is a BertModel, which has no language-model head" in ran.err.splitlines()[-1]
