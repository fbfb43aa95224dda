"""Delayed feedback: arrival times, bit identity at zero delay, and the cost in regret."""

from __future__ import annotations

import json
import math
from types import SimpleNamespace

import numpy as np
import pytest

from bandits import Experiment, Feedback, Problem, Streams, agent, environment, register_agent, simulate
from bandits.cli.experiments import apply_changes
from bandits.cli.options import Changes
from bandits.errors import BadParameter, PlayError
from bandits.scheduler.settings import Settings
from bandits.simulation.delays.agent import DelayedAgent
from bandits.simulation.delays.schedule import Arrivals

COINS = {"means": [0.9, 0.8, 0.5]}
SIZE = 3


class RecordingAgent:
    """Records each update as (round, replication, arm, reward)."""

    def __init__(self) -> None:
        self.learnt: list[tuple[int, int, int, float]] = []

    def act(self, t, context=None):
        return np.full(SIZE, t % 5)

    def update_some(self, t, action, feedback, seen):
        self.learnt += [(t, b, int(action[b]), float(feedback.reward[b])) for b in np.flatnonzero(seen)]

    def update(self, t, action, feedback):
        self.update_some(t, action, feedback, np.ones(SIZE, dtype=bool))


def record_updates(horizon: int = 12, rewards=lambda t: float(t), **arrivals) -> list[tuple[int, int, int, float]]:
    """What replication 0 learns, as (round, replication, arm, reward); the reward of round t is t."""
    player = RecordingAgent()
    delayed = DelayedAgent(player, Problem(n_arms=5), Arrivals(**arrivals), Streams(1, SIZE), horizon)
    for t in range(1, horizon + 1):
        delayed.update(t, delayed.act(t), Feedback(np.full(SIZE, rewards(t)), np.zeros(SIZE)))
    return [entry for entry in player.learnt if entry[1] == 0]


def test_constant_delay_shifts_each_reward():
    assert record_updates(delay=4) == [(t, 0, (t - 4) % 5, t - 4.0) for t in range(5, 13)]


def test_list_of_one_delay_and_a_number_are_the_same():
    """One goes with all replications together, the other with each apart."""
    assert record_updates(delay=[3.0, 3.0]) == record_updates(delay=3)
    assert record_updates(delay=[3.0, 3.0], batch_every=4) == record_updates(delay=3, batch_every=4)


def test_batch_arrives_as_a_whole_and_in_the_order_of_the_plays():
    """Rewards of rounds 1-4 come in round 4, but count as those of rounds 1-4 for random numbers."""
    assert record_updates(batch_every=4) == [(t, 0, t % 5, float(t)) for t in range(1, 13)]
    assert record_updates(horizon=11, batch_every=4)[-1][0] == 8, "the last batch is not complete"


def test_conversions_arrive_in_time_or_not_at_all():
    """Even rounds convert. With a window of 2 rounds, one that takes 1 is seen, one that takes 3 counts as none."""
    converts = lambda t: float(t % 2 == 0)

    assert record_updates(rewards=converts, delay=1, window=2)[:3] == [(3, 0, 1, 0.0), (3, 0, 2, 1.0), (5, 0, 3, 0.0)]
    assert {reward for *_, reward in record_updates(rewards=converts, delay=3, window=2)} == {0.0}


@pytest.mark.parametrize(
    ("parameters", "delays", "rewards"),
    [
        ({"delay": 3.9, "window": 3}, [3, 3], [0.7, 0]),
        ({"delay": 4, "window": 3}, [3, 3], [0, 0]),
        ({"delay": 2, "window": 6, "batch_every": 5}, [3, 8], [0.7, 0]),
        ({"delay": 3.9, "batch_every": 5}, [3, 3], [0.7, 0]),
    ],
)
def test_window_and_batch_apply_to_the_rounded_delay(parameters, delays, rewards):
    """A conversion and a zero reward of round 7. Batches end in the rounds 10 and 15."""
    waits, observed = Arrivals(**parameters).delays(7, np.array([0.7, 0.0]), Streams(3, 2).delay)

    assert np.floor(waits).tolist() == delays
    assert observed.tolist() == rewards


def test_delays_are_drawn_as_often_as_in_the_file_and_lost_independently(tmp_path):
    (tmp_path / "days.csv").write_text("2\n7\n2\ninf\n2\n")
    arrivals = environment("bernoulli", **COINS, delay=str(tmp_path / "days.csv"), missing=0.3).arrivals

    waits, _ = arrivals.delays(1, np.ones(5000), Streams(3, 5000).delay)

    assert [np.mean(waits == 2), np.mean(waits == 7)] == pytest.approx([0.7 * 3 / 5, 0.7 / 5], abs=0.025)
    assert arrivals.share_seen == pytest.approx(0.7 * 4 / 5)


