"""Agents that track the lower bound's allocation, against reference implementations."""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from functools import cache, cached_property, partial
from unittest.mock import Mock, patch

import numpy as np
import pytest
from plain_forms import import_plain_form

from bandits import Problem, Streams, agent, environment, simulate, solve_allocation
from bandits.errors import BadParameter
from bandits.experiments import WORKED_INSTANCES as INSTANCES
from bandits.simulation.delays.agent import DelayedAgent
from bandits.simulation.delays.schedule import Arrivals
from bandits.theory.information_lp import lower_bound

INF = math.inf

# --- reference implementations; those of `lp_tracking` and `atsidakou` are the plain forms in docs/algorithms


@dataclass
class State:
    """The statistics of one replication before a round. Every linear program is solved from scratch."""

    sigma: np.ndarray  # indexed by [played, seen]
    priority: np.ndarray  # breaks ties between arms
    pulls: np.ndarray
    mean: np.ndarray
    n_explored: int

    def __post_init__(self):
        self.arms = range(self.mean.size)
        self.precision = self.sigma**-2.0
        self.information = self.pulls @ self.precision
        self.leader = int(self.mean.argmax())
        self.rivals = [j for j in self.arms if j != self.leader]
        self.gap = self.mean.max() - self.mean
        self.gap_variance = 1 / self.information + 1 / self.information[self.leader]
        self.log_likelihood_ratio = self.gap**2 / (2 * self.gap_variance)

    @cached_property
    def allocation(self):
        return lower_bound(self.mean, self.sigma, kind="graves_lai").allocation

    def argmin(self, values, among=None):
        return min(among or self.arms, key=lambda i: (values[i], -self.priority[i]))

    def find_best_observer(self, arm):
        return self.argmin(self.sigma[:, arm])

    def find_less_known(self, rival):
        return rival if self.information[rival] < self.information[self.leader] else self.leader


# Each rule returns the name of the step that decides, and the arm.


def explore(state, counts, forcing_level, targets):
    if counts.min() < forcing_level:
        return "force", state.find_best_observer(state.argmin(counts))

    candidates = [i for i in state.rivals if state.pulls[i] < targets[i] - 1e-11]
    if state.precision[state.leader].any():
        candidates.append(state.leader)
    if candidates:
        return "track", state.argmin([(state.pulls[i], i != state.leader) for i in state.arms], candidates)

    closest_rival = state.argmin(state.log_likelihood_ratio, state.rivals)
    return "track", state.find_best_observer(state.find_less_known(closest_rival))


def choose_by_wgs(state, t, alpha=2.01, a=0.5, b=0.5):
    level = 4 * alpha * math.log(t)
    gap = np.maximum(state.gap, state.gap[state.rivals].min())
    if (state.information / level >= 2 / gap**2).all():
        return "exploit", state.leader

    counts = state.information / state.precision.max(axis=0)
    forcing_level = a * (state.n_explored + 1) ** b / len(state.arms)
    return explore(state, counts, forcing_level, state.allocation * level)


def build_plain_form(name, sigma, priority, parameters):
    """Return the class of docs/algorithms for one replication, with the built-in agent's order of ties."""
    plain = import_plain_form(name).Agent(
        Problem(n_arms=len(sigma)), len(sigma), sigma, np.random.default_rng(0), **parameters
    )
    plain.arms = np.argsort(-priority)
    return plain


def choose_by_plain_form(name, state, t, **parameters):
    plain = build_plain_form(name, state.sigma, state.priority, parameters)
    plain.pulls = state.pulls
    plain.information = state.information
    plain.weighted_sum = state.mean * state.information
    plain.n_explored = state.n_explored

    solvers = {"lower_bound": Mock(wraps=lower_bound), "solve_allocation": Mock(wraps=solve_allocation)}
    with patch.multiple(import_plain_form(name), create=True, **solvers):
        arm = plain.select_arm(t)
    if plain.n_explored == state.n_explored:
        return "exploit", arm
    return "track" if any(solver.called for solver in solvers.values()) else "force", arm


def choose_by_ossb(state, t, epsilon=0.01, gamma=0.0):
    if (state.pulls >= (1 + gamma) * state.allocation * math.log(t)).all():
        return "exploit", state.leader
    if state.pulls.min() <= epsilon * (state.n_explored + 1):
        return "force", state.argmin(state.pulls)

    progress = {i: state.pulls[i] / state.allocation[i] for i in state.rivals if state.allocation[i] > 0}
    return "track", state.argmin(progress, progress.keys())


