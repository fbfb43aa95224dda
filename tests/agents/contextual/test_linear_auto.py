"""Self-tuning linear agents: the regression, scale invariance, forced exploration and serving."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Context, Feedback, Policy, Problem, Streams, agent, environment, simulate
from bandits.numerics.kernels import HUGE

both_agents = pytest.mark.parametrize("name", ["linucb_auto", "lin_ts_auto"])


def make_problem(n_arms: int, d: int, per_arm: bool = False) -> Problem:
    return Problem(n_arms=n_arms, context=Context(n_features=d, per_arm=per_arm))


def play(name: str, contexts: np.ndarray, rewards: np.ndarray):
    """The agent and its arms (T, B), for contexts (T, d, B) or (T, d, K, B), and the rewards of all arms (T, K, B)."""
    _, n_arms, size = rewards.shape
    player = agent(name).build(make_problem(n_arms, contexts.shape[1], contexts.ndim == 4), Streams(1, size))
    arms = []
    for t, (x, reward) in enumerate(zip(contexts, rewards, strict=True), start=1):
        arms.append(player.act(t, x).copy())
        player.update(t, arms[-1], Feedback(reward[arms[-1], np.arange(size)], np.zeros(size)))
    return player, np.array(arms)


def draw_linear_data(rounds: int, d: int, per_arm: bool = False):
    """Three arms, two lanes; the last feature is a rare indicator."""
    random = np.random.default_rng(0)
    x = random.normal(size=(rounds, d, *[3] * per_arm, 2))
    x[:, -1] = x[:, -1] > 1.7
    theta = random.normal(size=(d, 3))
    means = np.einsum("tikb,i->tkb", x, theta[:, 0]) if per_arm else np.einsum("tib,ik->tkb", x, theta)
    return x, means + random.normal(size=means.shape)


@pytest.mark.slow
@both_agents
@pytest.mark.parametrize(("d", "per_arm"), [(4, False), (4, True), (33, False)])
def test_actions_are_invariant_to_feature_and_reward_units(name, d, per_arm):
    x, rewards = draw_linear_data(200, d, per_arm)
    shape = (d, *[1] * (x.ndim - 2))
    factor = np.resize([1e6, -1e-4, 3.0], d).reshape(shape)
    shift = np.resize([5e7, 0.0, -40.0], d).reshape(shape)
    _, arms = play(name, x, rewards)

    assert np.array_equal(arms, play(name, factor * x + shift, 1e-3 * rewards + 7.0)[1])
    assert np.mean(arms[100:] == rewards[100:].argmax(axis=1)) > 0.55  # chance is a third


class ReferenceLinUCBAuto:
    """The formulas of `linear_auto.py` and `_regression/standardised.py`, solved anew in every round.

    The first context must be all 0, the second all 1, and the first reward 0. Then the agent's u equals x.
    """

    def __init__(self, n_models, n_features):
        self.n_models = n_models
        self.d = n_features + 1
        self.u = np.empty((0, self.d))
        self.model = np.empty(0, int)
        self.reward = np.empty(0)
        self.centre = 0.0

    def count_pulls(self):
        return np.bincount(self.model, minlength=self.n_models)

    def fit(self, m, pooling=20.0):
        """Return theta, V^-1 and the least penalised sum of squares of model m. The prior is given as further rows."""
        weight = np.sqrt(pooling) * self.fade[m]
        rows = np.vstack([self.u[self.model == m], np.diag(np.sqrt(self.penalty)), weight * self.mean_context])
        targets = np.r_[self.reward[self.model == m], np.zeros(self.d), weight * self.centre]
        inverse = np.linalg.inv(rows.T @ rows)
        theta = inverse @ rows.T @ targets
        return theta, inverse, ((rows @ theta - targets) ** 2).sum()

    def estimate_centre(self):
        estimates = []
        weights = []
        for m in np.unique(self.model):
            theta, inverse, _ = self.fit(m, pooling=0.0)
            leverage = self.mean_context @ inverse @ self.mean_context
            estimates.append(self.mean_context @ theta)
            weights.append(1 / (1 + 20 * self.fade[m] ** 2 * leverage))
        return np.average(estimates, weights=weights)

    def update(self, x, arm, reward):
        self.u = np.vstack([self.u, np.append(x, 1.0)])
        self.model = np.append(self.model, arm % self.n_models)
        self.reward = np.append(self.reward, reward)

        n = len(self.reward)
        running_mean = self.u.cumsum(axis=0) / np.arange(1, n + 1)[:, None]
        deviations = (self.u[1:] - running_mean[:-1])[:, :-1]
        squares = (deviations**2).sum(axis=0)
        scale = squares / abs(deviations).sum(axis=0) if n > 1 else np.full(self.d - 1, 0.5)
        is_due = np.log2(n).is_integer() or np.ptp(self.reward) > 2 * self.span or (scale > 8 * self.scale).any()
        if not is_due:
            return

        if n > 1:
            self.centre = self.estimate_centre()
        ridge = 0.5 * max((squares / n / scale**2).sum(), 1.0)
        self.penalty = np.append(ridge * scale**2, 0.0)
        self.mean_context = running_mean[-1]
        self.fade = 1 / (1 + self.count_pulls() / 50) if self.n_models > 1 else [1.0]
        self.scale = scale
        self.span = np.ptp(self.reward)

    def predict(self, x, arm):
        """Return the arm's mean and leverage q."""
        u = np.append(x, 1.0)
        theta, inverse, _ = self.fit(arm % self.n_models)
        return u @ theta, u @ inverse @ u

    def compute_bound(self, x, arm):
        n = len(self.reward)
        mean, q = self.predict(x, arm)
        sigma_squared = sum(self.fit(m)[2] for m in range(self.n_models)) / n
        if self.n_models > 1:
            beta_squared = 1 / 4 + np.log(n + 1) / self.d
        else:
            beta_squared = 3 + np.log(n + 1) / self.d
            q *= 1 + np.log(max(q * n / self.d, 1)) / 2
        return mean + np.sqrt(sigma_squared * beta_squared * q)

    def lacks_rewards(self, x, arm):
        _, q = self.predict(x, arm)
        if self.n_models > 1:
            pulls = self.count_pulls()[arm]
            effective_count = np.clip(1.25 * self.d / q, 0.8 * pulls, 2 * pulls)
        else:
            effective_count = 2 * self.d / q
        return effective_count < np.sqrt((len(self.reward) + 1) / self.n_models)


