"""Pools of items, each of which can be taken once."""
