"""Non-stationary bandits: change points and drifting means."""
