"""Combinatorial bandits and ranking: the action is a slate of arms, with semi-bandit or click feedback."""
