"""Policies of 0.19.0 on Python 3.11, whose parameter is a lambda or closure, which has another fingerprint here."""

import re
from pathlib import Path

import pytest

from bandits import Policy, load_plugin
from bandits.errors import PolicyFileError


@pytest.mark.parametrize(
    ("file", "function", "expected_arm"),  # in round 4, after three saved rounds
    [("alone.npz", "lambda n: n + 2", 6), ("doubled.npz", "scale(2)", 8)],
)
def test_function_is_not_guessed_and_the_remedy_finds_it(file, function, expected_arm, unpack_archive, monkeypatch):
    monkeypatch.chdir(unpack_archive("policies_with_lambdas"))
    monkeypatch.setattr("bandits.plugins.callables._declared", {})
    source = Path("bonuses.py")
    load_plugin(source)

    with pytest.raises(PolicyFileError, match="has another fingerprint") as refusal:
        Policy.load(file)
    variable = re.search(r"global variable (\w+)", str(refusal.value))[1]
    source.write_text(f"{source.read_text()}{variable} = {function}\n")
    load_plugin(source)

    assert Policy.load(file).act().arm == expected_arm
