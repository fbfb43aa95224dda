"""Common objects of diffusers, transformers, peft and scikit-learn have the same fingerprint in every process."""

import os
import pickle
import subprocess
import sys

import pytest
from sklearn.feature_extraction.text import TfidfVectorizer

from bandits.plugins.fingerprint import fingerprint
from bandits.plugins.subprocesses import pickle_with_script_classes

TEXTS = ["the red cat", "a blue dog"]
SCRIPT = """
import diffusers, peft, torch, transformers
from sklearn.feature_extraction.text import CountVectorizer, TfidfVectorizer
from sklearn.linear_model import LogisticRegression
from sklearn.pipeline import make_pipeline
from bandits.plugins.fingerprint import fingerprint

def build_model():
    return transformers.GPT2LMHeadModel(transformers.GPT2Config(vocab_size=9, n_embd=4, n_head=1, n_layer=1))

torch.manual_seed(0)
texts = ["the red cat", "a blue dog"]
for value in [
    diffusers.DDPMScheduler(100),
    diffusers.DDPMScheduler(101),
    dict(diffusers.DDIMScheduler().config),
    diffusers.AutoencoderKL(),
    build_model(),
    transformers.ByT5Tokenizer(),
    peft.get_peft_model(build_model(), peft.LoraConfig(target_modules=["c_attn", "c_fc"])),
    TfidfVectorizer().fit(texts),
    TfidfVectorizer().fit(texts[:1]),
    make_pipeline(CountVectorizer(stop_words=["the"]), LogisticRegression()).fit(texts, [0, 1]),
]:
    print(fingerprint(value).digest)
"""


@pytest.mark.slow
def test_fingerprints_do_not_depend_on_the_hash_seed():
    first, second = (
        subprocess.check_output([sys.executable, "-c", SCRIPT], env=os.environ | {"PYTHONHASHSEED": seed}).split()
        for seed in "12"
    )

    assert first == second
    assert len(set(first) - {b"None"}) == 10


def test_order_of_the_defaults_of_a_scheduler_does_not_count():
    from diffusers import DDPMScheduler

    scheduler = DDPMScheduler(100)
    scheduler.config["_use_default_values"].reverse()

    assert fingerprint(scheduler).digest == fingerprint(DDPMScheduler(100)).digest
    assert fingerprint(scheduler).digest != fingerprint(DDPMScheduler(101)).digest


def test_seeded_hash_of_a_generation_config_does_not_count():
    from transformers import GenerationConfig, GPT2Config

    first, second, edited = (GenerationConfig.from_model_config(GPT2Config()) for _ in range(3))
    second._original_object_hash += 1
    edited.max_new_tokens = 3

    assert fingerprint(first).digest == fingerprint(second).digest != fingerprint(edited).digest


@pytest.mark.parametrize("is_sent", [False, True], ids=["driver", "worker"])
def test_address_of_the_stop_words_does_not_count(is_sent):
    vectorizers = [TfidfVectorizer(stop_words=[word]).fit(TEXTS) for word in ("the", "the", "red")]
    if is_sent:
        vectorizers = [pickle.loads(pickle_with_script_classes(vectorizer)) for vectorizer in vectorizers]

    first, second, edited = (fingerprint(vectorizer).digest for vectorizer in vectorizers)

    assert first == second != edited
    assert vectorizers[0].transform(["the cat"]).nnz == 1


def test_objects_that_need_no_rule_keep_their_plain_fingerprints(monkeypatch):
    from diffusers import IPNDMScheduler

    fitted = TfidfVectorizer(stop_words=["the"]).fit(TEXTS)
    from_file = pickle.loads(pickle.dumps(fitted))
    with_one_default = IPNDMScheduler(num_train_timesteps=10)
    values = (from_file, with_one_default, TfidfVectorizer(), {"_stop_words_id": id(None)})
    digest = fingerprint(values).digest

    monkeypatch.setattr("bandits.plugins.fingerprint.reduce_vectorizer", lambda value: None)
    monkeypatch.setattr("bandits.plugins.fingerprint.normalise_item", lambda item: item)

    assert digest is not None
    assert fingerprint(values).digest == digest


def test_generation_config_reaches_a_worker_unmodified(tmp_path):
    from transformers import GenerationConfig

    (tmp_path / "generation_config.json").write_text('{"temperature": 0.6, "do_sample": false}')
    config = GenerationConfig.from_pretrained(tmp_path)

    assert vars(pickle.loads(pickle_with_script_classes(config))) == vars(config)
