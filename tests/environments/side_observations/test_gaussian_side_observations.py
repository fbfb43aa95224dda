"""Gaussian side observations: the noise distribution, graphs, lower bounds and random instances."""

from __future__ import annotations

import json
import math

import numpy as np
import pytest
from scipy import stats

from bandits import Experiment, Streams, agent, environment, simulate
from bandits.environments import GaussianSideObservations
from bandits.errors import BadParameter

INF = math.inf
MEANS = [0.5, 0.2, -0.1]
SIGMA = [[1.0, 0.5, INF], [2.0, 1.0, 0.0], [INF, 0.7, 1.5]]


def build(size: int = 2, seed: int = 1, means=MEANS, **parameters):
    parameters = parameters or {"sigma": SIGMA}
    return environment("gaussian_side_observations", means=means, **parameters).build(Streams(seed, size))


def draw_observations(env, t: int, arm: int, size: int) -> np.ndarray:
    """Observations (K, B) of round t where every lane plays the arm."""
    return env.step(t, np.full(size, arm)).observations.copy()


@pytest.mark.parametrize("arm", [0, 1, 2])
def test_observation_has_the_mean_of_the_arm_seen_and_the_noise_level_of_the_pair(arm):
    """100 000 replications; mean within 4.5 sd / sqrt(n), standard deviation within 4.5 sd / sqrt(2 n)."""
    size = 100_000
    values = draw_observations(build(size), 5, arm, size)

    for k, sd in enumerate(SIGMA[arm]):
        if sd == INF:
            assert (values[k] == 0).all()
        else:
            assert abs(values[k].mean() - MEANS[k]) <= 4.5 * sd / math.sqrt(size)
            assert abs(values[k].std() - sd) <= 4.5 * sd / math.sqrt(2 * size)


def test_noise_is_independent_over_arms_rounds_and_replications():
    """Correlations of 5 arms, two rounds and neighbouring lanes, of 100 000 numbers each: below 4.5 / sqrt(n)."""
    size = 100_000
    env = build(size, means=[0.0] * 5, graph="full")
    rows = np.concatenate([draw_observations(env, 8, 0, size), draw_observations(env, 9, 0, size)])
    rows = np.concatenate([rows, np.roll(rows, 1, axis=1)])
    off_diagonal = np.corrcoef(rows) - np.eye(len(rows))

    assert np.abs(off_diagonal).max() < 4.5 / math.sqrt(size)
    assert len(np.unique(rows[:10])) == 10 * size


def test_observation_noise_is_common_to_all_played_arms():
    """X[t, j] = means[j] + sigma[i][j] z[t, j], whichever arm i is played."""
    env = build(50)
    z = (draw_observations(env, 3, 1, 50)[:2] - [[0.5], [0.2]]) / [[2.0], [1.0]]

    assert draw_observations(env, 3, 0, 50)[:2] == pytest.approx(np.array([[0.5], [0.2]]) + [[1.0], [0.5]] * z)


def test_reward_is_the_own_observation_and_regret_the_gap():
    env = build(3)

    feedback = env.step(1, np.array([0, 1, 2]))

    assert (feedback.reward == feedback.observations[[0, 1, 2], [0, 1, 2]]).all()
    assert feedback.regret == pytest.approx([0.0, 0.3, 0.6])


def test_arm_without_a_self_loop_has_regret_but_no_observed_reward():
    env = build(2, means=[1.0, 0.7], sigma=[[None, 1.0], [1.0, 1.0]])

    feedback = env.step(1, np.array([0, 1]))

    assert feedback.reward[0] == 0.0
    assert feedback.reward[1] != 0.0
    assert feedback.regret == pytest.approx([0.0, 0.3])
    assert env.problem.unseen_rewards.tolist() == [0]
    assert env.problem.noise_sd is None


def test_zero_noise_reveals_the_exact_means():
    env = build(4, sigma=0.0, graph="full")

    assert (draw_observations(env, 1, 2, 4) == np.array(MEANS)[:, None]).all()


