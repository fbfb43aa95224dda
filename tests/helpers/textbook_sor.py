"""Reference implementation of successive over-relaxation (SOR) with dense matrices."""

from __future__ import annotations

import numpy as np


def laplacian(n: int, shift: float = 0.0):
    """The five-point Laplacian of an n x n grid plus ``shift I``, unknowns row by row."""
    line = 2 * np.eye(n) - np.eye(n, k=1) - np.eye(n, k=-1)
    return np.kron(line, np.eye(n)) + np.kron(np.eye(n), line) + shift * np.eye(n * n)


def iteration_matrix(n: int, shift: float, omega: float):
    """Return the matrix by which a step ``x <- x + (D / omega + L)^-1 r`` multiplies the residual r."""
    matrix = laplacian(n, shift)
    D = np.diag(np.diag(matrix))
    L = np.tril(matrix, -1)
    return np.eye(n * n) - matrix @ np.linalg.inv(D / omega + L)


def sor(rhs, shift: float, omega: float, cap: int = 10_000) -> tuple[int, bool]:
    """Return the iterations from x = 0 for a right-hand side (n, n), and whether the relative residual reached 1e-8."""
    step = iteration_matrix(len(rhs), shift, omega)
    residual = rhs.ravel()
    for iteration in range(1, cap + 1):
        residual = step @ residual
        if np.linalg.norm(residual) < 1e-8 * np.linalg.norm(rhs):
            return iteration, True
    return cap, False
