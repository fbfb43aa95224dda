"""Adversarial bandits: agents that make no statistical assumption about the rewards."""