def test_infinity_may_be_spelled_in_four_ways():
    for spelling in (INF, "inf", "Infinity", None):
        env = build(2, sigma=[[1, spelling, spelling], [spelling, 1, spelling], [1, 1, 1]])
        assert env.sigma.tolist() == [[1, INF, INF], [INF, 1, INF], [1, 1, 1]]


def test_spellings_of_infinity_give_one_key_and_valid_json():
    """json.dumps alone writes Infinity, which other readers refuse."""
    spellings = [[[1, x], [x, 1]] for x in (INF, "inf", np.inf)] + [np.array([[1.0, INF], [INF, 1.0]])]
    experiments = [
        Experiment(
            name="trial",
            environments=[environment("gaussian_side_observations", means=[0, 1], sigma=sigma)],
            agents=[agent("pooled_ucb")],
            horizon=10,
            replications=2,
        )
        for sigma in spellings
    ]

    assert len({experiment.cells()[0].key for experiment in experiments}) == 1
    for experiment in experiments:
        declared = json.loads(json.dumps(experiment.as_json(), allow_nan=False))
        assert Experiment.from_json(declared).cells()[0].key == experiment.cells()[0].key


GRAPHS = {
    "standard": ["1000", "0100", "0010", "0001"],
    "full": ["1111", "1111", "1111", "1111"],
    "cycle": ["1101", "1110", "0111", "1011"],
    "star": ["1111", "1100", "1010", "1001"],
    "revealing": ["1111", "0100", "0010", "0001"],
    ((0, 2), (1, 3)): ["1010", "0101", "1010", "0101"],
    ((0, 1), (1, 2), (2, 3)): ["1100", "1110", "0111", "0011"],
    ((1, 2, 3),): ["1000", "0111", "0111", "0111"],
}


@pytest.mark.parametrize(("graph", "rows"), GRAPHS.items(), ids=str)
def test_graph_determines_the_observed_arms(graph, rows):
    env = build(2, means=[0.0] * 4, sigma=2.0, graph=graph if isinstance(graph, str) else [list(g) for g in graph])

    assert env.sigma.tolist() == [[2.0 if c == "1" else INF for c in row] for row in rows]


@pytest.mark.parametrize("graph", ["standard", "full", "cycle", "star", "revealing"])
def test_one_arm_has_regret_0(graph):
    spec = environment("gaussian_side_observations", means=[0.3], graph=graph)
    log = simulate(spec, agent("pooled_ucb"), horizon=20, replications=3)

    assert log.to_pandas()["regret"].eq(0).all()


