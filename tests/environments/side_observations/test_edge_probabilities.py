"""A probability for each edge of a feedback graph, and for each link of a network."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest
from scipy.optimize import linprog
from scipy.sparse import diags_array

from bandits import Streams, environment, simulate
from bandits.errors import BadParameter, UnsupportedProblem

MEANS = np.array([1.0, 0.7, 0.5, 0.1])
GRAPH = np.array([[1, 0, 0, 0], [1, 1, 1, 1], [0, 1, 1, 1], [1, 0, 0, 1]], dtype=bool)
MATRIX = np.array([[1, 0.2, 0, 0], [0.1, 1, 0.9, 0], [0, 0.3, 1, 0.8], [0.6, 0, 0, 1]])
ARMS = environment("gaussian_side_observations", means=MEANS, sigma=0.5, graph=GRAPH)
UNEQUAL = ARMS.with_parameters(edge_probability=MATRIX)
LAYER = environment("graph_feedback", of="drifting(n_arms=4)", graph=GRAPH, edge_probability=MATRIX)
TEAM = environment("collaborative", means=[[0.2, 0.7]], n_learners=3)
LINKS = np.array([[0, 0.9, 0], [0.9, 0, 0.2], [0, 0.2, 0]])


class ScalarReader:
    def __init__(self, n_arms, problem):
        self.probability = problem.edge_probability

    def select_arm(self):
        return 0

    def update(self, arm, reward):
        pass


def play(spec, player):
    return simulate(spec, player, horizon=60, replications=4, checkpoints=1).to_pandas()["regret"].tolist()


@pytest.mark.parametrize("spec", [UNEQUAL, LAYER], ids=["stationary", "layer"])
def test_each_edge_fires_with_its_probability(spec):
    arms = spec.build(Streams(0, 4000))
    shares = []
    for arm in range(4):
        arms.observe(arm + 1)
        count, seen, _, _ = arms.step(arm + 1, np.full(4000, arm)).lists
        shares.append(np.bincount(seen[np.arange(len(seen))[:, None] < count], minlength=4) / 4000)

    assert np.array(shares) == pytest.approx(MATRIX * GRAPH, abs=0.025)
    assert arms.problem.list_edge_probabilities().tolist() == MATRIX[MATRIX * GRAPH > 0].tolist()


def test_bound_gives_each_edge_its_share_of_the_information():
    gaps = (MEANS.max() - MEANS)[1:]
    expected = linprog(gaps, A_ub=-(MATRIX * GRAPH / 0.25)[1:, 1:].T, b_ub=-2 / gaps**2).fun

    assert UNEQUAL.build(Streams(0, 2)).bound().constant == pytest.approx(expected)


@pytest.mark.parametrize("name", ["ucb_n", pytest.param("information_index", marks=pytest.mark.slow)])
def test_equal_entries_play_as_the_number(name):
    as_matrix = ARMS.with_parameters(edge_probability=np.where(np.eye(4), 1.0, 0.3))

    assert play(as_matrix, name) == play(ARMS.with_parameters(edge_probability=0.3), name)
    assert as_matrix.build(Streams(0, 2)).problem.edge_probability == 0.3


def test_class_that_reads_the_number_is_refused():
    with pytest.raises(UnsupportedProblem, match=r"use problem\.list_edge_probabilities\(\)"):
        play(UNEQUAL, ScalarReader)


def test_large_sparse_matrix_stays_sparse():
    n_arms = 20_000
    matrix = diags_array([0.2, 0.7], offsets=[-1, 1], shape=(n_arms, n_arms))
    spec = environment("bernoulli_side_observations", n_arms=n_arms, graph="cycle", edge_probability=matrix)

    problem = spec.build(Streams(0, 2)).problem

    assert np.shape(spec.parameters["edge_probability"]) == (3, 3 * n_arms - 2)
    assert problem.list_edge_probabilities()[problem.feedback_graph.edges_of(5)].tolist() == [0.2, 1.0, 0.7]


def test_frame_is_matched_by_name():
    names = list("dbca")
    frame = pd.DataFrame(MATRIX, names, names).loc[list("abcd"), list("cdab")]
    inner = environment("gaussian", means=dict(zip(names, MEANS, strict=True)))

    for spec in (ARMS.with_parameters(arm_names=names), environment("graph_feedback", of=inner, graph="full")):
        assert np.array_equal(spec.with_parameters(edge_probability=frame).parameters["edge_probability"], MATRIX)


@pytest.mark.parametrize(
    ("matrix", "message"),
    [
        (MATRIX[:3, :3], "3 x 3 matrix, expected 4 x 4"),
        (2 * MATRIX - np.eye(4), r"edge_probability\[1\]\[2\] must be in \[0, 1\], got 1.8"),
        (np.full((4, 4), 0.3), "self-loops always fire"),
    ],
)
def test_bad_matrix_is_refused(matrix, message):
    with pytest.raises(BadParameter, match=message):
        ARMS.with_parameters(edge_probability=matrix).build(Streams(0, 2))


def test_each_link_is_active_with_its_probability():
    network = TEAM.with_parameters(active_links=LINKS).build(Streams(0, 4000)).network

    arrives = network.route(1, np.ones((3, 3, 4000), dtype=np.int64))

    assert arrives.mean(axis=2) == pytest.approx(LINKS, abs=0.025)
    assert (arrives == arrives.swapaxes(0, 1)).all()
    assert not network.complete


def test_equal_links_play_as_the_number():
    as_matrix, as_number = (TEAM.with_parameters(active_links=rule) for rule in (np.full((3, 3), 0.3), 0.3))

    assert play(as_matrix, "consensus_ucb") == play(as_number, "consensus_ucb")


def test_links_need_a_symmetric_matrix():
    with pytest.raises(BadParameter, match=r"active_links\[0\]\[1\] is 0.9, and the reverse 0"):
        TEAM.with_parameters(active_links=np.triu(LINKS)).build(Streams(0, 2))
