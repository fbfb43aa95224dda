"""Anchored masked diffusion of text (ADLM): exact bounds on a tiny language, training and pre-trained models."""

from __future__ import annotations

import math
from itertools import repeat
from types import SimpleNamespace

import numpy as np
import pytest
import torch

from bandits import load, trial
from bandits.errors import BadParameter, PlayError
from bandits.experiments.language.pretrained_language import _compute_logits
from bandits.neural.errors import TokenError
from bandits.neural.experiment import TrialCell
from bandits.neural.methods.language.anchored import anchored_loss, rare_tokens
from bandits.neural.methods.language.counted_tables import Star, compute_table_nll
from bandits.neural.methods.language.exact_language import Language, anchored_bound, bound, sampled
from bandits.neural.methods.language.masked_diffusion import (
    compute_reverse_step,
    compute_token_nll,
    hide,
    substitute,
    unmask,
)
from bandits.neural.methods.language.own_text import tokenise_text
from bandits.neural.methods.language.texts import Pieces, RareWord, characters, read_python_manual
from bandits.neural.noise import Noise
from bandits.neural.trials.job import TrialJob
from bandits.registry import lookup

pytestmark = pytest.mark.slow

COMMON = (1, 0, 0)
RARE = (0, 1, 1)
LANGUAGE = Language({COMMON: 0.9, RARE: 0.1})


def average_over_texts(common, rare):
    return 0.9 * common + 0.1 * rare


@pytest.mark.parametrize(
    ("steps", "common", "rare", "expected", "sampler_nll"),
    [
        (1, 0.316082, 6.907755, 0.975249, 0.975249),
        (3, 0.163894, 3.581799, 0.505685, 0.428231),
        (10, 0.121691, 2.659486, 0.375471, 0.353138),
        (100, 0.106946, 2.337239, 0.329975, 0.327793),
    ],
)
def test_optimal_denoiser_has_the_known_bound_and_sampler_nll(steps, common, rare, expected, sampler_nll):
    bounds = [bound(LANGUAGE.denoise, text, steps) for text in (COMMON, RARE)]

    assert bounds == pytest.approx([common, rare], abs=1e-6)
    assert average_over_texts(*bounds) == pytest.approx(expected, abs=1e-6)

    distribution = sampled(LANGUAGE.denoise, length=3, tokens=2, steps=steps)
    assert sum(distribution.values()) == pytest.approx(1)
    assert average_over_texts(*(-math.log(distribution[text]) for text in (COMMON, RARE))) == pytest.approx(
        sampler_nll, abs=1e-6
    )
    assert pytest.approx(0.325083, abs=1e-6) == LANGUAGE.entropy < sampler_nll <= expected + 1e-12


def test_denoiser_without_context_pays_for_every_token():
    marginals = torch.tensor([[0.1, 0.9, 0], [0.9, 0.1, 0], [0.9, 0.1, 0]], dtype=torch.float64)

    def denoise_independently(z):
        return substitute(marginals.log().expand(*z.shape, 3), z)

    for steps in (1, 10):
        assert average_over_texts(
            *(bound(denoise_independently, text, steps) for text in (COMMON, RARE))
        ) == pytest.approx(0.975249, abs=1e-6)


def test_anchored_bound_adds_the_weighted_anchor_loss():
    arguments = {"steps": 3, "anchors": [1], "gamma": 3e-3}

    bounds = [anchored_bound(LANGUAGE.denoise, LANGUAGE.denoise, text, **arguments) for text in (COMMON, RARE)]

    assert bounds == pytest.approx([0.164058, 3.585381], abs=1e-6)


def test_invalid_tokens_and_languages_are_rejected():
    for text in ((1, 0, 2), (1, 0, 3), (-1, 0, 0)):
        with pytest.raises(TokenError, match=r"must lie in 0 \.\. 1, got .*: 2 is the mask token"):
            bound(LANGUAGE.denoise, text, steps=3)

    for texts in ({(0, 1): 0.5, (1,): 0.5}, {(0, -1): 1.0}, {(0, 1): 0.5}, {(0, 1): 1.5, (1, 1): -0.5}):
        with pytest.raises(TokenError, match=r"same length|add up to 1"):
            Language(texts)


def test_reverse_step_matches_worked_examples_with_and_without_remasking():
    z = torch.tensor([2, 2, 2])  # token 2 is the mask

    transition = compute_reverse_step(LANGUAGE.denoise(z), z, 2 / 3, 1 / 3)

    assert float(transition[0, 2] * transition[1, 0] * transition[2, 2]) == pytest.approx(0.1125)
    assert float(transition[0, 1] * transition[1, 0] * transition[2, 2]) == pytest.approx(0.10125)

    z = torch.tensor([1, 2, 2])
    transition = compute_reverse_step(LANGUAGE.denoise(z), z, 2 / 3, 1 / 3, remask=0.5)
    assert transition.sum(-1).tolist() == pytest.approx([1, 1, 1])
    assert transition[0].tolist() == pytest.approx([0, 0.5, 0.5])

    with pytest.raises(BadParameter, match=r"remask must lie in \[0, s / \(1 - t\)\]"):
        compute_reverse_step(LANGUAGE.denoise(z), z, 0.5, 0.1, remask=0.3)


