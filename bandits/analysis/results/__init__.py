"""Logs, and the questions that they answer: summaries, comparisons, intervals."""
