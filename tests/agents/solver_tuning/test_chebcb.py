"""ChebCB against a reference implementation and the reported ranking of baselines."""

from __future__ import annotations

import itertools
import math

import numpy as np
import pytest
from scipy.optimize import lsq_linear

from bandits import Context, Feedback, Problem, Streams, agent, environment, simulate
from bandits.agents import ChebCB
from bandits.agents.solver_tuning.chebcb import chebyshev
from bandits.errors import UnsupportedProblem

LOW = -0.15
HIGH = 0.65
K = 4


def make_problem(**changes):
    fields = {
        "n_arms": K,
        "reward_range": (-1000.0, -1.0),
        "context": Context(n_features=1, per_arm=False, feature_range=(LOW, HIGH)),
    }
    return Problem(**(fields | changes))


def test_chebyshev_features_match_known_values():
    out = np.empty((6, 1))

    chebyshev(np.array([0.1]), LOW, HIGH, out)

    assert out[:, 0] == pytest.approx([1, -0.375, -0.71875, 0.9140625, 0.03320312, -0.93896484], abs=5e-9)


def test_context_outside_the_interval_is_clipped():
    out = np.empty((6, 2))

    chebyshev(np.array([LOW - 50, HIGH + 50]), LOW, HIGH, out)

    assert out.T.tolist() == [[1, -1, 1, -1, 1, -1], [1] * 6]


@pytest.mark.parametrize("replications", [4, 5, 6])
def test_rewards_may_be_late_in_any_number_of_replications(replications):
    """Scratch arrays with an axis as long as the batch must not count as state of the replications."""
    late = environment("relaxation", delay="exponential:5")
    log = simulate(late, agent("chebcb"), horizon=20, replications=replications)

    assert log.to_pandas()["regret"].notna().all()


def compute_costs(context):
    """Return each arm's iteration count. The cheapest arm moves with the context."""
    return np.round(20 + 300 * (np.linspace(0, 1, K) - (context - LOW) / (HIGH - LOW)) ** 2)


class ReferenceChebCB:
    """The formulas of the agent's docstring, with m polynomials. NumPy and SciPy fit all of an arm's data anew."""

    def __init__(self, m, least, residual):
        self.m = m
        self.least = least
        self.residual = residual

        self.theta = np.zeros((K, m))
        self.eta = 0.0
        self.scale = None
        self.residuals = np.zeros(K)
        self.last_box_residual = 0.0  # of the last fit; 0 if that fit stayed inside the box
        self.n_box_fits = 0

        self.contexts = np.empty(0)
        self.arms = np.empty(0, int)
        self.costs = np.empty(0)
        self.predictions = np.empty(0)

    def compute_features(self, context):
        """Return the Chebyshev polynomials T_j(x) = cos(j arccos x)."""
        x = 2 * (context - LOW) / (HIGH - LOW) - 1
        return np.cos(np.arange(self.m) * math.acos(x))

    def compute_probabilities(self, context):
        """Weigh the inverse gaps, as SquareCB does. The cheapest arm gets the remaining probability."""
        predictions = self.theta @ self.compute_features(context)
        p = 1 / (K + self.eta * (predictions - predictions.min()))
        p[predictions.argmin()] += 1 - p.sum()
        return p

    def update(self, context, arm, cost):
        self.contexts = np.append(self.contexts, context)
        self.arms = np.append(self.arms, arm)
        self.costs = np.append(self.costs, cost)
        self.predictions = np.append(self.predictions, self.theta[arm] @ self.compute_features(context))

        largest = self.costs.max()
        least = 0 if self.least == "zero" else self.costs.min()
        slope = (largest - least) / (HIGH - LOW)
        normaliser = 2 + 4 * (HIGH - LOW) * slope / largest * (1 + math.log(self.m))
        scale = largest * normaliser
        box = np.append(1 / normaliser, 2 * (HIGH - LOW) * slope / (scale * np.arange(1, self.m)))

        outdated_arms = [arm] if scale == self.scale else np.unique(self.arms)
        self.scale = scale
        for outdated_arm in outdated_arms:
            self.fit(outdated_arm, box)

        t = len(self.costs)
        lebesgue_factor = math.pi + 2 / math.pi * math.log(2 * self.m + 1)
        alpha = lebesgue_factor / (2 * scale * (self.m + 1)) * (HIGH - LOW) * slope
        denominator = max(self.compute_regression_regret() + 2 * alpha**2 * t, 1e-12)
        self.eta = 2 * t * math.sqrt(K * t / denominator)

    def fit(self, arm, box):
        """Fit the arm by least squares, subject to ``|theta| <= box``."""
        phi = np.array([self.compute_features(context) for context in self.contexts[self.arms == arm]])
        targets = (self.costs[self.arms == arm] - 1) / self.scale

        theta = np.linalg.lstsq(phi, targets, rcond=1e-6)[0]
        leaves_box = (np.abs(theta) > box).any()
        if leaves_box:
            limit = box + 1e-300  # SciPy refuses an interval of length 0
            theta = lsq_linear(phi, targets, (-limit, limit), method="bvls", tol=1e-15).x
            self.n_box_fits += 1

        self.theta[arm] = theta
        self.residuals[arm] = ((phi @ theta - targets) ** 2).sum()
        self.last_box_residual = self.residuals[arm] if leaves_box else 0.0

    def compute_regression_regret(self):
        """Return the squared error of the online predictions, less the residual of the fits in hindsight."""
        if self.residual == "code":
            errors = self.predictions - self.costs / self.scale
            return (errors**2).sum() - self.last_box_residual
        errors = self.predictions - (self.costs - 1) / self.scale
        return (errors**2).sum() - self.residuals.sum()


