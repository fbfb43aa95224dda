"""Analysis of regret logs: summaries, significance tests, figures and the HTML report."""
