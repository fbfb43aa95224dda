"""Multi-player bandits with collisions."""

from __future__ import annotations

import math
from dataclasses import replace
from itertools import count, permutations, product

import numpy as np
import pytest
from scipy.optimize import brentq
from scipy.special import rel_entr

from bandits import Streams, agent, environment, simulate
from bandits.errors import BadParameter, UnsupportedProblem

SELFISH = agent("isolated_ucb", alpha=2, tie="random")


def test_regret_with_collisions_matches_a_worked_example():
    """The best that two players can get is 0.9 + 0.8."""
    env = environment("channels", n_players=2, means=[0.9, 0.8, 0.7]).build(Streams(0, 2))
    played = {arms: env.step(1, np.repeat(np.array(arms)[:, None], 2, axis=1)) for arms in [(0, 0), (0, 2), (1, 0)]}
    regrets = {arms: feedback.regret.sum(axis=0)[0] for arms, feedback in played.items()}

    assert regrets == pytest.approx({(0, 0): 1.7, (0, 2): 0.1, (1, 0): 0.0}, abs=1e-12)
    assert (played[0, 0].reward == 0).all()
    assert (played[0, 0].observations == 1).all()
    assert (played[0, 2].observations == 0).all()


def build_three_players(size=2):
    """The best three arms have the total mean 2.1."""
    return environment("channels", n_players=3, means=[0.55, 0.95, 0.05, 0.6, 0.2]).build(Streams(2, size))


def compute_kl(p, q):
    return rel_entr(p, q) + rel_entr(1 - p, 1 - q)


@pytest.mark.parametrize(
    ("arms", "means", "collided"),
    [
        ([4, 1, 3], [0.2, 0.95, 0.6], [0, 0, 0]),
        ([1, 0, 1], [0, 0.55, 0], [1, 0, 1]),
        ([-1, 0, -1], [0, 0.55, 0], [0, 0, 0]),
    ],
)
def test_only_a_player_alone_on_an_arm_is_paid(arms, means, collided):
    env = build_three_players(4000)

    feedback = env.step(1, np.repeat(np.array(arms)[:, None], 4000, axis=1))

    assert feedback.reward.mean(axis=1) == pytest.approx(means, abs=0.03)
    assert feedback.regret[:, 0] == pytest.approx(2.1 / 3 - np.array(means))
    assert feedback.observations[:, 0].tolist() == env.log(1)["collisions"][:, 0].tolist() == collided


def test_players_share_the_gap_of_a_recommended_assignment():
    assignments = np.array([[3, 0, 1], [4, 1, 3], [1, 0, 1]]).T

    gaps = build_three_players(3).gap_of(1, assignments)

    assert 3 * gaps[0] == pytest.approx([0, 0.55 - 0.2, 2.1 - 0.55])


def test_lower_bound_compares_bad_arms_with_the_last_good_arm():
    expected = sum((0.55 - mean) / compute_kl(mean, 0.55) for mean in (0.05, 0.2))

    assert build_three_players().bound().constant == pytest.approx(expected)


def test_prior_draws_the_means_of_each_replication():
    means = environment("channels", n_arms=7, prior="uniform:0.2,0.6").build(Streams(1, 500)).means

    assert means.shape == (7, 500)
    assert np.quantile(means, [0, 0.25, 1]) == pytest.approx([0.2, 0.3, 0.6], abs=0.01)


def compute_kl_ucb(rewards, t):
    mean = np.mean(rewards)
    if mean == 1:
        return 1.0
    return brentq(lambda q: len(rewards) * compute_kl(mean, q) - math.log(t), mean, 1 - 1e-15)


@pytest.mark.parametrize("player", range(3))
def test_mc_top_m_matches_the_reference(player):
    """The moves follow the agent's own indices, once these are checked, so that rounding decides no tie."""
    env = build_three_players()
    streams = Streams(2, 2)
    group = agent("mc_top_m").build(env.problem, streams)
    rewards = {}  # by arm, from rounds without a collision
    arm = previous_index = None
    seated = collided = False

    for t in range(1, 121):
        action = group.act(t)
        feedback = env.step(t, action)
        group.update(t, action, feedback)

        index = group.index[:, player, 0].copy()
        assert index[list(rewards)] == pytest.approx([compute_kl_ucb(rewards[k], t) for k in rewards], abs=1e-5)
        assert (np.delete(index, list(rewards)) > 1).all(), "unplayed arms come first"

        top = np.argsort(-index, kind="stable")[:3].tolist()
        if t == 1:
            moves = range(5)
        elif arm not in top:
            moves = [k for k in top if previous_index[k] <= previous_index[arm]] or top
        elif collided and not seated:
            moves = top
        else:
            moves = []
        priority = streams.agent.uniforms(t, 5 * 3)[player::3, 0]
        arm = max(moves, key=priority.item, default=arm)
        assert action[player, 0] == arm

        seated = not moves
        previous_index = index
        collided = feedback.observations[player, 0]
        if not collided:
            rewards.setdefault(arm, []).append(feedback.reward[player, 0])


