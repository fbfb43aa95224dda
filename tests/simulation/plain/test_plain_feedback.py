"""Feedback and actions of plain classes: values arrive by name and unchanged, through every layer."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
import pytest

from bandits import Context, Feedback, Problem, agent, environment, simulate, step_through
from bandits.errors import BanditsError, PlayError, UnsupportedProblem


def play(world, player, horizon=12, **options):
    return simulate(world, player, horizon=horizon, replications=3, checkpoints=[horizon], **options).to_pandas()


class Receipts:
    """The extras are functions of the random reward, so an agent can check that both belong to the same play."""

    n_arms = 3

    def __init__(self, rng):
        self.rng = rng

    def observe(self):
        self.reward = self.rng.random()

    def outcomes(self):
        return np.full(3, 0.5), np.full(3, self.reward)

    def step(self, arm):
        return Feedback(self.reward, 0.0, costs=np.array([self.reward, arm]), extras={"state": describe(self.reward)})


def describe(reward):
    return {"stars": ["*"] * int(5 * reward)}


class Auditor:
    checked = 0

    def act(self, t):
        return t % 3

    def update(self, state, reward, arm, costs):
        assert state == describe(reward)
        assert costs.tolist() == [reward, arm]
        self.checked += 1


class AuditingLearner(Auditor):
    def __init__(self, view): ...


def make_team(**parameters):
    return environment("multi_agent", of=environment(Receipts), n_learners=2, **parameters)


def make_graph():
    return environment("graph_feedback", of=environment(Receipts), graph="cycle", scale=1.0)


@pytest.mark.filterwarnings("ignore::UserWarning")  # the layers' remarks on the environment
@pytest.mark.parametrize(
    ("make_environment", "player"),
    [
        (lambda: Receipts, Auditor),
        (lambda: environment(Receipts, delay=3), Auditor),
        (lambda: environment(Receipts, delay="exponential:3", missing=0.2), Auditor),
        (make_graph, Auditor),
        (make_team, Auditor),
        (make_team, AuditingLearner),
        (lambda: make_team(delay=2), Auditor),
        (lambda: make_team(delay=2), AuditingLearner),
        (lambda: make_team(arrival="cyclic", n_bandits=2), Auditor),
        (lambda: make_team(arrival="cyclic", n_bandits=2), AuditingLearner),
    ],
)
def test_extras_arrive_with_the_reward_of_the_same_play(make_environment, player):
    *_, last = step_through(make_environment(), player, horizon=20, replication=1)

    assert all(auditor.checked >= 8 for auditor in np.ravel(last.agent))


@pytest.mark.parametrize("value", [True, 3, "busy", [1, 2.5], {"x": 1}, np.array([True, False]), np.float32(0.5), None])
def test_observations_keep_the_original_type(value):
    seen = set()

    class World:
        n_arms = 3

        def step(self, arm):
            return Feedback(1.0, 0.0, value)

    class Observer(Auditor):
        def update(self, arm, reward, observations="default"):
            seen.add(repr(observations))

    play(World, Observer, 2)

    assert seen == {repr("default" if value is None else value)}


def test_field_of_a_feedback_subclass_on_arrays_arrives_by_name():
    @dataclass
    class Timed(Feedback):
        duration: object = None

    class World:
        def __init__(self, streams):
            self.problem = Problem(n_arms=3)

        def observe(self, t): ...

        def step(self, t, action):
            return Timed(1.0 * action, 2.0 - action, duration=10 * action + t)

    class Timer(Auditor):
        def update(self, arm, reward, duration):
            self.duration = duration

    assert [now.agent.duration for now in step_through(World, Timer, horizon=3)] == [11, 22, 3]


@pytest.mark.parametrize("base", [Auditor, AuditingLearner])
def test_argument_that_nothing_fills_is_refused_by_name(base):
    class Curious(base):
        def update(self, t, arm, reward, weather): ...

    with pytest.raises(BanditsError, match="'weather'"):
        play(environment("collaborative"), Curious)


def test_missing_costs_leave_the_agent_out():
    class Thrifty(Auditor):
        def update(self, arm, reward, costs): ...

    with pytest.raises(UnsupportedProblem, match=r"'costs' of update.* returns none"):
        play(environment("bernoulli", means=[0.1, 0.2, 0.3]), Thrifty)


def test_wrapper_that_passes_only_rewards_refuses_an_optional_extra():
    class Thrifty(Auditor):
        def update(self, arm, reward, costs=None): ...

    with pytest.raises(UnsupportedProblem, match="takes 'costs'"):
        play(make_team(), agent("centralised", learner=agent(Thrifty)))


# Slates, points and sleeping arms


class Shelf:
    """The reward of product k is k."""

    problem = Problem(n_arms=5, n_places=3, reward_range=(0, 4))

    def step(self, slate):
        return Feedback(slate.sum(), 9 - slate.sum(), slate)


@pytest.mark.parametrize("delays", [{}, {"delay": "exponential:2"}])
def test_short_slate_is_played_and_observed_without_empty_positions(delays):
    updates = set()

    class Stocker:
        plays_lists = True

        def select_arm(self):
            return [4, 1]

        def update(self, arms, reward, observations):
            updates.add((*arms, reward, *observations))

    # 12 rounds, gap 9 - 5
    assert play(environment(Shelf, **delays), Stocker)["regret"].tolist() == [12 * 4] * 3
    assert updates == {(4, 1, 5, 4, 1)}


class Slope:
    problem = Problem(n_arms=1, box=np.array([[0.0, 12.0], [-2.0, 0.0]]))

    def step(self, x):
        return x[0] + 3 * x[1]


class Walker:
    chooses_points = True

    def select_arm(self, t):
        return [t, -0.5]

    def update(self, point, reward):
        assert reward == point[0] - 1.5


@pytest.mark.parametrize("delays", [{}, {"delay": 2}])
def test_point_reaches_step_and_update(delays):
    # 78 = 1 + ... + 12
    assert play(environment(Slope, **delays), Walker)["reward"].tolist() == [78 - 12 * 1.5] * 3


def test_point_outside_the_box_is_refused():
    with pytest.raises(PlayError, match=r"\[13.0, -0.5\], outside problem.box"):
        play(Slope, Walker, 13)


def test_sleeping_arms_differ_between_replications():
    class Shop:
        def __init__(self, rng):
            self.open = rng.integers(1, 7)
            self.problem = Problem(n_arms=7, absent=lambda t: np.arange(7) != self.open)

        def step(self, arm):
            assert arm == self.open
            return arm, 0

    assert play(Shop, "uniform")["reward"].nunique() > 1


# Learners that affect each other


class Roads:
    """Three drivers. The users of a road share a reward of 6."""

    n_arms = 2
    n_learners = 3
    allows_idle = True
    reward_range = (0, 6)
    trips = 0

    def step(self, arms):
        load = (arms[:, None] == arms).sum(axis=1)
        rewards = np.where(arms >= 0, 6 / load, 0)
        self.trips += (arms >= 0).sum()
        return Feedback(rewards, 12 - rewards.sum(), extras={"load": load, "toll": 0.25})

    def log(self):
        return {"trips": self.trips, "seats": [1, 2, 4]}


class Driver:
    def __init__(self, view, *, arms=(0, 1, 1)):
        self.arm = arms[view.number]
        self.paid = 0

    def act(self):
        return self.arm

    def update(self, t, arm, reward, load=1, toll=1):
        self.paid += load * toll

    def log(self, t):
        return {"paid": self.paid}


def test_joint_step_gives_each_learner_the_matching_entry():
    by_learner = play(Roads, Driver, 4, extras=["learners"]).groupby("learner")[["reward", "paid"]].mean()

    assert by_learner.to_numpy().tolist() == [[24, 1], [12, 2], [12, 2]]


@pytest.mark.parametrize("extras", [[], ["learners"]])
def test_column_of_the_whole_system_is_not_summed(extras):
    log = simulate(Roads, agent(Driver, arms=(1, -1, 1)), horizon=4, replications=3, extras=extras)

    assert [log.summary(column=name)[name].item() for name in ("trips", "seats", "regret")] == [8, 7, 24]


def test_joint_step_gets_single_learner_baselines_but_no_collision_agents_without_flags():
    assert play(Roads, agent("always", arm=1), 4)["regret"].tolist() == [24] * 3
    with pytest.raises(UnsupportedProblem, match="sense collisions"):
        play(Roads, "mc_top_m")


def test_learner_context_arrives_under_a_synonym():
    class Signs(Roads):
        context = Context(n_features=2, per_arm=False)
        problem = Problem(n_arms=2, n_learners=3, context=context, context_per_learner=True)

        def observe(self):
            return [[0, 1], [1, 0], [1, 0]]

    class Reader(Driver):
        def act(self, t, state):
            return state.argmax()

        def update(self, t, arm, reward, load, state):
            self.paid = 10 * load + state[1]

    assert play(Signs, Reader, extras=["learners"])["paid"].tolist() == [11, 20, 20] * 3


class Counter:
    n_arms = 2
    steps = 0

    def step(self, arm):
        assert arm >= 0
        self.steps += 1
        return self.steps, 0.5


@pytest.mark.parametrize(
    ("make_environment", "rewards", "regret"),
    [
        (lambda: environment("collaborative", n_learners=3, means=[[0.0, 1.0]]), [4, 0, 0], 0),
        (lambda: environment("channels", n_players=3, means=[0.25, 1.0, 0.5]), [4, 0, 0], 3),
        (lambda: environment("multi_agent", of=environment(Counter), n_learners=3), [10, 0, 0], 2),
    ],
)
def test_idle_learner_gets_no_reward_and_no_update(make_environment, rewards, regret):
    rows = play(make_environment(), agent(Driver, arms=(1, -1, -1)), 4, extras=["learners"])[:3]

    assert rows["reward"].tolist() == rewards
    assert rows["regret"].sum() == pytest.approx(regret)
    assert rows["paid"].tolist() == [4, 0, 0]


def test_idle_learners_change_nothing_for_others_on_a_built_in_environment():
    team = environment("multi_agent", of="linear(n_arms=3, n_features=2)", n_learners=3)

    busy, idle = (play(team, agent(Driver, arms=(arm, 2, arm)), extras=["learners"]) for arm in (1, -1))

    assert idle["reward"].tolist() == (busy["reward"] * (busy["learner"] == 1)).tolist()


def test_idle_learner_is_refused_without_allows_idle():
    with pytest.raises(PlayError, match="declares allows_idle"):
        play(type("Strict", (Roads,), {"allows_idle": False}), agent(Driver, arms=(1, -1, 1)))


class TeamWithHints:
    """Three learners with contexts of their own. The reward of a round is the first number of the drawn vector."""

    def __init__(self, rng):
        self.drawn = rng.random(2)
        info = {"drawn": self.drawn, "number": lambda t: t, "pair": lambda t: [t, -t], "rows": lambda t: [t, 0, -t]}
        info["drawn_rows"] = self.drawn[0] * np.array([1, 0, -1])
        context = Context(n_features=1, per_arm=False)
        self.problem = Problem(n_arms=2, n_learners=3, context=context, context_per_learner=True, info=info)

    def observe(self):
        return [[1.0], [0.0], [-1.0]]

    def step(self, arms):
        return [self.drawn[0]] * 3, 0.0


class HintReader:
    def select_arm(self):
        return 0

    def update(self, t, reward, context, info):
        assert (len(info["drawn"]), info["drawn"][0]) == (2, reward)
        assert info["drawn_rows"] == reward * context[0]
        assert (info["number"], info["pair"].tolist(), info["rows"]) == (t, [t, -t], t * context[0])
        self.n_checks = t

    def log(self, t):
        return {"n_checks": self.n_checks}


class HintLearner(HintReader):
    def __init__(self, view):
        self.view = view

    def act(self):
        return 0


@pytest.mark.parametrize("player", [HintReader, HintLearner])
def test_learners_with_own_contexts_get_their_rows_and_shared_information_whole(player):
    assert play(TeamWithHints, player)["n_checks"].tolist() == [12] * 3


class TeamWithOutcomes:
    """Learner i loses 0.1 (i + 1) for each step of its arm above 0. ``outcomes`` says nothing about that."""

    n_arms = 4
    n_learners = 3

    def outcomes(self):
        return np.ones(4), np.ones(4)

    def step(self, arms):
        return np.ones(3), 0.1 * np.arange(1, 4) * arms


class AnswersArmTwo:
    def select_arm(self):
        return 0

    def update(self):
        pass

    def answer(self):
        return 2


def test_answers_of_a_team_are_judged_by_step_and_not_by_outcomes():
    assert play(TeamWithOutcomes, AnswersArmTwo)["simple_regret"].tolist() == pytest.approx([0.4] * 3)


class ArmsWithOutcomes:
    problem = Problem(n_arms=3)
    means = np.array([0.9, 0.5, 0.2])

    def __init__(self, streams):
        self.size = streams.size

    def observe(self, t):
        pass

    def outcomes(self, t):
        return self.means, np.tile(self.means[:, None], self.size)

    def step(self, t, action):
        return Feedback(self.means[action], 0.9 - self.means[action])


def test_structure_keeps_the_gaps_of_answers_that_outcomes_give():
    rows = play(environment("structured", of=environment(ArmsWithOutcomes), high=1.0), AnswersArmTwo)

    assert rows["simple_regret"].tolist() == pytest.approx([0.7] * 3)
