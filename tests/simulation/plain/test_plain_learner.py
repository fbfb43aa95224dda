"""Multi-agent algorithms written for one learner: the learner's view, and the delivery and cost of messages."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
import pytest

from bandits import Streams, agent, environment, register_learner, simulate
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob

CHAIN = [[0, 0, 0], [1, 0, 0], [0.5, 0.5, 0]]  # 1 hears 0, and 2 hears both
TEAM = environment("collaborative", n_learners=3, means=[[0.2, 0.7]], network=CHAIN)


class RecordingLearner:
    """Plays at random, and sends its number and the round as two bytes."""

    def __init__(self, view, *, every: int = 1):
        self.view = view
        self.every = every
        self.heard = []
        self.message = np.zeros(2, dtype=np.uint8)

    def act(self, t):
        return self.view.rng.integers(2)

    def update(self, t, arm, reward):
        self.message[:] = self.view.number, t

    def send(self, t):
        return self.message if t % self.every == 0 else None

    def receive(self, t, sender, message):
        self.heard.append((t, sender, message.tolist()))
        message[:] = 99


def play_learners(spec, rounds, learner=RecordingLearner, **parameters):
    """Return the network, and the learners of the first replication."""
    register_learner("plain")(learner)
    cell = Cell(spec, agent("plain", **parameters), 1, (rounds,), 2)
    env = cell.build_environment(Streams(1, 2))
    player = cell.build_agent(env, Streams(1, 2))
    for t in range(1, rounds + 1):
        action = player.act(t)
        player.update(t, action, env.step(t, action))
    return env.network, [player._learners[i, 0] for i in range(3)]


def test_view_describes_the_problem():
    class PlanningLearner(RecordingLearner):
        uses_horizon = True

    _, gaussian_learners = play_learners(TEAM.with_parameters(rewards="gaussian", sd=0.3), 7, PlanningLearner)
    _, bernoulli_learners = play_learners(TEAM, 7)

    view = gaussian_learners[1].view
    assert (view.number, view.n_learners, view.n_arms, view.arrival_share) == (1, 3, 2, 1.0)
    assert (view.noise_sd, view.reward_range, view.horizon) == (0.3, None, 7)

    view = bernoulli_learners[1].view
    assert (view.noise_sd, view.reward_range, view.horizon) == (None, (0.0, 1.0), None)


def test_server_gets_the_learners_parameters_and_replies_after_two_delays():
    class Server:
        def __init__(self, view, *, every=1):
            self.every = every
            self.replies = {}

        def receive(self, t, sender, message):
            self.replies[sender] = self.every * message

        def send(self, t):
            return self.replies

    class Client(RecordingLearner):
        server = Server

    _, learners = play_learners(TEAM.with_parameters(network="server", delay=2), 9, Client, every=5)

    assert [learner.view.neighbours for learner in learners] == [(3,)] * 3
    assert [learner.heard for learner in learners] == [[(9, 3, [5 * number, 5 * 5])] for number in range(3)]


def test_messages_are_copied_delayed_and_charged_along_the_graph():
    network, learners = play_learners(TEAM.with_parameters(delay=3), 7, every=2)

    assert [learner.view.neighbours for learner in learners] == [(1, 2), (2,), ()]
    assert learners[0].heard == []
    assert learners[1].heard == [(5, 0, [0, 2]), (7, 0, [0, 4])]
    assert learners[2].heard == [(5, 0, [0, 2]), (5, 1, [1, 2]), (7, 0, [0, 4]), (7, 1, [1, 4])]
    assert network.messages[:, 0].tolist() == [0, 3, 6]
    assert (network.bits == 16 * network.messages).all()


@pytest.mark.parametrize(
    ("fault", "heard"),
    [({"loss": 1.0}, [0, 0, 0]), ({"budget": 3}, [0, 3, 3]), ({"away": [[1, 2, 9]]}, [0, 1, 6])],
    ids=str,
)
def test_faults_stop_messages(fault, heard):
    _, learners = play_learners(TEAM.with_parameters(**fault), 5)

    assert [len(learner.heard) for learner in learners] == heard


def test_dict_addresses_single_neighbours():
    class Whisperer(RecordingLearner):
        def send(self, t):
            return {2: self.message} if self.view.number == 0 else {}

    network, learners = play_learners(TEAM, 1, Whisperer)

    assert [learner.heard for learner in learners] == [[], [], [(1, 0, [0, 1])]]
    assert network.messages[:, 0].tolist() == [0, 0, 1]


@pytest.mark.parametrize(
    ("returned", "message"),
    [
        ({0: 1.0}, r"learner 0 returned a message for 0, expected one of its neighbours, \[1, 2\]"),
        ("hello", "message with 'hello', expected a number, an array"),
        ((1, [2, None]), "message with None, expected a number"),
    ],
    ids=["no neighbour", "text", "empty field"],
)
def test_message_that_cannot_be_sent_is_refused(returned, message):
    class Wrong(RecordingLearner):
        def send(self, t):
            return returned

    with pytest.raises((ValueError, TypeError), match=message):
        play_learners(TEAM, 1, Wrong)


class Report(NamedTuple):
    arm: int
    mean: float


@pytest.mark.parametrize(
    ("write", "expected", "bits"),
    [
        (lambda view: (1, 7, 0.5), (1, 7, 0.5), 192),
        (lambda view: (view.as_arm(np.int64(1)), np.uint16(7), 0.5), (1, np.uint16(7), 0.5), 1 + 16 + 64),
        (lambda view: Report(1, np.float32(0.5)), Report(1, np.float32(0.5)), 96),
        (lambda view: [1, 0.5, True], [1, 0.5, True], 129),
        (lambda view: [view.as_arm(0), view.as_arm(1)], [0, 1], 2),
        (lambda view: (1, [2, 3]), (1, np.array([2, 3])), 192),
        (lambda view: [[1, 2], [3, 4]], np.array([[1, 2], [3, 4]]), 256),
        (lambda view: np.uint8(200), 200, 8),
    ],
)
def test_message_fields_keep_types_and_are_charged_by_size(write, expected, bits):
    class Reporter(RecordingLearner):
        def send(self, t):
            return write(self.view)

        def receive(self, t, sender, message):
            self.heard.append(message)

    network, learners = play_learners(TEAM, 1, Reporter)

    assert repr(learners[1].heard) == repr([expected])
    assert network.bits[1, 0] == bits


def test_as_arm_rejects_an_out_of_range_index():
    _, learners = play_learners(TEAM, 1)

    with pytest.raises(ValueError, match=r"an arm 0\.\.1, got 2"):
        learners[0].view.as_arm(2)


def test_learner_generators_are_distinct_and_independent_of_the_batch():
    register_learner("plain")(RecordingLearner)
    cell = Cell(TEAM.with_parameters(loss=0.5), agent("plain"), 1, (60,), 5, ("learners",))
    log = SimulationJob(cell, 5).run(0, 5)

    assert SimulationJob(cell, 2).run(3, 2).equals(log.slice(9))
    regret = log["regret"].to_numpy().reshape(5, 3)
    assert np.ptp(regret, axis=0).all()
    assert np.ptp(regret, axis=1).all()


def test_class_without_a_method_and_an_environment_without_a_network_are_refused():
    with pytest.raises(BadParameter, match="has no method send: it needs act"):
        register_learner("plain")(type("Mute", (RecordingLearner,), {"send": None}))

    register_learner("plain")(RecordingLearner)
    with pytest.raises(UnsupportedProblem, match="has no network: run it on collaborative"):
        simulate(environment("channels", means=[0.1, 0.5, 0.9]), agent("plain"), horizon=3, replications=2)
