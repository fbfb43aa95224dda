"""Benchmarks of ``bandits bench``: the standard workloads, many arms, and neural jobs."""
