"""Paired comparisons of agents under common random numbers: statistics, and a sentence for each pair.

Agents with the same seed share the noise of each replication, so their replications are paired. The test then depends
on the spread of the difference, which is often a fraction of either agent's spread. Agents with different seeds are
compared by an unpaired test.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from itertools import combinations
from typing import Any

import numpy as np

from ...numerics.arrays import FloatArray, IntArray
from ...text.comparisons import pair_line
from ...text.wording import count
from .correction import holm
from .crossed import Margins, crossed_mean
from .intervals import check_level
from .significance import (
    ROUNDING,
    TestResult,
    effect_size,
    find_common_indices,
    gaps,
    independent_test,
    paired_p_values,
    paired_test,
    replications_needed,
)

__all__ = [
    "LARGER_IS_BETTER",
    "SMALLER_IS_BETTER",
    "Comparison",
    "Gain",
    "Sample",
    "compare_samples",
    "cost_sign",
    "gains_over",
    "reference_of",
]

LARGER_IS_BETTER = frozenset(
    {"reward", "reward_per_round", "average_reward", "optimal", "fitted", "holders", "accuracy", "psnr", "ssim"}
    | {"solved"}
)
SMALLER_IS_BETTER = frozenset(
    {"regret", "simple_regret", "worst_regret", "error", "lowest", "messages", "bits", "samples", "wrong", "unsolved"}
    | {"bad_episodes", "episodes_to_solve", "regret_per_learner", "regret_per_log_t", "regret_per_sqrt_t", "seconds"}
    | {"loss", "rmse", "mse", "mae"}
)
MAX_VECTORISED_REPLICATIONS = 10_000  # with more replications, one test at a time is as fast, and needs less memory
FEW_REPLICATIONS = 50  # from here on, only failures in fewer than 6 % of the replications are likely to go unseen


@dataclass(frozen=True)
class Sample:
    """Results of one agent in each replication of an environment.

    Attributes:
        agent: Label.
        noise: Key of the random numbers. Samples with equal keys are paired by replication.
        replications: Numbers of the finished replications, increasing, (R,).
        values: The values to compare, (R,).
        crossed: For values that share items and networks: the item indices, (R,), and the network indices, (R,) or None
            without networks. A replication appears once for each network.
        pairs: Description of the paired units, if the values are not single replications.
        unit: The unit of ``replications``: "replication" or "instance".
        margins: For instances that share noise, a function from instance numbers to their `Margins`.
    """

    agent: str
    noise: str
    replications: IntArray
    values: FloatArray
    crossed: tuple[IntArray, IntArray | None] | None = None
    pairs: str | None = None
    unit: str = "replication"
    margins: Callable[[tuple[int, ...]], Margins] | None = None

    @property
    def networks(self) -> IntArray | None:
        """The network index of each value; None if the sample has no networks."""
        return None if self.crossed is None else self.crossed[1]

    def for_each(self, networks: IntArray | None) -> Sample:
        """Repeat the values for each of the given networks, unless the sample has its own networks."""
        if self.networks is not None:
            return self
        items = self.replications if self.crossed is None else self.crossed[0]
        if networks is None:
            numbers = np.zeros(1, dtype=np.int64)
        else:
            numbers = np.unique(networks)
        n = len(numbers)
        return replace(
            self,
            replications=np.tile(self.replications, n),
            values=np.tile(self.values, n),
            crossed=(np.tile(items, n), np.repeat(numbers, len(self.replications))),
        )


@dataclass(frozen=True)
class _Test:
    """A test of two agents, where ``agent`` has the better mean. `Comparison` describes the fields."""

    agent: str
    other: str
    paired: bool
    pairs: str | None
    result: TestResult

    def estimate_sample_size(self, alpha: float, power: float) -> float:
        """Return the replications per agent needed for this power. An unpaired difference has both variances."""
        effect = self.result.effect_size
        if not self.paired:
            effect /= math.sqrt(2)
        if self.pairs:
            return math.inf
        return replications_needed(effect, alpha, power)


@dataclass(frozen=True)
class Comparison:
    """Comparison of two agents on one environment.

    Attributes:
        environment: Label.
        t: Round; ``at_horizon`` says whether this is the last round.
        at_horizon: See ``t``.
        column: The compared log column or metric.
        agent, other: Labels; the first has the better mean.
        gain: Difference of the means, at least 0.
        low, high: Confidence interval for the gain, for this pair alone, at ``level``.
        level: Confidence level of the interval.
        effect_size: Gain in standard deviations of the paired difference (Cohen's d_z; pooled where not paired).
        p: Two-sided p-value of equal means: paired t test, or Welch's.
        p_holm: The same, corrected by Holm for all pairs of the family.
        family: Number of pairs compared on this environment. p_holm is corrected over those that have a test.
        alpha: Bound on the probability of separating any equal pair of the family.
        separated: Whether the difference is significant: p_holm is at most alpha.
        replications: Pairs of replications; the smaller sample if not paired. Replays of one click log are not
            independent, so their test resamples random halves of the log, and this field counts those halves.
        paired: Whether the agents share their noise.
        when: The step in words, such as "step 100", if ``t`` is not a round.
        judged: Whether the column's direction is known. If not, the first agent has the lower mean.
        pairs: What was paired, in words, if replications are not independent: "600 pairs (200 items, 3 networks)".
        task: The task parameters that the compared trials have in common; empty if there are none.
        enough: Replications from which the skewness of the differences does no harm to a single test at 5 % (Cochran's
            rule). With fewer, p can be too small.
        replications_80, replications_90: Replications that would separate the two with power 80 % and 90 %, at level
            alpha / family (the strictest that Holm may ask for), if the estimated effect size is true.
        unit: What all these numbers of replications count: "replication", or "instance" after `bandits.Log.over`.
        larger_is_better: Whether the first agent has the larger mean.
        caveat: The clause that the first agent errs more often than the other, or has failed; usually empty.
        undecided: For both agents, the undecided replications that make the mean a lower bound, in words; usually
            empty. If the first agent has some, the pair is not separated.
    """

    environment: str
    t: int
    at_horizon: bool
    column: str
    agent: str
    other: str
    gain: float
    low: float
    high: float
    level: float
    effect_size: float
    p: float
    p_holm: float
    family: int
    alpha: float
    separated: bool
    replications: int
    paired: bool
    replications_80: float
    replications_90: float
    when: str | None = None
    judged: bool = True
    pairs: str | None = None
    enough: float = 0.0
    task: str = ""
    unit: str = "replication"
    larger_is_better: bool = False
    caveat: str = ""
    undecided: tuple[str, str] = ("", "")

    @property
    def line(self) -> str:
        """The comparison in plain words."""
        return pair_line(vars(self))

    def as_row(self) -> dict[str, Any]:
        """Return all fields and the sentence, as a row of `bandits.Log.compare`."""
        row = vars(self) | {"line": self.line}
        del row["larger_is_better"], row["caveat"], row["undecided"]
        if self.when is None:  # agents on environments
            del row["when"], row["judged"], row["pairs"], row["task"]
        if self.unit == "replication":
            del row["unit"]
        return row


def cost_sign(column: str) -> float:
    """Return the factor that turns values of a column into costs: -1 if more is better, else 1."""
    return -1.0 if column in LARGER_IS_BETTER else 1.0


def compare_samples(
    environment: str,
    samples: Sequence[Sample],
    *,
    t: int,
    horizon: int,
    column: str,
    alpha: float,
    level: float,
    larger_is_better: bool | None = None,
    when: str | None = None,
    judged: bool | None = None,
    against: str | None = None,
    only: str | None = None,
) -> list[Comparison]:
    """Compare every pair of agents of one environment, the best first: the family of Holm's correction.

    By default, the column's name determines whether larger is better. For an unknown name, the agent with the lower
    mean comes first. ``against`` and ``only`` each take an agent's label, and return only that agent's comparisons.
    With ``against``, these comparisons form the family. With ``only``, the family is still all pairs.
    """
    if judged is None:
        judged = column in LARGER_IS_BETTER | SMALLER_IS_BETTER
    check_level(alpha, "alpha")
    check_level(level)
    if larger_is_better is None:
        larger_is_better = column in LARGER_IS_BETTER

    sign = -1.0 if larger_is_better else 1.0
    ordered = sorted(samples, key=lambda sample: sign * float(sample.values.mean()))
    reference = only if against is None else against
    tests = [_test_pair(a, b, level, sign) for a, b in _list_pairs(ordered, reference)]
    others = [sample for sample in ordered if only is not None and sample.agent != only]
    other_p = _compute_p_values(others, sign)
    p_holm = holm(np.concatenate([[test.result.p for test in tests], other_p]))
    family = len(p_holm)

    return [
        Comparison(
            environment=str(environment),
            t=t,
            at_horizon=t == horizon,
            column=column,
            agent=test.agent,
            other=test.other,
            gain=test.result.difference,
            low=test.result.low,
            high=test.result.high,
            level=level,
            effect_size=test.result.effect_size,
            p=test.result.p,
            p_holm=float(corrected),
            family=family,
            alpha=alpha,
            separated=bool(corrected <= alpha),
            replications=test.result.replications,
            paired=test.paired,
            replications_80=test.estimate_sample_size(alpha / family, 0.8),
            replications_90=test.estimate_sample_size(alpha / family, 0.9),
            when=when,
            judged=judged,
            pairs=test.pairs,
            enough=test.result.enough,
            unit=samples[0].unit,
            larger_is_better=larger_is_better,
        )
        for test, corrected in zip(tests, p_holm, strict=False)
    ]


@dataclass(frozen=True)
class Gain:
    """Improvement of an agent over the reference; negative if the agent is worse.

    Attributes:
        mean, low, high: The improvement, with the confidence interval for this pair alone.
        p: The p-value with Holm's correction.
        separated: Whether p is at most alpha.
    """

    mean: float
    low: float
    high: float
    p: float
    separated: bool


def note_rare_failures(pairs: Sequence[Comparison]) -> list[str]:
    """Return a line if a small sample separates a pair: no test sees a failure that is not in the sample.

    The line has the upper 95 % confidence limit of the probability of an event that n replications do not show.
    """
    countable = [pair for pair in pairs if pair.when or pair.unit == "instance" or not pair.pairs]  # no blocks or logs
    smallest = min((pair for pair in countable if pair.separated), key=lambda pair: pair.replications, default=None)
    if smallest is None or smallest.replications >= FEW_REPLICATIONS:
        return []
    probability = 1 - 0.05 ** (1 / smallest.replications)
    return [
        f"Caution: {count(smallest.replications, smallest.unit)} can miss rare failures. A failure in up to "
        f"{100 * probability:.0f} % of all {smallest.unit}s may go unseen, and could reverse a verdict."
    ]


def reference_of(pairs: Sequence[Comparison]) -> str | None:
    """Return the agent that all of several pairs have in common."""
    if len(pairs) < 2:
        return None
    common = set.intersection(*({pair.agent, pair.other} for pair in pairs))
    return common.pop() if common else None


def gains_over(pairs: Sequence[Comparison], reference: str) -> dict[str, Gain]:
    """Return each agent's gain over the reference."""
    gains = {}
    for pair in pairs:
        if pair.agent == reference:
            gains[pair.other] = Gain(-pair.gain, -pair.high, -pair.low, pair.p_holm, pair.separated)
        else:
            gains[pair.agent] = Gain(pair.gain, pair.low, pair.high, pair.p_holm, pair.separated)
    return gains


def _list_pairs(samples: Sequence[Sample], agent: str | None) -> list[tuple[Sample, Sample]]:
    """Return the pairs of one agent, or all pairs, in the order of the samples."""
    if agent is None:
        return list(combinations(samples, 2))
    positions = [i for i, sample in enumerate(samples) if sample.agent == agent]
    return [(samples[min(i, j)], samples[max(i, j)]) for i in positions for j in range(len(samples)) if j != i]


def _compute_p_values(samples: Sequence[Sample], sign: float) -> FloatArray:
    """Return the p-values of all pairs."""
    if (
        samples
        and len(samples[0].values) <= MAX_VECTORISED_REPLICATIONS
        and all(_are_directly_paired(sample, samples[0]) for sample in samples)
    ):
        values = sign * np.stack([sample.values for sample in samples])
        return np.concatenate([paired_p_values(row, values[i + 1 :]) for i, row in enumerate(values)])
    return np.array([_test_pair(a, b, 0.95, sign).result.p for a, b in combinations(samples, 2)])


def _are_directly_paired(a: Sample, b: Sample) -> bool:
    """Return whether the values of two agents are paired element by element, without alignment."""
    pairable = a.crossed is None and b.crossed is None and a.margins is None and a.noise == b.noise
    return pairable and np.array_equal(a.replications, b.replications)


def _test_pair(a: Sample, b: Sample, level: float, sign: float) -> _Test:
    """Run the crossed, paired or unpaired test, whichever suits the two samples."""
    is_mean = a.noise != b.noise and any(side.crossed is None and len(side.values) == 1 for side in (a, b))
    crossed = not is_mean and (a.crossed is not None or b.crossed is not None)  # a mean has no item to pair by
    pairs = a.pairs
    if crossed:
        result, pairs = _test_crossed_pair(a, b, level, sign)
    elif a.noise == b.noise:
        in_a, in_b = find_common_indices(a.replications, b.replications)
        result = paired_test(sign * a.values[in_a], sign * b.values[in_b], level)
        if a.margins and b.margins and result.replications:
            common = tuple(a.replications[in_a].tolist())
            result, pairs = _add_shared_noise(result, Margins.stack([a.margins(common), b.margins(common)]), level)
    else:
        result = independent_test(sign * a.values, sign * b.values, level)

    if result.difference < 0:
        a, b = b, a
        result = _swap_agents(result)
    return _Test(a.agent, b.agent, crossed or a.noise == b.noise, pairs, result)


def _add_shared_noise(result: TestResult, pair: Margins, level: float) -> tuple[TestResult, str | None]:
    """Widen the paired test of two agents' means on instances by the noise that the instances share."""
    if pair.noise is None or math.isnan(result.low):
        return result, None

    gap = pair.apply(lambda values: gaps(values[:, 0], values[:, 1]))
    estimate = gap.estimate_mean(level)
    half = float(estimate.high - estimate.mean)
    p = math.nan
    if not math.isnan(half):
        if half > ROUNDING * np.abs(pair.values).max():
            p = gap.find_p_value()
        else:
            p = result.p
    result = replace(result, low=result.difference - half, high=result.difference + half, p=p)
    return result, count(len(gap), "paired instance")


def _test_crossed_pair(a: Sample, b: Sample, level: float, sign: float) -> tuple[TestResult, str]:
    """Test two samples paired by item and network, which even agents with different seeds share.

    An agent without networks is paired with every network of the other.
    """
    a_has_items = a.crossed is not None  # at least one of the two samples has items
    a, b = a.for_each(b.networks), b.for_each(a.networks)
    assert a.crossed is not None and b.crossed is not None and a.networks is not None and b.networks is not None
    keys = (a.networks << 32) + a.replications, (b.networks << 32) + b.replications
    _, in_a, in_b = np.intersect1d(*keys, assume_unique=True, return_indices=True)

    gap = gaps(sign * a.values[in_a], sign * b.values[in_b])
    items = a.crossed[0][in_a] if a_has_items else b.crossed[0][in_b]
    estimate = crossed_mean(gap, items, a.networks[in_a], level)
    effect = effect_size(estimate.mean, estimate.sd)
    result = TestResult(estimate.mean, estimate.low, estimate.high, effect, estimate.p, estimate.sd, estimate.values)
    sizes = f"{count(estimate.items, 'item')}, {count(estimate.networks, 'network')}"
    return result, f"{count(estimate.values, 'pair')} ({sizes})"


def _swap_agents(result: TestResult) -> TestResult:
    """Swap the two agents of a comparison."""
    low, high = -result.high, -result.low
    return replace(result, difference=-result.difference, low=low, high=high, effect_size=-result.effect_size)
