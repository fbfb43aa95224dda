"""Logs of runs and their analysis: summaries, comparisons and confidence intervals."""
