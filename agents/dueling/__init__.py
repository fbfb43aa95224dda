"""Dueling bandits: the feedback is a preference between two options, not a reward for one."""
