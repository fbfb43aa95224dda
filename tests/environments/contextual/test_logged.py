"""`logged` and `click_model`: a log of clicks as an environment."""

from __future__ import annotations

import re

import numpy as np
import pandas as pd
import pytest

from bandits import Streams, agent, environment, register_agent, simulate
from bandits.environments.contextual import logged
from bandits.environments.contextual._click_logs.clicks import (
    ClickLog,
    compute_click_rates,
    draw_news_log,
    read_click_log,
)
from bandits.environments.contextual._click_logs.rates import fit_rates, get_features, predict_held_out_rates
from bandits.errors import BadParameter, PlayError, UsageError
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.playing.batch import Batch

CLICKS = "age,country,article,p,click\n" + "".join(
    f"{20 + i % 7},{'nl' if i % 3 else 'be'},{'ab'[i % 2]},0.5,{int(i % 5 == 0)}\n" for i in range(400)
)
STRAY_AGE = "age,article,p,click\n" + "".join(
    f"{20 + i % 41 if i < 99 else 'unknown'},{'ab'[i % 2]},0.5,{int(i % 5 == 0)}\n" for i in range(100)
)


@pytest.fixture
def log(tmp_path):
    """Write a log, and declare it."""

    def declare(text: str = CLICKS, name: str = "logged", **parameters):
        path = tmp_path / "clicks.csv"
        path.write_text(text)
        given = {"action": "article", "reward": "click", "propensity": "p"} | parameters
        return environment(name, data=str(path), **{k: v for k, v in given.items() if v is not None})

    return declare


@pytest.fixture
def policy():
    """Register an agent that chooses by its context and learns nothing."""

    def register(choose):
        class Fixed:
            learns_from = ()

            def __init__(self, problem, streams) -> None:
                self.size = streams.size

            def act(self, t, context=None):
                return np.ascontiguousarray(np.broadcast_to(choose(context), self.size), dtype=np.int64)

            def update(self, t, action, feedback):
                pass

        register_agent("fixed")(Fixed)
        return agent("fixed")

    return register


@pytest.mark.slow
def test_replay_rewards_only_rows_where_the_logged_arm_matches(log, policy):
    """The arm is right where the feature is positive, and the agent knows: whatever the log showed, it always wins."""
    rng = np.random.default_rng(1)
    x = rng.normal(size=500)
    shown = rng.integers(2, size=500)
    rows = "".join(f"{a},{b},0.5,{int(b == (a > 0))}\n" for a, b in zip(x, shown, strict=True))
    result = simulate(
        log("x,article,p,click\n" + rows), policy(lambda context: context[0] > -x.mean() / x.std()), horizon=200
    )

    assert (result.to_pandas(at=200)["reward"] == 200).all()


def test_replay_corrects_for_unequal_propensities(log, policy):
    """Arm b was shown to women mostly, who click more. By hand, for all visitors: (0.5 * 0.8 + 0.5 * 0.2) = 0.5."""
    rows = ["w,b,0.8,1\n"] * 64 + ["w,b,0.8,0\n"] * 16 + ["w,a,0.2,0\n"] * 20
    rows += ["m,b,0.2,1\n"] * 4 + ["m,b,0.2,0\n"] * 16 + ["m,a,0.8,0\n"] * 80
    always_b = policy(lambda context: 1)

    for features in (None, []):
        spec = log("sex,article,p,click\n" + "".join(rows), features=features)
        reward = simulate(spec, always_b, horizon=25, replications=800).to_pandas(at=25)["reward"]
        assert reward.mean() / 25 == pytest.approx(0.5, abs=4 * 0.5 / np.sqrt(800 * 25))


@pytest.mark.parametrize("name", ["lin_ts", "linucb_disjoint", "bootstrapped_linear"])
def test_replay_is_independent_of_batch_size(name):
    cell = Cell(environment("logged", data="news_like"), agent(name), 3, (20, 40), 8, ("pulls",))

    assert SimulationJob(cell, 2).run(0, 8).combine_chunks().equals(SimulationJob(cell, 8).run(0, 8).combine_chunks())


