"""Representation learning: trials and experiments that test theories of contrastive (InfoNCE) and multi-task learning.

The methods are in `bandits.neural.methods.representations`.
"""
