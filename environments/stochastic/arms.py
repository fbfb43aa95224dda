"""Stochastic bandits with any reward distributions: a named family, those of `scipy.stats`, or samples of a table."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any, Literal

import numpy as np

from bandits import checks
from bandits.errors import BadParameter, did_you_mean
from bandits.io.tables.files import with_digest
from bandits.numerics.streams import Streams
from bandits.protocol import Bound, Feedback, FloatArray, IntArray, Problem
from bandits.registry import register_environment
from bandits.simulation.specs import Spec, environment
from bandits.simulation.values import plain, read_call

from .._base import BaseEnvironment
from .._reward_tables import checked_interval, reward_columns, reward_range
from ._arms import lai_robbins_bound
from ._bounded_gaussians import Clipped, Truncated
from ._distributions import Distributions, Gamma, Pareto, Poisson, Quantiles, Samples

__all__ = ["AnyArms", "register_arms"]

Family = Literal["exponential", "gamma", "poisson", "pareto", "truncated_gaussian", "clipped_gaussian"]

_PARAMETERS = {  # of each way to give the arms
    "exponential": ("means",),
    "gamma": ("means", "shape"),
    "poisson": ("means",),
    "pareto": ("means", "shape", "minimum"),
    "truncated_gaussian": ("means", "sd", "interval"),
    "clipped_gaussian": ("means", "sd", "interval"),
    "distributions": ("interval",),
    "data": ("columns", "interval"),
}


class _Stationary(BaseEnvironment):
    """K independent arms with these distributions."""

    def __init__(self, streams: Streams, arms: Distributions, interval: Sequence[float] | None = None) -> None:
        self._arms = arms
        self._noise = streams.reward
        self.means = arms.means[:, None]
        self._gaps: FloatArray = arms.means.max() - arms.means
        self._best = np.full(streams.size, arms.means.argmax())
        self.problem = Problem(
            n_arms=arms.means.size,
            reward_range=reward_range(*arms.support, interval),
            family=arms.family,
            family_parameter=arms.parameter,
        )

    def step(self, t: int, action: IntArray) -> Feedback:
        return Feedback(self._arms.draw(self._noise, t, action), self._gaps[action])

    def best_action(self, t: int) -> IntArray:
        """For the oracle: the arm with the largest mean, the lowest of equals, (B,)."""
        return self._best

    def gap_of(self, t: int, action: IntArray) -> FloatArray:
        """The gap of each replication's arm to the best mean, (B,)."""
        return self._gaps[action]

    def bound(self) -> Bound | None:
        """Lai-Robbins, for agents that know the family: ``sum of gap / KL(arm, best arm)``, times log T."""
        if (kl := self._arms.divergences(int(self._best[0]))) is None:
            return None
        terms = np.divide(self._gaps, kl, out=np.zeros_like(kl), where=(self._gaps > 0) & (kl > 0))
        return lai_robbins_bound(terms[:, None], self.means)


@register_environment("arms", source="Lai and Robbins (1985); Baudry et al. (2020)")
class AnyArms(_Stationary):
    """Stochastic multi-armed bandit with any rewards: a named family, scipy.stats distributions, or samples.

    Args:
        family: The family of all arms. Agents are told it if it is exponential, gamma, Poisson, or Pareto without
            ``shape``. A truncated Gaussian is conditioned on ``interval``; a clipped one is moved to its ends.
        means: Mean of each arm of a family; for the Gaussians, before they are truncated or clipped.
        shape: Shape of all gamma arms. Or the tail index of all Pareto arms, which then differ in their minimum.
        minimum: Smallest reward of all Pareto arms, which differ in their tail index. Default: 1.
        sd: Standard deviation of the Gaussians, before they are truncated or clipped. Default: 1.
        distributions: One distribution of `scipy.stats` per arm, frozen or as text: "lognorm(s=0.5, scale=2)". For
            other objects, such as a histogram, see `register_arms`.
        data: A file or data frame with one column of samples per arm, which are drawn with replacement. Empty cells
            are left out.
        columns: Its columns with the samples. Default: all.
        interval: The range of rewards that agents are told. Default: [0, 1] for the Gaussians and wherever that holds
            the rewards, else their own range.
        digest: Hash of the file's content, filled in when the environment is declared.
        decimal: The decimal mark, "," or ".", where a number such as 1,250 does not show it.
    """

    examples = ({"family": "gamma", "means": [1.5, 1.0, 0.5], "shape": 2.0},)

    def __init__(
        self,
        streams: Streams,
        *,
        family: Family | None = None,
        means: Sequence[float] | None = None,
        shape: float | None = None,
        minimum: float | None = None,
        sd: float | None = None,
        distributions: Sequence[str] | None = None,
        data: str | None = None,
        columns: Sequence[str] | None = None,
        interval: Sequence[float] | None = None,
        digest: str | None = None,
        decimal: str | None = None,
    ) -> None:
        ways = [str(way) for way in (family, distributions and "distributions", data and "data") if way]
        if len(ways) != 1 or (family and means is None):
            raise ValueError("give the arms in one way: family= and means=, or distributions=[...], or data=")
        given = {"means": means, "shape": shape, "minimum": minimum, "sd": sd, "columns": columns, "interval": interval}
        if unused := [name for name, value in given.items() if value is not None and name not in _PARAMETERS[ways[0]]]:
            raise ValueError(f"{unused[0]} does not go with {ways[0]}: leave it out")
        if family is not None:
            arms = _named(family, tuple(means or ()), shape, minimum, sd, None if interval is None else tuple(interval))
            interval = arms.support if isinstance(arms, Truncated | Clipped) else None
        elif data:
            table, self.note = reward_columns(data, tuple(columns or ()), digest, decimal, np.nan)
            arms = Samples(table)
        else:
            arms = Quantiles([_from_text(text) for text in distributions or ()])
        super().__init__(streams, arms, interval)

    @staticmethod
    def resolve(parameters: Mapping[str, Any]) -> dict[str, Any]:
        """Write frozen distributions as text, and fill in the digest of ``data``."""
        if isinstance(given := parameters.get("distributions"), list | tuple):
            texts = [one if isinstance(one, str) else _text(one) for one in given]
            parameters = {**parameters, "distributions": texts}
        return with_digest(parameters)


