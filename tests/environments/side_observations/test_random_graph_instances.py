"""Side observations with an instance for each replication: bit identity across batches and loops."""

import numpy as np
import pytest
from scipy import stats

from bandits import Experiment, Streams, agent, environment, register_agent, simulate
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.feedback_graph import FeedbackGraph, Revealed
from bandits.simulation.cells.instances import needs_own_batch
from bandits.simulation.job import SimulationJob
from bandits.simulation.playing.compiled_loop import CompiledLoop
from bandits.theory.information_lp import lower_bound

SEED = 5
RANDOM = {"graph": "random", "n_arms": 7, "density": 0.3}
FAMILY = environment("gaussian_side_observations", **RANDOM, sigma=[0.5, 2.0], prior="uniform")
FAMILIES = {
    "means and graph": FAMILY,
    "means": environment("gaussian_side_observations", graph="full", n_arms=4, prior="normal"),
    "graph": environment(
        "gaussian_side_observations", means=[0.1, 0.9, 0.5, 0.4], graph="random", density=0.4, draw="each"
    ),
    "bernoulli": environment("bernoulli_side_observations", graph="barabasi_albert", n_arms=8, prior="beta:2,2"),
    "failing edges": environment("gaussian_side_observations", **RANDOM, draw="each", edge_probability=0.5),
    "turns": environment("gaussian_side_observations", graphs=["random", "cycle"], n_arms=6, density=0.3, draw="each"),
    "late": environment("gaussian_side_observations", **RANDOM, draw="each", delay="exponential:5"),
}
WITH_KERNELS = ["horizon_index", "information_index", "pooled_ucb", "pooled_thompson", "ucb_n", "greedy"]


class PooledMeans:
    """A user's UCB on pooled means, for one noise matrix."""

    learns_from = ("reward", "observations")

    def __init__(self, problem, streams):
        self.precision = self.noise_matrices(problem, streams.size) ** -2.0
        self.lanes = np.arange(streams.size)
        self.information = np.full((problem.n_arms, streams.size), 1e-9)
        self.total = np.zeros_like(self.information)

    def noise_matrices(self, problem, size):
        return np.repeat(problem.observation_sd[:, :, None], size, axis=2)

    def act(self, t, context=None):
        return (self.total / self.information + np.sqrt(2 * np.log(t + 1) / self.information)).argmax(axis=0)

    def update(self, t, action, feedback):
        weight = self.precision[action, :, self.lanes].T
        self.information += weight
        self.total += weight * feedback.observations


class BatchedPooledMeans(PooledMeans):
    graph_per_replication = True

    def noise_matrices(self, problem, size):
        return problem.feedback_graph.matrices(size)


def make_cell(world, name, horizon=80, replications=5):
    declared = {"horizon": horizon, "replications": replications, "seed": SEED, "extras": ["pulls"]}
    (cell,) = Experiment(name="x", environments=[world], agents=[agent(name)], **declared).cells()
    return cell


def play_cell(cell, **options):
    return SimulationJob(cell, **options).rows(0, cell.replications)


def draw_instance(world, replication):
    built = world.build(Streams(SEED, 2, replication))
    return built.means[:, 0], built.problem.observation_sd


def test_replications_have_different_means_and_graphs():
    means, sigma = draw_instance(FAMILY, 0)
    other_means, other_sigma = draw_instance(FAMILY, 1)

    assert not np.array_equal(means, other_means)
    assert not np.array_equal(np.isfinite(sigma), np.isfinite(other_sigma))


@pytest.mark.parametrize(
    ("family", "parameters", "distribution"),
    [
        ("gaussian", {"prior": "normal:5,2"}, stats.norm(5, 2)),
        ("gaussian", {"prior": "uniform:2,5"}, stats.uniform(2, 3)),
        ("gaussian", {"draw": "each"}, stats.uniform(0, 1)),
        ("bernoulli", {"prior": "beta:2,5"}, stats.beta(2, 5)),
    ],
)
def test_means_follow_the_prior_and_determine_each_best_arm_and_gap(family, parameters, distribution):
    env = environment(f"{family}_side_observations", graph="cycle", n_arms=4, **parameters).build(Streams(SEED, 500))
    action = np.arange(500) % 4
    gap = env.means.max(axis=0) - env.means[action, np.arange(500)]

    assert stats.kstest(env.means.ravel(), distribution.cdf).pvalue > 1e-3
    assert np.array_equal(env.best_action(1), env.means.argmax(axis=0))
    assert np.array_equal(env.gap_of(1, action), gap)
    assert np.array_equal(env.step(1, action).regret, gap)


