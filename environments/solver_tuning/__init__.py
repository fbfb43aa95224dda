"""Online tuning of linear solvers: each round is a linear system, and an arm is a relaxation parameter."""
