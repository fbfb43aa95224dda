"""Delayed feedback: constant and random delays, batches and censoring."""