def test_delays_and_losses_have_the_declared_distribution():
    rounds = 4000
    stream = Streams(3, 1).delay
    law = Arrivals(delay="exponential:7", missing=0.25)
    waits = np.floor([law.delays(t, np.ones(1), stream)[0][0] for t in range(1, rounds + 1)])
    lost = np.isinf(waits)

    assert lost.mean() == pytest.approx(0.25, abs=4 * math.sqrt(0.25 * 0.75 / rounds))
    # a rounded-down exponential of mean m is geometric: its mean is 1 / (e^(1 / m) - 1)
    assert waits[~lost].mean() == pytest.approx(1 / math.expm1(1 / 7), abs=4 * 7 / math.sqrt(0.75 * rounds))


def test_simultaneous_arrivals_use_distinct_random_numbers():
    """Random numbers are keyed by round, so no round may be passed to the agent twice."""

    class Counts(RecordingAgent):
        def learn_each(self, t, action, reward, lanes=None):
            self.learnt.append(t)

        def update(self, t, action, feedback):
            raise AssertionError("learn_each is there")

    player = Counts()
    delayed = DelayedAgent(
        player, Problem(n_arms=5), Arrivals(delay="exponential:30", batch_every=4), Streams(1, SIZE), 400
    )

    for t in range(1, 401):
        delayed.update(t, delayed.act(t), Feedback(np.ones(SIZE), np.zeros(SIZE)))

    assert len(player.learnt) == len(set(player.learnt)) > 100


def test_infinite_delay_survives_json():
    delayed = environment("bernoulli", means=[0.2, 0.8], delay=[1.0, math.inf])
    declared = Experiment(name="e", environments=[delayed], agents=[agent("ucb1")], horizon=10, replications=2)
    restored = Experiment.from_json(json.loads(json.dumps(declared.as_json())))

    assert [cell.key for cell in restored.cells()] == [cell.key for cell in declared.cells()]


@pytest.mark.parametrize("name", ["etc", "g_optimal", "net_elimination"])
def test_committing_agents_wait_for_delayed_rewards(name):
    """Else they choose blindly, and lose as much as random play; here a third of it."""
    fixed = {"n_arms": 5, "n_features": 2, "sparsity": 1, "sd": 0.1}
    arms, settings = {
        "etc": (environment("bernoulli", means=[0.2, 0.3, 0.4, 0.9], delay=50, missing=0.1), {"m": 8}),
        "g_optimal": (environment("misspecified_linear", **fixed, delay=50, missing=0.1), {"accuracy": 0.2}),
        "net_elimination": (environment("misspecified_linear", **fixed, delay=50, missing=0.1), {"epsilon": 0.5}),
    }[name]
    log = simulate(arms, [agent("uniform"), agent(name, **settings)], horizon=1000, replications=40)

    blind, committed = log.summary()["regret"]

    assert committed < blind / 3


class ListHistory:
    """Keeps a history in a list, where nobody can take back what a replication should not have learnt."""

    def __init__(self, problem, streams) -> None:
        self.size = streams.size
        self.history = []

    def act(self, t, context=None):
        return np.full(self.size, len(self.history) % 2)

    def update(self, t, action, feedback):
        self.history.append(feedback.reward.copy())


class TransposedState(ListHistory):
    """Has the replication on the first axis."""

    def __init__(self, problem, streams) -> None:
        self.size = streams.size
        self.history = np.zeros((streams.size, problem.n_arms))

    def update(self, t, action, feedback):
        self.history[np.arange(self.size), action] += 1.0


class ObjectPerReplication(ListHistory):
    """Has an object for each replication."""

    def __init__(self, problem, streams) -> None:
        self.size = streams.size
        self.history = [SimpleNamespace(sums=np.zeros(problem.n_arms)) for _ in range(streams.size)]

    def act(self, t, context=None):
        return np.array([one.sums.argmin() for one in self.history])

    def update(self, t, action, feedback):
        for one, arm, reward in zip(self.history, action, feedback.reward, strict=True):
            one.sums[arm] += reward


@pytest.mark.parametrize("replications", [2, 4, 8])  # as many as there are arms, too
@pytest.mark.parametrize(
    ("cls", "verb"), [(ListHistory, "grows"), (TransposedState, "changes"), (ObjectPerReplication, "changes")]
)
def test_state_that_cannot_be_masked_is_rejected_with_missing_rewards(cls, verb, replications):
    register_agent("keeps")(cls)

    with pytest.raises(PlayError, match=f"{cls.__name__}.history {verb}.*update_some"):
        arms = environment("bernoulli", means=[0.9, 0.8, 0.7, 0.6], missing=0.5)
        simulate(arms, agent("keeps"), horizon=20, replications=replications)


