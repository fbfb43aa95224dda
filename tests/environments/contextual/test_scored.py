"""The scored environment, a table with every arm's score in every row: contexts, rewards and invalid input."""

from __future__ import annotations

import re

import numpy as np
import pandas as pd
import pytest

from bandits import Streams, agent, environment, simulate
from bandits.errors import BadParameter

ROWS = 40


@pytest.fixture
def table(tmp_path, monkeypatch):
    """Write answers.csv: two models, which are right more often the longer or the shorter a question is."""
    monkeypatch.chdir(tmp_path)
    rng = np.random.default_rng(0)
    length = rng.normal(size=ROWS)
    frame = pd.DataFrame({"small": length < 0.3, "length": length, "large": 0.5 + 0.1 * length}).astype(float)
    frame.to_csv("answers.csv", index=False)
    return frame


ANSWERS = {"data": "answers.csv", "scores": ["small", "large"], "features": ["length"]}


def test_costs_may_differ_from_row_to_row(table):
    """As in tables of what each answer of a language model cost."""
    table.assign(small_cost=0.01, large_cost=np.arange(ROWS) / ROWS).to_csv("priced.csv", index=False)
    priced = {**ANSWERS, "data": "priced.csv", "costs": ["small_cost", "Large Cost"], "cost_weight": 2.0}
    env = environment("scored", **priced).build(Streams(1, 500))
    env.observe(1)
    length = (table["length"] - table["length"].mean()) / table["length"].std(ddof=0)
    row = np.abs(env.observe(1)[0][:, None] - length.to_numpy()).argmin(axis=1)

    assert np.allclose(env.step(1, np.ones(500, int)).reward, table["large"].to_numpy()[row] - 2 * row / ROWS)


def test_reward_is_score_minus_cost(table):
    env = environment("scored", **ANSWERS, costs=[0.0, 0.2]).build(Streams(1, 500))
    context = env.observe(1)
    standard = (table["length"] - table["length"].mean()) / table["length"].std(ddof=0)
    row = np.abs(context[0][:, None] - standard.to_numpy()).argmin(axis=1)  # no two are as long

    assert np.allclose(context[0], standard.to_numpy()[row])
    assert (context[1] == 1).all()
    assert len(set(row)) == ROWS

    value = table[["small", "large"]].to_numpy()[row] - [0.0, 0.2]
    action = np.arange(500) % 2
    feedback = env.step(1, action)
    assert np.allclose(feedback.reward, value[np.arange(500), action])
    assert np.allclose(feedback.regret, value.max(axis=1) - feedback.reward)
    assert (env.best_action(1) == value.argmax(axis=1)).all()


def test_best_single_arm_gaps_and_reward_range_include_the_weighted_costs():
    rows = pd.DataFrame({"a": [2, 4], "b": [9, 3], "c": [3, 7]})

    env = environment("scored", data=rows, scores=[*rows], costs=[0.2, 1.0, 0.4], cost_weight=2.5).build(Streams(1, 3))

    # The rewards of the two rows are (1.5, 6.5, 2) and (3.5, 0.5, 6).
    assert env.best_single_arm(1).tolist() == [2, 2, 2]
    assert env.gap_of(1, np.arange(3)) == pytest.approx([1.5, 0.5, 0])
    assert env.uniform_regret == pytest.approx(6.25 - 20 / 6)
    assert env.problem.reward_range == (2 - 2.5, 9 - 0.5)


def test_numbers_named_as_categories_are_one_hot_encoded():
    rows = pd.DataFrame({"zone": [30, 10, 20], "a": [2, 4, 1], "b": [9, 3, 0]})

    env = environment("scored", data=rows, scores=["a", "b"], features=["zone"], categories=["zone"]).build(
        Streams(1, 9)
    )

    np.testing.assert_array_equal(env.observe(1)[:3].T, np.eye(3)[[2, 0, 1]][env.row])


def test_reward_range_allows_a_costly_arm_to_score_zero(table):
    table.assign(large=1.0).to_csv("answers.csv", index=False)

    assert environment("scored", **ANSWERS, costs=[0.0, 0.3]).build(Streams(1, 2)).problem.reward_range == (-0.3, 1.0)