@pytest.mark.parametrize("name", ["information_index", "pooled_ucb", "ucb_n", "ucb_max_n", "lp_thompson", "ucb1"])
def test_drawn_instance_plays_like_a_fixed_copy(name):
    means, sigma = draw_instance(FAMILY, 3)
    fixed = environment("gaussian_side_observations", means=means, sigma=sigma)

    drawn_rows = play_cell(make_cell(FAMILY, name)).to_pandas().query("replication == 3")
    fixed_rows = play_cell(make_cell(fixed, name)).to_pandas().query("replication == 3")

    assert drawn_rows[["regret", "reward"]].equals(fixed_rows[["regret", "reward"]])


@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize("name", ["information_index", "pooled_thompson"])
def test_replication_has_the_same_bits_in_any_batch(family, name):
    cell = make_cell(FAMILIES[family], name)

    assert play_cell(cell).equals(play_cell(cell, batch=1))


def test_log_has_the_bound_of_each_instance():
    log = simulate(FAMILY, [agent("pooled_ucb"), agent("ossb")], horizon=20, replications=3, seed=SEED).to_pandas()

    for replication, rows in log.groupby("replication"):
        expected = lower_bound(*draw_instance(FAMILY, replication), kind="graves_lai").value
        assert rows["bound_constant"].to_numpy() == pytest.approx(expected)


def test_bound_of_an_instance_grows_where_feedback_is_missing():
    complete = environment("gaussian_side_observations", **RANDOM, draw="each")
    lossy = complete.late(missing=0.2)

    constants = [play_cell(make_cell(world, "greedy"))["bound_constant"].to_numpy() for world in (complete, lossy)]

    assert constants[1] == pytest.approx(constants[0] / 0.8)


def test_users_class_gives_the_same_numbers_alone_and_in_a_batch():
    register_agent("pooled_means")(PooledMeans)
    register_agent("batched_pooled_means")(BatchedPooledMeans)
    alone = make_cell(FAMILY, "pooled_means")
    batched = make_cell(FAMILY, "batched_pooled_means")
    built = FAMILY.build(Streams(SEED, 2))

    assert needs_own_batch(alone, built)
    assert not needs_own_batch(batched, built)
    assert play_cell(alone).equals(play_cell(batched))


def test_graphs_without_self_loops_are_played_one_at_a_time():
    world = environment("gaussian_side_observations", graph="barabasi_albert", n_arms=6, self_loops=False, draw="each")

    assert needs_own_batch(make_cell(world, "pooled_ucb"), world.build(Streams(SEED, 2)))


def test_stack_of_graphs_has_no_single_matrix_but_one_for_each_replication():
    sigmas = [draw_instance(FAMILY, replication)[1] for replication in range(3)]
    stack = FeedbackGraph.stack([FeedbackGraph.of_matrix(sigma) for sigma in sigmas])

    assert np.array_equal(stack.matrices(3), np.stack(sigmas, axis=-1))
    revealed = Revealed.of_table(stack, np.array([2, 2, 2]), np.ones((7, 3)))
    for b, sigma in enumerate(sigmas):
        assert list(revealed.of_replication(b)) == np.flatnonzero(np.isfinite(sigma[2])).tolist()

    with pytest.raises(UnsupportedProblem, match="each has its own graph"):
        stack.matrix()


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"means": [0.1, 0.2], "prior": "uniform"}, "draws the means, but means are given"),
        ({"n_arms": 3, "prior": "uniform", "draw": 2}, "draw=2 selects one for all"),
        ({"means": [0.1, 0.2], "draw": "each"}, "means and graph are both fixed"),
        ({"n_arms": 3, "draw": "all"}, "draw"),
        ({"n_arms": 3, "prior": "smooth"}, "normal, uniform"),
    ],
)
def test_draw_that_contradicts_the_instance_is_refused(parameters, message):
    with pytest.raises(BadParameter, match=message):
        environment("gaussian_side_observations", graph="cycle", **parameters).build(Streams())


COMPILED = {
    "drawn": FAMILY,
    "dense": environment("gaussian_side_observations", means=[0.5, 1.0, 0.8], graph="full", noise_factor=2.0),
    "dense bernoulli": environment("bernoulli_side_observations", means=[0.5, 0.7, 0.3], graph="cycle"),
}


@pytest.mark.slow
@pytest.mark.parametrize("world", COMPILED)
@pytest.mark.parametrize("name", [*WITH_KERNELS, "thompson_gaussian"])
def test_compiled_loop_is_bit_identical_to_the_python_loop(world, name, monkeypatch):
    compiled_rounds = []
    play = CompiledLoop.play

    def count_rounds(loop, t, *arguments):
        last = play(loop, t, *arguments)
        compiled_rounds.append(last - t)
        return last

    monkeypatch.setattr(CompiledLoop, "play", count_rounds)
    cell = make_cell(COMPILED[world], name)

    assert play_cell(cell, compiled=True).equals(play_cell(cell, compiled=False))
    assert sum(compiled_rounds) > 60
