"""A damaged study file gives an experiment or one short error."""

from __future__ import annotations

import re

import pytest
from mutations import LONGEST_MESSAGE, mutate

from bandits.errors import BadParameter, UsageError
from bandits.simulation.study_file import read_study

STUDY = """\
horizon = 40
replications = 4
seed = 1
checkpoints = [10, 40]
extras = ["pulls"]
summary = "A study"
agents = ["imed", {name = "ucb1", c = 1, title = "UCB"}]
[smoke]
horizon = 20
[sweep]
"ucb1.c" = [0.5, 2]
[[environments]]
name = "gaussian_side_observations"
n_arms = 3
means = [0.1, 0.2, 0.3]
graph = [[0, 1], [1, 2]]
delay = 2
[[environments]]
name = "collaborative"
n_learners = 3
n_arms = 4
network = "cycle"
assignment = [0, 0, 1]
"""
ODD_VALUES = ("1979-05-27", "07:32:00", "3", "-1", "inf", "nan", "1e300", "true", '"x"', "[]", "[[]]", "{}", "[inf]")


def assert_experiment_or_short_error(content: bytes, path):
    path.write_bytes(content)
    try:
        assert read_study(path).horizon >= 1
    except UsageError as error:
        assert len(str(error)) < LONGEST_MESSAGE, content
        assert "\n" not in str(error), content


@pytest.mark.filterwarnings("ignore:.*study.toml. read its letters as")  # a damaged byte may be a letter in Latin-1
def test_damaged_bytes_give_an_experiment_or_one_short_error(tmp_path):
    for content in mutate(STUDY.encode(), 150):
        assert_experiment_or_short_error(content, tmp_path / "study.toml")


@pytest.mark.parametrize("value", ODD_VALUES)
def test_value_of_any_type_gives_an_experiment_or_one_short_error(value, tmp_path):
    for line in re.finditer(r"^(\S+ = ).*$", STUDY, re.MULTILINE):
        content = STUDY[: line.end(1)] + value + STUDY[line.end() :]
        assert_experiment_or_short_error(content.encode(), tmp_path / "study.toml")


def test_date_value_is_rejected_with_the_line_number(tmp_path):
    (tmp_path / "study.toml").write_text(STUDY.replace("[0.1, 0.2, 0.3]", "1979-05-27"))

    with pytest.raises(BadParameter, match="line 15: 1979-05-27 is a date or time"):
        read_study(tmp_path / "study.toml")


@pytest.mark.parametrize("value", ["x" * 20_000, "x " * 10_000])
def test_long_value_leaves_the_subject_and_the_remedy_of_a_message(value):
    message = str(BadParameter(f"unknown column '{value}': name another one"))

    assert len(message) < LONGEST_MESSAGE
    assert message.startswith("unknown column 'x")
    assert message.endswith("': name another one")


@pytest.mark.parametrize("line", [".".join(["a"] * 1500) + " = [1]", "a = " + "[" * 40 + "]" * 40, "a = " + "[" * 5000])
def test_deep_file_is_refused_with_the_limit(bandits, tmp_path, line):
    (tmp_path / "deep.toml").write_text(f"[sweep]\n{line}\n")

    assert "more than 32 levels deep" in bandits("run", tmp_path / "deep.toml").err


def test_deep_call_is_refused_with_the_limit(bandits):
    call = "ucb1(c=" + "[" * 40 + "]" * 40 + ")"

    assert "more than 32 levels deep" in bandits("run", "quickstart", "--agents", call).err
