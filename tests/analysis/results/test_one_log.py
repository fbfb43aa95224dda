"""Results from one log: intervals that more replications do not shrink, and every table and figure without regret."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Streams, agent, environment, simulate
from bandits.analysis.results.one_log import pseudo_values
from bandits.analysis.statistics.intervals import mean_interval
from bandits.environments.contextual import logged
from bandits.environments.contextual._clicks import ClickLog
from bandits.errors import BadParameter, NotLogged
from bandits.simulation.cell import Cell
from bandits.simulation.playing.loop import play

RATES, SHOWN = np.array([0.3, 0.2]), np.array([0.7, 0.3])


def log_of(n: int, seed: int) -> ClickLog:
    """Two arms without features."""
    rng = np.random.default_rng(seed)
    action = rng.choice(2, n, p=SHOWN)
    reward = (rng.random(n) < RATES[action]).astype(np.float64)
    return ClickLog("a log", None, action, reward, SHOWN[action], ("a", "b"))


@pytest.mark.slow
def test_intervals_contain_the_truth_as_often_as_they_say(monkeypatch):
    """Of 60 logs 95 %, and no less than 87 %, 3 standard errors below. Those of a mean over replications do not."""
    cell = Cell(environment("logged", data="news_like"), agent("thompson_beta"), 0, (120,), 60)
    coins = Cell(environment("bernoulli", means=RATES.tolist()), agent("thompson_beta"), 0, (120,), 4000)
    env = coins.build_environment(Streams(0, 4000))
    truth = play(env, coins.build_agent(env, Streams(0, 4000)), size=4000, checkpoints=(120,))["reward"].mean()
    inside = np.zeros((60, 2))
    for seed in range(len(inside)):
        monkeypatch.setattr(logged, "read_click_log", lambda *given, seed=seed: log_of(500, seed))
        env = cell.build_environment(Streams(seed, 60))
        found = play(env, cell.build_agent(env, Streams(seed, 60)), size=60, checkpoints=(120,))
        halves = np.moveaxis(found["halves"].astype(np.float64), 2, 0).swapaxes(1, 2)
        sure = pseudo_values(found["reward"].T, halves, found["log_share"].mean(axis=1))
        for j, values in enumerate((sure, found["reward"].T)):
            interval = mean_interval(values)
            inside[seed, j] = interval.low[0] <= truth <= interval.high[0]
    assert inside[:, 0].mean() >= 0.87
    assert inside[:, 1].mean() <= 0.6


@pytest.mark.parametrize("n", [2, 5])
def test_a_few_replays_say_no_more_than_they_are(n):
    """What differs between replays is learning alone here; the intervals have 64 numbers to go by, and n speakers."""
    rng, inside = np.random.default_rng(0), 0
    for _ in range(1000):
        values = rng.normal(size=(n, 1))
        interval = mean_interval(pseudo_values(values, np.repeat(values[:, None], 64, axis=1), np.zeros(1)))
        inside += interval.low[0] <= 0 <= interval.high[0]
    assert inside / 1000 == pytest.approx(0.95, abs=0.025)


@pytest.fixture(scope="module")
def replayed():
    """Two agents on one log, without features, which takes no time."""
    spec = environment("logged", data="news_like").named("the log")
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(logged, "read_click_log", lambda *given: log_of(2000, 1))
        players = [agent("kl_ucb"), agent("uniform")]
        return {n: simulate(spec, players, horizon=400, replications=n, checkpoints=10) for n in (20, 100)}


def test_more_replications_are_no_more_data(replayed):
    few, many = (replayed[n].summary() for n in (20, 100))
    assert ((many["high"] - many["low"]) > 0.6 * (few["high"] - few["low"])).all()
    assert (many["replications"] == 100).all()


def test_tables_show_the_reward_where_regret_is_unknown(replayed):
    log = replayed[20]
    assert "mean reward" in repr(log)
    assert "Intervals include its error" in repr(log)
    (line,) = log.compare()["line"]
    assert "reward at T = 400" in line
    assert "20 replays of one log" in line
    assert log.best()["chance_best_mean"].sum() == pytest.approx(1)
    assert log.pareto("log_share")["reward"].notna().all()
    asked = (log.slope, lambda: log.summary(column="regret"), lambda: log.plot("ratio"))
    for ask in asked:
        with pytest.raises(NotLogged, match=r"regret|bound"):
            ask()


def test_figures_show_the_reward_with_the_error_of_the_log(replayed):
    for kind in ("regret", "difference", "distribution"):
        caption = replayed[20].plot(kind).get_label()
        assert "reward" in caption.lower()
        assert "regret" not in caption
        assert "Intervals include its error" in caption
    with pytest.raises(BadParameter, match="choose band t or quantiles"):
        replayed[20].plot(band="median")
