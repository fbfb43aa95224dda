"""The layer multi_agent on users' classes, and the layer's notes and warnings."""

import random

import numpy as np
import pytest

from bandits import Context, Feedback, Problem, Streams, agent, environment, simulate, step_through
from bandits.errors import BanditsError
from bandits.network import Network
from bandits.simulation.cell import Cell

LINEAR = environment("linear", n_arms=10, n_features=5, sd=0.5)
DRIFT = environment("drifting", n_arms=8, volatility=0.02)
COINS = environment("bernoulli", means=[0.2, 0.5, 0.8])


def make_team(of, n_learners=4, **parameters):
    return environment("multi_agent", of=of, n_learners=n_learners, **parameters)


def simulate_final_rows(spec, agent_spec, horizon=40, replications=3, **options):
    return simulate(spec, agent_spec, horizon=horizon, replications=replications, checkpoints=1, **options).to_pandas()


# --- users' environments


class OnArrays:
    def __init__(self, streams, *, means_from="instance", noise_from="reward"):
        self.means = getattr(streams, means_from).uniforms(0, 3)
        self.noise = getattr(streams, noise_from)
        self.problem = Problem(n_arms=3, noise_sd=np.ones(3))

    def observe(self, t):
        """There is no context."""

    def step(self, t, action):
        mean = self.means[action, np.arange(action.size)]
        return Feedback(mean + self.noise.normal(t), self.means.max(axis=0) - mean)


class Plain:
    n_arms = 3

    def __init__(self, seed, *, source="numpy"):
        generators = {
            "numpy": np.random.default_rng(seed),
            "legacy": np.random.RandomState(seed),
            "python": random.Random(seed),
            "global": random,
        }
        self.draw = generators[source].random
        self.means = [self.draw() for _ in range(3)]

    def step(self, arm):
        return self.means[arm] + self.draw() - 0.5, max(self.means) - self.means[arm]


@pytest.mark.parametrize("source", ["arrays", "numpy", "legacy", "python", "global"])
def test_learners_of_a_bandit_share_means_but_not_noise(source):
    own = environment(OnArrays) if source == "arrays" else environment(Plain, source=source)
    rows = simulate_final_rows(make_team(own, n_bandits=2), agent("etc", m=1), 3, extras=("learners",))

    regret = rows["regret"].to_numpy().reshape(3, 4)

    assert (regret[:, :2] == regret[:, 2:]).all()
    assert rows["regret"].nunique() == 6  # 3 replications x 2 bandits
    assert rows["reward"].nunique() == 12  # 3 replications x 4 learners


def test_centralised_learner_gets_the_rewards_that_are_logged():
    *_, last = rounds = list(step_through(make_team(environment(Plain)), "centralised(learner=etc(m=9))", horizon=6))

    copies, _ = last.agent._teams[0]
    assert copies.agent.reward_sum[:, 0].sum() == pytest.approx(sum(each.reward.sum() for each in rounds))


class Shelf:
    """The arm with the largest feature sleeps. Only the second largest has no regret."""

    def __init__(self, streams, *, norm=1.0):
        self.stream = streams.context
        context = Context(n_features=1, per_arm=True, feature_norm=norm, feature_range=(0.0, norm))
        self.problem = Problem(n_arms=4, context=context, absent=self.mark_absent)

    def observe(self, t):
        return self.stream.uniforms(t, 4)[None]

    def mark_absent(self, t):
        (features,) = self.observe(t)
        return features == features.max(axis=0)

    def step(self, t, action):
        second_largest = np.argsort(self.observe(t)[0], axis=0)[-2]
        return Feedback(np.zeros(action.shape), 1.0 * (action != second_largest))


class LargestAwakeFeature:
    leaves_out_arms = True

    def __init__(self, problem, streams):
        self.absent = problem.absent

    def act(self, t, context):
        return np.where(self.absent(t), -1.0, context[0]).argmax(axis=0)

    def update(self, t, action, feedback):
        """There is nothing to learn."""


@pytest.mark.parametrize("arrival", ["all", "random"])
@pytest.mark.parametrize("is_centralised", [False, True])
def test_copy_sees_the_context_and_sleeping_arms_of_the_playing_learner(is_centralised, arrival):
    shelves = make_team(Shelf, 5, per_bandit={"norm": [1.0, 2.5, 1.5]}, arrival=arrival)
    player = agent("centralised", learner=LargestAwakeFeature) if is_centralised else LargestAwakeFeature

    rows = simulate_final_rows(shelves, player, horizon=8)

    assert not rows["regret"].any()


def test_context_bounds_hold_for_all_bandits():
    context = make_team(Shelf, per_bandit={"norm": [1.0, 2.5, 1.5]}).build(Streams(0, 2)).problem.context

    assert context.feature_norm == 2.5
    assert context.feature_range is None


