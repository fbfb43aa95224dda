"""Several exchanges of messages in a round, and a network for each replication."""

import numpy as np
import pytest

from bandits import Experiment, Streams, agent, environment, register_agent, simulate
from bandits.errors import BadParameter, PlayError
from bandits.simulation.job import SimulationJob


class Idle:
    def __init__(self, view):
        self.view = view

    def act(self, t):
        return 0

    def update(self, t, arm, reward):
        pass


class Relay(Idle):
    """In each round, learner 0 starts a token, and each learner passes the token on to the next."""

    def __init__(self, view):
        self.number = view.number
        self.is_last = view.number == view.n_learners - 1
        self.tokens = 0
        self.n_received = 0

    def update(self, t, arm, reward):
        self.tokens += self.number == 0

    def send(self, t):
        if self.is_last or not self.tokens:
            return None
        self.tokens -= 1
        return {self.number + 1: 1.5}

    def receive(self, t, sender, message):
        self.tokens += 1
        self.n_received += 1

    def log(self, t):
        return {"received": self.n_received}


class Descent:
    """A server that takes gradient steps until the gradient is small."""

    def __init__(self, view):
        self.theta = 0.0
        self.gradient = 0.0

    def receive(self, t, sender, message):
        self.gradient += message

    def send(self, t):
        gradient = self.gradient
        self.gradient = 0.0
        if abs(gradient) < 0.01:
            return None
        self.theta -= 0.15 * gradient
        return self.theta


class Client(Idle):
    server = Descent

    def __init__(self, view):
        self.theta = 0.0
        self.total = 0.0
        self.is_asked = False
        self.n_polls = 0

    def update(self, t, arm, reward):
        self.total += reward
        self.is_asked = True

    def send(self, t):
        self.n_polls += 1
        if not self.is_asked:
            return None
        self.is_asked = False
        return self.theta - self.total / t

    def receive(self, t, sender, message):
        self.theta = message
        self.is_asked = True

    def log(self, t):
        return {"theta": self.theta, "polls": self.n_polls}


def make_team(**parameters):
    return environment("multi_agent", of="gaussian(means=[0.3, 0.9])", **{"n_learners": 4} | parameters)


def play(where, who, horizon=6, replications=3):
    log = simulate(where, who, horizon=horizon, replications=replications, extras="learners")
    return log.to_pandas()


def test_federated_descent_agrees_with_its_own_loop():
    for _, rows in play(make_team(network="server", max_exchanges=20), Client).groupby("replication"):
        theta = 0.0
        n_messages = 0
        n_polls = 0
        for t, row in rows.groupby("t"):
            n_steps = 0
            while abs(gradient := (theta - row["reward"] / t).sum()) >= 0.01:
                theta -= 0.15 * gradient
                n_steps += 1
            n_messages += 2 * n_steps + 1
            n_polls += n_steps + 2

            np.testing.assert_allclose(
                row[["theta", "messages", "bits", "polls"]], [[theta, n_messages, 64 * n_messages, n_polls]] * 4
            )


@pytest.mark.parametrize(
    ("parameters", "received"),
    [
        ({}, [0, 6, 6, 6]),
        ({"max_exchanges": 1}, [0, 6, 5, 4]),
        ({"message_delay": 2}, [0, 4, 2, 0]),
        ({"budget": 4}, [0, 4, 4, 4]),
        ({"away": [[3, 2, 3]]}, [0, 6, 6, 4]),
        ({"splits": [[1, 5, 2]]}, [0, 6, 1, 1]),
        ({"active_links": [[[0, 1], [1, 2]], [[0, 1], [2, 3]]]}, [0, 6, 3, 0]),
    ],
)
def test_faults_apply_to_every_exchange(parameters, received):
    rows = play(make_team(**{"max_exchanges": 3} | parameters), Relay)

    assert rows["received"].tolist()[-4:] == received


class Burst(Relay):
    def update(self, t, arm, reward):
        self.tokens = 40


class Echo(Burst):
    """Sends to all neighbours, so also from a server to its clients."""

    def send(self, t):
        self.n_sent = getattr(self, "n_sent", 0) + 1
        return 1.0 if self.n_sent <= 40 else None


@pytest.mark.parametrize("server", [None, Echo])
def test_each_message_on_a_link_is_lost_independently(server):
    who = type("Sender", (Echo,), {"server": server})

    rows = play(make_team(n_learners=2, max_exchanges=40, loss=0.25), who, horizon=1, replications=40)

    assert rows["received"].mean() == pytest.approx(30, abs=1.0)  # three standard errors
    assert rows["received"].std() == pytest.approx(np.sqrt(40 * 0.25 * 0.75), rel=0.25)


def test_delayed_messages_of_all_exchanges_arrive():
    rows = play(make_team(n_learners=2, max_exchanges=40, message_delay=1), Burst, horizon=3)

    assert rows["received"].tolist()[-2:] == [0, 80]


def test_message_beyond_the_limit_is_an_error():
    with pytest.raises(PlayError, match=r"round 1: .*max_exchanges=2"):
        play(environment("collaborative", n_learners=4, max_exchanges=2), Relay)


@pytest.mark.slow
@pytest.mark.parametrize("cls", [Client, Relay])
def test_compiled_learners_exchange_the_same_messages(cls):
    register_agent("compiled", compiled=True)(type("Copy", (cls,), {}))
    team = make_team(max_exchanges=200, loss=0.1)

    compiled, plain = (play(team, who).select_dtypes("number") for who in ("compiled", cls))

    assert compiled.equals(plain)


# --- A network for each replication


class Neighbours(Idle):
    def log(self, t):
        return {"links": sum(2**neighbour for neighbour in self.view.neighbours)}


def test_each_replication_draws_an_undirected_network():
    team = make_team(n_learners=6, network="erdos_renyi", edge_probability=0.2, draw="each")

    links = play(team, Neighbours, horizon=1, replications=60)["links"].to_numpy(int).reshape(60, 6, 1)

    networks = links >> np.arange(6) & 1
    assert (networks == networks.swapaxes(1, 2)).all()
    assert networks.sum() / (60 * 30) == pytest.approx(0.2, abs=0.04)  # three standard errors
    assert len(np.unique(networks, axis=0)) > 45
    assert (team.with_parameters(draw=7).build(Streams(0, 2)).network.hears == networks[7]).all()


@pytest.mark.filterwarnings("ignore::UserWarning")  # some networks are not connected
@pytest.mark.parametrize("who", ["gosine", pytest.param(agent("consensus_ucb"), marks=pytest.mark.slow)])
def test_replication_plays_as_on_its_numbered_network(who):
    def make_job(draw):
        team = environment("collaborative", n_learners=6, n_bandits=1, n_arms=12, network="erdos_renyi", draw=draw)
        return SimulationJob(
            *Experiment(name="x", environments=[team], agents=[who], horizon=80, replications=4).cells()
        )

    rows = make_job("each").rows(0, 4).to_pandas()

    for r in (0, 3):
        assert rows[rows["replication"] == r].reset_index(drop=True).equals(make_job(r).rows(r, 1).to_pandas())


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"max_exchanges": 0}, "max_exchanges must be"),
        ({"draw": "each"}, "use network='erdos_renyi'"),
        ({"network": "erdos_renyi", "draw": -1}, "draw must be"),
        ({"network": "erdos_renyi", "draw": "each", "active_links": [[[0, 1]]]}, "may lack"),
    ],
)
def test_bad_parameters_are_refused(parameters, message):
    with pytest.raises(BadParameter, match=message):
        play(make_team(**parameters), "uniform")