@both_agents
@pytest.mark.parametrize(("per_arm", "disjoint"), [(False, True), (True, True), (True, False)])
def test_means_bounds_and_forced_arms_match_the_reference(name, per_arm, disjoint):
    """All lanes learn the same log, and differ only in the arm that is drawn for forced exploration."""
    size = 12
    random = np.random.default_rng(0)
    features = random.standard_t(3, size=(70, 3, 3 if per_arm else 1))  # (T, d, K or 1)
    features[0] = 0.0
    features[1] = 1.0
    features[55, 0] = 40.0  # renews the prior, as does the large reward below
    arms = random.choice(3, 70, p=[0.8, 0.13, 0.07])
    rewards = random.normal(arms)
    rewards[0] = 0.0
    rewards[40] = 9.0
    player = agent(name, disjoint=disjoint).build(make_problem(3, 3, per_arm), Streams(1, size))
    reference = ReferenceLinUCBAuto(3 if disjoint else 1, 3)
    n_forced = 0

    for t, (columns, arm, reward) in enumerate(zip(features, arms, rewards, strict=True), start=1):
        x = np.broadcast_to(columns, (3, 3)).T
        context = np.repeat((columns if per_arm else x[0])[..., None], size, axis=-1)
        player.act(t, context)

        if t > 2:
            means = [reference.predict(x[k], k)[0] for k in range(3)]
            assert player.estimate_rewards(context)[:, 0] == pytest.approx(means, abs=1e-5)

            is_drawn = np.arange(3)[:, None] == Streams(1, size).agent.integers(t, 3)
            is_forced = is_drawn & [[reference.lacks_rewards(x[k], k)] for k in range(3)]
            np.testing.assert_array_equal(player._scores == HUGE, is_forced)
            n_forced += is_forced.sum()

            if name == "linucb_auto":
                bounds = [[reference.compute_bound(x[k], k)] for k in range(3)]
                np.testing.assert_allclose(player._scores, np.where(is_forced, HUGE, bounds), atol=1e-5)

        player.update(t, np.full(size, arm), Feedback(np.full(size, reward), np.zeros(size)))
        reference.update(x[arm], arm, reward)

    assert n_forced > size


