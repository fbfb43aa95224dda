"""Small diffusion models, their training data, and analytic models."""
