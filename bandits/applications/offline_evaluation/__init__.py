"""Offline (off-policy) evaluation on logged bandit feedback: the value of each arm, and of learning policies."""
