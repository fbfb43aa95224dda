"""The layer `warm_start`: agents learn logged rounds before their first choice."""

import warnings

import numpy as np
import pytest

from bandits import Experiment, Policy, Streams, agent, environment, simulate
from bandits.applications.serving.knowledge import export_state
from bandits.errors import BadParameter, BanditsError, UnsupportedProblem
from bandits.registry import entries
from bandits.simulation.job import SimulationJob
from bandits.simulation.recording.agent_log import unwrap

COINS = environment("bernoulli", means=[0.3, 0.5, 0.7])
RANDOM_COINS = environment("bernoulli", n_arms=4, prior="uniform")
USERS = environment("linear", n_arms=3, n_features=2, shared=True)
ROUNDS = 60


def warm(of, rounds=ROUNDS, **parameters):
    return environment("warm_start", of=of, rounds=rounds, **parameters)


def on_graph(of):
    return environment("graph_feedback", of=of, graph="cycle")


def in_team(of, **parameters):
    return environment("multi_agent", of=of, n_learners=3, **parameters)


def make_cell(problem, player, horizon=50, **fields):
    study = Experiment(name="warm", environments=[problem], agents=[player], horizon=horizon, replications=4, **fields)
    with warnings.catch_warnings(action="ignore", category=UserWarning):
        return study.cells()[0]


def play_rows(cell, batch=None, compiled=None):
    return SimulationJob(cell, batch, compiled).rows(0, cell.replications).to_pandas()


def play_first_choice(problem, player):
    """Return the agent without its wrappers, after the choice of the first round."""
    cell = make_cell(problem, player)
    built = cell.build_environment(Streams(0, 2))
    wrapped = cell.build_agent(built, Streams(0, 2))
    wrapped.act(1, built.observe(1))
    return unwrap(wrapped)


class Recorder:
    """Plays the first arm, and keeps all that it is given."""

    def __init__(self, n_arms, horizon):
        self.horizon = horizon
        self.rows = []

    def select_arm(self):
        return 0

    def update(self, t, arm, reward):
        self.rows.append((t, arm, reward))


class ContextRecorder:
    def __init__(self, n_arms):
        self.rows = []

    def select_arm(self, context):
        self.x = context
        return 0

    def update(self, arm, reward):
        self.rows.append((self.x.tolist(), arm, reward))


class Committer:
    """Plays the arm with the largest total at its first choice for ever."""

    asked_in_logged_rounds = False

    def __init__(self, n_arms):
        self.total, self.arm = np.zeros(n_arms), None

    def select_arm(self):
        if self.arm is None:
            self.arm = int(self.total.argmax())
        return self.arm

    def update(self, arm, reward):
        self.total[arm] += reward


class CountingUCB:
    def __init__(self, n_arms):
        self.t, self.pulls, self.total = 0, np.zeros(n_arms), np.zeros(n_arms)

    def select_arm(self):
        self.t += 1
        return int(np.argmax((self.total + np.sqrt(np.log(self.t) * self.pulls) + 1) / (self.pulls + 1e-9)))

    def update(self, arm, reward):
        self.pulls[arm] += 1
        self.total[arm] += reward


class Shop:
    """Draws its means in the constructor. ``fatigue`` and ``change`` give it a state."""

    n_arms = 3

    def __init__(self, rng, *, fatigue=0.0, change=10**9, realised=False):
        self.rng, self.means = rng, rng.random(3)
        self.fatigue, self.change, self.realised = fatigue, change, realised

    def step(self, t, arm):
        if t == self.change:
            self.means = self.means[::-1].copy()
        self.means[arm] -= self.fatigue
        reward = self.means[arm] + 0.01 * self.rng.normal()
        return reward, self.means.max() - (reward if self.realised else self.means[arm])


