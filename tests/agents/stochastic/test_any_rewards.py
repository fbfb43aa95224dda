"""Agents for exponential families and nonparametric rewards; errors and warnings of other agents on such rewards."""

from __future__ import annotations

import math
import re
from dataclasses import replace

import numpy as np
import pytest
from scipy import optimize, stats

from bandits import Policy, Problem, Streams, agent, environment, index_policy, register_agent, simulate
from bandits.errors import BadParameter, UnsupportedProblem

pytestmark = pytest.mark.filterwarnings("error")  # also that of the scale, which other tests ignore

FAMILIES = {  # the family's parameter, the statistic of a reward, and the divergence between its means
    "gamma": (2.5, lambda x: x, lambda p, q: 2.5 * (p / q - 1 - math.log(p / q))),
    "poisson": (None, lambda x: x, lambda p, q: p * math.log(p / q) + q - p),
    "pareto": (0.5, lambda x: np.log(2 * x), lambda p, q: p / q - 1 - math.log(p / q)),
}
SEEN = [[1.0], [2.0, 7.0, 3.0], [1.0, 4.0] * 200]  # rewards of three arms


def compute_indices(name: str, family: str, t: int, size: int = 1) -> np.ndarray:
    player = agent(name).build(Problem(n_arms=3, family=family, family_parameter=FAMILIES[family][0]), Streams(1, size))
    for arm, rewards in enumerate(SEEN):
        for reward in rewards:
            player.learn_each(1, np.full(size, arm), np.full(size, reward))
    player.index(t, out := np.empty((3, size)))
    return out


@pytest.mark.parametrize("family", FAMILIES)
def test_kl_ucb_and_imed_use_the_divergence_of_the_family(family: str):
    _, statistic, kl = FAMILIES[family]
    arms = [(statistic(np.array(rewards)).mean(), len(rewards)) for rewards in SEEN]

    for t in (2, 20, 10**9):
        bounds = [optimize.brentq(lambda q, p=p, n=n, t=t: n * kl(p, q) - math.log(t), p, 1e12) for p, n in arms]
        assert compute_indices("kl_ucb", family, t)[:, 0] == pytest.approx(bounds, rel=1e-9)

    best = max(arms)[0]
    assert -compute_indices("imed", family, 9)[:, 0] == pytest.approx([n * kl(p, best) + math.log(n) for p, n in arms])


@pytest.mark.parametrize(
    ("family", "posterior"),
    [
        ("gamma", stats.invgamma(7.5, scale=30)),
        ("poisson", stats.gamma(12.5, scale=1 / 3)),
        ("pareto", stats.invgamma(3, scale=math.log(4 * 14 * 6))),
    ],
)
def test_thompson_sampling_draws_from_the_jeffreys_posterior(family: str, posterior):
    assert stats.kstest(compute_indices("thompson_jeffreys", family, 9, 4000)[1], posterior.cdf).pvalue > 1e-3


def list_duel_winners(rewards_by_arm, min_pulls, uniforms):
    """Return the arms of RB-SDA's next phase: the challengers that win against the leader, or else the leader."""
    leader = max(rewards_by_arm, key=lambda rewards: (len(rewards), sum(rewards)))
    winners = []
    for arm, challenger in enumerate(rewards_by_arm):
        n = len(challenger)
        start = int(uniforms[arm] * (len(leader) - n + 1))
        wins_duel = sum(challenger) >= sum(leader[start : start + n])
        if n < len(leader) and (wins_duel or n < min_pulls):
            winners.append(arm)
    return winners or [rewards_by_arm.index(leader)]


