"""Clustered Thompson sampling: evidence, clusters, the mixture posterior and regret."""

from __future__ import annotations

import math

import numpy as np
import pytest
from gossip import SIZE, build, play
from scipy import special, stats

from bandits import Feedback, Problem, Streams, agent, environment, simulate
from bandits.agents.multi_agent._clusters import Learner, borrow
from bandits.agents.multi_agent._evidence import (
    build_prior,
    compute_log_beta,
    evidence,
    fit_moments,
    get_log_gammas,
    look_up_log_beta,
)
from bandits.agents.multi_agent._mixture import MixtureThompson
from bandits.agents.multi_agent._records import Table
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob

AGENT = agent("clustered_thompson")
COINS = environment("collaborative", n_learners=8, n_bandits=2, n_arms=12)
NOISY = COINS.with_parameters(rewards="gaussian", sd=0.5)
PROBLEMS_AND_BASELINES = [(COINS, agent("thompson_beta")), (NOISY, agent("thompson_gaussian"))]

# --- evidence


def compute_log_marginal(rewards, gaussian, mean=0.3, variance=0.02):
    n = len(rewards)
    if gaussian:
        return stats.multivariate_normal(np.full(n, mean), variance + np.eye(n)).logpdf(rewards)
    strength = mean * (1 - mean) / variance - 1
    a = strength * mean
    b = strength * (1 - mean)
    return special.betaln(a + sum(rewards), b + n - sum(rewards)) - special.betaln(a, b)


@pytest.mark.parametrize("gaussian", [False, True])
@pytest.mark.parametrize("sizes", [(3, 5), (100, 27), (100, 28), (200, 1)])
def test_evidence_is_the_log_bayes_factor_of_one_mean_against_two(sizes, gaussian):
    rng = np.random.default_rng(0)
    x, y = (rng.normal(size=n) if gaussian else 1.0 * (rng.random(n) < 0.4) for n in sizes)
    expected = (
        compute_log_marginal([*x, *y], gaussian) - compute_log_marginal(x, gaussian) - compute_log_marginal(y, gaussian)
    )

    result = evidence(float(x.size), x.sum(), float(y.size), y.sum(), build_prior(0.3, 0.02, gaussian, np.ones(1)))

    assert result == pytest.approx(expected, abs=1e-8)


def test_fitted_prior_excludes_the_sampling_noise():
    rng = np.random.default_rng(1)
    pulls = rng.integers(1, 9, (100, 100))
    sums = rng.binomial(pulls, rng.beta(3, 6, pulls.shape))
    moments = np.array([0.5, 1 / 12])

    for _ in range(3):
        fit_moments(1.0 * pulls, 1.0 * sums, False, np.ones(100), moments)

    assert moments == pytest.approx([1 / 3, 1 / 45], rel=0.08)  # mean and variance of Beta(3, 6)


@pytest.mark.parametrize("gaussian", [False, True])
def test_prior_is_fitted_by_two_steps_of_fisher_scoring(gaussian):
    pulls = np.array([[30.0, 0.0, 80.0], [1.0, 200.0, 45.0]])
    sums = np.array([[3.0, 0.0, 50.0], [1.0, 40.0, 20.0]])
    mean, variance = moments = np.array([0.3, 0.02])

    fit_moments(pulls, sums, gaussian, np.ones(3), moments)

    n = pulls[pulls > 0]
    averages = sums[pulls > 0] / n
    for _ in range(2):
        sampling_variance = (1.0 if gaussian else mean * (1 - mean) - variance) / n
        precision = 1 / (variance + sampling_variance)
        variance = np.average((averages - mean) ** 2 - sampling_variance, weights=precision**2)
        mean = np.average(averages, weights=precision)
    assert moments == pytest.approx([mean, variance])


@pytest.mark.parametrize(
    ("averages", "gaussian", "expected"),
    [
        ([3.0, 3.0], True, [3.0, 0.001]),
        ([0.0, 0.0, 0.0, 1.0], False, [0.25, 0.25 * 0.75 / 3]),  # a + b = 2
        ([0.0, 0.0], False, [0.01, 0.01**2]),
        ([1.0, 1.0], False, [0.99, 0.01**2]),
    ],
)
def test_fitted_prior_is_proper_for_extreme_samples(averages, gaussian, expected):
    pulls = np.full((1, len(averages)), 1e9)
    moments = np.array([0.3, 0.02])

    fit_moments(pulls, pulls * averages, gaussian, np.ones(len(averages)), moments)

    assert moments == pytest.approx(expected)


# --- clusters

MEANS = np.linspace(0.1, 0.9, 9)


