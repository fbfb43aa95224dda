"""Agents that explore as the lower bound says: against their rules on recorded plays, and reference simulations."""

from __future__ import annotations

import math
from functools import cache

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from bandits import Problem, Streams, agent, environment, simulate
from bandits.errors import BadParameter
from bandits.experiments import WORKED_INSTANCES as INSTANCES
from bandits.simulation.delays.agent import DelayedAgent
from bandits.simulation.delays.schedule import Arrivals
from bandits.theory.information_lp import lower_bound

INF = math.inf

# --- a play recorded, and the rules applied anew to the whole record


class Record:
    """What one replication has seen, and the rules written the obvious way, each program solved from the start."""

    def __init__(self, sigma: np.ndarray, priority: np.ndarray) -> None:
        self.priority = priority  # of the arms, for ties
        self.sigma, self.precision = sigma, sigma**-2.0
        self.n_arms = len(sigma)
        self.pulls = [0] * self.n_arms
        self.information, self.weighted = np.zeros(self.n_arms), np.zeros(self.n_arms)  # sums over what was seen
        self.explored = 0

    def absorb(self, action: int, values: np.ndarray) -> None:
        self.pulls[action] += 1
        self.information += self.precision[action]
        self.weighted += self.precision[action] * values

    def estimate(self) -> tuple[np.ndarray, np.ndarray]:
        return self.weighted / self.information, self.information

    def best_observer(self, j: int) -> int:
        return max(range(self.n_arms), key=lambda i: (self.precision[i, j], self.priority[i]))

    def least(self, arms, value) -> int:
        return min(arms, key=lambda i: (value(i), -self.priority[i]))

    def track(self, budget: float, certain: bool, a: float = 0.5, b: float = 0.5, margin=0.0, least=0.0) -> int:
        mean, information = self.estimate()
        leader, arms = int(np.argmax(mean)), range(self.n_arms)
        if certain:
            return leader
        self.explored += 1
        looks = information / self.precision.max(axis=0)
        if looks.min() < a * self.explored**b / self.n_arms:
            return self.best_observer(self.least(arms, looks.item))
        wanted = np.maximum(lower_bound(mean, self.sigma, kind="graves_lai").allocation, least) * (budget + margin)
        short = [i for i in arms if i != leader and wanted[i] > 1e-12 * budget and self.pulls[i] < wanted[i]]
        candidates = [leader, *short] if self.precision[leader].any() else short
        if candidates:
            return self.least(candidates, lambda i: (self.pulls[i], i != leader))
        rival = min((j for j in arms if j != leader), key=lambda j: evidence(mean, information, leader, j))
        return self.best_observer(rival if information[rival] < information[leader] else leader)

    def lp_tracking(self, t: int, c: float) -> int:
        mean, information = self.estimate()
        leader = int(np.argmax(mean))
        budget = math.log(t) + c * math.log(max(math.log(t), 1.0))
        failed = [j for j in range(self.n_arms) if j != leader and evidence(mean, information, leader, j) < budget]
        least = np.zeros(self.n_arms)
        for j in failed:
            arm = j if information[j] < information[leader] else leader
            observer = self.best_observer(arm)
            best = self.precision[observer, arm]
            if 0 < self.precision[leader, arm] < best / budget**2:
                least[observer] = max(least[observer], 2 / best / (mean[leader] - mean[j]) ** 2)
        return self.track(budget, not failed, margin=t**-0.5, least=least)

    def wgs(self, t: int) -> int:
        mean, information = self.estimate()
        leader, budget = int(np.argmax(mean)), 4 * 2.01 * math.log(t)
        gaps = np.delete(mean[leader] - mean, leader)
        enough = np.delete(information, leader) / budget >= 2 / gaps**2
        return self.track(budget, bool(enough.all() and information[leader] / budget >= 2 / gaps.min() ** 2))

    def atsidakou(self, t: int, alpha: float, gamma: float) -> int:
        mean, information = self.estimate()
        leader, budget = int(np.argmax(mean)), 4 * alpha * math.log(t)
        gaps = mean[leader] - mean
        gaps[leader] = np.delete(gaps, leader).min()
        if (np.array(self.pulls) / budget @ self.precision >= 2 / gaps**2).all():
            return leader
        self.explored += 1
        if information.min() < self.explored**gamma / (2 * self.sigma.min(axis=0).max() ** 2 * self.n_arms):
            return self.best_observer(self.least(range(self.n_arms), information.item))
        short = np.flatnonzero(self.pulls < budget * lower_bound(mean, self.sigma).allocation).tolist()
        return self.least(short + [leader] * bool(self.precision[leader].any()), lambda i: (self.pulls[i], i != leader))

    def ossb(self, t: int) -> int:
        mean, _ = self.estimate()
        wanted = lower_bound(mean, self.sigma, kind="graves_lai").allocation
        leader, arms = int(np.argmax(mean)), range(self.n_arms)
        if all(self.pulls[i] >= wanted[i] * math.log(t) for i in arms if i != leader):
            return leader
        self.explored += 1
        fewest = self.least(arms, lambda i: self.pulls[i])
        if self.pulls[fewest] <= 0.01 * self.explored:
            return fewest
        return self.least((i for i in arms if wanted[i] > 0 and i != leader), lambda i: self.pulls[i] / wanted[i])


