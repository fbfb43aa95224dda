"""A run folder lets no reader test guesses of a password, and stored digests stay valid."""

from __future__ import annotations

import hashlib
import json
import os
from pathlib import Path

import pytest

from bandits import search
from bandits.errors import RunFolderError
from bandits.plugins.fingerprint import fingerprint
from bandits.plugins.inputs import find_change, hash_value, read_state
from bandits.plugins.secret_digests import are_digests_equal, key_digest
from bandits.runs.tracking.staleness import iter_part_metadata
from bandits.store.run_folder import RunFolder
from bandits.system.secret_filter import is_secret_variable

PLUGIN = """
import os
from bandits import register_agent

AT_IMPORT = "user:" + os.environ["DB_PASS"]

@register_agent("logs_in")
class LogsIn:
    def __init__(self, n_arms):
        self.login = AT_IMPORT, os.environ["DB_PASS"]

    def select_arm(self):
        return 0

    def update(self, arm, reward):
        pass
"""
RUN = ["run", "--plugin", "mine.py", "--environment", "bernoulli(means=[0.2, 0.7])", "--agents", "logs_in"]
RUN += ["--horizon", "4", "--replications", "2", "--backend", "serial", "--quiet", "--out", "out"]


@pytest.fixture(autouse=True)
def password(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("DB_PASS", "4711")


def test_names_that_suggest_a_secret():
    secret = ["PGPASSWORD", "MYSQL_PWD", "HF_TOKEN", "api_key", "AWS_SECRET_ACCESS_KEY", "CARD_PIN", "GITHUB_PAT"]
    ordinary = ["GAP", "PWD", "OLDPWD", "DATA_PATH", "MAX_TOKENS", "TOKENIZERS_PARALLELISM", "MAPPING", "DATA_URL"]

    assert [name for name in secret + ordinary if is_secret_variable(name, "https://example.org:80/a")] == secret
    assert is_secret_variable("DATA_URL", "postgres://ada:4711@example.org/clicks")


def test_run_folder_holds_only_keyed_digests_and_notices_a_new_secret(bandits, monkeypatch):
    Path("mine.py").write_text(PLUGIN)

    assert bandits(*RUN).code == 0

    stored = repr(list(iter_part_metadata(RunFolder("out"))))
    assert read_state("variable", "DB_PASS") in stored
    assert hash_value("4711") not in stored
    record = RunFolder("out").read_record()
    assert record.user_code[0]["fingerprint"].startswith(key_digest("any")[:9])
    assert record.user_code[0]["redacted"] is None
    assert bandits(*RUN).err == "kept 1 cell\n"

    monkeypatch.setenv("DB_PASS", "4712")
    assert "$DB_PASS changed" in bandits(*RUN).err


def test_quantity_that_sounds_secret_is_a_setting():
    settings = ["NUM_PASSES", "N_KEYS", "KEY_DIM", "TOKEN_BUDGET", "PASS_RATE", "RAY_AUTH_MODE"]
    secret = ["DB_PASS", "MAX_PASSWORD", "PASSPORT_NUM", "CARD_PIN"]

    assert [name for name in settings + secret if is_secret_variable(name, "4711")] == secret
    assert is_secret_variable("DB_PASSES", "ada,grace")


def test_plain_digest_of_an_earlier_release_stays_valid(monkeypatch):
    stored = [("variable", "DB_PASS", hashlib.sha256(b"'4711'").hexdigest()[:16])]

    assert find_change(stored) is None

    monkeypatch.setenv("DB_PASS", "4712")
    assert find_change(stored) == ("$DB_PASS changed", True)


def test_stored_hash_of_source_with_windows_line_endings_stays_valid():
    Path("helper.py").write_bytes(b"GAP = 1\r\n")

    assert find_change([("file", "helper.py", hash_value(hashlib.sha256(b"GAP = 1\r\n").hexdigest()))]) is None


@pytest.mark.parametrize("state_folder", ["other", "a_file/below"])
def test_digest_depends_on_the_users_key(monkeypatch, tmp_path, state_folder):
    """In the second folder, no key can be stored."""
    Path("a_file").touch()
    mine = read_state("variable", "DB_PASS")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / state_folder))

    theirs = read_state("variable", "DB_PASS")

    assert len({mine[-16:], theirs[-16:], hash_value("4711")}) == 3
    assert are_digests_equal(mine, theirs) is None


def test_search_keys_its_secrets(monkeypatch):
    login = "user:4711"

    def objective(n):
        return n + len(login + os.environ["DB_PASS"])

    def run_search(tries: int) -> None:
        search(objective, {"n": (1, 9)}, tries=tries, by="random_search", out="run")

    run_search(2)
    stored = Path("run/inputs.json").read_text()
    assert "DB_PASS" in json.loads(stored)["variables"]
    assert hash_value("4711") not in stored
    assert fingerprint(login).digest not in stored

    run_search(3)
    monkeypatch.setenv("DB_PASS", "4712")
    with pytest.raises(RunFolderError, match="DB_PASS has changed"):
        run_search(4)
