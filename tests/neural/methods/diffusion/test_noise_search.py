"""FIND and its controls on black boxes with known answers: updates, budgets, and bad rewards."""

from __future__ import annotations

import math

import numpy as np
import pytest
import torch
from neural_models import F64, Drawn, tensor

from bandits.errors import BadParameter
from bandits.neural.methods.diffusion.noise_search.policies import METHODS, cross_entropy, fit_noise, policy_gradient
from bandits.neural.methods.diffusion.noise_search.rollouts import Rollouts

TARGET = torch.tensor([1.0, -1.0, 0.5])


def identity(z):
    return z


def reward_proximity(x):
    return -(x - TARGET).square().sum(1)


def make_fixed_rollouts(*values, reward):
    """Rollouts of one coordinate, whose first group of noise has these values."""
    return Rollouts(identity, reward, (1,), Drawn(tensor(values)[None, :, None]))


@pytest.mark.slow
@pytest.mark.parametrize("method", METHODS)
def test_policy_moves_to_the_noise_with_the_best_reward(method):
    learning_rate = 3 * METHODS[method].keywords["learning_rate"]

    policy = fit_noise(identity, reward_proximity, (3,), calls=500, method=method, learning_rate=learning_rate)

    assert policy.mean.tolist() == pytest.approx(TARGET.tolist(), abs=0.35)
    assert policy.stddev.max() < 0.8


@pytest.mark.slow
@pytest.mark.parametrize("method", ["find", "reinforce", "cross_entropy"])
def test_defaults_improve_high_dimensional_noise_and_keep_unit_scale(method):
    policy = fit_noise(identity, lambda x: x.mean((1, 2, 3)), (3, 32, 32), calls=600, method=method)

    assert policy.mean.sum() / math.sqrt(3072) > 3, "standard deviations of the reward"
    assert (policy.mean**2 + policy.variance).mean() < 1.15


@pytest.mark.parametrize(("clip", "epochs"), [(0.2, 4), (math.inf, 4), (math.inf, 1)])
def test_policy_gradient_follows_the_derivative_of_the_clipped_objective(clip, epochs):
    z = np.array([-1.5, -0.2, 0.4, 2.0])
    advantage = (z**3 - (z**3).mean()) / (z**3).std(ddof=1)
    theta = torch.zeros(2, dtype=F64)
    adam = torch.optim.Adam([theta], 0.1)

    for _ in range(epochs):
        mean, log_sd = theta.tolist()
        standardised = (z - mean) / math.exp(log_sd)
        ratio = np.exp((z**2 - standardised**2) / 2 - log_sd)
        clipped = np.where(advantage > 0, ratio > 1 + clip, ratio < 1 - clip)
        weight = np.where(clipped, 0, ratio * advantage)
        mean_gradient = np.mean(weight * standardised) / math.exp(log_sd)
        log_sd_gradient = np.mean(weight * (standardised**2 - 1))
        theta.grad = -tensor([mean_gradient, log_sd_gradient])
        adam.step()
    assert clipped.any() == (clip == 0.2)

    rollouts = make_fixed_rollouts(*z, reward=lambda x: x[:, 0] ** 3)
    policy = policy_gradient(rollouts, 4, learning_rate=0.1, group_size=4, epochs=epochs, clip=clip)

    assert [policy.mean.item(), policy.stddev.log().item()] == pytest.approx(theta.tolist(), rel=1e-9)


def test_cross_entropy_method_moves_towards_the_best_fifth():
    rollouts = make_fixed_rollouts(0, 1, 0, 0, -2, 0, 0, 3, 0, 0, reward=lambda x: x[:, 0])

    policy = cross_entropy(rollouts, 10, learning_rate=0.5, group_size=10)

    assert policy.mean.item() == pytest.approx((0 + 2) / 2)  # the two elite draws, 1 and 3, have mean 2
    assert policy.variance.item() == pytest.approx((1 + (1 + 9) / 2) / 2)  # and squares 1 and 9


@pytest.mark.parametrize("method", METHODS)
@pytest.mark.parametrize("calls", [2, 23])
def test_method_spends_the_exact_call_budget_in_balanced_groups(method, calls):
    sizes = []

    fit_noise(lambda z: sizes.append(len(z)) or z, reward_proximity, (3,), calls=calls, method=method, group_size=10)

    assert sizes == {2: [2], 23: [7, 8, 8]}[calls]


@pytest.mark.parametrize("method", ["find", "cross_entropy"])
def test_policy_is_invariant_to_reward_scale_reward_type_and_in_place_samplers(method):
    plain = fit_noise(identity, reward_proximity, (3,), calls=40, method=method)
    with torch.no_grad():
        transformed = fit_noise(
            lambda z: z.mul_(2).tolist(),
            lambda rows: 1e-12 * (5 + reward_proximity(torch.tensor(rows) / 2).double().numpy()),
            [3],
            calls=40,
            method=method,
        )

    assert torch.allclose(transformed.mean, plain.mean, atol=1e-5)

    reseeded = fit_noise(identity, reward_proximity, (3,), calls=40, method=method, seed=1)
    assert not torch.allclose(reseeded.mean, plain.mean)


@pytest.mark.parametrize("method", ["find", "cross_entropy"])
def test_constant_reward_leaves_the_noise_unchanged_and_warns(method):
    with pytest.warns(UserWarning, match="all 30 samples had the reward 0.1, so the noise is unchanged"):
        policy = fit_noise(identity, lambda x: [0.1] * len(x), (3,), calls=30, method=method)

    assert (policy.mean.tolist(), policy.stddev.tolist()) == ([0, 0, 0], [1, 1, 1])


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ([0, math.nan, 1, math.nan], "the reward is nan for 2 of 4 samples"),
        ([0, 1, -math.inf, 2], "the reward is -inf for 1 of 4 samples"),
        (torch.ones(4, 1), r"shape \(4, 1\) for 4 samples, expected \(4,\)"),
        (np.ones(3), r"shape \(3,\) for 4 samples"),
        (0.5, r"shape \(\) for 4 samples"),
        (None, "one number for each sample, got None"),
        (["good", "bad", "good", "bad"], "one number for each sample, got"),
        ([1.0, None, 2.0, 3.0], "one number for each sample, got"),
        ({"logits": torch.ones(4, 2)}, "one number for each sample, got"),
    ],
)
def test_bad_reward_is_refused_in_one_line(values, message):
    with pytest.raises(BadParameter, match=message) as caught:
        fit_noise(identity, lambda _: values, (3,), calls=4)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("shape", 3),
        ("shape", (3, 0)),
        ("calls", 1),
        ("method", "ppo"),
        ("learning_rate", 0),
        ("group_size", 1),
        ("seed", -1),
    ],
)
def test_invalid_parameter_is_rejected_by_name(name, value):
    with pytest.raises(BadParameter, match=name):
        fit_noise(identity, reward_proximity, **{"shape": (3,), "calls": 10, name: value})
