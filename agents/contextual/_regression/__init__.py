"""Ridge regression for the linear agents: incremental, discounted, standardised and wide kernels."""
