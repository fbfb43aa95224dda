"""Mistakes in a user's agent give either the right curve or a one-line error with the remedy."""

from __future__ import annotations

import random
import re
from pathlib import Path

import numpy as np
import pytest

from bandits import (
    agent,
    environment,
    external_agent,
    register_agent,
    simulate,
)
from bandits.errors import BadParameter, PlayError, location_in, with_location
from bandits.simulation.cells import probing
from bandits.simulation.checking import probe

ARMS = environment("gaussian", means=[0.5, 0.3, 0.0, 0.4])
COINS = environment("bernoulli", means=[0.5, 0.45])


class CorrectUCB:
    """UCB1 in a few lines; the classes below change one of them."""

    def __init__(self, problem, streams):
        self.n_arms = problem.n_arms
        self.streams = streams
        self.lane = np.arange(streams.size)
        self.pulls, self.total = np.zeros((2, problem.n_arms, streams.size))

    def act(self, t, context=None):
        pulls = np.maximum(self.pulls, 1e-9)
        return (self.total / pulls + np.sqrt(2 * np.log(t + 1) / pulls)).argmax(axis=0)

    def update(self, t, action, feedback):
        self.pulls[action, self.lane] += 1
        self.total[action, self.lane] += feedback.reward


def simulate_curve(cls, env=ARMS, **options):
    """Regret and reward of every replication at every checkpoint."""
    register_agent("mine")(cls)
    log = simulate(env, agent("mine"), **({"horizon": 300, "replications": 20} | options))
    return log.to_pandas()[["regret", "reward"]].to_numpy()


def catch_error_message(cls, env=ARMS, **options) -> str:
    with pytest.raises(PlayError) as refusal:
        simulate_curve(cls, env, **options)
    assert "\n" not in str(refusal.value)
    return str(refusal.value)


# --- silent errors that the probe detects


class PullsOfAllLanes(CorrectUCB):
    def update(self, t, action, feedback):
        self.pulls[action] += 1
        self.total[action, self.lane] += feedback.reward


class MeanOfAllLanes(CorrectUCB):
    def act(self, t, context=None):
        return super().act(t) if t < 30 else np.full(self.lane.size, self.total.sum(axis=1).argmax())


class SeededByTheBatch(CorrectUCB):
    def __init__(self, problem, streams):
        super().__init__(problem, streams)
        self.rng = np.random.default_rng(0)

    def act(self, t, context=None):
        return self.rng.integers(self.n_arms, size=self.lane.size)


@pytest.mark.parametrize(
    ("cls", "env"),
    [(PullsOfAllLanes, ARMS), (PullsOfAllLanes, COINS), (MeanOfAllLanes, ARMS), (SeededByTheBatch, COINS)],
)
def test_replications_that_share_state_are_found_and_the_remedy_is_named(cls, env):
    assert re.search(r"share state.*\[action, lane\]", catch_error_message(cls, env))


class GlobalRandomness(CorrectUCB):
    def act(self, t, context=None):
        return np.random.randint(self.n_arms, size=self.lane.size)


class RandomConstructor(CorrectUCB):
    def __init__(self, problem, streams):
        super().__init__(problem, streams)
        self.total += np.random.default_rng().normal(size=self.total.shape)


class StateInTheClass(CorrectUCB):
    history: list = []  # noqa: RUF012 - the slip

    def act(self, t, context=None):
        self.history.append(t)
        return np.full(self.lane.size, len(self.history) % self.n_arms)


def test_positional_parameter_error_suggests_keyword_only():
    class NoStar(CorrectUCB):
        def __init__(self, problem, streams, c=1.0): ...

    register_agent("no_star")(NoStar)

    with pytest.raises(BadParameter, match=r"no parameter 'c'.*\*, c\)"):
        simulate(ARMS, agent("no_star", c=2.0), horizon=5)


@pytest.mark.parametrize("cls", [GlobalRandomness, RandomConstructor, StateInTheClass])
def test_irreproducible_agent_is_rejected_with_the_remedy(cls):
    assert re.search(r"played twice, the agent .*streams\.agent, not np\.random", catch_error_message(cls))


class ReadsRegret(CorrectUCB):
    def update(self, t, action, feedback):
        self.pulls[action, self.lane] += 1
        self.total[action, self.lane] -= feedback.regret


class GreedyWithRegret(ReadsRegret):
    def act(self, t, context=None):
        greedy = (self.total / np.maximum(self.pulls, 1)).argmax(axis=0)
        return greedy if t > self.n_arms else np.full(self.lane.size, t - 1)


