"""Lower bounds on regret and sample complexity, and solvers for their linear programs (LPs)."""
