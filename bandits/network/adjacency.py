"""The adjacency matrix that plain learners read as ``view.network``."""

from functools import cached_property
from typing import Self

import numpy as np

from ..numerics.arrays import BoolArray
from .edges import Edges


class Adjacency:
    """One matrix for all learners of a batch. The matrix takes N^2 bytes, so it is built only if a learner reads it.

    Args:
        links: The links, without self-loops; or the number N, for the complete graph.
    """

    def __init__(self, links: Edges | int) -> None:
        self._links = links

    def __deepcopy__(self, memo: object) -> Self:
        """Let a copy of a learner share the matrix, which never changes."""
        return self

    @cached_property
    def matrix(self) -> BoolArray:
        """Whether the row's learner hears the column's learner, (N, N); read-only."""
        links = self._links
        if isinstance(links, int):
            matrix = ~np.eye(links, dtype=np.bool_)
        else:
            matrix = np.zeros((links.n_learners, links.n_learners), dtype=np.bool_)
            matrix[links.asker, links.partner] = True
        matrix.flags.writeable = False
        return matrix
