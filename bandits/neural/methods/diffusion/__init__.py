"""Diffusion and flow models: inverse problems, image editing, stylisation and constrained sampling."""
