"""The record of the code and inputs behind each result, and the decision which stored results are stale."""
