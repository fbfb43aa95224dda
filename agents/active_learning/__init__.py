"""Agents for pools of items, each of which can be taken once."""