def play_sic_mmab(n_arms, horizon, draw_arm):
    """Play one player of SIC-MMAB: yield each arm, and receive the reward and the collision flag."""
    seat = None
    for t in range(1, math.ceil(math.e * n_arms * math.log(horizon)) + 1):  # step 1: musical chairs
        arm = draw_arm(t) if seat is None else seat
        _, collided = yield arm
        if not collided:
            seat = arm

    n_players = 1
    rank = 0
    for step in range(2 * n_arms):  # step 2: count the players
        waits = step < 2 * seat
        arm = seat if waits else (arm + 1) % n_arms
        _, collided = yield arm
        n_players += collided
        rank += collided and waits

    open_arms = list(range(n_arms))
    sums = np.zeros(n_arms)
    pulls = 0
    for p in count(math.ceil(math.log2(n_players))):
        sums += yield from explore_and_share(p, rank, n_players, open_arms, n_arms)
        pulls += n_players * 2 ** (p + 1)

        radius = math.sqrt(2 * math.log(horizon) / pulls)  # step 4: accept and reject
        lower = sums / pulls - radius
        upper = sums / pulls + radius
        accepted = [k for k in open_arms if (upper[open_arms] >= lower[k]).sum() <= n_players]
        rejected = [k for k in open_arms if (lower[open_arms] > upper[k]).sum() >= n_players]
        while rank < len(accepted):
            yield accepted[rank]

        rank -= len(accepted)
        n_players -= len(accepted)
        open_arms = [k for k in open_arms if k not in accepted + rejected]


def explore_and_share(p, rank, n_players, open_arms, n_arms):
    """Play step 3 of SIC-MMAB, and return all players' reward sums of phase p."""
    own, heard = np.zeros((2, n_arms), dtype=int)
    for step in range(2 ** (p + 1) * len(open_arms)):
        arm = open_arms[(rank + step) % len(open_arms)]
        reward, _ = yield arm
        own[arm] += reward

    for (sender, receiver), k, bit in product(permutations(range(n_players), 2), open_arms, range(p + 2)):
        sends_one = rank == sender and own[k] & 2**bit
        _, collided = yield open_arms[receiver if sends_one else rank]
        if rank == receiver and collided:
            heard[k] += 2**bit
    return own + heard


@pytest.mark.parametrize(("n_players", "means"), [(3, [0.55, 0.95, 0.05, 0.6, 0.2]), (2, [0.45, 0.05, 1.0, 0.3])])
def test_sic_mmab_matches_the_reference(n_players, means):
    horizon = 2000
    streams = Streams(2, 4)
    env = environment("channels", n_players=n_players, means=means).build(streams)
    group = agent("sic_mmab").build(replace(env.problem, horizon=horizon), streams)

    def start_reference(position):
        return play_sic_mmab(
            len(means), horizon, lambda t: int(len(means) * streams.agent.uniforms(t, n_players)[position])
        )

    references = {position: start_reference(position) for position in np.ndindex(n_players, 4)}
    outcomes = {}  # of the previous round, by player and replication

    for t in range(1, horizon + 1):
        action = group.act(t)
        feedback = env.step(t, action)
        group.update(t, action, feedback)

        for position, reference in references.items():
            assert action[position] == reference.send(outcomes.get(position))
            outcomes[position] = feedback.reward[position], bool(feedback.observations[position])

    assert (group.players.n_players < n_players).any(), "some players go on after an arm is accepted"


def test_one_selfish_player_is_ucb1():
    single = simulate(
        environment("channels", n_players=1, means=[0.5, 0.4]), agent("isolated_ucb", alpha=2), horizon=200
    )
    alone = simulate(environment("bernoulli", means=[0.5, 0.4]), agent("ucb1"), horizon=200)

    assert np.allclose(single.to_pandas().regret, alone.to_pandas().regret)


@pytest.mark.slow
def test_regrets_match_a_public_implementation():
    """SASUKE40/MAB, 50 runs, with 95 % intervals: MCTopM 262 +- 24, selfish UCB 794 +- 26."""
    env = environment("channels", n_players=3, n_arms=8, prior="uniform:0.1,0.9")

    mc_top_m, selfish = (
        simulate(env, [agent("mc_top_m"), SELFISH], horizon=2000, replications=50, seed=1).summary().regret
    )

    assert mc_top_m == pytest.approx(262, abs=50)
    assert selfish == pytest.approx(794, abs=55)


@pytest.mark.slow
def test_sic_mmab_regret_matches_the_authors_code():
    """eboursier/sic-mmab, 15 runs: 1410 +- 69."""
    env = environment("channels", n_players=2, means=[0.9, 0.8, 0.7, 0.5, 0.3])

    regret = simulate(env, agent("sic_mmab"), horizon=5000, replications=10, seed=1).summary().regret[0]

    assert regret == pytest.approx(1410, abs=90)


def test_sic_mmab_regret_stops_growing():
    env = environment("channels", n_players=2, means=[0.1, 0.95, 0.9])

    log = simulate(env, agent("sic_mmab"), horizon=2000, replications=20, checkpoints=[1000, 2000]).to_pandas()

    assert np.allclose(log.regret[log.t == 1000], log.regret[log.t == 2000])


def test_players_with_the_same_tie_rule_always_collide():
    log = simulate(environment("channels", means=[0.5, 0.4]), [agent("isolated_ucb"), SELFISH], horizon=100).to_pandas()

    collisions = log[log.t == 100].groupby("agent").collisions.mean()
    assert collisions["isolated_ucb"] == 200
    assert collisions[SELFISH.label] < 150


def test_more_players_than_arms_are_rejected():
    with pytest.raises(BadParameter, match=r"n_players must .*got 3"):
        simulate(environment("channels", n_players=3, means=[0.5, 0.4]), SELFISH, horizon=10)


@pytest.mark.parametrize("name", ["mc_top_m", "sic_mmab"])
def test_collision_agents_reject_collaborative(name):
    with pytest.raises(UnsupportedProblem, match="multi-player environment with collisions"):
        simulate(environment("collaborative", n_learners=4), agent(name), horizon=10)
