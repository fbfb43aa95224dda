"""Online ridge regression: M models in every lane, updated with each observation.

Each model has seen features x with rewards r and weights w, and holds

    gram    = ridge I + sum w x x'        inverse = gram^-1
    moment  = sum w r x                   theta   = inverse moment
    log_det = log(det(gram) / ridge^d)

An observation changes the inverse by the formula of Sherman and Morrison; every 1000 rounds inverse, theta and log_det
are computed afresh from gram and moment, by Cholesky's factorisation, so that rounding errors do not pile up.

Matrices are packed as in `_packed`: n = d (d + 1) / 2 numbers each.
"""

from __future__ import annotations

import numpy as np

from bandits.numerics.arrays import empty, zeros
from bandits.numerics.streams import Stream
from bandits.protocol import FloatArray, IntArray

from .._checks import check_positive
from ._packed import (
    add_observation,
    cholesky,
    invert_factor,
    log_determinant,
    put,
    sherman_morrison,
    solve,
    solve_lower,
    solve_upper,
    take,
    write_squares,
)

__all__ = ["Posterior", "Ridge", "check_ridge"]

REFRESH = 1000  # rounds between factorisations


class Ridge:
    """M ridge regressions of d features in each of B lanes; ``ridge`` is lambda, the weight of the prior.

    Attributes:
        gram, inverse: Packed lower triangles, shape (M, n, B).
        moment, theta: Shape (d, M, B).
        log_det: ``log(det(gram) / ridge^d)``, shape (M, B).
    """

    def __init__(self, n_models: int, n_features: int, size: int, ridge: float) -> None:
        check_ridge(ridge)
        self.ridge, self.d = ridge, n_features
        n = n_features * (n_features + 1) // 2
        diagonal = [i * (i + 1) // 2 + i for i in range(n_features)]
        self.gram, self.inverse = zeros((n_models, n, size)), zeros((n_models, n, size))
        self.gram[:, diagonal], self.inverse[:, diagonal] = ridge, 1.0 / ridge
        self.moment, self.theta = zeros((n_features, n_models, size)), zeros((n_features, n_models, size))
        self.log_det = zeros((n_models, size))
        self._taken = [empty((table.shape[0], size)) for table in self._tables] if n_models > 1 else []

    @property
    def dimension(self) -> int:
        """Number of parameters of all models, d M."""
        return self.d * len(self.gram)

    @property
    def _tables(self) -> list[FloatArray]:
        """State as (n, M, B), in the order in which `add` and `absorb` need it."""
        return [self.gram.swapaxes(0, 1), self.moment, self.inverse.swapaxes(0, 1), self.theta, self.log_det[None]]

    def absorb(self, model: IntArray, x: FloatArray, reward: FloatArray, weight: FloatArray) -> None:
        """Absorb one observation in the model of each lane: x is (d, B), the rest is (B,)."""
        gram, moment, inverse, theta, log_det = self._take(5, model)
        add_observation(gram, moment, x, reward, weight)
        sherman_morrison(inverse, theta, log_det[0], x, reward, weight)
        self._put(5, model)

    def learn(self, t: int, model: IntArray, x: FloatArray, reward: FloatArray, weight: FloatArray) -> None:
        """Absorb the observation of round t."""
        self.absorb(model, x, reward, weight)
        self.refresh(t, weight)

    def _take(self, n_tables: int, model: IntArray) -> list[FloatArray]:
        """State of each lane's model, the first ``n_tables``: a view where there is one model, else a copy."""
        if self.log_det.shape[0] == 1:
            return [table[:, 0] for table in self._tables[:n_tables]]
        for table, taken in zip(self._tables[:n_tables], self._taken, strict=False):
            take(table, model, taken)
        return self._taken[:n_tables]

    def _put(self, n_tables: int, model: IntArray) -> None:
        for table, taken in zip(self._tables[:n_tables], self._taken, strict=False):
            put(taken, model, table)

    def refresh(self, t: int, weight: FloatArray | None = None) -> None:
        """Every 1000 rounds, compute inverse, theta and log_det from gram and moment; not where weight (B,) is 0."""
        if t % REFRESH:
            return
        others = np.flatnonzero(np.zeros(0) if weight is None else weight == 0.0)
        tables = self.inverse, self.theta, self.log_det
        unchanged = [table[..., others] for table in tables]
        lower = empty(self.gram[0].shape)
        for m, gram in enumerate(self.gram):
            cholesky(gram, self.d, self.ridge, lower)
            self.theta[:, m] = solve(lower, self.moment[:, m])
            log_determinant(lower, self.d, self.ridge, self.log_det[m])
            invert_factor(lower, self.d, self.inverse[m])
        for table, values in zip(tables, unchanged, strict=True):
            table[..., others] = values

    def squares(self, x: FloatArray, out: FloatArray) -> None:
        """Write ``x' inverse x`` for every arm: x is (d, K, B) or (d, 1, B), out (K, B)."""
        write_squares(self.inverse, x, out)


class Posterior(Ridge):
    """Ridge regressions with the Cholesky factors of their grams, to draw parameters from N(theta, v^2 gram^-1).

    Attributes:
        lower: Factors, ``lower lower' = gram``, shape (M, n, B).
    """

    def __init__(self, n_models: int, n_features: int, size: int, ridge: float) -> None:
        super().__init__(n_models, n_features, size, ridge)
        self.lower = np.sqrt(self.gram)
        self._factor = empty(self.gram[0].shape)
        self._sample, self._drawn = zeros(self.theta.shape), [0, 0]  # the round and first replication that it is for

    def add(self, model: IntArray, x: FloatArray, reward: FloatArray, weight: FloatArray) -> None:
        """Add one observation to gram and moment alone, in the model of each lane: x is (d, B), the rest (B,)."""
        gram, moment = self._take(2, model)
        add_observation(gram, moment, x, reward, weight)
        self._put(2, model)

    def factorise(self, model: IntArray) -> None:
        """Renew the factor of the model of each lane from its gram."""
        self._drawn = [0, 0]
        (gram,) = self._take(1, model)
        if len(self.lower) == 1:
            cholesky(gram, self.d, self.ridge, self.lower[0])
            return
        cholesky(gram, self.d, self.ridge, self._factor)
        put(self._factor, model, self.lower.swapaxes(0, 1))

    def sample(self, t: int, v: float | FloatArray, stream: Stream) -> FloatArray:
        """Draw every model's parameter (d, M, B) for round t, or return it again to an agent that is asked again."""
        if self._drawn != (now := [t, int(stream.key.first)]):
            self.draw(v * stream.normals(t, self.dimension), self._sample)
            self._drawn = now
        return self._sample

    def draw(self, noise: FloatArray, out: FloatArray) -> None:
        """Write every model's parameter, ``lower'^-1 (lower^-1 moment + noise)``: noise is (M d, B), out (d, M, B)."""
        for m, z in enumerate(noise.reshape(-1, self.d, noise.shape[1])):
            sample = self.moment[:, m].copy()
            solve_lower(self.lower[m], sample)
            sample += z
            solve_upper(self.lower[m], sample)
            out[:, m] = sample


def check_ridge(ridge: float) -> None:
    """Refuse a lambda that is not positive and finite."""
    check_positive("ridge", ridge, "without it the Gram matrix is singular in round 1")
