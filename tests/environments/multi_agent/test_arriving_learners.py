"""Learners that arrive one at a time: their horizon, and users as learners."""

import networkx as nx
import numpy as np
import pandas as pd
import pytest

from bandits import Experiment, Feedback, Problem, Streams, agent, environment, simulate, step_through
from bandits.errors import BanditsError
from bandits.registry import entries

COINS = environment("bernoulli", means=[0.2, 0.7])


def play(env_spec, agent_spec, horizon, **options):
    return simulate(env_spec, agent_spec, horizon=horizon, replications=3, checkpoints=1, **options).to_pandas()


def test_cyclic_arrivals_begin_with_learner_0():
    team = environment("multi_agent", of=COINS, n_learners=3, arrival="cyclic")

    players = [np.flatnonzero(played.action >= 0).item() for played in step_through(team, "uniform", horizon=5)]

    assert players == [0, 1, 2, 0, 1]


def test_arriving_copies_have_independent_random_numbers():
    team = environment("multi_agent", of="drifting(n_arms=31)", n_learners=4, arrival="cyclic")

    rows = play(team, "uniform", 20, extras=("learners", "pulls"))

    assert len(np.unique(np.stack(rows["pulls"]), axis=0)) == 3 * 4  # replications and learners


# --- the horizon


class Planner:
    """Plays the arm whose number is the horizon."""

    def __init__(self, n_arms, horizon):
        self.horizon = horizon

    def act(self):
        return self.horizon

    def update(self, arm, reward):
        """There is nothing to learn."""


class Regulars:
    """Three users, of whom the last comes in every other round."""

    n_users = 3
    user_weights = (1, 1, 2)
    problem = Problem(n_arms=31, reward_range=(0.0, 1.0))

    def __init__(self, streams):
        self.size = streams.size

    def observe(self, t):
        """There is no context."""

    def user(self, t):
        return np.full(self.size, min(t % 4, 2))

    def step(self, t, action):
        return Feedback(*np.zeros((2, self.size)))


@pytest.mark.parametrize(
    ("parameters", "agent_spec", "expected"),
    [
        ({"n_learners": 4, "arrival": "cyclic"}, Planner, [8] * 4),
        ({"n_learners": 3, "arrival": "random"}, Planner, [10] * 3),
        ({"assignment": [0, 1, 1], "arrival": "cyclic"}, "centralised", [10, 20, 20]),
        ({"of": Regulars, "arrival": "users"}, Planner, [8, 8, 15]),
    ],
)
def test_arriving_learner_is_told_the_expected_number_of_plays(parameters, agent_spec, expected):
    team = environment("multi_agent", **{"of": "drifting(n_arms=31)"} | parameters)
    player = agent(agent_spec, learner=Planner) if agent_spec == "centralised" else agent_spec

    rows = play(team, player, 30, extras=("learners", "pulls"))

    assert np.stack(rows["pulls"]).argmax(axis=1).tolist() == expected * 3


def test_agent_that_fails_beyond_the_expected_plays_gets_the_reason():
    class Scheduled(Planner):
        def act(self, t):
            return ([0] * self.horizon)[t - 1]

    with pytest.raises(BanditsError, match="arrived 4 times, more than its horizon of 3"):
        play(environment("multi_agent", of=COINS, n_learners=10, arrival="random"), Scheduled, 30)


def test_sliding_window_keeps_the_length_beyond_the_expected_plays():
    """Each learner expects 3 plays. No window of 50 or more plays forgets any."""
    team = environment("multi_agent", of=COINS, n_learners=20, arrival="random")
    regrets = [play(team, agent("sw_ucb", window=window), 60)["regret"].tolist() for window in (50, 60, 2)]

    assert regrets[0] == regrets[1] != regrets[2]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    ("setting", "inner"),
    [
        ("stochastic", COINS),
        ("adversarial", COINS),
        ("contextual", environment("linear", n_arms=3, n_features=2, link="logistic")),
        ("side_observations", environment("graph_feedback", of=COINS, graph="full")),
    ],
)
def test_agents_that_use_the_horizon_play_beyond_the_expected_plays(setting, inner):
    team = environment("multi_agent", of=inner, n_learners=10, arrival="random")
    built_in = [entry for entry in entries("agent") if entry.built_in and entry.folder == setting]
    names = [entry.name for entry in built_in if entry.abilities.uses_horizon]
    agents = [agent(name, learner="moss") if name == "each_observation" else name for name in names]

    rows = play(team, agents, 30)

    assert np.isfinite(rows["regret"]).sum() == 3 * len(names)


