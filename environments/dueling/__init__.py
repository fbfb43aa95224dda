"""Dueling bandits: each round compares two options, and the feedback is which one is preferred."""