@pytest.mark.parametrize(("features", "least"), [(6, "zero"), (6, "observed"), (5, "zero")])
@pytest.mark.parametrize("residual", ["code", "regression"])
def test_probabilities_and_parameters_match_the_reference(features, least, residual):
    """Arms are dictated, so that each has enough contexts for one solution before it is compared."""
    rng = np.random.default_rng(2)
    player = ChebCB(make_problem(), Streams(3, 2), features=features, least=least, residual=residual)
    reference = ReferenceChebCB(features, least, residual)

    for t in range(1, 161):
        context = rng.uniform(LOW, 0.45)
        player.act(t, np.full((1, 2), context))
        if t > 60:
            assert player.p[:, 0] == pytest.approx(reference.compute_probabilities(context), rel=1e-5, abs=1e-9)
            assert player.theta[:, :, 0] == pytest.approx(reference.theta, abs=1e-7)
            assert player.eta[0] == pytest.approx(reference.eta, rel=1e-6)

        arm = t % K
        cost = compute_costs(context)[arm] + rng.integers(0, 30)
        reference.update(context, arm, cost)
        reward = np.full(2, -float(cost))
        player.update(t, np.full(2, arm), Feedback(reward, np.zeros(2)))

    assert 20 < reference.n_box_fits < 155  # both kinds of fit occur
    assert (player.theta[..., 0] == player.theta[..., 1]).all()


def test_first_round_is_uniform():
    player = ChebCB(make_problem(), Streams(0, 2))

    player.act(1, np.full((1, 2), 0.3))

    assert (player.p == 1 / K).all()


@pytest.mark.slow
@pytest.mark.parametrize(("variance", "best"), [("high", 1.8), ("low", 1.6)])
def test_costs_are_ordered_as_reported(variance, best):
    """Optimum < ChebCB < best fixed omega < Tsallis-INF, each by 2 standard errors of the paired difference."""
    env_spec = environment("relaxation", variance=variance, omegas=[1.0, 1.2, 1.4, 1.5, 1.6, 1.7, 1.8, 1.9])
    specs = [
        agent("instance_optimal"),
        agent("chebcb"),
        agent("fixed_omega", omega=best),
        agent("tsallis_inf_binned", bins=1),
    ]
    costs = [
        -simulate(env_spec, spec, horizon=700, replications=4, checkpoints=1).to_pandas()["reward"].to_numpy()
        for spec in specs
    ]

    for lower, higher in itertools.pairwise(costs):
        difference = higher - lower
        assert difference.mean() > 2 * difference.std(ddof=1) / 2


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"context": None}, "needs a context"),
        ({"context": Context(n_features=2, per_arm=False, feature_range=(0.0, 1.0))}, "scalar context"),
        ({"context": Context(n_features=1, per_arm=False)}, "known interval"),
        ({"reward_range": None}, "needs rewards in a known interval"),
    ],
)
def test_unsupported_problem_is_rejected(changes, message):
    with pytest.raises(UnsupportedProblem, match=message):
        ChebCB(make_problem(**changes), Streams(0, 2))


def test_zero_features_are_rejected():
    with pytest.raises(ValueError, match="features must lie in"):
        ChebCB(make_problem(), Streams(0, 2), features=0)
