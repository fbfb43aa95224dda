"""Small diffusion models, the data that they learn, and analytic ones."""