REFUSED = {
    "nan": ({"sigma": [[1, 1, 1], [1, math.nan, 1], [1, 1, 1]]}, r"sigma\[1\]\[1\] = nan"),
    "negative": ({"sigma": [[1, 1, 1], [1, 1, 1], [1, -2, 1]]}, r"sigma\[2\]\[1\] = -2"),
    "a word": ({"sigma": [[1, "one", 1], [1, 1, 1], [1, 1, 1]]}, r"sigma\[0\]\[1\] = 'one'"),
    "a list": ({"sigma": [[1, [1], 1], [1, 1, 1], [1, 1, 1]]}, "sigma must be"),
    "too few rows": ({"sigma": [[1, 1, 1]]}, "sigma has 1 rows, expected 3"),
    "a short row": ({"sigma": [[1, 1, 1], [1, 1], [1, 1, 1]]}, r"sigma\[1\] has 2 entries, expected 3"),
    "no graph": ({"sigma": 1.0}, "graph="),
    "both": ({"sigma": SIGMA, "graph": "full"}, "already defines the feedback graph"),
    "infinite level": ({"sigma": INF, "graph": "full"}, "sigma must be at least 0 and finite"),
    "negative level": ({"sigma": -1.0, "graph": "full"}, "sigma must be at least 0 and finite"),
    "no such graph": ({"graph": "wheel"}, "graph must be"),
    "no such arm": ({"graph": [[0, 3]]}, "graph contains arm 3"),
    "negative arm": ({"graph": [[0, -1]]}, "graph contains arm -1"),
    "directed triple": ({"graph": [[0, 1, 2]], "directed": True}, "a directed graph needs pairs"),
    "directed by name": ({"graph": "star", "directed": True}, "directed needs a list of edges"),
    "directed matrix": ({"sigma": SIGMA, "directed": True}, "directed needs a list of edges"),
    "another number of arms": ({"graph": "full", "n_arms": 4}, "n_arms is 4, .* implies 3"),
    "interval of a fixed graph": ({"graph": "full", "sigma": [0.5, 2]}, "sigma is a list of 2 numbers"),
    "row of levels": ({"sigma": [1, 2, 3]}, "sigma is a list of 3 numbers"),
    "nothing drawn": ({"graph": "full", "draw": 1}, "draw=1 selects a random instance"),
    "density of a fixed graph": ({"graph": "full", "density": 0.5}, "graph='random' and density"),
    "no density": ({"graph": "random"}, "graph='random' and density"),
    "density": ({"graph": "random", "density": 1.5}, r"density must lie in \[0, 1\], got 1.5"),
    "draw": (
        {"graph": "random", "density": 0.5, "draw": -1},
        "draw must be a whole number from 0 to 4,294,967,294, got -1",
    ),
    "interval upside down": ({"graph": "random", "density": 0.5, "sigma": [2, 1]}, r"0 < low <= high.*\[2, 1\]"),
    "interval from 0": ({"graph": "random", "density": 0.5, "sigma": [0, 1]}, "0 < low <= high"),
    "interval without end": ({"graph": "random", "density": 0.5, "sigma": [1, INF]}, "0 < low <= high"),
    "three numbers": ({"graph": "random", "density": 0.5, "sigma": [1, 2, 3]}, "sigma is a list of 3 numbers"),
    "matrix and random": ({"graph": "random", "density": 0.5, "sigma": SIGMA}, "already defines the feedback graph"),
    "no arms": ({"means": None, "graph": "full"}, "Pass means, or n_arms"),
    "0 arms": ({"means": None, "graph": "full", "n_arms": 0}, "n_arms must be a whole number from 1 to 200,000, got 0"),
}


@pytest.mark.parametrize("case", REFUSED)
def test_invalid_parameters_are_rejected_in_one_line(case):
    parameters, message = REFUSED[case]

    with pytest.raises(BadParameter, match=message) as refused:
        build(**parameters)
    assert "\n" not in str(refused.value)


@pytest.mark.parametrize("means", [[], [0.1, INF]])
def test_bad_means_are_refused(means):
    with pytest.raises(BadParameter, match="means"):
        build(means=means, graph="full")


def test_unobservable_arm_causes_a_warning_and_is_never_played():
    """Column 1 is infinite: agents play what they can learn about."""
    world = environment(
        "gaussian_side_observations", means=[0.1, 0.9, 0.2], sigma=[[1, None, 1], [1, None, 1], [1, None, 1]]
    )

    for name in ("pooled_ucb", "pooled_thompson", "ucb_n", "ucb_max_n", "greedy", "ucb_lp"):
        with pytest.warns(UserWarning, match="arm 1 is never observed"):
            log = simulate(world, agent(name), horizon=50, replications=5, extras=["pulls"])
        pulls = np.array(log.to_pandas(at=50)["pulls"].to_list())
        assert (pulls[:, 1] == 0).all(), name


