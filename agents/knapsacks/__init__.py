"""Bandits with knapsacks: every pull consumes limited resources, and the budget must last until the horizon."""
