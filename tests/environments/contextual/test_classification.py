"""Labelled data as a contextual bandit: contexts, rewards, cell keys and invalid tables."""

from __future__ import annotations

import re
import sys

import numpy as np
import pandas as pd
import pytest

from bandits import Experiment, Streams, agent, environment, simulate
from bandits.environments.contextual._tables import data as data_sets
from bandits.environments.contextual._tables.row_order import RowOrder
from bandits.errors import BadParameter, RunFolderError
from bandits.runs import resume, start
from bandits.scheduler.settings import Settings
from bandits.text.installing import install_command


@pytest.fixture
def table(tmp_path, monkeypatch):
    """Write flowers.csv: petal and sepal tell the kind, colour does not vary."""
    monkeypatch.chdir(tmp_path)
    data_sets.load_labelled_data.cache_clear()
    rng = np.random.default_rng(0)
    kind = np.array(["rose", "daisy", "tulip"])[rng.integers(3, size=60)]
    frame = pd.DataFrame(
        {
            "petal": rng.normal(size=60) + 3.0 * (kind == "rose"),
            "kind": kind,
            "sepal": rng.integers(2, size=60) == 1,
            "colour": 7,
        }
    )
    frame.to_csv("flowers.csv", index=False)
    return frame


FLOWERS = {"data": "flowers.csv", "label": "kind"}


@pytest.mark.slow
def test_built_in_data_sets_have_the_documented_shapes():
    """Rows, features that vary, and classes: digits has three pixels that are always white."""
    for data, shape, n_classes in [
        ("digits", (1797, 61), 10),
        ("breast_cancer", (569, 30), 2),
        ("covertype_like", (10_000, 54), 7),
    ]:
        dataset = data_sets.load_labelled_data(data, None, None, False)
        assert dataset.features.shape == shape
        assert set(dataset.labels) == set(range(n_classes))


def test_features_are_standardised_with_an_optional_intercept():
    for intercept in (False, True):
        dataset = data_sets.load_labelled_data("breast_cancer", None, None, intercept)
        columns = dataset.features[:, :30]
        assert np.abs(columns.mean(axis=0)).max() < 1e-14
        assert columns.std(axis=0) == pytest.approx(np.ones(30), abs=1e-12)
        assert dataset.features.shape[1] == 30 + intercept
        assert not intercept or (dataset.features[:, 30] == 1).all()
        assert dataset.context.feature_norm == pytest.approx(np.linalg.norm(dataset.features, axis=1).max(), rel=1e-12)


def test_synthetic_data_set_is_pinned():
    """Frequencies of its classes, and a few of its numbers: another generator would be another data set."""
    features, labels = data_sets.draw_covertype_like(2000)
    more, _ = data_sets.draw_covertype_like(3000)

    assert (features == more[:2000]).all()
    assert (features[:, 10:].sum(axis=1) == 2).all()  # one area, one soil
    assert np.bincount(labels).tolist() == [744, 961, 121, 11, 33, 58, 72]
    assert features[0, :3] == pytest.approx([-1.2346446468108627, 1.0750180488204877, -1.8671157601430886], abs=1e-12)


def test_round_draws_a_row_and_rewards_the_correct_label(table):
    env = environment("classification", **FLOWERS).build(Streams(1, 4000))
    context = env.observe(3).copy()
    kinds = sorted(table.kind.unique())
    petal = ((table.petal - table.petal.mean()) / table.petal.std(ddof=0)).to_numpy()
    drawn = np.abs(context[0][:, None] - petal).argmin(axis=1)  # petals differ, so they name the row

    assert context.shape == (3, 4000)  # petal, sepal and 1; colour is constant
    assert env.problem.n_arms == 3
    assert (np.bincount(drawn, minlength=60) > 30).all()  # 67 expected

    label = np.array([kinds.index(kind) for kind in table.kind])[drawn]
    assert (env.best_action(3) == label).all()
    for arm in range(3):
        feedback = env.step(3, np.full(4000, arm))
        assert (feedback.reward == (label == arm)).all()
        assert (feedback.regret == (label != arm)).all()