def make_first_learner(pulls, sums):
    """Return the state and the table of learner 0, who knows the pulls and sums (N, K) of all learners."""
    n_learners, n_arms = pulls.shape
    learner = Learner(
        own=np.array([pulls[0], sums[0]]),
        moments=np.array([0.5, 1 / 12]),
        borrowed=np.zeros((2, n_arms)),
        odds=np.zeros(n_arms),
    )
    table = Table(
        pulls,
        sums,
        changed=np.ones(pulls.shape, dtype=np.int64),
        version=np.ones(n_learners, dtype=np.int64),
        author=np.arange(n_learners),
        in_cluster=np.zeros(n_learners, dtype=np.bool_),
        own=0,
    )
    return learner, table


def borrow_from_means(means, own_pulls=100.0, pulls=100.0):
    """Return the cluster, the borrowed sample and the odds of learner 0, from records without noise."""
    counts = np.full(np.shape(means), pulls)
    counts[0] = own_pulls
    learner, table = make_first_learner(counts, np.rint(counts * means))

    borrow(learner, table, False, np.ones(counts.shape[1]), 0.01)
    return table.in_cluster, learner.borrowed, learner.odds


def test_learner_borrows_only_within_the_same_bandit():
    cluster, borrowed, odds = borrow_from_means([MEANS, MEANS[::-1], MEANS, MEANS])

    assert cluster.tolist() == [False, False, True, True]
    assert borrowed == pytest.approx(np.array([np.full(9, 200), 200 * MEANS]))
    assert ((odds > 99) & (odds < 99 * 20)).all()  # the prior odds, times a Bayes factor below 20


def test_member_lends_at_most_four_pulls_for_each_pull_of_the_borrower():
    _, borrowed, _ = borrow_from_means([MEANS, MEANS, MEANS], own_pulls=10.0, pulls=1000.0)

    assert (borrowed[0] == 2 * 4 * 11).all()  # two members, four pulls, 10 + 1 own pulls


def test_nothing_is_borrowed_of_an_arm_on_which_the_cluster_disagrees():
    cluster, borrowed, odds = borrow_from_means([MEANS, MEANS, [*MEANS[:8], 0.0]])

    assert cluster[1:].all()
    assert (borrowed[0] > 0).tolist() == (odds > 0).tolist() == [True] * 8 + [False]
    assert odds.max() < 20 * (1 / (0.01 + 4 / 81) - 1)


def test_less_is_borrowed_from_a_heterogeneous_cluster():
    shift = np.eye(9)[0] * 0.05

    _, borrowed, _ = borrow_from_means([MEANS, MEANS + shift, MEANS - shift], own_pulls=1000.0, pulls=1000.0)

    assert 10 < borrowed[0, 4] < 100


def estimate_heterogeneity(own, members, gaussian):
    """Return the DerSimonian-Laird estimate, minus two standard errors, on the learner's most played arm."""
    k = own[0].argmax()
    n, sums = np.array([sample[:, k] for sample in (own, *members) if sample[0, k] >= own[0, k] / 4]).T
    dof = len(n) - 1
    if dof == 0:
        return 0.0

    smoothed_mean = (sums.sum() + 1) / (n.sum() + 2)
    reward_variance = 1.0 if gaussian else smoothed_mean * (1 - smoothed_mean)
    cochran_q = (n * (sums / n - sums.sum() / n.sum()) ** 2).sum() / reward_variance
    return max(0.0, cochran_q - dof - 2 * math.sqrt(2 * dof)) / (n.sum() - (n**2).sum() / n.sum())


def borrow_by_reference(own, records, prior, robust_weight):
    """Take the six steps of `_clusters` on samples (2, K). Return the cluster, the borrowed sample and the odds."""

    def compute_evidence(first, second):
        return np.array([evidence(*a, *b, prior) for a, b in zip(first.T, second.T, strict=True)])

    def compute_similarity(first, second):
        return np.maximum(compute_evidence(first, second), -4).sum()

    similarity = {j: compute_similarity(own, record) for j, record in records.items()}  # step 1
    log_odds = special.logit(1 / (len(records) + 1))
    for _ in range(5):
        expected_members = sum(special.expit(similarity[j] + log_odds) for j in records)
        log_odds = special.logit((expected_members + 0.5) / (len(records) + 2))

    pool = own.copy()  # step 2
    cluster = {}
    for j in sorted(records, key=similarity.get, reverse=True):
        if similarity[j] >= -4 and compute_similarity(pool, records[j]) + log_odds > 0:
            cluster[j] = records[j]
            pool += records[j]
    if not cluster:
        return [], 0.0, 0.0

    members = cluster.values()  # step 3
    least_evidence = np.min([compute_evidence(member, pool - member) for member in members], axis=0)
    contested = least_evidence < -2 - math.log(len(cluster))

    wrong_cluster = special.expit(-compute_similarity(own, pool - own) - log_odds)  # step 4
    d = min(1.0, robust_weight + wrong_cluster + 4 * contested.mean() ** 2)

    most_pulls = 4 * (1 + own[0])  # step 5
    n, sums = ~contested * sum(member * (most_pulls / np.maximum(member[0], most_pulls)) for member in members)
    discounted = np.rint(n / (1 + n * estimate_heterogeneity(own, members, prior.gaussian)))
    borrowed = np.array([discounted, sums * (discounted / np.maximum(n, 1))])
    if not prior.gaussian:
        borrowed = np.rint(borrowed)

    odds = (discounted > 0) * np.exp(compute_evidence(own, borrowed)) * (1 - d) / d  # step 6
    return sorted(cluster), borrowed, odds


