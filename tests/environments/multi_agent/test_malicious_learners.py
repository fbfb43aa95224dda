"""Malicious learners, the instance of similar bandits, and the regret of the worst learner."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Streams, agent, environment, simulate

MEANS = [0.5, 0.1, 0.9, 0.3, 0.2, 0.7, 0.4, 0.6]
HONEST_TEAM = environment("collaborative", n_learners=4, means=[MEANS])


def build_attacked_team(attack, size=400, **more):
    return HONEST_TEAM.with_parameters(malicious=[1], attack=attack, **more).build(Streams(1, size))


@pytest.mark.parametrize(
    ("attack", "believed"),
    [
        ("hide_best", [0.5, 0.1, 0.0, 0.3, 0.2, 0.7, 0.4, 0.6]),
        ("forge", [0.5, 0.1, 0.0, 0.3, 0.2, 0.7, 0.4, 0.6]),
        ("invert", [0.5, 0.9, 0.1, 0.7, 0.8, 0.3, 0.6, 0.4]),
        ("praise_worst", [1.0, 1.0, 0.9, 1.0, 1.0, 0.7, 1.0, 0.6]),
    ],
)
def test_malicious_learner_gets_false_rewards_and_has_no_regret(attack, believed):
    env = build_attacked_team(attack, 2000)
    plain = HONEST_TEAM.build(Streams(1, 2000))

    for arm in range(8):
        action = np.full((4, 2000), arm)
        false = env.step(arm + 1, action)
        true = plain.step(arm + 1, action)
        assert false.reward[1].mean() == pytest.approx(believed[arm], abs=0.04)
        assert (false.regret[1] == 0).all()
        assert (false.reward[[0, 2, 3]] == true.reward[[0, 2, 3]]).all()
        assert (false.regret[[0, 2, 3]] == true.regret[[0, 2, 3]]).all()


@pytest.mark.parametrize(
    ("attack", "arms"), [("hide_best", {0, 1, 3, 4, 5, 6, 7}), ("invert", {1}), ("praise_worst", {0, 1, 3, 4, 6})]
)
def test_malicious_learner_recommends_bad_arms(attack, arms):
    network = build_attacked_team(attack).network
    network.pull(1, np.full((4, 400), 2))
    (message,) = network.arrivals(1)

    assert set(message.arm[message.sender == 1].tolist()) == arms
    assert (message.arm[message.sender != 1] == 2).all()


def test_malicious_learner_inflates_falsified_statistics():
    pulls, sums = build_attacked_team("hide_best", 1, rewards="gaussian").network.reported(*np.ones((2, 4, 8, 1)))

    # 100 (pulls + 1) rewards, each one standard deviation below the lowest mean
    assert (pulls[1, 2, 0], sums[1, 2, 0]) == pytest.approx((200, 200 * (0.1 - 1)))
    assert (pulls != 1).sum() == (sums != 1).sum() == 1


def test_praised_arms_pay_a_standard_deviation_above_the_best_mean():
    """Of three arms, all but the best are praised."""
    network = build_attacked_team("praise_worst", 1, means=[[0.5, 2.0, -1.0]], rewards="gaussian", sd=0.3).network

    pulls, sums = network.reported(*np.full((2, 4, 3, 1), 6.0))

    assert pulls[1, :, 0].tolist() == [700, 6, 700]
    assert sums[1, :, 0] == pytest.approx([700 * 2.3, 6, 700 * 2.3])


def test_inverted_gaussian_rewards_are_mirrored_between_the_extreme_means():
    honest = environment("multi_agent", of="gaussian(means=[0.5, 2.0, -0.6], sd=0.3)", n_learners=3)
    attacked = honest.with_parameters(malicious=[1], attack="invert")
    action = np.tile([0, 1, 2], (3, 1))

    true_reward, false_reward = (spec.build(Streams(1, 3)).step(1, action).reward[1] for spec in (honest, attacked))

    assert false_reward == pytest.approx(2.0 - 0.6 - true_reward)


def test_idle_malicious_learner_gets_no_reward_and_sends_no_reply():
    env = build_attacked_team("invert", 20)
    arms = np.tile([[0], [-1], [0], [0]], 20)

    feedback = env.step(1, arms)
    env.network.pull(1, arms)

    assert not feedback.reward[1].any()
    assert (env.network.arrivals(1)[0].sender != 1).all()


def test_recommended_arm_of_a_malicious_learner_has_no_gap():
    gaps = build_attacked_team("invert", 1).gap_of(1, np.array([[0], [1], [2], [3]]))

    assert gaps[:, 0] == pytest.approx([0.4, 0, 0, 0.6])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "affected"),
    [
        ("gossip", True),
        ("gosine", True),
        ("consensus_thompson", True),
        ("dducb", True),
        ("full_sharing", True),
        ("clustered_thompson", True),
        ("sharing_ucb", True),
        ("thompson_beta", False),
        ("centralised", False),
    ],
)
def test_attack_affects_only_agents_that_communicate(name, affected):
    def simulate_honest_regret(spec):
        log = simulate(spec, agent(name), horizon=150, replications=4, checkpoints=[150], extras="learners")
        return log.to_pandas().query("learner != 3").regret.tolist()

    assert (
        simulate_honest_regret(HONEST_TEAM) != simulate_honest_regret(HONEST_TEAM.with_parameters(malicious=[3]))
    ) == affected


def test_forger_replaces_the_records_of_others():
    env = build_attacked_team("forge", 4)
    player = agent("clustered_thompson").build(env.problem, Streams(1, 4))

    for t in range(1, 100):
        action = player.act(t)
        player.update(t, action, env.step(t, action))

    claimed = player.records.tables.pulls[:, 0, :, 2]  # of the best arm, in the table of learner 0
    assert (claimed[:, 0] < 100).all()
    assert (claimed[:, 2:] >= 100).any()


def test_bounds_and_warnings_leave_out_malicious_learners():
    two_bandits = environment("collaborative", n_learners=3, means=[MEANS, MEANS[::-1]], malicious=[1]).build(
        Streams(1, 2)
    )

    assert two_bandits.bound().constant == pytest.approx(HONEST_TEAM.build(Streams(1, 2)).bound().constant)

    env = build_attacked_team("invert", 2)  # arm 2 is in the sticky set of learner 1
    player = agent("gosine").build(env.problem, Streams(1, 2))
    assert "learners 0, 2, 3 (no honest learner keeps arm 2)" in env.remarks(player)[0]
    assert env.upper_bound_of(player) is None


def test_similar_bandits_differ_by_at_most_the_spread_and_have_other_best_arms():
    similar = environment("collaborative", instance="similar", n_bandits=24)
    means = similar.build(Streams(0, 1)).means
    common = similar.with_parameters(spread=0.0).build(Streams(0, 1)).means

    assert (common == common[0]).all()
    assert 0.049 < np.abs(means - common).max() <= 0.05
    assert len(np.unique(means, axis=0)) == 24
    assert len(set(means.argmax(axis=1))) > 1


def test_similar_means_match_the_formula():
    spec = environment("collaborative", instance="similar", n_bandits=3, n_arms=5, spread=0.08)

    means = spec.build(Streams(0, 1)).means

    assert means.shape == (3, 5)
    for (m, k), mean in np.ndenumerate(means):
        common = 0.1 + 0.8 * ((k + 1) * (5**0.5 - 1) / 2 % 1)
        deviation = 2 * ((k + 1) * (m + 1) * 2**0.5 % 1) - 1
        assert mean == pytest.approx(common + 0.08 * deviation)


@pytest.mark.parametrize("malicious", [[], [1]])
def test_worst_regret_is_the_largest_of_any_honest_learner(malicious):
    spec = HONEST_TEAM.with_parameters(malicious=malicious)
    options = {"horizon": 80, "replications": 5, "checkpoints": [9, 80]}
    per_learner = simulate(spec, agent("thompson_beta"), extras="learners", **options)
    largest = per_learner.to_pandas().groupby(["replication", "t"]).regret.max()

    assert simulate(spec, agent("thompson_beta"), **options).to_pandas().worst_regret.tolist() == largest.tolist()
    assert per_learner.summary(column="worst_regret").worst_regret[0] == pytest.approx(largest[:, 80].mean())
