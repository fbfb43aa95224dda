"""Combinatorial bandits: slates and ranking."""