def test_sampler_frequencies_match_the_exact_distribution():
    noise = Noise(0, [0], dtype=torch.float64)
    *_, texts = unmask(LANGUAGE.denoise, torch.full((4000, 3), 2), 3, (noise.uniform(4000, 3)[0] for _ in repeat(0)))
    share = float((texts == torch.tensor(COMMON)).all(-1).double().mean())

    assert share == pytest.approx(sampled(LANGUAGE.denoise, 3, 2, 3)[COMMON], abs=0.02)


def test_weighted_masked_loss_equals_the_continuous_time_bound():
    """Averaged over the number of masked tokens, the optimal denoiser's loss is the text's negative log-likelihood."""
    noise = Noise(0, [0], dtype=torch.float64)
    x = torch.tensor(COMMON).expand(30_000, 3)
    z, weight = hide(x, noise.uniform(30_000, 3)[0], 1 + torch.arange(30_000) % 3, 2)

    loss = (compute_token_nll(LANGUAGE.denoise(z), x) * weight).sum(-1).mean()

    assert float(loss) == pytest.approx(-math.log(0.9), abs=0.002)


def test_anchor_loss_counts_rare_tokens_and_visible_anchors_on_request():
    x = torch.tensor([[0, 1, 1, 2]])

    assert rare_tokens(x, 1).tolist() == [[True, False, False, True]]
    weight = torch.tensor([[4.0, 0, 0, 0]])
    logits = torch.zeros(1, 4, 4)
    arguments = (logits, logits, x, weight, rare_tokens(x, 1))
    plain = float(anchored_loss(*arguments, gamma=0.0))
    assert plain == pytest.approx(math.log(3))  # the mask token is never predicted
    assert float(anchored_loss(*arguments, gamma=1.0)) - plain == pytest.approx(math.log(4))
    assert float(anchored_loss(*arguments, gamma=1.0, hidden_only=False)) - plain == pytest.approx(2 * math.log(4))


@pytest.mark.parametrize(
    ("texts", "by_all", "by_anchor"),
    [(50, 7.580568, 6.544148), (200, 6.805080, 6.180787), (1000, 6.313902, 6.009295), (20_000, 6.017661, 5.976863)],
)
def test_counting_by_the_anchor_needs_fewer_texts(texts, by_all, by_anchor):
    star = Star(np.random.default_rng(0))

    assert star.entropy == pytest.approx(5.981081, abs=1e-6)
    train = star.draw(np.random.default_rng(1), texts)
    test = star.draw(np.random.default_rng(99), 20_000)
    assert compute_table_nll(train, test, anchored=False) == pytest.approx(by_all, abs=1e-6)
    assert compute_table_nll(train, test, anchored=True) == pytest.approx(by_anchor, abs=1e-6)


def test_texts_have_one_rare_word_or_are_the_manual():
    noise = Noise(0, [0, 1])
    synthetic = RareWord(12, noise)

    assert ((synthetic.draw(noise, 50) < synthetic.words).sum(-1) == 1).all()
    assert synthetic.entropy.shape == (2,)

    real = Pieces(characters(read_python_manual()), 64, noise)
    assert real.draw(noise, 3).shape == real.held_out(noise, 3).shape == (2, 3, 64)


@pytest.mark.parametrize("method", ["adlm", "mdlm", "autoregressive"])
def test_small_model_learns_to_use_the_context(method):
    declared = trial("language_model", method=method, words=6, width=16, texts=32, steps=60, lr=0.02)

    rows = TrialJob(TrialCell(declared, 1, 1)).run(0, 1).rows.to_pandas().set_index("metric")["value"]

    assert (rows["gain_from_context"] > 0.3).all()
    assert (rows["excess"] > 0).all()


@pytest.fixture(scope="module")
def models(tmp_path_factory):
    """Random models of the real classes, with words as tokens."""
    transformers = pytest.importorskip("transformers", reason="transformers is not installed: the extra neural has it")
    words = ["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]", "the", "value", "of", "a", "is", "object"]
    small = {"vocab_size": len(words), "num_hidden_layers": 1}
    bert = transformers.BertConfig(
        **small, hidden_size=16, num_attention_heads=2, intermediate_size=16, max_position_embeddings=16
    )
    gpt = transformers.GPT2Config(
        vocab_size=len(words), n_layer=1, n_embd=16, n_head=2, n_positions=16, bos_token_id=0, eos_token_id=0
    )
    by_name = {"bert": transformers.BertForMaskedLM(bert), "gpt2": transformers.GPT2LMHeadModel(gpt)}
    folders = {}
    for name, model in by_name.items():
        folders[name] = folder = tmp_path_factory.mktemp(name)
        (folder / "vocab.txt").write_text("\n".join(words))
        model.save_pretrained(folder)
        transformers.BertTokenizer(str(folder / "vocab.txt")).save_pretrained(folder)
    return folders


