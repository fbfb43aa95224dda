"""The broadcast agents and `gossip_ucb` against slow, obvious loops."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits import Problem, Streams, agent, environment, simulate
from bandits.errors import AssumptionWarning, UnsupportedProblem
from bandits.simulation.playing.pairing import build_player

LINKS = [(0, 1), (0, 2), (1, 2), (2, 3)]
NEIGHBOURS = [[1, 2], [0, 2], [0, 1, 3], [2]]
HORIZON = 60
FEDERATION = environment(
    "multi_agent",
    of="bernoulli",
    per_bandit={"means": [[0.9, 0.7, 0.1]] * 4 + [[0.1, 0.7, 0.9]] * 4},
    n_learners=8,
    own_share=0,
)


class Shelf:
    def __init__(self, rng, *, missing=0, first=0.8):
        self.rng = rng
        self.means = np.array([first, 0.6, 0.4, 0.2])
        is_absent = np.arange(4) == missing
        self.problem = Problem(n_arms=4, noise_sd=np.array([0.3, 0.2, 0.4, 0.1]), absent=lambda t: is_absent)

    def outcomes(self):
        return self.means, self.rng.normal(self.means, self.problem.noise_sd)


class RatedShelf(Shelf):
    """Ratings of 1 to 5 stars."""

    def __init__(self, rng, *, missing=0):
        super().__init__(rng, missing=missing)
        self.problem = self.problem.replace(noise_sd=None, reward_range=(1.0, 5.0))

    def outcomes(self):
        return 1 + 4 * self.means, 1 + self.rng.binomial(4, self.means)


def declare_shelves(shelf=Shelf, **options):
    options.setdefault("per_bandit", {"missing": [0, 1, 2, 0]})
    return environment("multi_agent", of=environment(shelf), network=LINKS, **options)


def play_rounds(spec, player):
    """Return the environment, and the arms and rewards of replication 1 in each round, with -1 for no play."""
    team = spec.build(Streams(3, 2))
    built = build_player(player, spec, team, Streams(3, 2), horizon=HORIZON, shuffle_arms=False)
    rounds = []
    for t in range(1, HORIZON + 1):
        action = built.act(t, team.observe(t))
        feedback = team.step(t, action)
        rounds.append((team.problem.mask_idle(t, action)[:, 1].tolist(), feedback.reward[:, 1].tolist()))
        built.update(t, action, feedback)
    return team, rounds


@pytest.mark.parametrize(("loss", "message_delay", "delay"), [(0.0, 0, 0), (0.3, 2, 0), (0.3, 1, 3)])
def test_broadcast_ucb_matches_a_slow_loop(loss, message_delay, delay):
    rates, joins = [0.9, 0.4, 1.0, 0.7], [1, 1, 1, 15]
    spec = declare_shelves(activity=rates, joins=joins, loss=loss, message_delay=message_delay, delay=delay)
    team, rounds = play_rounds(spec, agent("broadcast_ucb", c=1.3))

    streams = Streams(3, 2)
    known = [[] for _ in range(4)]  # for each learner: round of arrival, arm and reward
    n_messages = [0] * 4
    for t, (arms, rewards) in enumerate(rounds, start=1):
        for i in (i for i in range(4) if arms[i] >= 0):
            samples = [(arm, reward) for arrival, arm, reward in known[i] if arrival < t]
            index = {}
            for k in (k for k in range(4) if k != [0, 1, 2, 0][i]):
                values = [reward for arm, reward in samples if arm == k]
                level = 1.3 * math.log(min(t, 1 + len(samples)))
                index[k] = np.mean(values) + [0.3, 0.2, 0.4, 0.1][k] * (level / len(values)) ** 0.5 if values else 1e9
            best = [k for k in index if index[k] == max(index.values())]
            assert arms[i] == best[int(streams.ties.uniforms(t, 4)[i, 1] * len(best))]

            sent = t + delay
            known[i].append((sent, arms[i], rewards[i]))
            for j in (j for j in NEIGHBOURS[i] if joins[j] <= sent <= HORIZON):
                n_messages[j] += 1
                if streams.network.uniforms(sent, 32)[(4 + j) * 4 + i, 1] >= loss:
                    known[j].append((sent + message_delay, arms[i], rewards[i]))

    assert team.network.messages[:, 1].tolist() == n_messages
    assert team.network.bits[:, 1].tolist() == [(2 + 64) * n for n in n_messages]


@pytest.mark.parametrize("shelf", [Shelf, RatedShelf])
def test_broadcast_thompson_matches_a_slow_loop(shelf):
    joins = [1, 1, 1, 15]
    spec = declare_shelves(shelf, activity=[0.9, 0.4, 1.0, 0.7], joins=joins, loss=0.3, message_delay=1, delay=3)
    _, rounds = play_rounds(spec, agent("broadcast_thompson"))

    streams = Streams(3, 2)
    samples = []  # round of arrival, learner, arm and reward
    for t, (arms, rewards) in enumerate(rounds, start=1):
        pulls, sums = np.zeros((2, 4, 4))
        for _, i, arm, reward in (sample for sample in samples if sample[0] < t):
            pulls[i, arm] += 1
            sums[i, arm] += reward if shelf is Shelf else (reward - 1) / 4

        if shelf is Shelf:
            weight = np.maximum(pulls, 1e-6)
            noise = streams.agent.normals(t, 16)[:, 1].reshape(4, 4)
            draws = np.where(pulls > 0, sums / weight + [0.3, 0.2, 0.4, 0.1] * noise / weight**0.5, 1e3 + noise)
        else:
            a, b = (np.tile(1 + counts.reshape(16, 1), 2) for counts in (sums, pulls - sums))
            draws = streams.agent.betas(t, a, b)[:, 1].reshape(4, 4)
        draws[range(4), [0, 1, 2, 0]] = -np.inf

        for i in (i for i in range(4) if arms[i] >= 0):
            assert arms[i] == draws[i].argmax()
            samples.append((t + 3, i, arms[i], rewards[i]))
            for j in NEIGHBOURS[i]:
                if joins[j] <= t + 3 and streams.network.uniforms(t + 3, 32)[(4 + j) * 4 + i, 1] >= 0.3:
                    samples.append((t + 4, j, arms[i], rewards[i]))


def test_broadcast_ucb_without_messages_is_independent_ucb1():
    arms = environment("gaussian", means=[0.0, 10.0, 4.0], sd=1e-3)
    team = environment("multi_agent", of=arms, n_learners=3, activity=0.6, loss=1.0)

    log = simulate(team, [agent("broadcast_ucb", c=4e7), agent("ucb1", c=4e7)], horizon=40, replications=3)

    broadcast, alone = log.summary()["regret"]
    assert broadcast == alone > 3 * 14


def test_click_costs_one_bit():
    team = environment("multi_agent", of="bernoulli(prior='uniform', n_arms=5)", network=LINKS)

    row = simulate(team, "broadcast_ucb", horizon=10, replications=2, checkpoints=1).to_pandas().iloc[0]

    assert (row["messages"], row["bits"]) == (10 * 8, 10 * 8 * (3 + 1))


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("name", ["broadcast_ucb", "broadcast_thompson"])
def test_broadcast_has_a_note_only_if_neighbours_differ_in_their_means(name):
    simulate(declare_shelves(), name, horizon=5, replications=2)
    with pytest.warns(AssumptionWarning, match="that neighbours have the same means"):
        unequal = declare_shelves(per_bandit={"first": [0.8, 0.8, 0.8, 0.1]})
        simulate(unequal, name, horizon=5, replications=2)


def test_refusal_of_own_arms_names_agents_that_cooperate():
    with pytest.raises(UnsupportedProblem, match="arms: use broadcast_thompson or centralised"):
        simulate(declare_shelves(), "sharing_ucb", horizon=5)


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({"activity": 0.7}, "use centralised(learner=linucb_auto), or a single-learner agent that reads contexts"),
        ({"arrival": "cyclic"}, "use dis_linucb, club or centralised(learner=linucb_auto),"),
        ({"delay": 2}, "use dis_linucb or club;"),
    ],
)
def test_contextual_team_is_sent_to_agents_that_read_contexts(options, advice):
    team = environment("multi_agent", of="linear(n_arms=6, n_features=2)", n_learners=2, **options)

    with pytest.raises(UnsupportedProblem) as refusal:
        simulate(team, "isolated_ucb", horizon=5)

    assert advice in str(refusal.value)


@pytest.mark.parametrize(
    ("options", "has_note"),
    [
        ({"activity": [1.0] * 4 + [0.2] * 4, "joins": 2}, True),
        ({"joins": [1] * 7 + [4]}, True),
        ({"activity": 0.3, "joins": 2}, False),
        ({"network": "ring"}, False),
    ],
)
def test_centralised_has_a_note_if_the_bandits_of_a_federation_are_played_unequally(options, has_note):
    log = simulate(FEDERATION.with_parameters(**options), "centralised", horizon=5, replications=2)

    assert ("weights learners by their plays" in str(log.cells[0].assumptions)) == has_note


def test_gossip_ucb_matches_a_slow_loop():
    means = [[0.9, 0.7, 0.1], [0.8, 0.6, 0.2], [0.1, 0.7, 0.9], [0.0, 0.5, 0.7]]
    spec = FEDERATION.with_parameters(of="gaussian(sd=0.4)", per_bandit={"means": means}, n_learners=4, network=LINKS)
    _, rounds = play_rounds(spec, agent("gossip_ucb", gamma=1.7))

    weights = np.zeros((4, 4))
    for i, j in LINKS:
        weights[i, j] = weights[j, i] = 1 / (1 + max(len(NEIGHBOURS[i]), len(NEIGHBOURS[j])))
    weights += np.diag(1 - weights.sum(axis=1))
    pulls, own_means, estimates = np.zeros((3, 4, 3))
    for t, (arms, rewards) in enumerate(rounds, start=1):
        for i, (arm, reward) in enumerate(zip(arms, rewards, strict=True)):
            if t > 3:
                assert arm == np.argmax(estimates[i] + 0.4 * np.sqrt(2 * 1.7 * math.log(4 * t) / (4 * pulls[i])))
            pulls[i, arm] += 1
            change = (reward - own_means[i, arm]) / pulls[i, arm]
            own_means[i, arm] += change
            estimates[i, arm] += change
        estimates = weights @ estimates


@pytest.mark.parametrize("options", [{"network": "ring"}, {"loss": 0.5}, {"message_delay": 5}])
def test_gossip_ucb_finds_the_best_average_arm_where_consensus_has_a_note(options):
    with pytest.warns(AssumptionWarning, match="consensus_ucb.* weights learners by their plays.*: use gossip_ucb"):
        log = simulate(
            FEDERATION.with_parameters(**options), ["gossip_ucb", "consensus_ucb"], horizon=300, replications=8
        )

    gossip, consensus = log.summary()["regret"]
    assert gossip < 0.2 * consensus


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("network", ["complete", "server"])
def test_consensus_has_no_note_where_one_step_averages_all_learners(network):
    log = simulate(FEDERATION.with_parameters(network=network), "consensus_ucb", horizon=5, replications=2)

    assert not log.cells[0].assumptions
