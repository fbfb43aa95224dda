"""Numerical foundations: compiled kernels, aligned arrays and counter-based random streams."""
