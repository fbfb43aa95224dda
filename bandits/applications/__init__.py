"""Applications of the engine: A/B testing, offline evaluation, hyperparameter tuning, active learning, serving."""
