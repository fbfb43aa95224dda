"""Policies of 0.19.0 on Python 3.11, whose parameter is a lambda or closure, which has another fingerprint here."""

import re
from pathlib import Path

import pytest

from bandits import Policy, load_plugin
from bandits.errors import PolicyFileError


@pytest.fixture(autouse=True)
def folder(unpack_archive, monkeypatch, plugins_stay_in_their_test):
    monkeypatch.chdir(unpack_archive("policies_with_lambdas"))
    monkeypatch.setattr("bandits.plugins.callables._declared", {})


def load_with_line(line):
    source = Path("bonuses.py")
    source.write_text(f"{source.read_text()}{line}\n")
    load_plugin(source)


def read_remedy(file):
    """Return the name of the global variable that the refusal of a policy asks for."""
    with pytest.raises(PolicyFileError, match="has another fingerprint") as refusal:
        Policy.load(file)
    return re.search(r"global variable (\w+)", str(refusal.value))[1]


def test_only_lambda_of_its_name_is_found():
    load_plugin("bonuses.py")

    assert Policy.load("alone.npz").act().arm == 4 + 2  # after three rounds


def test_one_of_two_lambdas_is_not_guessed():
    load_with_line("OTHERS = [lambda n: 1]")

    assert read_remedy("alone.npz").startswith("lambda_")


def test_closure_is_not_guessed_and_the_remedy_finds_it():
    load_plugin("bonuses.py")

    load_with_line(f"{read_remedy('doubled.npz')} = scale(2)")

    assert Policy.load("doubled.npz").act().arm == 2 * 4
