"""Results of neural trials, which `results.trial_log` opens. The rest of `results` is about bandits."""
