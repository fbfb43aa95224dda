"""Plain classes: agents, learners and environments that are written for one replication, and their adapters."""
