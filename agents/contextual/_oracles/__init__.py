"""Regression oracles: third-party estimators, and the allow-list for their declarations."""
