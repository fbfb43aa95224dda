"""The sparse online regression of `hashed_ucb`."""