@pytest.mark.parametrize(
    ("means", "sigma", "constant"),
    [
        ([0.9, 0.7, 0.5, 0.3], "standard", 18.33333333),
        ([0.9, 0.7, 0.5, 0.3], "full", 0.0),
        ([1.0, 0.8, 0.5, 0.6, 0.3, 0.7], "cycle", 5.0),
        ([1.0, 0.7, 0.5], [[INF, INF, INF], [1, 1, 1], [1, 1, 1]], 13.33333333),  # the best arm does not see itself
    ],
)
def test_bound_is_the_graves_lai_constant(means, sigma, constant):
    options = {"graph": sigma, "sigma": 1.0} if isinstance(sigma, str) else {"sigma": sigma}
    bound = environment("gaussian_side_observations", means=means, **options).build(Streams(0, 2)).bound()

    assert bound.constants == pytest.approx([constant], abs=1e-7)


def test_unobservable_arm_leaves_no_bound():
    with pytest.warns(UserWarning, match="arm 1 is never observed"):
        world = build(means=[0.5, 0.9], sigma=[[1, INF], [1, INF]])

    assert world.bound() is None


def test_bound_counts_every_best_arm_as_free():
    """With two best arms, only arm 2 adds to the bound: 2 / gap = 5. With three, the bound and the regret are 0."""

    def make_spec(*means):
        return environment("gaussian_side_observations", means=means, graph="standard")

    assert make_spec(0.9, 0.9, 0.5).build(Streams(0, 2)).bound().constants == pytest.approx([5.0])
    assert make_spec(0.5, 0.5, 0.5).build(Streams(0, 2)).bound().constants == [0.0]

    log = simulate(make_spec(0.5, 0.5, 0.5), agent("pooled_ucb"), horizon=30, replications=3)
    assert log.to_pandas()["regret"].eq(0).all()


def test_bounds_of_degenerate_instances_match_closed_forms():
    """One arm; no noise; duplicate arms; a best arm seen only by another; levels from 1e-6 to 1e6."""

    def compute_bound(means, sigma):
        return build(means=means, sigma=sigma).bound().constants

    assert compute_bound([0.3], [[1.0]]) == [0.0]
    assert compute_bound([0.5, 0.3], [[0, 0], [0, 0]]) == [0.0]
    assert compute_bound([0.5, 0.3, 0.3], [[1, INF, INF], [INF, 1, 1], [INF, 1, 1]]) == pytest.approx([10.0])
    assert compute_bound([1.0, 0.6], [[INF, 1], [1, INF]]) == pytest.approx([5.0])

    wide = [[1.0, INF, INF], [INF, 1e-6, 1e6], [INF, 1e6, 1e6]]
    assert compute_bound([1.0, 0.5, 0.5], wide) == pytest.approx([0.5 * 8e12])  # both see arm 2 equally badly


# The random family


def make_random_spec(draw, **changes):
    parameters = {"graph": "random", "n_arms": 10, "density": 0.3, "sigma": [0.5, 2.0], "draw": draw, **changes}
    return environment("gaussian_side_observations", **parameters)


def test_numbered_draw_is_independent_of_seed_batch_and_replication():
    one, other = (make_random_spec(3).build(Streams(*how)) for how in [(0, 2, 0), (9, 50, 77)])

    assert (one.means == other.means).all()
    assert (one.sigma == other.sigma).all()
    assert (make_random_spec(4).build(Streams(0, 2)).means != one.means).all()


def test_numbered_draw_is_pinned():
    """The first numbers of the first instance: a change here changes every logged run of the family."""
    env = make_random_spec(0).build(Streams(0, 2))

    assert env.means[:3].tolist() == [0.9403089922801048, 0.9486187931414615, 0.22385259484889686]
    assert env.sigma[0].tolist() == [1.0, INF, INF, INF, INF, 0.9809673102064758, INF, INF, 0.5626473612211262, INF]


