"""Arms of any distribution, against scipy.stats."""

from __future__ import annotations

import hashlib

import numpy as np
import pandas as pd
import pytest
from scipy import integrate, stats

from bandits import Streams, environment, register_arms
from bandits.errors import BadParameter
from bandits.simulation.specs import Spec

SIZE = 20_000
NAMED = {  # parameters, and the distribution of each arm
    "exponential": ({"means": [2, 3]}, [stats.expon(scale=2), stats.expon(scale=3)]),
    "gamma": ({"means": [2, 3], "shape": 0.5}, [stats.gamma(0.5, scale=4), stats.gamma(0.5, scale=6)]),
    "poisson": ({"means": [0.3, 400.5]}, [stats.poisson(0.3), stats.poisson(400.5)]),
    "pareto": ({"means": [3, 4], "minimum": 2}, [stats.pareto(3, scale=2), stats.pareto(2, scale=2)]),
    "pareto, one shape": ({"means": [3, 6], "shape": 3}, [stats.pareto(3, scale=2), stats.pareto(3, scale=4)]),
    "truncated_gaussian": (
        {"means": [-5, 1], "sd": 0.5, "interval": [0, 2]},
        [stats.truncnorm(10, 14, -5, 0.5), stats.truncnorm(-2, 2, 1, 0.5)],
    ),
}


def make_family_spec(case: str) -> Spec:
    return environment("arms", family=case.partition(",")[0], **NAMED[case][0])


def draw_rewards(spec: Spec, arm: int, size: int = SIZE, first: int = 0) -> np.ndarray:
    return spec.build(Streams(3, size, first)).step(7, np.full(size, arm)).reward


def assert_distributed(spec: Spec, laws):
    """The exact means, and empirical distribution functions within the DKW band of level 1e-4."""
    assert spec.build(Streams()).means[:, 0] == pytest.approx([law.mean() for law in laws], rel=1e-10)
    for arm, law in enumerate(laws):
        drawn = np.sort(draw_rewards(spec, arm))
        empirical_cdf = np.searchsorted(drawn, drawn, "right") / SIZE
        assert np.abs(empirical_cdf - law.cdf(drawn)).max() < (5 / SIZE) ** 0.5
        assert (draw_rewards(spec, arm, 3, 5) == draw_rewards(spec, arm, 9)[5:8]).all()


@pytest.mark.parametrize("case", NAMED)
def test_named_family_has_the_distribution_of_scipy(case: str):
    assert_distributed(make_family_spec(case), NAMED[case][1])


@pytest.mark.parametrize("case", [case for case in NAMED if "," not in case])
def test_bound_is_the_gap_over_the_divergence_by_numerical_integration(case: str):
    worse, best = NAMED[case][1]
    density = "logpmf" if case == "poisson" else "logpdf"
    kl = worse.expect(lambda x: getattr(worse, density)(x) - getattr(best, density)(x))

    assert make_family_spec(case).build(Streams()).bound().constant == pytest.approx(
        (best.mean() - worse.mean()) / kl, rel=1e-6
    )


def test_clipped_gaussian_rewards_means_and_bound_include_boundary_atoms():
    spec = environment("arms", family="clipped_gaussian", means=[0.2, 1.5], sd=0.7)
    env = spec.build(Streams())
    p = stats.norm(0.2, 0.7)
    q = stats.norm(1.5, 0.7)
    means = [integrate.quad(law.sf, 0, 1)[0] for law in (p, q)]
    kl = p.expect(lambda x: p.logpdf(x) - q.logpdf(x), lb=0, ub=1)
    kl += p.cdf(0) * (p.logcdf(0) - q.logcdf(0)) + p.sf(1) * (p.logsf(1) - q.logsf(1))

    assert env.means[:, 0] == pytest.approx(means, rel=1e-10)
    assert env.bound().constant == pytest.approx((means[1] - means[0]) / kl, rel=1e-8)

    drawn = draw_rewards(spec, 0)
    assert [(drawn == 0).mean(), (drawn == 1).mean()] == pytest.approx([p.cdf(0), p.sf(1)], abs=0.015)


