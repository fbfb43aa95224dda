"""Warm starts: the logged rounds of the layer `warm_start`, which an agent learns before its first choice."""