def test_best_single_arm_gaps_and_uniform_regret_weigh_the_classes_by_frequency():
    rows = pd.DataFrame({"x": [0.5, 1.5, 0.2, 3.5], "kind": ["a", "a", "b", "a"]})
    rewards = {"a": [1, 4, 0], "b": [9, [-2, 0, 8], 2]}

    env = environment("classification", data=rows, label="kind", rewards=rewards, intercept=False).build(Streams(1, 3))

    # The arms' means are 3, 3.5 and 0.5, and the best arm of each class earns 5.25.
    assert env.best_single_arm(1).tolist() == [1, 1, 1]
    assert env.gap_of(1, np.arange(3)) == pytest.approx([0.5, 0, 3])
    assert env.uniform_regret == pytest.approx(5.25 - 7 / 3)
    assert env.problem.reward_range == (-2, 9)
    assert env.problem.context.n_features == 1


@pytest.mark.parametrize(("decimal", "is_largest"), [(".", True), (",", False)])
@pytest.mark.parametrize("name", ["classification", "logged", "click_model"])
def test_decimal_mark_settles_an_ambiguous_feature(name, decimal, is_largest, tmp_path):
    """The outlier is 1250 or 1.25. Standardised among four equal numbers, the outlier becomes 2 or -2."""
    path = tmp_path / "table.csv"
    path.write_text("x;kind;y\n1,250;a;1\n900;b;0\n900;a;0\n900;b;1\n900;a;0\n")
    roles = {"label": "kind"} if name == "classification" else {"action": "kind", "reward": "y", "propensity": "equal"}

    env = environment(name, data=path, features=["x"], decimal=decimal, **roles).build(Streams(1, 2))

    assert env.problem.context.feature_range == pytest.approx((-0.5, 2) if is_largest else (-2, 1))


def test_parquet_and_csv_are_the_same_data(table):
    table.to_parquet("flowers.parquet")
    from_csv = data_sets.load_labelled_data("flowers.csv", "kind", None, True)
    from_parquet = data_sets.load_labelled_data("flowers.parquet", "kind", None, True)

    np.testing.assert_allclose(from_csv.features, from_parquet.features, atol=1e-12)
    assert (from_csv.labels == from_parquet.labels).all()


@pytest.mark.slow
def test_linear_agents_learn_from_real_data():
    """A linear rule makes 3 % errors on breast cancer; ignoring the features, 37 %."""
    env = environment("classification", data="breast_cancer")

    errors = {
        name: simulate(env, agent(name), horizon=1000, replications=20, checkpoints=1).to_pandas().regret.mean()
        for name in ("linucb_disjoint", "logistic_thompson", "ucb1")
    }

    assert max(errors["linucb_disjoint"], errors["logistic_thompson"]) < 0.12 * 1000
    assert 0.3 * 1000 < errors["ucb1"] < 0.45 * 1000


# --- the file's content is part of the cell key


def make_experiment():
    return Experiment(
        name="flowers",
        environments=[environment("classification", **FLOWERS)],
        agents=[agent("linucb_disjoint")],
        horizon=30,
        replications=4,
    )


def test_cell_key_depends_on_file_content(table):
    (before,) = make_experiment().cells()
    (same,) = make_experiment().cells()
    table.assign(petal=-table.petal).to_csv("flowers.csv", index=False)
    (after,) = make_experiment().cells()

    assert before.key == same.key != after.key
    assert before.environment.parameters["digest"] == same.environment.parameters["digest"]


def test_resume_rejects_a_changed_file(table, tmp_path):
    start(make_experiment(), tmp_path / "run", Settings("serial"))
    table.assign(petal=-table.petal).to_csv("flowers.csv", index=False)
    data_sets.load_labelled_data.cache_clear()

    with pytest.raises(RunFolderError, match=r"flowers\.csv has changed: its digest is \w{16}, expected \w{16}"):
        resume(tmp_path / "run", Settings("serial"), replications=8)


def test_resume_accepts_an_unchanged_file(table, tmp_path):
    start(make_experiment(), tmp_path / "run", Settings("serial"))

    assert resume(tmp_path / "run", Settings("serial"), replications=8).failures == []