def new_records(sigma: np.ndarray) -> list[Record]:
    return [Record(sigma, priority) for priority in Streams(5, 4).ties.uniforms(0, len(sigma)).T]


def evidence(mean: np.ndarray, information: np.ndarray, i: int, j: int) -> float:
    """Log-likelihood ratio of the best explanation where arm j is at least as good as arm i."""
    return (mean[i] - mean[j]) ** 2 / 2 * information[i] * information[j] / (information[i] + information[j])


RULES = {
    "lp_tracking": (agent("lp_tracking"), lambda record, t: record.lp_tracking(t, 0.0)),
    "lp_tracking c=3": (agent("lp_tracking", c=3.0), lambda record, t: record.lp_tracking(t, 3.0)),
    "wgs": (agent("wgs"), lambda record, t: record.wgs(t)),
    "ossb": (agent("ossb"), lambda record, t: record.ossb(t)),
    "atsidakou": (agent("atsidakou"), lambda record, t: record.atsidakou(t, 4.01, 0.5)),
    "atsidakou, all steps": (
        agent("atsidakou", alpha=0.1, gamma=0.95),
        lambda record, t: record.atsidakou(t, 0.1, 0.95),
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("instance", "rounds"), [("E1", 100), ("E5", 150), ("E6", 60), ("E10", 100), ("E11", 40), ("E7c", 100)]
)
@pytest.mark.parametrize("rule", RULES)
def test_it_plays_what_the_rule_says_of_the_whole_record(rule, instance, rounds):
    """Fewer rounds where a program takes ten times as long, since the best arm does not see itself."""
    spec, decide = RULES[rule]
    env = INSTANCES[instance].build(Streams(5, 4))
    player, sigma = spec.build(env.problem, Streams(5, 4)), env.problem.observation_sd
    records = new_records(sigma)
    for t in range(1, rounds + 1):
        action = player.act(t).copy()
        feedback = env.step(t, action)
        for lane, record in enumerate(records):
            unseen = np.flatnonzero(record.information == 0)
            due = action[lane] if unseen.size else decide(record, t)
            assert not unseen.size or record.precision[due, unseen].any()
            assert action[lane] == due, f"round {t}"
            record.absorb(due, feedback.observations[:, lane])
        player.update(t, action, feedback)
    assert [record.explored for record in records] == player.explored.tolist()


@pytest.mark.parametrize("name", ["lp_tracking", "wgs"])
def test_certify_writes_in_which_replications_the_leader_is_certain(name):
    player = agent(name).build(Problem(n_arms=2, noise_sd=np.ones(2)), Streams(0, 2))
    player.mean[0], player.width[:] = [1.0, 0.01], 0.1
    certain = np.array([False, True])
    player.certify(budget=3.0, leader=np.zeros(2, dtype=np.int64), certain=certain)
    assert certain.tolist() == [True, False]


@pytest.mark.parametrize(("name", "instance", "rounds"), [("lp_tracking", "E2", 1000), ("ossb", "E3", 200)])
def test_a_round_of_exploration_counts_once_when_its_reward_is_late(name, instance, rounds):
    """All that a round was is known again when its reward arrives, twenty rounds together."""
    env = INSTANCES[instance].build(Streams(5, 4))
    player, explored = agent(name).build(env.problem, Streams(5, 4)), np.zeros(4)
    late = DelayedAgent(player, env.problem, Arrivals(batch_every=20), Streams(5, 4), rounds)
    (explores,) = player.remembers  # the name of an array that is 1 where the round explores
    for t in range(1, rounds + 1):
        action = late.act(t)
        explored += getattr(player, explores)
        late.update(t, action, env.step(t, action))
    assert 0 < explored.min() < rounds
    assert (player.explored == explored).all()


@pytest.mark.slow
@pytest.mark.parametrize("instance", ["E1", "E9", "E12"])
def test_solving_in_every_round_plays_the_same(instance):
    """Every optimum of these instances is unique, so it does not matter from which basis a program starts."""
    lazy, eager = (
        simulate(INSTANCES[instance], agent("lp_tracking", always_solve=flag), horizon=2000, replications=8)
        for flag in (False, True)
    )
    assert lazy.to_pandas()["regret"].equals(eager.to_pandas()["regret"])


@pytest.mark.slow
@pytest.mark.parametrize("instance", ["E1", "E3", "E5", "E10", "E11", "E7c", "E5d"])
def test_lp_thompson_resolves_the_doubt_that_a_sample_raises(instance):
    """The samples are pooled Thompson's; what is played in their place follows from the whole record."""
    env = INSTANCES[instance].build(Streams(5, 4))
    player, sampler = (agent(name).build(env.problem, Streams(5, 4)) for name in ("lp_thompson", "pooled_thompson"))
    sigma = env.problem.observation_sd
    sees, records, asked = np.isfinite(sigma), new_records(sigma), 0
    for t in range(1, 301):
        action, sampled = player.act(t).copy(), sampler.act(t)
        feedback = env.step(t, action)
        for lane, record in enumerate(records):
            due = int(sampled[lane])
            if record.information.all():
                mean, information = record.estimate()
                leader = int(np.argmax(mean))
                doubt = leader if not sees[leader, leader] and information[leader] < information[due] else due
                if due != leader:
                    asked += 1
                    plays = lower_bound(mean, sigma, kind="graves_lai").allocation
                    if sees[leader, doubt]:
                        due = due if plays[due] > 0 else leader
                    else:
                        observers = [i for i in range(record.n_arms) if plays[i] > 0 and sees[i, doubt]]
                        due = record.least(observers, {i: record.pulls[i] / plays[i] for i in observers}.get)
                        spread = math.sqrt(1 / information[leader] + 1 / information[sampled[lane]])
                        if not sees[doubt, doubt] and record.pulls[due] * (mean[leader] - mean[due]) > t * spread:
                            due = leader
            assert action[lane] == due, f"round {t}"
            record.absorb(due, feedback.observations[:, lane])
        player.update(t, action, feedback)
        sampler.update(t, action, feedback)
    assert asked > 30


@pytest.mark.parametrize(("instance", "same_as"), [("E1", "pooled_thompson"), ("E2", "greedy")])
def test_lp_thompson_at_the_two_ends(instance, same_as):
    """Where arms see only themselves it is Thompson sampling, under full feedback greedy: the same bits."""
    logs = [
        simulate(INSTANCES[instance], agent(name), horizon=500, replications=40).to_pandas()["regret"]
        for name in ("lp_thompson", same_as)
    ]
    assert logs[0].equals(logs[1])


# Of E12, which is played on to T = 3e4 for a test below: reference mean and standard error at 1e4.
HEADLINE = {"lp_tracking": (975, 30), "pooled_thompson": (934, 27), "pooled_ucb": (1288, 19)}
LONG = {("E5", "lp_tracking"): 100_000} | {("E12", name): 30_000 for name in HEADLINE}
REPLICATIONS = {"E10": 200, "E12": 40}


@cache
def played(instance: str, name: str) -> pd.DataFrame:
    """The log of an agent with its pulls, which tests share: each plays an instance once, as long as any of them asks.

    To T = 1e4, if nothing else is said, in 80 replications.
    """
    horizon = LONG.get((instance, name), 10_000)
    return simulate(
        INSTANCES[instance],
        agent(name),
        horizon=horizon,
        replications=REPLICATIONS.get(instance, 80),
        checkpoints=sorted({100, 1000, 10_000, horizon}),
        extras=["pulls"],
    ).to_pandas()


def at(log: pd.DataFrame, t: int) -> np.ndarray:
    return log[log.t == t]["regret"].to_numpy()


def mean_and_error(values: np.ndarray) -> tuple[float, float]:
    return float(values.mean()), float(stats.sem(values))


@pytest.mark.slow
@pytest.mark.parametrize("instance", ["E5", "E10", "E12"])
def test_lp_thompson_is_at_most_a_tenth_above_the_better_of_its_parents(instance):
    """At T = 1e3 and 1e4, with two standard errors to spare; all instances up to 1e5 are an experiment."""
    for t in (1000, 10_000):
        ours, *parents = (at(played(instance, name), t) for name in ("lp_thompson", "lp_tracking", "pooled_thompson"))
        mean, error = mean_and_error(ours - 1.1 * min(parents, key=np.mean))
        assert mean < 2 * error


# --- reference simulations: mean and standard error at T = 1e5
# A run of 1e5 rounds takes seconds, so each rule is played that long where it has most to do.

REFERENCE = {"E2": (6.99, 0.53), "E5": (203.1, 2.9)}  # of lp_tracking
REFERENCE_ALONE = {  # no other test plays these
    ("lp_tracking", "E10"): (102.5, 1.8),
    ("lp_tracking c=3", "E3"): (113.6, 1.7),
    ("ossb", "E3"): (91.9, 3.4),
    ("ossb", "E10"): (278, 22),
    ("wgs", "E10"): (659, 6),
}
# Of lp_tracking at T = 1e4, 1e3 and 1e2; the table gives no errors, so the sample's own stand in for them.
EARLIER = {
    "E1": (189.8, 133.0, 26.5),
    "E4": (191.3, 126.5, 20.8),
    "E5": (181.3, 135.2, 33.4),
    "E9": (110.4, 105.4, 36.3),
    "E10": (94.9, 83.0, 19.7),
}


@pytest.mark.parametrize("instance", REFERENCE)
def test_lp_tracking_has_the_reference_regret(instance):
    """Under full feedback (E2) it no longer grows after round 1000, so that a shorter run will do."""
    reference, its_error = REFERENCE[instance]
    log = played(instance, "lp_tracking")
    mean, error = mean_and_error(at(log, log.t.max()))
    assert abs(mean - reference) < 4 * math.hypot(error, its_error)


@pytest.mark.slow
@pytest.mark.parametrize("instance", EARLIER)
def test_lp_tracking_has_the_reference_regret_on_the_way(instance):
    for t, reference in zip((10_000, 1000, 100), EARLIER[instance], strict=True):
        mean, error = mean_and_error(at(played(instance, "lp_tracking"), t))
        assert abs(mean - reference) < 4 * math.hypot(error, error), f"round {t}"


@pytest.mark.slow
@pytest.mark.parametrize(("rule", "instance"), REFERENCE_ALONE)
def test_every_rule_has_the_reference_regret(rule, instance):
    reference, its_error = REFERENCE_ALONE[rule, instance]
    log = simulate(INSTANCES[instance], RULES[rule][0], horizon=100_000, replications=30, checkpoints=1).to_pandas()
    mean, error = mean_and_error(log["regret"].to_numpy())
    assert abs(mean - reference) < 4 * math.hypot(error, its_error)


def test_lp_tracking_grows_like_the_bound():
    """Ratio in [0.9, 1.6] at T = 1e5, and over the last decade at most 1.3 times the bound's growth."""
    log, bound = played("E5", "lp_tracking"), INSTANCES["E5"].build(Streams(0, 2)).bound().constants[0]
    late = at(log, 100_000)
    assert 0.9 <= late.mean() / (bound * math.log(100_000)) <= 1.6
    growth, error = mean_and_error(late - at(log, 10_000))
    assert growth <= 1.3 * bound * math.log(10) + 4 * error


def test_lp_tracking_plays_as_often_as_the_bound_says():
    """Within 25 % and the error of the mean where more than 50 plays are due at T = 1e5."""
    log, env = played("E5", "lp_tracking"), INSTANCES["E5"].build(Streams(0, 2))
    due = lower_bound(env.means, env.sigma).allocation * math.log(100_000)
    pulls = np.stack(log[log.t == 100_000]["pulls"])
    checked = due > 50
    assert checked.sum() >= 2
    assert (abs(pulls.mean(axis=0) - due) <= 0.25 * due + 2 * stats.sem(pulls))[checked].all()


def test_a_worthless_side_observation_does_not_keep_lp_thompson_from_looking():
    """The worse arm shows the better one through 30 times the noise; that one must be tried all the same."""
    dim = environment("gaussian_side_observations", means=[0.0, 0.5], sigma=[[1.0, 30.0], [30.0, 1.0]])
    regret = simulate(dim, agent("lp_thompson"), horizon=3000, replications=200, checkpoints=1).to_pandas()["regret"]
    assert regret.mean() < 40


def test_under_full_feedback_lp_tracking_stops_paying():
    log = played("E2", "lp_tracking")
    assert (at(log, 10_000) == at(log, 1000)).all()


@pytest.mark.slow
def test_a_best_arm_that_does_not_see_itself_costs_the_exact_constant():
    """E7b: C ln T is 122.8 at T = 1e4 and the linear program's value half of that, which nobody attains."""
    log = simulate(INSTANCES["E7b"], agent("lp_tracking"), horizon=10_000, replications=50, checkpoints=[1000, 10_000])
    for t, reference, its_error in ((1000, 93.1, 3.3), (10_000, 122.7, 3.8)):
        mean, error = mean_and_error(at(log.to_pandas(), t))
        assert abs(mean - reference) < 4 * math.hypot(error, its_error)
    env = INSTANCES["E7b"].build(Streams(0, 2))
    assert mean - 4 * error > 1.5 * lower_bound(env.means, env.sigma).value * math.log(10_000)


def test_tracking_the_program_wins_where_one_arm_shows_all():
    """E12, the headline: level with Thompson sampling at T = 1e4, and far below it soon after."""
    late, growth = {}, {}
    for name, (mean, its_error) in HEADLINE.items():
        early, late[name] = (at(played("E12", name), t) for t in (10_000, 30_000))
        growth[name] = (late[name] - early).mean()
        assert abs(early.mean() - mean) < 4 * math.hypot(stats.sem(early), its_error)
    for better, worse in (("lp_tracking", "pooled_thompson"), ("pooled_thompson", "pooled_ucb")):
        gain, error = mean_and_error(late[worse] - late[better])  # paired: they see the same noise
        assert gain > 3 * error
    assert growth["lp_tracking"] < 0.2 * growth["pooled_thompson"]


# --- bad parameters


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("lp_tracking", {"c": -1.0}, "c must be at least 0"),
        ("lp_tracking", {"a": 0.6}, "a must lie in"),
        ("lp_tracking", {"b": 1.0}, "b must lie in"),
        ("lp_tracking", {"gap_floor": 0.0}, "gap_floor must lie in"),
        ("wgs", {"alpha": 0.0}, "alpha must be positive"),
        ("wgs", {"a": 0.0}, "a must lie in"),
        ("ossb", {"epsilon": 0.5}, "epsilon must lie in"),
        ("ossb", {"gamma": INF}, "gamma must be .*at least 0"),
        ("lp_thompson", {"gap_floor": 1.0}, "gap_floor must lie in"),
    ],
)
def test_a_wrong_parameter_is_refused(name, parameters, message):
    with pytest.raises(BadParameter, match=message):
        agent(name, **parameters).build(Problem(n_arms=2, noise_sd=np.ones(2)), Streams(size=2))


