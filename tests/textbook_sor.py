"""Successive over-relaxation as textbooks have it, with whole matrices: slow and obvious."""

from __future__ import annotations

import numpy as np


def laplacian(n: int, shift: float = 0.0):
    """The five-point Laplacian of an n x n grid plus ``shift I``, unknowns row by row."""
    line = 2 * np.eye(n) - np.eye(n, k=1) - np.eye(n, k=-1)
    return np.kron(line, np.eye(n)) + np.kron(np.eye(n), line) + shift * np.eye(n * n)


def iteration_matrix(n: int, shift: float, omega: float):
    """What a step ``x <- x + (D / omega + L)^-1 r`` does to the residual r."""
    matrix = laplacian(n, shift)
    return np.eye(n * n) - matrix @ np.linalg.inv(np.diag(np.diag(matrix)) / omega + np.tril(matrix, -1))


def sor(rhs, shift: float, omega: float, cap: int = 10_000) -> tuple[int, bool]:
    """Iterations from x = 0 for a right-hand side (n, n), and whether the residual fell to 1e-8 of it in time."""
    step, residual = iteration_matrix(len(rhs), shift, omega), rhs.ravel()
    for iteration in range(1, cap + 1):
        residual = step @ residual
        if np.linalg.norm(residual) < 1e-8 * np.linalg.norm(rhs):
            return iteration, True
    return cap, False
