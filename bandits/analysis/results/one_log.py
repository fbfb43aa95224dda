"""Standard errors for offline evaluation, where all replications replay a single click log.

Replications of `logged` all replay one log. The mean over them differs from the truth for two reasons that more
replications do not remove: the clicks in the log are a sample, and agents that learn from it learn from that sample.

- Clicks: each replay was also scored on random halves of the log. A mean over replications differs from half to half as
  it would from log to log [1].
- Learning: replications vary more than their clicks alone do, because learning goes better in some. Of that variance
  the share f counts that a replay uses up of the log: a log holds only 1 / f such plays. The rest shrinks with
  replications. Clicks alone vary less from replay to replay than from log to log, as replays have visitors in common:
  by as much as their mean varies from half to half, beyond what independent replays would.

The share f is a bound [3]: less varies from log to log where what a replay learns depends on many visitors together, or
on the agent's own random numbers. So errors are too large rather than too small, most of all those of differences
between two agents that learn: by a factor of 2.5 to 3.3 in logs of 500 and 5000 visitors without contexts.

The two are put into pseudo-values, as Tukey did for the jackknife [2]: one number for each half, whose mean is that
over the replications, and whose standard error is that of a single log. Intervals and tests then take them as they take
replications. Agents are compared half by half.

References:
    [1] Owen and Eckles, "Bootstrapping data arrays of arbitrary order", Annals of Applied Statistics 6 (2012).
    [2] Tukey, "Bias and confidence in not-quite large samples", Annals of Mathematical Statistics 29 (1958).
    [3] Hoeffding, "A Class of Statistics with Asymptotically Normal Distribution", Annals of Mathematical Statistics 19
        (1948): of a mean over all subsets of a sample, the variance is at most f times that of one subset.
"""

from __future__ import annotations

import numpy as np

from ...numerics.arrays import FloatArray


def pseudo_values(values: FloatArray, halves: FloatArray, share: FloatArray) -> FloatArray:
    """Return a pseudo-value for each half of the log, (M, C): with the replications' mean, and the log's error.

    Args:
        values: Reward of each replication, (R, C).
        halves: The same, scored on halves of the log, (R, M, C).
        share: Share of the log that a replication uses up, (C,).

    Returns:
        The values themselves if there are fewer than two replications.
    """
    from scipy.special import stdtrit  # a quarter of the time to import scipy.stats

    n, m = halves.shape[:2]
    if n < 2:
        return values  # from which nobody takes an interval
    mean, by_half = values.mean(axis=0), halves.mean(axis=0)
    clicks = halves.var(axis=1, ddof=1).mean(axis=0)
    in_common = by_half.var(axis=0, ddof=1)
    in_common = np.maximum(n * in_common - clicks, 0.0) / (n - 1)
    learning = np.maximum(values.var(axis=0, ddof=1) - (clicks - in_common), 0.0)
    luck = _in_groups(values - mean, m)
    spread = luck.std(axis=0, ddof=1)
    luck = np.divide(luck, spread, out=np.zeros_like(luck), where=spread > 0)
    # the interval will use m - 1 degrees of freedom, but only n replays are independent
    few = stdtrit(n - 1, 0.975) / stdtrit(m - 1, 0.975) if n < m else 1.0
    error = by_half - by_half.mean(axis=0) + few * np.sqrt(learning * (share + 1 / n)) * luck
    pseudo: FloatArray = mean + np.sqrt(m) * error
    return pseudo


def _in_groups(values: FloatArray, m: int) -> FloatArray:
    """Means of m groups of replications, or each replication in turn where there are fewer: (m, C), with mean 0."""
    n = len(values)
    means = values[np.arange(m) % n]  # with fewer replications than halves, they repeat
    if n >= m:
        means = np.stack([values[k::m].mean(axis=0) for k in range(m)])
    centred: FloatArray = means - means.mean(axis=0)
    return centred
