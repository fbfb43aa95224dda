"""SCLUB and Musical Chairs against slow, obvious loops, and against the regrets of public programs."""

import numpy as np
import pytest

from bandits import Streams, agent, environment, simulate, step_through

N_USERS = 6
LINEAR = environment("linear", n_arms=6, n_features=3, sd=0.3)
CHANNELS = environment("channels", n_players=3, means=[0.4, 0.8, 0.2, 0.9, 0.7])


def compute_width(n):
    return np.sqrt((1 + np.log(1 + n)) / (1 + n))


class SlowSCLUB:
    """Clusters are sets of users, in numbered places; all else is computed from the users' plays."""

    def __init__(self, alpha, alpha_theta, alpha_p, ridge):
        self.alpha = alpha
        self.alpha_theta = alpha_theta
        self.alpha_p = alpha_p
        self.ridge = ridge
        self.plays = [[] for _ in range(N_USERS)]
        self.clusters = [set(range(N_USERS)), *(set() for _ in range(N_USERS - 1))]
        self.marked = set()
        self.events = set()

    def find_cluster(self, user):
        return next(cluster for cluster in self.clusters if user in cluster)

    def fit(self, users):
        plays = np.reshape([play for user in users for play in self.plays[user]], (-1, 4))
        gram = self.ridge * np.eye(3) + plays[:, :3].T @ plays[:, :3]
        return gram, np.linalg.solve(gram, plays[:, :3].T @ plays[:, 3]), len(plays)

    def score(self, user, context, t):
        gram, theta, _ = self.fit(self.find_cluster(user))
        squares = (context * np.linalg.solve(gram, context)).sum(axis=0)
        return theta @ context + self.alpha * np.sqrt(squares * np.log(t + 1))

    def compare(self, first, second, t):
        """Return the distances of estimates and of frequencies, as shares of the thresholds for a split."""
        (_, theta, n), (_, other_theta, other_n) = self.fit(first), self.fit(second)
        distance = np.linalg.norm(theta - other_theta) / (compute_width(n) + compute_width(other_n))
        difference = abs(n / len(first) - other_n / len(second)) / t / compute_width(t)
        return {"estimate": distance / self.alpha_theta, "frequency": difference / self.alpha_p}

    def regroup(self, users, t):
        if np.log2(t).is_integer():
            self.marked = set()
        self.marked |= set(users)
        for user in users:
            cluster = self.find_cluster(user)
            if reasons := {reason for reason, share in self.compare({user}, cluster, t).items() if share > 1}:
                self.clusters[self.clusters.index(set())] = {user}
                cluster.remove(user)
                self.events |= reasons

        for place, first in enumerate(self.clusters):
            for second in self.clusters[place + 1 :]:
                is_ready = first and second and first | second <= self.marked
                if is_ready and max(self.compare(first, second, t).values()) < 0.5:
                    first |= second
                    second.clear()
                    self.events.add("merge")


@pytest.mark.parametrize(
    ("arrival", "events"), [("random", {"estimate", "frequency", "merge"}), ("all", {"estimate", "merge"})]
)
def test_sclub_matches_the_slow_loop(arrival, events):
    parameters = {"alpha": 0.5, "alpha_theta": 0.45, "alpha_p": 0.3, "ridge": 0.4}
    team = environment("multi_agent", of=LINEAR, n_learners=N_USERS, n_bandits=2, arrival=arrival)
    slow = SlowSCLUB(**parameters)

    for played in step_through(team, agent("sclub", **parameters), horizon=200):
        users = np.flatnonzero(played.action >= 0)
        contexts = [played.context if played.context.ndim == 2 else played.context[..., user] for user in users]
        for user, context in zip(users, contexts, strict=True):
            scores = slow.score(user, context, played.t)
            assert scores[played.action[user]] == pytest.approx(scores.max())
        for user, context in zip(users, contexts, strict=True):
            slow.plays[user].append([*context[:, played.action[user]], played.reward[user]])
        slow.regroup(users, played.t)

        places = played.agent.users.cluster[:, 0]
        assert [set(np.flatnonzero(places == place)) for place in range(N_USERS)] == slow.clusters

    assert slow.events == events


@pytest.mark.parametrize("exploration", [1, 7, 40])
def test_musical_chairs_matches_the_slow_loop(exploration):
    streams = Streams(2, 8)
    channels = CHANNELS.build(streams)
    group = agent("musical_chairs", exploration=exploration).build(channels.problem, streams)
    rounds = []
    for t in range(1, 71):
        action = group.act(t)
        feedback = channels.step(t, action)
        rounds.append([streams.agent.uniforms(t, 3).copy(), action.copy(), feedback.reward.copy()])
        group.update(t, action, feedback)

    for player, lane in np.ndindex(3, 8):
        rewards = [[] for _ in range(5)]
        candidates = range(5)
        for t, (draws, action, reward) in enumerate(rounds, start=1):
            arm = candidates[int(draws[player, lane] * len(candidates))]
            assert action[player, lane] == arm
            if (action[:, lane] == arm).sum() == 1:
                rewards[arm].append(reward[player, lane])
                if t > exploration:
                    candidates = [arm]
            if t == exploration:
                free_share = sum(map(len, rewards)) / exploration
                n_players = min(5, 1 + round(np.log(free_share) / np.log(0.8))) if free_share else 5
                candidates = sorted(range(5), key=lambda k: -np.mean(rewards[k] or [-1]))[:n_players]


USERS = environment(
    "multi_agent",
    of=environment("linear", n_arms=10, n_features=3, sd=0.1),
    per_bandit={"parameter": [[1, 0, 0], [0, 1, 0]]},
    assignment=[0] * 5 + [1] * 5,
    arrival="random",
)


@pytest.mark.parametrize(
    ("instance", "spec", "horizon", "regret", "error"),
    [(USERS, agent("sclub", alpha=0.1), 1023, 50.2, 1.0), (CHANNELS, agent("musical_chairs"), 2000, 628.2, 1.1)],
    ids=["sclub", "musical_chairs"],
)
def test_regret_agrees_with_the_public_program(instance, spec, horizon, regret, error):
    ours = simulate(instance, spec, horizon=horizon, replications=100, checkpoints=1).to_pandas()["regret"]

    assert ours.mean() == pytest.approx(regret, abs=3 * np.hypot(error, ours.sem()))