@pytest.mark.slow
def test_policies_gain_nothing_by_learning_from_noise(monkeypatch):
    """No replay may show a visitor again whose click it has learnt: that would invent 17 % more clicks."""
    rng = np.random.default_rng(0)
    gain = []
    cell = Cell(environment("logged", data="news_like"), agent("linucb_disjoint", alpha=0.3), 0, (150,), 20)

    for seed in range(40):
        clicks = (rng.random(1000) < 0.3).astype(np.float64)
        noise = ClickLog(
            "noise", rng.normal(size=(1000, 10)), rng.integers(5, size=1000), clicks, np.full(1000, 0.2), tuple("abcde")
        )
        monkeypatch.setattr(logged, "read_click_log", lambda *parameters, noise=noise: noise)
        env = cell.build_environment(Streams(seed, 20))
        result = Batch(env, cell.build_agent(env, Streams(seed, 20)), size=20, checkpoints=(150,)).play()
        gain.append(result["reward"].mean() / (150 * clicks.mean()) - 1)

    assert np.mean(gain) == pytest.approx(0, abs=0.04)
    assert np.std(gain) / np.sqrt(40) < 0.01


def test_agent_that_never_matches_the_logged_arm_fails(log, policy):
    rows = "".join(f"{i % 2},{'ab'[i % 2]},0.5,1\n" for i in range(24))  # too few to contradict the propensities
    opposite = policy(lambda context: context[0] < 0)

    with pytest.raises(PlayError, match="never chose the logged arm"):
        simulate(log("x,article,p,click\n" + rows), opposite, horizon=5, replications=2)


def test_propensities_that_ignore_a_feature_are_rejected(log):
    """Page a went to 80 % of one kind of visitor and 20 % of the other: half of all."""
    rng = np.random.default_rng(3)
    kind = rng.integers(0, 2, 4000)
    probability_of_a = np.where(kind == 0, 0.8, 0.2)
    shows_a = rng.random(4000) < probability_of_a
    p = np.where(shows_a, probability_of_a, 1 - probability_of_a)
    rows = list(zip(kind, np.where(shows_a, "a", "b"), p, rng.integers(0, 2, 4000), strict=True))
    right, wrong = (
        "".join(f"{k},{arm},{p if is_correct else 0.5},{y}\n" for k, arm, p, y in rows) for is_correct in (True, False)
    )

    assert log("kind,article,p,click\n" + right).build(Streams(1, 2)).about()["features"] == ["kind"]

    with pytest.raises(BadParameter, match=r"'kind' .* arm 'a'"):
        log("kind,article,p,click\n" + wrong).build(Streams(1, 2))


def test_identifiers_and_outcomes_are_left_out_of_the_features(log):
    head, *rows = CLICKS.splitlines()
    text = "\n".join([f"id,{head},conversion,name", *(f"{77 * i % 401},{row},1,n{i}" for i, row in enumerate(rows))])
    about = log(text).build(Streams(1, 2)).about()

    assert about["features"] == ["age", "country"]
    assert re.fullmatch(r"id .*every row.*\nconversion .*its name.*\nname .*400.*", "\n".join(about["left_out"]))
    assert (about["rows"], about["arms"], about["clicks"], about["rounds"]) == (400, 2, 80, 180)


def test_bandit_feedback_has_the_format_of_obp(log):
    """With the keys that obp 0.4.1 documents for `obtain_batch_bandit_feedback`; arm a has p = 0.5 in every row."""
    feedback = log(features=["age"]).build(Streams()).bandit_feedback()

    assert (feedback["n_rounds"], feedback["n_actions"], feedback["position"]) == (400, 2, None)
    assert feedback["action"].tolist() == [0, 1] * 200
    assert feedback["reward"].tolist() == [1, 0, 0, 0, 0] * 80
    assert (feedback["pscore"] == 0.5).all()
    assert (feedback["context"].shape, feedback["action_context"].shape) == ((400, 2), (2, 2))


