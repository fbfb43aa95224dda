"""Combinatorial bandits and ranking: the action is a slate of several arms."""
