"""Dueling agents against reference implementations, and the error rate of dueling elimination."""

from __future__ import annotations

import math

import numpy as np
import pytest
from scipy.integrate import quad

from bandits import Policy, Streams, agent, environment, simulate
from bandits.protocol import Feedback

RATINGS = [1000, 1100, 1250, 1150]
N = len(RATINGS)
LANES = 3


def compute_upper_bound(won: float, lost: float, budget: float) -> float:
    n = won + lost
    return won / n + math.sqrt(budget / n) if n else 2.0


def kl_half(p: float) -> float:
    return sum(x * math.log(2 * x) for x in (p, 1 - p) if x > 0)


def choose_by_rucb(wins, t, memory, streams, lane):
    """Algorithm 1 of Zoghi et al.; ``memory`` holds the hypothesised best option."""
    tie = streams.agent.uniforms(t, 2 * N + 1)[:, lane]
    budget = 0.51 * math.log(t)
    upper = [
        [0.5 if i == j else compute_upper_bound(wins[i, j], wins[j, i], budget) for j in range(N)] for i in range(N)
    ]

    candidates = {c for c in range(N) if all(x >= 0.5 for x in upper[c])}
    memory &= candidates
    if len(candidates) == 1:
        memory |= candidates

    if not candidates:
        champion = int(tie[:N].argmax())
    elif len(candidates) == 1 or (memory and tie[2 * N] < 0.5):
        champion = next(iter(memory))
    else:
        champion = max(candidates - memory, key=lambda c: tie[c])

    largest = max(upper[j][champion] for j in range(N))
    challengers = {j for j in range(N) if upper[j][champion] == largest}
    others = challengers - {champion}
    return champion, max(others, key=lambda j: tie[N + j]) if others else champion


def choose_by_double_thompson(wins, t, memory, streams, lane):
    """Algorithm 1 of Wu and Liu."""
    budget = 0.51 * math.log(t)
    copeland_upper = [
        sum(j != i and compute_upper_bound(wins[i, j], wins[j, i], budget) > 0.5 for j in range(N)) for i in range(N)
    ]
    first, second = np.triu_indices(N, 1)

    def draw_betas(stream, won, lost):
        full = [np.ones((len(x), LANES)) for x in (won, lost)]
        full[0][:, lane] = won
        full[1][:, lane] = lost
        return stream.betas(t, *full)[:, lane]

    sample = draw_betas(streams.agent, 1 + wins[first, second], 1 + wins[second, first])
    beats = np.zeros(N)
    for i, j, theta in zip(first, second, sample, strict=True):
        beats[i if theta > 0.5 else j] += 1
    tie = streams.agent.uniforms(t, N)[:, lane]
    champion = max((i for i in range(N) if copeland_upper[i] == max(copeland_upper)), key=lambda i: (beats[i], tie[i]))

    theta = draw_betas(streams.ties, 1 + wins[:, champion], 1 + wins[champion])
    theta[champion] = 0.5
    possible = [
        i
        for i in range(N)
        if i == champion or 1 - compute_upper_bound(wins[champion, i], wins[i, champion], budget) <= 0.5
    ]
    return champion, max(possible, key=lambda i: theta[i])


def choose_by_rmed1(wins, t, memory, streams, lane):
    """Algorithms 1 and 2 of Komiyama et al.; ``memory`` holds the arms of the current loop and of the next loop."""
    if not memory:
        memory.update(now=list(range(N)), then=set())
    for i in range(N):
        for j in range(i + 1, N):
            if wins[i, j] + wins[j, i] == 0:
                return i, j

    win_rate = wins / np.maximum(wins + wins.T, 1)
    evidence = compute_empirical_divergence(wins)
    first = memory["now"][0]
    best = int(np.argmin(evidence))
    beaten_by = {j for j in range(N) if j != first and win_rate[first, j] <= 0.5}
    if best in beaten_by or not beaten_by:
        return first, best
    return first, min((j for j in range(N) if j != first), key=lambda j: win_rate[first, j])


