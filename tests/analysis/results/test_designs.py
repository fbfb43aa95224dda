"""Outputs of incomplete designs: ablations, baselines, grids of teams, tuning on each environment, and data files."""

from __future__ import annotations

from itertools import pairwise

import numpy as np
import pytest
from stored_cells import store_without_defaults

from bandits import Experiment, agent, environment, load, load_plugin, run, simulate
from bandits.scheduler import Settings

WAITING = """
from bandits import register_agent, register_environment


@register_agent("late")
class Late:
    def __init__(self, n_arms, rng, wait=2, extra=None):
        self.wait = wait + (extra or 0)

    def select_arm(self, t):
        return int(t > self.wait)

    def update(self, arm, reward):
        pass


@register_agent("later")
class Later(Late):
    def __init__(self, n_arms, rng, wait=7):
        self.wait = wait


@register_environment("costly")
class Costly:
    n_arms = 2

    def __init__(self, rng, cost=1, extra=None):
        self.cost = cost + (extra or 0)

    def step(self, arm):
        return 0.5, self.cost
"""
COINS = environment("bernoulli", means=[0.0, 1.0]).named("second")
SWAPPED = environment("bernoulli", means=[1.0, 0.0]).named("first")


@pytest.fixture(autouse=True)
def waiting(plugin):
    load_plugin(plugin(WAITING))


def play(environments, agents):
    return simulate(environments, agents, horizon=20, replications=2)


def store(folder, environments, agents, horizon=20, **options):
    study = Experiment(name="study", environments=environments, agents=agents, horizon=horizon, replications=12)
    return run(study, folder, settings=Settings(debug=True), **options)


def read_rows(log, against, level=1):
    return {key[level]: row.dropna().to_dict() for key, row in log.pivot(against).iterrows()}


def read_legend(figure):
    return [text.get_text() for text in figure.legends[0].get_texts()]


@pytest.mark.parametrize("against", ["wait", "late.wait"])
def test_variants_keep_their_titles_and_a_baseline_states_its_value(against):
    variants = [agent("late", wait=1, extra=3).named("A"), agent("late", wait=5, extra=9).named("B")]
    log = play(COINS, [agent("late", wait=1), agent("late", wait=5), *variants, "later"])
    assert read_rows(log, against) == {"late": {1: 1, 5: 5}, "A": {1: 4}, "B": {5: 14}, "later(wait=7)": {1: 7, 5: 7}}


def test_agent_at_none_stands_there_with_its_title():
    log = play(COINS, [agent("late", extra=1), agent("late", extra=3), agent("late").named("Plain")])
    assert read_rows(log, "extra") == {"late": {1: 3, 3: 5}, "Plain": {None: 2}}
    assert read_legend(log.plot(against="extra", bound=False)) == ["late", "Plain"]


def test_lone_environment_stands_at_none():
    log = play([environment("costly", **given) for given in ({"extra": 1}, {"extra": 2}, {"cost": 5})], "late")
    assert list(read_rows(log, "extra", level=0).values()) == [{1: 40, 2: 60}, {None: 100}]


def test_unrecorded_default_stands_under_no_number(tmp_path):
    store(tmp_path / "run", [COINS], [agent("late"), agent("late", wait=1), agent("late", wait=5)])
    store_without_defaults(tmp_path / "run")
    with pytest.warns(UserWarning, match="does not record the default"):
        assert list(read_rows(load(tmp_path / "run"), "wait").values()) == [{"default": 2}, {1: 1, 5: 5}]


def test_logarithmic_axis_shows_no_delay():
    (panel,) = play([COINS, COINS.late(delay=1), COINS.late(delay=9)], "late").plot(against="delay", log="x").axes
    assert panel.get_xscale() == "symlog"
    assert panel.containers[0].lines[0].get_xdata().tolist() == [0, 1, 9]


def test_default_number_of_bandits_stands_under_its_number():
    log = play([environment("collaborative", n_learners=8, **given) for given in ({}, {"n_bandits": 2})], "ucb1")
    assert log.pivot("M").to_dict("records") == [dict(zip((4, 2), log.summary()["regret"], strict=True))]