@pytest.mark.parametrize(
    ("add_layer", "player"),
    [(lambda of: of, "thompson_beta"), (on_graph, "ucb_n"), (in_team, "sharing_ucb")],
    ids=["alone", "graph", "team"],
)
def test_no_logged_rounds_give_the_bits_of_the_bare_environment(add_layer, player):
    bare, none = (make_cell(add_layer(of), player) for of in (RANDOM_COINS, warm(RANDOM_COINS, 0, logger=Committer)))

    assert play_rows(none).equals(play_rows(bare))


def test_agent_counts_the_logged_rounds_and_meets_the_same_noise_in_its_own_rounds():
    (recorder,) = play_first_choice(warm(COINS), Recorder).objects_of(0)
    rounds, arms, _ = zip(*recorder.rows, strict=True)

    assert (rounds, set(arms), recorder.horizon) == (tuple(range(1, ROUNDS + 1)), {0, 1, 2}, ROUNDS + 50)
    assert play_rows(make_cell(warm(COINS), Recorder)).equals(play_rows(make_cell(COINS, Recorder)))


def test_logger_plays_the_instance_of_the_replication_with_other_noise():
    built = make_cell(environment(Shop), "uniform").build_environment(Streams(0, 2))
    (recorder,) = play_first_choice(warm(environment(Shop), logger=CountingUCB), Recorder).objects_of(1)
    noise = [reward - built._objects[1].means[arm] for _, arm, reward in recorder.rows]

    assert 0 < np.abs(noise).max() < 0.05
    assert recorder.rows[0][2] != built.step(1, np.array([0, recorder.rows[0][1]])).reward[1]


@pytest.mark.parametrize(
    ("problem", "player"),
    [*((COINS, name) for name in ("ucb1", "kl_ucb", "thompson_beta", "sw_ucb", "imed")), (USERS, "linucb_auto")],
)
def test_state_equals_that_of_a_policy_that_has_learnt_the_same_rows(problem, player):
    recorder = Recorder if problem is COINS else ContextRecorder
    first, arms, rewards = zip(*play_first_choice(warm(problem), recorder).objects_of(0)[0].rows, strict=True)
    policy = Policy(player, problem, horizon=ROUNDS + 50)
    policy.learn(None if problem is COINS else first, arms, rewards)

    state = export_state(play_first_choice(warm(problem), player), public=True)
    served = export_state(policy._agent, public=True)
    arrays = [name for name, value in served.items() if isinstance(value, np.ndarray) and value.shape[-1:] == (2,)]
    policy.act(None if problem is COINS else first[0])

    assert len(arrays) >= 2
    for name in arrays:
        assert state[name][..., 0] == pytest.approx(served[name][..., 0], rel=1e-6, abs=1e-9), name


@pytest.mark.parametrize("cls", [CountingUCB, Committer])
def test_plain_class_has_the_state_of_its_policy(cls):
    _, arms, rewards = zip(*play_first_choice(warm(COINS), Recorder).objects_of(0)[0].rows, strict=True)
    policy = Policy(agent(cls), COINS)
    policy.learn(None, arms, rewards)
    policy.act()

    (simulated,), (served,) = play_first_choice(warm(COINS), cls).objects_of(0), policy._agent.objects_of(0)

    np.testing.assert_equal(vars(simulated), vars(served))


def test_decision_that_a_class_makes_once_waits_for_the_end_of_the_history():
    assert play_rows(make_cell(warm(COINS, 600), Committer))["regret"].max() == 0


def test_each_learner_has_a_history_of_its_own():
    copies = play_first_choice(in_team(warm(COINS)), Recorder)
    histories = [copies.objects_of(learner)[0].rows for learner in range(3)]

    assert [len(rows) for rows in histories] == [ROUNDS] * 3
    assert len({tuple(rows) for rows in histories}) == 3


def test_messages_of_the_logged_rounds_are_not_counted():
    rows = play_rows(make_cell(in_team(warm(COINS)), "consensus_ucb"))

    assert rows["messages"].equals(play_rows(make_cell(in_team(COINS), "consensus_ucb"))["messages"])


