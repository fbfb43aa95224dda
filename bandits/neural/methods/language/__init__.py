"""Masked diffusion language models, and the likelihood of text under pre-trained models."""
