"""Logged bandit feedback, for the environments `logged` and `click_model`."""