def test_named_families_have_the_same_bits_on_every_machine():
    specs = [*map(make_family_spec, NAMED), environment("arms", family="clipped_gaussian", means=[0.2, 1.5])]
    numbers = [part for spec in specs for part in (draw_rewards(spec, 1, 50), spec.build(Streams()).means[:, 0])]

    assert hashlib.sha256(np.concatenate(numbers).tobytes()).hexdigest()[:16] == "4648f20d44496e84"


def test_frozen_distributions_become_text_that_a_run_can_store():
    laws = [stats.lognorm(0.5, scale=np.float64(2)), stats.binom(10, 0.3), stats.truncnorm(0, np.inf)]
    spec = environment("arms", distributions=laws)

    assert spec.parameters["distributions"][:2] == ["lognorm(s=0.5, scale=2.0)", "binom(n=10, p=0.3)"]
    assert_distributed(Spec.from_json("environment", spec.as_json()), laws)

    env = spec.build(Streams())
    assert (env.bound(), env.problem.reward_range, env.problem.family) == (None, None, None)


def test_any_other_distribution_can_be_registered():
    laws = [stats.rv_histogram(([1, 3], [0.0, 1.0, 2.0]))(), stats.rv_discrete(values=([-1, 5], [0.9, 0.1]))]

    register_arms("two_objects", laws)

    assert_distributed(environment("two_objects"), laws)
    assert environment("two_objects").build(Streams()).problem.reward_range == (-1, 5)


def test_column_sampling_skips_empty_cells(tmp_path):
    (tmp_path / "sales.csv").write_text("day,a,b\n1,0,7\n2,0,\n3,9,1\n4,3,\n")
    spec = environment("arms", data=tmp_path / "sales.csv", columns=["a", "b"])
    laws = [stats.rv_discrete(values=([0, 3, 9], [0.5, 0.25, 0.25])), stats.rv_discrete(values=([1, 7], [0.5, 0.5]))]

    assert_distributed(spec, laws)
    assert spec.build(Streams()).problem.reward_range == (0, 9)

    with pytest.raises(BadParameter, match="column 'day' may number the rows"):
        environment("arms", data=tmp_path / "sales.csv").build(Streams())


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"means": [1, 2]}, "in one way"),
        ({"family": "exponential", "means": [1, -2]}, "means must lie in .*, got -2$"),
        ({"family": "exponential", "means": [1], "sd": 2}, "sd does not go with exponential"),
        ({"family": "gamma", "means": [1]}, "needs its shape"),
        ({"family": "pareto", "means": [0.5]}, "above minimum, got 0.5"),
        ({"family": "pareto", "means": [2], "shape": 1}, "the mean is infinite"),
        ({"family": "truncated_gaussian", "means": [1], "interval": [1, 0]}, "the lower one first"),
        ({"distributions": ["cauchy"]}, "regret is undefined"),
        ({"distributions": ["invweibull(c=0.8)"]}, "has no finite mean"),  # SciPy says -4.9
        ({"distributions": ["invweibull(c=0.4)"]}, "has no finite mean"),  # and here 2.4
        ({"distributions": ["gama(a=1)"]}, "Did you mean .*gamma"),
        ({"distributions": ["gamma(shape=1)"]}, "gamma takes the numbers a, loc, scale"),
        ({"distributions": [stats.norm([0, 1])]}, "one univariate distribution"),
        ({"distributions": [stats.rv_discrete(values=([0], [1]))]}, "register_arms"),
        ({"distributions": ["uniform(scale=3)"], "interval": [0, 1]}, "rewards range from 0 to 3"),
        ({"data": pd.DataFrame({"a": ["x", "y"], "b": [0.5, 1.0]})}, "words or dates in 'a'"),
    ],
)
def test_invalid_parameters_are_rejected(parameters: dict, message: str):
    with pytest.raises(BadParameter, match=message):
        environment("arms", **parameters).build(Streams())


@pytest.mark.parametrize("heavy", [stats.invweibull(1.1), stats.lognorm(7), stats.zipf(2.1), stats.weibull_max(0.2)])
def test_heavy_tail_with_a_finite_mean_is_accepted(heavy):
    assert environment("arms", distributions=[heavy]).build(Streams()).means.ravel() == [heavy.mean()]
