"""Machine unlearning: MinNorm-OG and its baselines."""
