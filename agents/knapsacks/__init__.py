"""Agents that spend a budget until the last round."""