def test_programs_are_counted_and_seldom_solved_afresh():
    """Nothing is silently wrong: what failed its certificate is counted, and on this instance it is next to nothing."""
    world = INSTANCES["E10"].build(Streams(1, 64))
    player = agent("lp_tracking").build(world.problem, Streams(1, 64))
    for t in range(1, 2001):
        action = player.act(t)
        player.update(t, action, world.step(t, action))
    solver = player.solver
    assert player.explored.sum() > 0.5 * solver.solves > 1000
    assert solver.restarts + solver.rescued < 1e-3 * solver.solves


def test_faint_edges_do_not_stall_lp_tracking():
    """Version 2 took the edges for free information, and kept a wrong leader in about one run of fifteen."""
    faint = environment("gaussian_side_observations", means=[1.0, 0.5, 0.5], sigma=np.where(np.eye(3), 1.0, 1000.0))
    regret = simulate(faint, agent("lp_tracking"), horizon=3000, replications=128, checkpoints=1).to_pandas().regret
    assert regret.max() < 400


@pytest.mark.parametrize("name", ["lp_tracking", "lp_thompson", "atsidakou", "wgs", "ossb"])
def test_the_regret_of_an_lp_agent_scales_with_the_unit_of_the_rewards(name):
    regrets = []
    for unit in (1.0, 2.0**-20):
        means = unit * np.array([0.1, 0.55, 0.3, 0.75, 0.6, 0.2])
        cycle = environment("gaussian_side_observations", means=means, graph="cycle", sigma=unit)
        regrets.append(simulate(cycle, agent(name), horizon=600, replications=8).to_pandas().regret / unit)
    assert regrets[0].tolist() == regrets[1].tolist()