def test_agent_learns_the_side_observations():
    pooled = play_first_choice(on_graph(warm(COINS)), "each_observation(learner=ucb1)")

    assert (pooled.pulls == ROUNDS).all()  # a cycle of three arms shows all arms


def test_logged_rewards_are_not_delayed_and_later_rewards_have_the_agent_s_round():
    cell = make_cell(warm(COINS.late(delay=5)), Recorder)
    built = cell.build_environment(Streams(0, 2))
    player = cell.build_agent(built, Streams(0, 2))
    for t in range(1, 8):
        action = player.act(t, built.observe(t))
        player.update(t, action, built.step(t, action))

    rounds = [t for t, _, _ in unwrap(player).objects_of(0)[0].rows]
    assert rounds == [*range(1, ROUNDS + 1), ROUNDS + 6, ROUNDS + 7]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("problem", "player", "fields"),
    [
        (warm(RANDOM_COINS, logger="ucb1"), "kl_ucb", {"shuffle_arms": True}),
        (warm(COINS, logger="epsilon_greedy(epsilon=0)", delay=3), "ucb1", {}),
        (warm(COINS, delay="exponential:3"), "thompson_beta", {}),
        (warm(COINS, delay="exponential:3", batch_every=4, missing=0.1), "ucb1", {}),
        (warm(USERS, delay="exponential:3"), "linucb_auto", {}),
        (warm(COINS, delay=4), "delayed_ucb", {}),
        (warm(COINS), "epsilon_greedy", {"extras": "trace"}),
        (warm(USERS, logger="linucb_disjoint"), "linucb_auto", {}),
        (warm(USERS), "hashed_ucb", {}),
        (on_graph(warm(RANDOM_COINS)), "horizon_index", {}),
        (in_team(warm(COINS)), "ucb1", {}),
        (in_team(warm(COINS)), "consensus_ucb", {}),
    ],
    ids=lambda value: getattr(value, "label", str(value)),
)
def test_compiled_loop_plays_and_gives_the_bits_of_python(problem, player, fields, monkeypatch):
    cell = make_cell(problem, player, 200, **fields)
    compiled_rounds = []
    monkeypatch.setattr("bandits.scheduler.play_clock.PlayClock.add_compiled_rounds", compiled_rounds.append)

    assert play_rows(cell, compiled=True).equals(play_rows(cell, batch=2, compiled=False))
    assert sum(compiled_rounds) > 150


def test_rounds_can_be_swept_and_only_no_rounds_have_a_bound():
    study = Experiment(name="warm", environments=[warm(COINS)], agents=["ucb1"], horizon=200, replications=16)
    log = simulate(study.sweep("warm_start.rounds", [0, 3000]).environments, "ucb1", horizon=200, replications=16)

    cold, started = log.pivot("environment.rounds").to_numpy()[0]
    assert started < cold / 4
    assert [cell.bound is not None for cell in log.cells] == [True, False]


class Exp3:
    def __init__(self, n_arms, rng):
        self.rng, self.weights = rng, np.ones(n_arms)

    def select_arm(self):
        self.p = self.weights / self.weights.sum()
        return int(self.rng.choice(self.p.size, p=self.p))

    def update(self, arm, reward):
        self.weights[arm] *= np.exp(0.001 * reward / self.p[arm])


class KeepsArm:
    def __init__(self, n_arms):
        self.total = np.zeros(n_arms)

    def select_arm(self):
        self.last = int(self.total.argmax())
        return self.last

    def update(self, reward):
        self.total[self.last] += reward


class KeepsFeatures(ContextRecorder):
    def select_arm(self, context):
        self.x = context[:, 0]
        return 0


@pytest.mark.parametrize(
    ("problem", "player", "reason"),
    [
        (warm(COINS), "exp3", "learns only from arms that it chose"),
        (warm(COINS), "sequential_halving", "plans its own samples"),
        (warm(COINS), Exp3, "select_arm changes p"),
        (warm(COINS), KeepsArm, "update does not take arm"),
        (in_team(warm(COINS)), "gossip", "active sets"),
        (warm(environment("linear", n_arms=3, n_features=2)), KeepsFeatures, "select_arm changes x"),
    ],
)
def test_agent_that_learns_only_from_its_own_choices_is_refused(problem, player, reason):
    with pytest.raises(BanditsError, match=f"cannot learn the logged rounds, because .*{reason}"):
        simulate(problem, player, horizon=50, replications=2)