class ChangesContext(CorrectUCB):
    learns_from = ()

    def act(self, t, context=None):
        context *= -0.5
        return np.full(self.lane.size, t % self.n_arms)


@pytest.mark.parametrize("cls", [ReadsRegret, GreedyWithRegret])
def test_agent_that_reads_regret_is_rejected(cls):
    assert "learn from feedback.reward" in catch_error_message(cls, ARMS)


def test_agent_may_modify_its_context():
    class Innocent(ChangesContext):
        def act(self, t, context=None):
            return super().act(t, context.copy())

    env = environment("relaxation", points=3, omegas=[1.0, 1.3, 1.7])
    logs = (simulate(env, cls, horizon=20, replications=2) for cls in (ChangesContext, Innocent))
    changing, innocent = (log.to_pandas()["reward"].tolist() for log in logs)
    assert changing == innocent


class DrawsTheNoise(CorrectUCB):
    def act(self, t, context=None):
        return (self.streams.reward.normal(t) > 0).astype(np.int64)


def test_agent_cannot_draw_from_environment_streams():
    assert "streams.agent (test_agent_mistakes.py:" in catch_error_message(DrawsTheNoise)


class DrawsAsNumPy(CorrectUCB):
    def act(self, t, context=None):
        return self.streams.agent.integers(0, self.n_arms)


def test_draw_that_would_be_the_same_in_every_round_is_refused():
    assert re.search(r"round t.*got 0 \(test_agent_mistakes\.py:", catch_error_message(DrawsAsNumPy))


def test_external_agent_that_ignores_the_seed_is_rejected():
    class Theirs:
        def __init__(self, n_arms, seed):
            self.n_arms = n_arms

        def select_arm(self):
            return random.randrange(self.n_arms)

        def update(self, arm, reward): ...

    external_agent("theirs", Theirs)

    with pytest.raises(PlayError, match=r"played twice, .*Take rng"):
        simulate(ARMS, agent("theirs"), horizon=20, replications=5)


def test_external_agent_with_a_fractional_arm_is_rejected():
    class Theirs:
        def __init__(self, n_arms, seed): ...

        def select_arm(self):
            return 1.9

        def update(self, arm, reward): ...

    external_agent("theirs", Theirs)

    with pytest.raises(PlayError, match=r"TypeError: select_arm\(\) returned 1\.9, expected an arm"):
        simulate(ARMS, agent("theirs"), horizon=20, replications=5)


# --- unusual but correct agents


class ReturnsList(CorrectUCB):
    def act(self, t, context=None):
        return super().act(t).tolist()


class ReturnsShortIntegers(CorrectUCB):
    def act(self, t, context=None):
        return super().act(t).astype(np.int16)


class ChangesItsArrayAfterwards(CorrectUCB):
    def act(self, t, context=None):
        self.mine = super().act(t)
        return self.mine

    def update(self, t, action, feedback):
        super().update(t, action, feedback)
        self.mine[:] = 10**9


class CountsInTheAction(CorrectUCB):
    def update(self, t, action, feedback):
        super().update(t, action, feedback)
        action += 1


class ChangesReward(CorrectUCB):
    def update(self, t, action, feedback):
        super().update(t, action, feedback)
        feedback.reward *= 0.0


class ReturnsFromUpdate(CorrectUCB):
    def update(self, t, action, feedback):
        super().update(t, action, feedback)
        return "done"


@pytest.mark.slow
@pytest.mark.parametrize(
    "cls",
    [ReturnsList, ReturnsShortIntegers, ChangesItsArrayAfterwards, CountsInTheAction, ChangesReward, ReturnsFromUpdate],
)
def test_equivalent_agent_variants_have_the_same_curve(cls):
    assert (simulate_curve(cls) == simulate_curve(CorrectUCB)).all()


# --- refused in one line


def act_with(change):
    return type("Mine", (CorrectUCB,), {"act": lambda self, t, context=None: change(CorrectUCB.act(self, t))})


@pytest.mark.parametrize(
    ("change", "remedy"),
    [
        (lambda action: action.astype(float), "has dtype float64, expected int64"),
        (lambda action: action > 0, "has dtype bool, expected int64"),
        (lambda action: action[:, None], "has shape (20, 1), expected (20,)"),
        (lambda action: 0, "has shape (), expected (20,)"),
        (lambda action: None, "has shape (), expected (20,)"),
        (lambda action: action + 4 * (np.arange(20) == 7), "expected 0..3 (replication 7)"),
    ],
)
def test_invalid_action_is_rejected(change, remedy):
    assert remedy in catch_error_message(act_with(change))


