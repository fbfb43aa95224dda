"""Agents that learn from duels choose as a slow reading of their papers does, and err as rarely as they promise."""

from __future__ import annotations

import math

import numpy as np
import pytest
from scipy.integrate import quad

from bandits import Policy, Streams, agent, environment, simulate
from bandits.protocol import Feedback

RATINGS = [1000, 1100, 1250, 1150]
N, LANES = len(RATINGS), 3


def bound(won: float, lost: float, budget: float) -> float:
    n = won + lost
    return won / n + math.sqrt(budget / n) if n else 2.0


def kl_half(p: float) -> float:
    return sum(x * math.log(2 * x) for x in (p, 1 - p) if x > 0)


def slow_rucb(w, t, memory, streams, b):
    """Algorithm 1 of Zoghi et al.; ``memory`` holds the hypothesised best option."""
    tie, budget = streams.agent.uniforms(t, 2 * N + 1)[:, b], 0.51 * math.log(t)
    u = [[0.5 if i == j else bound(w[i, j], w[j, i], budget) for j in range(N)] for i in range(N)]
    candidates = {c for c in range(N) if all(x >= 0.5 for x in u[c])}
    memory &= candidates
    if len(candidates) == 1:
        memory |= candidates
    if not candidates:
        champion = int(tie[:N].argmax())
    elif len(candidates) == 1 or (memory and tie[2 * N] < 0.5):
        champion = next(iter(memory))
    else:
        champion = max(candidates - memory, key=lambda c: tie[c])
    largest = max(u[j][champion] for j in range(N))
    challengers = {j for j in range(N) if u[j][champion] == largest}
    others = challengers - {champion}
    return champion, max(others, key=lambda j: tie[N + j]) if others else champion


def slow_double_thompson(w, t, memory, streams, b):
    """Algorithm 1 of Wu and Liu."""
    budget = 0.51 * math.log(t)
    may_beat = [sum(j != i and bound(w[i, j], w[j, i], budget) > 0.5 for j in range(N)) for i in range(N)]
    first, second = np.triu_indices(N, 1)

    def drawn(stream, won, lost):
        full = [np.ones((len(x), LANES)) for x in (won, lost)]
        full[0][:, b], full[1][:, b] = won, lost
        return stream.betas(t, *full)[:, b]

    sample = drawn(streams.agent, 1 + w[first, second], 1 + w[second, first])
    beats = np.zeros(N)
    for i, j, chance in zip(first, second, sample, strict=True):
        beats[i if chance > 0.5 else j] += 1
    tie = streams.agent.uniforms(t, N)[:, b]
    champion = max((i for i in range(N) if may_beat[i] == max(may_beat)), key=lambda i: (beats[i], tie[i]))
    chance = drawn(streams.ties, 1 + w[:, champion], 1 + w[champion])
    chance[champion] = 0.5
    possible = [i for i in range(N) if i == champion or 1 - bound(w[champion, i], w[i, champion], budget) <= 0.5]
    return champion, max(possible, key=lambda i: chance[i])


def slow_rmed1(w, t, memory, streams, b):
    """Algorithms 1 and 2 of Komiyama et al.; ``memory`` holds whose turn has come, and who takes part in the next."""
    if not memory:
        memory.update(now=list(range(N)), then=set())
    for i in range(N):
        for j in range(i + 1, N):
            if w[i, j] + w[j, i] == 0:
                return i, j
    share = w / np.maximum(w + w.T, 1)
    evidence = evidence_of(w)
    first, best = memory["now"][0], int(np.argmin(evidence))
    beaten_by = {j for j in range(N) if j != first and share[first, j] <= 0.5}
    if best in beaten_by or not beaten_by:
        return first, best
    return first, min((j for j in range(N) if j != first), key=lambda j: share[first, j])


def evidence_of(w):
    n = w + w.T
    return [
        sum(n[i, j] * kl_half(w[i, j] / n[i, j]) for j in range(N) if n[i, j] and w[i, j] <= n[i, j] / 2)
        for i in range(N)
    ]


def slow_self_sparring(w, t, memory, streams, b):
    """IndSelfSparring of Sui et al.; ``memory`` holds the Beta posterior of each option."""
    shapes = np.ones((2, 2 * N, LANES))
    shapes[0, :, b] = np.tile(memory.setdefault("won", np.ones(N)), 2)
    shapes[1, :, b] = np.tile(memory.setdefault("lost", np.ones(N)), 2)
    sample = streams.agent.betas(t, *shapes)[:, b]
    return int(sample[:N].argmax()), int(sample[N:].argmax())


def count_both(w, t, memory, first, second, won):
    """A duel of an option with itself counts as one won and one lost."""
    winner, loser = (first, second) if won else (second, first)
    memory["won"][winner] += 1
    memory["lost"][loser] += 1


def nothing_more(w, t, memory, first, second, won):
    """The wins are all that is kept."""