def choose_by_lp_thompson(state, t, sampled):
    leader = state.leader
    if sampled == leader:
        return "exploit", leader

    doubtful = sampled
    if not state.precision[leader, leader] and state.information[leader] < state.information[sampled]:
        doubtful = leader

    precision = state.precision[:, doubtful]
    if precision[leader]:
        is_faint = precision[leader] < precision.max() / 50
        evidence_of_all_rounds = t * precision[leader] * state.gap[doubtful] ** 2 / 2
        if is_faint and evidence_of_all_rounds < math.log(t):
            return "faint edge", sampled
        return "free edge", sampled if state.allocation[sampled] > 0 else leader

    progress = {i: state.pulls[i] / state.allocation[i] for i in state.arms if state.allocation[i] > 0 and precision[i]}
    observer = state.argmin(progress, progress.keys())
    regret_paid = state.pulls[observer] * state.gap[observer]
    if not precision[doubtful] and regret_paid > t * math.sqrt(state.gap_variance[sampled]):
        return "costly observer", leader
    return "track", observer


RULES = {
    "lp_tracking": partial(choose_by_plain_form, "lp_tracking"),
    "wgs": choose_by_wgs,
    "atsidakou": partial(choose_by_plain_form, "atsidakou"),
    "ossb": choose_by_ossb,
}

# --- single decisions in random states

# Any arm may lead. Arms 0 to 2 have edges of very different noise, arm 3 has no self-loop, and arm 4 observes nothing.
SIGMA = np.array(
    [
        [0.7, 1.3, 3.9, INF, 9.0],
        [5.5, 0.4, INF, 1.1, 2.3],
        [INF, 2.6, 0.6, 7.0, INF],
        [1.7, INF, 4.4, INF, 2.1],
        [INF, INF, INF, INF, INF],
    ]
)
N_STATES = 300


@cache
def draw_states():
    rng = np.random.default_rng(0)
    states = []
    for priority in Streams(5, N_STATES).ties.uniforms(0, 5).T:
        pulls = np.ceil(rng.lognormal(rng.uniform(0, 4), 0.8, 5))
        mean = rng.normal([0, 0, 0, -0.7, -0.7]) * rng.lognormal(0, 0.7)
        states.append(State(SIGMA, priority, pulls, mean, n_explored=int(rng.lognormal(2.5, 2))))
    return states


def build_in_states(spec, states):
    """Return an agent with one of the states in each replication."""
    player = spec.build(Problem(n_arms=5, observation_sd=SIGMA), Streams(5, len(states)))
    player.mean.T[:] = [state.mean for state in states]
    player.information.T[:] = [state.information for state in states]
    player.width[:] = player.information**-0.5
    player.pulls = np.column_stack([state.pulls for state in states]).astype(np.int64)
    player.explored = np.array([state.n_explored for state in states])
    return player


@pytest.mark.parametrize(
    "spec",
    [
        *map(agent, RULES),
        agent("lp_tracking", a=0.3, b=0.9, c=1.7),
        agent("wgs", alpha=0.15, a=0.4, b=0.8),
        agent("atsidakou", alpha=0.2, gamma=0.9),
        agent("ossb", epsilon=0.17, gamma=0.6),
    ],
    ids=lambda spec: spec.label,
)
def test_decisions_in_random_states_match_the_reference(spec):
    player = build_in_states(spec, draw_states())

    for t in (6, 200):
        steps, arms = zip(*(RULES[spec.name](state, t, **spec.given) for state in draw_states()), strict=True)

        assert tuple(player.act(t)) == arms
        assert player._exploring.tolist() == [step != "exploit" for step in steps]
        assert set(steps) == {"exploit", "force", "track"}


def test_lp_thompson_decisions_in_random_states_match_the_reference():
    player = build_in_states(agent("lp_thompson"), draw_states())
    sampler = build_in_states(agent("pooled_thompson"), draw_states())
    steps = set()

    for t in (*range(6, 30), 100, 300, 1000, 3000):
        for state, arm, sampled in zip(draw_states(), player.act(t), sampler.act(t), strict=True):
            step, expected = choose_by_lp_thompson(state, t, sampled)
            steps.add(step)
            assert arm == expected, f"round {t}, {step}"

    assert steps == {"exploit", "faint edge", "free edge", "costly observer", "track"}


def keep_allocation(player, allocation):
    """Let an agent with ``growth`` take this allocation for a recent solution."""
    player.allocation.T[:] = allocation
    player.solved_leader[:] = player.mean.argmax(axis=0)
    player.solved_information[:] = player.information


def test_leader_without_edges_yields_to_an_observer_of_the_closest_pair_once_targets_are_met():
    states = [replace(state, mean=np.append(state.mean[:4], state.mean.max() + 0.3)) for state in draw_states()]
    player = build_in_states(agent("wgs", alpha=1e6, a=1e-6, growth=0.3), states)
    keep_allocation(player, 0.0)

    expected = [explore(state, state.information, forcing_level=0, targets=np.zeros(5))[1] for state in states]

    assert player.act(6).tolist() == expected