def test_post_click_columns_are_left_out(log):
    """The revenue is known only after the click; a column with gaps is a feature."""
    head, *rows = CLICKS.splitlines()
    ends = [("9.5,A7" if row.endswith(",1") else "0,") + (",3" if i % 9 else ",") for i, row in enumerate(rows)]
    text = "\n".join([f"{head},revenue,order,visits", *map(",".join, zip(rows, ends, strict=True))])
    about = log(text).build(Streams(1, 2)).about()
    plain = log().build(Streams(1, 2)).about()

    assert about["features"] == [*plain["features"], "visits"]
    more = "\n".join(one for one in about["left_out"] if one not in plain["left_out"])
    assert re.fullmatch(r"revenue .*with a click.*\norder .*with a click.*", more)


def test_spreadsheet_dialects_give_the_same_log(log):
    text = CLICKS.replace("age,", "height,").replace("\n2", "\n1.2")
    plain = log(text).build(Streams(1, 2)).about()
    dialects = (
        text.replace(",", "\t"),
        text.replace(",", ";").replace(".", ","),
        "\ufeff" + text,
        text.replace(",", ", "),
        text.replace(",a,", ",a ,", 3),
        text.replace("0.5", "50 %"),
    )

    for dialect in dialects:
        assert log(dialect).build(Streams(1, 2)).about() | {"note": None} == plain


def test_columns_of_every_type_describe_visitors(log, tmp_path):
    """Missing words are a word, times become positions on round dials, and lists give their numbers."""
    when = pd.Timestamp("2026-03-01", tz="Europe/Paris") + pd.to_timedelta(np.arange(400) * 61, "min")
    device = np.array(["phone", None, "laptop", "phone"], dtype=object)[np.arange(400) % 4]
    rng = np.random.default_rng(0)
    table = pd.DataFrame({"action": rng.integers(2, size=400), "click": np.arange(400) % 5 == 0, "when": when})
    table["words"] = device
    table["category"] = pd.Series(device).astype("category")
    table["vector"] = list(rng.normal(size=(400, 3)))
    table.to_parquet(tmp_path / "log.parquet")
    parameters = {"data": str(tmp_path / "log.parquet"), "propensity": "equal"}
    built = environment("logged", **parameters).build(Streams(1, 2))

    assert built.about()["features"] == ["hour of when", "weekday of when", "words", "category", "vector"]

    features = built.bandit_feedback()["context"]
    assert features.shape == (400, 2 + 2 + 3 + 3 + 3 + 1)
    assert (features[:, 4:7] == features[:, 7:10]).all()

    night = np.isin(when.hour, (23, 0))  # which are near to each other
    assert features[night, 1].min() > features[~night, 1].max() - 0.2
    named = environment("logged", **parameters, features=["vector"]).build(Streams(1, 2))
    assert named.bandit_feedback()["context"].shape == (400, 4)


def test_conventional_column_names_are_detected(log):
    text = CLICKS.replace("article,p,", "article,propensity_score,")
    defaults = {"action": "action", "reward": "reward", "propensity": None}
    about = log(text, **defaults).build(Streams(1, 2)).about()

    assert about["features"] == ["age", "country"]
    assert all(f"'{name}' is" in about["note"] for name in ("article", "click", "propensity_score"))

    with pytest.raises(BadParameter, match=r"has no column 'action': it has age, banner.* with --action"):
        log(text.replace("country", "banner"), **defaults).build(Streams(1, 2))  # which of the two?
    with pytest.raises(BadParameter, match=r"has no column 'reward'.* with --reward"):
        log(text.replace("click", "y2"), **defaults).build(Streams(1, 2))