def take_turn(w, t, memory, first, second, won):
    """Line 15 and those that follow of Komiyama et al., Algorithm 1."""
    memory["now"] = [i for i in memory["now"] if i != first]
    evidence = evidence_of(w)
    allowed = min(evidence) + math.log(t) + 0.3 * N**1.01
    memory["then"] |= {i for i in range(N) if evidence[i] <= allowed and i not in memory["now"]}
    if not memory["now"]:
        memory["now"], memory["then"] = sorted(memory["then"]), set()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "slow", "memory", "learn"),
    [
        ("rucb", slow_rucb, set, nothing_more),
        ("double_thompson", slow_double_thompson, set, nothing_more),
        ("rmed1", slow_rmed1, dict, take_turn),
        ("self_sparring", slow_self_sparring, dict, count_both),
    ],
)
def test_it_chooses_as_the_algorithm_of_its_paper(name, slow, memory, learn):
    streams = Streams(7, LANES)
    env = environment("duels", ratings=RATINGS).build(streams)
    player = agent(name).build(env.problem, Streams(7, LANES))
    wins, memories = np.zeros((LANES, N, N)), [memory() for _ in range(LANES)]
    for t in range(1, 400):
        action = player.act(t).copy()
        expected = [slow(wins[b], t, memories[b], streams, b) for b in range(LANES)]
        assert [divmod(int(a), N) for a in action] == expected, f"round {t}"
        feedback = env.step(t, action)
        for b, (i, j) in enumerate(expected):
            if i != j:
                wins[b, i, j] += feedback.reward[b]
                wins[b, j, i] += 1 - feedback.reward[b]
            learn(wins[b], t, memories[b], i, j, feedback.reward[b])
        player.update(t, action, feedback)


def test_the_bet_earns_what_its_integral_says():
    """And an option is dropped in the round in which a bet on its losses has earned enough, give or take Chernoff."""
    problem = environment("duels", ratings=[1000, 1000]).build(Streams(1, 2)).problem
    player = agent("dueling_elimination", delta=0.05).build(problem, Streams(1, 2))
    outcomes = [1, 0, 0, 1] + 20 * [0]
    for t, won in enumerate(outcomes, start=1):
        player.update(t, np.full(2, 1), Feedback(np.full(2, float(won)), np.zeros(2)))
        s, f = sum(outcomes[:t]), t - sum(outcomes[:t])
        money = quad(lambda p, s=s, f=f: (2 * p) ** s * (2 - 2 * p) ** f, 0, 1)[0]
        on_losses = 2 * quad(lambda p, s=s, f=f: (2 * p) ** s * (2 - 2 * p) ** f, 0, 0.5)[0]
        assert player.money[0, 1] == pytest.approx(math.log(money))
        if player.answer()[0] >= 0:
            assert on_losses >= 20
            assert player.answer().tolist() == [3, 3], "option 1 compared with itself"
            break
        assert on_losses < 20 * 1.1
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
def test_it_drops_the_best_option_as_rarely_as_it_promises(compare):
    """All others are equally good but for a hair: nothing is harder for the best one."""
    wins = np.full((4, 4), 0.5)
    wins[0, 1:], wins[1:, 0] = 0.501, 0.499
    env = environment("duels", wins=wins.tolist())
    player = agent("dueling_elimination", delta=0.3, compare=compare)
    answers = simulate(env, player, horizon=2000, replications=1000, seed=3, shuffle_arms=True).answers().iloc[0]
    dropped = answers["wrong"]
    assert 0 < dropped <= 0.3 + 3 * math.sqrt(0.3 * 0.7 / 1000)


@pytest.mark.slow
def test_a_leader_needs_fewer_duels_than_a_tournament_where_ratings_hold():
    env = environment("duels", ratings=[1200, 1100, 1100, 1100, 1100, 1100])
    players = [agent("dueling_elimination", compare=compare) for compare in ("leader", "all")]
    answers = simulate(env, players, horizon=5000, replications=200, seed=1, shuffle_arms=True).answers()
    assert answers["high"][0] < 0.75 * answers["low"][1]
    assert (answers["samples"] > answers["fewest"]).all()


def test_people_who_are_asked_at_once_compare_different_pairs():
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
def test_it_soon_shows_the_best_option_only(name):
    env = environment("duels", ratings=[1000, 1200, 1000])
    log = simulate(env, agent(name), replications=50, seed=2, checkpoints=[1000, 2000], horizon=2000, shuffle_arms=True)
    regret = log.to_pandas().groupby("t")["regret"].mean()
    random_pairs = 1000 * 2 / 3 * (1 / (1 + 10**-0.5) - 0.5)
    assert regret[2000] - regret[1000] < 0.05 * random_pairs


def test_the_leading_option_is_the_one_that_loses_least_clearly():
    policy = Policy(agent("dueling_elimination"), environment("duels", n_options=3))
    for _ in range(12):
        t, pair = policy.act()
        policy.update(t, reward={(0, 1): 0, (1, 0): 1, (1, 2): 1, (2, 1): 0}.get(divmod(pair, 3), 0.5))
    assert policy.answer() is None
    assert policy.leading() == 4, "option 1 compared with itself"
