"""Adversarial bandits: rewards are an arbitrary sequence, and regret is measured against the best fixed arm."""
