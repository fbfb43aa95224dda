"""Delayed, batched and missing feedback, and arms that are replaced, for any agent."""
