"""Short import path of `bandits.simulation.scalar`: agents written as scalar functions for one replication."""

from .simulation.scalar import *  # noqa: F403 - that file says what is public