def assert_borrowing_matches_the_reference(learner, table, gaussian, robust_weight):
    samples = np.stack([table.pulls, table.sums], axis=1)
    records = {j: samples[j] for j in np.flatnonzero(table.version) if j != table.own}
    prior = build_prior(*learner.moments, gaussian, np.ones(samples.shape[2]))

    cluster, borrowed, odds = borrow_by_reference(learner.own, records, prior, robust_weight)

    assert np.flatnonzero(table.in_cluster).tolist() == cluster
    assert learner.borrowed == pytest.approx(borrowed)
    assert learner.odds == pytest.approx(odds)


@pytest.mark.parametrize("gaussian", [False, True])
def test_borrowing_from_random_records_matches_the_reference(gaussian):
    """Seven learners, whose means deviate more or less from the same five means, have 0 to 1,000 pulls of each arm."""
    rng = np.random.default_rng(4)

    for deviation in np.linspace(0.0, 0.2, 60):
        means = rng.normal(MEANS[::2], deviation, (7, 5)).clip(0, 1)
        counts = (1000 ** rng.random((7, 5))).astype(int) - 1
        sums = rng.normal(3 * counts * means, np.sqrt(counts)) if gaussian else rng.binomial(counts, means)
        learner, table = make_first_learner(1.0 * counts, 1.0 * sums)

        borrow(learner, table, gaussian, np.ones(5), 0.07)

        assert_borrowing_matches_the_reference(learner, table, gaussian, 0.07)


@pytest.mark.parametrize(
    ("spec", "parameters"), [(COINS, {}), (NOISY, {"robust_weight": 0.2})], ids=["bernoulli", "gaussian"]
)
def test_agent_borrows_with_the_robust_weight_at_the_end_of_a_phase(spec, parameters):
    env, player = build(spec, AGENT.with_parameters(first_phase=30, growth=2, **parameters))

    play(env, player, 120)

    assert player.in_cluster.any()
    state = player._learners
    for lane, (b, i) in enumerate(np.ndindex(SIZE, 8)):
        learner = Learner(state.own[lane], state.moments[lane], state.borrowed[lane], state.odds[:, lane])
        table = Table(*(field[b, i] for field in player.records.tables), own=i)
        assert_borrowing_matches_the_reference(learner, table, spec is NOISY, parameters.get("robust_weight", 0.01))


@pytest.mark.parametrize("spec", [COINS, NOISY], ids=["bernoulli", "gaussian"])
def test_clusters_become_the_bandits(spec):
    env, player = build(spec, AGENT)
    play(env, player, 600)
    same = (env.bandit[:, None] == env.bandit) & ~np.eye(8, dtype=bool)

    assert player.in_cluster[:, same].mean() > 0.9
    assert not player.in_cluster[:, ~same].any()


# --- the mixture


def test_arm_is_played_with_the_mixture_probability():
    """Arm 1 is drawn from Beta(9, 1) at odds of 3, else uniformly; it beats a uniform draw as often as its mean."""
    size = 20_000
    learners = MixtureThompson(Problem(n_arms=2, reward_range=(0.0, 1.0)), Streams(1, size))
    learners.borrow(np.tile([[0.0, 8.0], [0.0, 8.0]], (size, 1, 1)), np.tile([0.0, 3.0], (size, 1)))

    assert learners.act(1).mean() == pytest.approx(0.75 * 0.9 + 0.25 * 0.5, abs=0.012)


def test_arms_choose_mixture_components_independently():
    """The informative posteriors are near 1, and put the arms in order. The robust posteriors are uniform."""
    size = 10_000
    learners = MixtureThompson(Problem(n_arms=3, reward_range=(0.0, 1.0)), Streams(1, size))
    learners.borrow(np.tile([[1e5] * 3, [1e5, 1e5 - 20, 1e5 - 90]], (size, 1, 1)), np.full((size, 3), 1.5))

    shares = np.bincount(learners.act(1)) / size

    first_informative = 0.6 * 0.4 ** np.arange(3)
    assert shares == pytest.approx(first_informative + 0.4**3 / 3, abs=0.015)


