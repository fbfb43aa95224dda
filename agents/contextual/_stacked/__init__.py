"""The non-linear experts of `stacked_ucb`, and the stacking of their predictions."""
