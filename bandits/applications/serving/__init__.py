"""Serving: run an agent in production, one request at a time, and save its state as plain arrays."""
