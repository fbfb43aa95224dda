"""`each_observation`: a wrapper that gives side observations to an ordinary agent as updates."""

from collections import deque

import numpy as np
import pytest

from bandits import Streams, agent, environment, simulate, step_through
from bandits.errors import BanditsError
from bandits.simulation.cell import Cell

ARMS = environment("gaussian", means=[0.2, 0.7, 0.5, 0.4])
SHARED = environment("linear", n_arms=10, n_features=5, sd=0.5, shared=True)


def make_graph_problem(of, graph="star", **options):
    return environment("graph_feedback", of=of, graph=graph, **options)


def wrap_learner(learner):
    return agent("each_observation", learner=learner)


def simulate_regrets(problem, player, horizon=50, replications=4):
    return simulate(problem, player, horizon=horizon, replications=replications).to_pandas(at=horizon)["regret"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("problem", "learner", "horizon", "expected", "error"),
    [
        (make_graph_problem(SHARED, "standard"), "linucb_disjoint(alpha=1)", 1000, 98.5, 0.2),
        (make_graph_problem(SHARED, "cycle"), "linucb_disjoint(alpha=1)", 1000, 40.4, 0.1),
        (make_graph_problem("drifting(n_arms=8, volatility=0.02)", "cycle"), "thompson_beta", 500, 43.1, 0.4),
    ],
    ids=["contexts without edges", "contexts on a cycle", "drift on a cycle"],
)
def test_regret_matches_an_independent_numpy_loop(problem, learner, horizon, expected, error):
    """The loops had 3,000 runs; ``error`` is their standard error."""
    regret = simulate_regrets(problem, wrap_learner(learner), horizon, 1500)

    assert regret.mean() == pytest.approx(expected, abs=3 * np.hypot(error, regret.sem()))


class Optimist:
    def __init__(self, n_arms, seed):
        self.count = np.full(n_arms, 1e-9)
        self.total = np.zeros(n_arms)

    def select_arm(self, t):
        self.chosen = (self.total / self.count + np.sqrt(np.log(t + 1) / self.count)).argmax()
        return self.chosen

    def update(self, arm, reward):
        self.count[arm] += 1
        self.total[arm] += reward


class ReadsObservations(Optimist):
    def update(self, arm, reward, observations):
        for seen, value in observations.items():
            super().update(seen, value)


class OnArrays:
    def __init__(self, problem, streams):
        self.count = np.full((problem.n_arms, streams.size), 1e-9)
        self.total = np.zeros(self.count.shape)

    def act(self, t, context=None):
        return (self.total / self.count + np.sqrt(np.log(t + 1) / self.count)).argmax(axis=0)

    def update(self, t, action, feedback):
        self.count[action, np.arange(action.size)] += 1
        self.total[action, np.arange(action.size)] += feedback.reward


@pytest.mark.slow
@pytest.mark.parametrize("learner", [Optimist, OnArrays])
@pytest.mark.parametrize("options", [{}, {"edge_probability": 0.5}, {"delay": "exponential:4"}, {"batch_every": 5}])
def test_wrapped_user_agent_matches_an_agent_that_reads_observations(learner, options):
    problem = make_graph_problem(ARMS, **options)

    assert simulate_regrets(problem, wrap_learner(learner)).equals(simulate_regrets(problem, ReadsObservations))


@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, {"delay": "exponential:4"}])
@pytest.mark.parametrize("learner", ["ucb1", "linucb_auto", "hashed_ucb", "d_linucb"])
def test_wrapper_without_edges_equals_the_learner(learner, options):
    problem = make_graph_problem("classification(data='breast_cancer')", "standard", **options)

    assert simulate_regrets(problem, wrap_learner(learner)).equals(simulate_regrets(problem, learner))


def test_randomised_update_is_the_same_in_any_batch():
    problem = make_graph_problem(SHARED, delay="exponential:4")
    few, many = (simulate_regrets(problem, wrap_learner("bootstrapped_linear"), replications=n) for n in (2, 9))

    assert few.equals(many[:2])