@pytest.mark.parametrize(
    "follow",
    [
        lambda n, m: {"n_bandits": m, "assignment": [learner * m // n for learner in range(n)]},
        lambda n, m: {"n_bandits": m, "peers": min(2, n // m)},
        lambda n, m: {"means": np.random.default_rng(n).random((m, 5)).tolist()},
    ],
)
def test_grid_of_teams_has_both_axes(follow):
    log = play([environment("collaborative", n_learners=n, **follow(n, m)) for n in (4, 8) for m in (1, 2, 4)], "ucb1")
    expected = log.summary()["regret"].to_numpy().reshape(2, 3)
    np.testing.assert_allclose(log.pivot("M"), expected)
    np.testing.assert_allclose(log.pivot("N"), expected.T)
    np.testing.assert_allclose(log.plot("heatmap", against="M,N").axes[0].collections[0].get_array().data, expected)


def test_agent_that_was_tuned_on_each_environment_has_one_label(tmp_path, bandits):
    for name, coins in (("a", COINS), ("b", SWAPPED)):
        store(tmp_path / name, [coins], [agent("late", wait=2), agent("late", wait=17), "later"], tune=2)
    log = load(["a", "b"])

    table = log.relabel({"late": "Ours"}).table()
    assert table.to_pandas().xs("mean", axis=1, level=1).T.to_dict("list") == {"Ours": [2, 3], "later": [7, 13]}
    assert "Tuned for second: Ours(wait=2). Tuned for first: Ours(wait=17)." in table.caption
    assert log.colour_order == ["late", "later"]
    assert log.over("means").summary()["regret"].tolist() == [2.5, 10]
    assert log.select(["late(wait=17)"]).summary()["regret"].tolist() == [3]
    assert log.relabel({"late(wait=17)": "slow"}).agent_labels == ["late", "later", "slow"]

    assert bandits("report", "a", "b").code == 0
    page = (tmp_path / "a/together/report.html").read_text(encoding="utf-8")
    assert "late won on 2 of 2" in page
    assert page.count("can miss rare failures") == 1

    store(tmp_path / "untuned", [COINS], [agent("late", wait=9).named("late")])
    assert load(["a", "b", "untuned"]).agent_labels == ["late (tuned)", "later", "late"]
    store(tmp_path / "longer", [COINS], [agent("late", wait=4), agent("late", wait=5)], horizon=30, tune=2)
    assert read_rows(load(["a", "longer"]), "T")["late"] == {20: 2, 30: 4}
    store(tmp_path / "again", [COINS], [agent("late", wait=4), agent("late", wait=5)], tune=2)
    assert load(["a", "again"]).agent_labels == ["late(wait=2)", "later", "late(wait=4)"]


def test_names_of_data_files_stand_for_their_digests(tmp_path, monkeypatch):
    def write_table(name, seed):
        rows = [f"{x:.3f},{int(x > 0)}" for x in np.random.default_rng(seed).normal(size=40)]
        (tmp_path / name).write_text("\n".join(["x,kind", *rows]))
        return environment("classification", data=name, label="kind")

    monkeypatch.chdir(tmp_path)
    tables = [write_table(f"{name}.csv", seed) for seed, name in enumerate("abcd")]
    log = store("run", tables[:2], ["late", agent("late", wait=9)], tune={"classification.data": ["c.csv", "d.csv"]})
    assert load("run/tuning").table().columns == ["data=c.csv", "data=d.csv"]
    assert "digest" not in log.table("data").to_markdown()
    assert log.over("data").summary()["regret"].tolist() == [log.summary()["regret"].mean()]

    store("changed", [write_table("a.csv", 9)], ["late"])
    assert all("digest" in column for column in load(["run", "changed"]).table().columns)


def test_caption_of_a_sequential_run_names_its_tests(bandits):
    study = ["--environment", "bernoulli(means=[0,1])", "--agents", "ucb1,uniform", "--horizon", 20]
    assert bandits("run", *study, "--until-separated", "--backend", "serial", "--out", "run").code == 0
    assert "fixed-sample tests" in load("run").table().caption
    assert "fixed-sample" not in play(COINS, ["late", "later"]).table().caption


def test_four_heat_maps_fit_a_page_with_legible_labels():
    values = np.logspace(-2, 1, 10)
    agents = [*(agent("late", wait=x, extra=x) for x in values), "later", "uniform", "ucb1"]
    figure = play(COINS, agents).plot("heatmap", against="wait,extra", style="publication")
    figure.canvas.draw()
    assert len(figure.axes) == 5
    assert figure.get_figheight() <= 7
    for panel in figure.axes[:4]:
        assert all(label.get_rotation() for label in panel.get_xticklabels())
        boxes = [label.get_window_extent() for label in panel.get_yticklabels()]
        assert not any(low.overlaps(high) for low, high in pairwise(boxes))


@pytest.mark.slow
def test_method_of_a_library_states_its_default_beside_a_swept_method(bandits):
    pytest.importorskip("peft")
    short = [part for text in ("steps=2", "held_out=16", "lr=0.01") for part in ("--set", f"*.{text}")]
    methods = ["--agents", "lora", "--agents", "+lora(r=2),dora"]
    assert bandits("run", "fine_tune", *methods, *short, "--replications", 2, "--workers", 1, "--out", "run").code == 0
    (dora,) = [label for _, label in load("run").table("r", column="loss").rows if label.startswith("dora")]
    assert dora.endswith("r=8)")


def test_header_of_a_joint_report_has_the_ranges_of_its_runs(tmp_path, bandits):
    for name, horizon, replications in (("a", 4, 2), ("b", 16, 3)):
        study = Experiment(
            name=name, environments=[COINS], agents=["later"], horizon=horizon, replications=replications
        )
        run(study, tmp_path / name, settings=Settings(debug=True))

    assert bandits("report", "a", "b").code == 0
    assert "2 to 3 replications of 4 to 16 rounds" in (tmp_path / "a/together/report.html").read_text(encoding="utf-8")
