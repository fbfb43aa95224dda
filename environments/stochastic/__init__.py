"""Stochastic and non-stationary bandits: K arms without a context, whose means are fixed or change over time."""