def test_each_update_of_a_round_draws_other_numbers():
    class Perturbed(OnArrays):
        def __init__(self, problem, streams):
            super().__init__(problem, streams)
            self.stream = streams.agent

        def update(self, t, action, feedback):
            self.total[action, np.arange(action.size)] += self.stream.normal(t)

    (now,) = step_through(make_graph_problem(ARMS, "full"), wrap_learner(Perturbed), horizon=1)

    assert len(set(now.agent.total[:, 0])) == 4


def test_built_in_discount_applies_once_a_round():
    *_, last = step_through(make_graph_problem(ARMS, "full"), wrap_learner("d_ucb(gamma=0.5)"), horizon=3)

    assert last.agent.pulls[:, 0].tolist() == [1.75] * 4  # 1 + 1/2 + 1/4


def test_replaced_arm_is_forgotten():
    mortal = make_graph_problem("replaced_arms(n_arms=3, replaced=1.0)", "full")

    assert {now.agent.pulls[:, 0].min() for now in step_through(mortal, wrap_learner("ucb1"), horizon=9)} == {1}


# --- refusals


class Weighted(Optimist):
    def select_arm(self):
        self.p = np.exp(0.01 * self.total) / np.exp(0.01 * self.total).sum()
        return self.p.argmax()

    def update(self, arm, reward):
        self.total[arm] += reward / self.p[arm]


class IgnoresTheArm(Optimist):
    def update(self, arm, reward):
        super().update(self.chosen, reward)


class Discounted(Optimist):
    def update(self, arm, reward):
        self.total *= 0.9999
        super().update(arm, reward)


class Windowed(Optimist):
    recent = ()

    def update(self, arm, reward):
        self.recent = deque([*self.recent, (arm, reward)], maxlen=500)


class SharedCounter(OnArrays):
    learns_any_arm = True
    n = 0

    def update(self, t, action, feedback):
        self.n += 1


def build(problem, learner):
    cell = Cell(problem, wrap_learner(learner), 0, (20,), 2)
    return cell.build_agent(cell.build_environment(Streams(0, 2)), Streams(0, 2))


@pytest.mark.parametrize(
    ("learner", "message"),
    [
        ("exp3", "use exp3_set"),
        ("tsallis_inf", "use exp3_set"),
        *((name, "one update a round") for name in ("sw_ucb", "gradient_bandit", "rb_sda", "bayes_optimal")),
        ("delayed_ucb", "pending plays"),
        ("lucb", "best-arm identification"),
        ("ucb_n", "side observations itself"),
        (wrap_learner("ucb1"), "side observations itself"),
        (ReadsObservations, "side observations itself"),
        ("oracle", "learns nothing"),
        (Weighted, "learns 'total' from its own choices"),
        (IgnoresTheArm, "from its own choices"),
        (Discounted, "order of updates in 'total'"),
        (Windowed, "order of updates in 'recent'"),
        (SharedCounter, "changes the number 'n'"),
    ],
)
def test_learner_unsuited_to_extra_updates_is_rejected(learner, message):
    with pytest.raises(BanditsError, match=message):
        build(make_graph_problem(ARMS), learner)


def test_learns_any_arm_skips_the_suitability_check():
    class Declared(Windowed):
        learns_any_arm = True

    assert isinstance(build(make_graph_problem(ARMS), Declared).agent.objects_of(0)[0], Declared)


def test_plain_counter_of_rounds_gets_a_warning():
    class Counting(Optimist):
        rounds = 0

        def update(self, arm, reward):
            self.rounds += 1

    with pytest.warns(UserWarning, match=r"'rounds' of .* counts observations"):
        build(make_graph_problem(ARMS), Counting)


@pytest.mark.parametrize(
    ("problem", "message"),
    [
        (ARMS, "needs side observations"),
        (make_graph_problem(ARMS, sigma=3.0), "noise differs between edges"),
        (make_graph_problem(ARMS, self_loops=False), "is not observed when pulled"),
        (make_graph_problem("drifting", delay="exponential:3", window=4), "leave out window"),
        (make_graph_problem("replaced_arms", delay=3), "an arm that was replaced"),
    ],
)
def test_unsuitable_problem_is_rejected(problem, message):
    with pytest.raises(BanditsError, match=message):
        build(problem, "ucb1")