def compute_empirical_divergence(wins):
    n = wins + wins.T
    return [
        sum(n[i, j] * kl_half(wins[i, j] / n[i, j]) for j in range(N) if n[i, j] and wins[i, j] <= n[i, j] / 2)
        for i in range(N)
    ]


def choose_by_self_sparring(wins, t, memory, streams, lane):
    """IndSelfSparring of Sui et al.; ``memory`` holds the Beta posterior of each option."""
    shapes = np.ones((2, 2 * N, LANES))
    shapes[0, :, lane] = np.tile(memory.setdefault("won", np.ones(N)), 2)
    shapes[1, :, lane] = np.tile(memory.setdefault("lost", np.ones(N)), 2)
    sample = streams.agent.betas(t, *shapes)[:, lane]
    return int(sample[:N].argmax()), int(sample[N:].argmax())


def update_posteriors(wins, t, memory, first, second, won):
    """A duel of an option with itself counts as one won and one lost."""
    winner, loser = (first, second) if won else (second, first)
    memory["won"][winner] += 1
    memory["lost"][loser] += 1


def update_nothing(wins, t, memory, first, second, won):
    """The wins are all that is kept."""


def update_rmed_lists(wins, t, memory, first, second, won):
    """Line 15 and those that follow of Komiyama et al., Algorithm 1."""
    memory["now"] = [i for i in memory["now"] if i != first]
    evidence = compute_empirical_divergence(wins)
    allowed = min(evidence) + math.log(t) + 0.3 * N**1.01
    memory["then"] |= {i for i in range(N) if evidence[i] <= allowed and i not in memory["now"]}
    if not memory["now"]:
        memory["now"] = sorted(memory["then"])
        memory["then"] = set()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "choose", "memory", "learn"),
    [
        ("rucb", choose_by_rucb, set, update_nothing),
        ("double_thompson", choose_by_double_thompson, set, update_nothing),
        ("rmed1", choose_by_rmed1, dict, update_rmed_lists),
        ("self_sparring", choose_by_self_sparring, dict, update_posteriors),
    ],
)
def test_duels_match_the_reference(name, choose, memory, learn):
    streams = Streams(7, LANES)
    env = environment("duels", ratings=RATINGS).build(streams)
    player = agent(name).build(env.problem, Streams(7, LANES))
    wins = np.zeros((LANES, N, N))
    memories = [memory() for _ in range(LANES)]

    for t in range(1, 400):
        action = player.act(t).copy()
        expected = [choose(wins[b], t, memories[b], streams, b) for b in range(LANES)]
        assert [divmod(int(a), N) for a in action] == expected, f"round {t}"

        feedback = env.step(t, action)
        for b, (i, j) in enumerate(expected):
            if i != j:
                wins[b, i, j] += feedback.reward[b]
                wins[b, j, i] += 1 - feedback.reward[b]
            learn(wins[b], t, memories[b], i, j, feedback.reward[b])
        player.update(t, action, feedback)


def test_betting_wealth_matches_the_mixture_integral():
    """An option is dropped when the bet on its losses reaches 1 / delta = 20, up to the slack of a Chernoff bound."""
    problem = environment("duels", ratings=[1000, 1000]).build(Streams(1, 2)).problem
    player = agent("dueling_elimination", delta=0.05).build(problem, Streams(1, 2))
    outcomes = [1, 0, 0, 1] + 20 * [0]

    for t, won in enumerate(outcomes, start=1):
        player.update(t, np.full(2, 1), Feedback(np.full(2, float(won)), np.zeros(2)))
        s = sum(outcomes[:t])
        f = t - sum(outcomes[:t])
        wealth = quad(lambda p, s=s, f=f: (2 * p) ** s * (2 - 2 * p) ** f, 0, 1)[0]
        wealth_on_losses = 2 * quad(lambda p, s=s, f=f: (2 * p) ** s * (2 - 2 * p) ** f, 0, 0.5)[0]
        assert player.money[0, 1] == pytest.approx(math.log(wealth))
        if player.answer()[0] >= 0:
            assert wealth_on_losses >= 20
            assert player.answer().tolist() == [3, 3], "option 1 compared with itself"
            break
        assert wealth_on_losses < 20 * 1.1
    else:
        pytest.fail("22 losses of 24, and no answer")


