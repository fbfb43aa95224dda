"""The information index: against its formula, and what it is recommended for."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest

from bandits import Policy, Streams, agent, environment, simulate
from bandits.experiments import WORKED_INSTANCES

INDEX = agent("information_index")
MEANS = [0.3, 0.7, 0.5, 0.8, 0.4, 0.6, 1.0, 0.2]


def gaussian(**parameters):
    return environment("gaussian_side_observations", **parameters)


def regret(world, player, horizon, replications):
    return simulate(world, player, horizon=horizon, replications=replications, checkpoints=1).to_pandas()["regret"]


def formula(seen: list[list[tuple[float, float]]], sigma: np.ndarray, fires: np.ndarray, t: int, bounded: bool, u=0.0):
    """The index of every arm, from all pairs (value, precision) of each, and its pending information u."""
    n = np.array([len(pairs) for pairs in seen])
    w = np.array([sum(p for _, p in pairs) for pairs in seen])
    m = np.array([sum(x * p for x, p in pairs) for pairs in seen]) / w
    squares = sum(p * (x - mean) ** 2 for pairs, mean in zip(seen, m, strict=True) for x, p in pairs)
    v = (2 + squares) / (2 + (n - 1).sum()) / w
    leader = m.argmax()
    if bounded:
        x = (n * (m + 2 * m[leader]) / 3 + 0.5) / (n + 1)
        v = np.minimum(1 / w, x * (1 - x) / n)
    inflated = v * (1 + 8 * np.array([sum(p * p for _, p in pairs) for pairs in seen]) / w**2)
    z = (m[leader] - m) / np.sqrt(inflated + inflated[leader])
    z = np.sqrt(np.maximum(z**2, (m[leader] - m) ** 2 / (v + v[leader]) - 10))
    height = np.exp(-(z**2) / 2) * (np.arange(m.size) != leader)
    doubt = 0.2 * height / np.sqrt(v + v[leader])
    doubt[leader] = doubt.sum()
    weight = 1.25 * t / max(1, (height / (4 + 4 * z)).sum())
    return m + weight * (fires * (w / (w + u) - w / (w + u + sigma**-2.0))) @ (v * doubt)


@pytest.mark.parametrize(
    "world",
    [
        WORKED_INSTANCES["E10"],
        WORKED_INSTANCES["E11"],
        gaussian(means=MEANS, graph="star", edge_probability=0.4),
        gaussian(means=MEANS, graphs=["star", "cycle"], noise_factor=2.0),
        environment("bernoulli_side_observations", means=[0.9, 0.97, 0.8, 0.95, 0.6], graph="cycle"),
        gaussian(means=MEANS, graph="standard", sigma=0.1),
    ],
    ids=["mixed noise", "blind", "random edges", "changing", "rates", "little noise"],
)
def test_it_plays_the_largest_index_of_the_formula_and_holds_the_arm(world):
    env = world.build(Streams(2, 2))
    problem, n_arms = env.problem, env.problem.n_arms
    player = INDEX.build(problem, Streams(2, 2))
    fires = np.where(np.eye(n_arms), 1.0, problem.edge_probability)
    seen, plays, held = [[] for _ in range(n_arms)], [], 0
    for t in range(1, 301):
        sigma = (problem.graph_at(t) if problem.graph_at else problem.feedback_graph).matrix()
        action = player.act(t)
        arm = int(action[0])
        if held:
            assert arm == plays[-1]
            held -= 1
        elif all(seen):
            index = formula(seen, sigma, fires, t, bounded=problem.reward_range is not None)
            assert index[arm] == pytest.approx(index.max(), rel=1e-9), f"round {t}"
            held = 0 if problem.graph_at else plays.count(arm) // 20
        plays.append(arm)
        feedback = env.step(t, action)
        for j, value in feedback.revealed(problem, action).of_replication(0).items():
            seen[j].append((value, sigma[arm, j] ** -2.0))
        player.update(t, action, feedback)
    assert len(set(plays[10:])) > 1


def test_on_a_large_graph_it_beats_thompson_sampling_and_does_not_depend_on_the_batch():
    """Here most choices come from the tournament tree."""
    world = gaussian(graph="barabasi_albert", n_arms=400, sigma=0.5)
    ours = regret(world, INDEX, 3000, 5)
    assert ours[:2].equals(regret(world, INDEX, 3000, 2))
    assert ours.mean() < 0.9 * regret(world, agent("pooled_thompson"), 3000, 5).mean()


def test_its_regret_follows_the_true_noise_and_not_the_stated_one():
    stated = [gaussian(means=MEANS, graph="cycle", sigma=sd, noise_factor=1 / sd) for sd in (0.25, 1.0, 2.0)]
    low, right, high = (regret(world, INDEX, 2000, 200).mean() for world in stated)
    assert [low, high] == pytest.approx([right, right], rel=0.2)


@pytest.mark.slow
def test_distrust_of_few_observations_makes_long_mistakes_rarer():
    """The worse arm is played in more than half of the rounds."""
    world = environment("gaussian", means=[0.5, 0.0])
    plain, ours = ((regret(world, agent("information_index", c=c), 400, 10_000) > 100).sum() for c in (0.0, 8.0))
    assert ours < 0.5 * plain


def test_it_learns_from_delayed_observations():
    world = gaussian(means=MEANS, graph="cycle")
    late = gaussian(means=MEANS, graph="cycle", delay=20)
    assert regret(late, INDEX, 2000, 40).mean() < 2.5 * regret(world, INDEX, 2000, 40).mean()


def test_plays_without_feedback_count_as_pending_information_that_halves_when_time_doubles():
    env = gaussian(means=MEANS, graph="cycle").build(Streams(2, 2))
    player = INDEX.build(env.problem, Streams(2, 2))
    sigma = env.problem.observation_sd
    seen = [[] for _ in MEANS]
    for t in range(1, 21):
        action = player.act(t)
        feedback = env.step(t, action)
        for j, value in feedback.revealed(env.problem, action).of_replication(0).items():
            seen[j].append((value, 1.0))
        player.update(t, action, feedback)
    assert not player.pending.any()
    pending = np.zeros(len(MEANS))
    for t in range(21, 80):
        pending *= 0.5 if t in (32, 64) else 1.0
        arm = player.act(t)[0]
        assert player.act(t)[0] == arm  # a second call in a round adds nothing
        assert player.pending[:, 0] == pytest.approx(pending)
        assert arm == formula(seen, sigma, 1.0, t, bounded=False, u=pending).argmax(), f"round {t}"
        pending += sigma[arm] ** -2.0


def test_late_feedback_takes_back_what_was_pending():
    env = gaussian(means=MEANS, graph="cycle").build(Streams(2, 2))
    player = INDEX.build(env.problem, Streams(2, 2))
    plays = [(t, player.act(t).copy()) for t in range(9, 16)]
    assert player.pending.sum() == 2 * 6 * 3  # lanes, plays before the last, arms that each shows
    for t, action in plays:
        player.update(15, action, env.step(t, action))
    assert not player.pending.any()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("world", "most"),
    [
        (gaussian(graph="cycle", n_arms=20, draw=4, batch_every=250), 0.5),
        (gaussian(graph="cycle", n_arms=20, draw=4, missing=0.9), 0.8),
        (gaussian(means=[1.0, *np.linspace(0.0, 0.6, 29)], graph="standard", sigma=0.1), 0.8),
        (environment("bernoulli_side_observations", means=np.linspace(0.01, 0.1, 12), graph="cycle"), 0.85),
    ],
    ids=["batches", "lost feedback", "little noise", "low rates"],
)
def test_it_has_less_regret_than_version_1_where_that_failed(world, most):
    assert regret(world, INDEX, 2000, 32).mean() < most * regret(world, replace(INDEX, version=1), 2000, 32).mean()


def test_a_saved_policy_goes_on_to_the_bit(tmp_path):
    world = gaussian(graph="barabasi_albert", n_arms=150)
    policy = Policy(INDEX, world)
    policy.play(world, 200)
    policy.save(tmp_path / "policy.npz")
    assert (Policy.load(tmp_path / "policy.npz").play(world, 200) == policy.play(world, 200)).all()


@pytest.mark.parametrize(("n_arms", "a", "c"), [(2, 1.25, 8.0), (4, 1.0, 4.0), (32, 0.5, 0.5)])
def test_light_exploration_lowers_a_and_c_with_the_number_of_arms(n_arms, a, c):
    arms = environment("gaussian_side_observations", graph="standard", n_arms=n_arms, draw=1)
    agents = [agent("information_index", exploration="light"), agent("information_index", a=a, c=c)]
    light, explicit = simulate(arms, agents, horizon=200, replications=4).summary()["regret"]
    assert light == explicit
