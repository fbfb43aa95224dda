"""Inverse problems with diffusion priors: PSLD, STSL and their baselines."""