@pytest.mark.parametrize(("odds", "posterior_mean"), [(0.0, (1 + 0.8) / (2 + 1)), (1e9, (1 + 1 + 0.8) / (2 + 3 + 1))])
def test_fractional_reward_updates_both_posteriors(odds, posterior_mean):
    """Arm 1 has borrowed one success in three pulls, and beats a uniform draw as often as the posterior mean."""
    size = 10_000
    learners = MixtureThompson(Problem(n_arms=2, reward_range=(0.0, 1.0)), Streams(1, size))
    learners.borrow(np.tile([[0.0, 3.0], [0.0, 1.0]], (size, 1, 1)), np.tile([0.0, odds], (size, 1)))

    learners.update(1, np.ones(size, dtype=np.int64), Feedback(np.full(size, 0.8), np.zeros(size)))

    assert set(learners.own[:, 1, 1]) == {0, 1}
    assert learners.act(2).mean() == pytest.approx(posterior_mean, abs=0.015)


@pytest.mark.parametrize("gaussian", [False, True])
def test_rewards_update_the_odds_by_bayes_rule(gaussian):
    problem = Problem(n_arms=1, noise_sd=np.array([2.0])) if gaussian else Problem(n_arms=1, reward_range=(0.0, 1.0))
    learners = MixtureThompson(problem, Streams(1, 1))
    learners.moments[:] = 0.3, 0.02
    learners.borrow(np.array([[[20.0], [15.0]]]), np.array([[5.0]]))
    for t, reward in enumerate([1.0, 0.0, 0.0, 0.0], start=1):
        learners.update(t, np.zeros(1, dtype=np.int64), Feedback(np.array([reward]), np.zeros(1)))

    bayes_factor = math.exp(
        evidence(4.0, 0.5 if gaussian else 1.0, 20.0, 15.0, build_prior(0.3, 0.02, gaussian, np.ones(1)))
    )

    assert learners.odds[0, 0] == pytest.approx(5.0 * bayes_factor)


@pytest.mark.parametrize(("spec", "alone"), PROBLEMS_AND_BASELINES, ids=["bernoulli", "gaussian"])
def test_agent_without_messages_equals_thompson_sampling(spec, alone):
    disconnected = spec.with_parameters(loss=1.0)

    assert (play(*build(disconnected, AGENT), 200) == play(*build(disconnected, alone), 200)).all()


# --- regret


@pytest.mark.slow
def test_large_population_gains_with_few_more_bits_per_learner():
    bits = []

    for n in (80, 320):
        team = environment("collaborative", n_learners=n, n_bandits=2, n_arms=6)
        table = simulate(team, [AGENT, agent("thompson_beta")], horizon=80, replications=2).to_pandas(at=80)
        clustered, alone = (rows for _, rows in table.groupby("agent", sort=False, observed=True))
        assert clustered["regret"].mean() < 0.95 * alone["regret"].mean()
        bits.append(clustered["bits"].mean() / n)

    assert bits[1] < 2 * bits[0]


@pytest.mark.slow
@pytest.mark.parametrize(("spec", "alone"), PROBLEMS_AND_BASELINES, ids=["bernoulli", "gaussian"])
def test_sharing_lowers_regret_on_a_ring_of_alternating_bandits(spec, alone):
    ring = spec.with_parameters(n_learners=16, network="ring")

    independent, clustered = simulate(ring, [alone, AGENT], horizon=1500, replications=8).summary().regret

    assert clustered < 0.75 * independent


@pytest.mark.parametrize(
    "fault",
    [
        {"loss": 0.3, "delay": 7, "away": [[1, 20, 60]], "splits": [[40, 90, 3]], "budget": 25},
        {"malicious": [0], "attack": "forge"},
        {"malicious": [1, 2], "attack": "praise_worst", "rewards": "gaussian"},
    ],
    ids=str,
)
def test_no_bit_depends_on_the_batch_under_faults(fault):
    cell = Cell(COINS.with_parameters(**fault), AGENT, 1, (150,), SIZE + 2)

    assert SimulationJob(cell, 5).run(0, 5).slice(3).equals(SimulationJob(cell, 2).run(3, 2))


@pytest.mark.parametrize(("a", "b"), [(1, 1), (3, 1700), (2.5, 4), (4, 0.5), (2**18 - 8, 7), (2**18 - 7, 7)])
def test_tabulated_log_beta_has_the_bits_of_the_formula(a, b):
    assert look_up_log_beta(float(a), float(b), get_log_gammas()) == compute_log_beta(float(a), float(b))
