"""Training of small models on demand, and the cache of their weights."""
