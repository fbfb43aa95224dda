"""Best-arm identification: error probability, sample complexity and logged recommendations."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits import Policy, Problem, Streams, agent, environment, simulate
from bandits.agents import KLLUCB, schedule
from bandits.errors import BadParameter, NotLogged, PlayError, UnsupportedProblem
from bandits.theory.best_arm import fewest_samples

FIXED_CONFIDENCE = ["successive_elimination", "lucb", "kl_lucb", "track_and_stop", "top_two_thompson"]
every_agent = pytest.mark.parametrize("name", FIXED_CONFIDENCE)


def simulate_final_rows(env, spec, **options):
    """The last row of each replication."""
    log = simulate(env, spec, **({"replications": 200, "seed": 3, "checkpoints": 5, "extras": ("pulls",)} | options))
    return log.to_pandas().groupby("replication").last()


@every_agent
@pytest.mark.parametrize("threshold", ["practical", "proved"])
@pytest.mark.parametrize("env", ["bernoulli", "gaussian"])
def test_error_rate_is_below_delta_and_samples_exceed_the_lower_bound(name, threshold, env):
    means = [0.2, 0.8, 0.3]
    noise = {"sd": 0.5} if env == "gaussian" else {}
    rows = simulate_final_rows(
        environment(env, means=means, **noise), agent(name, delta=0.1, threshold=threshold), horizon=3000
    )

    assert (rows["answer"] >= 0).all()
    assert rows["wrong"].mean() <= 0.1
    assert ((rows["answer"] != 1) == (rows["wrong"] == 1)).all()

    lower_bound = fewest_samples(np.array(means), 0.1, noise.get("sd"))
    assert rows["samples"].mean() > lower_bound - 3 * rows["samples"].std() / math.sqrt(len(rows))


@pytest.mark.parametrize(
    ("pulls", "means", "lower", "upper", "stops"),
    [
        ([60, 60, 40, 40], [0.3, 0.25, 0.2, 0.1], 0.1525790889203741, 0.42836098423793134, False),
        ([8000, 8000, 2500, 1500], [0.3, 0.25, 0.2, 0.1], 0.2844662, 0.26502147557420913, True),
        ([9000, 6000, 3000, 2000], [0.5, 0.4, 0.3, 0.2], 0.4838596040078081, 0.41947030204100655, True),
    ],
)
def test_practical_kl_lucb_threshold_matches_the_authors_code(pulls, means, lower, upper, stops):
    """Bounds solved by bisection from the threshold in mainBAI.jl of jsfunc/best-arm-identification."""
    player = KLLUCB(Problem(n_arms=4, reward_range=(0.0, 1.0)), Streams(0, 1), delta=0.1, threshold="practical")
    player.pulls[:, 0] = pulls
    player.mean[:, 0] = means
    player.step(np.array([0]))

    assert (player.lower[0, 0], player.upper[1, 0]) == pytest.approx((lower, upper), rel=1e-7)
    assert player.pair[:, 0].tolist() == [0, 1]
    assert player.answer().tolist() == [0 if stops else -1]


def test_with_one_rule_kl_lucb_takes_about_twice_as_many_samples_as_track_and_stop():
    env = environment("bernoulli", means=[0.5, 0.3, 0.2])
    agents = [agent(name, delta=0.1, threshold="practical") for name in ("track_and_stop", "kl_lucb")]

    best, other = simulate(env, agents, horizon=5000, replications=200).answers()["samples"]

    assert 1.5 < other / best < 2.5


def test_stopped_replication_adds_no_pulls_or_regret():
    rows = simulate_final_rows(environment("bernoulli", means=[0.2, 0.9]), agent("kl_lucb"), horizon=2000)
    pulls = np.stack(rows["pulls"])

    assert (pulls.sum(axis=1) == rows["samples"]).all()
    assert rows["regret"].to_numpy() == pytest.approx(0.7 * pulls[:, 0])
    assert rows["samples"].nunique() > 10


def test_recommendations_with_shuffled_arms_are_right_and_independent_of_the_batch():
    env = environment("bernoulli", means=[0.2, 0.9, 0.3])
    options = {"horizon": 2000, "shuffle_arms": True}
    rows = simulate_final_rows(env, agent("track_and_stop"), **options)

    assert rows["wrong"].mean() < 0.1
    assert set(rows["answer"]) <= {0, 1, 2}

    fewer = simulate_final_rows(env, agent("track_and_stop"), **options, replications=7)
    assert rows[:7].equals(fewer)


def test_two_equally_good_arms_stay_undecided():
    """Save for the errors that delta allows."""
    rows = simulate_final_rows(
        environment("bernoulli", means=[0.5, 0.5]), agent("track_and_stop", delta=0.05), horizon=1000
    )

    assert (rows["answer"] == -1).mean() > 0.9
    assert (rows.loc[rows["answer"] == -1, "samples"] == 1000).all()


def test_sequential_halving_follows_the_schedule():
    """Arms and plays of each, worked out by hand."""
    assert schedule(8, 200) == [(8, 8), (4, 16), (2, 33)]
    assert schedule(10, 1000) == [(10, 25), (5, 50), (3, 83), (2, 125)]
    assert schedule(5, 100) == [(5, 6), (3, 11), (2, 16)]


def test_sequential_halving_plays_every_arm_of_every_phase_on_a_small_budget():
    assert schedule(10, 30) == [(10, 1), (5, 1), (3, 2), (2, 4)]
    for n_arms in range(2, 40):
        least = sum(size for size, _ in schedule(n_arms, 0))
        for budget in range(least, n_arms * 7):
            assert all(plays >= 1 for _, plays in schedule(n_arms, budget))
            assert sum(size * plays for size, plays in schedule(n_arms, budget)) <= budget


def test_sequential_halving_finds_the_best_of_ten_arms_with_thirty_pulls():
    arms = environment("bernoulli", means=[0.0] * 9 + [1.0])

    assert simulate_final_rows(arms, agent("sequential_halving"), horizon=30)["answer"].tolist()[:2] == [9, 9]

    with pytest.raises(UnsupportedProblem, match="needs at least 20 samples for 10 arms, got 19"):
        simulate(arms, agent("sequential_halving"), horizon=19)


def test_sequential_halving_respects_budget_and_error_bound():
    """Karnin et al. (2013), Theorem 4.1: for these arms H2 is 50."""
    budget = 2000
    rows = simulate_final_rows(
        environment("bernoulli", means=[0.9, 0.7, 0.5, 0.3]), agent("sequential_halving"), horizon=budget
    )
    bound = 3 * 2 * math.exp(-budget / (8 * 50 * 2))

    assert bound < 0.6, "vacuous"
    assert rows["wrong"].mean() <= bound
    assert (rows["samples"] == 2 * (budget // 2)).all()


@pytest.mark.parametrize("delta", [0.0, 1.0, 5.0])
@every_agent
def test_delta_outside_the_unit_interval_is_rejected(name, delta):
    with pytest.raises(BadParameter, match=r"delta must lie in \(0, 1\)"):
        simulate(environment("bernoulli", means=[0.2, 0.9]), agent(name, delta=delta), horizon=10)


def test_recommendation_outside_the_arms_is_rejected(monkeypatch):
    from bandits.agents import LUCB

    monkeypatch.setattr(LUCB, "answer", lambda self: np.full(self.recommended.size, 2))

    with pytest.raises(PlayError, match=r"answer is arm 2, expected -1\.\.1"):
        simulate(environment("bernoulli", means=[0.2, 0.9]), agent("lucb"), horizon=10)


@pytest.mark.slow
def test_early_queries_do_not_change_the_sequential_halving_recommendation():
    def answer(seed, asked):
        policy = Policy(agent("sequential_halving", budget=40), environment("bernoulli", means=[0.5] * 4), seed=seed)
        for reward in np.random.default_rng(seed).integers(0, 2, 80):
            policy.update(policy.act().t, float(reward))
            if asked:
                policy.answer()
        return policy.answer()

    for seed in range(30):
        assert answer(seed, asked=True) == answer(seed, asked=False)


def test_stopping_agent_has_no_regret_ratio_or_regret_comparison():
    env = environment("bernoulli", means=[0.2, 0.9])
    log = simulate(env, [agent("sequential_halving"), agent("ucb1")], horizon=100, replications=5)

    assert dict(zip(log.summary()["agent"], np.isnan(log.summary()["ratio"]), strict=True)) == {
        "sequential_halving": True,
        "ucb1": False,
    }

    with pytest.raises(NotLogged, match="--column samples"):
        log.compare()


@pytest.mark.slow
@pytest.mark.parametrize("arrivals", [{"missing": 0.3}, {"delay": "exponential:5"}, {"batch_every": 24}])
@pytest.mark.parametrize("name", ["sequential_halving", "successive_elimination"])
def test_best_arm_is_identified_under_delayed_or_missing_rewards(name, arrivals):
    env = environment("bernoulli", means=[0.9] + 7 * [0.1], **arrivals)

    answers = simulate(env, agent(name), horizon=1000, replications=50).answers().iloc[0]

    assert answers["undecided"] == 0
    assert answers["wrong"] == 0


def test_sequential_halving_does_not_favour_arms_with_pending_rewards():
    env = environment("gaussian", means=[-1.0] + 15 * [-3.0], sd=0.5, delay=40)

    assert simulate(env, agent("sequential_halving"), horizon=200).answers()["wrong"].iloc[0] == 0


@pytest.mark.slow
@pytest.mark.parametrize("name", ["track_and_stop", "top_two_thompson"])
def test_losing_half_of_the_rewards_doubles_the_samples(name):
    means = [0.9, 0.5] + 6 * [0.1]
    options = {"horizon": 2000, "replications": 100}
    whole, half = (
        simulate_final_rows(environment("bernoulli", means=means, missing=share), agent(name), **options)
        for share in (0, 0.5)
    )

    assert half["samples"].mean() == pytest.approx(2 * whole["samples"].mean(), rel=0.25)


@pytest.mark.parametrize("shuffle", [False, True])
def test_any_of_several_best_arms_is_a_right_answer(shuffle):
    env = environment("bernoulli", means=[0.2, 0.9, 0.9])

    log = simulate(env, agent("sequential_halving"), horizon=500, replications=50, shuffle_arms=shuffle)

    assert log.answers()["wrong"].tolist() == [0.0]


@pytest.mark.parametrize(
    "env",
    [
        environment("gaussian_side_observations", means=[0.2, 0.9, 0.9], sigma=0.1, graph="standard"),
        environment("linear", features=[[0.0, 1.0], [1.0, 0.0], [1.0, 0.0]], parameter=[0.9, 0.2], sd=0.1),
        environment("misspecified_linear", features=[[-1.0], [1.0], [1.0]], epsilon=0.0, sd=0.1),
    ],
    ids=lambda env: env.name,
)
def test_any_tied_best_arm_is_right_with_features_or_side_observations(env):
    log = simulate(env, agent("sequential_halving"), horizon=100, replications=50)

    assert log.answers()["wrong"].tolist() == [0.0]


def test_regret_is_compared_among_agents_that_play_to_the_end():
    """An agent that stops after a few rounds loses nothing more."""
    agents = [agent("uniform"), agent("thompson_beta"), agent("track_and_stop")]
    log = simulate(environment("bernoulli", means=[0.9, 0.1]), agents, horizon=500, replications=20)

    assert log.compare()[["agent", "other"]].values.tolist() == [["thompson_beta", "uniform"]]
    assert log.best()["agent"].tolist() == ["uniform", "thompson_beta"]


@pytest.mark.parametrize("name", ["lucb", "sequential_halving", "track_and_stop"])
def test_policy_reports_the_leader_before_stopping(name):
    policy = Policy(agent(name), Problem(n_arms=3, reward_range=(0.0, 1.0)), horizon=300)

    for _ in range(9):
        t, arm = policy.act()
        policy.update(t, reward=arm == 2)

    assert policy.answer() is None
    assert policy.leading() == 2


def test_epsilon_best_identification_has_no_lower_bound():
    agents = [agent("lucb"), agent("lucb", epsilon=0.1)]

    answers = simulate(environment("bernoulli", means=[0.5, 0.499]), agents, horizon=10, replications=2).answers()

    assert list(answers["fewest"].isna()) == [False, True]