@pytest.mark.parametrize("forced", [False, True])
def test_rb_sda_matches_the_reference(forced: bool):
    """Rewards are often equal, and no sums of binary fractions: ties count as wins whatever the rounding."""
    streams = Streams(2)
    tenths = np.random.default_rng(0).choice([1, 1, 1, 7], size=(600, 3))
    player = agent("rb_sda", forced=forced).build(Problem(n_arms=3), streams)
    seen = [[], [], []]
    phase = 1
    waiting = [0, 1, 2]

    for t, row in enumerate(tenths, 1):
        arm = waiting.pop(0)
        assert player.act(t)[0] == arm
        player.learn_each(t, np.array([arm]), row[[arm]] / 10)
        seen[arm].append(row[arm])

        if not waiting:
            phase += 1
            min_pulls = math.sqrt(math.log(phase)) if forced else 0
            waiting = list_duel_winners(seen, min_pulls, streams.agent.uniforms(phase, 3)[:, 0])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "regret", "sd"), [("thompson_jeffreys", 832.8, 1065.1), ("imed", 779.9, 896.9), ("rb_sda", 848.4, 1533.3)]
)
def test_regret_on_exponential_arms_matches_table_11_of_baudry_et_al(name: str, regret: float, sd: float):
    arms = environment("arms", family="exponential", means=[11, 10])

    measured = simulate(arms, agent(name), horizon=20_000, replications=200, checkpoints=[20_000]).summary().regret[0]

    assert measured == pytest.approx(regret, abs=3 * sd * math.sqrt(1 / 5000 + 1 / 200))


PROBLEMS = [
    Problem(n_arms=2),
    Problem(n_arms=2, family="exponential"),
    Problem(n_arms=2, reward_range=(0.0, 1.0)),
    Problem(n_arms=2, reward_range=(-5.0, 5.0)),
    Problem(n_arms=2, noise_sd=np.ones(2)),
]


@pytest.mark.parametrize("problem", PROBLEMS)
def test_refusal_recommends_agents_that_play_without_a_warning(problem: Problem):
    recommended = set()
    for name in ("kl_ucb", "bayes_ucb", "thompson_beta", "thompson_gaussian", "thompson_jeffreys", "ucb_v", "exp3_ix"):
        try:
            agent(name).build(replace(problem, horizon=9), Streams())
        except UnsupportedProblem as refusal:
            recommended |= set(re.split(", | or ", str(refusal).rpartition("use ")[2]))

    assert recommended

    for name in recommended:
        agent(name).build(problem, Streams())


def test_assumed_reward_scale_gives_a_warning():
    register_agent("uses_the_scale")(index_policy(lambda mean, scale, pulls: mean + scale / pulls))
    unknown = Problem(n_arms=2, horizon=100)
    for name in ("ucb1", "ucb1_numpy", "delayed_ucb", "etc", "softmax", "uses_the_scale"):
        with pytest.warns(UserWarning, match="assumes that rewards have the scale 1, .* or use rb_sda"):
            agent(name).build(unknown, Streams())
    for given in (agent("ucb1", scale=10), agent("etc", m=5), agent("sw_ucb", scale=10)):
        given.build(unknown, Streams())


def test_simulation_warns_of_the_scale_once_and_not_in_every_batch():
    with pytest.warns(UserWarning, match="ucb1 on arms.*poisson.* assumes that rewards have the scale 1") as seen:
        simulate(environment("arms", family="poisson", means=[2, 1]), agent("ucb1"), horizon=5, replications=3000)

    assert len(seen) == 1


@pytest.mark.parametrize("name", ["imed", "thompson_jeffreys", "rb_sda"])
def test_saved_policy_keeps_the_family_and_the_statistics(name: str, tmp_path):
    def serve(policy: Policy, n: int) -> list[int]:
        arms = []
        for i in range(n):
            choice = policy.act()
            policy.update(choice.t, 2.0 + (i * 7 + choice.arm) % 5)
            arms.append(choice.arm)
        return arms

    policy = Policy(agent(name), Problem(n_arms=2, family="pareto", family_parameter=2.0))
    serve(policy, 100)
    policy.save(tmp_path / "policy")

    assert serve(Policy.load(tmp_path / "policy"), 50) == serve(policy, 50)

    with pytest.raises(BadParameter, match=r"reward must be a number in \[2, inf\]"):
        policy.update(policy.act().t, 1.0)
