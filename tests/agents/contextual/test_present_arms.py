"""Linear agents score only the present arms of a large catalogue, with the bits of the plain path."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Context, Feedback, Problem, Streams
from bandits.registry import lookup

N_ARMS = 130


@pytest.mark.parametrize("name", ["linucb_auto", "lin_ts_auto", "linucb", "lin_ts", "epsilon_greedy_linear"])
@pytest.mark.parametrize(
    ("d", "size", "n_masks"),
    [pytest.param(3, 40, 40, marks=pytest.mark.slow), pytest.param(33, 3, 3, marks=pytest.mark.slow), (3, 2, 1)],
)
def test_subclass_scores_all_arms_and_chooses_the_same(name, d, size, n_masks):
    built_in = lookup("agent", name).target

    class Own(built_in):
        def score(self, t, x, out):
            assert len(out) == N_ARMS
            super().score(t, x, out)

    random = np.random.default_rng(0)
    absent = random.random((61, N_ARMS, n_masks)) > random.choice([0, 0.1, 0.5], (61, 1, 1))
    absent[:, 7] = False
    context = Context(n_features=d, per_arm=True)
    problem = Problem(n_arms=N_ARMS, reward_range=(0, 1), context=context, absent=absent.__getitem__)
    fast, plain = (cls(problem, Streams(0, size)) for cls in (built_in, Own))

    for t in range(1, 61):
        x = random.normal(size=(d, N_ARMS, size))
        action = plain.act(t, x)
        np.testing.assert_array_equal(fast.act(t, x), action)
        np.testing.assert_array_equal(fast._scores, plain._scores)
        feedback = Feedback(random.random(size), np.zeros(size))
        fast.update(t, action, feedback)
        plain.update(t, action, feedback)
