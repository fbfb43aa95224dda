"""Stochastic and adversarial bandits: reproductions of textbook and paper figures."""