# --- users


def declare_users(users, **parameters):
    """User k of the list rates everything with k."""
    table = pd.DataFrame([(user, item, k) for k, user in enumerate(users) for item in "xy"], columns=[*"uir"])
    ratings = environment("scored", data=table, user="u", item="i", rating="r")
    return environment("multi_agent", of=ratings, arrival="users", **parameters)


def list_friends(users, **parameters):
    """Return the pairs of users whose learners are linked. A learner's reward identifies the user."""
    team = declare_users(users, **parameters).build(Streams(size=200))
    team.observe(1)
    rating = team.step(1, np.zeros((len(users), 200), dtype=np.int64)).reward.max(axis=1).astype(int)
    return sorted(sorted(users[k] for k in rating[pair]) for pair in team.network.pairs if pair[0] < pair[1])


NAMES = ["cy", "ann", "dee", "bob"]
STAR = [[0, 1, 1, 0], [1, 0, 0, 0], [1, 0, 0, 0], [0, 0, 0, 0]]
ORDER = ["dee", "ann", "cy", "bob"]


@pytest.mark.parametrize(
    "parameters",
    [
        {"network": [("dee", "ann"), ("dee", "cy")]},
        {"network": nx.Graph([("dee", "cy"), ("dee", "ann")]), "n_learners": 4},
        {"network": pd.DataFrame(STAR, index=ORDER, columns=ORDER)},
        {"network": STAR, "learner_names": ORDER},
        {"network": nx.Graph({0: [3], 1: [], 2: [3]})},
    ],
    ids=["edges", "graph", "labelled matrix", "learner_names", "positions"],
)
def test_users_are_the_nodes_of_the_same_name(parameters):
    assert list_friends(NAMES, **parameters) == [["ann", "dee"], ["cy", "dee"]]


def test_numbers_of_users_are_names_and_not_positions():
    edges = pd.DataFrame({"source": [1, 3], "target": [3, 2]})
    assert list_friends([10, 2, 3, 1], network=edges, n_learners=4) == [[1, 3], [2, 3]]


def test_arrival_shares_follow_the_names_of_the_users():
    class NamedRegulars(Regulars):
        user_names = ("ann", "bob", "cy")

    team = environment("multi_agent", of=NamedRegulars, arrival="users", learner_names=["cy", "ann", "bob"])

    assert team.build(Streams(0, 2)).problem.arrival_share.tolist() == [0.5, 0.25, 0.25]


def test_names_of_users_are_part_of_the_key():
    teams = [declare_users(NAMES, network=STAR, learner_names=names) for names in (NAMES, ORDER)]
    cells = Experiment(name="stars", environments=teams, agents=["uniform"], horizon=2, replications=2).cells()
    assert len({cell.key for cell in cells}) == 2


@pytest.mark.parametrize(
    ("users", "parameters", "message"),
    [
        (NAMES, {"network": [("dee", "ann"), ("dee", "eve")]}, "node 'eve', which is no user"),
        ([1, 2, 5, 9], {"network": nx.Graph([(1, 2), (2, 3)])}, "node '3', which is no user"),
        (NAMES, {"network": STAR, "learner_names": ["dee", "ann", "cy", "eve"]}, "name of the user 'bob'"),
    ],
)
def test_node_that_is_no_user_is_refused(users, parameters, message):
    with pytest.raises(BanditsError, match=message):
        list_friends(users, **parameters)
