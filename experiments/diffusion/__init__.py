"""Diffusion models: trials and experiments on inverse problems, image editing, stylisation and constrained sampling.

The folder also holds the tuned parameters, and registers the training recipes. The methods are in
`bandits.neural.methods.diffusion`. Files here import torch inside functions only.
"""
