"""Confidence intervals, significance tests and multiple-comparison corrections, independent of bandits."""