class Leader:
    """Plays the arm with the best optimistic mean, and keeps nothing of its choices."""

    def __init__(self, n_arms):
        self.pulls, self.total = np.zeros(n_arms), np.zeros(n_arms)

    def rate(self):
        return (self.total + 1) / (self.pulls + 1)

    def select_arm(self):
        return int(self.rate().argmax())

    def update(self, arm, reward):
        self.pulls[arm] += 1
        self.total[arm] += reward


class CountsWhenChoosing(Leader):
    def select_arm(self):
        arm = super().select_arm()
        self.pulls[arm] += 1
        return arm

    def update(self, arm, reward):
        self.total[arm] += reward


class CountsOnArrays:
    def __init__(self, problem, streams):
        self.pulls = np.zeros((problem.n_arms, streams.size))

    def act(self, t, context=None):
        action = self.pulls.argmin(axis=0)
        self.pulls[action, np.arange(action.size)] += 1
        return action

    def update(self, t, action, feedback):
        pass


@pytest.mark.parametrize(
    ("cls", "reason"),
    [
        (CountsWhenChoosing, "select_arm changes pulls.* make the change in update"),
        (CountsOnArrays, "act changes pulls"),
        (Exp3, "select_arm changes p"),
        (KeepsArm, "update does not take arm"),
    ],
)
def test_class_that_keeps_its_choices_is_left_out_of_a_study_and_refused_by_a_policy(cls, reason):
    with pytest.warns(UserWarning, match=reason):
        log = simulate(warm(COINS), [cls, "ucb1"], horizon=5, replications=2)
    assert len(log.cells) == 1

    with pytest.raises(UnsupportedProblem, match=reason):
        Policy(agent(cls), COINS).learn(None, [2] * 20, [1.0] * 20)


def test_estimate_of_costs_plays_only_the_first_logged_rounds():
    latest = []

    class Watcher(Leader):
        def update(self, t, arm, reward):
            latest.append(t)

    SimulationJob(make_cell(warm(COINS, 10**9), Watcher)).estimate()

    assert 0 < max(latest) < 1000


class Shifted:
    n_arms = 3

    def __init__(self, rng, *, shift=0.0):
        self.rng, self.means = rng, rng.random(3) + shift

    def step(self, arm):
        return self.means[arm] + 0.001 * self.rng.normal(), self.means.max() - self.means[arm]


def test_source_that_differs_in_a_parameter_logs_on_the_same_instance():
    own = environment(Shifted)
    means = make_cell(own, "uniform").build_environment(Streams(0, 2))._objects[1].means
    problem = warm(own, source=environment(Shifted, shift=10.0))
    _, arms, rewards = zip(*play_first_choice(problem, Recorder).objects_of(1)[0].rows, strict=True)

    assert rewards == pytest.approx(means[[*arms]] + 10, abs=0.01)
    assert play_rows(make_cell(problem, Recorder)).equals(play_rows(make_cell(own, Recorder)))


@pytest.mark.parametrize(
    ("add_layer", "of", "player"),
    [
        (lambda of: of, USERS, "linucb_auto"),
        (on_graph, RANDOM_COINS, "ucb_n"),
        (in_team, RANDOM_COINS, "ucb1"),
    ],
    ids=["contexts", "graph", "team"],
)
def test_source_is_the_own_environment_by_default(add_layer, of, player):
    default, named = (make_cell(add_layer(problem), player) for problem in (warm(of), warm(of, source=of)))

    assert play_rows(named).equals(play_rows(default))