@pytest.mark.parametrize(
    ("text", "parameters", "message"),
    [
        (CLICKS, {"propensity": None}, "no column of propensities was found"),
        (CLICKS, {"propensity": "q"}, "no column 'q': it has age, country"),
        (CLICKS.replace("0.5", "0", 1), {}, r"column 'p', row 1 is 0, expected a probability above 0"),
        (CLICKS.replace("0.5", "-0.5", 1), {}, "row 1 is -0.5, expected a probability above 0"),
        (CLICKS.replace("0.5", "50"), {}, "row 1 is 50, expected a .* at most 1: divide percentages by 100"),
        (CLICKS.replace(",1\n", ",\n"), {}, "column 'click', row 1 is empty"),
        (CLICKS.replace("0.5", "0.1"), {}, r"arm 'a' was shown in 200 of 400 rows, but they imply 40\."),
        (CLICKS.replace(",a,", ",A,", 2), {}, r"arm 'A' was shown in 2 of 400 rows, but they imply 200\."),
        (CLICKS.replace(",b,", ",a,"), {}, "column 'article' holds one arm, 'a'"),
        (CLICKS.replace(",1\n", ",yes\n"), {}, "column 'click' is not made of numbers; rewards are numbers"),
        (STRAY_AGE, {}, "row 100 is 'unknown': correct the cell, or leave the column out"),
        ("article,p,click\n", {}, "has no rows"),
        (CLICKS, {"features": ["height"]}, "no column 'height'"),
    ],
)
def test_bad_log_is_refused_in_one_line(log, text, parameters, message):
    with pytest.raises(UsageError, match=message) as refused:
        log(text, **parameters).build(Streams(1, 2))
    assert "\n" not in str(refused.value)


def test_horizon_beyond_the_log_is_rejected_with_the_available_rounds(log):
    with pytest.raises(BadParameter, match=r"180 rounds.* 201"):
        simulate(log(), agent("uniform"), horizon=201)


def test_best_arm_identification_is_rejected(log):
    with pytest.raises(UsageError, match=r"track_and_stop.* best arm"):
        simulate(log(), agent("track_and_stop"), horizon=10)


@pytest.mark.parametrize("name", ["logged", "click_model"])
def test_note_reports_parsing_assumptions(log, name):
    assert "read 50 % as 0.5" in log(CLICKS.replace("0.5", "50 %"), name=name).build(Streams(1, 2)).note


def test_click_model_rejects_non_binary_rewards(log):
    with pytest.raises(BadParameter, match="other values than 0 and 1"):
        log(CLICKS.replace(",1\n", ",2.5\n"), name="click_model").build(Streams(1, 2))


def test_fitted_click_rates_are_close_to_the_true_rates():
    """The truth of news_like is logistic, too: what is left is the error of 50,000 rows."""
    data = read_click_log("news_like", "", "", None, None, None)
    x = Streams(0xC11C, len(data.action)).instance.normals(0, 4)
    fitted = 1 / (1 + np.exp(-get_features(data) @ fit_rates(data).T))

    assert np.abs(fitted.T - compute_click_rates(x)).mean() < 0.006


def test_held_out_rates_cover_alternating_arms():
    """Halves of every other row would have one arm each."""
    shown = np.arange(400) % 2
    clicked = (np.arange(400) % 8 < 4) * shown  # none on arm 0, half on arm 1
    log = ClickLog("turns", None, shown, clicked.astype(float), np.full(400, 0.5), ("a", "b"))

    assert predict_held_out_rates(log) == pytest.approx(0.5 * shown, abs=0.1)


def test_fixed_seed_draws_the_same_log():
    first = draw_news_log(100)
    second = draw_news_log(100)
    other = draw_news_log(100, seed=1)

    assert (first.reward == second.reward).all()
    assert (first.propensity != other.propensity).any()


def make_untidy_clicks():
    """Return the clicks with a column of 200 pages, and times of which one is missing."""
    header, *rows = CLICKS.splitlines()
    rows = [f"{row},page{i // 2},{'2024-03-05 10:00' if i else ''}" for i, row in enumerate(rows)]
    return "\n".join([f"{header},page,time", *rows])


def test_unusable_named_feature_is_rejected(log):
    with pytest.raises(BadParameter, match="holds 200 different words"):
        log(make_untidy_clicks(), features=["page"]).build(Streams(0, 2))


def test_hashing_takes_named_features_with_many_words(log):
    world = log(make_untidy_clicks(), features=["Page", "age"], encoder="hashing").build(Streams(0, 2))

    assert "page" in world.note
    assert "country" not in world.note
    assert world._log.features.shape[1] == 2  # the reward model has the age and an intercept


def test_hashing_names_the_columns_that_are_left_out(log):
    world = log(CLICKS.replace("age,", "clicked,"), reward="click", encoder="hashing").build(Streams(0, 2))

    assert "Left out: clicked (known only afterwards, by its name)" in world.note
