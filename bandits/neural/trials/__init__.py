"""The machinery that runs neural trials: cells, jobs, checkpoints, listeners and the cache of models."""
