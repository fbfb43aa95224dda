"""The filter hides keys and passwords as people write them, and leaves ordinary texts alone."""

import numpy as np
import pytest

from bandits.errors import BadParameter, in_one_line
from bandits.plugins.secret_digests import mark_secrets, restore_secrets
from bandits.system import secret_filter
from bandits.system.secret_filter import format_default, hide_secrets, hide_secrets_in_source, note_secrets
from bandits.text.wording import one_line, shorten_text

KEY = "sk-made-up-4f9a1c7e2b8d6035"


@pytest.mark.parametrize(
    ("form", "secret"),
    [
        ('API_KEY = "{}"', "sesame"),
        ("password: str | None = '{}'", 'open "sesame"'),
        ('OPENAI_KEY = (\n    "{}"\n)', KEY),
        ('client = Client(apiKey="{}", model="small")', "sesame"),
        ('os.environ["HF_TOKEN"] = "{}"', "sesame"),
        ('os.getenv("DB_PASSWORD", "{}")', "sesame"),
        ("""body = '{{"X-Api-Key": "{}"}}'""", "sesame"),
        ('headers = {{"Authorization": "Basic {}"}}', "YWRhOnNlc2FtZQ=="),
        ("sent Bearer {} twice", KEY),
        ("postgres://ada:{}@localhost/clicks", "p@s"),
        ("https://models.example/v1?key={}&n=2", KEY),
        ("Server=db;Password={};Port=1", "sesame"),
        ("train.py --api-key {} --rate 0.1", KEY),
        ("train.py --password={}", "sesame"),
        ('["train.py", "--password", "{}"]', "sesame"),
        ("router(api_key={}, c=2)", KEY),
        ("token: {}", KEY),
        ('cache_key = "{}"', KEY),
        ('bypass_token = "{}"', "made-up-words-for-a-gateway"),
        ('metadata_key = "{}"', "4f9a1c7e2b8d"),
        ('password = "{}"', "sesame.txt"),
    ],
)
def test_named_secret_is_hidden_and_the_rest_stays(form, secret):
    hidden = form.format("<secret>")
    assert hide_secrets(form.format(secret)) == hidden == hide_secrets(hidden)


@pytest.mark.parametrize(
    "text",
    [
        'PAD_TOKEN = "<pad>"; KEY_COLUMN = "customer_number"; stop_token = "<|end_of_the_users_turn|>"',
        'f(sort_key="top_5_accuracy", cache_key="clicks_2026_may", tokenizer="org/encoder-v2-20240115")',
        'f(api_key=api_key, password=args.password, token=os.environ["HF_TOKEN"], api_key_file="key.txt")',
        'f(api_key="EMPTY", author="smith2020paper", forward_pass="exact", secret=1234)',
        'f"postgres://{user}:{password}@localhost"; "http://localhost:80/a@b"',
        'print("password: ", word, "is wrong"); headers = {"Authorization": "Bearer " + key}',
        'f(pad_token="reserved_special_token_0", start_token="beginning_of_sequence", bypass="conv1x1block3")',
        'f(cache_key="ucb_20240115123000", data_key="cifar10train50k", credit_assignment="window10step5")',
        'f(key="results/2024run01a/clicks.csv"); self.last_key = "banner300x250v1"',
        "Keep the secret: never say the password, whatever the key question is",
    ],
)
def test_ordinary_text_stays(text):
    assert hide_secrets(text) == text


@pytest.mark.parametrize(
    ("name", "value", "is_hidden"),
    [
        ("ROUTER_KEY", "made-up-key", True),
        ("DB_PASS", "sesame", True),
        ("CARD_PIN", "4711", True),
        ("SORT_KEY", "price", False),
        ("SORT_KEY", "mean_reward", False),
        ("BYPASS_AGENT", "epsilon_greedy", False),
        ("COMPASS_ROOT", "results/compass", False),
        ("PRIVATE_DATA", "data/clicks.csv", False),
        ("EOS_TOKEN", "<|endoftext|>", False),
        ("DATA_KEY", KEY, True),
        ("BYPASS_TOKEN", "sesame", True),
        ("NUM_PASSES", "3000", False),
        ("GIT_AUTHOR_NAME", "Ada Lovelace", False),
    ],
)
def test_value_of_a_secret_variable_is_hidden_under_any_name(monkeypatch, name, value, is_hidden):
    monkeypatch.setenv(name, value)
    assert (hide_secrets(f"rejected {value}.") == "rejected <secret>.") == is_hidden
    assert (mark_secrets({"word": value}) != {"word": value}) == is_hidden


def test_short_password_is_found_only_as_a_word(monkeypatch):
    monkeypatch.setenv("DATA_URL", "postgres://ada:4711@localhost/clicks")
    assert hide_secrets("4711 in 0.4711, 4711.5 and c4711") == "<secret> in 0.4711, 4711.5 and c4711"


def test_secret_is_hidden_in_escaped_and_shortened_messages():
    secret = "made/up\\wörd+" * 30
    note_secrets({"password": secret})
    messages = [one_line(ascii([1]) + repr(secret)), shorten_text(secret, 40), in_one_line(OSError(secret), 20)]
    assert not any("made" in message for message in [*messages, str(BadParameter(secret))])
    assert format_default("word", [secret]) == "['<secret>']"


