"""Agents that choose several arms at once."""