def test_history_of_reversed_arms_hurts():
    reversed_history = warm(COINS, 600, source="bernoulli(means=[0.7, 0.5, 0.3])")
    hurt, cold = (play_rows(make_cell(of, "thompson_beta"))["regret"].max() for of in (reversed_history, COINS))

    assert hurt == pytest.approx(50 * 0.4, abs=0.5)
    assert cold < 15


@pytest.mark.parametrize(
    ("problem", "reason"),
    [
        (warm(COINS, source=RANDOM_COINS), "needs the same arms and features, but it has n_arms=4, and not 3"),
        (warm(USERS, source=USERS.with_parameters(n_features=3)), "its contexts have another size"),
        (warm(COINS, source="gaussian(means=[0, 1, 2])"), "may lie outside reward_range"),
        (warm(COINS, source=on_graph(COINS)), "offers the agent other values"),
        (warm(COINS, source=warm(COINS)), "has a warm start"),
        (warm(COINS, source=environment("drifting", n_arms=3)), "has a state, which changes over time"),
        (warm(environment("drifting", n_arms=3)), "has a state, which changes over time"),
        (warm(environment("river_swim")), "has a state, which an action changes"),
        (warm(warm(COINS)), "two warm starts"),
        (warm(COINS, logger="linucb"), "the logger cannot play the 60 logged rounds"),
        (in_team(warm(COINS), delay=2), "logged rounds or delayed rewards"),
    ],
)
def test_environment_that_cannot_have_logged_rounds_is_refused(problem, reason):
    with pytest.raises(BadParameter, match=reason):
        make_cell(problem, "ucb1")


@pytest.mark.parametrize(("state", "reason"), [({"fatigue": 0.001}, "earlier plays"), ({"change": 40}, "arm changes")])
def test_state_of_a_user_s_environment_is_found(state, reason):
    with pytest.raises(BadParameter, match=reason):
        make_cell(warm(environment(Shop, **state)), "ucb1")


def test_realised_regret_is_no_state():
    assert make_cell(warm(environment(Shop, realised=True)), "ucb1").horizon == 50


SETTINGS = {
    "stochastic": warm(RANDOM_COINS),
    "side_observations": warm(environment("gaussian_side_observations", means=[0.2, 0.9, 0.5, 0.4], graph="cycle")),
    "multi_agent": in_team(warm(environment("bernoulli", means=[0.1, 0.2, 0.3, 0.4, 0.5, 0.7]))),
}
AGENTS = [(entry.origin.split(".")[2], entry.name) for entry in entries("agent") if entry.built_in]
AGENTS_BY_REFUSAL = {
    "lets some learners play before the others": "centralised centralised_ucb",
    "learns only about the active sets": "chawla_context_aware chawla_context_unaware full_sharing gosine gosine_async "
    "gosine_context_aware gosine_context_unaware gossip isolated_ucb same_bandit_gosine",
    "learns only from arms that it chose": "exp3_g exp3_set",
    "needs the parameter": "each_observation epsilon_greedy_lp",
    "needs contexts": "club dis_linucb sclub",
    "needs a multi-player environment": "mc_top_m musical_chairs sic_mmab",
    "needs exactly 2 arms": "bayes_optimal",
    "needs exponential, gamma, Poisson or Pareto rewards": "thompson_jeffreys",
}
REFUSALS = {name: refusal for refusal, names in AGENTS_BY_REFUSAL.items() for name in names.split()}


@pytest.mark.parametrize(("setting", "name"), [pair for pair in AGENTS if pair[1] in REFUSALS])
def test_agent_that_cannot_play_is_refused_with_its_reason(setting, name):
    with pytest.raises((UnsupportedProblem, BadParameter), match=REFUSALS[name]):
        make_cell(SETTINGS[setting], name, 45)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setting", "name"), [(setting, name) for setting, name in AGENTS if setting in SETTINGS and name not in REFUSALS]
)
def test_captured_history_of_every_agent_has_the_bits_of_python(setting, name):
    cell = make_cell(SETTINGS[setting], name, 45)

    assert play_rows(cell, compiled=True).equals(play_rows(cell, compiled=False))
