"""Episodic reinforcement learning: exploration in small Markov decision processes."""