def test_lp_thompson_reads_only_the_proportions_of_the_allocation():
    exact = build_in_states(agent("lp_thompson"), draw_states())
    scaled = build_in_states(agent("lp_thompson", growth=0.3), draw_states())
    keep_allocation(scaled, [1e-6 * state.allocation for state in draw_states()])

    for t in range(6, 12):
        assert np.array_equal(scaled.act(t), exact.act(t))


def test_always_solve_gives_an_allocation_to_every_replication():
    player = build_in_states(agent("lp_tracking", always_solve=True), draw_states())

    player.act(6)

    np.testing.assert_allclose(player.allocation.T, [state.allocation for state in draw_states()], rtol=1e-5)


def test_default_epsilon_of_ossb_shrinks_with_many_arms():
    player = agent("ossb").build(Problem(n_arms=80, noise_sd=np.ones(80)), Streams(0, 2))

    assert player.epsilon == 1 / (2 * 80)


# --- whole runs


def trace_decisions(instance, rounds, player, *bystanders):
    """Play four replications. After the opening, yield the round, the replication, the state and the arm played."""
    env = INSTANCES[instance].build(Streams(5, 4))
    precision = env.sigma**-2.0
    priorities = Streams(5, 4).ties.uniforms(0, len(precision)).T
    pulls, weighted_sums = np.zeros((2, *priorities.shape))

    for t in range(1, rounds + 1):
        action = player.act(t).copy()
        feedback = env.step(t, action)
        for lane, arm in enumerate(action):
            information = pulls[lane] @ precision
            if information.all():
                mean = weighted_sums[lane] / information
                yield t, lane, State(env.sigma, priorities[lane], pulls[lane], mean, n_explored=0), arm
            else:
                assert precision[arm, information == 0].any(), "each play of the opening shows a new arm"
            pulls[lane, arm] += 1
            weighted_sums[lane] += precision[arm] * feedback.observations[:, lane]

        for learner in (player, *bystanders):
            learner.update(t, action, feedback)


def build_for_instance(spec, instance):
    return spec.build(INSTANCES[instance].build(Streams(5, 4)).problem, Streams(5, 4))


LONG_RUNS = {"E1": 100, "E5": 150, "E6": 60, "E10": 100, "E11": 40, "E7c": 100}  # rounds of each instance


@pytest.mark.parametrize(
    ("instance", "rounds"), [("E10", 15), *(pytest.param(*run, marks=pytest.mark.slow) for run in LONG_RUNS.items())]
)
@pytest.mark.parametrize(
    "spec",
    [*map(agent, RULES), agent("lp_tracking", c=3.0), agent("atsidakou", alpha=0.1, gamma=0.95)],
    ids=lambda spec: spec.label,
)
def test_actions_match_the_reference(spec, instance, rounds):
    player = build_for_instance(spec, instance)
    n_explored = [0] * 4

    for t, lane, state, arm in trace_decisions(instance, rounds, player):
        state.n_explored = n_explored[lane]
        step, expected = RULES[spec.name](state, t, **spec.given)
        n_explored[lane] += step != "exploit"
        assert arm == expected, f"round {t}, {step}"

    assert player.explored.tolist() == n_explored


@pytest.mark.parametrize(
    "spec",
    [agent("lp_tracking", a=0.3, b=0.9, c=1.7), agent("atsidakou", alpha=0.2, gamma=0.9)],
    ids=lambda spec: spec.label,
)
def test_plain_form_plays_the_same_arms_from_its_own_observations(spec):
    """Every arm has several observers. An arm's only observer would come first in the built-in agent's opening."""
    sigma = np.array([[7, 4, INF, INF], [INF, 13, INF, 90], [INF, 26, 11, 70], [20, INF, 9, 12]])
    env = environment("gaussian_side_observations", means=[9, 3, 1, 5], sigma=sigma).build(Streams(5, 4))
    player = spec.build(env.problem, Streams(5, 4))
    priorities = Streams(5, 4).ties.uniforms(0, 4).T
    plain_forms = [build_plain_form(spec.name, sigma, priority, spec.given) for priority in priorities]

    for t in range(1, 61):
        action = player.act(t).copy()
        assert [plain.select_arm(t) for plain in plain_forms] == action.tolist(), f"round {t}"

        feedback = env.step(t, action)
        player.update(t, action, feedback)
        for plain, arm, samples in zip(plain_forms, action, feedback.observations.T, strict=True):
            plain.update(arm, {j: samples[j] for j in np.flatnonzero(sigma[arm] < INF)})

    assert [plain.n_explored for plain in plain_forms] == player.explored.tolist()