def test_one_hot_scores_match_classification(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    rng = np.random.default_rng(1)
    frame = pd.DataFrame(rng.normal(size=(60, 2)), columns=["a", "b"])
    kind = np.where(frame["a"] > 0.4, 2, (frame["b"] > 0).astype(int))
    frame.assign(kind=kind).to_csv("labels.csv", index=False)
    frame.assign(**{f"is_{k}": kind == k for k in range(3)}).to_csv("scores.csv", index=False)
    environments = [
        environment("classification", data="labels.csv", label="kind"),
        environment("scored", data="scores.csv", scores=["is_0", "is_1", "is_2"], features=["a", "b"]),
    ]
    log = simulate(environments, agent("linucb_disjoint"), horizon=200, replications=5)

    first, second = (log.select(environments=[spec.name]).summary() for spec in environments)

    columns = ["regret", "low", "high"]
    assert (first[columns].to_numpy() == second[columns].to_numpy()).all()


def test_linucb_learns_to_route_requests():
    """The rule by kinds of requests brings 0.70, the best single arm 0.33."""
    requests = environment("scored", costs=[0.0, 0.02, 0.02, 0.1])
    log = simulate(requests, [agent("linucb_disjoint", alpha=0.2), agent("oracle")], horizon=2000, replications=10)

    router, oracle = log.summary(column="reward").set_index("agent")["reward"] / 2000

    assert oracle == pytest.approx(0.745, abs=0.02)
    assert 0.64 < router < 0.70


def test_table_without_features_is_a_bandit_without_contexts(tmp_path, monkeypatch):
    """The three arms pay in 3, 5 and 4 of the 10 rows."""
    monkeypatch.chdir(tmp_path)
    rows = [f"{int(i < 3)},{int(i < 5)},{int(i < 4)}" for i in range(10)]
    (tmp_path / "ads.csv").write_text("\n".join(["ad1,ad2,ad3", *rows]))
    ads = environment("scored", data="ads.csv", scores=["ad1", "ad2", "ad3"])

    assert ads.build(Streams(1, 2)).problem.context is None

    log = simulate(ads, [agent("uniform"), agent("always")], horizon=1000, replications=40)
    uniform, best = log.summary(column="reward").set_index("agent")["reward"][["uniform", "always"]] / 1000
    assert uniform == pytest.approx(0.4, abs=0.01)
    assert best == pytest.approx(0.5, abs=0.01)
    assert re.search(r"best .* ad2.* 0\.5 ", log.cells[0].note)


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"data": "answers"}, "data must be .*language_models, got 'answers'"),
        ({"scores": ["small"]}, r"scores must name two .* got \['small'\]"),
        ({"scores": ["small", "small"]}, "two or more different columns"),
        ({"scores": ["small", "huge"]}, "answers.csv has no column 'huge': it has small, length, large"),
        ({"scores": "small"}, r"scores must be a list of words, such as \[a, b\], got 'small'"),
        ({"features": ["length", "large"]}, "'large' is a score or a cost.* Remove it from features"),
        ({"costs": [0.1]}, r"costs must be 2 .* got \[0.1\]"),
        ({"costs": [0.1, float("inf")]}, "costs must be 2 finite numbers"),
        ({"cost_weight": float("inf")}, "cost_weight must be a finite number"),
        ({"repeated": "mean"}, "repeated='mean' needs a long table"),
        ({"features": [], "categories": ["length"]}, "'length' is not among the features"),
    ],
)
def test_invalid_parameters_are_rejected_in_one_line(table, parameters, message):
    with pytest.raises(BadParameter) as refused:
        environment("scored", **{**ANSWERS, **parameters}).build(Streams(1, 2))
    assert re.search(message, str(refused.value))
    assert "\n" not in str(refused.value)


def test_thousands_separator_is_noted_or_rejected_if_ambiguous(tmp_path, monkeypatch):
    """The note is printed under every result."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "sales.csv").write_text('age,Small,large\n30,"1,250",980\n40,900,980\n')
    parameters = {"scores": ["small", "large"], "features": ["AGE"]}
    built = environment("scored", data="sales.csv", **parameters).build(Streams(1, 2))

    assert re.search(r"1,250 as 1250.* Small.* 1,075", built.note)
    assert built.problem.reward_range == (900, 1250)

    (tmp_path / "sales.csv").write_text("age;small;large\n30;1,250;980\n40;900;980\n")
    with pytest.raises(BadParameter, match=r"holds 1,250, .* --decimal"):
        environment("scored", data="sales.csv", **parameters).build(Streams(1, 2))

    built = environment("scored", data="sales.csv", decimal=".", **parameters).build(Streams(1, 2))
    assert built.problem.reward_range == (900, 1250)