def test_scale_is_1_25_for_a_normal_feature_and_near_one_half_for_a_rare_indicator():
    player, _ = play("linucb_auto", *draw_linear_data(128, 3))

    normal, _, indicator = abs(player.scales.scale * player.scales.unit)[:, 0]
    assert normal == pytest.approx(1.25, abs=0.2)
    assert 0.5 < indicator < 0.7  # the standard deviation is 0.2


def test_thompson_scores_are_a_draw_with_half_the_radius():
    """The regression and radius are those of `linucb_auto`. With V = L L', a draw is theta + v L'^-1 z."""
    player, _ = play("lin_ts_auto", *draw_linear_data(128, 3))

    player.act(129, np.repeat([[0.3], [-2.0], [1.0]], 2, axis=1))
    normals = Streams(1, 2).agent.normals(129, 12)[:, 0].reshape(3, 4)
    expected = []
    for arm, z in enumerate(normals):
        gram = np.zeros((4, 4))
        gram[np.tril_indices(4)] = player.models.gram[arm, :, 0]
        gram += np.tril(gram, -1).T
        theta = np.linalg.solve(gram, player.models.moment[:, arm, 0])
        draw = theta + player.radius[0] / 2 * np.linalg.solve(np.linalg.cholesky(gram).T, z)
        expected.append(player._u[:, 0, 0] @ draw)

    assert player._scores[:, 0] == pytest.approx(expected)


@pytest.mark.slow
@both_agents
@pytest.mark.parametrize("rare", [1.0, -35.0])
def test_best_arm_is_found_under_rare_rewards_or_losses(name, rare):
    """Greedy play mostly stays with the arm that is lucky first."""
    random = np.random.default_rng(2)
    rates = np.array([0.01, 0.01, 0.05] if rare > 0 else [0.05, 0.05, 0.01])

    _, arms = play(name, random.normal(size=(4000, 2, 24)), rare * (random.random((4000, 3, 24)) < rates[:, None]))

    assert np.mean(np.mean(arms[3000:] == 2, axis=0) > 0.5) > 0.9


@both_agents
def test_one_model_for_arms_with_fixed_features_does_not_settle_on_a_wrong_arm(name):
    """Fixed features explore nothing by themselves. With beta^2 from 1/4, some runs keep a gap of over 0.25."""
    env_spec = environment("linear", n_arms=20, n_features=3, fixed=True)
    log = simulate(env_spec, agent(name), horizon=1500, replications=48, checkpoints=[1000, 1500])

    late_regret = log.to_pandas(at=1500)["regret"].to_numpy() - log.to_pandas(at=1000)["regret"].to_numpy()

    assert late_regret.max() / 500 < 0.25


@both_agents
def test_one_model_explores_every_direction_although_the_noise_is_small(name):
    """Widths in proportion to the residuals alone hide the directions that the first arms lack."""
    env_spec = environment("linear", n_arms=10, n_features=5, fixed=True, sd=0.01)
    log = simulate(env_spec, agent(name), horizon=1500, replications=128, seed=5, checkpoints=[1500])

    assert log.to_pandas(at=1500)["regret"].max() < 50


