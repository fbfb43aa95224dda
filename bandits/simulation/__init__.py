"""The simulation engine: the batched loop, experiment declarations, delayed feedback and agent wrappers."""
