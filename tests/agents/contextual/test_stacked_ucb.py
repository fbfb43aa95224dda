"""`stacked_ucb`: non-linear rewards, invariances, bounded memory and serving."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest
from scipy.special import expit

from bandits import Context, Feedback, Policy, Problem, Streams, agent, environment
from bandits.agents import SelfTuningUCB
from bandits.agents.contextual._stacked import experts as _experts
from bandits.agents.contextual._stacked.sparse_process import add_deviations
from bandits.errors import UnsupportedProblem


def play(name: str, contexts: np.ndarray, rewards: np.ndarray, first: int = 0, seen: np.ndarray | None = None):
    """The agent and its arms (T, B), for contexts (T, d, B) or (T, d, K, B), and the rewards of all arms (T, K, B)."""
    _, n_arms, size = rewards.shape
    problem = Problem(n_arms=n_arms, context=Context(n_features=contexts.shape[1], per_arm=contexts.ndim == 4))
    player = agent(name).build(problem, Streams(1, size, first))
    seen = np.ones((len(rewards), size), np.bool_) if seen is None else seen
    arms = []
    for t, (x, reward, arrived) in enumerate(zip(contexts, rewards, seen, strict=True), start=1):
        arms.append(player.act(t, np.ascontiguousarray(x)).copy())
        player.update_some(t, arms[-1], Feedback(reward[arms[-1], np.arange(size)], np.zeros(size)), arrived)
    return player, np.array(arms)


def draw_xor_data(rounds: int, per_arm: bool = False, size: int = 2):
    """Two arms, whose rewards no linear model predicts; the third feature is noise."""
    x = np.random.default_rng(0).uniform(-1, 1, size=(rounds, 3, *[2] * per_arm, size))
    odd = x[:, 0] * x[:, 1] < 0
    return x, 1.0 * (odd if per_arm else np.stack([odd, ~odd], axis=1))


def compute_mean_regret(rewards: np.ndarray, arms: np.ndarray) -> float:
    return (rewards.max(axis=1) - np.take_along_axis(rewards, arms[:, None], axis=1)[:, 0]).mean()


@pytest.mark.parametrize("per_arm", [False, True])
def test_stacked_ucb_learns_xor_and_linucb_does_not(per_arm):
    x, rewards = draw_xor_data(400, per_arm)

    player, arms = play("stacked_ucb", x, rewards)
    _, linear = play("linucb_auto", x, rewards)

    assert compute_mean_regret(rewards[200:], arms[200:]) < 0.25 * compute_mean_regret(rewards[200:], linear[200:])
    assert (player.log_odds > 10).all()
    assert (player.stack[0] < 0.1).all()


@pytest.mark.parametrize("per_arm", [False, True])
def test_actions_follow_linucb_auto_on_linear_rewards(per_arm):
    random = np.random.default_rng(0)
    x = random.normal(size=(300, 4, *[3] * per_arm, 2))
    theta = random.normal(size=(4, 3))
    means = np.einsum("tikb,i->tkb", x, theta[:, 0]) if per_arm else np.einsum("tib,ik->tkb", x, theta)
    rewards = means + 0.3 * random.normal(size=means.shape)

    assert (play("stacked_ucb", x, rewards)[1] == play("linucb_auto", x, rewards)[1]).mean() > 0.95


def predict_by_experts(experts, x):
    """Return the three non-linear experts' means (3, K) at the features x (d,), and the process's deviations (K,)."""
    means = np.empty((3, 2))
    deviations = np.zeros(2)
    _experts.predict(_experts.Lane(*experts.fields()), x[None].copy(), means)
    add_deviations(experts.process.fields(), 1.0, deviations)
    return means, deviations


def test_actions_estimates_and_log_odds_follow_from_the_experts():
    contexts, rewards = draw_xor_data(170)
    rewards = 3 * rewards + 2
    player, _ = play("stacked_ucb", contexts[:20], rewards[:20])  # up to the first fit
    log_odds = -4.0

    for t, (x, reward) in enumerate(zip(contexts[20:], rewards[20:], strict=True), start=21):
        action = player.act(t, x).copy()

        nonlinear_means, deviations = predict_by_experts(player.experts[0], x[:, 0])
        means = np.vstack([SelfTuningUCB.estimate_rewards(player, x)[:, 0], player.first[0] + nonlinear_means])
        linear_widths = player.radius[0] * np.sqrt(player.leverages()[:, 0])
        w = expit(log_odds) * player.stack[:, 0] + (1 - expit(log_odds)) * np.array([1, 0, 0, 0])
        scores = w @ means + w[0] * linear_widths + (1 - w[0]) * deviations
        assert player._scores[:, 0].argmax() == scores.argmax()
        assert player.estimate_rewards(x)[:, 0] == pytest.approx(w @ means)

        errors = means[:, action[0]] - reward[action[0], 0]
        stack_error = player.stack[:, 0] @ errors
        player.update(t, action, Feedback(reward[action, [0, 1]], np.zeros(2)))

        linear_mse = player.products[0, 0, 0]
        stack_mse = player.stack[:, 0] @ player.products[..., 0] @ player.stack[:, 0]
        log_odds = np.clip(log_odds + (errors[0] ** 2 - stack_error**2) / (linear_mse + stack_mse), -4, 20)
        assert player.log_odds[0] == pytest.approx(log_odds)
        assert player.experts[0].error[t - 1] == pytest.approx(abs(stack_error))

    assert player.scored[0] == 150
    assert log_odds > 19


def test_experts_are_refitted_after_half_as_many_new_rows_or_a_doubled_range(monkeypatch):
    fitted_at = set()
    fit = _experts.Experts.fit

    def record_fit(experts, count, *arguments):
        fitted_at.add(count)
        fit(experts, count, *arguments)

    monkeypatch.setattr(_experts.Experts, "fit", record_fit)
    x, rewards = draw_xor_data(80)
    rewards[47] = 1.9  # the range was 1
    rewards[49] = 2.1

    play("stacked_ucb", x, rewards)

    assert fitted_at == {20, 30, 45, 50, 75}


def test_play_is_the_same_in_any_units_of_each_feature_and_of_rewards():
    x, rewards = draw_xor_data(150)

    player, arms = play("stacked_ucb", x, rewards)

    assert (player.log_odds > 0).all()
    factor = np.array([[1e6], [1e-4], [3.0]])
    shift = np.array([[5e7], [0.0], [-40.0]])
    for scale, level in [(1e-30, 0.0), (1e30, -7e30)]:
        assert np.array_equal(arms, play("stacked_ucb", factor * x + shift, scale * rewards + level)[1])


def test_replication_has_the_same_bits_in_any_batch_while_rewards_go_missing():
    x, rewards = draw_xor_data(150, size=3)
    seen = np.random.default_rng(1).random((150, 3)) < 0.7

    whole, arms = play("stacked_ucb", x, rewards, seen=seen)
    part, same = play("stacked_ucb", x[..., 1:], np.where(seen[:, None], rewards, 9.0)[..., 1:], 1, seen[:, 1:])

    assert np.array_equal(arms[:, 1:], same)
    assert np.array_equal(whole.products[..., 1:], part.products)
    assert whole.scales.count.tolist() == seen.sum(axis=0).tolist()


def test_memory_keeps_the_latest_rows_and_refits_regularly(monkeypatch):
    monkeypatch.setattr(_experts, "MEMORY", 40)
    x, rewards = draw_xor_data(200)
    rewards[120:] = 0.1  # the last fits see nothing but equal rewards

    player, _ = play("stacked_ucb", x, rewards)

    experts = player.experts[0]
    assert np.array_equal(experts.x, x[160:, :, 0])
    assert 200 < experts.next_fit <= 220

    means = np.empty((3, 2))
    _experts.predict(_experts.Lane(*experts.fields()), np.zeros((1, 3)), means)
    assert means[0] + player.first[0] == pytest.approx([0.1, 0.1])


def test_jump_in_the_rewards_does_not_inflate_the_deviations():
    x, rewards = draw_xor_data(250)

    player, _ = play("stacked_ucb", x[:, :2], rewards)

    assert [experts.process.signal for experts in player.experts] == [0.5, 0.5]


@pytest.fixture(scope="module")
def shop():
    """Customers, whose plan depends on age and region together."""
    random = np.random.default_rng(2)
    table = pd.DataFrame({"age": random.integers(18, 80, 200), "region": random.choice(["north", "south"], 200)})
    table["plan"] = np.where((table["age"] < 49) == (table["region"] == "north"), "basic", "family")
    return table


def test_table_becomes_a_saved_policy_that_serves_raw_rows(shop, tmp_path):
    env_spec = environment("classification", data=shop, label="plan")
    policy = Policy(agent("stacked_ucb"), env_spec)
    policy.play(env_spec, 130)
    waiting = policy.act({"age": 33, "region": "south"})
    policy.save(tmp_path / "policy.npz")
    loaded = Policy.load(tmp_path / "policy.npz")

    right = (shop["plan"] == "family").to_numpy()
    choices = []
    for each in (policy, loaded):
        each.update(waiting.t, 1.0)
        t, arms = each.act_many(shop[:100])
        each.update_many(t[::-1], (arms == right[:100])[::-1])  # late, and past the next fit
        choices.append(np.concatenate([arms, each.act_many(shop[100:]).arm]))

    assert np.array_equal(*choices)
    assert np.array_equal(policy._agent.products, loaded._agent.products)
    assert (choices[0] == right).mean() > 0.9


def test_propensities_are_exact_and_leave_out_absent_arms(monkeypatch):
    policy = Policy(agent("stacked_ucb"), Problem(n_arms=4, context=Context(n_features=3, per_arm=False)))
    x, rewards = draw_xor_data(100)
    arms = np.arange(100) % 2  # the other two lack rewards
    policy.learn(x[..., 0], arms, rewards[np.arange(100), arms, 0])
    request = [0.7, 0.7, 0.0]

    assert policy.exact
    assert policy.probabilities(request).tolist() == [0.0, 0.5, 0.25, 0.25]
    assert policy.probabilities(request, absent=[2]).tolist() == [0.0, 0.75, 0.0, 0.25]
    assert policy.probabilities(request, absent=[1, 2, 3]).tolist() == [1.0, 0.0, 0.0, 0.0]
    assert {policy.act(request, absent=[1, 2]).arm for _ in range(10)} <= {0, 3}

    monkeypatch.delattr(type(policy._agent), "drawn_from")
    assert policy.probabilities(request, draws=300) == pytest.approx([0.0, 0.5, 0.25, 0.25], abs=0.09)


def test_policy_that_has_learnt_rejects_more_arms():
    policy = Policy(agent("stacked_ucb"), Problem(n_arms=2, context=Context(n_features=1, per_arm=False)))
    policy.learn([[0.5]], [0], [1.0])

    with pytest.raises(UnsupportedProblem, match=r"cannot add arms.*Train a new policy"):
        policy.with_arms(3)


def test_epsilon_is_a_floor_for_the_propensities_of_available_arms():
    policy = Policy(agent("stacked_ucb", epsilon=0.3), Problem(n_arms=4, context=Context(n_features=2, per_arm=False)))
    requests = np.tile([1.0, 0.0], (400, 1))
    policy.learn(requests[:40], np.arange(40) % 4, np.arange(40) % 4 == 2)

    assert policy.probabilities(requests[0], absent=[0]) == pytest.approx([0.0, 0.1, 0.8, 0.1])

    arms = policy.act_many(requests, absent=[0]).arm
    assert np.bincount(arms) / 400 == pytest.approx([0.0, 0.1, 0.8, 0.1], abs=0.06)


def test_policy_has_the_experts_of_one_replication_and_copies_none_for_a_request(monkeypatch):
    policy = Policy(agent("stacked_ucb"), Problem(n_arms=2, context=Context(n_features=3, per_arm=False)))

    assert len(policy._agent.experts) == 1

    monkeypatch.setattr(policy, "_new_agent", None)
    assert policy.probabilities([0.0, 0.0, 0.0]).tolist() == [0.5, 0.5]
    assert policy.act([0.0, 0.0, 0.0], absent=[0]).arm == 1