def test_draws_from_the_wrong_stream_are_found():
    with pytest.raises(BanditsError, match="would get the same noise"):
        simulate_final_rows(make_team(environment(OnArrays, noise_from="instance")), "ucb1")

    with pytest.warns(UserWarning, match="all bandits are the same"):
        simulate_final_rows(make_team(COINS, n_bandits=2), "ucb1")


def test_network_of_a_users_environment_is_logged():
    class OwnTeam:
        def __init__(self, streams):
            network = Network(streams.network, 1 - np.eye(2), 3)
            self.problem = Problem(n_arms=3, reward_range=(0.0, 1.0), n_learners=2, network=network)

        def observe(self, t):
            self.problem.network.charge(np.ones((2, 1), dtype=int), 8)

        def step(self, t, action):
            return Feedback(action / 2, 1 - action / 2)

    assert simulate_final_rows(OwnTeam, "uniform")[["messages", "bits"]].to_numpy().tolist() == [[80, 640]] * 3


# --- notes and warnings

ADVERSARY = environment("reward_sequence", rewards=np.eye(3))


@pytest.mark.parametrize(
    ("spec", "name", "warning"),
    [
        (make_team(LINEAR), "dis_linucb", None),
        (make_team(LINEAR, n_bandits=2), "dis_linucb", "fits one model to all bandits"),
        (make_team(LINEAR), "gossip", "the best arm changes with the context"),
        (make_team(DRIFT, n_bandits=2, arrival="cyclic"), "uniform", None),
        (make_team(ADVERSARY, arrival="cyclic"), "uniform", None),
        (make_team(ADVERSARY, n_bandits=2, arrival="cyclic"), "uniform", "benchmark for the whole run"),
    ],
)
def test_only_misleading_combinations_give_a_warning(spec, name, warning):
    cell = Cell(spec, agent(name), 0, (3,), 2)
    env = cell.build_environment(Streams(0, 2))

    remarks = env.remarks(cell.build_agent(env, Streams(0, 2)))

    if warning is None:
        assert remarks == []
    else:
        assert warning in remarks[-1]


@pytest.mark.parametrize(
    ("inner", "arrival", "shared"),
    [
        (Plain, "all", "all draws of the constructor"),
        (OnArrays, "all", "the draws from streams.instance"),
        (OnArrays, "random", "play one environment"),
    ],
)
def test_note_names_the_state_that_learners_share(inner, arrival, shared):
    env = make_team(inner, n_bandits=3, arrival=arrival).build(Streams(0, 2))

    assert shared in env.note


def test_learners_with_separate_bandits_get_no_note():
    assert make_team(OnArrays, n_bandits=4).build(Streams(0, 2)).note is None


def test_context_parameter_with_a_synonym_gets_the_context_with_one_note(recwarn):
    class Shopper:
        def __init__(self, view):
            self.seen = []

        def act(self, t, state):
            return 0

        def update(self, t, arm, reward, state):
            self.seen.append(state)

    (played,) = step_through(make_team(LINEAR), Shopper, horizon=1)

    assert (played.agent[2].seen[0] == played.context[..., 2]).all()
    assert [str(warning.message).count("'state' as context") for warning in recwarn] == [1]


class WithUsers(OnArrays):
    n_users = 4

    def user(self, t):
        return np.full(self.means.shape[1], t)


class WithNegativeWeight(WithUsers):
    user_weights = (1, 2, -1, 3)


class Watching(OnArrays):
    def watch(self, agent):
        self.agent = agent


class Mortal(OnArrays):
    def renewed(self, t):
        return self.means < 0.1


class ShelfWithOutcomes(Shelf):
    def outcomes(self, t):
        (features,) = self.observe(t)
        return features, features


@pytest.mark.parametrize(
    ("cls", "parameters", "message"),
    [
        (WithUsers, {"arrival": "users"}, r"must return a user 0..3 for each replication, got \[4"),
        (WithUsers, {"arrival": "users", "n_bandits": 2}, "leave out n_bandits"),
        (WithNegativeWeight, {"arrival": "users"}, "user_weights must be 4 frequencies"),
        (Watching, {}, "reads the agent's state"),
        (Mortal, {}, "arms that are replaced"),
        (Shelf, {"own_share": 0.5}, "own_share needs the means of all arms"),
        (ShelfWithOutcomes, {"malicious": [1]}, "malicious needs the means of all arms, but some arms .* sleep"),
    ],
)
def test_unsuitable_inner_class_is_rejected(cls, parameters, message):
    with pytest.raises(BanditsError, match=message):
        simulate_final_rows(make_team(environment(cls), **parameters), "uniform")