@lru_cache(maxsize=4)
def _named(
    family: Family,
    listed: tuple[float, ...],
    shape: float | None,
    minimum: float | None,
    sd: float | None,
    interval: tuple[float, ...] | None,
) -> Distributions:
    """The arms of a family, from checked parameters."""
    means = checks.vector("means", listed)
    if family.endswith("gaussian"):
        low, high = checked_interval((0.0, 1.0) if interval is None else interval)
        sd = _between("sd", 1.0 if sd is None else sd, 1e-6 * (high - low), 1e6 * (high - low))
        _between("means", means, low - 100.0 * sd, high + 100.0 * sd, ", within 100 sd of the interval")
        return (Truncated if family == "truncated_gaussian" else Clipped)(means, sd, (low, high))
    if family == "poisson":
        return Poisson(_between("means", means, 0.0, 1e9))
    _between("means", means, 1e-100, 1e100)
    if family == "exponential":
        return Gamma(means, 1.0)
    if family == "gamma":
        if shape is None:
            raise ValueError("the family gamma needs its shape, such as shape=2")
        return Gamma(means, _between("shape", shape, 0.01, 1e12))
    if shape is None:
        minimum = _between("minimum", 1.0 if minimum is None else minimum, 0.0, 1e100)
        return Pareto(_between("means", means, minimum, 1e100, ", above minimum"), minimum, None)
    if minimum is not None:
        raise ValueError("Pareto arms with given means share their minimum or their shape: leave one of them out")
    return Pareto(means, 0.0, _between("shape", shape, 1.0, 1e12, ", or the mean is infinite"))


def _between(name: str, values: Any, low: float, high: float, why: str = "") -> Any:
    """A number or an array, if it lies in (low, high]."""
    for value in np.atleast_1d(values):
        if not low < value <= high:
            raise ValueError(f"{name} must lie in ({low:g}, {high:g}]{why}, got {value:g}")
    return values


def _text(frozen: Any) -> str:
    """A frozen distribution of `scipy.stats` as text that `_from_text` reads."""
    kind: Any = getattr(frozen, "dist", None)
    name = getattr(kind, "name", "")
    if kind is None or type(getattr(sys.modules.get("scipy.stats"), name, None)) is not type(kind):
        raise ValueError(
            f"distributions must be named ones of scipy.stats with their parameters, such as stats.gamma(a=2), got a "
            f"{type(frozen).__name__}. For other objects, use register_arms(name, distributions)"
        )
    names = [*(frozen.dist.shapes or "").replace(",", " ").split(), "loc", "scale"]
    given = dict(zip(names, frozen.args, strict=False)) | frozen.kwds
    values = (
        f"{key}={plain(value)!r}".replace("=inf", "=1e999").replace("=-inf", "=-1e999") for key, value in given.items()
    )
    return f"{name}({', '.join(values)})"


def _from_text(text: str) -> Any:
    """The frozen distribution that a text such as "gamma(a=2)" names."""
    from scipy import stats

    known = {
        name: kind for name, kind in vars(stats).items() if isinstance(kind, stats.rv_continuous | stats.rv_discrete)
    }
    try:
        name, parameters = read_call(text)
    except ValueError:
        raise ValueError(f"a distribution is a name with keywords, such as gamma(a=2), got '{text:.60}'") from None
    if name not in known:
        raise ValueError(f"scipy.stats has no distribution '{name}'.{did_you_mean(name, known)}")
    try:
        return known[name](**{key: np.asarray(value, dtype=np.float64)[()] for key, value in parameters.items()})
    except (TypeError, ValueError):
        others = ["loc", "scale"] if isinstance(known[name], stats.rv_continuous) else ["loc"]
        takes = ", ".join(filter(None, [known[name].shapes, *others]))
        raise ValueError(f"{name} takes the numbers {takes}, got '{text:.60}'") from None


def register_arms(name: str, distributions: Sequence[Any]) -> Spec:
    """Register a stochastic bandit whose arms are any distribution objects, such as histograms or mixtures.

    Named distributions of `scipy.stats` need no registration: see the environment ``arms``.

    Args:
        name: Name of the environment.
        distributions: One per arm, with the methods ``mean``, ``support``, and ``ppf`` or ``icdf``, as in SciPy.

    Returns:
        ``environment(name)``.

    Example:
        >>> from scipy import stats
        >>> from bandits import agent, register_arms, simulate
        >>> lottery = register_arms("lottery", [stats.rv_discrete(values=([0, 10], [0.9, 0.1])), stats.uniform(0, 4)])
        >>> simulate(lottery, agent("rb_sda"), horizon=2).summary()["regret"].tolist()
        [1.0]
    """
    try:
        arms = Quantiles(distributions)
    except (TypeError, ValueError) as error:
        raise BadParameter(f"environment '{name}': {error}") from error

    def construct(self: _Stationary, streams: Streams, *, interval: Sequence[float] | None = None) -> None:
        _Stationary.__init__(self, streams, arms, interval)

    caller = sys._getframe(1).f_globals["__name__"]  # workers load that module
    attributes = {"__init__": construct, "__doc__": f"{name}, a stochastic bandit.", "__module__": caller}
    register_environment(name)(type(name, (_Stationary,), attributes))
    return environment(name)
