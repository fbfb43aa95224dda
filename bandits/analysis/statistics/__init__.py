"""Intervals, tests and corrections for many comparisons; nothing here knows what a bandit is."""