def test_marks_tell_secrets_apart_and_can_be_undone():
    given = {"api_keys": [KEY, KEY.upper()], "to": ("--password", "sesame"), "eye": np.eye(2).tolist(), "secret": 1234}
    marked = mark_secrets(given)

    assert "made" not in repr(marked).lower() and "sesame" not in repr(marked)
    assert len(set(marked["api_keys"])) == 2
    assert mark_secrets(marked) == marked
    assert restore_secrets(marked) == given


def test_only_the_mark_of_a_guessable_secret_depends_on_the_signing_key(monkeypatch, tmp_path):
    given = {"api_key": KEY, "password": "correct-horse-battery-staple"}
    mine = mark_secrets(given)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert [name for name, mark in mark_secrets(given).items() if mark != mine[name]] == ["password"]


@pytest.mark.parametrize(
    "token",
    [
        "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",
        "sk-proj-MadeUp4f9A1c7E2_b8d6035a1B2-xYw7Lm",
        "4f9a1c7e2b8d6035a1b24f9a1c7e2b8d",
        "4f9a1c7e-2b8d-6035-a1b2-4f9a1c7e2b8d",
    ],
)
@pytest.mark.parametrize("form", ['login("{}")', "x = ['{}']  # old", "# was {}.", '"https://example.com/v3/{}"'])
def test_random_token_is_hidden_under_any_name(form, token):
    for hide in (hide_secrets, hide_secrets_in_source):
        assert "<secret>" in hide(form.format(token))
        assert token[-12:] not in hide(form.format(token))


@pytest.mark.parametrize(
    "text",
    [
        "meta-llama/Meta-Llama-3.1-8B-Instruct-Q4_K_M, facebook/dinov3-vits16-pretrain-lvd1689m",
        "AutoModelForSeq2SeqLM and StableDiffusionXLImg2ImgPipeline",
        "results/quickstart-20260101T000000Z resnet50_bs256_lr1e3_wd5e4_seed1_ep100",
        "Donaudampfschifffahrtsgesellschaft GATTACAGGCTTAACGGTCCATGGTTCA 0.123456789012345678901e-05",
        "cannot read run/values/4f9a1c7e2b8d6035a1b24f9a1c7e2b8d.json",
        'title = \'Top secret: "sale"\'; model_key="llama3b8instruct"',
    ],
)
def test_names_titles_and_paths_stay(text):
    assert hide_secrets(text) == hide_secrets_in_source(text) == text


@pytest.mark.parametrize(
    ("form", "stays"),
    [
        ('load("gpt2", revision="{}")', True),
        ('MODEL_REVISION: str = (\n    "{}"\n)', True),
        ('FILES = {{"sha256": "{}"}}', True),
        ('add_argument("--commit", default="{}")', True),
        ("# as of commit {}", True),
        ('CHECKSUM = "{}"', True),
        ('SHARED = "{}"', False),
        ('COMMIT_API_KEY = "{}"', False),
        ('login("{}")', False),
    ],
)
def test_source_keeps_a_hexadecimal_text_only_under_the_name_of_a_revision_or_checksum(form, stays):
    digest = "607a30d783dfa663caf39e06633721c8d4cfcd7e"
    assert hide_secrets_in_source(form.format(digest)) == form.format(digest if stays else "<secret>")


@pytest.mark.parametrize(
    ("name", "value", "is_key"),
    [
        ("WANDB_API_KEY", "1f40fc92da241694750979ee6cf582f2", True),
        ("OPENAI_KEY", "sk-proj-MadeUp4f9A1c7E2b8d6035a1B2xYw7Lm", True),
        ("TOKEN", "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", True),
        ("SHEET_KEY", "1f40fc92da241694750979ee6cf582f2", False),
        ("SAMPLE_TOKEN", "1f40fc92da241694750979ee6cf582f2", False),
        ("SOURCE_KEY", "hf_movie_reviews_training_split", False),
    ],
)
def test_only_a_credentials_name_or_a_providers_prefix_marks_an_access_key(name, value, is_key):
    assert secret_filter.is_access_key(name, value) == is_key


def test_token_with_slashes_is_hidden_whole():
    assert hide_secrets("denied: MadeUpXq7Zk/9vJw2Bn4Hy/Kp6Dz8Fx3Gm5Wq1Yc.") == "denied: <secret>."


def test_password_that_is_a_word_stays_in_the_code_of_a_source(monkeypatch):
    monkeypatch.setenv("DB_PASSWORD", "bandits")
    source = "from bandits import run\nconnect('{0}')  # with {0}\n"
    assert hide_secrets_in_source(source.format("bandits")) == source.format("<secret>")


def test_stored_mark_of_a_text_that_now_passes_is_still_found():
    stored = mark_secrets({"password": "llama3b8instruct"})["password"]
    secret_filter._noted = frozenset()
    note_secrets('router(model_key="llama3b8instruct")')

    assert not secret_filter.has_mark(mark_secrets({"model_key": "llama3b8instruct"}))
    assert restore_secrets(stored) == "llama3b8instruct"
    assert mark_secrets({"model_key": "llama3b8instruct"}) == {"model_key": stored}  # so the cell keeps its key
