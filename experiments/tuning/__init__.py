"""Tuning: parameters of linear solvers, and black-box optimisation."""
