"""Results of neural trials, as loaded by `results.trial_log`. The other modules of `results` cover bandit runs."""