# --- error locations


class Raises(CorrectUCB):
    def update(self, t, action, feedback):
        if t == 13:
            self.lane[[99]]


class RaisesInConstructor(CorrectUCB):
    def __init__(self, problem, streams):
        raise KeyError("prior")


def test_agent_exception_is_reported_with_the_source_line():
    (line,) = [
        n for n, text in enumerate(Path(__file__).read_text().splitlines(), 1) if text.endswith("self.lane[[99]]")
    ]

    assert re.search(
        rf"round 13: IndexError: index 99 is .* \(test_agent_mistakes\.py:{line}, in update\)$",
        catch_error_message(Raises),
    )
    assert "at construction: KeyError: 'prior' (test_agent_mistakes.py:" in catch_error_message(RaisesInConstructor)


def test_error_location_is_in_user_code():
    def mine():
        np.zeros(3).reshape(4)

    with pytest.raises(ValueError) as caught:
        mine()
    assert re.search(r"into shape \(4,\) \(test_agent_mistakes\.py:\d+, in mine\)$", with_location(caught.value))


def test_error_location_names_a_notebook_cell():
    assert location_in("/tmp/ipykernel_12/3456.py", 3, "act") == "line 3 of a notebook cell, in act"
    assert location_in("/home/me/mine.py", 3, "act") == "mine.py:3, in act"


# --- the probe itself


def test_built_in_agent_is_not_probed(monkeypatch):
    monkeypatch.setattr(probing, "probe", lambda *_: pytest.fail("probed"))
    simulate(ARMS, agent("ucb1"), horizon=20, replications=5)


def test_agent_is_probed_once_per_definition(monkeypatch):
    probed = []
    original_probe = probing.probe
    monkeypatch.setattr(probing, "probe", lambda *arguments: (probed.append(1), original_probe(*arguments)))

    for _ in range(2):
        simulate_curve(CorrectUCB, horizon=21)

    assert len(probed) == 1

    simulate_curve(type("Sound", (CorrectUCB,), {}), horizon=21)
    assert len(probed) == 2


def test_slow_agent_is_probed_for_fewer_rounds(monkeypatch):
    class Counts(CorrectUCB):
        rounds: list = []  # noqa: RUF012 - the test looks at it

        def act(self, t, context=None):
            self.rounds.append(t)
            return super().act(t)

    monkeypatch.setattr(probe, "MAX_SECONDS", 0.0)

    simulate_curve(Counts, horizon=300)

    assert len(Counts.rounds) < 64 + 10 + 300


def test_faulty_agent_fails_only_one_cell_and_verify_finds_late_faults(bandits, plugin):
    path = plugin(
        "import numpy as np\n"
        "from bandits import Experiment, agent, environment, register_agent\n"
        "class Sums:\n"
        "    def __init__(self, problem, streams):\n"
        "        self.total = np.zeros((problem.n_arms, streams.size))\n"
        "    def act(self, t, context=None):\n"
        "        return (self.total + (t % 3 == np.arange(3))[:, None]).argmax(axis=0)\n"
        "    def update(self, t, action, feedback):\n"
        "        self.total[action] += feedback.reward\n"
        "@register_agent('shares')\nclass Shares(Sums):\n    'From the start.'\n"
        "@register_agent('shares_late')\nclass SharesLate(Sums):\n    'After the probe.'\n"
        "    def update(self, t, action, feedback):\n"
        "        self.total[action, np.arange(action.size)] += feedback.reward\n"
        "        self.total += (t > 300) * feedback.reward.mean() * np.arange(3)[:, None]\n"
        "@register_agent('asserts')\nclass Asserts(SharesLate):\n    'Has a check of its own.'\n"
        "    def act(self, t, context=None):\n"
        "        assert t < 13\n"
        "        return super().act(t)\n"
        "EXPERIMENT = Experiment(name='slips', environments=[environment('gaussian', means=[0.2, 0.1, 0.0])],\n"
        "    agents=[agent(a) for a in ('shares', 'asserts', 'shares_late', 'ucb1')], horizon=600, replications=6)\n"
    )

    run = bandits("run", path, "--out", "r", "--backend", "serial", "--quiet", "--json")

    assert run.code == 1
    shares, asserts = (failure["cause"] for failure in run.json["failures"])
    assert "replications share state" in shares
    assert "round 13: AssertionError: assert t < 13 (mine.py:23, in act)" in asserts

    verified = bandits("verify", "r", "--json")
    assert verified.code == 1
