"""Results of neural trials, which `bandits.results.trial_log` opens. The rest of `results` is about bandits."""
