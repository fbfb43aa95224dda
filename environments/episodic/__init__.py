"""Episodic reinforcement learning: tabular Markov decision processes, in which actions change the state."""
