"""Hyperparameter tuning of a function, a command or neural trials, within a budget of evaluations."""
