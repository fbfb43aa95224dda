"""Black-box optimisation: optimisers that minimise a function from its values alone."""