@both_agents
def test_clearly_bad_arm_gets_only_the_forced_plays(name):
    rewards = np.array([[0.0], [0.0], [1.0]]) + 0.01 * np.random.default_rng(3).normal(size=(800, 3, 4))

    _, arms = play(name, np.zeros((800, 1, 4)), rewards)

    # with d = 1, 1 / q is the arm's rewards plus the weight of the pooling: so it counts twice those that it has
    assert (arms == 0).sum(axis=0) == pytest.approx(np.sqrt(800 / 3) / 2, abs=1)


@both_agents
def test_dominant_arm_is_not_dropped_for_a_group_of_rows(name):
    """Arm 1 is right in 92 % of the rows, whatever their features. Version 1 often never shows it to the group."""
    random = np.random.default_rng(0)
    group = random.random((800, 1, 32)) < 0.3
    x = np.concatenate([random.normal(size=(800, 4, 32)), group ^ (random.random((800, 6, 32)) < 0.02)], axis=1)
    label = random.choice(4, p=[0.05, 0.92, 0.03, 0.0], size=(800, 1, 32))

    _, arms = play(name, x, 1.0 * (label == np.arange(4)[:, None]))

    assert np.mean(arms[400:] == 1, axis=0, where=group[400:, 0]).min() > 0.7


@pytest.mark.slow
@both_agents
def test_forced_exploration_finds_the_rim_of_the_wheel_bandit(name):
    """Version 1 does worse than uniform play in one run of eight."""
    env_spec = environment("wheel", delta=0.95)

    regret = simulate(env_spec, agent(name), horizon=2000, replications=64).to_pandas(at=2000)["regret"]

    assert (regret > 2000 * env_spec.build(Streams(0, 2)).uniform_regret).sum() <= 1


@both_agents
@pytest.mark.parametrize(("first", "second"), [(0.3, 0.1 + 0.2), (0.0, 1e-99), (0.0, 1e-200)])
def test_feature_with_a_tiny_first_change_is_learnt(name, first, second):
    x = np.random.default_rng(4).normal(size=(300, 1, 2))
    x[:70] = first
    x[5] = second
    rewards = np.concatenate([x, -x], axis=1)

    _, arms = play(name, x, rewards)

    assert np.mean(arms[80:120] == rewards[80:120].argmax(axis=1)) > 0.7  # before the count doubles again


@both_agents
def test_saved_policy_resumes_with_pending_rewards_and_accepts_a_new_arm(name, tmp_path):
    x, rewards = (values[..., 0] for values in draw_linear_data(300, 4))

    def serve(policy: Policy, start: int, end: int) -> list[int]:
        choices = [policy.act(x[i]) for i in range(start, end)]
        for t, arm in reversed(choices):
            policy.update(t, rewards[t - 1, arm])
        return [arm for _, arm in choices]

    policy = Policy(agent(name), make_problem(2, 4))

    assert set(serve(policy, 0, 50)) == {0, 1}  # without any reward, it does not send all requests to one arm

    t, _ = policy.act(x[50])
    policy.save(tmp_path / "policy.npz")
    loaded = Policy.load(tmp_path / "policy.npz")
    for each in (policy, loaded):
        each.update(t, 1.0)
    assert serve(policy, 51, 90) == serve(loaded, 51, 90)
    assert serve(policy, 90, 150) == serve(loaded, 90, 150)

    grown = policy.with_arms(3)
    arms = [serve(grown, i, i + 1)[0] for i in range(150, 300)]
    assert np.mean(arms[50:] == rewards[200:].argmax(axis=1)) > 0.6
    assert {grown.act(row, absent=[1]).arm for row in x[:30]} == {0, 2}