def test_networks_read_the_tokens_of_a_pretrained_model(bandits, models, tmp_path, offline):
    words = ["the", "value", "of", "a", "object", "is"]
    (tmp_path / "text").write_text(" ".join(words[i * i % 6] for i in range(600)))
    sizes = {"length": 20, "width": 8, "blocks": 2, "steps": 2, "texts": 2}
    changes = [word for name, value in sizes.items() for word in ("--set", f"*.{name}={value}")]
    arguments = ("--model", models["gpt2"], "--text", tmp_path / "text", "--replications", 1, "--backend", "serial")

    result = bandits("run", "adlm", *arguments, *changes, "--out", tmp_path / "run")

    assert result.code == 0, result.err

    log = load(tmp_path / "run").to_pandas()
    assert set(log.metric) == {"surprise", "perplexity", "perplexity_tokens", "gain_over_pairs"}
    assert log.groupby("metric").size().tolist() == [4, 4, 4, 4]

    (tmp_path / "text").write_text("the value " * 20)
    assert "it has 40 tokens, expected 400 or more" in bandits("run", "adlm", *arguments, *changes).err


def test_options_to_repeat_a_run_include_the_user_text(tmp_path):
    (tmp_path / "text").write_text("the value of a object " * 20)
    text = str(tmp_path / "text")

    study = lookup("experiment", "adlm_text").target

    again = study.options_for(study.smoked().placed(text=text).as_json())
    assert again == {"text": text, "smoke": True, "replications": 3, "seed": 1}


def test_tokens_spell_the_original_text(models, tmp_path):
    (tmp_path / "text").write_text("the object is a value")

    for model in ("", str(models["bert"])):
        tokenised = tokenise_text(str(tmp_path / "text"), "", model, "")
        assert "".join(tokenised.spell(tokenised.text.tolist())) == "the object is a value"
        assert len(tokenised.text) == (5 if model else 21)


def test_chunked_bigram_counts_equal_the_full_table(monkeypatch):
    pieces = Pieces(characters(read_python_manual()[:5000]), 10, noise := Noise(0, [0, 1]))
    x = pieces.held_out(noise, 7)
    at_once = pieces.by_pairs(x)
    monkeypatch.setattr("bandits.neural.methods.language.texts._MAX_BIGRAM_COUNTS", 300)

    assert torch.equal(pieces.by_pairs(x), at_once)


@pytest.mark.parametrize("name", ["bert", "gpt2"])
def test_random_pretrained_model_has_the_perplexity_of_the_vocabulary(models, tmp_path, name):
    (tmp_path / "text").write_text("the value of a object " * 20)
    cell = TrialCell(
        trial("pretrained_language", model=str(models[name]), length=44, text=str(tmp_path / "text")), 1, 3
    )

    rows = TrialJob(cell).run(0, 3).rows.to_pandas().set_index("metric")["value"]

    assert rows["perplexity"].to_numpy() == pytest.approx([11] * 3, rel=0.3)  # 11 tokens
    assert (rows["surprise_per_character"] > 0).all()


@pytest.mark.parametrize(
    ("length", "text", "message"),
    [
        (80, "the value " * 20, "a passage has 16 tokens, expected 1 to 14"),
        (40, "the [MASK] " * 20, r"contains \[MASK\]"),
        (40, "the object ∂ " * 20, "does not know '∂'"),
    ],
)
def test_text_that_the_model_cannot_read_is_refused(models, tmp_path, length, text, message):
    (tmp_path / "text").write_text(text)
    declared = trial("pretrained_language", model=str(models["bert"]), length=length, text=str(tmp_path / "text"))

    with pytest.raises(PlayError, match=message):
        TrialJob(TrialCell(declared, 1, 1)).run(0, 1)


def test_passage_stands_between_the_tokens_that_the_model_expects():
    def echo_tokens(input_ids):
        return SimpleNamespace(logits=torch.nn.functional.one_hot(input_ids, 9))

    x = torch.tensor([[3, 4, 5]])

    assert _compute_logits(echo_tokens, 7, 8, x).argmax(-1).tolist() == [[7, 3, 4, 5]]
    assert _compute_logits(echo_tokens, 7, None, x).argmax(-1).tolist() == [[7, 3, 4, 5]]


@pytest.mark.parametrize(
    ("model", "message"),
    [(".", "save_pretrained"), ("owner/name", "run 'hf download owner/name'")],
)
def test_missing_model_error_gives_the_remedy(model, message):
    with pytest.raises(BadParameter, match=message):
        trial("pretrained_language", model=model).build().check()