def test_votes_that_contradict_each_other_leave_one_option():
    problem = environment("duels", n_options=3).build(Streams(1, 2)).problem
    player = agent("dueling_elimination").build(problem, Streams(1, 2))

    for t, (i, j) in enumerate(30 * [(0, 1)] + 30 * [(1, 2)] + 30 * [(2, 0)] + 60 * [(1, 0)], start=1):
        player.update(t, np.full(2, 3 * i + j), Feedback(np.ones(2), np.zeros(2)))
        if t >= 90:
            assert player.answer().tolist() == [8, 8]

    assert player.act(151).tolist() == [8, 8]


@pytest.mark.slow
@pytest.mark.parametrize("compare", ["leader", "all"])
def test_best_option_is_eliminated_with_probability_at_most_delta(compare):
    """The hardest case: the best option wins with a probability barely above 1/2."""
    wins = np.full((4, 4), 0.5)
    wins[0, 1:] = 0.501
    wins[1:, 0] = 0.499
    env = environment("duels", wins=wins.tolist())
    player = agent("dueling_elimination", delta=0.3, compare=compare)

    answers = simulate(env, player, horizon=2000, replications=1000, seed=3, shuffle_arms=True).answers().iloc[0]

    dropped = answers["wrong"]
    assert 0 < dropped <= 0.3 + 3 * math.sqrt(0.3 * 0.7 / 1000)


@pytest.mark.slow
def test_leader_needs_fewer_duels_than_a_tournament_where_ratings_hold():
    env = environment("duels", ratings=[1200, 1100, 1100, 1100, 1100, 1100])
    players = [agent("dueling_elimination", compare=compare) for compare in ("leader", "all")]

    answers = simulate(env, players, horizon=5000, replications=200, seed=1, shuffle_arms=True).answers()

    assert answers["high"][0] < 0.75 * answers["low"][1]
    assert (answers["samples"] > answers["fewest"]).all()


def test_pending_duels_compare_different_pairs():
    player = agent("dueling_elimination").build(
        environment("duels", n_options=6).build(Streams(1, 2)).problem, Streams(1, 2)
    )
    asked = []

    for t in range(1, 6):
        asked.append(player.act(t).copy())
        player.played(t, asked[-1])

    assert [divmod(int(pair[0]), 6) for pair in asked] == [(0, j) for j in range(1, 6)]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["rucb", "double_thompson", "rmed1", "self_sparring"])
def test_late_regret_is_far_below_random_pairs(name):
    env = environment("duels", ratings=[1000, 1200, 1000])
    log = simulate(env, agent(name), replications=50, seed=2, checkpoints=[1000, 2000], horizon=2000, shuffle_arms=True)

    regret = log.to_pandas().groupby("t")["regret"].mean()

    random_pairs = 1000 * 2 / 3 * (1 / (1 + 10**-0.5) - 0.5)
    assert regret[2000] - regret[1000] < 0.05 * random_pairs


def test_leading_option_is_the_one_that_loses_least_clearly():
    policy = Policy(agent("dueling_elimination"), environment("duels", n_options=3))

    for _ in range(12):
        t, pair = policy.act()
        policy.update(t, reward={(0, 1): 0, (1, 0): 1, (1, 2): 1, (2, 1): 0}.get(divmod(pair, 3), 0.5))

    assert policy.answer() is None
    assert policy.leading() == 4, "option 1 compared with itself"
