"""Contextual bandits: linear models, labelled tables and model routing."""
