"""Bandits with knapsacks: every pull consumes limited resources."""