@pytest.mark.parametrize("name", ["lp_tracking", "wgs"])
def test_certify_marks_replications_with_a_certain_leader(name):
    player = agent(name).build(Problem(n_arms=2, noise_sd=np.ones(2)), Streams(0, 2))
    player.mean[0] = [1.0, 0.01]
    player.width[:] = 0.1
    certain = np.array([False, True])

    player.certify(budget=3.0, leader=np.zeros(2, dtype=np.int64), certain=certain)

    assert certain.tolist() == [True, False]


@pytest.mark.parametrize(("name", "instance", "rounds"), [("lp_tracking", "E2", 1000), ("ossb", "E3", 200)])
def test_exploration_round_counts_once_under_batched_feedback(name, instance, rounds):
    """The state of a round is restored when its reward arrives, in batches of twenty rounds."""
    env = INSTANCES[instance].build(Streams(5, 4))
    player = agent(name).build(env.problem, Streams(5, 4))
    explored = np.zeros(4)
    delayed = DelayedAgent(player, env.problem, Arrivals(batch_every=20), Streams(5, 4), rounds)
    (explores,) = player.remembers  # the name of an array that is 1 where the round explores

    for t in range(1, rounds + 1):
        action = delayed.act(t)
        explored += getattr(player, explores)
        delayed.update(t, action, env.step(t, action))

    assert 0 < explored.min() < rounds
    assert (player.explored == explored).all()


@pytest.mark.slow
@pytest.mark.parametrize("instance", ["E1", "E9", "E12"])
def test_always_solve_does_not_change_the_regret(instance):
    """Every optimum of these instances is unique, so it does not matter from which basis a program starts."""
    lazy, eager = (
        simulate(INSTANCES[instance], agent("lp_tracking", always_solve=flag), horizon=2000, replications=8)
        for flag in (False, True)
    )

    assert lazy.to_pandas()["regret"].equals(eager.to_pandas()["regret"])


@pytest.mark.slow
@pytest.mark.parametrize("instance", ["E1", "E3", "E5", "E10", "E11", "E7c", "E5d"])
def test_lp_thompson_matches_the_reference(instance):
    """Where pooled Thompson sampling picks another arm than the leader, the allocation chooses an observer."""
    player = build_for_instance(agent("lp_thompson"), instance)
    sampler = build_for_instance(agent("pooled_thompson"), instance)
    n_challenges = 0

    for t, lane, state, arm in trace_decisions(instance, 300, player, sampler):
        step, expected = choose_by_lp_thompson(state, t, sampler.act(t)[lane])
        n_challenges += step != "exploit"
        assert arm == expected, f"round {t}, {step}"

    assert n_challenges > 30


@pytest.mark.parametrize(("instance", "same_as"), [("E1", "pooled_thompson"), ("E2", "greedy")])
def test_lp_thompson_is_thompson_without_edges_and_greedy_with_all_edges(instance, same_as):
    logs = [
        simulate(INSTANCES[instance], agent(name), horizon=500, replications=40).to_pandas()["regret"]
        for name in ("lp_thompson", same_as)
    ]

    assert logs[0].equals(logs[1])


def test_warm_solver_rarely_restarts():
    """The solver counts each solution that fails its optimality certificate."""
    env = INSTANCES["E10"].build(Streams(1, 64))
    player = agent("lp_tracking").build(env.problem, Streams(1, 64))

    for t in range(1, 2001):
        action = player.act(t)
        player.update(t, action, env.step(t, action))

    solver = player.solver
    assert player.explored.sum() > 0.5 * solver.solves > 1000
    assert solver.restarts + solver.rescued < 1e-3 * solver.solves


@pytest.mark.slow
@pytest.mark.parametrize("name", ["lp_tracking", "lp_thompson", "atsidakou", "wgs", "ossb"])
def test_regret_of_an_lp_agent_scales_with_the_unit_of_the_rewards(name):
    regrets = []

    for unit in (1.0, 2.0**-20):
        means = unit * np.array([0.1, 0.55, 0.3, 0.75, 0.6, 0.2])
        cycle = environment("gaussian_side_observations", means=means, graph="cycle", sigma=unit)
        regrets.append(simulate(cycle, agent(name), horizon=600, replications=8).to_pandas().regret / unit)

    assert regrets[0].tolist() == regrets[1].tolist()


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
def test_invalid_parameter_is_rejected(name, parameters, message):
    with pytest.raises(BadParameter, match=message):
        agent(name, **parameters).build(Problem(n_arms=2, noise_sd=np.ones(2)), Streams(size=2))
