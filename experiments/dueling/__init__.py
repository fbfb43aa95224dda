"""Dueling bandits: learning from pairwise preferences."""