# --- invalid tables


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("petal,kind\n?,a\n?,b\n", "flowers.csv has no feature that varies"),
        ("petal,kind\n1,a\ninf,b\n", "column 'petal', row 2 is inf"),
        ("petal,kind\nred,a\nblue,b\n", "column 'petal' is not made of numbers"),
        ("petal,kind\n1,a\n2,\n", "column 'kind', row 2 is empty, expected a class"),
        ("petal,kind\n1,a\n2,a\n", "column 'kind' holds one class, 'a'"),
        ("petal,kind\n3,a\n3,b\n", "flowers.csv has no feature that varies"),
        ("petal,sort\n1,a\n2,b\n", "flowers.csv has no column 'kind': it has petal, sort"),
        ("kind\na\nb\n", "flowers.csv has no column but"),
        ("petal,kind\n", "flowers.csv has no rows"),
        ("", "flowers.csv is empty"),
    ],
)
def test_invalid_table_is_rejected_in_one_line(tmp_path, monkeypatch, content, message):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "flowers.csv").write_text(content)

    with pytest.raises(BadParameter, match=re.escape(message)) as refusal:
        environment("classification", **FLOWERS).build(Streams(0, 2))
    assert "\n" not in str(refusal.value)


@pytest.mark.parametrize(("propensity", "refused"), [("right", True), ("of others", False)])
def test_click_log_is_detected_by_propensities_under_any_column_name(tmp_path, propensity, refused):
    """A column counts as propensities only if the values fit the frequencies of the shown arms."""
    rng = np.random.default_rng(1)
    probabilities = rng.dirichlet([2.0, 2.0, 6.0], 900)
    shown = (probabilities.cumsum(axis=1) < rng.random((900, 1))).sum(axis=1)
    p = probabilities[np.arange(900), shown if propensity == "right" else (shown + 1) % 3]
    rows = [f"{k},{clicked},{one:.6f}" for k, clicked, one in zip(shown, rng.integers(0, 2, 900), p, strict=True)]
    path = tmp_path / "log.csv"
    path.write_text("\n".join(["page,click,w", *rows]))
    spec = environment("classification", data=str(path), label="page")

    if refused:
        with pytest.raises(BadParameter, match=r"a log .*'page' and 'click'"):
            spec.build(Streams(0, 2))
    else:
        assert spec.build(Streams(0, 2)).problem.n_arms == 3


@pytest.mark.parametrize(
    ("header", "label", "log_column"),
    [
        ("age,action,reward", "reward", "action"),
        ("age,Arm,Clicked", "Clicked", "Arm"),
        ("age,clicked,action", "action", "clicked"),
        ("age,ad,propensity_score,y", "y", "propensity_score"),
        ("country,article,click,p", "article", "click"),
        ("age,action,bought", "bought", None),  # a feature of that name is no log
        ("clicks,reward,kind", "kind", None),
    ],
)
def test_log_of_shown_arms_is_refused(tmp_path, monkeypatch, header, label, log_column):
    monkeypatch.chdir(tmp_path)
    columns = header.split(",")
    rows = [[str((i * j) % 5) for j in range(1, len(columns) + 1)] for i in range(1, 4)]
    (tmp_path / "log.csv").write_text("\n".join([header, *(",".join(row) for row in rows)]))

    def build():
        return environment("classification", data="log.csv", label=label).build(Streams(0, 2))

    if log_column is None:
        assert build().problem.n_arms > 1
    else:
        message = f"log of shown arms (columns '{label}' and '{log_column}')"
        with pytest.raises(BadParameter, match=re.escape(message)):
            build()


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"data": "nowhere.csv", "label": "y"}, "cannot read nowhere.csv: No such file"),
        (
            {"data": "iris"},
            "breast_cancer, covertype_like or a file, such as flowers.csv, got 'iris'",
        ),
        ({"data": "flowers.csv"}, "label is missing: name the column of flowers.csv that holds the classes"),
        ({"data": "digits", "label": "y"}, "label and digest apply only to a file"),
    ],
)
def test_invalid_data_or_label_is_rejected(table, parameters, message):
    with pytest.raises(BadParameter, match=re.escape(message)):
        environment("classification", **parameters).build(Streams(0, 2))


def test_missing_scikit_learn_error_gives_the_install_command(monkeypatch):
    monkeypatch.setitem(sys.modules, "sklearn", None)
    data_sets.load_labelled_data.cache_clear()

    with pytest.raises(BadParameter, match=re.escape(f"{install_command('data')}, or take covertype_like")):
        environment("classification", data="digits").build(Streams(0, 2))


def test_sequential_row_order_matches_random_access():
    order = RowOrder(Streams(3, 5).context, 100)

    for position in (0, 1, 63, 64, 99, 2):
        assert (order.in_turn(position) == order.at(np.full(5, position))).all()
