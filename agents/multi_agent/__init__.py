"""Agents that play all learners of a population, which exchange messages."""