@pytest.mark.slow
def test_random_instances_have_the_declared_distribution():
    """4,000 instances of 10 arms: means uniform on [0, 1], levels on [0.5, 2], three pairs of ten; all 4.5 sd wide."""
    built = [
        GaussianSideObservations(Streams(0, 2), graph="random", n_arms=10, density=0.3, sigma=[0.5, 2], draw=d)
        for d in range(4_000)
    ]
    means = np.array([env.means for env in built])
    sigma = np.array([env.sigma for env in built])

    assert (np.diagonal(sigma, axis1=1, axis2=2) == 1.0).all()
    off_diagonal = sigma[:, ~np.eye(10, dtype=bool)]
    seen = np.isfinite(off_diagonal)
    assert abs(seen.mean() - 0.3) < 4.5 * math.sqrt(0.21 / seen.size)
    for values, low, high in ((means.ravel(), 0.0, 1.0), (off_diagonal[seen], 0.5, 2.0)):
        assert ((values > low) & (values < high)).all()
        unit = np.sort((values - low) / (high - low))
        distance = np.abs(unit - (np.arange(unit.size) + 0.5) / unit.size).max()
        assert distance < 2.3 / math.sqrt(unit.size)  # Kolmogorov and Smirnov, 5e-5

    table = np.column_stack([means, np.where(np.isfinite(off_diagonal), 1.0, 0.0)])
    assert np.abs(np.corrcoef(table.T) - np.eye(100)).max() < 5.0 / math.sqrt(4_000)


def test_density_and_sigma_determine_edges_and_noise_levels():
    assert (make_random_spec(1, density=0.0).build(Streams(0, 2)).sigma[0, 1:] == INF).all()
    assert np.isfinite(make_random_spec(1, density=1.0).build(Streams(0, 2)).sigma).all()
    assert set(make_random_spec(1, sigma=0.7).build(Streams(0, 2)).sigma.ravel()) == {0.7, INF}


def test_random_graph_has_the_density_and_uniform_noise_levels():
    sigma = make_random_spec(1, n_arms=60, sigma=[2.0, 8.0]).build(Streams(0, 2)).sigma
    levels = sigma[np.isfinite(sigma) & ~np.eye(60, dtype=bool)]

    assert levels.size / (60 * 59) == pytest.approx(0.3, abs=0.025)
    assert stats.kstest(levels, stats.uniform(2, 6).cdf).pvalue > 1e-3
    assert set(sigma.diagonal()) == {math.sqrt(2 * 8)}


def test_means_alone_or_the_graph_alone_may_be_drawn():
    drawn = make_random_spec(5).build(Streams(0, 2))
    on_a_cycle = environment("gaussian_side_observations", graph="cycle", n_arms=10, draw=5).build(Streams(0, 2))
    on_a_matrix = environment("gaussian_side_observations", sigma=np.ones((10, 10)), draw=5).build(Streams(0, 2))

    assert (on_a_cycle.means == drawn.means).all()
    assert (on_a_matrix.means == drawn.means).all()

    fixed = make_random_spec(5, means=[0.1] * 9 + [0.2]).build(Streams(0, 2))
    assert (fixed.sigma == drawn.sigma).all()
    assert fixed.means[9] == 0.2


def test_labels_tell_instances_apart_and_stay_short():
    assert make_random_spec(7).label == (
        "gaussian_side_observations(graph=random, n_arms=10, density=0.3, sigma=[0.5, 2], draw=7)"
    )

    matrix = environment("gaussian_side_observations", means=[0.1, 0.2, 0.3, 0.4, 0.5], sigma=np.ones((5, 5)))
    assert matrix.label == "gaussian_side_observations(means=[0.1, 0.2, ..., 0.5], sigma=[5 x 5])"
    small = environment("gaussian_side_observations", means=MEANS, sigma=SIGMA)
    assert small.label.endswith("sigma=[[1, 0.5, inf], [2, 1, 0], [inf, 0.7, 1.5]])")


def test_each_draw_has_a_distinct_cell_key():
    experiment = Experiment(
        name="family",
        environments=[make_random_spec(d) for d in range(20)],
        agents=[agent("greedy")],
        horizon=5,
        replications=2,
    )

    assert len({cell.key for cell in experiment.cells()}) == 20
