"""Constrained sampling of time series: constrained posterior sampling (CPS) and its baselines."""
