"""Cells share their random graphs and bounds, and get the numbers that they would compute themselves."""

from unittest.mock import Mock

import numpy as np
import pandas as pd

from bandits import Streams, environment, simulate
from bandits.environments.side_observations import _bounds, _feedback_graph, _instance_cache, _topologies

FAMILY = environment("gaussian_side_observations", graph="random", n_arms=6, density=0.3, sigma=0.7, prior="uniform")


class LargestDegree:
    def __init__(self, problem):
        self.arm = int(problem.feedback_graph.degrees.argmax())

    def select_arm(self):
        return self.arm

    def update(self, arm, reward):
        pass


def test_similar_environments_have_the_numbers_of_a_run_without_the_cache(monkeypatch):
    changes = [{}, {"density": 0.4}, {"sigma": 0.9}, {"noise_factor": 2.0}, {"prior": "normal"}]
    worlds = [FAMILY.with_parameters(**change) for change in changes]

    def play():
        logs = [simulate(worlds, ["uniform", LargestDegree], horizon=5, replications=4, seed=seed) for seed in (1, 2)]
        return pd.concat(log.to_pandas() for log in logs)

    cached = play()
    monkeypatch.setattr(_instance_cache, "_MAX_BYTES", 0)

    pd.testing.assert_frame_equal(play(), cached, check_exact=True)


def test_later_batch_draws_and_solves_only_its_first_instance(monkeypatch):
    expected = FAMILY.build(Streams(7, 12)).bound_constants(12)[3:]
    monkeypatch.setattr(_bounds, "graph_bound", solve := Mock(wraps=_bounds.graph_bound))
    monkeypatch.setattr(_feedback_graph, "draw_erdos_renyi", draw := Mock(wraps=_topologies.draw_erdos_renyi))

    assert np.array_equal(FAMILY.build(Streams(7, 9, 3)).bound_constants(9), expected)
    assert max(solve.call_count, draw.call_count) == 1


def test_callers_get_their_own_arrays_and_a_full_cache_is_emptied(monkeypatch):
    monkeypatch.setattr(_instance_cache, "_MAX_BYTES", 1000)
    make_range = Mock(wraps=np.arange)
    cached = _instance_cache.cache_by_content(make_range)

    cached(3)[0] = 9
    assert (cached(3).tolist(), make_range.call_count) == ([0, 1, 2], 1)
    cached(200)
    assert (cached(3).tolist(), make_range.call_count) == ([0, 1, 2], 3)


def test_random_graph_has_an_edge_for_each_small_uniform_across_blocks():
    stream = Streams(4, first=2).instance
    has_edge = (stream.uniforms(1, 150**2).reshape(150, 150) < 0.1) & ~np.eye(150, dtype=bool)

    ends, uniforms = _topologies.draw_erdos_renyi(stream.key, 1, 150, 0.1)

    assert np.array_equal(ends, has_edge.nonzero())
    assert np.array_equal(uniforms, stream.uniforms(2, 150**2).reshape(150, 150)[has_edge])
