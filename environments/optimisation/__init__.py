"""Black-box optimisation: minimise a function of real parameters with few evaluations."""