@pytest.mark.parametrize("size", [2, 3])
def test_scratch_arrays_are_allowed_with_missing_rewards(size):
    class Scribbles:
        def __init__(self):
            self.scratch = np.zeros((size, 5)), np.zeros((3, 7))

        def act(self, t, context=None):
            return np.zeros(size, dtype=np.int64)

        def update(self, t, action, feedback):
            for table in self.scratch:
                table += t

    delayed = DelayedAgent(Scribbles(), Problem(n_arms=3), Arrivals(missing=0.5), Streams(1, size), 20)
    for t in range(1, 20):
        delayed.update(t, delayed.act(t), Feedback(np.ones(size), np.zeros(size)))


def test_bounds_scale_with_the_share_of_lost_rewards():
    """Of ten plays with half of the rewards lost, an agent learns from five."""

    def bound(**arrivals):
        agents = [agent("ucb1"), agent("lucb")]
        log = simulate(environment("bernoulli", **COINS, **arrivals), agents, horizon=20, replications=2)
        return log.cells[0].bound.constant, log.cells[1].fewest_samples

    constant, fewest = bound()

    assert bound(missing=0.5) == (pytest.approx(2 * constant), pytest.approx(2 * fewest))
    assert bound(delay=[1, math.inf]) == (pytest.approx(2 * constant), pytest.approx(2 * fewest))
    assert bound(delay=4) == (constant, fewest)


@pytest.mark.parametrize("name", ["ucb1", "thompson_beta", "kl_ucb"])
def test_delay_of_zero_changes_no_bit(name):
    """Also where each reward has a time of its own."""
    size = {"horizon": 200, "replications": 20, "seed": 2, "checkpoints": 5}

    logs = [
        simulate(environment("bernoulli", **COINS, **late), agent(name), **size).to_pandas()
        for late in ({}, {"delay": 0}, {"delay": [0, 0]})
    ]

    rows = [log[["regret", "reward"]] for log in logs]
    assert rows[0].equals(rows[1])
    assert rows[0].equals(rows[2])


def test_late_rewards_cost_at_most_the_gaps_times_the_outstanding_plays():
    """Joulani et al. (2013), Theorem 7: with a constant delay at most that many plays of each arm are outstanding."""
    delay = 50
    size = {"horizon": 1500, "replications": 100, "seed": 4, "checkpoints": 1}

    plain, late = (
        simulate(environment("bernoulli", **COINS, delay=d), agent("ucb1"), **size).to_pandas()["regret"]
        for d in (0, delay)
    )

    extra = late - plain
    assert 0 < extra.mean() < (0.1 + 0.4) * delay
    assert extra.mean() > 3 * extra.std() / 10, "the delay shows"


def test_command_line_delay_applies_to_every_environment():
    coins = environment("bernoulli", **COINS)
    study = Experiment(
        name="s", environments=[coins, coins.named("b")], agents=[agent("ucb1")], horizon=90, replications=2
    )
    options = Changes(delay="7", batch_every=30, missing=0.5)

    late, _ = apply_changes(study, options, Settings())

    assert [env.arrivals for env in late.environments] == 2 * [Arrivals(delay=7.0, batch_every=30, missing=0.5)]

    exponential, _ = apply_changes(study, Changes(delay="exponential:7", window=9), Settings())
    assert exponential.environments[0].arrivals == Arrivals(delay="exponential:7", window=9)


def test_command_line_does_not_delay_messages_in_place_of_rewards():
    study = Experiment(
        name="s", environments=[environment("collaborative")], agents=[agent("isolated_ucb")], horizon=9, replications=2
    )

    with pytest.raises(BadParameter, match=r"only has a message_delay\. Use multi_agent"):
        apply_changes(study, Changes(delay="7"), Settings())


@pytest.mark.parametrize(
    ("arrivals", "message"),
    [
        ({"delay": 500}, r"100 rounds.*delay.* 500"),
        ({"batch_every": 101}, r"100 rounds.*batch_every = 101.*round 101"),
        ({"delay": "weekly"}, "exponential:MEAN, got 'weekly'"),
        ({"delay": [3, -1]}, "delay must be at least 0"),
        ({"batch_every": 0}, "batch_every must be at least 1"),
        (
            {"window": 10, "delay": [20, 30]},
            "delay.* 20.*window 10",
        ),
        ({"missing": 1.0}, "missing must be a probability"),
        ({"delay": "no_such_file.csv"}, "cannot read no_such_file.csv"),
        ({"dellay": 3}, "no parameter 'dellay'"),
    ],
)
def test_invalid_delay_parameters_are_rejected(arrivals, message):
    with pytest.raises(BadParameter, match=message):
        simulate(environment("bernoulli", **COINS, **arrivals), agent("ucb1"), horizon=100, replications=2)
